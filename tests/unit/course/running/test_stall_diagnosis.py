"""A preparation that makes no progress shows the cause."""

from unittest.mock import AsyncMock, Mock

import pytest

from pghalab.course.diagnostics.base import NO_PATRONI, Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.running import stall_diagnosis
from pghalab.course.running.stall_diagnosis import watch_causes
from pghalab.course.running.waiting import STOPS_LEADER, select_obstacle
from tests.support.waiting import until

LOCK = Diagnosis("server-not-starting", "The lock file is empty.", "Correct the cause.", explains=NO_PATRONI[1:])
WAITS = Diagnosis("patroni-ended", "Patroni is not running.", "", explains=NO_PATRONI[1:])
PASSWORD = Diagnosis("replicator-password", "", "", explains=("replica",))


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setattr(stall_diagnosis, "STALL_SECONDS", 0.0)


def runner_with(*rounds):
    """Return a runner whose lab has these diagnoses one after the other. In a round None, the check fails."""
    remaining = (LabDiagnosis((), ("no answer",)) if found is None else LabDiagnosis(found) for found in rounds)
    return Mock(diagnose_lab=AsyncMock(side_effect=lambda: next(remaining, LabDiagnosis(()))))


def test_stages_of_a_start_are_no_obstacle():
    assert select_obstacle(LabDiagnosis((WAITS, LOCK))) == LOCK
    assert select_obstacle(LabDiagnosis((PASSWORD,))) == PASSWORD
    assert select_obstacle(LabDiagnosis((PASSWORD,)), STOPS_LEADER) is None


async def test_cause_is_shown_once_and_until_its_end():
    shown = []
    async with watch_causes(runner_with((WAITS,), (LOCK,), None, (LOCK,), None), lambda: "", shown.append):
        await until(lambda: len(shown) == 2)
        assert shown == [LOCK, None]


@pytest.mark.parametrize("is_on_purpose", [False, True])
async def test_lab_is_not_checked_during_progress_or_a_fault_on_purpose(is_on_purpose):
    runner = runner_with()
    activity = Mock(side_effect=lambda: None if is_on_purpose else str(activity.call_count))
    async with watch_causes(runner, activity, print):
        await until(lambda: activity.call_count > 6)
    runner.diagnose_lab.assert_not_called()
