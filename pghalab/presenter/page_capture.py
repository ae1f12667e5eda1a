"""The parts of a page that change with the lab, so that an earlier page can be shown as it was."""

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
    """A step and the cluster at one time."""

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
    """Its commands as the presentation has entered them."""
    is_left_out: bool
    """Its command did not run, because its goals were already reached."""


def capture_moment(presentation: Presentation, step: Step) -> PageCapture:
    """Return a step with the present state of the lab."""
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
    """Return a step's command as it is typed or was entered. Afterwards, another server may be the leader."""
    player = presentation.player
    command = presentation.session.get_command(step)
    is_current = step is presentation.step and presentation.history.page is None
    if is_current and presentation.phase == "ready" and is_typed(step):
        return replace(command, text=player.text)
    entered = next((entry for entry in reversed(player.commands) if entry.step == step.id), None)
    if entered is None or not entered.text or not is_typed(step) or (is_current and presentation.phase == "say"):
        return command
    return replace(command, who=entered.who, text=entered.text)


def find_shown_moment(presentation: Presentation, step: Step) -> PageCapture:
    """Return the moment of the earlier page on the screen, or else the present one."""
    return presentation.history.moment or capture_moment(presentation, step)
