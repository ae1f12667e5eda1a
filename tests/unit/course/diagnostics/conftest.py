from contextlib import aclosing

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics import gate
from pghalab.course.diagnostics.base import Failure
from pghalab.course.diagnostics.lab_diagnosis import diagnose_lab
from pghalab.course.templating import LabNames
from tests.support.fake_lab.sources import cluster_of_three


@pytest.fixture
def doctor(lab, sources):
    """Diagnoses the recorded cluster, in which each Patroni has loaded its file."""
    cluster_of_three(lab, sources)
    for name in ("pgha1", "pgha2", "pgha3"):
        lab.nodes[name].answers["/proc/uptime"] = "100 2 1000 1000 900\n"

    async def diagnose():
        async with aclosing(ClusterProbe(lab, sources)) as probe:
            return await diagnose_lab(probe, LabNames())

    return diagnose


@pytest.fixture
def unhealthy(monkeypatch):
    """Every health question is answered with no. `test_gate.py` has recorded answers."""

    async def has_failing_question(probe, needs):
        return bool(needs & Failure.HEALTH)

    monkeypatch.setattr(gate, "_has_failing_question", has_failing_question)
