"""Split the Markdown of a lesson into its `##` sections, each with the `yaml step` block that defines its step."""

from __future__ import annotations

import re
from bisect import bisect
from dataclasses import dataclass
from itertools import pairwise

from pghalab.course.yaml_lines import LessonError, ReportError, raise_error

_FENCE = re.compile(r"^ {0,3}(`{3,}|~{3,})(.*)$")
_BLOCK_KEY = re.compile(r"\s*(id|kind)\s*:", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Section:
    """The part of a lesson between two `##` headings."""

    title: str
    line: int
    prose: str
    block: str | None
    block_line: int
    after: str


@dataclass(frozen=True, slots=True)
class _CodeBlock:
    """A fenced code block: the line indexes of its two fences, and the words of its info string."""

    first: int
    last: int
    info: list[str]

    @property
    def defines_step(self) -> bool:
        """Whether it is a `yaml step` block."""
        return self.info in (["yaml", "step"], ["yml", "step"])


def _find_code_blocks(lines: list[str], start: int) -> list[_CodeBlock]:
    """Return all fenced code blocks, and remove the comments outside of them; raises LessonError if one is not closed.

    A comment leaves its lines empty, so that line numbers stay.
    """
    blocks: list[_CodeBlock] = []
    opening = None
    first = start
    open_comment_line = 0
    for index in range(start, len(lines)):
        if opening is None:
            lines[index], is_open = _remove_comments(lines[index], is_open=bool(open_comment_line))
            if not is_open:
                open_comment_line = 0
            elif not open_comment_line:
                open_comment_line = index + 1
        fence = _FENCE.match(lines[index])
        if fence is None:
            continue
        if opening is None:
            opening = fence
            first = index
        elif fence[1].startswith(opening[1]) and not fence[2].strip():
            blocks.append(_CodeBlock(first, index, opening[2].lower().split()))
            opening = None
        elif fence[1].startswith(opening[1]) and _CodeBlock(first, index, opening[2].lower().split()).defines_step:
            raise LessonError(first + 1, f"this block is not closed before the next one, in line {index + 1}")
    if opening is not None:
        raise LessonError(first + 1, "this code fence is not closed")
    if open_comment_line:
        raise LessonError(open_comment_line, "this comment is not closed with `-->`")
    return blocks


def _remove_comments(line: str, *, is_open: bool) -> tuple[str, bool]:
    """Return a line without HTML comments, and whether one continues in the next line. In code, `<!--` is text."""
    kept = ""
    while line:
        if is_open:
            _, end, line = line.partition("-->")
            is_open = not end
            continue
        text, begin, line = line.partition("<!--")
        kept += text
        if begin and kept.count("`") % 2:
            kept += begin
        else:
            is_open = bool(begin)
    return kept, is_open


def split_sections(lines: list[str], start: int, report: ReportError = raise_error) -> tuple[str, list[Section]]:
    """Split the body at `##` headings outside of code blocks, and return the introduction and the sections.

    Raises LessonError if a block or a comment is not closed. Other errors go to the callback `report`; if that does not
    raise, the result may lack a step.
    """
    blocks = _find_code_blocks(lines, start)
    code = {index for block in blocks for index in range(block.first, block.last)}
    titles: dict[int, str] = {}
    for index in range(start, len(lines)):
        if index in code:
            continue
        level, title = _read_heading(lines[index])
        if level == 1 and titles:
            report(LessonError(index + 1, f"begin the heading of a step with `##`: `## {title}`"))
            titles[index] = title
        if level == 2 and not title:
            report(LessonError(index + 1, "this heading has no text"))
        if level == 2:
            titles[index] = title
    heads = list(titles)
    _reject_ignored_steps(lines, start, heads, [block for block in blocks if block.defines_step], report)
    intro = "\n".join(lines[start : heads[0] if heads else len(lines)]).strip()
    bounds = pairwise([*heads, len(lines)])
    sections = [_read_section(lines, titles[head], head, end, blocks) for head, end in bounds]
    return intro, sections


def _read_heading(line: str) -> tuple[int, str]:
    """Return a heading's level and text; level 0 for other lines. A step's heading may lack the space after `##`."""
    text = line.strip()
    title = text.lstrip("#")
    level = len(text) - len(title)
    if line.startswith(("    ", "\t")) or (level != 2 and not title[:1].isspace()):
        return 0, ""
    title = title.strip()
    # `## Title ##` is the same as `## Title`, but `## C#` ends with a word.
    unclosed = title.rstrip("#")
    return level, unclosed.rstrip() if unclosed[-1:].isspace() else title


def _reject_ignored_steps(
    lines: list[str], start: int, heads: list[int], steps: list[_CodeBlock], report: ReportError
) -> None:
    """Report step blocks that would be ignored: without a heading, second in their section, or not fenced as a step."""
    sections = [bisect(heads, step.first) for step in steps]
    for step, section, previous in zip(steps, sections, [0, *sections], strict=False):
        if section == previous:
            fault = "this section has a step already" if section else "this step has no heading"
            report(LessonError(step.first + 1, f"{fault}: begin each step with `## Title`"))
    read = {index for step in steps for index in range(step.first, step.last)}
    for first, last in pairwise([start, *heads, len(lines)]):
        keys = {
            key[1].lower(): index
            for index in range(first, last)
            if index not in read and (key := _BLOCK_KEY.match(lines[index]))
        }
        if len(keys) == 2:
            report(LessonError(min(keys.values()) + 1, "this step is not read: open its block with ```yaml step"))


def _read_section(lines: list[str], title: str, head: int, end: int, blocks: list[_CodeBlock]) -> Section:
    """Return the section between two lines. Its `yaml step` block defines the step."""

    def text(first: int, last: int) -> str:
        return "\n".join(lines[first:last]).strip()

    block = next((block for block in blocks if head < block.first < end and block.defines_step), None)
    if block is None:
        return Section(title, line=head + 1, prose=text(head + 1, end), block=None, block_line=head + 1, after="")
    return Section(
        title,
        line=head + 1,
        prose=text(head + 1, block.first),
        block="\n".join(lines[block.first + 1 : block.last]),
        block_line=block.first + 2,
        after=text(block.last + 1, end),
    )
