"""Print a progress message for an operation only if it takes noticeably long."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from pghalab.lab.types import ReportText

NOTICE_AFTER_SECONDS: Final = 1.0
"""The delay before the message. Most operations end sooner, and their messages would bury the steps' results."""


@contextmanager
def report_wait(report: ReportText, line: str) -> Iterator[None]:
    """Pass `line` to `report` once, if the `with` block is still running after `NOTICE_AFTER_SECONDS`."""
    timer = asyncio.get_running_loop().call_later(NOTICE_AFTER_SECONDS, report, line)
    try:
        yield
    finally:
        timer.cancel()
