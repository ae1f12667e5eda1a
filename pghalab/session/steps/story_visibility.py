"""Decide when a lesson shows the story.

It is hidden while it would give away the answer to an exercise or a question.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile

from pghalab.cluster.models import ClusterState
from pghalab.cluster.story.entries import has_recent_entry
from pghalab.cluster.story.situation import is_failing
from pghalab.course.models import Step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.session.state import SessionState
from pghalab.suggested_commands import NIGHT_LAB


def is_story_secret(state: SessionState) -> bool:
    """Return whether the story must be hidden, because the user has to find or predict what it would show."""
    if state.presented_question or state.in_exercise or state.lab_name == NIGHT_LAB:
        return True
    if not state.current_step:
        return False
    step = state.course.step(state.current_step)
    if isinstance(step.kind, (QuestionStep, EstimateStep)) and not state.is_done(step.id):
        return True
    steps = state.course.lesson_of(step.id).steps
    return any(_has_unanswered_failure_question(state, steps[index:]) for index in range(len(steps)))


def _has_unanswered_failure_question(state: SessionState, steps: Sequence[Step]) -> bool:
    """Return whether `steps[0]` is a setup step that causes a failure, and a question about it is unanswered.

    A setup step is a script that pghalab runs for the user, who therefore does not know what it breaks.
    """
    cause = steps[0]
    if not (cause.disrupts and cause.kind.is_setup):
        return False
    following = takewhile(lambda step: not step.disrupts, steps[1:])
    question = next((step for step in following if isinstance(step.kind, QuestionStep)), None)
    if question is None:
        return False
    # A presenter has answered the question in the rehearsal.
    if any(step.id == state.current_step for step in steps[: steps.index(question)]):
        return True
    has_begun = state.is_done(cause.id) or state.running_step == cause.id
    return has_begun and not state.is_done(question.id)


def is_failure_under_way(state: SessionState, cluster: ClusterState) -> bool:
    """Return whether a lesson has a story to show now. There is none before the cluster's first leader is elected."""
    view = cluster.patroni.value
    if cluster.hides_story or view is None:
        return False
    if state.is_disrupted:
        return is_failing(cluster) or has_recent_entry(cluster)
    # The user may have broken something in a shell. A replica shows that the cluster was complete.
    return is_failing(cluster) and any(member.writes is False and member.answers for member in view.members)
