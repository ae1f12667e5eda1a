"""Lint `by_heart` in `course.yaml`, the list of commands that users are to memorise.

Once a user has typed such a command, a later step hides it, and asks the user to recall it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from pghalab.course.by_heart import find_recallable_command, list_used_commands
from pghalab.course.command_lines import split_commands
from pghalab.course.definition import FILE_NAME, read_definition, to_local_id
from pghalab.course.models import Course, Lesson, Problem, Step
from pghalab.course.parsing.discovery import LESSONS_FOLDER

_CODE = re.compile(r"`([^`]+)`")


def check_by_heart(course: Course) -> Iterator[Problem]:
    """Yield the `by_heart` commands that no step can ask the user to recall, and steps whose text reveals one.

    Commands that a course inherits from the built-in one are not checked.
    """
    definition = course.definition
    inherited = read_definition(LESSONS_FOLDER / FILE_NAME).by_heart if definition.extends else {}
    own = [listed for listed in definition.by_heart if listed not in inherited]
    asked = {listed for step in course.steps for listed in _list_asked(definition.by_heart, step)}
    for listed in own:
        # The command may be in a lesson that could not be loaded.
        if listed not in asked and not course.problems:
            message = f"`by_heart`: no step of `kind: command` has `{listed}` on a line of its own"
            yield Problem(definition.path, definition.lines.get("by_heart", 1), message)
    for lesson in course.own_lessons:
        for step in lesson.steps:
            for listed in list_used_commands(_list_asked(own, step), _find_code(lesson, step)):
                problem = f"the text of `{to_local_id(step.id)}` prints `{listed}`, which is in `by_heart`"
                yield Problem(lesson.path, step.line, f"{problem}: state only the task")


def _list_asked(by_heart: Collection[str], step: Step) -> list[str]:
    listed = (find_recallable_command(by_heart, step, command) for command in split_commands(step.kind.target.command))
    return list(dict.fromkeys(filter(None, listed)))


def _find_code(lesson: Lesson, step: Step) -> str:
    """Return the code in the text that a step shows before it is done, each piece on a line of its own."""
    intro = lesson.intro if step is lesson.steps[0] else ""
    texts = (intro, step.title, step.prose, *(spec.goal for spec in step.checks))
    return "\n".join(code for text in texts for code in _CODE.findall(text))
