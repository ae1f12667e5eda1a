"""An animation of a failover, played at the beginning of lesson 1.

Its data comes from the course's recording.

It shows the roles of three servers, and a strip with the shop's orders. The outage is cut to a fixed length, because a
later lesson asks the learner to predict it.
"""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from textual import work
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.timer import Timer
from textual.widgets import Button, Static
from textual.worker import Worker, WorkerState

from pghalab.course.recording import SHIPPED, CourseRecording, read_recording
from pghalab.lab.host.internal_error import log_internal_error
from pghalab.lab.types import LabError
from pghalab.theme import BAD, OK, QUIET
from pghalab.widgets.text import plain

STEP = "failover-measure"
"""The recorded step that reports the outage after the leader was killed."""
_ORDERS = "█" * 8
_OUTAGE = "×××  ⋯ cut ⋯  ×××"
"""The strip of the orders gets one of these characters in each frame."""
FRAMES_PER_SECOND = 4
_GAP = re.compile(r"^longest gap .*, (\w+) to (\w+)$", re.MULTILINE)
"""The line of the workload's report that names the old leader and the new one."""

Role = Literal["leader", "replica", "dead"]


@dataclass(frozen=True, slots=True)
class FailoverFrame:
    """The role of each server in one frame."""

    roles: dict[str, Role]
    cell: str
    """The character that the frame adds to the strip of the orders."""

    @property
    def accepts_writes(self) -> bool:
        """Whether a server accepts writes."""
        return "leader" in self.roles.values()


def build_frames(recorded: CourseRecording) -> Iterator[FailoverFrame]:
    """Yield each frame, from before the crash until after another server accepts writes."""
    match = _GAP.search(recorded.steps[STEP].output)
    if match is None:
        raise LabError("The recording has no failover.")
    old = match[1]
    new = match[2]
    replicas: dict[str, Role] = dict.fromkeys(recorded.node_names[:3], "replica")
    yield from (FailoverFrame({**replicas, old: "leader"}, cell) for cell in _ORDERS)
    yield from (FailoverFrame({**replicas, old: "dead"}, cell) for cell in _OUTAGE)
    yield from (FailoverFrame({**replicas, old: "dead", new: "leader"}, cell) for cell in _ORDERS)


_LOOKS: dict[Role, tuple[str, str]] = {"leader": ("leader", OK), "replica": ("replica", ""), "dead": ("crashed", BAD)}


def draw(frames: list[FailoverFrame]) -> Content:
    """Draw the servers' roles in the last of these frames, and the strip of orders with one cell for each frame."""
    now = frames[-1]
    if not now.accepts_writes:
        text = "The orders have stopped: no server accepts writes."
    elif "dead" in now.roles.values():
        text = "The shop is writing again, to a new leader."
    else:
        text = "The shop is writing its orders."
    return Content("\n").join(
        [
            *(Content.assemble(f"{name}  ", _LOOKS[role]) for name, role in now.roles.items()),
            Content(""),
            Content.assemble(*((frame.cell, OK if frame.accepts_writes else BAD) for frame in frames)),
            Content.styled(text, QUIET),
        ]
    )


class RecordedFailover(Vertical):
    """Plays the failover once, and again at the press of a button."""

    DEFAULT_CSS = """
    RecordedFailover { height: auto; width: 1fr; border-left: thick $primary; padding: 0 0 0 1; }
    RecordedFailover Static { height: auto; min-height: 6; }
    RecordedFailover .caption { min-height: 1; margin: 1 0 0 0; }
    RecordedFailover Button { margin: 1 0 0 0; }
    """

    def __init__(self, *, has_button: bool = True) -> None:
        """Without `has_button`, a caption takes the button's place."""
        super().__init__()
        self._has_button = has_button
        self._frames: list[FailoverFrame] = []
        self._shown = 0
        self._timer: Timer | None = None
        self._picture = Static()
        """Held directly, not queried, because it is unmounted before this widget, whose timer can still fire."""

    def compose(self) -> ComposeResult:
        """Create the picture, and the button or the caption."""
        yield self._picture
        if self._has_button:
            yield Button("Play again", compact=True)
        else:
            yield Static(plain("A recording, with the wait cut out.", QUIET), classes="caption")

    @work(exit_on_error=False)
    async def on_mount(self) -> None:
        """Read the recording and play it."""
        try:
            self._frames = await asyncio.to_thread(lambda: list(build_frames(read_recording(SHIPPED))))
        except LabError as error:
            self._picture.update(plain(str(error), BAD))
            return
        self._timer = self.set_interval(1 / FRAMES_PER_SECOND, self._advance, pause=True)
        self._play()

    def on_worker_state_changed(self, event: Worker.StateChanged) -> None:
        """Log an unexpected error, which Textual reports only to this widget."""
        if event.state is WorkerState.ERROR and event.worker.error is not None:
            log_internal_error(event.worker.error)

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Play it again."""
        event.stop()
        self._play()

    def _play(self) -> None:
        if self._timer is not None:
            # The console always turns Textual's animations off, so read the user's preference from the environment.
            self._shown = len(self._frames) - 1 if os.environ.get("TEXTUAL_ANIMATIONS") == "none" else 0
            self._advance()
            self._timer.resume()

    def _advance(self) -> None:
        self._shown += 1
        self._picture.update(draw(self._frames[: self._shown]), layout=False)
        if self._shown >= len(self._frames) and self._timer is not None:
            self._timer.pause()
