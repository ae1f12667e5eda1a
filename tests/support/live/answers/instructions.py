"""What a page tells its reader about each block: where to run it, as whom, and what it must print.

All of it comes from the sentence before the block, so the tests know nothing that the reader does not.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from pghalab.course.answers.pages import split_page
from pghalab.course.parsing.builtin_answer_lint import ONLY_IF, split_sections

PLACE = re.compile(
    r"\bon (`[A-Z_]+`(?: and `[A-Z_]+`)?|the (?:old )?leader|the replica|each replica|(?:any|that|each) server"
    r"|(?:any|another|each) etcd member|the backup machine|the application's machine|your computer)|\b(there)\b",
    re.IGNORECASE,
)
_TEXTS = r"`[^`]+`(?: or `[^`]+`)*"
_TERM = re.compile(
    rf"(?P<word>each replica as |not? |at least (?:two|three) lines with )?(?:`(?P<row>[^`]+)` as )?(?P<texts>{_TEXTS})"
)
REPLICAS = 2
SHARED_PAGE = "planned-work"
_SHARED_CHECKS = re.compile(rf"checks? 1(?: (?:and|to) (\d))? of `pghalab ask {SHARED_PAGE}`")


@dataclass(frozen=True)
class Instruction:
    heading: str
    place: str
    user: str
    commands: str
    expectation: str
    """The words after “must print” or “must show”; empty without them."""
    may_take_time: bool
    condition: str
    """The words after “If it printed”, about the block before; empty without them."""


def read_instructions(markdown):
    """Return the instructions of a page in order."""
    instructions = []
    place = ""
    for heading, parts in split_sections(split_page(markdown)).items():
        for before, part in zip([None, *parts], parts, strict=False):
            if part.language != "sh":
                continue
            assert before and before.text.endswith(":"), f"no sentence introduces {part.text}"
            paragraph = " ".join(before.text.split("\n\n")[-1].split())
            sentence = paragraph.rpartition(". ")[2]
            named = PLACE.search(sentence)
            assert named, f"this sentence names no machine: {sentence}"
            place = named[1] or place
            expectation = re.search(r"must (?:print|show) (.*):", sentence)
            condition = re.match(f"If it printed ({_TEXTS})", sentence)
            instruction = Instruction(
                heading=heading,
                place=place,
                user="root" if "as root" in sentence.lower() else "postgres",
                commands=part.text,
                expectation=expectation[1] if expectation else "",
                may_take_time=bool(re.search(r"\b(?:within|when)\b", sentence, re.IGNORECASE)),
                condition=condition[1] if condition else "",
            )
            instructions.append(instruction)
    return instructions


def count_shared_checks(markdown):
    """Return how many checks of the shared page a procedure demands before its first command."""
    introduction = " ".join(markdown.partition("```")[0].split())
    demand = _SHARED_CHECKS.search(introduction)
    return int(demand[1] or 1) if demand else 0


def read_shared_checks(markdown, shared_markdown):
    """Return the instructions of the shared page that a procedure demands, as part of its own checks."""
    headings = tuple(f"{number}. " for number in range(1, count_shared_checks(markdown) + 1))
    instructions = read_instructions(shared_markdown)
    return [replace(one, heading=ONLY_IF) for one in instructions if one.heading.startswith(headings)]


def is_as_expected(expectation, printed, replicas=REPLICAS):
    """Return whether one machine's output is what the page promises."""
    lines = printed.splitlines()
    if expectation == "nothing":
        return not lines
    if expectation == "the same":
        # Only the outputs of all machines together decide that.
        return True
    if not lines or ("only one line" in expectation and len(lines) != 1):
        return False
    return all(_has_term(term, lines, replicas) for term in _TERM.finditer(expectation))


def _has_term(term, lines, replicas):
    texts = re.findall(r"`([^`]+)`", term["texts"])
    rows = [line for line in lines if not term["row"] or _has_text(line, term["row"])]
    matching = [line for line in rows if any(_has_text(line, text) for text in texts)]
    match term["word"]:
        case "each replica as ":
            return len(matching) == replicas
        case "at least two lines with ":
            return len(matching) >= 2
        case "at least three lines with ":
            return len(matching) >= 3
        case "no " | "not ":
            return not matching
        case _:
            return bool(matching)


def _has_text(line, text):
    start = r"(?<!\w)" if text[0].isalnum() else ""
    end = r"(?!\w)" if text[-1].isalnum() else ""
    return bool(re.search(start + re.escape(text) + end, line))
