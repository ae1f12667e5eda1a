"""Each lesson after the tutorial: its checks fail before a step and pass after it, and it leaves a healthy cluster."""

import asyncio

import pytest

from pghalab.course.running.preparation import RECOVERY_SECONDS
from tests.live.lost_files import find_lost_files
from tests.live.subjects import LATER_LESSONS

LONGEST_FIRST = sorted(LATER_LESSONS, key=lambda lesson: -lesson.minutes)


@pytest.mark.parametrize("lesson", LONGEST_FIRST, ids=lambda lesson: lesson.id)
async def test_lesson_is_proven(cluster, lesson, engine):
    cluster.pghalab("goto", lesson.id)
    printed = cluster.pghalab("run", "--prove", "--lesson", lesson.id, timeout=1800)
    print(printed)
    assert f"# {len(lesson.steps)} of {len(lesson.steps)} proven" in printed
    assert await find_lost_files(engine, cluster.name) == []
    async with cluster.open_runner() as runner, asyncio.timeout(RECOVERY_SECONDS):
        assert runner.find_unfinished_lesson() is None
        while missing := await runner.find_missing("free"):
            print(f"the next lesson cannot begin: {missing}")
            await asyncio.sleep(1)
    cluster.pghalab("lint", "--against-lab")
