"""The participants as the audience of the instructor's presentation: their answers are its votes and estimates.

The instructor's console counts both like the answers from the audience's web page (`pghalab serve`), and shows the
estimates beside the measured value. The participants count as its viewers.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from pathlib import Path
from typing import Any

from pghalab.classroom.status.messages import ParticipantAnswer, ParticipantStatus
from pghalab.codec import from_json, to_json
from pghalab.lab.background import run_in_background
from pghalab.lab.host.json_lines import JsonLines, keep_connected
from pghalab.presenter.audience.entries import PageEntry
from pghalab.presenter.audience.feed import NAME, Estimates, Votes
from pghalab.presenter.audience.feed_client import MAX_TEXT_CHARACTERS, REPORT_INTERVAL


class ClassAudience:
    """Answers the open question of a presentation with what the participants answered in their consoles."""

    def __init__(
        self,
        folder: Path,
        statuses: Callable[[], Collection[ParticipantStatus]],
        on_question: Callable[[str], Awaitable[object]],
    ) -> None:
        """`folder` is the folder of the instructor's lab. `statuses` returns one for each participant.

        `on_question` is called with the step of each question that opens, and with an empty string when it is closed.
        """
        self._folder = folder
        self._statuses = statuses
        self._on_question = on_question
        self._open_question: PageEntry | None = None
        self._reported: Votes | Estimates | None = None

    async def run(self) -> None:
        """Follow the instructor's console until cancelled."""
        await keep_connected(self._folder, self._follow)

    async def _follow(self, console: JsonLines) -> None:
        console.send({"iam": NAME})
        try:
            async with run_in_background(self._report(console)):
                async for message in console:
                    before = self._open_question
                    self._receive(message)
                    if self._open_question is not before:
                        await self._on_question(self._open_question.step if self._open_question is not None else "")
        finally:
            if self._open_question is not None:
                self._open_question = None
                await self._on_question("")

    def _receive(self, message: Any) -> None:
        match message:
            case {"entry": dict(data)}:
                entry: PageEntry = from_json(PageEntry, data, MAX_TEXT_CHARACTERS)
                asked = entry.question or entry.estimate
                if asked is not None and asked.open:
                    self._open_question = entry
                    # The console forgets the answers when it asks a question again.
                    self._reported = None
                elif self._open_question is not None and self._open_question.step == entry.step:
                    self._open_question = None
            case _:
                pass

    async def _report(self, console: JsonLines) -> None:
        viewers = 0
        while True:
            await asyncio.sleep(REPORT_INTERVAL)
            statuses = self._statuses()
            if viewers != len(statuses):
                viewers = len(statuses)
                console.send({"viewers": viewers})
            result = self._count_answers(statuses)
            if result is not None and result != self._reported:
                self._reported = result
                console.send({"votes" if isinstance(result, Votes) else "estimates": to_json(result)})

    def _count_answers(self, statuses: Collection[ParticipantStatus]) -> Votes | Estimates | None:
        """Return the answers to the open question; None if there is none."""
        if self._open_question is None:
            return None
        step = self._open_question.step
        question = self._open_question.question
        answers: list[ParticipantAnswer] = [
            answer for status in statuses for answer in status.answers if answer.step == step
        ]
        if question is None:
            return Estimates(step, tuple(answer.estimate for answer in answers if answer.estimate is not None))
        choices = [answer.choice for answer in answers]
        return Votes(step, tuple(map(choices.count, range(len(question.options)))))
