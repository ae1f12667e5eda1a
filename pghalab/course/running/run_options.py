"""The options for running a lesson's step, such as a replacement for its command."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pghalab.course.running.wait_watcher import ShowWait


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    """How one run of a step differs from the default: another command, a confirmation, a repetition, and so on."""

    command: str | None = None
    """Run this instead of the step's own command."""
    confirm: Callable[[str], Awaitable[bool]] | None = None
    """Asks the user whether to apply a change of the configuration. Without it, the change counts as confirmed."""
    again: bool = False
    """Run the step even if it is already done, as `Runner.repeat` describes."""
    free_subnet: bool = False
    """Create the nodes on the next free subnet."""
    without: Collection[str] = ()
    """Start Patroni even if these nodes are unreachable. Rows that exist only there may be lost."""
    concurrent: bool = False
    """The step runs only to prepare the lab: it may run in parallel with others, and is not the user's progress."""
    show_wait: ShowWait | None = None
    """Gets the causes that hold the step up, and its stall."""


DEFAULT_OPTIONS: Final = RunOptions()
