"""One watcher publishes the progress of a wait, its causes and a stall."""

import asyncio
import json
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from itertools import pairwise
from unittest.mock import AsyncMock

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import read_repeated_line
from pghalab.course.diagnostics.base import NO_PATRONI, Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.diagnostics.persistence import STOPS_LEADER, select_obstacle
from pghalab.course.running import preparation, wait_watcher
from pghalab.course.running.preconditions import find_building_steps
from pghalab.course.running.preparation import Preparation, StepFailedError
from pghalab.course.running.reporting import Reporter, SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.wait_watcher import StalledError, WaitStatus, WaitWatcher, can_stall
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
from tests.support.virtual_time import on_virtual_clock, read_clock

COURSE = shipped_course()
WAITING = ["Lock owner: None; I am pgha1", "waiting for leader to bootstrap"]
LEADING = "no action. I am (pgha1), the leader with the lock"
LOCK = Diagnosis("server-not-starting", "The lock file is empty.", "Correct the cause.", explains=NO_PATRONI[1:])
STOPPED = Diagnosis("patroni-ended", "Patroni is not running.", "", explains=NO_PATRONI[1:])
PASSWORD = Diagnosis("replicator-password", "", "", explains=("replica",))


@pytest.fixture
def runner(tmp_path, lab, sources):
    cluster_of_three(lab, sources)
    return runner_on(lab, sources, tmp_path / "state", COURSE)


async def time_stall(runner, change=None, limit=600):
    """Return the seconds until a wait ends at a stall, and its error. `change` is awaited during the wait."""
    began = read_clock()
    with pytest.raises(StalledError) as stalled:
        async with WaitWatcher(runner.evaluator).watch():
            if change is not None:
                await change()
            await asyncio.sleep(limit)
    return read_clock() - began, stalled.value


def every(seconds, *changes):
    """Return a function that makes the changes one after the other, each after some seconds."""

    async def change():
        for make in changes:
            await asyncio.sleep(seconds)
            make()

    return change


def change_member(sources, **fields):
    sources.dcs["members/pgha2"] = json.dumps({**json.loads(sources.dcs["members/pgha2"]), **fields})


def log(node, *lines, age=0):
    put_logs(node, "patroni", (age, "".join(map(format_log_line, lines))))


@on_virtual_clock
async def test_stall_needs_45_quiet_seconds(runner, lab):
    log(lab.nodes["pgha1"], *WAITING, *WAITING)
    seconds, error = await time_stall(runner)
    assert 45 <= seconds < 50
    assert error.stall.describe("no leader") == (
        "no leader. Nothing has changed for 45 s.\nPatroni on pgha1 keeps logging: waiting for leader to bootstrap"
    )


@on_virtual_clock
async def test_long_lease_gets_its_time(runner, lab, sources):
    sources.dcs["config"] = json.dumps({"ttl": 120, "loop_wait": 10})
    seconds, _ = await time_stall(runner)
    assert 130 <= seconds < 135


@pytest.mark.parametrize("config", ['{"ttl": "abc"}', '{"ttl": [1]}', "[]", "{"])
@on_virtual_clock
async def test_invalid_timers_do_not_hide_a_stall(runner, lab, sources, config):
    sources.dcs["config"] = config
    seconds, _ = await time_stall(runner)
    assert 45 <= seconds < 50


@on_virtual_clock
async def test_slow_machine_gets_twice_the_time(runner, lab):
    lab.speed = SpeedMeter(AsyncMock(return_value=10.0), read_clock)
    seconds, _ = await time_stall(runner)
    assert 90 <= seconds < 105


@on_virtual_clock
async def test_growing_data_of_a_running_server_is_no_progress(runner, lab, sources):
    def grow():
        lab.nodes["pgha2"].answers["du -sxm"] = "500\t/pgdata\n"
        change_member(sources, receive_lsn=10**9, replay_lsn=10**9)

    seconds, _ = await time_stall(runner, every(30, grow))
    assert seconds < 50


@on_virtual_clock
async def test_replica_that_catches_up_is_progress(runner, lab, sources):
    sources.patroni = AsyncMock()
    replays = [partial(change_member, sources, receive_lsn=10**9, replay_lsn=part * 10**8) for part in range(4)]
    seconds, _ = await time_stall(runner, every(35, *replays))
    assert seconds > 4 * 35 + 45
    sources.patroni.assert_not_awaited()


@on_virtual_clock
async def test_growing_copy_is_progress(runner, lab):
    node = lab.nodes["pgha2"]
    node.processes["pg_basebackup"] = "postgres"
    copies = [partial(node.answers.update, {"du -sxm": f"{size}\t/pgdata\n"}) for size in range(1, 5)]
    seconds, _ = await time_stall(runner, every(35, *copies))
    assert seconds > 4 * 35 + 45


@pytest.mark.parametrize(("age", "is_progress"), [(0, False), (10, True)])
@on_virtual_clock
async def test_restarted_server_is_progress_once_it_stays_up(runner, lab, age, is_progress):
    """Also on a node whose Patroni does not answer, or belongs to another cluster."""
    node = lab.nodes["pgha5"]
    node.processes["postgres"] = "postgres"
    node.ages["postgres"] = 0
    seconds, _ = await time_stall(runner, every(30, partial(node.ages.update, postgres=age)))
    assert (seconds > 75) == is_progress


@on_virtual_clock
async def test_server_that_fails_in_a_loop_makes_no_progress(runner, lab, sources):
    states = [partial(change_member, sources, state=state) for state in ("starting", "start failed") * 20]
    seconds, _ = await time_stall(runner, every(5, *states))
    assert seconds < 60


async def watch_causes(runner, *rounds):
    """Return the causes that were published while the polls found these diagnoses, or raised these errors."""
    published = []
    find_causes = AsyncMock(side_effect=[*rounds, *[None] * 20])
    async with WaitWatcher(runner.evaluator, published.append, find_causes).watch():
        await asyncio.sleep(40)
    return [status.causes for status in published]


@on_virtual_clock
async def test_cause_needs_two_polls_and_is_published_until_its_end(runner, lab):
    assert await watch_causes(runner, [LOCK], [], [LOCK], []) == []
    assert await watch_causes(runner, [LOCK], [LOCK], None, [LOCK], []) == [(LOCK,), ()]


@on_virtual_clock
async def test_stage_of_a_start_is_a_cause_only_if_it_lasts(runner, lab):
    assert await watch_causes(runner, *[[STOPPED]] * 4, []) == []
    assert await watch_causes(runner, *[[STOPPED]] * 7, []) == [(STOPPED,), ()]


def test_stages_of_a_start_are_no_obstacle():
    assert select_obstacle(LabDiagnosis((STOPPED, LOCK))) == LOCK
    assert select_obstacle(LabDiagnosis((PASSWORD,))) == PASSWORD
    assert select_obstacle(LabDiagnosis((PASSWORD,)), STOPS_LEADER) is None


@on_virtual_clock
async def test_own_error_never_ends_the_work(runner, lab, monkeypatch, caplog):
    monkeypatch.setattr(wait_watcher, "observe_cluster", AsyncMock(side_effect=KeyError("state")))
    assert await watch_causes(runner, ValueError(), [LOCK], [LOCK]) == [(LOCK,), ()]
    assert set(caplog.messages) == {"cannot watch the wait"}


@on_virtual_clock
async def test_failing_diagnosis_hides_no_stall(runner, lab):
    with pytest.raises(StalledError):
        async with WaitWatcher(runner.evaluator, None, AsyncMock(side_effect=ValueError())).watch():
            await asyncio.sleep(50)


@on_virtual_clock
async def test_timeout_of_the_work_is_not_a_stall(runner, lab):
    with pytest.raises(TimeoutError):
        async with WaitWatcher(runner.evaluator).watch(), asyncio.timeout(10):
            await asyncio.sleep(20)


@on_virtual_clock
async def test_time_in_which_the_user_thinks_does_not_count(runner, lab):
    began = read_clock()
    with pytest.raises(StalledError):
        async with WaitWatcher(runner.evaluator, may_stall=lambda: read_clock() - began > 300).watch():
            await asyncio.sleep(600)
    assert 335 < read_clock() - began < 350


@on_virtual_clock
async def test_progress_is_published_and_withdrawn(runner, lab):
    published = []
    watcher = WaitWatcher(runner.evaluator, published.append)
    async with watcher.watch():
        for text in ("Waiting for etcd", "Waiting for etcd", "Waiting for the leader"):
            watcher.note_progress(text)
            await asyncio.sleep(20)
    assert published == [WaitStatus("Waiting for etcd"), WaitStatus("Waiting for the leader"), WaitStatus()]


@on_virtual_clock
async def test_quiet_cluster_is_polled_less_often(runner, lab):
    times = []

    async def note_time(quiet_seconds):
        times.append(read_clock())
        return []

    async with WaitWatcher(runner.evaluator, None, note_time).watch():
        await asyncio.sleep(40)
    assert [round(later - earlier) for earlier, later in pairwise(times)] == [3, 3, 3, 3, 3, 9, 9]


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
        assert await read_repeated_line(probe, lab.nodes["pgha1"], "patroni") == expected


@on_virtual_clock
async def test_wait_ends_without_a_known_cause(runner, lab, sources):
    del sources.dcs["leader"]
    async with asyncio.timeout(60):
        unmet = await wait_for_precondition(runner, "leader", 3600.0, print, None)
    assert str(unmet.error).startswith("The cluster is not ready: the cluster has no leader. Nothing has changed")


def hanging_step(tmp_path, lab, sources):
    async def hang(node, command):
        await asyncio.Event().wait()
        yield

    lab.nodes["pgha1"].script = hang
    runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", starts("pgha1")))
    return runner, runner.course.step("pgha1")


@on_virtual_clock
async def test_step_of_a_preparation_is_stopped(tmp_path, lab, sources):
    runner, step = hanging_step(tmp_path, lab, sources)
    async with asyncio.timeout(60):
        report = await run_step(runner, step, SilentReporter(), RunOptions(concurrent=True))
    assert report.outcome == "failed" and "Nothing has changed" in report.run.reason
    assert lab.nodes["pgha1"].closed == 1


@on_virtual_clock
async def test_users_step_reports_the_stall_and_continues(tmp_path, lab, sources):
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

    with pytest.raises(StepFailedError):
        async with asyncio.timeout(60):
            await Preparation(runner, "a", run, print).prepare()


async def test_failed_repetition_ends_the_preparation(runner, monkeypatch):
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)
    monkeypatch.setattr(Preparation, "_is_effect_gone", AsyncMock(return_value=True))
    for step in find_building_steps(COURSE, COURSE.lesson_of("failover-kill")):
        runner.tracker.mark_done(step.id)
    runner.find_missing = AsyncMock(return_value="no leader")
    run = AsyncMock(return_value=False)
    with pytest.raises(StepFailedError):
        await Preparation(runner, "failover", run, print).prepare()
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
