"""Decide what an exercise hides from the learner, so that screens, checks and diagnoses all hide the same.

Both a check and a diagnosis could give the answer away.

An exercise hides its solution until its last hint is shown. If pghalab has injected a fault for it, the cause is part
of that solution. If the exercise directly follows a disruption, the views of the cluster also hide the fault until it
is repaired.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.progress import Record

GetRecord = Callable[[str], Record]


@dataclass(frozen=True, slots=True)
class Concealment:
    """Which parts of an exercise are currently hidden from the learner: its solution, its cause and its fault."""

    solution: bool = False
    """Hide the command, the fixes, the expected values, and the diff of the file that the learner is to write."""
    cause: bool = False
    """Hide what the checks observed, and the configuration drift in all files and settings."""
    fault: bool = False
    """Hide the disruption's checks, and the fault's reasons in the map, the panes, the narrated log and the doctor."""


@dataclass(frozen=True, slots=True)
class _Exercise:
    """An exercise and the step before it, which may have injected the fault that the learner must find."""

    step: Step
    previous: Step
    """The last step before the exercise that acts on the lab; the exercise itself if there is none."""

    @property
    def has_hidden_cause(self) -> bool:
        """Whether the previous step injects a fault.

        Only the built-in course is known to mark all such steps with the lesson key `drill`. In other courses, any
        setup step (a script that pghalab runs for the learner) counts.
        """
        may_be_unmarked = self.previous.kind.is_setup and get_course_id(self.step.id) != BUILTIN
        return self.previous.disrupts or may_be_unmarked


def has_hidden_cause(lesson: Lesson, step: Step) -> bool:
    """Return whether a step is an exercise in which the learner must find a fault that the lesson has injected."""
    return any(exercise.step.id == step.id and exercise.has_hidden_cause for exercise in _list_exercises(lesson))


def get_concealment(lesson: Lesson, step: Step, get_record: GetRecord) -> Concealment:
    """Return what an exercise conceals; nothing for any other step."""
    exercise = next((exercise for exercise in _list_exercises(lesson) if exercise.step.id == step.id), None)
    record = get_record(step.id)
    if exercise is None or record.done:
        return Concealment()
    solution = record.hints < len(step.hints) and record.solved != "solution"
    # The lesson's last step repairs what the learner has left out.
    if lesson.end and get_record(lesson.end).done and not get_record(lesson.end).is_due_again:
        return Concealment(solution)
    is_adjacent = lesson.steps.index(exercise.previous) + 1 == lesson.steps.index(exercise.step)
    return Concealment(solution, solution and exercise.has_hidden_cause, is_adjacent and exercise.previous.disrupts)


def get_setup_concealment(lesson: Lesson, step: Step, get_record: GetRecord) -> Concealment:
    """For a step that injects the fault of an exercise, return what that exercise hides; for other steps, nothing."""
    for exercise in _list_exercises(lesson):
        if exercise.previous.id == step.id != exercise.step.id and exercise.has_hidden_cause:
            return get_concealment(lesson, exercise.step, get_record)
    return Concealment()


def has_concealed_fault(lesson: Lesson, get_record: GetRecord, running: Collection[str] = ()) -> bool:
    """Return whether a lesson has caused a concealed fault, or one of the `running` steps is causing it."""
    return any(
        get_concealment(lesson, exercise.step, get_record).fault
        for exercise in _list_exercises(lesson)
        if get_record(exercise.previous.id).done or exercise.previous.id in running
    )


def list_concealing_exercises(lesson: Lesson, current: str, get_record: GetRecord) -> list[tuple[Step, Concealment]]:
    """Return the exercises whose solution a diagnosis must not show; `current` is the id of the learner's step.

    The list is empty once the current exercise has revealed its solution, so that an earlier exercise which the learner
    has abandoned does not keep the evidence hidden.
    """
    concealing = []
    for exercise in _list_exercises(lesson):
        concealment = get_concealment(lesson, exercise.step, get_record)
        record = get_record(exercise.step.id)
        previous = get_record(exercise.previous.id)
        is_current = exercise.step.id == current
        # When pghalab prepares the lab, it runs the solution unseen, and must be able to explain a failure.
        is_concealed = concealment.solution and not record.ran
        if is_current and not record.done and not is_concealed:
            return []
        if is_concealed and not record.skipped and (is_current or previous.done or previous.ran):
            concealing.append((exercise.step, concealment))
    return concealing


def _list_exercises(lesson: Lesson) -> list[_Exercise]:
    commands = [step for step in lesson.steps if step.kind.acts]
    pairs = zip(commands, [*commands[:1], *commands], strict=False)
    return [_Exercise(step, previous) for step, previous in pairs if step.kind.exercise]
