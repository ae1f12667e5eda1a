"""Lint pghalab's built-in answers, whose commands readers run on their real clusters.

An answer must either be read-only, or be a procedure with fixed sections, the first of which verifies that the
procedure applies to the reader's cluster.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from pghalab.course.answers.pages import Part, list_commands, split_page
from pghalab.course.answers.read_only import is_read_only, list_program_calls
from pghalab.course.models import Answer, Course
from pghalab.course.parsing.answer_file import REFERENCE

ONLY_IF: Final = "Only if"
COST: Final = "What it costs"
SAVE_FIRST: Final = "Save first"
CHANGE: Final = "The change"
RESULT: Final = "Did it work?"
AFTERWARDS: Final = "Afterwards"
SECTIONS: Final = (ONLY_IF, COST, SAVE_FIRST, CHANGE, RESULT)
"""The headings of a procedure. `AFTERWARDS` may follow them."""
MAX_PROCEDURES: Final = 20
MAX_CODE_COLUMNS: Final = 74
"""A longer line would be wrapped in a console of 80 columns."""
RESUME: Final = "patronictl resume"
"""The only command with an effect that prose may name: it ends an outage, and fails if the cluster is not paused."""
_PROGRAM: Final = re.compile(
    r"(?:apt|apt-mark|cp|curl|etcdctl|journalctl|kill|killall|mv|patronictl|pg_ctl|pg_dump|pgbackrest|psql|rm|sed|sudo"
    r"|systemctl) "
)
_CAPITALS: Final = re.compile(r"(?<![\w$-])[A-Z][A-Z_]{3,}\d?\b(?!=)")
_LITERALS: Final = ("FATAL", "IDENTIFY_SYSTEM")
"""Words in capitals that the reader does not replace."""
_SKIPS_CONFIRMATION: Final = ("--force", "--yes", "-y")
_DESTROYS_FILES: Final = re.compile(r"(?:rm|tee|install|truncate|dd)\b|sed .*(?:-i|--in-place)\b")

AnswerProblem = tuple[str, str]
"""A lint problem: the text in the answer by which its line is found, and the message."""


def check_builtin_answer(course: Course, answer: Answer) -> Iterator[AnswerProblem]:
    """Yield the problems of a built-in answer."""
    parts = split_page(answer.text)
    if reference := REFERENCE.search(answer.source):
        yield reference[0].strip(), "a lesson's command is not proven on the reader's cluster: write the page's own"
    yield from _check_prose(course, parts)
    yield from _check_warnings(parts)
    for block in list_commands(answer):
        yield from _check_block(answer, block)
    if answer.is_procedure:
        yield from _check_procedure(parts)
    else:
        yield from _check_read_only(parts, "only a page with `kind: procedure` may change anything")


def split_sections(parts: Sequence[Part]) -> dict[str, list[Part]]:
    """Return the parts of an answer by heading. Those before the first heading have an empty key."""
    sections: dict[str, list[Part]] = {"": []}
    heading = ""
    for part in parts:
        if part.kind == "heading":
            heading = part.text.lstrip("# ")
            sections[heading] = []
        else:
            sections[heading].append(part)
    return sections


def list_inline_commands(parts: Sequence[Part]) -> list[str]:
    """Return the commands that an answer has as inline code, in sentences and tables."""
    return [span for span in _list_code_spans(parts) if _PROGRAM.match(span)]


def _list_code_spans(parts: Sequence[Part]) -> list[str]:
    texts = (part.text for part in parts if part.kind != "code")
    return [" ".join(span.split()) for text in texts for span in re.findall(r"`([^`]+)`", text)]


def _check_prose(course: Course, parts: Sequence[Part]) -> Iterator[AnswerProblem]:
    for command in list_inline_commands(parts):
        if command != RESUME and not is_read_only(command):
            yield command, f"`{command}` is not known to only read: a change belongs in a block of a procedure"
    for span in _list_code_spans(parts):
        name = span.removeprefix("pghalab ask ")
        if name != span and course.find_answer(name) is None:
            yield span, f"the course has no answer `{name}`"


def _check_warnings(parts: Sequence[Part]) -> Iterator[AnswerProblem]:
    blocks = [number for number, part in enumerate(parts) if part.language == "sh"]
    if not blocks:
        return
    for part in parts[blocks[-1] :]:
        if part.kind == "warning":
            yield part.text, "a warning must come before the commands that it is about"


def _check_block(answer: Answer, block: str) -> Iterator[AnswerProblem]:
    for name in dict.fromkeys(_CAPITALS.findall(block)):
        if name not in answer.placeholders and name not in _LITERALS:
            yield name, f"declare `{name}` under `placeholders` in course.yaml"
    for variable in re.finditer(r"\$\{?([A-Za-z_]\w*)", block):
        if not re.search(rf"\b{variable[1]}=", block[: variable.start()]):
            yield variable[0], f"the block does not set the variable `{variable[1]}`"
    for line in block.splitlines():
        if len(line) > MAX_CODE_COLUMNS:
            yield line, f"a line of a command may have {MAX_CODE_COLUMNS} characters"


def _check_read_only(parts: Sequence[Part], reason: str) -> Iterator[AnswerProblem]:
    for part in parts:
        if part.kind == "code" and part.language not in ("yaml", "text") and not is_read_only(part.text):
            yield part.text, f"`{part.text.splitlines()[0]}` is not known to only read: {reason}"


def _check_procedure(parts: Sequence[Part]) -> Iterator[AnswerProblem]:
    sections = split_sections(parts)
    if tuple(sections) not in (("", *SECTIONS), ("", *SECTIONS, AFTERWARDS)):
        yield "##", f"a procedure needs these headings, in this order: {', '.join(SECTIONS)}"
        return
    for heading in (ONLY_IF, CHANGE, RESULT):
        if not any(part.language == "sh" for part in sections[heading]):
            yield heading, f"`{heading}` needs a command"
    for heading in (COST, SAVE_FIRST):
        if not sections[heading]:
            yield heading, f"`{heading}` needs a text"
    if not any("Otherwise" in part.text for part in sections[ONLY_IF]):
        yield ONLY_IF, f"`{ONLY_IF}` needs a sentence with “Otherwise”, which says where to go"
    for heading in ("", ONLY_IF, COST, RESULT):
        yield from _check_read_only(sections[heading], f"a change belongs under `{CHANGE}`")
    for part in parts:
        if part.language == "sh":
            yield from _check_change(part.text)


def _check_change(block: str) -> Iterator[AnswerProblem]:
    # Without `-p`, mkdir fails for a directory that exists. So a file below it is new.
    new_directory = re.search(r"mkdir -m \d+ (\w+) &&", block)
    for words in list_program_calls(block):
        if option := next((word for word in words if word in _SKIPS_CONFIRMATION), None):
            yield option, f"`{option}` skips the program's own confirmation"
        targets = [words[number + 1] for number, word in enumerate(words[:-1]) if word.startswith(">")]
        if words[0] in ("cp", "mv"):
            targets.append(words[-1])
        is_new = all(new_directory and target.startswith(f"{new_directory[1]}/") for target in targets)
        if not is_new or _DESTROYS_FILES.match(" ".join(words)):
            yield words[0], f"`{words[0]}` can overwrite a file: write only below `mkdir -m 700 DIRECTORY &&`"
