"""List which of the course's `questions` the user can answer by now, having worked through the lessons on them.

These are the practical questions that the course promises to answer, not the quizzes in its lessons. The key
`questions` of `course.yaml` maps each one to the lesson or step that teaches its answer.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from itertools import takewhile

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.course_progress import States, lesson_state
from pghalab.course.progress.exercises import get_solved
from pghalab.course.progress.progress import Progress, Record
from pghalab.course.step_lookup import find_question_targets


def list_answered_questions(
    course: Course, progress: Progress, states: States, skipped: Container[str] = ()
) -> list[str]:
    """Return the questions whose lesson or step is done, with the user's participation and not only by pghalab.

    A step answers its question together with the steps after it, up to the step of the next question.
    """
    answers = find_question_targets(course)
    answering_steps = {place.id for place in answers.values() if isinstance(place, Step)}

    def is_answered(place: Lesson | Step) -> bool:
        if isinstance(place, Lesson):
            return lesson_state(place, states, skipped)[0] == "done" and _is_users_work(progress, place.steps)
        steps = course.lesson_of(place.id).steps
        later = takewhile(lambda step: step.id not in answering_steps, steps[steps.index(place) + 1 :])
        return states.get(place.id) == "done" and _is_users_work(progress, [place, *later])

    return [question for question, place in answers.items() if is_answered(place)]


def _is_users_work(progress: Progress, steps: Sequence[Step]) -> bool:
    """Return whether the user has solved all exercises among these steps without seeing the solution.

    If there is no exercise, it is enough that the user typed a command or gave an answer in one of the steps.
    """
    if exercises := [step for step in steps if step.kind.exercise]:
        return all(get_solved(progress, step) in ("alone", "hints") for step in exercises)
    return any(_has_input(progress.record(step.id)) for step in steps)


def _has_input(record: Record) -> bool:
    return bool(record.by) or record.first_choice is not None or record.estimate is not None
