"""The disposable lab in which `pghalab drill` runs its failover test. Its data is replaced at every start."""

from __future__ import annotations

from pghalab.session.lab_owner import LabOwner
from pghalab.session.scratch_lab import ScratchLab

DRILL = ScratchLab(
    LabOwner("drill", "a drill", subnet="192.168.91"),
    subject="the drill",
    retry_advice="Your program was not tested. Start the drill again.",
)
