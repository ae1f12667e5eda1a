"""The key for a repair, and the doctor's findings in the notes."""

import json
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.course.diagnostics.base import START_AGAIN
from pghalab.course.running import preparation, wait_watcher
from pghalab.course.running.intended_faults import Service, asks_for_pause, find_intended_faults
from pghalab.course.running.repair import repair_in_place
from pghalab.course.running.service_start import find_unintended_stops
from pghalab.course.running.step_execution import REPAIR_NODE
from pghalab.lab.types import LabError
from pghalab.presenter.findings import remove_other_repairs
from pghalab.presenter.warnings import PAUSED
from pghalab.suggested_commands import complete_commands, use_lab
from tests.support.cluster import views
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.fake_lab.talk import talk

RESUME = "patronictl -c /pgha/config/patroni.yaml resume"


def pause(lab, sources):
    sources.dcs["config"] = json.dumps({**json.loads(sources.dcs["config"]), "pause": True})
    lab.nodes["pgha1"].answers[RESUME] = "Success: cluster management is resumed\n"


@pytest.fixture
def runner(lab, sources, tmp_path):
    cluster_of_three(lab, sources)
    for node in lab.nodes.values():
        node.answers["ls -d"] = f"{PATRONI_MARKER_PATH}\n{ETCD_MEMBER_DIR}\n"
    return runner_on(lab, sources, tmp_path, shipped_course())


def reach(runner, step_id):
    """Mark the earlier steps of the lesson as done, and return the step."""
    step = runner.course.step(step_id)
    steps = runner.course.lesson_of(step_id).steps
    for earlier in steps[: steps.index(step)]:
        runner.progress.mark_done(earlier.id)
    runner.progress.record("failover-shop").values = {"crashed_leader": "pgha1"}
    return step


async def find_faults(runner, step_id, *, has_run):
    """Return the faults that a step needs, if the earlier steps have left their effects."""
    runner.evaluator.check_effect = AsyncMock(return_value=[])
    return await find_intended_faults(runner.evaluator, reach(runner, step_id), has_run=has_run)


def test_notes_offer_no_command_beside_the_repair_key():
    with use_lab("talk", "/home/a/.venv/bin/pghalab"):
        assert remove_other_repairs(complete_commands(f"pgha1 is down. {REPAIR_NODE}")) == "pgha1 is down."
        assert remove_other_repairs(complete_commands(START_AGAIN)).startswith("If a service stops again")


async def test_pause_is_ended_and_the_step_gets_its_result(talk_harness, monkeypatch):
    monkeypatch.setattr(wait_watcher, "POLL_SECONDS", 0.03)
    node = talk_harness.lab.nodes["pgha1"]
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("recover", "ready")
        cluster_of_three(talk_harness.lab, talk_harness.sources)
        pause(talk_harness.lab, talk_harness.sources)
        name, reading = views.patroni()
        talk_harness.feed((name, replace(reading, value=replace(reading.value, paused=True))))
        assert PAUSED in tester.notes.warnings
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: ""))
        tester.presentation.press("next")
        await tester.wait_for("failed")
        await tester.until(lambda: any(RESUME in finding.fix for finding in tester.notes.findings))
        assert all(finding.is_repairable == (RESUME in finding.fix) for finding in tester.notes.findings)
        ran = list(talk_harness.runner.ran)
        node.processes["rsync"] = "postgres"
        tester.presentation.press("repair")
        await tester.wait_for("result", "recover")
        assert RESUME in node.ran and talk_harness.runner.ran == ran and tester.shell.entered.count("start rsync") == 1
        assert tester.notes.findings == ()


@pytest.mark.parametrize("yes", [False, True])
async def test_failure_is_repeated_only_after_a_yes(talk_harness, yes):
    processes = talk_harness.lab.nodes["pgha1"].processes
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("explain")
        del processes["pgbouncer"]
        tester.presentation.press("repair")
        await tester.answer("causes this lesson's failure again", yes=yes)
        await tester.wait_for("text" if yes else "refused", "explain")
        assert ("pgbouncer" in processes) == yes
        if not yes:
            assert "No step was repeated" in tester.notes.warnings[0]
            tester.presentation.press("back")
            assert tester.is_at("text") and "pgbouncer" not in processes


async def test_repair_does_not_enter_a_command_that_was_only_typed(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("kill", "ready")
        tester.presentation.press("repair")
        await tester.wait_for("text", "kill")
        assert tester.shell.entered == [] and not tester.presentation.player.is_busy


@pytest.mark.parametrize(
    ("step_id", "has_run", "expected"),
    [
        ("failover-list", False, [Service("etcd", "pgha4"), Service("Patroni", "pgha2")]),
        ("failover-return", True, [Service("etcd", "pgha4"), Service("Patroni", "pgha1"), Service("Patroni", "pgha2")]),
        ("quorum-read", False, [Service("Patroni", "pgha1"), Service("Patroni", "pgha2")]),
    ],
)
async def test_services_of_the_lessons_failure_stay_stopped(runner, lab, step_id, has_run, expected):
    del lab.nodes["pgha1"].processes["patroni"]
    del lab.nodes["pgha2"].processes["patroni"]
    del lab.nodes["pgha4"].processes["etcd"]
    assert (
        await find_unintended_stops(runner.evaluator, await find_faults(runner, step_id, has_run=has_run)) == expected
    )


async def test_failure_without_a_process_check_starts_nothing(runner, lab):
    del lab.nodes["pgha4"].processes["etcd"]
    assert await find_unintended_stops(runner.evaluator, await find_faults(runner, "member-disk", has_run=True)) == []


@pytest.mark.parametrize(("step_id", "has_run"), [("failover-list", False), ("member-disk", True)])
async def test_services_of_a_stopped_node_are_started_and_the_failure_stays(runner, lab, step_id, has_run):
    del lab.nodes["pgha1"].processes["etcd" if has_run else "patroni"]
    lab.nodes["pgha3"].processes.clear()
    faults = replace(await find_faults(runner, step_id, has_run=has_run), revived_nodes=["pgha3"])
    stopped = await find_unintended_stops(runner.evaluator, faults)
    assert stopped == [Service("etcd", "pgha3"), Service("Patroni", "pgha3")]


@pytest.mark.parametrize("yes", [False, True])
async def test_failed_repair_offers_to_restart_the_lesson(talk_harness, monkeypatch, yes):
    monkeypatch.setattr(preparation.Preparation, "repair", AsyncMock(side_effect=LabError("No leader.")))
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("kill", "ready")
        tester.presentation.press("repair")
        await tester.answer("The repair has failed. No leader.", yes=yes)
        await tester.wait_for("text" if yes else "refused", "kill")
        assert any(act.startswith(("restore", "remove data")) for act in talk_harness.lab.acted) == yes


async def test_pause_of_a_lesson_stays(runner, lab, sources):
    pause(lab, sources)
    pausing = next(step for step in runner.course.steps if "patronictl pause" in step.kind.target.command)
    assert not await repair_in_place(runner, await find_intended_faults(runner.evaluator, pausing), print)
    assert RESUME not in lab.nodes["pgha1"].ran
    assert not asks_for_pause(runner.course.lesson_of("failover-return"), runner.course.step("failover-return"))


async def test_refused_resume_is_no_repair(runner, lab, sources):
    pause(lab, sources)
    lab.nodes["pgha1"].answers[RESUME] = "Failed: resume cluster management status code=503\n"
    lines = []
    assert not await repair_in_place(runner, await find_faults(runner, "failover-list", has_run=False), lines.append)
    assert "pgha1: Failed: resume cluster management status code=503" in lines
