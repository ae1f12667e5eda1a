"""The presenter's toggles and speed controls, such as pause and black screen."""

from __future__ import annotations

from abc import ABC, abstractmethod

from pghalab.presenter.history import PresentationHistory
from pghalab.presenter.recorded_playback import RecordedPlayback
from pghalab.presenter.typing_simulator import TypingSpeed


class PresentationSwitches(ABC):
    """The base class of `Presentation` with its toggles; every change is published."""

    def __init__(self, typing_speed: TypingSpeed, recorded_playback: RecordedPlayback) -> None:
        self.typing_speed = typing_speed
        self.recorded_playback = recorded_playback
        self.paused = False
        self.black = False
        """The audience sees a black screen."""
        self.cluster = False
        """The audience sees the cluster's live map and tables instead of the step."""
        self.own_shell = False
        """The presenter is typing in a shell."""
        self.is_away = False
        """Another program has the projector."""
        self.by_keys = False
        """Each key press types one character of the command."""
        self.history = PresentationHistory()

    @abstractmethod
    def _publish_change(self) -> None:
        """Publish a change."""

    @property
    def is_suspended(self) -> bool:
        """Nothing continues automatically now."""
        is_covered = self.black or self.cluster or self.own_shell or self.is_away
        return self.paused or is_covered or self.history.back is not None

    def pause(self) -> None:
        """Pause or continue."""
        self.paused = not self.paused
        self._publish_change()

    def faster(self) -> None:
        """Increase the speed of typing and pauses."""
        self.typing_speed = self.typing_speed.faster(1)
        self._publish_change()

    def slower(self) -> None:
        """Reduce the speed of typing and pauses."""
        self.typing_speed = self.typing_speed.faster(-1)
        self._publish_change()

    def toggle_black(self) -> None:
        """Black out the audience's screen, or show it again."""
        self.black = not self.black
        self._publish_change()

    def toggle_cluster(self) -> None:
        """Show the cluster's live map and tables, or the step again."""
        self.cluster = not self.cluster
        self._publish_change()

    def toggle_recorded(self) -> None:
        """Play the current step's output from a recording, or show the real run again."""
        self.recorded_playback.toggle()
        self._publish_change()

    def type_by_keys(self) -> None:
        """Type one character per key press, or type automatically again."""
        self.by_keys = not self.by_keys
        self._publish_change()

    def enter_shell(self) -> None:
        """Let the presenter type in a shell."""
        self.own_shell = True
        self._publish_change()

    def present(self) -> bool:
        """Show the current step again; return whether something else was shown."""
        was_hidden = self.black or self.cluster or self.history.back is not None
        self.black = False
        self.cluster = False
        self.history.back = None
        self._publish_change()
        return was_hidden
