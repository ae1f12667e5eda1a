"""Export a journal as an HTML handout: a summary of the user's results, and then each lesson that they have begun."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.estimates import format_value
from pghalab.course.failures import HEADINGS, LIMITS, describe_unmeasured
from pghalab.course.handout.document import Block, Inline, build_remark, build_table
from pghalab.course.handout.html import to_html_file
from pghalab.course.handout.journal_source import JournalSource
from pghalab.course.handout.walk import build_chapter
from pghalab.course.journal.export import JournalExport, format_time
from pghalab.course.models import Lesson


def to_handout(export: JournalExport, answers: Iterable[AudienceAnswers] = (), name: str = "") -> Iterator[str]:
    """Yield the parts of the HTML file.

    `answers` are the answers of the class to the questions of the course, `name` is the name of the participant.
    """
    source = JournalSource(export, answers)
    included = {lesson.id for lesson in (*export.begun_lessons, *export.read_lessons)}
    lessons = [lesson for lesson in export.course.teaching_order if lesson.id in included]
    front: list[Block] = []
    if name:
        front.append(["p", ["strong", name]])
    front.append(["p", _describe_lab(export)])
    front += _summarize(source, lessons)
    chapters = [build_chapter(source, lesson) for lesson in lessons]
    return to_html_file(source.parse_line(export.course.definition.title), front, chapters, hides_spoilers=False)


def _describe_lab(export: JournalExport) -> str:
    """Return a sentence with the lab's name, the dates of the journal, and the versions of the lab's programs."""
    days = dict.fromkeys(format_time(entry.at, "%Y-%m-%d") for entry in (export.entries[0], export.entries[-1]))
    image = export.versions.image if export.versions is not None else {}
    programs = ", ".join(f"{export.text(name)} {export.text(image[name])}" for name in sorted(image))
    description = f"Lab {export.lab}, {' to '.join(days)}"
    if programs:
        description += f", with {programs}"
    return f"{description}."


def _summarize(source: JournalSource, lessons: Sequence[Lesson]) -> Iterator[Block]:
    """Yield the numbers that the user measured, and each lesson's rule to remember."""
    rows: list[list[Inline]] = []
    for outcome in (outcome for lesson in lessons for outcome in source.list_estimates(lesson)):
        if outcome.measured is not None:
            unit = outcome.question.unit
            estimate = "" if outcome.estimate is None else format_value(outcome.estimate, unit)
            rows.append([source.parse_line(outcome.question.text), [estimate], [format_value(outcome.measured, unit)]])
    if rows:
        yield ["h2", "What you measured"]
        yield build_table(("", "You said", "It was"), rows)
    if failures := [failure for failure in source.list_failures() if failure.is_measured]:
        yield ["h2", "What each failure cost"]
        yield build_table(HEADINGS, [list(map(source.parse_line, failure.format_cells())) for failure in failures])
        yield build_remark(LIMITS)
        if unmeasured := describe_unmeasured(source.list_failures()):
            yield build_remark(unmeasured)
    if rules := [lesson.remember for lesson in lessons if lesson.remember]:
        yield ["h2", "What to remember"]
        yield ["ul", *(["li", *source.parse_line(rule)] for rule in rules)]
