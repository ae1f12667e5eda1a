"""The lessons have one order, and everything that names a lesson by its number means the right one."""

import json
import re

import pytest

from pghalab.classroom import store
from pghalab.classroom.models import Classroom
from pghalab.classroom.state import ClassState
from pghalab.classroom.status.messages import IncompleteStep, ParticipantStatus
from pghalab.commands.lesson_selection import select_lessons
from pghalab.course.parsing.lint import LAST_BUILDING_LESSON
from pghalab.course.progress.lesson_progress import LAST_BUILT
from pghalab.course.running.reporting import select_steps
from pghalab.course.search.lessons import find_named_lesson
from pghalab.course.step_lookup import find_lesson
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.saved_positions import NAME, SavedPositions
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

COURSE = shipped_course()
NUMBERED_IDS = """
    first-failure welcome quorum image deploy names folders etcd-config etcd-start patroni-config
    leader replicas pg-hba replication switchover failover member looking-back lost-rows two-servers
    etcd-loss hba-trap clients backup maintenance secure own-machines more-servers application faults
    inherited-cluster why-it-failed-over short-answers hanging rewind-fails lag existing-server major-upgrade
    data-centres all-servers-lost subscribers alone
"""
"""The lessons from number 0 on, as the source code and the pages of the manual count them."""
PAGES = [ROOT / "README.md", *sorted(page for page in (ROOT / "docs").rglob("*.md") if page.parent.name != "course")]
MENTION = re.compile(r"\blessons? (\d+(?:(?:,| and| or| to) \d+)*)", re.IGNORECASE)


def list_mentions(number):
    """Return the lines in the manual and in the source code that name a lesson by this number."""
    return [
        f"{path.relative_to(ROOT)}:{line_number}"
        for path in (*PAGES, *(ROOT / "pghalab").rglob("*.py"))
        for line_number, line in enumerate(path.read_text().splitlines(), 1)
        if any(str(number) in re.findall(r"\d+", numbers) for numbers in MENTION.findall(line))
    ]


def test_numbers_in_the_code_and_the_manual_mean_the_same_lessons():
    for number, lesson in enumerate(NUMBERED_IDS.split()):
        assert COURSE.numbers[lesson] == number, f"`{lesson}` has moved, so correct {list_mentions(number)}"
    assert COURSE.numbers[LAST_BUILT] == LAST_BUILDING_LESSON


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_link_to_a_lesson_has_its_number(page):
    for text, target in re.findall(r"\[([^]]+)]\([^)]*(?:course|lessons)/(\d+)-[^)]*\)", page.read_text()):
        if named := MENTION.search(text):
            assert int(named[1]) == int(target), text


def test_numbers_parts_and_handout_have_one_order():
    lessons = COURSE.teaching_order
    assert [lesson.number for lesson in lessons] == list(range(len(lessons)))
    assert tuple(lesson for _, part in COURSE.parts for lesson in part) == lessons
    assert select_lessons(COURSE, [], has_optional=True).lessons == lessons
    assert COURSE.find_route("") == lessons[1:]
    assert COURSE.find_follow_up("build") is lessons[-1]


@pytest.mark.parametrize("name", ["0", "00", "00-first-failure"])
def test_lesson_0_is_found(name):
    assert find_lesson(COURSE, name) is COURSE.first_failure


def test_search_finds_lesson_0():
    assert find_named_lesson(COURSE.lessons, "lesson 0") is COURSE.first_failure


@pytest.mark.parametrize("names", [["0-2"], ["2", "1", "0"]])
def test_lesson_0_is_presented_first(names):
    assert [lesson.number for lesson in create_playlist(COURSE, names).lessons] == [0, 1, 2]


def test_lesson_0_runs_after_the_lessons_that_it_needs():
    assert COURSE.first_failure.steps[0] not in select_steps(COURSE, to="etcd-status")
    assert COURSE.first_failure.steps[0] in select_steps(COURSE)


@pytest.mark.parametrize(("name", "builds_again"), [("0-15", True), ("0-2", False), ("evening", False)])
def test_talk_knows_that_the_tutorial_follows_lesson_0(name, builds_again):
    assert create_playlist(COURSE, [name]).builds_again_after(COURSE.first_failure) is builds_again


@pytest.mark.parametrize(
    ("key", "names"),
    [
        ("subscribers hanging", ["hanging", "subscribers"]),
        ("welcome first-failure hanging", ["0-1", "hanging"]),
        (" ".join(lesson.id for lesson in COURSE.lessons), []),
    ],
    ids=["moved", "with lesson 0", "whole course"],
)
def test_talk_that_release_0_9_saved_continues(tmp_path, key, names):
    step = find_lesson(COURSE, "hanging").pages[1].id
    (tmp_path / NAME).write_text(json.dumps({"version": 1, "places": {key: {"step": step, "elapsed": 60.0}}}))
    assert SavedPositions(tmp_path, COURSE).find_resumable(create_playlist(COURSE, names), step).step == step


def test_status_that_release_0_9_saved_has_the_current_numbers(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    step = COURSE.first_failure.steps[0].id
    saved = ParticipantStatus(lesson="faults", number=27, undone=(IncompleteStep(step, "36 Meet the cluster"),))
    store.save_statuses({"class-a1": saved})
    classroom = Classroom((), "welcome", 8080, "127.0.0.1", "join", "board")
    status = ClassState(classroom, COURSE, lambda: 0.0).statuses["class-a1"]
    assert (status.number, status.undone[0].title) == (29, "0 Meet the cluster")
