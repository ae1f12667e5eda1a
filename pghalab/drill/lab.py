"""The lab of a drill."""

from __future__ import annotations

from pghalab.session.scratch_lab import ScratchLab

DRILL = ScratchLab(
    purpose="drill",
    subnet="192.168.91",
    owner="a drill",
    subject="the drill",
    refusal_advice="Choose another lab with --lab, or remove this one: pghalab down -f",
    retry_advice="Your program was not tested. Start the drill again.",
)
