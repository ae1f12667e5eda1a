import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.classroom import store
from pghalab.classroom.models import Classroom, Participant, ParticipantResult
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.classroom.store import class_file, copy_course, delete_classroom, load_classroom, save_classroom
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.lab.types import LabError

pytestmark = pytest.mark.usefixtures("own_state")

CLASSROOM = Classroom(
    participants=(
        Participant(1, "class-a1", "aaaaaaaa", "Zoë \udc80", help_since=12.5),
        Participant(2, "class-a2", "bbbbbbbb"),
    ),
    lesson="etcd-start",
    port=8080,
    listen="0.0.0.0",
    join_code="cccccccc",
    board_code="dddddddd",
    started=1_800_000_000.0,
)


def test_class_is_saved_and_loaded():
    assert load_classroom() is None
    save_classroom(CLASSROOM)
    assert load_classroom() == CLASSROOM
    assert class_file().stat().st_mode & 0o777 == 0o600
    delete_classroom()
    delete_classroom()
    assert load_classroom() is None


@pytest.mark.parametrize("name", ["answers/failover.md", "files/scripts/check.sh"])
def test_copy_has_the_answers_and_all_node_files(tmp_path, name):
    folder = tmp_path / "acme"
    (folder / "scripts").mkdir(parents=True)
    (folder / name).parent.mkdir(parents=True)
    (folder / name).write_text("text")
    copy = Path(copy_course(replace(CLASSROOM, course=str(folder))).course)
    assert (copy / name).read_text() == "text"
    assert not (copy / "scripts").exists()


def test_class_keeps_a_copy_of_its_course(tmp_path):
    folder = tmp_path / "acme"
    (folder / "files" / "etc").mkdir(parents=True)
    (folder / ".git").mkdir()
    for name in ("course.yaml", "01-one.md", "files/etc/motd", ".git/config"):
        (folder / name).write_text(name)
    for _ in range(2):
        copy = Path(copy_course(replace(CLASSROOM, course=str(folder))).course)
    shutil.rmtree(folder)
    assert sorted(path.relative_to(copy).as_posix() for path in copy.rglob("*") if path.is_file()) == [
        "01-one.md",
        "course.yaml",
        "files/etc/motd",
    ]
    assert copy_course(replace(CLASSROOM, course="builtin")).course == "builtin"


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ("", "it is not valid JSON"),
        ('{"version": 1, "cla', "Unterminated string"),
        ("[]", "it is not a JSON object"),
        ('{"version": "one"}', "its version is invalid"),
        ('{"version": 1}', "it has an invalid value"),
        ('{"version": 1, "class": {"participants": 3}}', "it has an invalid value"),
    ],
)
def test_damaged_class_is_renamed_and_its_cause_is_named(content, reason):
    path = class_file()
    path.parent.mkdir(parents=True)
    path.write_text(content)
    with pytest.raises(LabError, match=reason) as caught:
        load_classroom()
    (aside,) = path.parent.glob("class.json.corrupt-*")
    assert aside.read_text() == content
    assert str(aside) in caught.value.what and "pghalab class stop" in caught.value.fix
    assert load_classroom() is None


def test_impossible_port_is_damage():
    save_classroom(replace(CLASSROOM, port=70_000))
    with pytest.raises(LabError, match="70000 is not a port"):
        load_classroom()


def test_file_without_a_version_has_version_1():
    statuses = {"class-a1": ParticipantStatus(step="quorum-five")}
    answers = (AudienceAnswers("quorum-five", votes=(1, 0)),)
    save_classroom(CLASSROOM)
    store.save_statuses(statuses)
    store.save_answers(CLASSROOM, answers, 1.0)
    store.save_result(ParticipantResult(1, "Ada"))
    for path in class_file().parent.iterdir():
        data = json.loads(path.read_text())
        assert data.pop("version") == 1
        path.write_text(json.dumps(data))
    assert load_classroom() == CLASSROOM
    assert store.load_statuses() == statuses
    assert store.load_answers().answers == answers
    assert store.load_results() == (ParticipantResult(1, "Ada"),)


def test_participants_are_replaced_and_removed():
    first = replace(CLASSROOM.participants[0], help_since=0.0)
    changed = CLASSROOM.with_participant(first)
    assert changed.participants == (first, CLASSROOM.participants[1])
    assert changed.find("aaaaaaaa") == changed.find_lab("class-a1") == first
    assert changed.without_participant(1).find("aaaaaaaa") is None
    assert CLASSROOM.participants[1].free and not first.free


def test_codes_are_not_in_logs():
    assert "aaaaaaaa" not in repr(CLASSROOM) and "dddddddd" not in repr(CLASSROOM)
