"""Tell a plain command, which a DBA would type, from a script."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import Final

from pghalab.course.command_lines import NODE_LOOP

MAX_COMMANDS: Final = 3
FILTERS: Final = ("grep", "head", "tail", "jq", "psql")
"""The programs into which a plain command may pipe its output."""
LAB_PROGRAMS: Final = (
    "acceptance", "edit-yaml", "fault", "firewall-rules", "heal", "inherited", "orders", "power-off", "second-site",
    "shop", "swap-cluster", "tls", "watch-commits", "writer",
)  # fmt: skip
"""Programs that exist only in the lab. `alerts` is not one, because `export --real` installs it on real machines."""
_SOLUTION_TEST: Final = ["orders", "test"]
_KEYWORDS: Final = ("for", "while", "until", "if", "case", "function", "{", "(", "[", "[[", "test")
_HERE_DOCUMENT: Final = re.compile(r"<<-? *(['\"]?)(\w+)\1(.*)\n(?s:.*?)^\t*\2$", re.MULTILINE)
_SINGLE_QUOTED: Final = re.compile(r"""("(?:[^"\\]|\\.)*")|'[^']*'""")


def find_script_parts(command: str, *, is_solution: bool = False, allows_ssh: bool = False) -> Iterator[str]:
    """Yield a description of each construct that makes a command a script.

    With `is_solution`, the command solves an exercise: it may consist of any number of commands. One of them may be
    `orders test`, the course's failover test of its sample client. With `allows_ssh`, a plain command may run on
    another node, or in a loop over some nodes.
    """
    if allows_ssh and (loop := NODE_LOOP.fullmatch(command)):
        command = loop["body"]
    text = _HERE_DOCUMENT.sub(r"\3", command).replace("\\\n", " ")
    if re.search(r"\$\(|`|<\(", _SINGLE_QUOTED.sub(lambda quoted: quoted[1] or "", text)):
        yield "a command inside another one"
    if "/dev/null" in text:
        yield "`/dev/null`"
    try:
        commands = _split_commands(text)
    except ValueError:
        yield "an open quote"
        return
    if is_solution:
        commands = [words for words in commands if words != _SOLUTION_TEST]
    elif len(commands) > MAX_COMMANDS:
        yield f"more than {MAX_COMMANDS} commands"
    yield from dict.fromkeys(part for words in commands for part in _check_words(words, allows_ssh=allows_ssh))


def _split_commands(text: str) -> list[list[str]]:
    """Return the words of each command or pipeline; raises ValueError."""
    lexer = shlex.shlex(text, posix=True, punctuation_chars="();|&\n")
    lexer.whitespace = " \t"
    lexer.whitespace_split = True
    lexer.commenters = ""
    commands: list[list[str]] = [[]]
    for word in lexer:
        if word and set(word) <= set(";\n"):
            commands.append([])
        else:
            commands[-1].append(word.strip("\n"))
    return [words for words in commands if words]


def _check_words(words: list[str], *, allows_ssh: bool) -> Iterator[str]:
    program = words[1] if words[0] == "sudo" and len(words) > 1 else words[0]
    if program in _KEYWORDS:
        yield f"`{program}`"
    elif program in LAB_PROGRAMS:
        yield f"`{program}`, a program of the lab"
    elif program == "ssh" and allows_ssh:
        yield from find_script_parts(" ".join(words[words.index("ssh") + 2 :]))
    elif program == "ssh":
        yield "`ssh`"
    yield from (f"`{word}`" for word in words if word in ("&&", "||", "()"))
    piped = [after for word, after in zip(words, [*words[1:], ""], strict=True) if word == "|"]
    if len(piped) > 1 or (piped and piped[0] not in FILTERS):
        yield f"a pipe that does not end in one of {', '.join(FILTERS)}"
