"""When a presentation reveals the answer to a question.

Only the pages of the current presentation count. The lab's saved progress may show a step as done, because the
presenter has rehearsed the talk on the same lab.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pghalab.course.models import Step
from pghalab.course.predictions import describe_experiment, find_experiment
from pghalab.course.steps import QuestionStep
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.position import Position


def find_presented_experiment(playlist: Playlist, asked: Step) -> Step | None:
    """Return the experiment that tests a prediction; None if the presentation leaves it out."""
    experiment = find_experiment(playlist.course, asked)
    return experiment if experiment is not None and playlist.is_page(experiment) else None


def is_answer_revealed(position: Position, asked: Step) -> bool:
    """Return whether the audience has seen the answer to a question.

    It appears when the vote is closed. For a prediction, it appears with the result of the experiment, or else on the
    lesson's last page.
    """
    lesson = position.playlist.course.lesson_of(asked.id)
    if not isinstance(asked.kind, QuestionStep) or lesson not in position.playlist.lessons:
        return False
    experiment = find_presented_experiment(position.playlist, asked)
    if experiment is None:
        return position.has_shown(asked, "result", since=asked)
    return position.has_shown(experiment, "result", since=asked) or position.has_finished(lesson, since=asked)


def describe_withheld_answer(position: Position, asked: Step) -> str:
    """Return the placeholder for the answer to a prediction; empty for other steps, and once it is revealed."""
    experiment = find_presented_experiment(position.playlist, asked)
    return "" if experiment is None or is_answer_revealed(position, asked) else describe_experiment(experiment)


def has_result_to_show(position: Position, asked: Step, votes_by_step: Mapping[str, Sequence[int]]) -> bool:
    """Return whether closing a question shows anything: its answer, or the votes for a prediction."""
    return not describe_withheld_answer(position, asked) or any(votes_by_step.get(asked.id, ()))


def list_experiments_ahead(playlist: Playlist, step: Step) -> list[Step]:
    """Return the experiments, from a step on, that test a prediction before that step."""
    steps = playlist.course.lesson_of(step.id).steps
    index = steps.index(step)
    experiments = (find_presented_experiment(playlist, asked) for asked in steps[:index])
    return [experiment for experiment in experiments if experiment is not None and steps.index(experiment) >= index]


def list_untested_questions(position: Position, last_page: Step) -> list[Step]:
    """Return the predictions of a lesson that the audience has made, and whose experiment failed or was skipped."""
    untested = []
    for asked in position.playlist.course.lesson_of(last_page.id).steps:
        experiment = find_presented_experiment(position.playlist, asked)
        is_tested = experiment is None or position.has_shown(experiment, "result", since=asked)
        if not is_tested and position.has_shown(asked, "text"):
            untested.append(asked)
    return untested
