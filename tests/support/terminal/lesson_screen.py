"""Read the parts of a lesson from the text of a terminal."""

import re

_SHELL_EDGE = re.compile(r"^[━─] (?:\S )?\w+@.*$", re.MULTILINE)
_PROMPT = re.compile(r"(\w+@\w+):\S*[#$]")


def read_keys(screen):
    """Return the line of keys."""
    return screen.rstrip().rpartition("\n")[2]


def is_typing(screen):
    """Return whether a shell gets the keys."""
    return "Ctrl-]: lesson" in read_keys(screen)


def is_done_in_shell(screen):
    """Return whether the key that continues is offered in a shell."""
    return is_typing(screen) and "Ctrl+O: continue" in read_keys(screen)


def shows_empty_nodes(screen):
    """Return whether the map or the top line shows running nodes without any service."""
    return "│ empty" in screen or "etcd ○" in screen


def read_shell(screen):
    """Return the rows of the shell and the alerts below it; empty if no shell is visible."""
    _, *below = _SHELL_EDGE.split(screen)
    return below[-1].rstrip().rpartition("\n")[0] if below else ""


def read_last_row(screen):
    """Return the shell's last row that begins at the left edge, which no alert does."""
    rows = [row.rstrip() for row in read_shell(screen).splitlines() if row[:1].strip()]
    return rows[-1] if rows else ""


def read_prompt(screen):
    """Return the user and node of an empty prompt, or an empty text."""
    match = _PROMPT.fullmatch(read_last_row(screen))
    return match[1] if match else ""


def read_input(screen):
    """Return the text after the last prompt, without blanks."""
    return squeeze(_PROMPT.split(read_shell(screen))[-1])


def squeeze(text):
    """Return a text without blanks, because lines wrap anywhere."""
    return "".join(text.split())
