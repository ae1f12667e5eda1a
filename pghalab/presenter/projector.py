"""What a presentation needs from the audience's screen."""

from __future__ import annotations

from typing import Protocol

from pghalab.course.models import Step
from pghalab.lab.types import User
from pghalab.presenter.confirmation import Confirmations


class PresentedShell(Protocol):
    """The shell that was opened last."""

    def fit_command(self, command: str) -> str:
        """Return a command with line breaks between words, so that the terminal does not wrap it inside a word."""

    def type_text(self, text: str) -> None:
        """Type at the prompt; a newline does not run the command."""

    def press_enter(self, expected_output: str) -> None:
        """Run the typed command."""

    def clear_input(self) -> None:
        """Delete typed text that was not entered."""

    @property
    def prompts(self) -> int:
        """How many prompts the shell has shown, so an increase means that a command has ended.

        A prompt does not count while the shell still has input to process.
        """

    @property
    def problem(self) -> str:
        """Why nothing can be typed into the shell; empty if it can."""

    @property
    def untracked_reason(self) -> str:
        """Why the console cannot track the shell's commands and their results; empty if it can."""


class Projector(Protocol):
    """The audience's screen."""

    @property
    def shell(self) -> PresentedShell:
        """The shell into which commands are typed."""

    @property
    def pages(self) -> int:
        """The number of pages of the current content."""

    def next_page(self) -> bool:
        """Show the next page; return False on the last one."""

    def previous_page(self) -> bool:
        """Show the previous page; return False on the first one."""

    def show_confirmation(self, confirmations: Confirmations) -> None:
        """Show the open question for the presenter, or remove a closed one."""

    async def open_shell(self, step: Step, node: str, user: User) -> None:
        """Show a shell at its prompt, with the environment that a step needs.

        There is no timeout while the shell's connection is alive; raises LabError.
        """
