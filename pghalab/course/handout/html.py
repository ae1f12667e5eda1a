"""Write a handout as one HTML file, which needs no scripts and no network."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from html import escape
from pathlib import Path

from pghalab.course.handout.document import (
    Block,
    Chapter,
    Choices,
    Inline,
    Listing,
    Section,
    Spoiler,
    Summary,
)
from pghalab.course.steps import EstimateStep, QuestionStep, is_page
from pghalab.markdown import DIAGRAM, to_html, to_plain_text

_STYLE_SHEET = Path(__file__).with_name("handout.css")
_TABLE_RULE = re.compile(r"-\+|\+-")
"""A part of the line below the headings in a table of psql, patronictl or etcdctl."""
_ANSWER_MARK = '<span class="on-paper mark">*</span>'
"""Follows the title of a step whose spoiler is printed after the lesson."""


def to_html_file(
    title: Inline, front: Iterable[Block], chapters: Sequence[Chapter], *, hides_spoilers: bool
) -> Iterator[str]:
    """Yield the parts of the file: the title, the blocks of `front`, the contents and the chapters.

    With `hides_spoilers`, each spoiler is folded on a screen, and is printed after its lesson. Browsers cannot refer to
    page numbers, so a reader finds each place on paper by the number of its lesson or step.
    """
    writer = _Writer(hides_spoilers=hides_spoilers)
    yield write_head("".join(map(to_plain_text, title)))
    yield f"<h1>{_write_line(title)}</h1>\n"
    yield writer.write_blocks(front)
    yield '<h2>Lessons</h2>\n<ul class="contents">\n'
    for chapter in chapters:
        yield f'<li><a href="#{escape(chapter.lesson.id)}">{_write_title(chapter)}</a></li>\n'
    yield "</ul>\n"
    yield from map(writer.write_chapter, chapters)
    yield "</html>\n"


def write_head(title: str) -> str:
    """Return the beginning of an HTML file with the handout's style."""
    return (
        '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{escape(title)}</title>\n<style>\n{_STYLE_SHEET.read_text(encoding='utf-8')}</style>\n"
    )


class _Writer:
    """Writes chapters, with their spoilers either in place or hidden."""

    def __init__(self, *, hides_spoilers: bool) -> None:
        self._hides_spoilers = hides_spoilers

    def write_chapter(self, chapter: Chapter) -> str:
        answers = self._write_answers(chapter) if self._hides_spoilers else ""
        parts = [f'<h2 id="{escape(chapter.lesson.id)}">{_write_title(chapter)}</h2>\n']
        if answers:
            parts.append('<p class="on-paper pointer">Steps with * have their answers at the end of this lesson.</p>\n')
        parts.append(self.write_blocks(chapter.intro))
        parts += map(self._write_section, chapter.sections)
        parts.append("<footer>\n")
        if chapter.summary is not None:
            parts.append(self._write_summary(chapter.summary))
        parts.append(f"<p><small>{_write_line(chapter.credit)}</small></p>\n</footer>\n")
        header = f"Lesson {chapter.number}" if chapter.number else ""
        return _write_pages(f"lesson-{chapter.lesson.number}", header, "".join(parts)) + answers

    def _write_section(self, section: Section) -> str:
        heading = ""
        if is_page(section.step):
            mark = _ANSWER_MARK if self._hides_spoilers and _list_spoilers(section) else ""
            heading = f"<h3>{_write_heading(section)}{mark}</h3>\n"
        notes = f'<div class="notes">\n{self.write_blocks(section.notes)}</div>\n' if section.notes else ""
        start = "<section>"
        if self._hides_spoilers and section.step.kind.exercise:
            start = '<section class="task">'
        elif self._hides_spoilers and isinstance(section.step.kind, QuestionStep | EstimateStep):
            start = '<section class="question">'
        return f"{start}\n{heading}{notes}{self.write_blocks(section.blocks)}</section>\n"

    def write_blocks(self, blocks: Iterable[Block]) -> str:
        return "".join(f"{self._write_block(block)}\n" for block in blocks)

    def _write_block(self, block: Block) -> str:
        match block:
            case Listing():
                return _write_listing(block)
            case Choices():
                items = "".join(f"<li>{_write_line(item)}</li>\n" for item in block.items)
                return f'<ol type="a">\n{items}</ol>'
            case Spoiler():
                return self._write_spoiler(block)
            case _:
                return to_html(block)

    def _write_spoiler(self, spoiler: Spoiler) -> str:
        title = escape(spoiler.title)
        content = self.write_blocks(spoiler.blocks)
        if not self._hides_spoilers:
            return f'<div class="spoiler">\n<p class="label">{title}</p>\n{content}</div>'
        return f'<details class="spoiler"><summary>{title}</summary>\n{content}</details>'

    def _write_summary(self, summary: Summary) -> str:
        parts = [f"<aside>\n<h4>{summary.title}</h4>\n"]
        if summary.rule:
            parts.append(f"<p><strong>{_write_line(summary.rule)}</strong></p>\n")
        figures = "<br>".join(map(_write_line, summary.figures))
        if figures and self._hides_spoilers:
            parts.append(f"<details><summary>{summary.figures_title}</summary><p>{figures}</p></details>\n")
        elif figures:
            parts.append(f"<p><small>{summary.figures_title}</small><br>{figures}</p>\n")
        if summary.manual:
            parts.append(f"<p><small>In the manual</small><br>{to_html(['a', summary.manual, summary.manual])}</p>\n")
        parts.append("</aside>\n")
        return "".join(parts)

    def _write_answers(self, chapter: Chapter) -> str:
        """Return the pages that follow a lesson on paper, with the content of its spoilers; empty if it has none."""
        sections = "".join(
            f"<section>\n<h3>{_write_heading(section)}</h3>\n{self.write_blocks(spoiler.blocks)}</section>\n"
            for section in chapter.sections
            for spoiler in _list_spoilers(section)
        )
        if not sections:
            return ""
        title = f"Answers to lesson {chapter.number}"
        pages = _write_pages(f"answers-{chapter.number}", title, f"<h2>{title}</h2>\n{sections}")
        return f'<div class="on-paper answers">\n{pages}</div>\n'


def _list_spoilers(section: Section) -> list[Spoiler]:
    return [block for block in section.blocks if isinstance(block, Spoiler)]


def _write_pages(name: str, header: str, content: str) -> str:
    """Return content that begins a page on paper, and has a running header. `name` and `header` are not escaped."""
    style = f'<style>@page {name} {{ @top-right {{ content: "{header}" }} }}</style>\n'
    return f'{style}<article style="page: {name}">\n{content}</article>\n'


def _write_listing(listing: Listing) -> str:
    caption = f'<p class="where">{escape(listing.caption)}</p>\n' if listing.caption else ""
    if listing.kind == "map":
        return caption + to_html([DIAGRAM, listing.text])
    text = escape(listing.text)
    if listing.kind == "command":
        return f'{caption}<pre class="command">{text}</pre>'
    if _TABLE_RULE.search(listing.text):
        # A wrapped table cannot be read, so the style sheet fits its font to the widest row.
        columns = max(len(line) for line in listing.text.split("\n") if "|" in line or _TABLE_RULE.search(line))
        return f'{caption}<pre class="table" style="--columns: {columns}">{text}</pre>'
    return f"{caption}<pre>{text}</pre>"


def _write_title(chapter: Chapter) -> str:
    return f"{chapter.number} {_write_line(chapter.title)}".lstrip()


def _write_heading(section: Section) -> str:
    return f'<span class="number">{section.number}</span> {_write_line(section.title)}'


def _write_line(line: Inline) -> str:
    return "".join(map(to_html, line))
