"""Capture the parts of a presented page that change with the lab, so that it can be shown again as it was.

A page is a step of a lesson as the audience sees it, and the presenter can go back to earlier pages. The changing parts
are the cluster, the command, its output, and the goals: the author's sentences that label a step's checks.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pghalab.cluster.models import ClusterState
from pghalab.course.models import Step
from pghalab.presenter.measurements import Measurement, build_measurement
from pghalab.presenter.pages import is_typed
from pghalab.presenter.shown_cluster import hide_bootstrap_alarms
from pghalab.presenter.status import GoalStatus, list_shown_goals
from pghalab.presenter.step_player import CommandWithOutput
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.step_command import StepCommand
from pghalab.session.steps.story_visibility import is_failure_under_way

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation


@dataclass(frozen=True, slots=True)
class PageCapture:
    """The state of a step and of the cluster at one point in time."""

    at: float
    """As `time.time`."""
    cluster: ClusterState
    has_story: bool
    command: StepCommand
    goals: tuple[GoalStatus, ...]
    measurement: Measurement
    run: LiveRun | None
    """The step's last run; None if there is none, or if its command was left out."""
    transcript: tuple[CommandWithOutput, ...]
    """The step's commands as the presentation has entered them, each with its output."""
    is_left_out: bool
    """The step's command did not run, because its goals were already reached."""


def capture_page(presentation: Presentation, step: Step) -> PageCapture:
    """Return a capture of a step with the current state of the lab."""
    session = presentation.session
    state = session.state
    player = presentation.player
    cluster = hide_bootstrap_alarms(state.cluster)
    is_left_out = step.id in player.left_out_steps
    return PageCapture(
        at=time.time(),
        cluster=cluster,
        has_story=is_failure_under_way(state, cluster),
        command=fill_command(presentation, step),
        goals=list_shown_goals(presentation, step),
        measurement=build_measurement(state, step, presentation.estimates, presentation.votes_by_step),
        run=None if is_left_out else session.task_runner.runs.get(step.id),
        transcript=tuple(player.transcripts.get(step.id, ())),
        is_left_out=is_left_out,
    )


def fill_command(presentation: Presentation, step: Step) -> StepCommand:
    """Return a step's command as it is being typed or was entered.

    Filling in its placeholders again could give another text, because the leader may have changed since.
    """
    player = presentation.player
    command = presentation.session.get_command(step)
    is_current = step is presentation.step and presentation.history.page is None
    if is_current and presentation.phase == "ready" and is_typed(step):
        return replace(command, text=player.text)
    entered = next((entry for entry in reversed(player.commands) if entry.step == step.id), None)
    if entered is None or not entered.text or not is_typed(step) or (is_current and presentation.phase == "say"):
        return command
    return replace(command, who=entered.who, text=entered.text)


def find_shown_capture(presentation: Presentation, step: Step) -> PageCapture:
    """Return the stored capture if an earlier page is on the screen, or else a new capture of the step."""
    return presentation.history.moment or capture_page(presentation, step)
