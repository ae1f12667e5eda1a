"""Show the recorded run of a slow step while the real one continues.

The output comes from the recording of the built-in course that ships with pghalab.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from pghalab.course.models import Step
from pghalab.course.recording import SHIPPED, read_recording
from pghalab.lab.types import LabError
from pghalab.presenter.notices import Notices
from pghalab.replay.lab import PlaybackPosition
from pghalab.text import clean

SLOW_SECONDS = 10.0
"""Seconds after which the presenter is offered the recorded run."""
MAX_SECONDS = 20.0
"""Maximum seconds of the playback, which should end before the real run does."""


@dataclass(frozen=True, slots=True)
class StepRecording:
    """The recorded run of one step."""

    title: str
    """The recording's date and versions."""
    lines: tuple[str, ...]
    seconds: float
    """How long the playback takes."""


class RecordedPlayback:
    """Offers and plays the recorded run of the current step."""

    def __init__(self, clock: Callable[[], float], notices: Notices) -> None:
        self._clock = clock
        self._notices = notices
        self._step: Step | None = None
        self._step_started = 0.0
        self._offered = False
        self._playing: StepRecording | None = None
        self._playing_since = 0.0

    def set_running_step(self, step: Step | None) -> None:
        """Set the running step, if any, and show the real run."""
        self._step = step
        self._step_started = self._clock()
        self._offered = False
        self._playing = None

    def tick(self) -> None:
        """Offer the recorded run of a slow step, once."""
        step = self._step
        if step is not None and not self._offered and self._clock() - self._step_started >= SLOW_SECONDS:
            self._offered = True
            if self._read() is not None:
                self._notices.add(
                    "This step is slow. You can show its recorded run meanwhile.",
                    lambda: self._step is step and self._playing is None,
                )

    def toggle(self) -> None:
        """Show the recorded run, or the real one again."""
        if self._playing is not None:
            self._playing = None
        elif self._step is None:
            self._notices.add("No step is running. A recorded run can only replace a running step.")
        elif (recording := self._read()) is None:
            self._notices.add("There is no recorded output of this step.")
        else:
            self._playing = recording
            self._playing_since = self._clock()

    @property
    def visible(self) -> StepRecording | None:
        """The recording on the screen, with the lines printed so far; None if the real run is shown."""
        if (playing := self._playing) is None:
            return None
        share = (self._clock() - self._playing_since) / playing.seconds
        return StepRecording(playing.title, playing.lines[: max(1, int(share * len(playing.lines)))], playing.seconds)

    def _read(self) -> StepRecording | None:
        assert self._step is not None
        try:
            recorded = read_recording(SHIPPED)
        except LabError as error:
            self._notices.add(str(error))
            return None
        recorded_step = recorded.steps.get(self._step.id)
        if recorded_step is None or not recorded_step.output.strip():
            return None
        position = PlaybackPosition(recorded)
        position.move(recorded_step.at)
        lines = tuple(clean(recorded_step.output).split("\n"))
        return StepRecording(position.title, lines, min(MAX_SECONDS, max(1.0, recorded_step.seconds)))
