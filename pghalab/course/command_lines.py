"""Split a step's shell script into single commands, and wrap long commands to the width of a terminal."""

from __future__ import annotations

import re
import shlex

_BLOCK = re.compile(r"<<(?!<)|(?:^|[;&|]\s*)(?:for|while|until|if|case)\s|[({]\s*$|(?:^|[;&|]\s*)[({]")
"""The beginning of a here-document, a loop or a group, whose end only a shell can find."""
_CONTINUED = re.compile(r"(?:\\|&&|\|)\s*$")
_NESTED = re.compile(r"\$[(']|[`#\\]|<<")
"""Syntax in which a backslash at the end of a line may change the meaning."""
_HERE_DOCUMENT = re.compile(r"""(?<!<)<<-?(['"]?)\w+\1""")
"""The operator of a here-document, with its delimiter."""
_WORD = re.compile(r"""(?:"[^"]*"|'[^']*'|\S)+\s*|\s+""")
_QUOTED_WORD = re.compile(r"""(?:'[^']*'|\S)+\s*""")
_BREAK = "\\\n"
NODE_LOOP = re.compile(r"for \w+ in (?P<nodes>[\w -]+); do\s+(?P<body>[^\n]+?)\s*[;\n]\s*done")
"""Matches a `for` loop over node names whose body is one line."""


def split_commands(text: str) -> list[str]:
    """Return the commands of a script, so that each can be entered at a prompt.

    Everything from the first here-document, loop or group on is returned as one command.
    """
    commands: list[str] = []
    lines = text.split("\n")
    start = 0
    for end, line in enumerate(lines, 1):
        if _BLOCK.search(line.strip()) or line.count("(") != line.count(")"):
            break
        command = "\n".join(lines[start:end])
        if line.strip() and not line.lstrip().startswith("#") and _is_complete(command):
            commands.append(command)
            start = end
    rest = "\n".join(lines[start:])
    return [*commands, rest] if rest.strip() or not commands else commands


def _is_complete(command: str) -> bool:
    try:
        shlex.split(command, comments=True)
    except ValueError:
        return False
    return not _CONTINUED.search(command)


def break_lines(command: str, width: int, prompt: int) -> str:
    """Return the same command with a backslash where a terminal of this width would break a word.

    `prompt` is the number of columns before the command. A command with nested syntax is returned unchanged, and so
    is one of several lines, except for a first line that begins a here-document.
    """
    line, newline, rest = command.partition("\n")
    if newline and not (_HERE_DOCUMENT.search(line) and _is_complete(line)):
        return command
    if _NESTED.search(_HERE_DOCUMENT.sub("", line)) or prompt + len(line) < width:
        return command
    return _break_line(line, width, prompt) + newline + rest


def _break_line(line: str, width: int, prompt: int) -> str:
    # A row ends with the backslash, and leaves the last column to the cursor.
    room = width - 2
    rows = [""]
    used = prompt
    for word in _WORD.findall(line):
        # The shell also removes the backslash between double quotes, but not between single ones.
        is_long = len(word) > room and word.count('"') == 2 and word.startswith('"')
        for part in _QUOTED_WORD.findall(word) if is_long else (word,):
            if rows[-1] and used + len(part) > room:
                rows.append("")
                used = 0
            rows[-1] += part
            used += len(part)
    return _BREAK.join(rows)
