"""What the audience sees: a presentation's status, combined with the session's live state."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal

from pghalab.cluster.models import ClusterState
from pghalab.course.goals import list_goals
from pghalab.course.models import Lesson, Step
from pghalab.course.predictions import has_figures
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import QuestionStep
from pghalab.presenter.answers import is_answer_revealed, list_experiments_ahead
from pghalab.presenter.measurements import build_measurement
from pghalab.presenter.pages import get_caption, is_typed
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.position import Phase, Position, has_result_page
from pghalab.presenter.recap import LessonRule, paginate_rules
from pghalab.presenter.shown_cluster import hide_bootstrap_alarms
from pghalab.presenter.status import GoalStatus, PageCapture, PresentationStatus
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.steps.step_command import StepCommand
from pghalab.session.steps.story_visibility import is_failure_under_way

ContentKind = Literal["title", "text", "question", "work", "result", "waiting", "recap", "end", "live"]
"""What fills the projector. `work` is a step's command until it has a result, and `live` is the cluster alone."""
WITHHELD_GOAL = GoalStatus("Test your prediction", reached=False)


@dataclass(frozen=True, slots=True)
class ShownCluster:
    """The cluster's state for the page on the projector."""

    cluster: ClusterState
    has_story: bool
    """Whether to show the story."""


@dataclass(frozen=True)
class Slide:
    """The page on the projector. That can be an earlier page, or the one after the current setup step."""

    session: Session
    status: PresentationStatus

    @property
    def position(self) -> Position:
        """The presentation's position."""
        return self.status.position

    @property
    def playlist(self) -> Playlist:
        """The presented lessons."""
        return self.position.playlist

    @cached_property
    def step(self) -> Step:
        """The step of the page."""
        position = self.position
        return position.page_step or position.step if position.earlier is None else position.earlier.step

    @property
    def lesson(self) -> Lesson:
        """The lesson of the page."""
        return self.playlist.course.lesson_of(self.step.id)

    @property
    def phase(self) -> Phase:
        """The phase of the page."""
        if self.position.earlier is not None:
            return self.position.earlier.phase
        return "text" if self.waits_for_setup_step else self.position.phase

    @property
    def waits_for_setup_step(self) -> bool:
        """Whether a setup step has to end before this page's step can begin."""
        position = self.position
        return position.earlier is None and position.is_in_setup_step and position.is_step_open

    @property
    def is_busy(self) -> bool:
        """Whether the current step was begun, and is being checked before its command is typed or entered."""
        return self.status.player.is_busy and not self.position.is_detour

    @property
    def shows_answer(self) -> bool:
        """Whether the page is a question with its right answer."""
        return self.phase == "result" and is_answer_revealed(self.position, self.step)

    @property
    def state(self) -> SessionState:
        """The session's state for filling in the page's texts. On an earlier page, it has the cluster of that time."""
        capture = self.status.capture
        return self.session.state if capture is None else self.session.state.with_cluster(capture.cluster)

    @cached_property
    def content(self) -> ContentKind:
        """The kind of content."""
        switches = self.status.switches
        position = self.position
        phase = self.phase
        if switches.cluster:
            return "live"
        if switches.own_shell:
            return "work"
        if phase == "title":
            return "title"
        if phase in ("preparing", "unprepared"):
            return "waiting"
        if position.earlier is None and self.rules:
            return "recap"
        if phase == "ended":
            return "end"
        if self.waits_for_setup_step and position.page_step is None:
            return "waiting" if switches.loop or self.playlist.find_page(position.index) is not None else "end"
        if isinstance(self.step.kind, QuestionStep):
            return "question"
        if phase == "result":
            return "result"
        has_begun = self.is_busy and position.earlier is None and not self.waits_for_setup_step
        # The command of a refused step is hidden, or it would seem to have printed nothing.
        is_before_work = (phase == "text" and not has_begun) or (phase == "refused" and not get_caption(self.step))
        return "text" if is_before_work and self.playlist.has_text_page(self.step) else "work"

    @property
    def is_page(self) -> bool:
        """Whether the content is a page of text."""
        return self.content not in ("work", "live")

    @property
    def has_figures(self) -> bool:
        """Whether the step has ended, and shows measured numbers such as the outage."""
        return self.phase == "result" and has_figures(self.playlist.course, self.step)

    @property
    def ends_lesson(self) -> bool:
        """Whether the content is the last one of its lesson. A question counts only once its vote is closed."""
        is_last = self.phase == ("result" if has_result_page(self.step) else "text")
        return is_last and self.content in ("text", "question", "result") and self.playlist.ends_lesson(self.step)

    @property
    def awaited_lesson(self) -> Lesson:
        """The lesson that the audience is waiting for while the lab is prepared."""
        step = self.playlist.find_page(self.position.index)
        return self.playlist.lessons[0] if step is None else self.playlist.course.lesson_of(step.id)

    @cached_property
    def recap(self) -> list[list[LessonRule]]:
        """The pages of the recap, with the rules to remember of the lessons that were shown."""
        return paginate_rules(self.position.shown_lessons, self.session.state.text)

    @property
    def rules(self) -> list[LessonRule]:
        """The rules on the current page of the recap; none before the recap.

        The recap is already shown while the setup steps after the last page are running.
        """
        position = self.position
        is_past_last_page = position.is_in_setup_step and self.playlist.find_page(position.index) is None
        is_due = position.phase == "recap" or (is_past_last_page and position.is_step_open)
        return self.recap[position.recap_page] if is_due and position.recap_page < len(self.recap) else []

    def find_cluster(self) -> ShownCluster | None:
        """Return the cluster's present state or, on an earlier page, its state then; None if that was not captured."""
        switches = self.status.switches
        capture = self.status.capture
        if self.position.earlier is not None and not switches.cluster and not switches.own_shell:
            return None if capture is None else ShownCluster(capture.cluster, capture.has_story)
        cluster = self._read_cluster()
        return ShownCluster(cluster, is_failure_under_way(self.session.state, cluster))

    def _read_cluster(self) -> ClusterState:
        return replace(hide_bootstrap_alarms(self.session.state.cluster), story_start=self.status.story_start)

    def list_goals(self, step: Step) -> tuple[GoalStatus, ...]:
        """Return the goals of a step, and whether each is reached.

        A goal of the current step only counts as reached once the presenter has run it, even if it was done before.
        """
        position = self.position
        earlier = position.earlier
        status = self.session.state.statuses[step.id]
        run = self.session.task_runner.runs.get(step.id)
        is_earlier_command = earlier is not None and earlier.step is step and earlier.phase == "ready"
        if is_earlier_command or (position.is_in_setup_step and step is position.page_step):
            status = StepStatus()
        elif step is position.step and (position.phase == "result" or position.has_ended):
            status = StepStatus("done")
        elif step is position.step and position.has_run and run is not None and run.active:
            status = StepStatus(results=run.results)
        elif step is position.step and (status.done or not position.has_run):
            status = StepStatus()
        return tuple(GoalStatus(self.session.state.text(goal.text), goal.reached) for goal in list_goals(step, status))

    def list_shown_goals(self, step: Step) -> tuple[GoalStatus, ...]:
        """Return the goals for the audience. A goal describes an outcome, so it must not give a prediction away.

        The steps after a prediction withhold their goals until they run, and its experiment until they are reached.
        """
        goals = self.list_goals(step)
        experiments = list_experiments_ahead(self.playlist, step)
        has_run = step is self.step and self.phase in ("running", "result", "failed")
        is_open = bool(experiments) and not step.kind.exercise and (step in experiments or not has_run)
        if not is_open or all(goal.reached for goal in goals):
            return goals
        return (*(goal for goal in goals if goal.reached), WITHHELD_GOAL)

    def fill_command(self) -> StepCommand:
        """Return the page's command as it is being typed or was entered.

        Filling in its placeholders again could give another text, because the leader may have changed since.
        """
        if self.status.capture is not None:
            return self.status.capture.command
        player = self.status.player
        step = self.step
        command = self.session.get_command(step)
        is_current = step is self.position.step and self.position.earlier is None
        if not is_typed(step) or (is_current and self.phase == "text"):
            return command
        if is_current and self.phase == "ready":
            return replace(command, text=player.text)
        entered = next((entry for entry in reversed(player.commands) if entry.step == step.id), None)
        return replace(command, who=entered.who, text=entered.text) if entered is not None and entered.text else command

    def capture(self) -> PageCapture:
        """Return the stored capture of an earlier page, or else a new one with the current state of the lab."""
        status = self.status
        if status.capture is not None:
            return status.capture
        state = self.session.state
        step = self.step
        cluster = self._read_cluster()
        is_left_out = step.id in status.player.left_out_steps
        return PageCapture(
            at=time.time(),
            cluster=replace(cluster, recorded=True),
            has_story=is_failure_under_way(state, cluster),
            command=self.fill_command(),
            goals=self.list_shown_goals(step),
            measurement=build_measurement(state, step, status.estimates_by_step, status.votes_by_step),
            run=None if is_left_out else self.session.task_runner.runs.get(step.id),
            transcript=status.player.transcripts.get(step.id, ()),
            is_left_out=is_left_out,
        )

    def describe_setup_step(self) -> str:
        """Return the line of progress of the current step; empty unless it is a setup step."""
        position = self.position
        if not position.is_in_setup_step or not position.is_step_open:
            return ""
        title = self.session.state.text(position.step.title)
        match position.phase:
            case "text" if not self.is_busy:
                return f"○ First: {title}"
            case "result":
                return f"✓ {title}"
            case "refused" | "failed":
                return f"◇ {title}: not done"
            case _:
                return f"◐ {title}…"
