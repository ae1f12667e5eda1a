"""Report what a preparation is waiting for."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from pghalab.lab.types import ReportText

NOTICE_AFTER_SECONDS: Final = 1.0
"""Most waits end sooner, and their lines would bury those of the steps."""


@contextmanager
def report_wait(report: ReportText, line: str) -> Iterator[None]:
    """Report a line once, unless the block ends within `NOTICE_AFTER_SECONDS`."""
    timer = asyncio.get_running_loop().call_later(NOTICE_AFTER_SECONDS, report, line)
    try:
        yield
    finally:
        timer.cancel()
