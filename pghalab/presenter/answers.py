"""When a presentation reveals the answer to a prediction.

A prediction is a question to the audience about the result of a later step, its experiment. The answer stays hidden
until the experiment has shown that result.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Step
from pghalab.course.predictions import describe_experiment, find_experiment
from pghalab.presenter.playlist import Playlist

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation


def find_presented_experiment(playlist: Playlist, asked: Step) -> Step | None:
    """Return the experiment that tests a prediction; None if the presentation leaves it out."""
    experiment = find_experiment(playlist.course, asked)
    return experiment if experiment is not None and playlist.is_page(experiment) else None


def describe_withheld_answer(presentation: Presentation, asked: Step) -> str:
    """Return the placeholder for the hidden answer to a prediction; empty once its experiment is over or skipped.

    Only the current presentation counts. The lab's saved progress may show the experiment as done, because the
    presenter has rehearsed the talk on the same lab.
    """
    experiment = find_presented_experiment(presentation.playlist, asked)
    if experiment is None:
        return ""
    position = presentation.playlist.steps.index(experiment)
    has_result = presentation.phase == "seen" or presentation.has_ended
    if presentation.index > position or (presentation.index == position and has_result):
        return ""
    return presentation.session.state.text(describe_experiment(experiment))


def list_untested_questions(presentation: Presentation, last_page: Step) -> list[Step]:
    """Return the predictions of a lesson that the audience has made, and whose experiment failed or was skipped."""
    history = presentation.history
    untested = []
    for asked in presentation.playlist.course.lesson_of(last_page.id).steps:
        experiment = find_presented_experiment(presentation.playlist, asked)
        if experiment is not None and history.has_shown(asked, "say") and not history.has_shown(experiment, "seen"):
            untested.append(asked)
    return untested
