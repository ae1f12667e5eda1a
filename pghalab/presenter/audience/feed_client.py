"""The connection of `pghalab serve` to the console."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

from pghalab.codec import from_json, to_json
from pghalab.lab.background import run_in_background
from pghalab.lab.host.json_lines import JsonLines, keep_connected
from pghalab.presenter.audience.download import HandoutOffer
from pghalab.presenter.audience.entries import PageEntry
from pghalab.presenter.audience.feed import NAME, PageStatus, Votes
from pghalab.presenter.audience.page_state import AudiencePageState, Ballot

REPORT_INTERVAL = 0.2
"""Seconds between two reports of viewers and answers."""
MAX_TEXT_CHARACTERS = 100_000
"""The longest text that is accepted in a message from the console."""


class FeedClient:
    """Keeps a page up to date, and reports viewers and their answers to the console."""

    def __init__(self, folder: Path, page: AudiencePageState, address: str) -> None:
        """`folder` is the lab's state folder; `address` is the page's URL, which is shown to the presenter."""
        self._folder = folder
        self._page = page
        self._address = address
        self.ballot = Ballot()

    async def run(self) -> None:
        """Stay connected until cancelled."""
        await keep_connected(self._folder, self._follow)

    async def _follow(self, console: JsonLines) -> None:
        console.send({"iam": NAME})
        console.send({"address": self._address})
        try:
            async with run_in_background(self._report(console)):
                async for message in console:
                    self._receive(message)
        finally:
            self._page.disconnect()
            self.ballot.set_question("", None)

    def _receive(self, message: Any) -> None:
        match message:
            case {"page": dict(data)}:
                self._page.set_status(from_json(PageStatus, data, MAX_TEXT_CHARACTERS))
            case {"entry": dict(data)}:
                entry: PageEntry = from_json(PageEntry, data, MAX_TEXT_CHARACTERS)
                if (question := entry.question or entry.estimate) is not None:
                    self.ballot.set_question(entry.step, question)
                self._page.set_entry(entry)
            case {"handout": dict(data)}:
                self._page.set_handout(from_json(HandoutOffer, data, MAX_TEXT_CHARACTERS))
            case _:
                raise ValueError("unexpected message from the console")

    async def _report(self, console: JsonLines) -> None:
        viewers = 0
        reported = None
        while True:
            await asyncio.sleep(REPORT_INTERVAL)
            if viewers != self._page.viewers:
                viewers = self._page.viewers
                console.send({"viewers": viewers})
            result = self.ballot.result
            if result is not None and result != reported:
                reported = result
                console.send({"votes" if isinstance(result, Votes) else "estimates": to_json(result)})
