"""The writers that are shown beside a lesson."""

from __future__ import annotations

import pytest

from pghalab.cluster.models import ClusterState, Reading, WriterStatus
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.session.steps.lesson_writers import hide_other_writers, mark_stopped_writers
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
BEGAN = 1000.0


@pytest.mark.parametrize(
    ("done", "shown", "name", "started", "is_shown"),
    [
        ("two-shop", "two-rescue", "writer", BEGAN - 60, False),
        ("two-shop", "two-shop", "shop", BEGAN - 1, True),
        ("two-shop", "two-rescue", "office", BEGAN - 60, False),
        ("two-reopen", "two-stop", "office", BEGAN - 1, True),
        ("two-shop", "two-rescue", "writer", BEGAN + 60, True),
        ("two-shop", "two-rescue", "mine", BEGAN - 60, True),
        ("two-question", "two-shop", "writer", BEGAN - 60, True),
        ("failover-shop", "failover-kill", "writer", BEGAN - 1, True),
        ("failover-shop", "failover-kill", "shop", BEGAN - 60, False),
    ],
)
def test_only_writers_of_earlier_lessons_are_hidden(tmp_path, done, shown, name, started, is_shown):
    progress = Progress(tmp_path / "progress.json")
    progress.mark_done(done)
    progress.record(done).at = BEGAN
    cluster = ClusterState(writes=Reading((WriterStatus(name, True, started, 20, lost=1981),), None, 0.0))
    assert bool(hide_other_writers(cluster, COURSE, progress, COURSE.step(shown)).writes.value) == is_shown


@pytest.mark.parametrize(
    ("done", "name", "started", "runs"),
    [
        (["two-shop"], "shop", BEGAN - 60, True),
        (["two-shop", "two-count"], "shop", BEGAN - 60, False),
        (["two-shop", "two-count"], "shop", BEGAN + 1, True),
        (["two-shop", "two-count"], "office", BEGAN - 60, True),
        (["two-shop", "two-count", "two-reopen"], "shop", BEGAN - 1, True),
    ],
)
def test_writer_is_stopped_once_a_check_has_found_it_gone(done, name, started, runs):
    statuses = StepStatuses(COURSE)
    statuses.update(dict.fromkeys(done, StepStatus("done", at=BEGAN)))
    cluster = ClusterState(writes=Reading((WriterStatus(name, True, started, 20),), None, 0.0))
    (writer,) = mark_stopped_writers(cluster, COURSE.lesson_of("two-shop"), statuses).writes.value
    assert writer.runs == runs
