"""`pghalab ask` prints the answer to a question, or to the messages in a log.

An answer's page is its formatted text.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import textwrap
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import Final

from pghalab.commands.course_problems import report_problems
from pghalab.commands.parser import CommandParser
from pghalab.course.answers.pages import Part, format_page, split_page
from pghalab.course.definition import to_local_id
from pghalab.course.models import Answer, Course, Lesson
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.search import CourseSearch, Results, quote_line
from pghalab.course.step_lookup import find_practice_lesson
from pghalab.lab.host.files import UnusableFile, read_stream
from pghalab.lab.types import LabError
from pghalab.out import can_draw, can_read_key, is_terminal, read_key, say, say_error, say_json, say_paged
from pghalab.text import MAX_INPUT_BYTES, MAX_INPUT_CHARACTERS, clean, one_line

MAX_JSON_GUESSES: Final = 3

ALL_QUESTIONS: Final = "`pghalab ask` lists all questions."


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Opens an answer by its name, its title or a known message. For other words, it offers the five closest "
        "questions. Without a question, it reads a log from a pipe, up to a million characters, or else lists all "
        "questions. It does not need a lab.",
        example='pghalab ask "pg_wal fills the disk"',
        exit_statuses={0: "an answer matches", 1: "no answer matches, or the course cannot be used"},
    )
    parser.add_argument(
        "question", nargs="*", metavar="QUESTION", help="a question or a message; - reads standard input"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace) -> int:
    """Print an answer, the closest questions, or all of them; raises LabError if the course cannot be used."""
    text = _read_question(arguments.question)
    # No step runs here, so the lessons need not pass the linter.
    course = parse_course()
    report_problems(course)
    if not arguments.question and not text.strip():
        _list_questions(course, as_json=arguments.json)
        return 0
    with closing(CourseSearch(course, with_lessons=False)) as search:
        results = search.search(text)
    prints_unknown_words = arguments.json or not results.answers
    if results.unknown_words and prints_unknown_words:
        # A lesson may have the words that no answer has.
        with closing(CourseSearch(course)) as search:
            results = search.search(text)
    if results.lesson is not None and not results.is_exact:
        results = replace(results, notes=(_describe_lesson(results.lesson), *results.notes))
    if arguments.json:
        _say_json(course, results.answers[: max(MAX_JSON_GUESSES, len(results.messages))], results)
    elif not results.answers:
        problem = results.notice or "No answer matches this question."
        say_error("\n".join([*results.notes, f"{problem} Try other words. {ALL_QUESTIONS}"]))
    elif results.is_exact:
        _show_exact(course, results)
    elif can_read_key():
        _offer_closest(course, results)
    elif results.has_unknown_error:
        _list_closest(results)
    else:
        _show_closest(course, results)
    return 0 if results.answers else 1


def _describe_lesson(lesson: Lesson) -> str:
    number = lesson.number
    return f"Lesson {number} is “{one_line(lesson.title)}”. To open it, press / in the console and type {number}."


def _read_question(words: Sequence[str]) -> str:
    """Return the arguments, or else standard input; raises LabError if that cannot be read."""
    if words and list(words) != ["-"]:
        return " ".join(words)
    if sys.stdin is None or (not words and sys.stdin.isatty()):
        return ""
    if sys.stdin.isatty():
        say_error("Paste the text, and then press Ctrl+D on an empty line.")
    try:
        text = read_stream(sys.stdin.buffer, MAX_INPUT_BYTES)
        if len(text) > MAX_INPUT_CHARACTERS:
            raise UnusableFile(f"it has more than {MAX_INPUT_CHARACTERS:,} characters")
    except UnusableFile as error:
        fix = "Shorten a log with `tail -n 2000`, or convert it with `iconv -f ENCODING -t UTF-8`."
        raise LabError(f"Cannot read standard input: {error}.", fix=fix) from error
    except OSError as error:
        fix = 'Give the question as an argument: pghalab ask "QUESTION"'
        raise LabError(f"Cannot read standard input: {error.strerror or error}.", fix=fix) from error
    return text


def _list_questions(course: Course, *, as_json: bool) -> None:
    answers = sorted(course.answers, key=lambda answer: to_local_id(answer.id))
    if as_json:
        _say_json(course, answers, Results())
    elif answers:
        say_paged(f"Open one with `pghalab ask NAME`, or ask in your own words.\n\n{_format_questions(answers)}\n")
    else:
        say("This course has no answers.")


def _say_json(course: Course, answers: Sequence[Answer], results: Results) -> None:
    for note in results.notes:
        say_error(note)
    pages = [_to_json(course, answer) for answer in answers]
    say_json({"answers": pages, "unknown_words": results.unknown_words, "exact": results.is_exact}, indent=2)


def _to_json(course: Course, answer: Answer) -> dict[str, object]:
    lesson = find_practice_lesson(course, answer)
    return {"question": answer.question, "text": format_page(course, answer), "lesson": lesson and lesson.number}


def _show_exact(course: Course, results: Results) -> None:
    above = []
    if results.messages:
        first, *others = results.messages
        above.append(f"This answer explains: {quote_line(first.line)}")
        if others:
            questions = _format_questions([message.answer for message in others])
            above.append(f"Your text also has the messages of these answers, the most severe first:\n{questions}")
    _show_page(course, results.answers[0], [*above, *results.notes])


def _offer_closest(course: Course, results: Results) -> None:
    by_key = {str(number): answer for number, answer in enumerate(results.answers, 1)}
    for note in results.notes:
        say(f"{note}\n")
    say("These are the closest questions:\n")
    say("\n".join(_format_row(f"  {key}  ", answer.question) for key, answer in by_key.items()))
    key = read_key(f"\nPress a number to open one, or q to quit. {ALL_QUESTIONS} ", by_key)
    if key is not None:
        say()
        _show_page(course, by_key[key])


def _list_closest(results: Results) -> None:
    """Print the titles of the answers that only share words with the query.

    Their pages are left out, because a page that shares words with an error is usually about another problem.
    """
    heading = "These answers only share words with it. Open one with `pghalab ask NAME`:"
    say("\n\n".join([*results.notes, f"{heading}\n{_format_questions(results.answers)}"]))


def _show_closest(course: Course, results: Results) -> None:
    best, *others = results.answers
    above = ["This is only the closest answer, and may be about another problem.", *results.notes]
    below = [f"See also, with `pghalab ask NAME`:\n{_format_questions(others)}"] if others else []
    _show_page(course, best, above, below)


def _show_page(course: Course, answer: Answer, above: Sequence[str] = (), below: Sequence[str] = ()) -> None:
    """Print an answer's title, the plain paragraphs `above`, the answer's page, and the plain paragraphs `below`."""
    parts = split_page(format_page(course, answer))
    if can_draw():
        # Rich is slow to import, and a pipe does not need it.
        from pghalab.commands.answer_text import to_colours

        title = to_colours(answer, [Part("heading", answer.question)])
        page = to_colours(answer, parts)
    else:
        title = clean(f"**{answer.question}**")
        page = clean("\n\n".join(map(_to_markdown, parts)))
    say_paged("\n\n".join([title, *map(clean, above), page, *map(clean, below)]) + "\n")


def _to_markdown(part: Part) -> str:
    """Return one part of a page, such as a paragraph or a code block, as Markdown for piped output.

    Code is not indented, because the delimiter that ends a here-document must be in the first column.
    """
    return f"```{part.language}\n{part.text}\n```" if part.kind == "code" else part.text


def _format_questions(answers: Sequence[Answer]) -> str:
    names = [one_line(to_local_id(answer.id)) for answer in answers]
    width = max(map(len, names))
    rows = (_format_row(f"  {name:<{width}}  ", answer.question) for name, answer in zip(names, answers, strict=True))
    return "\n".join(rows)


def _format_row(label: str, question: str) -> str:
    """Return a row of a list: `label`, such as the answer's name, and then the question.

    On a terminal, a long question is wrapped with a hanging indent.
    """
    if not is_terminal():
        return label + one_line(question)
    width = max(shutil.get_terminal_size().columns, 2 * len(label))
    return textwrap.fill(one_line(question), width, initial_indent=label, subsequent_indent=" " * len(label))
