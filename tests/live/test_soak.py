"""Runs that are killed at random moments, and faults of a lab while a step runs.

They print their seed; PGHALAB_SOAK_SEED repeats a run.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import subprocess
import time
from functools import partial
from pathlib import Path

import pytest

from pghalab.course.events import OutputPrinted, StepEnded
from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.lab.deploy import lifecycle
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.ssh.keys import KEY_NAME
from pghalab.lab.types import LabError
from tests.support.course.lesson_files import write_lesson
from tests.support.live.container_shell import Shell, check_rows, find_leader
from tests.support.live.course_lab import EXIT_STATUS, PGHALAB, ROOT, course_lab
from tests.support.waiting import until

SERVICES = {"tini", "node-start", "sshd", "sshd-session", "etcd", "patroni", "postgres", "pgbackrest", "ps"}
"""The programs that may run on a node when no console works on it."""


# Kills


@pytest.mark.soak
async def test_killed_run_is_continued_by_the_next(make_settings, engine, chance):
    with course_lab(await make_settings(5), engine) as course:
        _kill_runs(course, chance, 12)


def _kill_runs(course, chance, kills):
    shell = Shell(course.engine, course.settings)
    order = [each.id for lesson in load_course().lessons for each in lesson.steps]
    total = len(order)
    signals = [signal.SIGKILL, signal.SIGTERM, signal.SIGHUP] * kills
    written: list[int] = []
    for kill in range(kills):
        # A random step among the next ones. The last steps are left for the final run.
        steps = chance.randrange(2 * max(1, total // (kills + 1)))
        seconds = 2 * chance.random()
        at = min(len(_done(course)) + steps, total - 1)
        with subprocess.Popen(
            [*PGHALAB, "--lab", course.name, "run", "--all"],
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        ) as run:
            while run.poll() is None and len(_done(course)) < at:
                time.sleep(0.5)
            with contextlib.suppress(subprocess.TimeoutExpired):
                run.wait(seconds)
            run.send_signal(signals[kill])
            printed, _ = run.communicate(timeout=60)
        print(f"kill {kill + 1}: {signals[kill].name} after {len(_done(course))} of {total} steps, in {_last(course)}")
        # While the program starts or exits, the signal itself ends it.
        assert run.returncode in (0, EXIT_STATUS[signals[kill]], -signals[kill]), printed[-3000:]
        assert "Traceback" not in printed, printed[-3000:]
        course.check_files()
        if (leader := find_leader(course, shell)) and shell.sql(
            leader, f"create table if not exists soak (n int); insert into soak values ({kill})"
        ) is not None:
            written.append(kill)
    # Most of the course may be left.
    course.pghalab("run", "--all", timeout=3600)
    assert " 0 failed" in course.pghalab("run", "--all")
    assert written
    check_rows(course, shell, written)
    _nothing_left(course, shell)


def _done(course):
    """Return the steps that were done by any run."""
    entries = Journal(state_dir(course.name) / "journal").entries()
    return {str(one["step"]) for one in entries if one["event"] == "StepEnded" and one["outcome"] == "done"}


def _last(course):
    entries = list(Journal(state_dir(course.name) / "journal").entries())
    return str(entries[-1].get("step")) if entries else "nothing"


def _nothing_left(course, shell):
    folder = state_dir(course.name)
    # The next start removes old temporary files of killed programs.
    for left in folder.rglob(".*"):
        os.utime(left, (0, 0))
    course.pghalab("run", "--to", load_course().lessons[0].steps[0].id)
    assert [str(left) for left in folder.rglob(".*") if left.is_file()] == []
    ours = []
    for line in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if f"--lab\0{course.name}\0".encode() in line.read_bytes():
                ours.append(line)
    assert ours == []
    for name in course.settings.node_names:
        running = set(shell.run(name, "ps", "-e", "-o", "comm=", user="root")[1].split())
        assert running - SERVICES == set(), name


# Interference

LESSON = """---
id: soak
title: Soak
minutes: 1
credit: made for this test
needs: []
optional: false
---
Rows are written while the lab is interfered with.

## Rows

```yaml step
id: rows
kind: command
node: pgha1
command: |
  rm -f /pgha/config/finished
  if ! pgrep -x postgres > /dev/null; then
    rm -f $PGDATA/postmaster.pid
    pg_ctl -w -D $PGDATA -l /tmp/server.log start > /dev/null
  fi
  psql -qX -c "create table if not exists rows (n bigint)"
  set -e
  for n in $(seq 20); do
    psql -qAtX -c "insert into rows values (extract(epoch from clock_timestamp()) * 1000000) returning 'row ' || n"
    sleep 0.1
  done
  touch /pgha/config/finished
timeout: 90
checks:
  - path: {on: [pgha1], path: /pgha/config/finished, type: file}
```
"""


class Interfered:
    """A lab of two nodes with a runner on the first one, and faults that other programs cause."""

    def __init__(self, lab, engine, folder):
        lessons = folder / "lessons"
        lessons.mkdir()
        write_lesson(lessons / "01-soak.md", LESSON)
        course = load_course(lessons)
        assert course.problems == ()
        self.lab = lab
        self.engine = engine
        self.runner = Runner.open(lab, folder / "course", course=course)
        self.node = lab.settings.node_names[0]
        self.shell = Shell(engine, lab.settings)
        self.acknowledged: set[str] = set()

    async def id(self):
        return (await lifecycle.fetch_nodes(self.engine, self.lab.settings))[self.node].id

    async def rows(self, interfere=None, after=0):
        """Run the step, and cause the fault after a number of rows."""
        ended = None
        seen = 0
        interfering = None
        async with contextlib.aclosing(self.runner.run("rows", RunOptions(again=True))) as events:
            if interfere is not None and after == 0:
                await interfere()
            async for event in events:
                if isinstance(event, OutputPrinted):
                    rows = [line for line in event.output.text.splitlines() if line.startswith("row ")]
                    self.acknowledged.update(row.removeprefix("row ") for row in rows)
                    seen += len(rows)
                    if interfere is not None and after and seen >= after and interfering is None:
                        interfering = asyncio.ensure_future(interfere())
                elif isinstance(event, StepEnded):
                    ended = event
        if interfering is not None:
            await interfering
        assert ended is not None
        return ended

    async def mend(self):
        """Repair the lab as the console advises, and return the command that helped."""
        said = []
        for name, verb in (("up", self.lab.up), ("restart", self.lab.restart), ("rm", self.lab.rm)):
            try:
                await verb()
                if name == "rm":
                    await self.lab.up()
                await until(lambda: self.lab.nodes[self.node].link == "up", 30)
                ended = await self.rows()
                if ended.outcome == "done":
                    return name
                said.append(f"{name}: {ended.reason}")
            except (LabError, TimeoutError) as error:
                said.append(f"{name}: {error!r} {self.lab.nodes[self.node].link_reason}")
        raise AssertionError(said)

    async def pause(self):
        self.engine.pause_container(await self.id())

    async def stop(self):
        await asyncio.to_thread(self.engine.api.stop, await self.id(), timeout=10)

    async def kill(self):
        self.engine.api.kill(await self.id())

    async def remove(self):
        self.engine.api.remove_container(await self.id(), force=True)

    async def rename(self):
        self.engine.api.rename(await self.id(), f"{self.lab.name}renamed")

    async def disconnect(self):
        self.engine.api.disconnect_container_from_network(await self.id(), self.lab.settings.network)

    async def host_keys(self):
        self.shell.run(self.node, "sh", "-c", "rm /etc/ssh/ssh_host_*", user="root")
        await asyncio.to_thread(self.engine.api.restart, await self.id(), timeout=10)

    async def key_file(self):
        (state_dir(self.lab.name) / KEY_NAME).unlink()
        await asyncio.to_thread(self.engine.api.restart, await self.id(), timeout=10)


FAULTS = (
    Interfered.pause,
    Interfered.stop,
    Interfered.kill,
    Interfered.remove,
    Interfered.rename,
    Interfered.disconnect,
    Interfered.host_keys,
    Interfered.key_file,
)


@pytest.fixture
async def interfered(make_settings, engine, tmp_path):
    """Two running nodes with a runner."""
    lab = LocalLab(await make_settings(2))
    await lab.open()
    await lab.up()
    yield Interfered(lab, engine, tmp_path)
    await lab.close()


@pytest.mark.soak
async def test_node_faults_are_reported_or_repaired(interfered, chance):
    assert (await interfered.rows()).outcome == "done"
    for fault in chance.sample(FAULTS, len(FAULTS)):
        for after in (chance.randrange(1, 18), 0):
            ended = await interfered.rows(partial(fault, interfered), after)
            status, _ = interfered.shell.run(interfered.node, "test", "-e", "/pgha/config/finished")
            print(f"{fault.__name__} after {after} rows: {ended.outcome} in {ended.seconds:.1f} s: {ended.reason}")
            if ended.outcome == "done":
                # The file exists, or the node does not run.
                assert status in (0, 255)
            else:
                assert ended.outcome == "failed" and ended.code in ("lab", "unseen", "command", "checks", "guard")
                assert interfered.node in ended.reason and "Traceback" not in ended.reason
            print(f"mended by {await interfered.mend()}")
            rows = interfered.shell.sql(interfered.node, "select n from rows")
            assert rows is not None
            assert interfered.acknowledged - set(rows.split()) == set()
    assert len(interfered.acknowledged) >= 20 * (1 + len(FAULTS))
