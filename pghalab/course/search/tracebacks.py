"""Reduce the Python tracebacks in a log to their errors."""

from __future__ import annotations

import re
from typing import Final

_HEADING: Final = re.compile(
    r"Traceback \(most recent call last\)|During handling of the above exception|The above exception was the direct"
)
_FRAME: Final = re.compile(r'  File "[^"]*", line \d')
_EXCEPTION: Final = re.compile(r"(?:^|\]: )[\w.]*(?:Error|Exception)(?::|$)")
_CLASS_NAME: Final = re.compile(r"(?:\w+\.)*[A-Z][a-z]\w*(?:: |$)")


def reduce_tracebacks(text: str) -> tuple[list[str], list[str]]:
    """Return two lists: the log's lines without the call stacks, and the exception line of each traceback.

    journald may put a prefix before each line, and `tail` may have cut off the beginning. A traceback without its
    end stays as it is.
    """
    lines: list[str] = []
    errors: list[str] = []
    stack: list[str] = []
    column = 0
    for line in filter(str.strip, text.splitlines()):
        if start := _HEADING.search(line) or _FRAME.search(line):
            column = start.start()
            stack.append(line)
        elif _EXCEPTION.search(line) or (stack and _CLASS_NAME.match(line, column)):
            errors.append(line.strip())
            lines.append(line)
            stack = []
        elif stack and not line[column : column + 1].strip():
            stack.append(line)
        else:
            lines.append(line)
    return [*lines, *stack], errors
