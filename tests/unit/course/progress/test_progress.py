import json

import pytest

from pghalab.course.progress.lesson_progress import find_unfinished_lesson
from pghalab.course.progress.progress import Progress
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course


def test_progress_is_saved_and_loaded(tmp_path):
    path = tmp_path / "deep" / "progress.json"
    progress = Progress.load(path)
    assert progress.notices == []
    progress.mark_done("a")
    progress.record("b").choice = 2
    progress.record("c").output = "héllo\n"
    progress.last = "b"
    progress.save()
    again = Progress.load(path)
    assert again.record("a").done
    assert again.record("a").at > 0
    assert again.record("b").choice == 2
    assert again.record("c").output == "héllo\n"
    assert again.last == "b"
    assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"", "it is not valid JSON"),
        (b'{"version": 1, "steps": {"a": {"do', "it is not valid JSON: Unterminated string"),
        (b"\xff\xfe\x00", "it is not UTF-8 text"),
        (b"{'version': 1}", "it is not valid JSON"),
        (b"[]", "it is not a JSON object"),
        (b'{"version": 1}', "it has no steps"),
        (b'{"version": 1, "steps": []}', "it has no steps"),
        (b'{"version": 1, "steps": {"a": {"done": "yes"}}}', "`steps` has an invalid value"),
    ],
)
def test_damaged_progress_is_renamed_and_its_cause_is_named(tmp_path, content, reason):
    path = tmp_path / "progress.json"
    path.write_bytes(content)
    progress = Progress.load(path)
    (aside,) = tmp_path.glob("progress.json.corrupt-*")
    assert aside.read_bytes() == content
    assert reason in progress.notices[0] and str(aside) in progress.notices[0]
    progress.mark_done("a")
    progress.save()
    assert Progress.load(path).record("a").done


def test_folder_in_place_of_progress_is_renamed(tmp_path):
    path = tmp_path / "progress.json"
    path.mkdir()
    assert "it is a folder" in Progress.load(path).notices[0]


def test_progress_of_a_newer_release_stays_in_place(tmp_path):
    path = tmp_path / "progress.json"
    path.write_text('{"version": 99, "steps": {"a": {"done": true}}}')
    with pytest.raises(LabError, match="its version is 99, but this pghalab reads version 2") as caught:
        Progress.load(path)
    assert caught.value.fix == "Update pghalab."
    assert "version is 99" in Progress.load(path, read_only=True).notices[0]
    assert [each.name for each in tmp_path.iterdir()] == ["progress.json"]


def test_progress_of_a_long_course_is_read_again(tmp_path):
    progress = Progress(tmp_path / "p.json")
    steps = [f"step-{number}" for number in range(9_950)]
    for step in steps:
        progress.mark_done(step)
    progress.save()
    assert Progress.load(progress.path).done() == tuple(steps)


def test_progress_that_could_not_be_read_again_is_not_written(tmp_path, monkeypatch):
    monkeypatch.setattr("pghalab.course.progress.progress.MAX_STATE_BYTES", 2_000)
    progress = Progress(tmp_path / "p.json")
    progress.mark_done("a")
    progress.save()
    progress.record("b").output = "x" * 2_000
    progress.save()
    assert "it is larger than" in progress.notices[0]
    assert Progress.load(progress.path).done() == ("a",)


def test_unreadable_progress_is_not_overwritten(tmp_path, monkeypatch):
    path = tmp_path / "progress.json"
    path.write_text('{"version": 1, "steps": {}}')

    def refuse(*_):
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr("pghalab.course.progress.progress.read_versioned", refuse)
    with pytest.raises(LabError, match="Permission denied") as own:
        Progress.load(path)
    assert f"chmod u+rw {path}" in own.value.fix
    monkeypatch.setattr("os.geteuid", lambda: 4321)
    with pytest.raises(LabError) as other:
        Progress.load(path)
    assert f"sudo chown -R 4321 {tmp_path}" in other.value.fix
    assert [each.name for each in tmp_path.iterdir()] == ["progress.json"]


def test_forget_resets_steps(tmp_path):
    progress = Progress.load(tmp_path / "p.json")
    progress.mark_done("a")
    progress.mark_done("b")
    progress.last = "a"
    progress.forget(["a", "unknown"])
    assert not progress.record("a").done
    assert progress.last == ""
    progress.forget_all()
    assert not progress.record("b").done


def test_failed_step_is_forgotten_with_a_restored_snapshot(tmp_path):
    """Its lesson would count as unfinished, and its last step would run on the restored cluster."""
    course = shipped_course()
    progress = Progress(tmp_path / "progress.json")
    progress.mark_done("leader-start")
    progress.record("clients-haproxy").ran = "haproxy"
    progress.record("clients-haproxy").exit_status = 1
    assert find_unfinished_lesson(progress, course) is not None
    assert progress.reset_to(["leader-start"], "", {}) == [], "it was not done before either"
    assert find_unfinished_lesson(progress, course) is None


def test_read_only_progress_is_not_saved(tmp_path):
    path = tmp_path / "p.json"
    path.write_text("{", encoding="utf-8")
    progress = Progress.load(path, read_only=True)
    progress.mark_done("a")
    progress.save()
    assert path.read_text() == "{"
    assert progress.notices


def test_failed_save_is_reported_once_and_until_a_save_succeeds(tmp_path):
    (tmp_path / "file").write_text("")
    progress = Progress(tmp_path / "file" / "p.json")
    progress.mark_done("a")
    progress.save()
    progress.save()
    assert len(progress.notices) == 1
    (tmp_path / "file").unlink()
    progress.save()
    assert progress.notices == []


def test_restart_keeps_the_help_for_an_unfinished_exercise(tmp_path):
    """Otherwise, reading the solution and starting the lesson again would count as solving it alone."""
    progress = Progress(tmp_path / "progress.json")
    for step in ("open", "finished"):
        progress.record(step).hints = 3
        progress.record(step).solved = "solution"
    progress.mark_done("finished")
    progress.forget_runs(["open", "finished"])
    assert (progress.record("open").hints, progress.record("open").solved) == (3, "solution")
    assert (progress.record("finished").hints, progress.record("finished").solved) == (0, "")


def test_file_without_a_version_is_migrated_from_version_1(tmp_path):
    steps = {
        "replaced": {"done": False, "replaced_by": "later"},
        "wrong": {"choice": 2, "right": False},
        "measured": {"done": True, "output": "gap 9 s", "outage": 9.0},
        "repeated": {"done": True, "was_own": True, "output": "gap 5 s"},
        "guess": {"read": True, "estimate": 1e300},
    }
    path = tmp_path / "progress.json"
    path.write_text(json.dumps({"last": "wrong", "cluster": "2026-12-01T10:00:00Z", "steps": steps}))
    for _ in range(2):
        progress = Progress.load(path)
        assert (progress.notices, progress.last, progress.cluster) == ([], "wrong", "")
        assert progress.done() == ("replaced", "measured", "repeated")
        assert progress.record("wrong").first_choice == 2
        assert (progress.record("measured").own_output, progress.record("measured").own_outage) == ("gap 9 s", 9.0)
        assert progress.record("repeated").ran_unattended and progress.record("repeated").own_output is None
        progress.save()
        assert json.loads(path.read_text())["version"] == 2
