"""Print text, tables and JSON in the terminal's encoding, with escape sequences and control characters removed.

All commands print through this module. The exceptions are the console, which Textual draws, and shells on nodes.
"Clean" text has been through `pghalab.text.clean`, so untrusted parts of it cannot control the terminal.
"""

from __future__ import annotations

import io
import json
import os
import shutil
import signal
import subprocess
import sys
import termios
import tty
from collections.abc import Callable, Container
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Self, TextIO

from pghalab.text import Cleaner, clean, one_line, truncate

if TYPE_CHECKING:
    from rich.progress import Progress, TaskID
    from rich.text import Text

Stream = Literal["stdout", "stderr"]


class OutputError(Exception):
    """Standard output cannot be written, for another reason than a closed pipe."""


def configure_encoding() -> None:
    """Replace characters that the terminal's encoding lacks, and invalid input bytes, instead of failing."""
    for stream in (sys.stdin, sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="replace")


PLAIN_TERMINALS = ("dumb", "unknown")
"""The values of TERM for a terminal without cursor control, such as the shell of an editor."""
CANNOT_RUN_STATUSES = (126, 127)
"""The exit statuses of a shell that cannot start a program."""
MAX_LINE_CHARACTERS = 100
"""Characters of a line of formatted text, which is hard to read if it is longer."""


def say(text: object = "", *, end: str = "\n", to: TextIO | None = None) -> None:
    """Print text on standard output; raises BrokenPipeError, OutputError."""
    _write(sys.stdout if to is None else to, clean(str(text)) + end)


def say_markdown(text: str) -> None:
    """Print Markdown, formatted if the terminal can show that."""
    if not can_draw():
        say(text)
        return
    from rich.console import Console
    from rich.markdown import Markdown

    console = Console(width=min(MAX_LINE_CHARACTERS, Console().width))
    with console.capture() as capture:
        console.print(Markdown(clean(text), hyperlinks=False))
    _write(sys.stdout, capture.get())


def render_markdown(text: str, style: str) -> list[Text]:
    """Return the lines of Markdown at the width of the terminal, without spaces at their ends."""
    from rich.console import Console
    from rich.markdown import Markdown
    from rich.text import Text
    from rich.theme import Theme

    # By default, code in a sentence stands out more than a title or a warning.
    theme = Theme({"markdown.code": "cyan", "markdown.table.header": "bold", "markdown.table.border": "dim"})
    console = Console(theme=theme, width=min(MAX_LINE_CHARACTERS, Console().width))
    lines = []
    for segments in console.render_lines(Markdown(clean(text), style=style, hyperlinks=False), pad=False):
        line = Text.assemble(*((segment.text, segment.style or "") for segment in segments))
        line.rstrip()
        lines.append(line)
    return lines


def render_ansi(text: Text) -> str:
    """Render styled text, which must be clean, with ANSI colour codes. Line wrapping is left to the terminal."""
    from rich.console import Console

    console = Console()
    with console.capture() as capture:
        console.print(text, soft_wrap=True, end="")
    return capture.get()


def say_paged(text: str) -> None:
    """Print clean text, which may have ANSI colours. If it does not fit on the screen, the user's pager shows it."""
    if can_draw() and _is_higher_than_terminal(text):
        was_shown = _run_pager(text)
        if was_shown:
            return
    _write(sys.stdout, text)


def _is_higher_than_terminal(text: str) -> bool:
    size = shutil.get_terminal_size()
    rows = sum(len(line) // size.columns + 1 for line in clean(text).splitlines())
    return rows >= size.lines


def _run_pager(text: str) -> bool:
    """Show text in the user's pager, and return whether that has worked."""
    pager = os.environ.get("PAGER", "less" if shutil.which("less") else "")
    if not pager.strip() or not can_read_key():
        return False
    # -R shows colours, and -X leaves the text on the screen.
    environment = {**os.environ, "LESS": f"{os.environ.get('LESS', '-X')} -R"}
    data = text.encode(sys.stdout.encoding, sys.stdout.errors or "replace")
    # Ctrl+C is for the pager, which keeps the terminal until it ends.
    handler = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        process = subprocess.run(pager, shell=True, input=data, env=environment, check=False)
    finally:
        signal.signal(signal.SIGINT, handler)
    return process.returncode not in CANNOT_RUN_STATUSES


def say_error(text: object, *, end: str = "\n") -> None:
    """Print text on standard error; errors are ignored."""
    try:
        _write(sys.stderr, clean(str(text)) + end)
    except (OSError, OutputError):
        return


def say_json(value: Any, *, indent: int | None = None, to: TextIO | None = None) -> None:
    """Print a value as ASCII JSON, which contains no control characters."""
    text = json.dumps(value, indent=indent, default=str).replace("\x7f", "\\u007f")
    _write(sys.stdout if to is None else to, text + "\n")


def say_table(rows: list[tuple[str, ...]]) -> None:
    """Print rows of equal length as an aligned table."""
    say(table(rows))


def table(rows: list[tuple[str, ...]]) -> str:
    """Format rows of equal length as an aligned table, with one line for each row."""
    cleaned = [tuple(map(one_line, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(*cleaned, strict=True)]
    lines = ("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)) for row in cleaned)
    return "\n".join(line.rstrip() for line in lines)


def clear() -> None:
    """Clear the screen if the terminal can do that."""
    if can_draw():
        _write(sys.stdout, "\x1b[H\x1b[2J")


def say_black_on_white(lines: list[str]) -> None:
    """Print lines in black on white, regardless of the terminal's colour theme."""
    # Themes change the first 16 colours, but not 16 (black) and 231 (white).
    _write(sys.stdout, "".join(f"\x1b[38;5;16;48;5;231m{clean(line)}\x1b[0m\n" for line in lines))


def is_terminal() -> bool:
    """Whether standard output is a terminal."""
    return sys.stdout is not None and sys.stdout.isatty()


def is_plain_terminal() -> bool:
    """Whether the terminal would print control codes as text."""
    return os.environ.get("TERM") in PLAIN_TERMINALS


def can_draw() -> bool:
    """Whether standard output is a terminal with colours and cursor control."""
    return is_terminal() and not is_plain_terminal()


def has_terminal() -> bool:
    """Whether the console can run: Textual reads standard input and draws on standard error."""
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stderr))


def can_read_key() -> bool:
    """Whether a user sees the output and can press a key, even if standard input is a pipe."""
    try:
        # A job in the background would be stopped when it reads.
        return is_terminal() and os.tcgetpgrp(sys.stdout.fileno()) == os.getpgrp()
    except OSError:
        return False


def read_key(prompt: str, keys: Container[str]) -> str | None:
    """Print `prompt`, and wait for one of `keys` on the terminal. Return it, or None for q, Enter, Escape or Ctrl+D."""
    with Path("/dev/tty").open("rb", buffering=0) as terminal:
        before = termios.tcgetattr(terminal)
        try:
            tty.setcbreak(terminal.fileno())
            say(prompt, end="")
            # Reading more than one byte keeps the digits of a key's escape sequence from counting.
            while data := terminal.read(32):
                key = data.decode(errors="ignore")
                if key and key in keys:
                    return key
                if key in ("q", "Q", "\n", "\r", "\x04") or data == b"\x1b":
                    break
            return None
        finally:
            termios.tcsetattr(terminal, termios.TCSAFLUSH, before)
            say()


def supports_utf8() -> bool:
    """Whether the terminal's encoding can show the console's characters."""
    return sys.stderr.encoding.lower().replace("-", "").startswith("utf")


def get_stdout_fd() -> int:
    """Return the file descriptor of standard output, for an interactive shell."""
    return sys.stdout.fileno()


def flush() -> None:
    """Flush standard output, so that an error is raised here and not at the interpreter's exit."""
    _write(sys.stdout, "")


def discard_output() -> None:
    """Discard unwritten output, so that the interpreter does not fail on it at exit."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _write(stream: TextIO | None, text: str) -> None:
    if stream is None:  # closed before the program began
        return
    try:
        stream.write(text)
        stream.flush()
    except BrokenPipeError:
        raise
    except OSError as error:
        raise OutputError(f"Cannot write the output: {error.strerror or error}.") from error


class OutputPrinter:
    """Print the output of a command as it arrives."""

    def __init__(self) -> None:
        self._cleaners: dict[Stream, Cleaner] = {"stdout": Cleaner(), "stderr": Cleaner()}

    def add(self, text: str, stream: Stream = "stdout") -> None:
        """Print a chunk of output."""
        self._print(self._cleaners[stream].feed(text), stream)

    def close(self) -> None:
        """Print the remaining text, such as an incomplete escape sequence."""
        for stream, cleaner in self._cleaners.items():
            self._print(cleaner.close(), stream)

    def _print(self, text: str, stream: Stream) -> None:
        if text:
            if stream == "stdout":
                say(text, end="")
            else:
                say_error(text, end="")


class LiveLines:
    """A live display on standard error that is redrawn twice a second. Without a terminal, it is not drawn."""

    def __init__(self, draw: Callable[[int], Text]) -> None:
        """`draw` takes the terminal's width and returns the clean text to show. It is called from another thread."""
        from rich.console import Console
        from rich.live import Live

        self._draw = draw
        self._console = Console(stderr=True, highlight=False, markup=False)
        self._live = Live(
            console=self._console,
            get_renderable=lambda: draw(self._console.width),
            refresh_per_second=2,
            transient=True,
            redirect_stdout=False,
            redirect_stderr=False,
        )

    @property
    def is_shown(self) -> bool:
        """Whether the lines are being drawn."""
        return self._live.is_started

    def __enter__(self) -> Self:
        """Begin to draw."""
        if sys.stderr is not None and sys.stderr.isatty() and not is_plain_terminal():
            self._live.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        """Remove the lines."""
        self._live.stop()

    def keep(self) -> None:
        """Print the current content permanently, even if standard error is not a terminal."""
        text = self._draw(self._console.width)
        if self.is_shown:
            self._console.print(text)
        else:
            say_error(text.plain)


MAX_BAR_TEXT_CHARACTERS = 48


class ProgressBar:
    """Print lines, and on a terminal a progress bar below them."""

    def __init__(self, total: int | None = None, to: TextIO | None = None) -> None:
        """`total` is the number of parts of the task. If it is None, the bar is hidden until `set_progress`."""
        self._to = sys.stdout if to is None else to
        self._total = total
        self._bar: Progress | None = None
        self._task: TaskID | None = None

    def __enter__(self) -> Self:
        """Show the bar if the output is a terminal."""
        if self._to.isatty() and not is_plain_terminal():
            from rich.console import Console
            from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

            self._bar = Progress(
                TextColumn("{task.description}", markup=False),
                BarColumn(),
                MofNCompleteColumn(),
                TimeElapsedColumn(),
                TextColumn("in total"),
                console=Console(file=self._to, highlight=False, markup=False),
                transient=True,
            )
            self._bar.start()
            self._task = self._bar.add_task("", total=self._total, visible=self._total is not None)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        """Remove the bar."""
        if self._bar is not None:
            self._bar.stop()

    def set_text(self, text: str) -> None:
        """Set the text beside the bar."""
        self._update(description=truncate(one_line(text), MAX_BAR_TEXT_CHARACTERS))

    def set_progress(self, number: int, of: int, text: str) -> None:
        """Show that part `number` of `of` has started."""
        self._update(
            total=of, completed=number, description=truncate(one_line(text), MAX_BAR_TEXT_CHARACTERS), visible=True
        )

    def set_total(self, total: int) -> None:
        """Set the number of parts."""
        self._total = total
        self._update(total=total)

    def print_line(self, text: str) -> None:
        """Print a line above the bar."""
        if self._bar is not None:
            self._bar.console.print(clean(text), soft_wrap=True)
        else:
            say(text, to=self._to)

    def advance(self) -> None:
        """Advance the bar by one part."""
        self._update(advance=1)

    def _update(self, **changes: Any) -> None:
        if self._bar is not None and self._task is not None:
            self._bar.update(self._task, **changes)
