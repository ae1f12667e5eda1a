"""Track the state of the SSH connection ("link") to each node, so that a lost shell can be reopened."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pghalab.lab.types import Container, LinkChanged
from pghalab.session.backend import SessionLab


class LinkWatcher:
    """Counts the losses of each node's link, and lets shells wait for a change."""

    def __init__(self) -> None:
        self._lab: SessionLab | None = None
        self._changed = asyncio.Event()
        self._losses: dict[str, int] = {}
        """How often each node's link was lost."""
        self._loss_reasons: dict[str, str] = {}
        """Why each link was last lost; the link itself soon reports only that it is reconnecting."""

    def watch(self, lab: SessionLab) -> None:
        """Follow the links of a lab, unless they are followed already."""
        if lab is not self._lab:
            self._lab = lab
            lab.subscribe(self._link_changed)

    def _link_changed(self, change: LinkChanged | Container) -> None:
        if isinstance(change, LinkChanged):
            if change.link in ("down", "refused"):
                self._loss_reasons[change.node] = change.reason
            if change.link != "up":
                self._losses[change.node] = self._losses.get(change.node, 0) + 1
            event = self._changed
            self._changed = asyncio.Event()
            event.set()

    async def wait_until(self, holds: Callable[[], bool]) -> None:
        """Wait until a condition is true, checking it after each change of a link."""
        while not holds():
            await self._changed.wait()

    async def wait_for_change(self) -> None:
        """Wait for the next change of any link."""
        await self._changed.wait()

    def count_losses(self, node: str) -> int:
        """Return how often a node's link was lost."""
        return self._losses.get(node, 0)

    def get_loss_reason(self, node: str) -> str:
        """Return why a node's link was last lost; empty if it never was."""
        return self._loss_reasons.get(node, "")
