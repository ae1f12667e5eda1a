"""A lab is put at the start of a lesson, and changed content is built again."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.course.running import wait_watcher
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.snapshots.store import require_name
from pghalab.lab.types import CommandResult, LabError, ProgressLine, StallReason
from pghalab.oncall import lab as night_lab
from pghalab.oncall.night import list_nights
from pghalab.session import lesson_start
from pghalab.session.lesson_start import LessonStart, return_to_start
from pghalab.session.overall_progress import OverallProgress
from pghalab.session.undo import UndoPolicy, undoable
from tests.support.fake_lab.lab import FakeLab
from tests.support.waiting import until

LESSON = """---
id: {0}
title: A lesson
needs: [{1}]
---
## Step

Prose.

```yaml step
id: {0}-step
kind: command
node: pgha1
command: make {0}
silent: true
no_check: It only prints.
```
"""


@pytest.fixture
def folder(tmp_path):
    folder = tmp_path / "course"
    (folder / "files").mkdir(parents=True)
    (folder / "course.yaml").write_text("id: acme\ntitle: Ours\ncredit: Acme\n")
    (folder / "01-one.md").write_text(LESSON.format("one", ""))
    (folder / "02-two.md").write_text(LESSON.format("two", "one"))
    (folder / "files/tool").write_text("first")
    return folder


def load_start(folder):
    course = load_course(folder)
    return LessonStart("try", course, course.lessons[1])


def edit(path, old, new):
    path.write_text(path.read_text().replace(old, new))


class Lab(FakeLab):
    """A lab whose data gets a new date whenever it is created or restored, as with Docker."""

    async def restore(self, *arguments, **options):
        self.created += ", restored"
        return await super().restore(*arguments, **options)

    async def should_build(self):
        return False

    async def rmvolumes(self, report):
        self.created = ""
        await super().rmvolumes(report)

    async def up(self, report, *, auto=False):
        self.created = self.created or f"after {len(self.acted)} commands"
        await super().up(report, auto=auto)


@pytest.fixture
def lab(own_state, monkeypatch):
    async def wait(lab, snapshot, report):
        lab.acted.append("wait")

    monkeypatch.setattr(lesson_start, "wait_for_replicas", wait)
    lab = Lab()
    lab.versions = {"postgresql": "17.11"}
    lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", int("fail" in command), 0.1)]
    return lab


async def go(lab, start, **options):
    """Return to a start, and return the commands of the lab and those of the course."""
    lab.acted.clear()
    lab.nodes["pgha1"].ran.clear()
    await return_to_start(lab, Runner.open(lab, state_dir(lab.name), course=start.course), start, **options)
    ran = [command for command in lab.nodes["pgha1"].ran if command.startswith("make")]
    return [command.split()[0] for command in lab.acted], ran


@pytest.mark.parametrize(
    ("name", "old", "new", "changes"),
    [
        ("01-one.md", "make one", "make more", True),
        ("01-one.md", "pgha1", "pgha2", True),
        ("files/tool", "first", "second", True),
        ("01-one.md", "Prose", "Text", False),
        ("02-two.md", "make two", "make more", False),
    ],
)
def test_snapshot_is_named_after_the_content_that_builds_it(folder, name, old, new, changes):
    before = load_start(folder).snapshot
    edit(folder / name, old, new)
    assert load_start(folder).is_outdated(before) is changes


def test_only_snapshots_of_the_same_start_are_outdated(folder):
    start = load_start(folder)
    assert start.is_outdated(replace(start, then=start.lesson.steps[0]).snapshot)
    assert not any(map(start.is_outdated, (start.snapshot, "try-two-first", "try-one-0123abcd")))
    require_name(replace(start, lesson=replace(start.lesson, id="acme/" + "long" * 20)).snapshot)


async def test_changed_content_is_built_on_new_nodes(folder, lab):
    lab.created = ""
    lab.settings = replace(lab.settings, purpose="try")
    assert await go(lab, load_start(folder)) == (["up", "snapshot"], ["make one"])
    assert await go(lab, load_start(folder)) == (["restore", "wait"], [])
    edit(folder / "01-one.md", "make one", "make more")
    acted, ran = await go(lab, load_start(folder), wipe=True)
    assert (acted[1:], ran) == (["down", "rmvolumes", "up", "snapshot"], ["make more"])
    assert [snapshot.name for snapshot in lab.kept] == [load_start(folder).snapshot]


async def test_data_of_the_user_is_not_deleted(folder, lab):
    assert await go(lab, load_start(folder)) == (["snapshot"], ["make one"])
    await go(lab, load_start(folder))
    edit(folder / "01-one.md", "make one", "make more")
    with pytest.raises(LabError, match="it has your data"):
        await go(lab, load_start(folder))
    assert lab.acted == []
    assert (await go(lab, load_start(folder), wipe=True))[1] == ["make more"]
    lab.created = "by the user, after down -f"
    edit(folder / "01-one.md", "make more", "make less")
    with pytest.raises(LabError, match="it has your data"):
        await go(lab, load_start(folder))


async def test_users_data_is_saved_before_the_restore(folder, lab):
    start = load_start(folder)
    await go(lab, start)
    runner = Runner.open(lab, state_dir(lab.name), course=start.course)
    lab.acted.clear()
    async with undoable(lab, runner, "Try lesson 2", print, UndoPolicy()):
        await return_to_start(lab, runner, start)
    assert lab.acted == ["snapshot for undo", f"restore {start.snapshot}", "wait"]


async def test_users_snapshot_with_the_name_of_a_start_is_kept(folder, lab):
    await lab.snapshot("try-two")
    lab.kept = [replace(lab.kept[0], purpose="user")]
    await go(lab, load_start(folder), wipe=True)
    assert [saved.name for saved in lab.kept] == ["try-two", load_start(folder).snapshot]


@pytest.mark.parametrize("name", ["01-one.md", "02-two.md"])
async def test_failed_step_saves_no_snapshot(folder, lab, name):
    edit(folder / name, "command: make", "command: fail")
    start = load_start(folder)
    with pytest.raises(LabError, match="failed"):
        await go(lab, replace(start, then=start.lesson.steps[0]))
    assert [snapshot.name for snapshot in lab.kept if "after" not in snapshot.name] == []
    assert len(lab.kept) == (name == "02-two.md"), "the cluster before the failed step is saved"


async def test_starts_with_a_step_of_their_own_share_their_cluster(folder, lab):
    (folder / "03-three.md").write_text(LESSON.format("three", "one"))
    course = load_course(folder)
    lab.created = ""
    first, second = (LessonStart("night", course, lesson, lesson.steps[0]) for lesson in course.lessons[1:])
    assert await go(lab, first, wipe=True) == (["up", "snapshot", "snapshot"], ["make one", "make two"])
    assert await go(lab, second, wipe=True) == (["restore", "wait", "snapshot"], ["make three"])
    assert await go(lab, first, wipe=True) == (["restore", "wait"], [])


async def test_night_wipes_only_a_lab_that_a_night_has_changed(lab, monkeypatch):
    wiped = []

    async def record(lab, runner, start, report, *, wipe):
        wiped.append(wipe)
        runner.tracker.mark_done(start.then.id)

    monkeypatch.setattr(night_lab, "return_to_start", record)
    runner = Runner.open(lab, state_dir(lab.name), course=load_course(NIGHTS_FOLDER))
    for night in list_nights(runner.course)[:2]:
        await night_lab.restore_initial_state(lab, runner, night)
    assert wiped == [False, True]


@pytest.mark.parametrize("cause", ["", "The lock file is empty."])
async def test_failed_build_names_the_reason_and_the_next_command(folder, lab, monkeypatch, cause):
    causes = (Diagnosis("server-not-starting", cause, "", explains=("leader",)),) if cause else ()
    monkeypatch.setattr(Runner, "diagnose_lab", AsyncMock(return_value=LabDiagnosis(causes)))
    edit(folder / "01-one.md", "make one", "make fail")
    with pytest.raises(LabError) as raised, lesson_start.explain_failed_start("this night", "Start it again."):
        await go(lab, load_start(folder))
    problem, fix = str(raised.value).splitlines()
    assert problem.startswith("The lab for this night could not be prepared. The step “")
    assert "” failed: the command exited" in problem
    assert problem.endswith(cause)
    assert fix.startswith("Start it again.") and fix.endswith("pghalab doctor")


async def test_cause_is_reported_while_a_restore_waits(folder, lab, monkeypatch):
    cause = Diagnosis("server-not-starting", "The lock file is empty.", "", explains=("leader",))
    lines = []

    async def wait_for_cause(*arguments):
        await until(lambda: StallReason("The lock file is empty.\n") in lines)

    await go(lab, load_start(folder))
    monkeypatch.setattr(wait_watcher, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(lesson_start, "DIAGNOSE_AFTER_SECONDS", 0.0)
    monkeypatch.setattr(Runner, "diagnose_lab", AsyncMock(return_value=LabDiagnosis((cause,))))
    monkeypatch.setattr(lesson_start, "restore_snapshot", wait_for_cause)
    await go(lab, load_start(folder), report=lines.append)
    assert [line.text for line in lines if isinstance(line, StallReason)] == ["The lock file is empty.\n", ""]


def test_bar_of_a_night_never_goes_back():
    lines = []
    progress = OverallProgress(lines.append, 15)
    for number, of in [(1, 7), (7, 7), (1, 20), (20, 20), (0, 1), (1, 4), (4, 4), (1, 4), (0, 0)]:
        progress.report(ProgressLine("", number, of, "words"))
    numbers = [line.number for line in lines]
    assert numbers == sorted(numbers) and 0 < numbers[0] < numbers[-1] < 100 and {line.of for line in lines} == {100}


def test_bar_of_a_night_shows_no_step_titles():
    lines = []
    progress = OverallProgress(lines.append, 15)
    progress.report(ProgressLine("", 1, 4, "starting the nodes"))
    progress.report(ProgressLine("", 1, 20, "Your turn: add pgon3", is_step=True))
    assert [line.words for line in lines] == ["starting the nodes", "setting up the cluster"]
