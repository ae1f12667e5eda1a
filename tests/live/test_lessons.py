"""Each lesson after the tutorial: its checks fail before a step and pass after it, and it leaves a healthy cluster.

Restoring a cluster costs as much processor time as a short lesson. So a lesson passes its lab on to the next one of its
group, as a learner does. A lesson gets a new lab if it runs alone, or if the one before it has failed.
"""

import asyncio
from dataclasses import dataclass
from pathlib import Path

import pytest

from pghalab.course.running.preparation import RECOVERY_SECONDS
from tests.support.live.course_lab import CourseLab
from tests.support.live.figures import assert_figures
from tests.support.live.labs import free_settings, remove_lab, restore_cluster
from tests.support.live.limits import MAX_PROOF_SECONDS
from tests.support.live.lost_files import find_lost_files
from tests.support.live.node_logs import LABS
from tests.support.live.subjects import LATER_LESSONS

GROUPS = 5
GROUP_OF = {lesson.id: number * GROUPS // len(LATER_LESSONS) for number, lesson in enumerate(LATER_LESSONS)}
"""Neighbouring lessons form a group."""


@dataclass
class GroupLab:
    """The lab of a group, and its state folder."""

    lab: CourseLab
    state: Path
    is_healthy: bool = False


@pytest.fixture(scope="module")
def waiting_labs(engine):
    """The lab that waits for the next lesson, by group."""
    waiting = {}
    yield waiting
    for left in waiting.values():
        asyncio.run(remove_lab(engine, left.lab.settings))


@pytest.fixture
async def group_lab(request, lesson, waiting_labs, engine, image, cluster_snapshot, state, monkeypatch):
    group = GROUP_OF[lesson.id]
    used = waiting_labs.pop(group, None)
    settings = used.lab.settings if used else await free_settings(engine, image, 5)
    try:
        used = used or GroupLab(await restore_cluster(engine, settings, cluster_snapshot), state)
        monkeypatch.setenv("PGHALAB_STATE_DIR", str(used.state))
        used.is_healthy = False
        request.node.stash[LABS] = [settings]
        yield used
    finally:
        if used and used.is_healthy and has_next_lesson(request, group):
            waiting_labs[group] = used
        else:
            await remove_lab(engine, settings)


def has_next_lesson(request, group):
    """Return whether this run has a later lesson of the group."""
    items = request.session.items
    later = (item for item in items[items.index(request.node) + 1 :] if item.path == request.path)
    return any(GROUP_OF[item.callspec.id] == group for item in later)


@pytest.mark.parametrize(
    "lesson",
    [
        pytest.param(lesson, id=lesson.id, marks=pytest.mark.xdist_group(f"lessons-{GROUP_OF[lesson.id]}"))
        for lesson in LATER_LESSONS
    ],
)
async def test_lesson_is_proven(group_lab, lesson, engine):
    cluster = group_lab.lab
    cluster.pghalab("goto", lesson.id)
    printed = cluster.pghalab("run", "--prove", "--lesson", lesson.id, timeout=MAX_PROOF_SECONDS)
    print(printed)
    assert f"# {len(lesson.steps)} of {len(lesson.steps)} proven" in printed
    assert "# difference:" not in printed
    assert await find_lost_files(engine, cluster.name) == []
    async with cluster.open_runner() as runner, asyncio.timeout(RECOVERY_SECONDS):
        assert_figures(runner, lesson.steps)
        assert runner.find_unfinished_lesson() is None
        while missing := await runner.find_missing("free"):
            print(f"the next lesson cannot begin: {missing}")
            await asyncio.sleep(1)
    cluster.pghalab("lint", "--against-lab")
    group_lab.is_healthy = True
