"""Print test results as TAP version 14; see https://testanything.org."""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import replace

from pghalab.course.authoring.self_test import Proof, to_tap
from pghalab.course.running.reporting import StepReport
from pghalab.out import say


class ProofPrinter:
    """Prints TAP's plan line (`1..N`) when it is created, then a line for each proof, and a summary."""

    def __init__(self, total: int, reports: list[StepReport] | None = None) -> None:
        """`total` is the number of planned proofs. Each result is also appended to `reports`, for a JUnit report."""
        self._total = total
        self._reports = [] if reports is None else reports
        self._proofs: list[Proof] = []
        self._started = time.monotonic()
        say("TAP version 14")
        say(f"1..{total}")

    async def print_proofs(self, proofs: AsyncGenerator[Proof, None]) -> None:
        """Print each proof when it is ready."""
        async with aclosing(proofs):
            async for proof in proofs:
                self._proofs.append(proof)
                self._reports.append(replace(proof.report, faults=proof.faults, skipped=proof.skipped))
                say(to_tap(len(self._proofs), proof))

    def finish(self, *, skipped_are_proven: bool = False) -> int:
        """Print the summary, and return the exit status."""
        reached = len(self._proofs)
        failed = [proof for proof in self._proofs if not proof.ok]
        if reached < self._total:
            reason = f"{failed[-1].report.step.id} failed" if failed else "Not every step was reached."
            say(f"Bail out! {reason}")
        skipped = 0 if skipped_are_proven else sum(bool(proof.skipped) for proof in self._proofs)
        proven = f"{reached - len(failed) - skipped} of {self._total} proven"
        if skipped:
            proven += f", {skipped} skipped"
        say(f"# {proven} in {time.monotonic() - self._started:.0f} s")
        return 1 if failed or reached < self._total else 0
