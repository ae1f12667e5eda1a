"""The tutorial's lessons on real containers: each check fails before its step and passes after it."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
import time
from dataclasses import replace

import pytest
from docker.errors import ImageNotFound

from pghalab.course.authoring import output_recorder
from pghalab.course.authoring.self_test import prove_steps, to_tap
from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import StepEnded, explain
from pghalab.course.models import CheckSpec
from pghalab.course.reading.loader import load_course
from pghalab.course.running.reporting import SilentReporter
from pghalab.course.running.runner import Runner
from pghalab.lab.deploy import lifecycle
from pghalab.lab.local_lab import LocalLab
from tests.live.cluster import START_ETCD
from tests.live.lost_files import find_lost_files
from tests.live.mistakes import END_PATRONI

STREAMS = (CheckSpec("cluster", {"streaming": 2}, 60, 1), CheckSpec("replication", {"streaming": 2}, 60, 1))
ARRIVES = CheckSpec("marker", {}, 60, 1)


@pytest.fixture
async def lab(make_settings, engine):
    """A lab of five nodes with its own image tag, so that the image is missing at first."""
    settings = await make_settings(5)
    settings = replace(settings, image=f"pghalab-test-{settings.name}:latest")
    opened = LocalLab(settings)
    await opened.open()
    yield opened
    await opened.close()
    await lifecycle.down(engine, settings, print, volumes=True)
    with contextlib.suppress(ImageNotFound):
        engine.client.images.remove(settings.image)


async def run(runner, step, *, again=False):
    ended = None
    async with contextlib.aclosing(runner.run(step.id, again=again)) as events:
        async for event in events:
            if isinstance(event, StepEnded):
                ended = event
    assert ended is not None
    print(f"{ended.outcome:<8} {ended.seconds:6.1f} s  {step.id}  {ended.reason}")
    return ended


async def wrong(lab, runner, *specs):
    facts = ClusterProbe(lab)
    try:
        context = CheckContext(facts, runner.names)
        groups = await asyncio.gather(*(evaluate(spec, context) for spec in specs))
    finally:
        await facts.aclose()
    return [result for group in groups for result in group if not result.ok]


async def streams_again(lab, runner):
    """Wait until two replicas stream and receive a new row."""
    until = time.monotonic() + 90
    while failed := await wrong(lab, runner, *STREAMS):
        assert time.monotonic() < until, [explain(result) for result in failed]
        await asyncio.sleep(0.5)
    assert await wrong(lab, runner, ARRIVES) == []


async def leader(lab):
    facts = ClusterProbe(lab)
    try:
        return (await facts.leader()).name
    finally:
        await facts.aclose()


async def test_course_is_proved_and_survives_a_restart(lab, engine, tmp_path):
    # The other lessons are proved in test_lessons.
    lessons = tuple(lesson for lesson in load_course().lessons if lesson.part == "build")
    course = replace(load_course(), lessons=lessons)
    runner = Runner.open(lab, tmp_path / "course", course=course)
    proofs = 0
    for lesson in lessons:
        # The lessons that need this one cannot begin yet, unless it only checks the cluster.
        later = [one for one in lessons if lesson.id in one.needs and one.begins_with != lesson.begins_with]
        assert [one.id for one in later if not await runner.find_missing(one.begins_with)] == []
        async for proof in prove_steps(runner, lesson.steps, SilentReporter()):
            proofs += 1
            print(to_tap(proofs, proof))
            assert proof.ok, proof.faults
    assert proofs == len(course.steps)
    recorded = output_recorder.read_recorded_outputs(course, runner.journal, runner.names, lab.password)
    assert len(recorded) == sum(bool(step.kind.target.command) for step in course.steps)
    misfits = [str(problem) for problem in output_recorder.find_outdated_outputs(recorded)]
    print("\n".join(misfits))

    await nothing_left(runner)
    assert await find_lost_files(engine, lab.name) == []
    # A second run repeats a step, or refuses one without effect, which stays done.
    for name, outcome in (("etcd-majority", "done"), ("hba-proof", "done"), ("switchover-pgha1", "refused")):
        ended = await run(runner, course.step(name), again=True)
        assert ended.outcome == outcome, f"{name}: {ended.outcome}: {ended.reason}"
        assert runner.statuses[name].done, name
    await streams_again(lab, runner)

    await back_without_a_loss(lab, runner, engine)
    assert misfits == []


async def nothing_left(runner):
    """Check that every step is done, and that the next lesson can begin."""
    assert [step.id for step in runner.course.steps if not runner.statuses[step.id].done] == []
    assert await runner.find_missing("free") == ""


async def sql(lab, node, text):
    result = await lab.nodes[node].run(f"psql -XAtc {shlex.quote(text)}", user="postgres")
    assert result.exit_status == 0, result.stderr
    return result.stdout.strip()


async def back_without_a_loss(lab, runner, engine):
    """After a failover and a restart of all nodes, the last leader starts first, and no row is lost."""
    old = await leader(lab)
    await sql(lab, old, "create table kept (n int)")
    await streams_again(lab, runner)
    # A regular stop releases the leader key. Otherwise the lease has to expire.
    assert (await lab.nodes[old].run(END_PATRONI, timeout=60)).exit_status == 0
    await asyncio.to_thread(engine.client.containers.get(old).stop, timeout=5)
    async with asyncio.timeout(90):
        while await wrong(lab, runner, CheckSpec("patroni", {"on": "leader", "role": "leader"}, 1, 1)) or (
            (new := await leader(lab)) == old
        ):
            await asyncio.sleep(0.5)
    await sql(lab, new, "insert into kept select generate_series(1, 1000)")
    await lab.stop()
    await lab.start()
    await lab.wait_for_connections()

    start = {node: runner.course.step(runner._start_order.find_starting_step(node)) for node in list(lab.nodes)[:3]}
    await asyncio.gather(*(node.run(START_ETCD, user="postgres") for node in lab.nodes.values()))
    # A node without the newest rows may not start first. With the others paused, the newest rows are unknown.
    ended = await run(runner, start[old], again=True)
    assert (ended.outcome, ended.code, ended.first) == ("refused", "order", start[new].id)
    assert f"{new} was the last leader" in ended.reason
    others = [engine.client.containers.get(name) for name in start if name != old]
    for container in others:
        await asyncio.to_thread(engine.pause_container, str(container.id))
    ended = await run(runner, start[old], again=True)
    assert (ended.outcome, ended.code) == ("refused", "unseen")
    assert all(f"{container.name} is paused" in ended.reason for container in others)
    for container in others:
        await asyncio.to_thread(container.unpause)
    await lab.wait_for_connections()

    started = []
    assert await runner.start_services(started.append)
    assert started.index(f"{new}: started Patroni") < started.index(f"{old}: started Patroni")
    await streams_again(lab, runner)
    for name in start:
        assert await sql(lab, name, "select count(*) from kept") == "1000", name
    await nothing_left(runner)
