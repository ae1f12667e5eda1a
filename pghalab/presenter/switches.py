"""The presenter's keys, and the modes that they switch, such as pause and black screen."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal, get_args

from pghalab.presenter.typing_simulator import TypingSpeed

Key = Literal[
    "next",
    "back",
    "skip",
    "again",
    "repair",
    "undo",
    "restart",
    "pause",
    "black",
    "cluster",
    "recorded",
    "faster",
    "slower",
]
"""The keys that work both on the projector and in the presenter's notes."""
KEYS: tuple[Key, ...] = get_args(Key)


@dataclass(frozen=True, slots=True)
class Switches:
    """The modes of a presentation, which do not depend on its position."""

    typing_speed: TypingSpeed = field(default_factory=TypingSpeed)
    auto: bool = False
    """The presentation continues without key presses."""
    loop: bool = False
    """The presentation restores the lab at its end, and restarts."""
    paused: bool = False
    black: bool = False
    """The audience sees a black screen."""
    cluster: bool = False
    """The audience sees the cluster's live map and tables instead of the step."""
    own_shell: bool = False
    """The presenter is typing in a shell."""
    is_away: bool = False
    """Another program has the projector."""
    by_keys: bool = False
    """Each key press types one character of the command."""

    @property
    def stop_time(self) -> bool:
        """Whether these switches keep the presentation from typing, and from continuing automatically."""
        return self.paused or self.black or self.cluster or self.own_shell or self.is_away
