"""A replay stays on one lab's cluster within a lesson, although its lessons were recorded on several labs."""

import gzip
import json
from itertools import pairwise

import pytest

from pghalab.course.journal.cluster_history import ClusterTimeline
from pghalab.course.recording import SHIPPED
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import recorded_backend
from tests.recorders.course import list_recordable
from tests.recorders.joining import read_lessons
from tests.support.course.shipped import shipped_course, shipped_recording

COURSE = shipped_course()


@pytest.fixture(scope="module")
def shipped():
    return shipped_recording()


@pytest.fixture
async def runner(shipped, tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    backend = await recorded_backend(PlaybackPosition(shipped))("replay", COURSE)
    # Only the position matters here, and the states of all steps take most of the time.
    monkeypatch.setattr(backend.runner, "_update_states", lambda: None)
    yield backend.runner
    await backend.lab.close()


def take_lesson(runner, lesson):
    """Open and play each step of a lesson; return the moments that were shown."""
    position = runner.position
    shown = []
    for step in lesson.steps:
        runner.set_last_step(step.id)
        shown.append(position.at)
        if step.kind.acts:
            position.move(position.recorded.steps[step.id].ended)
            shown.append(position.at)
    return shown


@pytest.mark.parametrize("order", [list, reversed], ids=["in order", "from a later lesson"])
async def test_time_runs_forward_and_stays_within_the_lesson(runner, order):
    parts = read_lessons(SHIPPED, COURSE)
    for lesson in order(list_recordable(COURSE)):
        shown = take_lesson(runner, lesson)
        assert shown == sorted(shown), lesson.id
        assert parts[lesson.id].begin <= shown[0] and shown[-1] < parts[lesson.id].end, lesson.id


async def test_postgresql_timeline_never_jumps_within_a_lesson(runner):
    # With the other sources, each moment would take several times as long.
    lines = gzip.decompress(SHIPPED.read_bytes()).splitlines()
    history = ClusterTimeline(line for line in lines if json.loads(line).get("source") == "patroni")
    assert len(history.moments) > 100
    for lesson in list_recordable(COURSE):
        if lesson.own_cluster:
            continue
        first, *_, last = take_lesson(runner, lesson)
        moments = [first, *(at for at in history.moments if first < at < last), last]
        views = (history.at(at).patroni.value for at in moments)
        timelines = [
            member.timeline
            for view in filter(None, views)
            for member in view.members
            if member.name == view.leader and member.timeline
        ]
        jumps = [(before, after) for before, after in pairwise(timelines) if after - before not in (0, 1)]
        assert jumps == [], lesson.id


async def test_going_back_to_a_text_keeps_the_played_steps(runner, shipped):
    lesson = COURSE.lesson_of("first-kill")
    played = shipped.steps["first-kill"].ended
    runner.position.move(played)
    runner.set_last_step(lesson.steps[0].id)
    assert runner.position.at == played
