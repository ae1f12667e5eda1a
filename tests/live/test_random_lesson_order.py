"""The lessons in a random order, and lessons that are left after any of their steps.

The order follows from the printed seed; PGHALAB_SOAK_SEED repeats it.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import subprocess
import time

import pytest
from textual.screen import ModalScreen

from pghalab.app import PghalabApp
from pghalab.classroom.status.reporter import StatusReporter
from pghalab.course.events import SUCCESSFUL, StepEnded
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.reporting import SilentReporter
from pghalab.course.running.reporting import prepare as prepare_lab
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from pghalab.session.repair import find_repair
from tests.support.live.container_shell import Shell, check_rows, find_leader
from tests.support.live.course_lab import PGHALAB, ROOT, CourseLab
from tests.support.live.learner import complete, open_step, prepare, say
from tests.support.waiting import until

RECOVERY_SECONDS = 120
WHOLE = "pg-hba"
"""The lesson after which the cluster is complete, and every lesson has to leave it so."""


def found(problem):
    """Return whether this is a problem. On a busy machine, some checks do not finish."""
    return not problem.startswith("not checked")


class Learner:
    """A learner in the console, and the cluster as its nodes report it without pghalab."""

    def __init__(self, app, pilot, settings, engine):
        self.app = app
        self.pilot = pilot
        self.session = app.session
        self.course = CourseLab(settings, engine)
        self.shell = Shell(engine, settings)
        self.reporter = StatusReporter(app.session)
        self.rows: list[int] = []
        """The rows of the test's own table."""
        self.is_whole = False
        """The cluster was complete once."""

    async def add_row(self):
        """Write a row that no lesson may lose. It is on every server before the next lesson begins."""
        if self.is_whole:
            self.rows.append(len(self.rows))
            sql = f"create table if not exists soak (n int); insert into soak values ({self.rows[-1]})"
            leader = await asyncio.to_thread(find_leader, self.course, self.shell)
            assert await asyncio.to_thread(self.shell.sql, leader, sql) is not None
            await asyncio.to_thread(check_rows, self.course, self.shell, self.rows)

    def read_cluster(self):
        """Return the servers that accept writes, the streaming replicas and the healthy members of etcd."""
        names = self.course.settings.node_names
        writers = [name for name in names if self.shell.sql(name, "select pg_is_in_recovery()") == "f"]
        streaming = "select count(*) from pg_stat_replication where state = 'streaming'"
        health = self.shell.run(names[0], "etcdctl", "endpoint", "health", "--cluster")[1]
        return len(writers), sum(int(self.shell.sql(name, streaming)) for name in writers), health.count("is healthy")

    async def read_reports(self):
        """Return the problems that the console, the class's board, `pghalab status` and the doctor report."""
        await until(lambda: not self.session.task_runner.busy)
        state = self.session.state
        status = self.reporter.build_status()
        printed, checked = await asyncio.gather(
            asyncio.to_thread(self.run, "status", "--json"), asyncio.to_thread(self.run, "doctor", "--lab", "--json")
        )
        return {
            "console": find_repair(state),
            "board": [status.health, *(one.text for one in await self.reporter.find_problems() if found(one.text))],
            "status": [printed["status"], *(one for one in printed["troubles"] if one["severity"] != "notice")],
            "doctor": [
                one for one in checked["facts"] if one["check"] == "lab" and not one["ok"] and found(one["found"])
            ],
        }

    def run(self, *words):
        """Return what a command prints as JSON, whatever its exit status."""
        argv = [*PGHALAB, "--lab", self.course.name, *words]
        return json.loads(subprocess.run(argv, cwd=ROOT, capture_output=True, check=False).stdout)

    async def compare(self):
        """Fail if the cluster is not as before the lesson, or if anything reports a problem that does not exist."""
        healthy = {"console": None, "board": ["healthy"], "status": [0], "doctor": []}
        end = time.monotonic() + RECOVERY_SECONDS
        while self.is_whole:
            cluster = await asyncio.to_thread(self.read_cluster)
            reports = await self.read_reports()
            if (cluster, reports) == ((1, 2, 5), healthy):
                break
            assert cluster[0] < 2, f"{cluster[0]} servers accept writes"
            assert time.monotonic() < end, f"{cluster} {reports}"
            await asyncio.sleep(2)
        else:
            # There is no whole cluster yet, and nothing is wrong with that.
            assert find_repair(self.session.state) is None
        await asyncio.to_thread(check_rows, self.course, self.shell, self.rows)

    async def press_keys(self, lesson):
        """Press the keys for help at the last step of a finished lesson. Nothing may change."""
        acting = [step for step in lesson.steps if step.kind.acts and self.session.state.is_done(step.id)]
        await open_step(self.app, (acting or lesson.steps)[-1])
        done = self.session.state.steps
        if acting:
            await self.pilot.press("r")
            await until(lambda: isinstance(self.app.screen, ModalScreen), 120)
            await self.pilot.press("escape")
            await until(lambda: not isinstance(self.app.screen, ModalScreen))
        await self.pilot.press("h", "B")
        await self.session.task_runner.wait()
        assert not isinstance(self.app.screen, ModalScreen)
        assert self.session.state.steps == done


@pytest.mark.soak
async def test_lessons_run_in_any_order(make_settings, engine, chance):
    settings = await make_settings(5)
    save_settings(settings)
    app = PghalabApp(settings.name)
    async with app.run_test(size=(200, 50)) as pilot:
        learner = Learner(app, pilot, settings, engine)
        await until(lambda: app.session.state.backend is not None, 60)
        course = app.session.state.course
        whole = next(lesson.number for lesson in course.lessons if lesson.id == WHOLE)
        for lesson in chance.sample(course.lessons, len(course.lessons)):
            began = time.monotonic()
            await prepare(app, lesson)
            learner.is_whole |= lesson.number > whole
            await learner.add_row()
            prepared = time.monotonic()
            for step in lesson.steps:
                await complete(app, step)
            learner.is_whole |= lesson.number == whole
            ended = time.monotonic()
            await learner.compare()
            await learner.press_keys(lesson)
            await learner.compare()
            times = (prepared - began, ended - prepared, time.monotonic() - ended)
            say(f"lesson {lesson.number:2} {lesson.id}: {' + '.join(f'{one:.0f}' for one in times)} s")


# Lessons that are left early


async def run(runner, step, *, again=False):
    """Run a step, which has to succeed unless its guard refuses an optional one."""
    async with contextlib.aclosing(runner.run(step.id, RunOptions(again=again))) as events:
        ended = [event async for event in events if isinstance(event, StepEnded)][-1]
    print(f"{ended.outcome:<8} {ended.seconds:6.1f} s  {step.id}  {ended.reason}", flush=True)
    assert ended.outcome in SUCCESSFUL or (ended.outcome == "refused" and step.optional)


async def check_end(runner, lesson):
    """Leave a lesson after each step: its last step is enough to begin any other lesson, also if it runs twice."""
    lines: list[str] = []
    assert await prepare_lab(runner, lesson.id, SilentReporter(), [], lines.append), lines
    steps = [step for step in lesson.steps if step.kind.acts]
    end = runner.course.step(lesson.end)
    for count in range(1, steps.index(end) + 1):
        runner.tracker.reset_runs(lesson)
        for step in steps[:count]:
            await run(runner, step)
        for again in (False, True):
            await run(runner, end, again=again)
            limit = time.monotonic() + RECOVERY_SECONDS
            while missing := await runner.find_missing("free"):
                assert time.monotonic() < limit, f"after {steps[count - 1].id}: {missing}"
                await asyncio.sleep(1)


@pytest.mark.soak
@pytest.mark.parametrize("lesson", [lesson for lesson in load_course().lessons if lesson.end], ids=lambda one: one.id)
async def test_last_step_puts_everything_back(make_settings, state, lesson):
    lab = LocalLab(await make_settings(5))
    await lab.open()
    await check_end(Runner.open(lab, state, course=load_course()), lesson)
    await lab.close()
