"""The commands that the user has typed for an exercise."""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.widgets import Static

from pghalab.session.steps.exercise_log import MAX_COMMANDS
from pghalab.session.steps.step_command import StepCommand
from pghalab.widgets.lesson.command import CommandView


class LearnerCommands(Vertical):
    """Shows typed commands under a heading; hidden while there are none."""

    DEFAULT_CSS = """
    LearnerCommands { height: auto; width: 1fr; display: none; }
    LearnerCommands > Static.heading { height: 1; text-style: bold; }
    """

    def compose(self) -> ComposeResult:
        """Create the heading and the commands."""
        yield Static("", classes="heading")
        yield CommandView()

    def show(self, commands: Sequence[tuple[str, str]]) -> None:
        """Show pairs of a prompt, such as `postgres@pgha1`, and the command that was typed there."""
        self.display = bool(commands)
        if commands:
            heading = "Yours" if len(commands) < MAX_COMMANDS else f"Yours, the last {len(commands)}"
            self.query_one(".heading", Static).update(heading)
            self.query_one(CommandView).show_all([StepCommand(who, text) for who, text in commands])
