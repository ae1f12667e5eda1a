"""The content of the audience's page, and the viewers' answers.

The page has a status line, and an entry for each step that was shown. The presenter's console supplies both.

The content is stored as server-sent events, each with a version number, so a viewer receives only what has changed.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager

from pghalab.codec import to_json
from pghalab.course.estimates import format_value, read_estimate
from pghalab.markdown import parse_line, parse_markdown
from pghalab.presenter.audience.download import HandoutOffer
from pghalab.presenter.audience.entries import PageEntry, PageEstimate, PageQuestion
from pghalab.presenter.audience.feed import MAX_ANSWERS, Estimates, PageStatus, Votes


class Ballot:
    """The viewers' answers to the open question. Each is the index of a choice, or an estimate (a guessed number)."""

    def __init__(self) -> None:
        self.step = ""
        """The step whose question is open; empty if none is."""
        self._question: PageQuestion | PageEstimate | None = None
        self._answers: dict[str, float] = {}
        self._polls_by_step: dict[str, tuple[float, dict[str, float]]] = {}
        """When each question was asked, and its answers by viewer."""

    def set_question(self, step: str, question: PageQuestion | PageEstimate | None) -> None:
        """Open a question, or close it.

        The answers are kept while the console reconnects, and during a detour. A question that is asked again has a new
        `asked_at`, which clears them.
        """
        if question is None or not question.open:
            if question is None or step == self.step:
                self.step = ""
            return
        asked_at, answers = self._polls_by_step.get(step, (None, {}))
        self._answers = answers if asked_at == question.asked_at else {}
        self._polls_by_step[step] = question.asked_at, self._answers
        self.step = step
        self._question = question

    def read(self, given: object) -> float | None:
        """Parse a viewer's answer into the index of a choice or a number; None if it does not fit the open question."""
        if isinstance(self._question, PageEstimate):
            return read_estimate(given, self._question.unit) if isinstance(given, str) else None
        options = len(self._question.options) if self._question is not None else 0
        return given if type(given) is int and 0 <= given < options else None

    def add(self, viewer: str, answer: float) -> bool:
        """Count a viewer's answer instead of their earlier one; return False if too many viewers have answered."""
        if viewer not in self._answers and len(self._answers) >= MAX_ANSWERS:
            return False
        self._answers[viewer] = answer
        return True

    def get_viewer_answer(self, viewer: str) -> int | str | None:
        """Return a viewer's answer to the open question: the index of an option, or an estimate with its unit."""
        answer = self._answers.get(viewer) if self.step else None
        if answer is None:
            return None
        return format_value(answer, self._question.unit) if isinstance(self._question, PageEstimate) else int(answer)

    @property
    def result(self) -> Votes | Estimates | None:
        """All answers to the open question; None if no question is open."""
        answers = list(self._answers.values())
        if not self.step or self._question is None:
            return None
        if isinstance(self._question, PageEstimate):
            return Estimates(self.step, tuple(answers))
        return Votes(self.step, tuple(map(answers.count, range(len(self._question.options)))))


def _parse_question(question: PageQuestion) -> dict[str, object]:
    options = list(map(parse_line, question.options))
    return {**to_json(question), "text": parse_line(question.text), "options": options}


WAITING = "The presenter's console is not open yet. This page updates by itself."
CLOSED = "The presenter's console is closed. This page continues when it is open again."


class AudiencePageState:
    """The status line, the entries and the number of viewers."""

    def __init__(self) -> None:
        self.viewers = 0
        self.notice = WAITING
        """Why nothing new is shown; empty while the console is connected."""
        self.handout = HandoutOffer()
        self._status = PageStatus("", "", "")
        self._connected_at = 0.0
        """When the console connected. When this changes, browsers drop the entries of the previous connection."""
        self._version = 1
        self._parts: dict[str, tuple[int, bytes]] = {}
        """The version and the server-sent event of each entry, by step id. The status has the empty key."""
        self._changed = asyncio.Event()
        self._put_status()

    def set_status(self, status: PageStatus) -> None:
        """Set the page's status line, which also marks the presenter's console as connected."""
        if self.notice:
            self.notice = ""
            self._connected_at = time.time()
            self._parts.clear()
            self.handout = HandoutOffer()
        self._status = status
        self._put_status()

    def set_handout(self, offer: HandoutOffer) -> None:
        """Set the lessons that viewers can download."""
        self.handout = offer
        self._put_status()

    def set_entry(self, entry: PageEntry) -> None:
        """Add a step's entry to the page, or replace the entry that the step already has."""
        data = to_json(entry)
        data["text"] = parse_markdown(entry.text)
        data["explanation"] = parse_markdown(entry.explanation)
        if entry.question is not None:
            data["question"] = _parse_question(entry.question)
        for prediction, item in zip(entry.predictions, data["predictions"], strict=True):
            item["question"] = _parse_question(prediction.question)
            item["explanation"] = parse_line(prediction.explanation)
        if entry.conclusion is not None:
            data["conclusion"]["title"] = entry.conclusion.title
            data["conclusion"]["rule"] = parse_line(entry.conclusion.rule)
            for figure in data["conclusion"]["figures"]:
                figure["label"] = parse_line(figure["label"])
        if entry.estimate is not None:
            data["estimate"]["text"] = parse_line(entry.estimate.text)
        for measurement in data["measurements"]:
            measurement["question"] = parse_line(measurement["question"])
            measurement["result"] = parse_line(measurement["result"])
        self._put(entry.step, "entry", data)

    def disconnect(self) -> None:
        """The console is closed; its entries stay on the page."""
        if not self.notice:
            self.notice = CLOSED
            self._put_status()

    def _put_status(self) -> None:
        own = {"notice": self.notice, "console": self._connected_at, "handout_lessons": len(self.handout.lessons)}
        self._put("", "status", to_json(self._status) | own)

    def _put(self, name: str, kind: str, data: object) -> None:
        self._version += 1
        self._parts.pop(name, None)
        self._parts[name] = self._version, f"event: {kind}\ndata: {json.dumps(data)}\n\n".encode()
        self._changed.set()
        self._changed = asyncio.Event()

    @contextmanager
    def viewer(self) -> Iterator[None]:
        """Count one more viewer inside the context."""
        self.viewers += 1
        try:
            yield
        finally:
            self.viewers -= 1

    async def wait(self) -> None:
        """Wait for a change."""
        await self._changed.wait()

    def changes_since(self, seen: int) -> tuple[int, bytes]:
        """Return the current version, and all events that are newer than the version `seen`."""
        # A browser must know the console before it receives entries.
        parts = sorted(self._parts.items(), key=lambda part: part[0] != "")
        return self._version, b"".join(event for _, (version, event) in parts if version > seen)
