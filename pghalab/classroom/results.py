"""The results of a class on one page, for the customer who has booked it: `results.html` and `results.csv`."""

from __future__ import annotations

import csv
import io
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from html import escape
from itertools import pairwise
from pathlib import Path

from pghalab.classroom import store
from pghalab.classroom.models import Classroom, Participant, ParticipantResult
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.definition import BUILTIN
from pghalab.course.handout.html import write_head
from pghalab.course.journal.attempts import choose_attempts
from pghalab.course.journal.export import JournalExport
from pghalab.course.journal.reader import GivenAnswer, GivenEstimate
from pghalab.course.models import Course, Lesson
from pghalab.course.progress.exercises import count_solved
from pghalab.course.progress.lesson_progress import list_required_commands
from pghalab.course.progress.progress import Progress
from pghalab.course.run import Run
from pghalab.course.steps import QuestionStep
from pghalab.course.templating import LabNames
from pghalab.lab.host.files import unusable_file, write_atomic
from pghalab.markdown import parse_line, to_html
from pghalab.presenter.timetable import BREAK_MINUTES
from pghalab.text import format_count, one_line

MAX_QUESTIONS = 10
"""The most questions on the page."""
_EXERCISES = ("Exercises solved alone", "With hints", "With the solution")
"""The column headings for the three numbers that `_count_exercises` returns."""
_FORMULA = ("=", "+", "-", "@")
"""A spreadsheet evaluates a cell that begins with one of these as a formula, which allows CSV injection."""
_MOVED_SINCE_0_9: Mapping[str | int, str] = {
    27: "faults",
    28: "existing-server",
    29: "major-upgrade",
    31: "data-centres",
    32: "all-servers-lost",
    33: "why-it-failed-over",
    34: "subscribers",
    35: "short-answers",
    36: "first-failure",
    37: "more-servers",
    38: "hanging",
    39: "rewind-fails",
    40: "lag",
    41: "application",
    42: "alone",
}
"""The built-in lessons that had another number in release 0.9.0, by that number."""


def measure_result(participant: Participant, export: JournalExport, progress: Progress) -> ParticipantResult:
    """Return what a participant has done, according to the journal and the progress of their lab."""
    # It does not matter who ran a setup step: pghalab also ends a lesson when it prepares the next one.
    done = {
        step
        for step, attempt in choose_attempts(export.attempts).items()
        if attempt.done and (not attempt.prepares or export.course.step(step).kind.is_setup)
    }
    times: list[float] = []
    for entry in export.entries:
        match entry:
            case Run(prepares=False):
                times += [entry.at, max(entry.at, entry.ended)]
            case GivenAnswer() | GivenEstimate():
                times.append(entry.at)
                if step := export.step(entry.step):
                    done.add(step.id)
    gaps = [later - earlier for earlier, later in pairwise(sorted(times))]
    seconds = sum(gap for gap in gaps if gap < 60 * BREAK_MINUTES)
    lessons = tuple(lesson.id for lesson in export.begun_lessons if _is_done(lesson, done))
    begun = tuple(lesson.id for lesson in export.begun_lessons if lesson.id not in lessons)
    solved = count_solved(progress, export.course.lessons)
    return ParticipantResult(
        number=participant.number,
        name=participant.name,
        lessons=lessons,
        minutes=round(seconds / 60),
        begun=begun,
        alone=solved["alone"],
        with_hints=solved["hints"],
        with_solution=solved["solution"],
    )


def _is_done(lesson: Lesson, done: set[str]) -> bool:
    """Return whether a lesson is done: all its required commands, or all its questions if it has no such commands."""
    commands = {step.id for step in list_required_commands(lesson)}
    questions = {step.id for step in lesson.steps if isinstance(step.kind, QuestionStep)}
    needed = commands or questions
    return bool(needed) and needed <= done


def save_results(classroom: Classroom, course: Course, folder: Path, omitted: Mapping[str, str]) -> None:
    """Save `results.html` and `results.csv` in `folder`, beside the participants' handouts; raises LabError.

    `omitted` has the names of those whose results are unknown, each with the reason.
    """
    empty_results = (ParticipantResult(participant.number, participant.name) for participant in classroom.participants)
    by_key = {result.key: result for result in (*empty_results, *store.load_results())}
    for participant in classroom.participants:
        if participant.name in omitted:
            del by_key[participant.number, participant.name]
    results = [result for _, result in sorted(by_key.items()) if result.name]
    answers = store.load_answers()
    page = "".join(_render_page(classroom, course, results, omitted, answers.answers if answers is not None else ()))
    for name, text in (("results.html", page), ("results.csv", _write_table(course, results, omitted))):
        try:
            write_atomic(folder / name, text)
        except OSError as error:
            raise unusable_file(folder / name, error) from error


def _to_numbers(course: Course, saved: Iterable[str | int]) -> list[int]:
    """Return the current numbers of the lessons in a saved result, in the order in which they are read."""
    has_builtin_lessons = course.definition.id == BUILTIN or course.definition.extends
    moved = _MOVED_SINCE_0_9 if has_builtin_lessons else {}
    names = {moved.get(name, name) for name in saved}
    return [lesson.number for lesson in course.teaching_order if lesson.id in names or lesson.number in names]


def _write_table(course: Course, results: Iterable[ParticipantResult], omitted: Mapping[str, str]) -> str:
    """Return the participants as CSV. It begins with a byte order mark, so that spreadsheets recognise UTF-8."""
    table = io.StringIO()
    writer = csv.writer(table)
    headings = ("Lessons done", "Minutes", "Numbers of the lessons", "Numbers of the lessons begun", *_EXERCISES)
    writer.writerow(("Participant", *headings, "Omitted because"))
    for result in results:
        done = " ".join(map(str, _to_numbers(course, result.lessons)))
        begun = " ".join(map(str, _to_numbers(course, result.begun)))
        figures = (len(result.lessons), result.minutes, done, begun, *_count_exercises(result))
        writer.writerow((_escape_formula(result.name), *figures, ""))
    no_figures = [""] * len(headings)
    for name, reason in omitted.items():
        writer.writerow((_escape_formula(name), *no_figures, reason))
    return f"\ufeff{table.getvalue()}"


def _escape_formula(name: str) -> str:
    cell = one_line(name).strip()
    return f"'{cell}" if cell.startswith(_FORMULA) else cell


def _render_page(
    classroom: Classroom,
    course: Course,
    results: Sequence[ParticipantResult],
    omitted: Mapping[str, str],
    answers: Iterable[AudienceAnswers],
) -> Iterator[str]:
    title = _render_line(course.definition.title)
    day = time.strftime("%Y-%m-%d", time.localtime(classroom.started))
    count = format_count(len(results), "participant")
    if omitted:
        count += ", without those who are omitted below"
    yield write_head(f"Results: {course.definition.title}")
    yield (
        f"<h1>{title}</h1>\n<p>{day}, {count}</p>\n"
        "<table>\n<tr><th>Participant</th><th>Done</th><th>Begun, not done</th><th>Minutes</th>"
        f"<th>{'</th><th>'.join(_EXERCISES)}</th></tr>\n"
    )
    for result in results:
        done = _list_lessons(_to_numbers(course, result.lessons))
        begun = _list_lessons(_to_numbers(course, result.begun))
        cells = escape(one_line(result.name)), done, begun
        figures = map(str, (result.minutes, *_count_exercises(result)))
        yield f"<tr><td>{'</td><td>'.join((*cells, *figures))}</td></tr>\n"
    yield (
        "</table>\n<p><small>A lesson is done if all its steps with a command were typed or run, also with the "
        "solution of an exercise. An exercise is counted only if the console saw how it was solved. The "
        "minutes are those between the first and the last command or answer, without pauses of "
        f"{BREAK_MINUTES} minutes or more.</small></p>\n"
    )
    if omitted:
        yield "<h2>Omitted from these results</h2>\n<ul>\n"
        yield from (f"<li>{escape(one_line(name))}: {escape(reason)}</li>\n" for name, reason in omitted.items())
        yield "</ul>\n"
    if rows := list(_render_questions(course, answers)):
        yield "<h2>Most often wrong at first</h2>\n<table>\n"
        yield "<tr><th>Question</th><th>Wrong</th><th>Right answer</th></tr>\n"
        yield from rows
        yield "</table>\n"
    if numbers := _to_numbers(course, (name for result in results for name in (*result.lessons, *result.begun))):
        yield '<h2>The lessons</h2>\n<ul class="contents">\n'
        yield from (
            f"<li>{lesson.number} {_render_line(lesson.title)}</li>\n"
            for lesson in course.teaching_order
            if lesson.number in numbers
        )
        yield "</ul>\n"
    yield "</html>\n"


def _count_exercises(result: ParticipantResult) -> tuple[int, int, int]:
    return result.alone, result.with_hints, result.with_solution


def _list_lessons(numbers: Sequence[int]) -> str:
    if not numbers:
        return "none"
    noun = "lessons" if len(numbers) > 1 else "lesson"
    return f"{noun} {', '.join(map(str, numbers))}"


def _render_questions(course: Course, answers: Iterable[AudienceAnswers]) -> Iterator[str]:
    """Yield the questions with wrong first answers, those with the largest share first."""
    questions = []
    for tally in answers:
        step = course.find_step(tally.step)
        kind = None if step is None else step.kind
        if isinstance(kind, QuestionStep) and kind.right < len(tally.votes):
            wrong = sum(tally.votes) - tally.votes[kind.right]
            if wrong:
                questions.append((wrong / sum(tally.votes), wrong, sum(tally.votes), kind))
    for _, wrong, votes, kind in sorted(questions, key=lambda question: -question[0])[:MAX_QUESTIONS]:
        right = _render_line(kind.choices[kind.right])
        yield f"<tr><td>{_render_line(kind.text)}</td><td>{wrong} of {votes}</td><td>{right}</td></tr>\n"


def _render_line(text: str) -> str:
    return "".join(map(to_html, parse_line(LabNames().adapt_prose(text))))
