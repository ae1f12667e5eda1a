"""Rehearsals: the measured times, failures, and the state of the lab afterwards."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from pghalab import cli
from pghalab.cluster.tables import format_duration
from pghalab.commands.rehearse import summary
from pghalab.course.journal import Journal
from pghalab.course.parsing import step_durations
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.running.reporting import SilentReporter, run_steps, select_steps
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.presenter.audience import address
from pghalab.presenter.audience.address import Address, new_code, save_address
from pghalab.presenter.rehearsal import (
    SNAPSHOT,
    RehearsalResult,
    changes_lab,
    reading_seconds,
    rehearse_all,
    restored_lab,
    restored_progress,
    typing_seconds,
)
from pghalab.presenter.setup_checks import (
    NODE_MEMORY_MIB,
    PROGRAM_MEMORY_MIB,
    check_free_memory,
    check_processor,
)
from pghalab.presenter.typing_simulator import TypingSpeed
from tests.support.course.lesson_files import write_lesson
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.node import FakeNode, Piece
from tests.support.fake_lab.setup_step_lesson import LESSON, play_on
from tests.support.fake_lab.sources import FakeSources

START = """id: start-{program}
kind: command
node: pgha1
command: start {program}
checks:
  - process: {{on: [pgha1], name: {program}}}
    within: 0.1"""
READ = "id: read-{}\nkind: read"
Script = Callable[[FakeNode, str], list[Piece]]


def starts(node, command):
    node.processes[command.split()[-1]] = "postgres"
    return [Output("stdout", "starting\n"), CommandResult("exited", 0, 0.1)]


def fails(node, command):
    return [CommandResult("exited", 1, 0.1)]


def runner(folder, script, *more):
    lessons = folder / "lessons"
    write_course(lessons, READ.format(1), START.format(program="etcd"), *more)
    write_course(lessons, READ.format(2), START.format(program="patroni"), lesson="two")
    second = lessons / "01-two.md"
    second.write_text(second.read_text().replace("minutes: 5", "minutes: 1\nneeds: [one]"), encoding="utf-8")
    lab = FakeLab()
    lab.nodes["pgha1"].script = script
    return runner_on(lab, FakeSources(), folder / "state", parse_course(lessons))


async def rehearse(on, *lessons, typing_speed=None):
    chosen = [lesson for lesson in on.course.lessons if lesson.id in lessons]
    return [one async for one in rehearse_all(on, chosen, SilentReporter(), typing_speed or TypingSpeed())]


async def test_duration_is_commands_typing_and_reading(tmp_path):
    on = runner(tmp_path, starts)
    (one,) = await rehearse(on, "one")
    assert isinstance(one, RehearsalResult) and one.failed is None and one.unmeasured == ()
    assert [report.outcome for report in one.reports] == ["done", "done"]
    assert one.commands == sum(report.run.duration for report in one.reports) > 0
    assert one.typing == typing_seconds(on, on.course.step("start-etcd"), TypingSpeed()) > 0
    assert one.reading == sum(step_durations.talk_time(step) + step_durations.pause_time(step) for step in one.steps)
    assert one.takes == one.commands + one.typing + one.reading
    assert one.planned == 300


async def test_speed_shortens_typing_and_reading(tmp_path):
    on = runner(tmp_path, starts)
    step = on.course.step("start-etcd")
    fast = TypingSpeed(speed=2.0)
    at_once = TypingSpeed(instant=True)
    assert typing_seconds(on, step, fast) == pytest.approx(typing_seconds(on, step, TypingSpeed()) / 2)
    assert reading_seconds(step, fast) == pytest.approx(reading_seconds(step, TypingSpeed()) / 2)
    assert typing_seconds(on, step, at_once) == reading_seconds(step, at_once) == 0
    assert typing_seconds(on, on.course.step("read-1"), TypingSpeed()) == 0
    (one,) = await rehearse(on, "one", typing_speed=TypingSpeed(instant=True))
    assert isinstance(one, RehearsalResult) and one.takes == one.commands > 0


PRINTS = "id: prints\nkind: command\nnode: pgha1\ncommand: start psql\nchecks:\n  - output: {contains: [starting]}"


async def test_finished_step_is_measured_if_a_presentation_runs_it(tmp_path):
    on = runner(tmp_path, starts, PRINTS)
    await rehearse(on, "one")
    (again,) = await rehearse(on, "one")
    assert again.reports[-1].outcome == "done" and again.unmeasured == ("start-etcd",)
    del on.lab.nodes["pgha1"].processes["etcd"]
    (again,) = await rehearse(on, "one")
    assert (again.unmeasured, again.failed) == ((), None)


async def test_finished_step_that_its_guard_refuses_is_not_measured(tmp_path):
    guard = "\nguard:\n  - process: {on: [pgha1], name: psql, running: false}\nguard_reason: Only once."
    on = runner(tmp_path, starts, PRINTS + guard)
    await rehearse(on, "one")
    (again,) = await rehearse(on, "one")
    assert (again.unmeasured, again.failed) == (("start-etcd", "prints"), None)


@pytest.mark.parametrize("last", ["start", "clean"])
async def test_lesson_with_an_end_is_measured_from_its_beginning(tmp_path, lab, last):
    play_on(lab)
    write_lesson(tmp_path / "01-staged.md", LESSON)
    on = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(tmp_path))
    await run_steps(on, select_steps(on.course, to=last), SilentReporter(), [])
    (again,) = await rehearse(on, "staged")
    assert (again.unmeasured, again.failed) == ((), None)


async def test_step_whose_effect_is_still_there_is_not_measured(tmp_path):
    on = runner(tmp_path, starts)
    await rehearse(on, "one")
    (again,) = await rehearse(on, "one")
    assert isinstance(again, RehearsalResult)
    assert (again.unmeasured, again.failed, again.commands) == (("start-etcd",), None, 0)


async def test_finished_wait_counts_as_measured(tmp_path):
    wait = "id: waits\nkind: wait\nchecks:\n  - process: {on: [pgha1], name: etcd}\n    within: 0.1"
    on = runner(tmp_path, starts, wait)
    (one,) = await rehearse(on, "one")
    assert isinstance(one, RehearsalResult) and one.reports[-1].outcome == "already" and one.unmeasured == ()


async def test_prerequisites_run_first_and_do_not_count(tmp_path):
    before, two = await rehearse(runner(tmp_path, starts), "two")
    assert isinstance(before, list) and [report.step.id for report in before] == ["start-etcd"]
    assert isinstance(two, RehearsalResult) and two.lesson.id == "two"
    assert [report.step.id for report in two.reports] == ["read-2", "start-patroni"]


async def test_failed_step_ends_the_rehearsal(tmp_path):
    (one,) = await rehearse(runner(tmp_path, fails), "one", "two")
    assert isinstance(one, RehearsalResult) and one.failed is not None and one.failed.step.id == "start-etcd"
    said = summary([one], 2)
    assert "STOPPED" in said[1] and "one: stopped at start-etcd" in said[2]
    assert said[-1] == "1 of 2 lessons were not reached"
    (before,) = await rehearse(runner(tmp_path / "two", fails), "two")
    assert isinstance(before, list) and not before[0].ok


async def test_summary_marks_lessons_that_take_too_long(tmp_path):
    found = await rehearse(runner(tmp_path, starts), "one", "two", typing_speed=TypingSpeed(instant=True))
    first, second = (one for one in found if isinstance(one, RehearsalResult))
    second = replace(second, reading=90.0)
    head, one, two = summary([first, second], 2)
    assert head.split() == ["lesson", "planned", "takes", "commands", "typing", "reading"]
    assert one.split()[:4] == ["1", "one", "5:00", format_duration(first.takes)] and "too long" not in one
    assert two.split()[:3] == ["1", "two", "1:00"]
    assert two.endswith(f"{format_duration(second.takes - 60)} too long")


def test_memory_of_running_nodes_is_already_taken():
    needed = PROGRAM_MEMORY_MIB + 5 * NODE_MEMORY_MIB
    assert check_free_memory(needed, 5).ok and not check_free_memory(needed - 1, 5).ok
    assert check_free_memory(PROGRAM_MEMORY_MIB, 0).ok


def test_busy_processor_is_reported():
    idle = check_processor(2, 0.25)
    busy = check_processor(2, 7.5)
    assert idle.ok and idle.found.startswith("1.8 of 2 cores free")
    assert not busy.ok and busy.found.startswith("0.0 of 2 cores free") and busy.fix


def test_page_address_is_reported_without_its_code(tmp_path, monkeypatch):
    monkeypatch.setattr(address, "reachable_addresses", lambda host: ["192.0.2.7"])
    saved = Address(8123, new_code())
    save_address(tmp_path, saved)
    finding = address.check_address(tmp_path)
    assert finding.ok and "127.0.0.1:8123" in finding.found and "--listen 192.0.2.7" in finding.found
    assert saved.code not in repr(finding)
    monkeypatch.setattr(address, "reachable_addresses", lambda host: ["127.0.0.1"])
    assert "not in a network" in address.check_address(tmp_path / "new").found


@pytest.fixture
def nothing_here(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")


@pytest.mark.usefixtures("nothing_here")
def test_check_of_the_setup_writes_nothing(tmp_path, capsys):
    assert cli.main(["rehearse", "--room"]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("NO  engine")
    assert any(line[4:].startswith("processor") for line in lines)
    assert not (tmp_path / "state" / "labs").exists()


@pytest.mark.usefixtures("nothing_here")
def test_json_has_a_line_for_the_setup_and_each_lesson(capsys):
    assert cli.main(["rehearse", "1", "quorum", "--json"]) == 1, "without an engine, the rehearsal fails"
    room, *lessons = map(json.loads, capsys.readouterr().out.splitlines())
    assert room["ok"] is False and any(fact["check"] == "engine" for fact in room["room"])
    assert [(one["lesson"], one["failed"]) for one in lessons] == [("welcome", None), ("quorum", None)]
    assert all(one["takes"] >= one["reading"] > 0 and one["reached"] == one["steps"] for one in lessons)


@pytest.mark.usefixtures("nothing_here")
def test_rehearsal_leaves_marked_entries_and_no_progress():
    cli.main(["rehearse", "welcome"])
    entries = list(Journal(lab_folder("pgha") / "journal").entries())
    assert entries and all(entry["rehearsal"] for entry in entries)
    assert not (lab_folder("pgha") / "progress.json").exists()


@pytest.mark.usefixtures("nothing_here")
def test_only_steps_of_the_rehearsed_lessons_are_counted(lab, monkeypatch, capsys):
    @asynccontextmanager
    async def open_lab(name):
        yield lab

    lab.put("absent")
    lab.created = ""
    versions = Output("stdout", shipped_course().step("deploy-versions").expect)
    lab.nodes["pgha1"].script = lambda node, command: [versions, CommandResult("exited", 0, 0.1)]
    monkeypatch.setattr("pghalab.commands.rehearse.open_lab_for_course", open_lab)
    cli.main(["rehearse", "deploy"])
    steps = [line.split() for line in capsys.readouterr().out.splitlines() if " done " in line]
    assert "image-build" in steps[0][:5], "a prerequisite has no number"
    assert [line[0] for line in steps[1:]] == ["1/2", "2/2"]


@pytest.mark.parametrize("failure", [None, RuntimeError, KeyboardInterrupt])
async def test_lab_is_restored_also_after_a_failure(lab, failure):
    rehearse: list[str] = []
    try:
        async with restored_lab(lab, SilentReporter(), rehearse.append):
            assert [each.name for each in await lab.snapshots()] == [SNAPSHOT]
            if failure is not None:
                raise failure
    except (RuntimeError, KeyboardInterrupt) as error:
        assert type(error) is failure
    assert lab.acted == [f"snapshot {SNAPSHOT}", f"restore {SNAPSHOT}", f"remove snapshot {SNAPSHOT}"]
    assert rehearse[-1] == "The lab is as it was before the rehearsal."


async def test_lab_that_did_not_exist_is_removed_without_its_snapshots(lab):
    lab.put("absent")
    async with restored_lab(lab, SilentReporter(), lambda _: None):
        lab.put("running")
    assert lab.acted == ["down", "rmvolumes"]


async def test_snapshot_of_an_interrupted_rehearsal_is_not_overwritten(lab):
    await lab.snapshot(SNAPSHOT)
    with pytest.raises(LabError, match=f"restore {SNAPSHOT}"):
        async with restored_lab(lab, SilentReporter(), lambda _: None):
            raise AssertionError("nothing is rehearsed")
    assert [each.name for each in await lab.snapshots()] == [SNAPSHOT]


@pytest.mark.parametrize("before", [None, '{"some": "progress"}'])
def test_progress_is_restored(tmp_path, before):
    path = tmp_path / "progress.json"
    if before is not None:
        path.write_text(before)
    with restored_progress(path):
        path.write_text("that of the rehearsal")
    assert (path.read_text() if path.exists() else None) == before


def test_lessons_without_commands_change_no_lab():
    course = shipped_course()
    assert [changes_lab(course, [lesson]) for lesson in course.lessons[:4]] == [False, False, True, True]
