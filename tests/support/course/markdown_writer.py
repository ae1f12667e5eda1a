"""Write a handout's chapters as Markdown for a code host. Every text is escaped, so that it stays text."""

import re
import textwrap

from pghalab.course.handout.document import Choices, Listing, Spoiler, get_letter
from pghalab.markdown import DIAGRAM

INLINE_TAGS = {"strong": "**", "em": "*", "s": "~~"}
MARKUP = re.compile(r"[\\`*\[\]<>~$]|&(?=#?\w+;)|(?<![^\W_])_|_(?![^\W_])|(?<!\w):(?=[\w+-]+:)")
"""The characters that a code host may read as markup, including its formulas and emoji."""
LINE_START = re.compile(r"^(\d*)((?<!\d)[#+=-]|(?<=\d)[.)])", re.MULTILINE)
"""The mark of a heading or a list at the start of a line."""


def write_steps(chapter):
    """Return the steps and the conclusion of a chapter."""
    parts = list(map(write_section, chapter.sections))
    if chapter.summary is not None:
        parts.append(write_summary(chapter.summary))
    return join_blocks(parts)


def write_section(section):
    heading = write_heading(2, [f"{section.number} ", *section.title]) if section.number else ""
    return join_blocks([heading, write_blocks(section.blocks)])


def write_summary(summary):
    parts = [f"## {summary.title}"]
    if summary.rule:
        parts.append(write_block(["blockquote", ["p", *summary.rule]]))
    if summary.figures:
        figures = ["ul", *(["li", ["p", *figure]] for figure in summary.figures)]
        parts.append(write_block(Spoiler(summary.figures_title, [figures])))
    if summary.manual:
        parts.append(write_block(["p", "In the manual: ", ["a", summary.manual, summary.manual]]))
    return join_blocks(parts)


def write_heading(level, line):
    # A heading has one line, and `#` at its end would be dropped.
    text = write_line(line).replace("<br>", " ").replace(" #", r" \#")
    return f"{'#' * level} {text}"


def write_blocks(blocks):
    return join_blocks(map(write_block, blocks))


def join_blocks(texts):
    return "\n\n".join(text for text in texts if text)


def write_block(block):
    match block:
        case Listing(kind, text, caption):
            fence = write_fence("sh" if kind == "command" else "text", text)
            return join_blocks([write_block(["p", f"{caption}:"]) if caption else "", fence])
        case Choices(items):
            return write_block(["ul", *(["li", f"{get_letter(at)}) ", *item] for at, item in enumerate(items))])
        case Spoiler(title, blocks):
            return f"<details>\n<summary>{title}</summary>\n\n{write_blocks(blocks)}\n\n</details>"
        case ["pre", language, text]:
            return write_fence(language if language.isalnum() else "", text)
        case [tag, text] if tag == DIAGRAM:
            return write_fence("text", text)
        case ["ul", *items]:
            return "\n".join(write_item("- ", item) for item in items)
        case ["ol", first, *items]:
            return "\n".join(write_item(f"{number}. ", item) for number, item in enumerate(items, int(first)))
        case ["blockquote", *blocks]:
            return "\n".join(f"> {line}".rstrip() for line in write_blocks(blocks).split("\n"))
        case ["table", *parts]:
            return write_table([row[1:] for part in parts for row in part[1:]])
        case ["h4", *line]:
            return write_heading(3, line)
        case ["hr"]:
            return "---"
        case ["p", *line]:
            return LINE_START.sub(r"\1\\\2", write_line(line).strip())
        case _:
            raise ValueError(f"unknown block: {block}")


def write_item(marker, item):
    _, *children = item
    is_line = any(isinstance(child, str) for child in children)
    text = write_block(["p", *children]) if is_line else write_blocks(children)
    return marker + textwrap.indent(text, " " * len(marker))[len(marker) :]


def write_fence(language, text):
    fence = "`" * max(3, count_backticks(text) + 1)
    return f"{fence}{language}\n{text}\n{fence}"


def count_backticks(text):
    """Return the length of the longest run of backticks."""
    return max(map(len, re.findall("`+", text)), default=0)


def write_table(rows):
    # A table is divided into cells before anything else is parsed, also code. That removes one backslash.
    lines = [" | ".join(write_line(cell[1:]).replace("|", r"\|") for cell in row) for row in rows]
    lines.insert(1, " | ".join("---" for _ in rows[0]))
    return "\n".join(f"| {line} |" for line in lines)


def write_line(line):
    return "".join(map(write_inline, line))


def write_inline(part):
    match part:
        case str():
            return MARKUP.sub(r"\\\g<0>", part.replace("\n", " "))
        case ["code", text]:
            ticks = "`" * (count_backticks(text) + 1)
            space = " " if "`" in text else ""
            return f"{ticks}{space}{text}{space}{ticks}"
        case ["a", url, *text]:
            target = re.sub(r"[<>\s]", lambda match: f"%{ord(match[0]):02X}", url)
            return f"<{target}>" if text == [url] else f"[{write_line(text)}](<{target}>)"
        case ["br"]:
            return "<br>"
        case ["small", *children]:
            return f"*{write_line(children)}*"
        case [tag, *children]:
            return f"{INLINE_TAGS[tag]}{write_line(children)}{INLINE_TAGS[tag]}"
