"""Split the output of a terminal into commands with their output and exit status.

The boundaries come from the shell integration marks (OSC 7717) that bash prints on the nodes. *Cleaned* output has no
escape sequences or control characters.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from pghalab.cluster.models import ClusterState
from pghalab.course.events import CommandEnded
from pghalab.course.run import Run
from pghalab.course.steps import CommandTarget
from pghalab.lab.ssh.shell_integration import (
    EndMark,
    Mark,
    OutputMark,
    PromptMark,
    ShellIntegrationParser,
    StartMark,
)
from pghalab.lab.types import CommandResult, HowEnded
from pghalab.session.shells.echo_filter import EchoFilter
from pghalab.text import HeadTailBuffer, clean, one_line, shorten

if TYPE_CHECKING:
    from pghalab.course.journal import Journal, LogFile

MAX_LOG_BYTES = 1_000_000
"""Bytes of a command's output kept on disk; full-screen programs print without end."""
_PASTED = re.compile(rb"\x1b\[200~.*?\x1b\[201~", re.DOTALL)
_DRAWN = re.compile(r"\x1b\[\?1049h.*?(?:\x1b\[\?1049l|\Z)", re.DOTALL)
_SCREEN_SWITCH = re.compile(r"\x1b\[\?1049([hl])")
_KEYPAD_SWITCH = re.compile(r"\x1b\[\?1([hl])")
_SCREEN_SWITCH_CHARACTERS = 8
_PAGED = re.compile(r"\|\s*less(?:\s+-\w+)*$")
_REDRAW = re.compile(r"\x1b\[H\x1b\[2?J|\.{3}skipping\.{3}")
_PAGER_MOVES = re.compile(r" \x08|:\x1b\[K\r|\r")
"""How less wraps a line, and how it shows and removes its prompt."""
_PAGER_END = "(END)"
_ENTER = re.compile(rb"[\r\n]")
_DIALOGUE = re.compile(r"(?:^|[\s;&|])(?:psql|patronictl)\b")
"""Interactive programs: their output includes the whole dialogue."""
_READS_PROFILE = re.compile(r"(?:\.|source) +\S*\.profile")
MAX_TYPED_AHEAD_CHARACTERS = 4096
"""A PTY buffers no more input than this for a program that is not reading."""
_MAX_QUOTED_CHARACTERS = 40
"""Characters of a command that are quoted in a message."""


@dataclass(slots=True)
class ShellCommand(Run):
    """A command typed in a shell, as the shell reports it."""

    shell: str = ""
    """The id of its shell."""
    alone: bool = True
    """All of its output was seen, and no other shell ran in between."""
    may_have_echo: bool = False
    """Keys were typed while it ran, or just before it began. Their echo cannot always be told from its output."""
    step_target: CommandTarget | None = None
    """The command, node and user of the lesson's open step when this command began.

    They are saved because a failover can change the step's node meanwhile.
    """
    cluster: ClusterState = field(default_factory=ClusterState, compare=False, repr=False)
    """The state of the cluster when this command began."""
    log_file: LogFile | None = None
    printed: HeadTailBuffer = field(default_factory=HeadTailBuffer)
    """Its output as the terminal received it."""
    echo_filter: EchoFilter = field(default_factory=EchoFilter)
    is_full_screen: bool = False
    """The command is using the alternate screen, as an editor or a pager does."""
    reads_cursor_keys: bool = False
    """The command has put the cursor keys in application mode. `top` does that without using the alternate screen."""
    screen_switches: int = 0
    """How often `fills_screen` has changed."""
    leave_keys: tuple[str, ...] | None = None
    """The key hints for quitting the full-screen program; None until the program has been identified."""
    _last_printed: str = ""
    """The end of the output, which may be the start of a sequence that switches the screen."""

    @property
    def is_interactive(self) -> bool:
        """Whether the command is interactive, as `psql` and `patronictl switchover` are."""
        return bool(_DIALOGUE.search(self.command))

    @property
    def fills_screen(self) -> bool:
        """Whether the command is drawing on all rows of the terminal now."""
        return self.is_full_screen or self.reads_cursor_keys

    @property
    def is_paged(self) -> bool:
        """Whether the output is piped to `less`."""
        return bool(_PAGED.search(self.command))

    @property
    def has_unread_pages(self) -> bool:
        """Whether the output is piped to `less`, which has not shown the end."""
        return self.is_paged and _PAGER_END not in self.printed.text()

    @property
    def name(self) -> str:
        """The command line, shortened and in backticks for use in a message; `a command` if it is unknown."""
        return f"`{shorten(one_line(self.command), _MAX_QUOTED_CHARACTERS)}`" if self.command else "a command"

    def read_output(self) -> str:
        """Return the cleaned output so far, without the screens of full-screen programs such as editors.

        The middle of a long output is omitted, and so is the echo of input, except for an interactive command.
        """
        return self.read_with_echo() if self.is_interactive else self.read_without_echo()

    def read_with_echo(self) -> str:
        """Return the cleaned output, including the echo of all input."""
        return clean(_DRAWN.sub("", self.printed.text()))

    def read_without_echo(self) -> str:
        """Return the cleaned output without the text that looks like an echo."""
        return clean(_DRAWN.sub("", self.echo_filter.read()))

    def read_paged(self) -> str:
        """Return the text that `less` has shown since its last redraw; empty if the output is not paged."""
        drawn = _DRAWN.search(self.printed.text())
        if drawn is None or not self.is_paged:
            return ""
        text = _REDRAW.split(drawn[0].partition(_PAGER_END)[0])[-1]
        lines = clean(_PAGER_MOVES.sub("", text)).strip("\n").splitlines()
        # less marks the rows that the text does not fill.
        return "".join(f"{line}\n" for line in lines if line != "~")

    def add_output(self, text: str) -> None:
        """Append a chunk of output."""
        self.printed.add(text)
        self.echo_filter.add_output(text)
        recent = self._last_printed + text
        has_filled = self.fills_screen
        if switches := _SCREEN_SWITCH.findall(recent):
            self.is_full_screen = switches[-1] == "h"
        if switches := _KEYPAD_SWITCH.findall(recent):
            self.reads_cursor_keys = switches[-1] == "h"
        if self.fills_screen != has_filled:
            self.screen_switches += 1
            self.leave_keys = None
        self._last_printed = recent[-_SCREEN_SWITCH_CHARACTERS:]

    def add_input(self, text: str) -> None:
        """Note input that the terminal may echo."""
        self.may_have_echo = True
        self.echo_filter.add_input(text)

    @property
    def until(self) -> float:
        """When it ended; the current time while it runs."""
        return self.ended or time.time()

    def end(self, status: int | None, *, complete: bool) -> None:
        """Note that the command has ended. `complete`: all its output was seen."""
        self.alone = self.alone and complete
        if self.log_file is not None:
            self.log_file.close()
        # For several lines entered at once, the shell reports only the last status.
        how: HowEnded = "exited" if status is not None or self.alone else "lost"
        now = time.time()
        self.apply(CommandEnded(self.step, CommandResult(how, status, max(0.0, now - self.at))), now)
        self.output = self.read_output()


def join_commands(commands: Sequence[ShellCommand]) -> ShellCommand:
    """Join successive commands of one shell: all their output, and the last exit status."""
    first = commands[0]
    last = commands[-1]
    if first is last:
        return first
    text = "\n".join(command.command for command in commands)
    alone = all(command.alone for command in commands)
    joined = replace(
        last,
        command=text,
        at=first.at,
        seconds=last.until - first.at,
        step_target=first.step_target,
        alone=alone,
        printed=HeadTailBuffer(),
        echo_filter=EchoFilter(),
    )
    joined.may_have_echo = any(command.may_have_echo for command in commands)
    for command in commands:
        joined.printed.add(command.read_with_echo())
        joined.echo_filter.add_output(command.read_without_echo())
    joined.output = joined.read_output()
    return joined


class ShellCommandParser:
    """Parses one terminal: pass output to `feed` and input to `enter`."""

    def __init__(
        self,
        *,
        began: Callable[[ShellCommand], object],
        ended: Callable[[ShellCommand], object],
        marked: Callable[[str], object] = lambda reason: None,
        journal: Callable[[], Journal | None] = lambda: None,
    ) -> None:
        """Create a parser that calls `began` and `ended` with each command.

        The callback `marked` gets the reason when commands can no longer be recognised. It gets an empty string when
        they can again, and when the prompt changes its user or node.
        """
        self._began = began
        self._ended = ended
        self._marked = marked
        self._journal = journal
        self._mark_parser = ShellIntegrationParser()
        self._running: dict[str, ShellCommand] = {}
        self._seen = False
        """The terminal has printed something; before that, it is unknown whether its shell reports commands."""
        self._entered = False
        """Input was entered since the last prompt."""
        self._typed_ahead = ""
        """The input that was typed after Enter, but before the command began."""
        self.has_input = False
        """Something was typed since the last prompt, which the user may have deleted again."""
        self._profile_read_at: dict[str, float] = {}
        """When each shell began or last read the profile, by its id."""
        self._shell = ""
        """The id of the shell with the last prompt."""
        self.location: tuple[str, str] | None = None
        """The node and user of the last prompt, even if it is that of a nested shell."""
        self.untracked_reason = ""
        """Why commands cannot be recognised now; empty if they can."""

    def feed(self, data: bytes) -> None:
        """Parse output of the terminal."""
        self._seen = True
        for mark in self._mark_parser.feed(data):
            self._handle_mark(mark)

    def enter(self, data: bytes) -> None:
        """Parse typed input."""
        text = _ENTER.sub(b"\n", _PASTED.sub(b"", data)).decode(errors="replace")
        if self._seen and not self._mark_parser.at_prompt:
            running = self.running
            if running is not None:
                if running.is_full_screen:
                    # The keys of an editor are neither echoed nor commands.
                    return
                running.add_input(text[:MAX_TYPED_AHEAD_CHARACTERS])
                if running.is_interactive:
                    return
            if "\n" in text:
                self._set_untracked(self._find_untracked_reason())
            return
        self.has_input = True
        if not self._entered:
            _, newline, text = text.partition("\n")
            self._entered = bool(newline)
        self._typed_ahead = (self._typed_ahead + text)[-MAX_TYPED_AHEAD_CHARACTERS:]

    @property
    def enclosing_commands(self) -> list[str]:
        """The commands that have opened the shell of the last prompt, such as `su` or `ssh`, outermost first."""
        return [command.command for shell, command in self._running.items() if shell != self._shell]

    @property
    def open_commands(self) -> list[ShellCommand]:
        """The commands that have not ended, including those that have opened a nested shell."""
        return list(self._running.values())

    @property
    def profile_read_at(self) -> float:
        """When the shell of the last prompt read the user's profile, as `time.time`; now if it has no prompt yet."""
        return self._profile_read_at.get(self._shell) or time.time()

    @property
    def running(self) -> ShellCommand | None:
        """The command that is running; None at a prompt."""
        return None if self._mark_parser.at_prompt or not self._running else next(reversed(self._running.values()))

    @property
    def screen_command(self) -> ShellCommand | None:
        """The running command, while an editor, a pager or a similar program of it fills the screen."""
        running = self.running
        return running if running is not None and running.fills_screen else None

    @property
    def prompts(self) -> int:
        """The number of prompts shown, not counting those for input that is still pending."""
        return self._mark_parser.prompts

    @property
    def is_idle(self) -> bool:
        """The shell shows a prompt, and no input is pending."""
        return self._mark_parser.at_prompt and not self._entered

    def close(self) -> None:
        """End the parsing when the terminal is closed."""
        for mark in self._mark_parser.close():
            self._handle_mark(mark)
        self._mark_parser = ShellIntegrationParser()
        self.location = None
        self._seen = False
        self._entered = False
        self.has_input = False
        self._typed_ahead = ""
        self._shell = ""
        self._profile_read_at.clear()

    def _handle_mark(self, mark: Mark) -> None:
        match mark:
            case OutputMark(shell, text):
                if (command := self._running.get(shell)) is not None:
                    self._print(command, text)
            case StartMark(shell, user, node, text):
                command = ShellCommand("", time.time(), node, user, clean(text).strip(), typed=True, shell=shell)
                if self._typed_ahead:
                    command.add_input(self._typed_ahead)
                self._typed_ahead = ""
                if _READS_PROFILE.fullmatch(command.command):
                    self._profile_read_at[shell] = command.at
                self._running[shell] = command
                self._set_untracked("")
                self._began(command)
            case EndMark(shell, status, complete):
                if (command := self._running.pop(shell, None)) is not None:
                    command.end(status, complete=complete)
                    self._ended(command)
            case PromptMark(shell, user, node):
                self._entered = False
                self.has_input = False
                self._typed_ahead = ""
                self._shell = shell
                self._profile_read_at.setdefault(shell, time.time())
                previous = self.location
                self.location = (node, user)
                self._set_untracked("", force=self.location != previous)

    def _print(self, command: ShellCommand, text: str) -> None:
        text = text.replace("\r\n", "\n")
        command.add_output(text)
        if command.log_file is None and (journal := self._journal()) is not None:
            command.log_file = journal.log("typed", MAX_LOG_BYTES)
            command.log = command.log_file.path
        if command.log_file is not None:
            command.log_file.write(text)

    def _find_untracked_reason(self) -> str:
        if not self._mark_parser.who:
            return "this shell does not report its commands"
        return f"{self.running.name if self.running is not None else 'a command'} is reading the input"

    def _set_untracked(self, reason: str, *, force: bool = False) -> None:
        if force or reason != self.untracked_reason:
            self.untracked_reason = reason
            self._marked(reason)
