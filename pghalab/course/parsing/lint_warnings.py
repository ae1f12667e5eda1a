"""Find probable mistakes in lessons. They are warnings, because a correct lesson can have them too."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from pghalab.course.definition import to_local_id
from pghalab.course.diagnostics import MISTAKES
from pghalab.course.models import Course, Lesson, Problem, Step
from pghalab.course.name_suggestions import suggest
from pghalab.course.parsing.lint import find_misspelt_placeholders
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.course.templating import PLACEHOLDERS
from pghalab.markdown import create_parser

_LIKE_PLACEHOLDER = re.compile(r"\{\{\s*([A-Za-z_][\w-]*)\s*\}\}")
"""Matches `{{name}}`, also with a name that no placeholder can have, such as `Leader` or `replica-2`."""


def find_warnings(course: Course) -> list[Problem]:
    """Return the warnings about a course's own lessons. Lessons inherited from another course are not checked."""
    warnings = []
    for lesson in course.own_lessons:
        for line, message in (
            *_check_placeholders(lesson, course),
            *_check_diagnoses(lesson, course),
            *_check_recordings(lesson),
            *_check_images(lesson),
        ):
            warnings.append(Problem(lesson.path, line, f"warning: {message}"))
    return warnings


def _check_diagnoses(lesson: Lesson, course: Course) -> Iterator[tuple[int, str]]:
    """Yield a warning for each unknown diagnosis. The lesson still runs, because another release may have had it."""
    known = sorted([*MISTAKES, *course.definition.diagnoses])
    named = [(1, name) for name in lesson.causes or ()]
    named += [(step.line_of("diagnoses"), name) for step in lesson.steps for name in step.diagnoses]
    for line, name in named:
        if name not in known:
            yield line, f"the unknown diagnosis `{name}` is ignored{suggest(name, known)}"


def _check_recordings(lesson: Lesson) -> Iterator[tuple[int, str]]:
    for step in lesson.steps:
        # A missing `expect` is an error.
        if step.is_unrecorded and step.expect:
            fix = f"run `pghalab course try {to_local_id(lesson.id)}`"
            yield step.line_of("expect"), f"the output of `{to_local_id(step.id)}` is not recorded yet: {fix}"


def _check_images(lesson: Lesson) -> Iterator[tuple[int, str]]:
    texts = [(1, lesson.intro)]
    texts += [(step.line_of(key), text) for step in lesson.steps for key, text in _list_texts(step)]
    for line, text in texts:
        blocks = create_parser().parse(text) if "![" in text else []
        for token in (child for block in blocks for child in block.children or ()):
            if token.type == "image":
                yield line, f"the image `{token.attrs['src']}` is not shown: remove it, or draw a `diagram` block"


def _check_placeholders(lesson: Lesson, course: Course) -> Iterator[tuple[int, str]]:
    """Yield a warning for each `{{name}}` placeholder that pghalab would not replace.

    This is not an error, because the braces may be meant for a program such as Ansible.
    """
    if "keeps" in lesson.unread_step_keys:
        return
    # A text can name a value before it is known, but a command cannot.
    in_texts = {*PLACEHOLDERS, *course.capturing_steps}
    earlier = course.steps[: course.steps.index(lesson.steps[0])]
    in_commands = {*PLACEHOLDERS, *(name for step in earlier for name in step.keeps)}
    offered = list(PLACEHOLDERS)
    for word in _list_unknown(lesson.intro, in_texts):
        yield 1, _describe_unknown(word, offered)
    for step in lesson.steps:
        errors = {word for _, word, _ in find_misspelt_placeholders(step, [*offered, *step.keeps])}
        target = step.kind.target
        for key, text in (("node", target.node), ("command", target.command)):
            for word in _list_unknown(text, in_commands | errors):
                if keeper := course.capturing_steps.get(word):
                    message = f"`{{{{{word}}}}}` has no value until the step `{to_local_id(keeper.id)}` has run"
                    yield step.line_of(key), message
                else:
                    yield step.line_of(key), _describe_unknown(word, offered)
        in_commands.update(step.keeps)
        offered += step.keeps
        for key, text in _list_texts(step):
            for word in _list_unknown(text, in_texts | errors):
                yield step.line_of(key), _describe_unknown(word, offered)


def _list_texts(step: Step) -> Iterator[tuple[str, str]]:
    """Yield the texts of a step that the user reads, each with its key in the lesson file, such as `hints`."""
    yield "prose", "\n".join((step.title, step.prose, step.after))
    yield "notes", step.notes
    yield "hints", "\n".join(step.hints)
    if isinstance(step.kind, QuestionStep):
        yield "question", "\n".join((step.kind.text, *step.kind.choices, *step.kind.explain))
    elif isinstance(step.kind, EstimateStep):
        yield "estimate", "\n".join((step.kind.text, step.kind.explain))


def _list_unknown(text: str, known_names: Collection[str]) -> list[str]:
    return [word for word in dict.fromkeys(_LIKE_PLACEHOLDER.findall(text)) if word not in known_names]


def _describe_unknown(word: str, known_names: Collection[str]) -> str:
    names = ", ".join(f"`{{{{{name}}}}}`" for name in known_names)
    return f"unknown placeholder `{{{{{word}}}}}`, which is not replaced; known are {names}"
