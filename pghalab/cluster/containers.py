"""Poll the container engine for the state of the lab's containers."""

from __future__ import annotations

import time
from typing import Final

from pghalab.lab.speed import Deadline
from pghalab.lab.types import Container, Lab, LabError

TIMEOUT_SECONDS: Final = 6.0
"""Seconds to wait for the container engine."""


class ContainerTracker:
    """Keeps the last known state of each container, also while the engine does not answer."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self.by_name: dict[str, Container] = {}
        self.error: str | None = None
        """Why the last poll failed; None if it succeeded."""
        self.listed_at = (time.monotonic(), time.time())
        """The time of the last successful poll, on the monotonic clock and on the wall clock."""

    async def poll(self) -> None:
        """List the containers. A failure is saved in `error`."""
        deadline = Deadline(TIMEOUT_SECONDS, self._lab.speed)
        try:
            async with deadline.enforce():
                self.by_name = {container.name: container for container in await self._lab.containers()}
        except TimeoutError:
            self.error = f"The container engine does not answer {deadline.describe()}."
        except LabError as error:
            self.error = str(error)
        else:
            self.error = None
            self.listed_at = (time.monotonic(), time.time())

    def update(self, container: Container) -> None:
        """Save a change that the engine has reported as an event."""
        self.by_name[container.name] = container
