"""Use the user's desktop: copy text to the clipboard, and open terminal windows."""

from __future__ import annotations

import asyncio
import logging
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pghalab.lab.host import environment
from pghalab.lab.host.files import write_atomic
from pghalab.text import clean

log = logging.getLogger(__name__)

COPY_TARGET_VARIABLE = "PGHALAB_COPY"
"""The environment variable that overrides where copied text goes: `file` or `terminal`."""
TOOL_SECONDS = 2.0
"""Timeout of a clipboard tool, which may hang without its display."""
MAX_TERMINAL_COPY_BYTES = 74_994
"""Limit for OSC 52 in bytes: xterm's limit, the lowest of the common terminals."""
_EMULATORS = (
    ("x-terminal-emulator", "-e"),
    ("ptyxis", "--new-window", "--"),
    ("gnome-terminal", "--"),
    ("konsole", "-e"),
    ("xfce4-terminal", "-x"),
    ("kitty",),
    ("foot",),
    ("alacritty", "-e"),
    ("xterm", "-e"),
)
"""Terminal emulators with the options that precede the program to run."""


@dataclass(frozen=True, slots=True)
class _Tool:
    """A clipboard command, with the text encoding that it expects and the locale in which it runs."""

    words: tuple[str, ...]
    encoding: str = "utf-8"
    locale: str = "C.UTF-8"


def clipboard_tools(variables: Mapping[str, str], platform: str) -> list[_Tool]:
    """Return the tools that may reach the user's clipboard, the best first."""
    result = []
    # Over SSH, these tools would use the clipboard of the remote machine.
    if not variables.get("SSH_TTY") and not variables.get("SSH_CONNECTION"):
        if variables.get("WAYLAND_DISPLAY"):
            result.append(_Tool(("wl-copy",)))
        if variables.get("DISPLAY"):
            result.append(_Tool(("xclip", "-selection", "clipboard")))
            result.append(_Tool(("xsel", "--clipboard", "--input")))
        if platform == "darwin":
            result.append(_Tool(("pbcopy",), locale="en_US.UTF-8"))
        if variables.get("WSL_DISTRO_NAME"):
            # Without a byte order mark, which would be pasted as an invisible character.
            result.append(_Tool(("clip.exe",), encoding="utf-16-le"))
    if variables.get("TMUX"):
        # By default tmux ignores OSC 52 from programs, but forwards its own buffers to the terminal.
        result.append(_Tool(("tmux", "load-buffer", "-w", "-")))
    return result


async def copy_text(text: str, what: str, file: Path, terminal: Callable[[str], object]) -> str:
    """Copy a text to the clipboard, without control characters, and return a message that says where it went.

    `what` names the text in that message. If no clipboard tool works, the callback `terminal` sends the text by OSC 52,
    and `file` gets it as a fallback. Raises OSError if the text cannot be copied.
    """
    text = clean(text)
    copied = f"Copied {what}".rstrip()
    choice = os.environ.get(COPY_TARGET_VARIABLE, "")
    if choice not in ("file", "terminal"):
        for tool in clipboard_tools(os.environ, sys.platform):
            if await _run_tool(tool, text):
                return f"{copied} with {tool.words[0]}."
    fits = len(text.encode()) <= MAX_TERMINAL_COPY_BYTES
    if choice == "file" or not fits:
        await asyncio.to_thread(write_atomic, file, text)
        why = "" if choice == "file" else " It is too long for the terminal's clipboard."
        return f"{copied} to {file}.{why}"
    terminal(text)
    try:
        await asyncio.to_thread(write_atomic, file, text)
    except OSError as error:
        log.warning("%s: %s", file, error)
        return f"{copied} to your terminal's clipboard (OSC 52), if the terminal supports it."
    return f"{copied} to your terminal's clipboard (OSC 52). If it is not there, see {file}"


async def _run_tool(tool: _Tool, text: str) -> bool:
    """Pass the text to a tool; return whether that succeeded."""
    path = shutil.which(tool.words[0])
    if path is None:
        return False
    try:
        # The tool leaves a process that serves the clipboard. It must not inherit our files or our terminal's signals.
        process = await asyncio.create_subprocess_exec(
            path,
            *tool.words[1:],
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.DEVNULL,
            env={**environment.for_tools(), "LC_ALL": tool.locale},
            start_new_session=True,
        )
    except OSError as error:
        log.info("%s: %s", path, error)
        return False
    try:
        await asyncio.wait_for(process.communicate(text.encode(tool.encoding)), TOOL_SECONDS)
    except TimeoutError:
        log.info("%s takes longer than %g s", path, TOOL_SECONDS)
        return False
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode:
        log.info("%s ended with %s", path, process.returncode)
    return process.returncode == 0


def open_window(argv: Sequence[str]) -> bool:
    """Run a program in a new window of tmux or of a terminal emulator; return False if no window can be opened."""
    if os.environ.get("TMUX") and _open_tmux_window(argv):
        return True
    for words in terminal_emulators(os.environ, sys.platform, argv):
        if shutil.which(words[0]) is None:
            continue
        try:
            subprocess.Popen(
                words,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
        except OSError:
            log.warning("cannot start %s", words[0], exc_info=True)
            continue
        return True
    return False


def _open_tmux_window(argv: Sequence[str]) -> bool:
    """Run a program in a new tmux window, which stays in the background; return whether that succeeded."""
    # Older versions of tmux join several arguments without quotes.
    command = ["tmux", "new-window", "-d", "-n", Path(argv[-1]).name, shlex.join(argv)]
    try:
        subprocess.run(command, check=True, capture_output=True, timeout=TOOL_SECONDS)
    except (OSError, subprocess.SubprocessError):
        log.warning("tmux opened no window", exc_info=True)
        return False
    return True


def terminal_emulators(variables: Mapping[str, str], platform: str, argv: Sequence[str]) -> list[tuple[str, ...]]:
    """Return the commands that may open a terminal window, the best first."""
    # Over SSH, the window would open on the remote machine.
    if variables.get("SSH_TTY") or variables.get("SSH_CONNECTION"):
        return []
    if platform == "darwin":
        script = shlex.join(argv).replace("\\", "\\\\").replace('"', '\\"')
        return [("osascript", "-e", f'tell application "Terminal" to do script "{script}"')]
    if not variables.get("DISPLAY") and not variables.get("WAYLAND_DISPLAY"):
        return []
    commands = [(*words, *argv) for words in _EMULATORS]
    if terminal := variables.get("TERMINAL"):
        options = next((words[1:] for words in _EMULATORS if words[0] == Path(terminal).name), ("-e",))
        commands.insert(0, (terminal, *options, *argv))
    return commands
