"""Follow the participants' consoles from the server of the class."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

from pghalab.classroom.status.messages import MAX_TEXT_CHARACTERS, NAME, LabProblem, ParticipantStatus
from pghalab.codec import from_json, to_json
from pghalab.lab.host.json_lines import JsonLines, keep_connected
from pghalab.lab.types import LabError

QUEUED_NOTICE_SECONDS = 900.0
"""Seconds for which the instructor's message is queued for a console that is closed."""
DIAGNOSIS_SECONDS = 30.0
"""The timeout for a console to diagnose its lab, long enough for a busy machine."""


class StatusClient:
    """Follows one participant's console, and reconnects when needed."""

    def __init__(
        self,
        folder: Path,
        on_status: Callable[[ParticipantStatus], object],
        read_last: Callable[[], ParticipantStatus | None] = lambda: None,
    ) -> None:
        """`folder` is the folder of the participant's lab.

        `read_last` returns the last status that the server knows; a restarted console is initialized from it.
        """
        self._folder = folder
        self._on_status = on_status
        self._read_last = read_last
        self._console: JsonLines | None = None
        self._queued_notice: tuple[float, str] | None = None
        """The last message that could not be sent yet, and when that was."""
        self._diagnosis: asyncio.Future[tuple[LabProblem, ...]] | None = None
        self._question = ""
        """The step whose question the instructor presents; empty if there is none."""

    @property
    def connected(self) -> bool:
        """Whether the console is running."""
        return self._console is not None

    async def run(self) -> None:
        """Follow the console until cancelled."""
        await keep_connected(self._folder, self._follow)

    async def _follow(self, console: JsonLines) -> None:
        console.send({"iam": NAME})
        last = self._read_last()
        console.send({"last": None if last is None else to_json(last)})
        self._console = console
        if self._question:
            console.send({"question": self._question})
        if self._queued_notice is not None and time.monotonic() - self._queued_notice[0] < QUEUED_NOTICE_SECONDS:
            console.send({"notice": self._queued_notice[1]})
        self._queued_notice = None
        try:
            async for message in console:
                match message:
                    case {"status": dict(data)}:
                        self._on_status(from_json(ParticipantStatus, data, MAX_TEXT_CHARACTERS))
                    case {"problems": list(data)}:
                        if self._diagnosis is not None and not self._diagnosis.done():
                            self._diagnosis.set_result(from_json(tuple[LabProblem, ...], data, MAX_TEXT_CHARACTERS))
                    case _:
                        raise ValueError("unexpected message from the console")
        finally:
            self._console = None
            if self._diagnosis is not None and not self._diagnosis.done():
                self._diagnosis.set_exception(_closed_error())

    def send_notice(self, text: str) -> None:
        """Show the participant a message, now or once the console is running again."""
        if self._console is None or not self._console.send({"notice": text}):
            self._queued_notice = time.monotonic(), text

    def set_question(self, step: str) -> None:
        """Make the console hide the right answer to this step's question, while the instructor asks the class.

        An empty `step` ends that.
        """
        self._question = step
        if self._console is not None:
            self._console.send({"question": step})

    def set_help(self, *, needed: bool) -> bool:
        """Let the console show whether the participant waits for help; return False if it is not running."""
        return self._console is not None and self._console.send({"help" if needed else "helped": True})

    async def diagnose(self) -> tuple[LabProblem, ...]:
        """Ask the console to check the participant's lab, and return the problems that it finds; raises LabError."""
        if self._diagnosis is None or self._diagnosis.done():
            if self._console is None or not self._console.send({"diagnose": True}):
                raise _closed_error()
            self._diagnosis = asyncio.get_running_loop().create_future()
        diagnosis = self._diagnosis
        await asyncio.wait([diagnosis], timeout=DIAGNOSIS_SECONDS)
        if not diagnosis.done():
            # Other callers may be waiting for the same answer, and get this error too.
            problem = f"The participant's console did not answer within {DIAGNOSIS_SECONDS:g} s."
            diagnosis.set_exception(LabError(problem, kind="timeout"))
        return diagnosis.result()


def _closed_error() -> LabError:
    return LabError("The participant's console is closed.", kind="not-running")
