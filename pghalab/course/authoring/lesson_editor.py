"""Write an expected output into a lesson file, and change nothing else in it.

The expected output is the key `expect` in the step's YAML block.
"""

from __future__ import annotations

from pathlib import Path

from pghalab.course.parsing.lesson_file import read_lines, read_step_block
from pghalab.course.parsing.lesson_sections import split_sections
from pghalab.course.yaml_lines import LocatedMapping
from pghalab.lab.types import LabError

_KEYS_AFTER_EXPECT = ("match", "guard", "checks", "no_check", "hints")
"""The keys before which a new `expect` is inserted."""


def write_expected_output(path: Path, step_id: str, output: str) -> None:
    """Write the expected output of a step, given its id in the file.

    Comments, the other keys, a byte order mark and the line ends stay. Raises LabError, OSError, UnusableFile.
    """
    block, end = _find_block(path, step_id)
    lines = path.read_bytes().decode().splitlines(keepends=True)
    first, last = _find_expect_lines(block, end)
    while last > first and not lines[last - 2].strip():
        last -= 1
    key_line = lines[block.line("id") - 1]
    indentation = key_line[: len(key_line) - len(key_line.lstrip())]
    newline = "\r\n" if lines[0].endswith("\r\n") else "\n"
    written = ["expect: |2", *(f"  {line}".rstrip() for line in output.split("\n"))]
    lines[first - 1 : last - 1] = [f"{indentation}{line}".rstrip() + newline for line in written]
    path.write_bytes("".join(lines).encode())


def _find_block(path: Path, step_id: str) -> tuple[LocatedMapping, int]:
    """Return the block of a step, and the line after it; raises LabError."""
    lines = read_lines(path)
    for section in split_sections(lines, 0)[1]:
        if section.block is not None:
            block = read_step_block(section)
            if block.data.get("id") == step_id:
                return block, section.block_line + section.block.count("\n") + 1
    raise LabError(f"{path} has no step `{step_id}` any more.")


def _find_expect_lines(block: LocatedMapping, end: int) -> tuple[int, int]:
    """Return the first line of `expect` and the line after it. Without that key, both are the line to insert it at."""
    if "expect" in block.data:
        return block.line("expect"), block.ends["expect"]
    following = [block.line(key) for key in _KEYS_AFTER_EXPECT if key in block.data]
    line = min(following, default=end)
    return line, line
