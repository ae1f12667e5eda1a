"""The exercises of the lesson about faults: a wrong repair does not count, an own one does, and the solution works."""

from __future__ import annotations

import asyncio
import shlex

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.exercises import get_solved
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from tests.support.live.cluster import start_cluster

CTL = "patronictl -c /pgha/config/patroni.yaml"
LEADER = "psql 'host={first},{second},{third} user=postgres dbname=postgres target_session_attrs=read-write' -c"
RULES = "sed -i 's|/32 |/24 |' /pgdata/17/data/pg_hba.conf; psql -c 'select pg_reload_conf()'"
WRONG = {
    1: "; ".join(f"ssh {{{name}}} {shlex.quote(RULES)}" for name in ("first", "second", "third")),
    2: "etcdctl member remove $(etcdctl member list | awk -F', ' '/{fifth}/ {{ print $1 }}')",
    3: f"ssh {{third}} {CTL} restart pgha_patroni_cluster {{third}} --force",
    4: "etcdctl alarm disarm",
    5: f"{LEADER} \"select pg_drop_replication_slot('reports')\"",
}
"""Repairs that change nothing, or that last only a moment."""
OWN = {
    4: "etcdctl compact $(etcdctl endpoint status -w json | jq '.[0].Status.header.revision') && "
    "etcdctl defrag --cluster && etcdctl alarm disarm",
    5: f"ssh {{first}} {CTL} edit-config --force -s slots=null",
}
"""Repairs without the solution."""


@pytest.fixture
async def lab(make_settings):
    opened = LocalLab(await make_settings(5))
    await opened.open()
    yield opened
    await opened.close()


async def run(runner, step):
    events = [event async for event in runner.run(step)]
    print(step, events[-1])
    return events[-1].outcome


async def test_only_lasting_repairs_count(lab, state):
    await lab.up()
    await start_cluster(lab)
    runner = Runner.open(lab, state, course=load_course())
    assert await run(runner, "hba-edit") == "done"
    nodes = list(lab.nodes.values())
    names = dict(zip(("first", "second", "third", "fourth", "fifth"), lab.nodes, strict=True))

    async def repair(command):
        done = await nodes[3].run(command.format(**names), user="postgres", timeout=90)
        assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"

    async def state_of(step):
        return (await runner.evaluate(step)).state

    for number, wrong in WRONG.items():
        exercise = f"faults-{number}-repair"
        assert await state_of(exercise) == "todo"
        assert await run(runner, f"faults-{number}") == "done"
        await repair(wrong)
        assert await state_of(exercise) == "todo", wrong
        if number in OWN:
            await repair(OWN[number])
            async with asyncio.timeout(60):
                while await state_of(exercise) != "done":
                    await asyncio.sleep(0.5)
        else:
            assert await run(runner, exercise) == "done"
        assert get_solved(runner.progress, runner.course.step(exercise)) == (None if number in OWN else "solution")
    assert await run(runner, "faults-end") == "done"
