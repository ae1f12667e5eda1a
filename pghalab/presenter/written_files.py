"""Find the file that a step writes with `cat > PATH <<END`, and the lines that are new in it."""

from __future__ import annotations

import re
from dataclasses import dataclass
from difflib import SequenceMatcher

from pghalab.course.models import Course, Step

_WRITES_FILE = re.compile(
    r"""^(?P<opening>[^#\n]*\bcat > *(?P<path>\S+) +<< ?(?P<quote>['"]?)(?P<delimiter>\w+)(?P=quote).*)\n"""
    r"(?P<text>(?s:.+?))\n(?P=delimiter)$",
    re.MULTILINE,
)


@dataclass(frozen=True, slots=True)
class WrittenFile:
    """A step's script, divided at the first file that it writes."""

    before: str
    """The commands before the file."""
    opening: str
    """The line with `cat`."""
    path: str
    lines: tuple[str, ...]
    delimiter: str
    after: str
    """The commands after the file."""


def find_written_file(script: str) -> WrittenFile | None:
    """Return the first file that a script writes from a here-document; None if it writes none."""
    match = _WRITES_FILE.search(script)
    if match is None:
        return None
    return WrittenFile(
        before=script[: match.start()].strip(),
        opening=match["opening"],
        path=match["path"],
        lines=tuple(match["text"].split("\n")),
        delimiter=match["delimiter"],
        after=script[match.end() :].strip(),
    )


def writes_file(step: Step) -> bool:
    """Return whether the audience sees a file that a step writes. They do not see the script of a setup step."""
    return not step.kind.is_setup and find_written_file(step.kind.target.command) is not None


def find_new_lines(course: Course, step: Step) -> frozenset[int]:
    """Return the indexes of the lines that the course's previous version of a step's file, on the same node, lacks.

    A first version has no new lines, because marking all of them would point at nothing.
    """
    target = step.kind.target
    file = find_written_file(target.command)
    if file is None:
        return frozenset()
    for earlier in reversed(course.steps[: course.steps.index(step)]):
        if earlier.kind.target.node != target.node:
            continue
        previous = find_written_file(earlier.kind.target.command)
        if previous is not None and previous.path == file.path:
            blocks = SequenceMatcher(None, previous.lines, file.lines, autojunk=False).get_matching_blocks()
            kept = {index for block in blocks for index in range(block.b, block.b + block.size)}
            return frozenset(range(len(file.lines))).difference(kept)
    return frozenset()
