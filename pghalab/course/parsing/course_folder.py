"""Parse the directory of a course: `course.yaml`, the lessons, and the answers.

A course that extends the built-in one is merged with it here.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pghalab.course.answers.commands import ASK
from pghalab.course.definition import (
    BUILTIN,
    FILE_NAME,
    CourseDefinition,
    Route,
    Sheet,
    find_definition,
    read_definition,
)
from pghalab.course.models import FIRST_FAILURE, Course, Lesson, Problem, Step
from pghalab.course.name_suggestions import suggest
from pghalab.course.parsing.answer_file import MAX_ANSWERS, add_answers_to_steps, list_answer_files, load_answer
from pghalab.course.parsing.discovery import LESSONS_FOLDER, find_chosen_course
from pghalab.course.parsing.lesson_file import (
    MAX_LESSONS,
    find_key_line,
    is_lesson_file,
    list_lesson_files,
    load_lesson,
    read_lines,
    read_numbers,
)
from pghalab.course.parsing.references import LessonNumbers
from pghalab.course.step_lookup import find_practice_step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.course.yaml_lines import LessonError, ReportError, raise_error
from pghalab.lab.host.files import UnusableFile

Validator = Callable[[Lesson, CourseDefinition], None]
"""Raises LessonError for a lesson that is to be left out."""
MAX_ERRORS_PER_FILE = 50
_KEYS_FOR_LESSONS = frozenset(
    ("id", "extends", "hide", "parts", "widgets", "diagnoses", "nodes", "node_prefix", "answer_names", "placeholders")
)
"""If one of these keys of `course.yaml` is invalid, no lesson is parsed, because correct ones would show errors."""


def parse_course(folder: Path | None = None, *, validate: Validator | None = None) -> Course:
    """Parse all lessons (`NN-name.md`) of a folder, by default the course that the user has chosen.

    Invalid lessons are left out, and their errors are in `Course.problems`. Raises LabError if there is no such course.
    """
    return _parse_folder(folder or find_chosen_course() or LESSONS_FOLDER, validate)


def parse_draft(folder: Path | None = None) -> Course:
    """Parse a course like `parse_course`, but continue after an error, so that `Course.problems` has all of them.

    A lesson with errors stays in the course as far as it can be read, so this course must not run.
    """
    return _read_folder(folder or find_chosen_course() or LESSONS_FOLDER, None, is_draft=True)


def _collect_errors(path: Path, problems: list[Problem], definition: CourseDefinition | None = None) -> ReportError:
    """Return a function that adds the errors of a file to `problems`, and stops the reading if there are too many."""
    first = len(problems)

    def report(error: LessonError) -> None:
        if len(problems) - first >= MAX_ERRORS_PER_FILE:
            raise LessonError(error.line, f"more than {MAX_ERRORS_PER_FILE} errors; the rest are not listed")
        message = error.message if definition is None else definition.to_author_names(error.message)
        problems.append(Problem(path, error.line, message))

    return report


def _parse_folder(folder: Path, validate: Validator | None) -> Course:
    return _read_folder(folder, validate, is_draft=False)


def _read_folder(folder: Path, validate: Validator | None, *, is_draft: bool) -> Course:
    problems: list[Problem] = []
    path = find_definition(folder) or folder / FILE_NAME
    try:
        definition = read_definition(path, _collect_errors(path, problems) if is_draft else raise_error)
    except (LessonError, OSError, UnusableFile) as error:
        return Course((), (*problems, _to_problem(path, error)))
    if definition.unread_keys & _KEYS_FOR_LESSONS:
        return Course((), tuple(problems))
    try:
        paths = list_lesson_files(folder)
    except OSError as error:
        return Course((), (*problems, _to_problem(folder, error)))
    if len(paths) > MAX_LESSONS or len(list_answer_files(folder)) > MAX_ANSWERS:
        message = f"more than {MAX_LESSONS} lessons or {MAX_ANSWERS} answers; split the course"
        return Course((), (*problems, Problem(folder, 1, message)))
    problems += (Problem(path, 1, "is not read: name lesson files NN-name.md") for path in _find_misnamed(folder))
    # A course that extends the built-in one may only change its title or its routes.
    if not paths and not problems and not definition.extends:
        problems.append(Problem(folder, 1, "no lessons found; name lesson files NN-name.md"))
    is_builtin = definition.id == BUILTIN
    base = _parse_folder(LESSONS_FOLDER, validate) if definition.extends and not is_builtin else Course((), ())
    # An author's file `00-name.md` gets the first free number.
    offset = max(base.numbers.values(), default=-1) + 1
    numbers = {**base.numbers, **{name: number + offset for name, number in read_numbers(paths).items()}}
    lessons = _load_lessons(paths, definition, numbers, problems, validate, is_draft=is_draft)
    if is_builtin:
        # Lesson 0 needs the cluster that later lessons build.
        lessons.sort(key=lambda lesson: lesson.id == FIRST_FAILURE)
        course = Course(tuple(lessons), tuple(problems), definition, numbers=numbers)
        return _load_answers(folder, course, is_draft=is_draft)
    course = _add_to_base(base, lessons, offset, problems, definition)
    kept = (answer for answer in base.answers if not answer.lesson or find_practice_step(course, answer))
    return _load_answers(folder, replace(course, answers=tuple(kept), numbers=numbers), is_draft=is_draft)


def _load_lessons(
    paths: Iterable[Path],
    definition: CourseDefinition,
    numbers: LessonNumbers,
    problems: list[Problem],
    validate: Validator | None,
    *,
    is_draft: bool,
) -> list[Lesson]:
    """Return the valid lessons in these files, and add the errors to `problems`.

    With `is_draft`, lessons with recoverable errors are returned too.
    """
    lessons: list[Lesson] = []
    seen_lessons: dict[str, Path] = {}
    seen_steps: dict[str, str] = {}
    for path in paths:
        report = _collect_errors(path, problems, definition) if is_draft else raise_error
        try:
            lesson = _apply_definition(load_lesson(path, definition.node_prefix, report, numbers), definition, report)
            if validate is not None:
                validate(lesson, definition)
            _reject_duplicate_ids(lesson, seen_lessons, seen_steps, report)
        except (LessonError, OSError, UnusableFile) as error:
            problem = _to_problem(path, error)
            problems.append(replace(problem, message=definition.to_author_names(problem.message)))
            continue
        lessons.append(lesson)
    return lessons


def _load_answers(folder: Path, course: Course, *, is_draft: bool) -> Course:
    """Return the course with the valid answers of its directory, and with the errors of invalid ones in `problems`."""
    answers = list(course.answers)
    problems = list(course.problems)
    for path in list_answer_files(folder):
        report = _collect_errors(path, problems) if is_draft else raise_error
        try:
            if answer := load_answer(path, course, report):
                answers.append(answer)
        except (LessonError, OSError, UnusableFile) as error:
            problems.append(_to_problem(path, error))
    return add_answers_to_steps(replace(course, answers=tuple(answers), problems=tuple(problems)))


def _to_problem(path: Path, error: LessonError | OSError | UnusableFile) -> Problem:
    if isinstance(error, LessonError):
        return Problem(path, error.line, error.message)
    if isinstance(error, OSError):
        return Problem(path, 1, f"cannot be read: {error.strerror or error}")
    if isinstance(cause := error.__cause__, UnicodeDecodeError):
        line = cause.object[: cause.start].count(b"\n") + 1
        return Problem(path, line, f"cannot be used: {error}; save the file as UTF-8")
    return Problem(path, 1, f"cannot be used: {error}")


def _apply_definition(lesson: Lesson, definition: CourseDefinition, report: ReportError) -> Lesson:
    """Return a lesson with the defaults of `course.yaml` for its part (chapter) and its credit (attribution).

    A part or a widget that `course.yaml` does not declare is reported as an error.
    """
    part = lesson.part or next(iter(definition.parts), "")
    if part and part not in definition.parts:
        names = ", ".join(definition.parts)
        problem = (
            f"`part` must be one of {names}; found `{part}`" if names else f"add `{part}` to `parts` in {FILE_NAME}"
        )
        report(LessonError(find_key_line(lesson.path, "part"), problem))
    for step in lesson.steps:
        if step.widget and step.widget not in definition.widgets:
            report(LessonError(step.line, f"add the widget `{step.widget}` to `widgets` in {FILE_NAME}"))
    if part == lesson.part and lesson.credit:
        return lesson
    default_credit = "" if definition.id == BUILTIN else definition.credit
    return replace(lesson, part=part, credit=lesson.credit or default_credit)


def _add_to_base(
    base: Course, lessons: list[Lesson], offset: int, problems: list[Problem], definition: CourseDefinition
) -> Course:
    """Return the course `base` followed by `lessons`, whose ids get the extending course's id as a prefix."""
    kept = _arrange(base.lessons, definition, problems)
    base_ids = {lesson.id for lesson in kept} | {step.id for lesson in kept for step in lesson.steps}
    base_answers = {f"{ASK}{answer.id}" for answer in base.answers if answer.lesson in base_ids}
    own_ids = {lesson.id for lesson in lessons} | {step.id for lesson in lessons for step in lesson.steps}

    def qualify(name: str) -> str:
        return name if name in base_ids and name not in own_ids else definition.qualify(name)

    parts = {definition.qualify(part): title for part, title in definition.parts.items()}
    parts = parts or {definition.qualify(""): definition.title}
    return Course(
        (*kept, *(_qualify_lesson(lesson, definition, qualify, offset) for lesson in lessons)),
        (*base.problems, *problems),
        replace(
            definition,
            parts={**base.definition.parts, **parts},
            routes={**_keep_routes(base.definition.routes, base_ids), **definition.routes},
            by_heart={**base.definition.by_heart, **definition.by_heart},
            answer_names={**base.definition.answer_names, **definition.answer_names},
            sheet=_merge_sheets(base.definition.sheet, definition.sheet, base_ids | base_answers),
            synonyms=(*base.definition.synonyms, *definition.synonyms),
            index={
                **{place: phrases for place, phrases in base.definition.index.items() if place in base_ids},
                **definition.index,
            },
            failures=(
                *(failure for failure in base.definition.failures if failure.measured_by in base_ids),
                *definition.failures,
            ),
            recipes={
                **{name: steps for name, steps in base.definition.recipes.items() if base_ids.issuperset(steps)},
                **definition.recipes,
            },
            questions={
                **{question: place for question, place in base.definition.questions.items() if place in base_ids},
                **definition.questions,
            },
        ),
    )


def _merge_sheets(base: Sheet, own: Sheet, sources: Container[str]) -> Sheet:
    """Merge two cheat sheets by heading. Of the built-in one, only the step ids and `ask NAME` in `sources` remain."""
    kept = {
        heading: {purpose: command for purpose, command in commands.items() if command.partition(":")[0] in sources}
        for heading, commands in base.items()
    }
    return {heading: {**kept.get(heading, {}), **own.get(heading, {})} for heading in (*base, *own)}


def _keep_routes(routes: Mapping[str, Route], lessons: Container[str]) -> dict[str, Route]:
    """Return the built-in routes (named selections of lessons) whose lessons are all in `lessons`.

    Their link to a night (on-call exercise) is removed, because an extending course does not inherit the built-in
    nights.
    """
    complete = {name: route for name, route in routes.items() if all(lesson in lessons for lesson in route.lessons)}
    return {
        name: replace(route, night="", then=route.then if route.then in lessons else "")
        for name, route in complete.items()
    }


def _arrange(lessons: Sequence[Lesson], definition: CourseDefinition, problems: list[Problem]) -> list[Lesson]:
    """Return the built-in lessons in the order of a course, without those that it hides."""

    def report(key: str, message: str) -> None:
        problems.append(Problem(definition.path, definition.lines.get(key, 1), message))

    by_id = {lesson.id: lesson for lesson in lessons}
    for key, names in (("hide", definition.hide), ("order", definition.order)):
        for name in names:
            if name not in by_id:
                report(key, f"`{key}`: there is no built-in lesson `{name}`{suggest(name, by_id)}")
    order = dict.fromkeys([*definition.order, *by_id])
    arranged = [by_id[name] for name in order if name in by_id and name not in definition.hide]
    before: set[str] = set()
    for lesson in arranged:
        for need in lesson.needs:
            if need in definition.hide:
                report("hide", f"`hide`: the lesson `{lesson.id}` needs `{need}`, so hide both or none")
            elif need not in before:
                report("order", f"`order`: the lesson `{need}` must come before `{lesson.id}`")
        before.add(lesson.id)
    return arranged


def _qualify_lesson(lesson: Lesson, definition: CourseDefinition, qualify: Callable[[str], str], offset: int) -> Lesson:
    """Return a lesson with `offset` added to its number, and with the course's id as a prefix of its ids.

    That applies to the ids of the lesson and its steps, and to the ids that they refer to, as in `needs`.
    """

    def qualify_all(names: Iterable[str]) -> tuple[str, ...]:
        return tuple(map(qualify, names))

    def qualify_step(step: Step) -> Step:
        kind = step.kind
        if isinstance(kind, EstimateStep):
            kind = replace(kind, measured_by=qualify(kind.measured_by))
        elif isinstance(kind, QuestionStep) and kind.answered_by:
            kind = replace(kind, answered_by=qualify(kind.answered_by))
        return replace(
            step,
            id=qualify(step.id),
            kind=kind,
            aliases=tuple(map(definition.qualify, step.aliases)),
            needs=qualify_all(step.needs),
            needed_until=qualify(step.needed_until) if step.needed_until else "",
        )

    return replace(
        lesson,
        id=qualify(lesson.id),
        number=lesson.number + offset,
        part=definition.qualify(lesson.part),
        needs=qualify_all(lesson.needs),
        steps=tuple(map(qualify_step, lesson.steps)),
        end=qualify(lesson.end) if lesson.end else "",
    )


def _find_misnamed(folder: Path) -> Iterator[Path]:
    """Yield the files that start with front matter, but are not named `NN-name.md`."""
    for path in sorted(folder.iterdir()):
        if path.suffix.lower() in (".md", ".markdown", ".txt") and not is_lesson_file(path):
            with suppress(OSError, UnusableFile):
                if read_lines(path)[:1] == ["---"]:
                    yield path


def _reject_duplicate_ids(lesson: Lesson, lessons: dict[str, Path], steps: dict[str, str], report: ReportError) -> None:
    """Report each id that is already in use, and add the lesson's ids to `lessons` and `steps`.

    `lessons` has the path of each earlier lesson, and `steps` the file and line of each earlier step.
    """
    if lesson.id in lessons:
        report(LessonError(1, f"the lesson id `{lesson.id}` is already used in {lessons[lesson.id].name}"))
    places: dict[str, str] = {}
    for step in lesson.steps:
        if "id" in step.unread_keys:
            continue
        if where := places.get(step.id) or steps.get(step.id):
            report(LessonError(step.line_of("id"), f"the step id `{step.id}` is already used in {where}"))
            continue
        places[step.id] = f"{lesson.path.name}, line {step.line_of('id')}"
    lessons[lesson.id] = lesson.path
    steps.update(places)
