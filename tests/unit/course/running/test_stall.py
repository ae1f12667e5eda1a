"""A wait ends when the cluster no longer changes, and quotes what the programs keep logging."""

import asyncio
import json
from contextlib import aclosing
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import read_repeated_decision
from pghalab.course.running import preparation, stall
from pghalab.course.running.preparation import Preparation, find_building_steps
from pghalab.course.running.reporting import Reporter, SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.stall import StallWatch, can_stall
from pghalab.course.running.waiting import wait_for_precondition
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import DeclinedError
from tests.support.course.preparation import READ, prepare, starts, starts_etcd
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.files import put_logs
from tests.support.fake_lab.node import format_log_line
from tests.support.fake_lab.sources import cluster_of_three

COURSE = shipped_course()
WAITING = ["Lock owner: None; I am pgha1", "waiting for leader to bootstrap"]
LEADING = "no action. I am (pgha1), the leader with the lock"


class Clock:
    now = 0.0

    def __call__(self):
        return self.now


@pytest.fixture
def runner(tmp_path, lab, sources):
    cluster_of_three(lab, sources)
    return runner_on(lab, sources, tmp_path / "state", COURSE)


@pytest.fixture
def clock(lab):
    lab.speed = SpeedMeter(clock=Clock())
    return lab.speed.clock


@pytest.fixture
def quick(monkeypatch, sources):
    """The second observation without a change is a stall."""
    monkeypatch.setattr(stall, "SAMPLE_SECONDS", 0.01)
    monkeypatch.setattr(stall, "QUIET_SECONDS", 0.01)
    monkeypatch.setattr(StallWatch, "_read_timers", AsyncMock())


async def check_at(watch, clock, seconds):
    clock.now = seconds
    return await watch.check()


def change_member(sources, **fields):
    sources.dcs["members/pgha2"] = json.dumps({**json.loads(sources.dcs["members/pgha2"]), **fields})


def log(node, *lines, age=0):
    put_logs(node, "patroni", (age, "".join(map(format_log_line, lines))))


async def test_stall_needs_45_quiet_seconds(runner, lab, clock):
    log(lab.nodes["pgha1"], *WAITING, *WAITING)
    watch = StallWatch(runner.evaluator)
    assert [await check_at(watch, clock, seconds) for seconds in (0, 44)] == [None, None]
    assert (await check_at(watch, clock, 45)).describe("no leader") == (
        "no leader. Nothing has changed for 45 s.\nPatroni on pgha1 keeps logging: waiting for leader to bootstrap"
    )


async def test_long_lease_gets_its_time(runner, sources, clock):
    sources.dcs["config"] = json.dumps({"ttl": 120, "loop_wait": 10})
    watch = StallWatch(runner.evaluator)
    assert [await check_at(watch, clock, seconds) for seconds in (0, 129)] == [None, None]
    assert await check_at(watch, clock, 130)


async def test_slow_machine_gets_twice_the_time(runner, lab):
    clock = Clock()
    lab.speed = SpeedMeter(AsyncMock(return_value=10.0), clock)
    watch = StallWatch(runner.evaluator)
    assert [await check_at(watch, clock, seconds) for seconds in (0, 89)] == [None, None]
    assert await check_at(watch, clock, 90)


async def test_growing_data_of_a_running_server_is_no_progress(runner, lab, sources, clock):
    watch = StallWatch(runner.evaluator)
    assert await check_at(watch, clock, 0) is None
    lab.nodes["pgha2"].answers["du -sxm"] = "500\t/pgdata\n"
    change_member(sources, receive_lsn=10**9, replay_lsn=10**9)
    assert await check_at(watch, clock, 45)


async def test_replica_that_catches_up_is_progress(runner, sources, clock):
    sources.patroni = AsyncMock()
    watch = StallWatch(runner.evaluator)
    for number in range(4):
        change_member(sources, receive_lsn=10**9, replay_lsn=number * 10**8)
        assert await check_at(watch, clock, 40 * number) is None
    sources.patroni.assert_not_awaited()


async def test_growing_copy_is_progress(runner, lab, clock):
    lab.nodes["pgha2"].processes["pg_basebackup"] = "postgres"
    watch = StallWatch(runner.evaluator)
    for number in range(4):
        lab.nodes["pgha2"].answers["du -sxm"] = f"{number}\t/pgdata\n"
        assert await check_at(watch, clock, 40 * number) is None


@pytest.mark.parametrize(("age", "is_progress"), [(0, False), (10, True)])
async def test_restarted_server_is_progress_once_it_stays_up(runner, lab, clock, age, is_progress):
    """Also on a node whose Patroni does not answer, or belongs to another cluster."""
    node = lab.nodes["pgha5"]
    node.processes["postgres"] = "postgres"
    node.ages["postgres"] = 0
    watch = StallWatch(runner.evaluator)
    assert await check_at(watch, clock, 0) is None
    node.ages["postgres"] = age
    assert (await check_at(watch, clock, 45) is None) == is_progress


async def test_server_that_fails_in_a_loop_makes_no_progress(runner, sources, clock):
    watch = StallWatch(runner.evaluator)
    for seconds, state in ((0, "starting"), (1, "start failed"), (20, "starting"), (40, "start failed")):
        change_member(sources, state=state)
        assert await check_at(watch, clock, seconds) is None
    assert await check_at(watch, clock, 46)


@pytest.mark.parametrize(
    ("lines", "age", "expected"),
    [
        ([*WAITING, *WAITING], 0, WAITING[1]),
        ([*WAITING, *WAITING], 60, ""),
        (WAITING, 0, ""),
        ([*WAITING, *WAITING, LEADING, LEADING], 0, ""),
    ],
)
async def test_only_a_current_repeated_decision_is_quoted(lab, lines, age, expected):
    log(lab.nodes["pgha1"], *lines, age=age)
    async with aclosing(ClusterProbe(lab)) as probe:
        assert await read_repeated_decision(probe, lab.nodes["pgha1"]) == expected


async def test_wait_ends_without_a_known_cause(runner, sources, quick):
    del sources.dcs["leader"]
    async with asyncio.timeout(60):
        lack = await wait_for_precondition(runner, "leader", 3600.0, print)
    assert lack.describe().startswith("The cluster is not ready: the cluster has no leader. Nothing has changed")


def hanging_step(tmp_path, lab, sources):
    async def hang(node, command):
        await asyncio.Event().wait()
        yield

    lab.nodes["pgha1"].script = hang
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", starts("pgha1")))
    return runner, runner.course.step("pgha1")


async def test_step_of_a_preparation_is_stopped(tmp_path, lab, sources, quick):
    runner, step = hanging_step(tmp_path, lab, sources)
    async with asyncio.timeout(60):
        report = await run_step(runner, step, SilentReporter(), RunOptions(concurrent=True))
    assert report.outcome == "failed" and "Nothing has changed" in report.run.reason
    assert lab.nodes["pgha1"].closed == 1


async def test_users_step_reports_the_stall_and_continues(tmp_path, lab, sources, quick):
    runner, step = hanging_step(tmp_path, lab, sources)
    lines = asyncio.Queue()

    class Lines(Reporter):
        print_line = staticmethod(lines.put_nowait)

    running = asyncio.create_task(run_step(runner, step, Lines()))
    async with asyncio.timeout(60):
        assert "Nothing has changed" in await lines.get()
    assert not running.done()
    running.cancel()
    await asyncio.wait([running])


def test_image_build_and_other_courses_keep_their_timeouts():
    step = COURSE.step("leader-start")
    assert can_stall(step)
    assert not can_stall(COURSE.step("image-build")) and not can_stall(replace(step, id="acme/nightly-job"))


async def test_failure_stops_the_steps_beside_it(tmp_path, lab, sources):
    steps = (starts("pgha1"), f"{starts('pgha2')}\nneeds: pgha1", f"{starts('pgha3')}\nneeds: pgha1", READ)
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", *steps))

    async def run(step, again):
        if step.id == "pgha3":
            await asyncio.Event().wait()
        return step.id == "pgha1"

    async with asyncio.timeout(60):
        assert not await Preparation(runner, "a", run, print).prepare()


async def test_failed_repetition_ends_the_preparation(runner, monkeypatch):
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)
    monkeypatch.setattr(Preparation, "_is_effect_gone", AsyncMock(return_value=True))
    for step in find_building_steps(COURSE, COURSE.lesson_of("failover-kill")):
        runner.tracker.mark_done(step.id)
    runner.find_missing = AsyncMock(return_value="no leader")
    run = AsyncMock(return_value=False)
    assert not await Preparation(runner, "failover", run, print).prepare()
    assert run.await_count == 1


@pytest.mark.parametrize("is_own", [False, True])
async def test_only_the_users_steps_need_consent(tmp_path, lab, sources, is_own):
    lab.nodes["pgha1"].script = starts_etcd
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", starts("pgha1"), READ))
    runner.progress.mark_done("pgha1", prepared=not is_own)
    runner.tracker.reopen([runner.course.step("pgha1")])
    decline = AsyncMock(return_value=False)
    if is_own:
        with pytest.raises(DeclinedError):
            await prepare(runner, "a", confirm_repeat=decline)
        assert "repeat 1 step that you have done" in decline.await_args.args[0] and not runner.ran
    else:
        assert (await prepare(runner, "a", confirm_repeat=decline))[:2] == (True, ["pgha1"])
