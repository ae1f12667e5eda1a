"""The tutorial, from an empty machine to a failover: each check fails before its step and passes after it."""

from __future__ import annotations

import contextlib
from dataclasses import replace

import pytest
from docker.errors import ImageNotFound

from pghalab.course.authoring import output_recorder
from pghalab.course.authoring.self_test import prove_steps, to_tap
from pghalab.course.running.reporting import SilentReporter
from pghalab.course.running.runner import Runner
from pghalab.lab.deploy import lifecycle
from pghalab.lab.local_lab import LocalLab
from tests.support.live.figures import assert_figures
from tests.support.live.lost_files import find_lost_files
from tests.support.live.subjects import COURSE, TUTORIAL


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


async def test_tutorial_is_proven(lab, engine, tmp_path):
    course = replace(COURSE, lessons=TUTORIAL)
    runner = Runner.open(lab, tmp_path / "course", course=course)
    proofs = 0
    for lesson in TUTORIAL:
        # The lessons that need this one cannot begin yet, unless it only checks the cluster.
        later = [one for one in TUTORIAL if lesson.id in one.needs and one.begins_with != lesson.begins_with]
        assert [one.id for one in later if not await runner.find_missing(one.begins_with)] == []
        async for proof in prove_steps(runner, lesson.steps, SilentReporter()):
            proofs += 1
            print(to_tap(proofs, proof))
            assert proof.ok, proof.faults
            assert "# difference:" not in to_tap(proofs, proof)
    assert proofs == len(course.steps)
    assert_figures(runner, course.steps)
    recorded = output_recorder.read_recorded_outputs(course, runner.journal, runner.names, lab.password)
    assert len(recorded) == sum(bool(step.kind.target.command) for step in course.steps)
    assert [str(problem) for problem in output_recorder.find_outdated_outputs(recorded)] == []
    assert [step.id for step in course.steps if not runner.statuses[step.id].done] == []
    assert await runner.find_missing("free") == ""
    assert await find_lost_files(engine, lab.name) == []
