"""The state of a lab and its course, as one console knows it. Screens read it, and the session changes it.

Continue opens the step at the user's position, and browsing another lesson does not move it.
"""

from __future__ import annotations

import copy
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.models import ClusterState
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.tables import Line
from pghalab.course.captured_values import add_placeholder_descriptions, describe_unknown_value, fill_without_lab
from pghalab.course.estimates import EstimateOutcome, find_repeated_estimate, list_estimate_outcomes
from pghalab.course.failures import MeasuredFailure, list_failures
from pghalab.course.figures import Figures
from pghalab.course.models import Course, Lesson, Step, StepState
from pghalab.course.predictions import find_experiment
from pghalab.course.progress.concealment import Concealment, get_concealment, get_setup_concealment, has_concealed_fault
from pghalab.course.progress.course_progress import exclude_prepared_steps, next_step
from pghalab.course.progress.exercises import describe_effort, find_effort
from pghalab.course.progress.lesson_progress import find_cause
from pghalab.course.progress.own_measurements import get_own_measurement
from pghalab.course.progress.progress import Record
from pghalab.course.progress.step_status import StepStatuses
from pghalab.course.steps import CommandTarget
from pghalab.lab.types import LabError
from pghalab.session.backend import Backend
from pghalab.session.events import Bus, NoticePosted, NoticesChanged, StatesChanged

if TYPE_CHECKING:
    from pghalab.course.running.repair import WayOut
    from pghalab.course.running.wait_watcher import WaitStatus

DONE_BY_CHECKS = "done by its checks; no command was seen"
INCIDENT_SECONDS = 20.0
"""Seconds for which an incident of the lab is shown. It can have a path, which takes time to read."""
_EMPTY_COURSE = Course(lessons=(), problems=())


@dataclass(frozen=True, slots=True)
class FailedRepair:
    """A preparation or a repair that has failed."""

    title: str
    """The title of the lab command."""
    lesson: Lesson
    problem: str
    """The reason in its first line. Further lines quote the programs, or have a fix."""
    way_out: WayOut


class SessionState:
    """What one console knows about one lab."""

    def __init__(self, lab_name: str) -> None:
        self.lab_name = lab_name
        self.bus = Bus()
        self.read_only_reason = ""
        """Why this console cannot change the lab; empty if it can."""
        self.backend: Backend | None = None
        """The open lab; None while it is being opened, or cannot be. Taking control replaces it."""
        self.lab_error: LabError | None = None
        self.course = _EMPTY_COURSE
        """Empty until the lessons are read, which is before the lab or any step opens. A reload replaces it."""
        self.statuses = StepStatuses(self.course)
        """The latest status of each step; the runner's, once the lab is open."""
        self.obstacle = ""
        """Why the open lesson cannot begin yet; empty if it can, or if it has begun."""
        self.leader_change = ""
        """The message about a failover that no lesson has caused, until the user turns the page."""
        self.lockout = ""
        """A message if an old leader's `pg_rewind` cannot log in, as only lesson 12 adds that rule; else empty."""
        self.failed_repair: FailedRepair | None = None
        """The last preparation or repair, if it has failed and its problem is still there."""
        self.wait: WaitStatus | None = None
        """The status of the open step's wait; None if none is watched."""
        self.failed_runs = 0
        """How often in a row pghalab's own run of that step has failed; 0 while one is running."""
        self.lacks_image = False
        """The engine works, but has no image yet. It is checked only in the lessons before the build."""
        self.cluster = ClusterState()
        self.route = ""
        """The id of the user's route through the course; empty for all lessons."""
        self.keeps_cluster = False
        """The user has declined to replace the cluster that pghalab has built."""
        self.paused = False
        self.shown = ""
        """The id of the step on the screen; empty if there is none."""
        self.running_step = ""
        """The id of the step whose command is running; empty if there is none."""
        self.judged_steps: list[str] = []
        """The ids of the steps whose typed command is being checked."""
        self.failure_step: str | None = None
        """The id of the step that was open when the cluster's critical problems began; None if it has none."""
        self.presented_question = ""
        """The id of the question that the instructor of a class is presenting; empty if there is none."""
        self.viewers = 0
        """The number of browsers and consoles of a class that follow a presentation."""
        self.participants = 0
        """The number of those viewers who are participants of a class, and vote in their consoles."""
        self.page_address = ""
        """The URL of the audience's page; empty if it is not served."""
        self.settings_notices: list[str] = []
        """Problems in the user's settings."""
        self._published_notices: list[str] = []
        self._published_incidents: set[str] = set()

    @property
    def read_only(self) -> bool:
        """Another console controls the lab."""
        return bool(self.read_only_reason)

    def with_cluster(self, cluster: ClusterState) -> SessionState:
        """Return a shallow copy with another cluster state, so that lesson texts name the leader of that time.

        The copy is only for reading.
        """
        earlier = copy.copy(self)
        earlier.cluster = cluster
        return earlier

    # Problems

    @property
    def notices(self) -> list[str]:
        """The present problems of the lessons, the user's settings, the lab and the saved progress."""
        problems = [f"A lesson was not loaded: {problem}" for problem in self.course.problems]
        lab_problems = self.backend.problems if self.backend is not None else ()
        return [*problems, *self.settings_notices, *lab_problems]

    def mark_notices_published(self) -> None:
        """Treat the current notices as known, without publishing them."""
        self._published_notices = self.notices

    def publish_notices(self) -> None:
        """Publish each change of the notices, and once each incident of the lab, such as a repaired file."""
        before = self._published_notices
        self.mark_notices_published()
        if self._published_notices != before:
            new = tuple(notice for notice in self._published_notices if notice not in before)
            self.bus.publish(NoticesChanged(new))
        for incident in self.backend.lab.incidents if self.backend is not None else ():
            if incident not in self._published_incidents:
                self._published_incidents.add(incident)
                self.bus.publish(NoticePosted(incident, "warning", INCIDENT_SECONDS))

    @property
    def wait_problem(self) -> str:
        """Why waiting will not complete the open step; empty if it may."""
        return "" if self.wait is None else self.wait.describe_dead_end()

    def critical_problems(self) -> list[str]:
        """Return the critical problems of the cluster, most severe first."""
        return [alert.text for alert in find_alerts(self.cluster) if alert.severity == "critical"]

    # The course

    @property
    def is_course_loaded(self) -> bool:
        """Whether the lessons are read. The first screen appears before that."""
        return self.course is not _EMPTY_COURSE

    def use_statuses(self, statuses: StepStatuses) -> None:
        """Use `statuses` as the source of each step's status, and publish its changes as events."""
        self.statuses = statuses
        statuses.on_change = lambda changed, done: self.bus.publish(StatesChanged(frozenset(changed), frozenset(done)))

    @property
    def steps(self) -> Mapping[str, StepState]:
        """The state of each step by id; empty until the progress is loaded.

        Steps that pghalab has run to prepare the lab do not count as done here.
        """
        if self.opening:
            return {}
        return exclude_prepared_steps(self.course, self.statuses.states, self.statuses.prepared)

    def get_record(self, step_id: str) -> Record:
        """Return the saved progress of a step, for reading. It has only the status until the lab is open."""
        if self.backend is None:
            return Record(done=self.is_done(step_id))
        return self.backend.runner.progress.record(step_id)

    def is_done(self, step_id: str) -> bool:
        """Return whether a step is done, by the user or by pghalab to prepare the lab."""
        return self.statuses[step_id].done

    def is_due(self, step_id: str) -> bool:
        """Return whether a step still has to run: it is not done, or it has to revert its lesson's changes again.

        A lesson's cleanup step is due again if the lesson has changed the cluster since that step ran.
        """
        return not self.is_done(step_id) or self.get_record(step_id).is_due_again

    def hides_answer(self, step_id: str) -> bool:
        """Return whether the right answer to a question is not shown yet.

        It stays hidden while an instructor presents the question, and until the question's experiment has run.
        """
        if step_id == self.presented_question and not self.is_done(step_id):
            return True
        return self.find_pending_experiment(self.course.step(step_id)) is not None

    def find_pending_experiment(self, asked: Step) -> Step | None:
        """Return the experiment that tests a prediction, unless it is done or the user has skipped it."""
        experiment = find_experiment(self.course, asked)
        if experiment is None or self.is_done(experiment.id) or self.get_record(experiment.id).skipped:
            return None
        return experiment

    def describe_completion(self, step_id: str) -> str:
        """Return which command completed a step, or how much help an exercise needed; empty if unknown."""
        if self.backend is None or not self.is_done(step_id):
            return ""
        if self.statuses[step_id].prepared:
            return "done by pghalab, to prepare the lab"
        runner = self.backend.runner
        if (effort := find_effort(runner.progress, runner.course, runner.course.step(step_id))) is not None:
            return describe_effort(effort)
        record = runner.progress.record(step_id)
        has_command = bool(self.course.step(step_id).kind.target.command)
        is_unseen = not (record.ran or record.by or step_id in self.judged_steps)
        if has_command and is_unseen and step_id in runner.tracker.completed_by_checks:
            return DONE_BY_CHECKS
        return describe_typed_completion(record.by, record.by_at)

    @property
    def recorded(self) -> str:
        """The title of the recording that replaces the lab; empty for a real lab."""
        recording = self.backend.recorded if self.backend is not None else None
        return recording.title if recording is not None else ""

    def headline(self, trouble: str, *, has_name: bool = True, cluster: ClusterState | None = None) -> Line:
        """Return the lab's health in one line, or why it is unknown; with `has_name`, after the name of the lab.

        `trouble` is why the lab cannot be used, or empty. `cluster` replaces the current state.
        """
        empty_text = "nothing played yet" if self.recorded else "reading…"
        name = self.lab_name if has_name else ""
        return build_headline(name, cluster or self.cluster, trouble, self.paused, empty_text)

    @property
    def without_engine(self) -> bool:
        """No container engine is running: only the recorded course can be shown."""
        return self.backend is not None and self.backend.lab.no_engine is not None

    @property
    def in_exercise(self) -> bool:
        """A fault that the open lesson caused is not repaired yet, so the console must not name it."""
        # Also on the screens that cover the lesson.
        if not self.current_step:
            return False
        running = self.backend.runner.running if self.backend is not None else ()
        return has_concealed_fault(self.course.lesson_of(self.current_step), self.get_record, running)

    def get_concealment(self, step: Step) -> Concealment:
        """Return which parts of an exercise, such as its solution or its cause, must be hidden now."""
        return get_concealment(self.course.lesson_of(step.id), step, self.get_record)

    def hides_checks(self, step: Step) -> bool:
        """Return whether the checks of a step name a fault that the user has not repaired yet."""
        return get_setup_concealment(self.course.lesson_of(step.id), step, self.get_record).fault

    def find_missing_cause(self, step: Step) -> Step | None:
        """Return the earlier step that has yet to cause the fault or do the setup for `step`.

        Return None if that step is done, or if a check of `step` already fails.
        """
        cause = find_cause(self.course, step)
        if cause is None or self.is_done(cause.id):
            return None
        return None if any(result.verdict == "fails" for result in self.statuses[step.id].results) else cause

    @property
    def is_disrupted(self) -> bool:
        """The open lesson has broken something on purpose, and is not complete yet."""
        if not self.shown:
            return False
        steps = [step for step in self.course.lesson_of(self.shown).steps if step.kind.acts]
        # The user can cause a failure with any command, and in any terminal.
        attempted = (self.running_step, self.failure_step, *self.judged_steps)
        has_broken = any(step.disrupts and (self.is_done(step.id) or step.id in attempted) for step in steps)
        return has_broken and any(self.is_due(step.id) and not step.optional for step in steps)

    @property
    def opening(self) -> bool:
        """The lab is being opened, and no problem is known so far."""
        return self.backend is None and self.lab_error is None

    @property
    def current_step(self) -> str:
        """The open step, or the last one if a menu covers it; empty if no step was opened yet."""
        if self.shown or self.backend is None:
            return self.shown
        return self._find_id(self.backend.runner.progress.shown) or self.place

    @property
    def place(self) -> str:
        """The user's position: the id of the step last opened in the lesson that they work on; empty if none."""
        return "" if self.backend is None else self._find_id(self.backend.runner.progress.last)

    def _find_id(self, step_id: str) -> str:
        """Return the id of a saved step; empty if the course does not have it."""
        step = self.course.find_step(step_id)
        return "" if step is None else step.id

    def is_in_working_lesson(self, step_id: str) -> bool:
        """Return whether a step is in the lesson that the user works on."""
        course = self.course
        place = self.place
        return bool(place) and course.lesson_of(place) is course.lesson_of(step_id)

    def find_return_position(self, step_id: str) -> tuple[Lesson, Step] | None:
        """Return the lesson and step to go back to, if the user is only browsing this step's lesson; else None."""
        if not step_id or not self.place or self.is_in_working_lesson(step_id):
            return None
        place = self.next_step()
        if place is None:
            return None
        lesson, _ = place
        return None if any(step.id == step_id for step in lesson.steps) else place

    def find_blocking_lesson(self, lesson: Lesson) -> Lesson | None:
        """Return another lesson whose changes have to be reverted before `lesson` can begin; None if there is none."""
        if self.backend is None:
            return None
        unfinished = self.backend.runner.find_unfinished_lesson()
        return None if unfinished is None or unfinished.id == lesson.id else unfinished

    def next_step(self) -> tuple[Lesson, Step] | None:
        """Return where to continue; None if the course is done."""
        return next_step(self.course, self.steps, self.place, self.skipped, self.route)

    def find_follow_up(self) -> Lesson | None:
        """Return the lesson that is offered after the user's route, once that route is finished."""
        is_finished = next_step(self.course, self.steps, "", self.skipped, self.route) is None
        return self.course.find_follow_up(self.route) if is_finished else None

    def find_neighbour(self, step: Step, by: int) -> Step | None:
        """Return the step before (`by=-1`) or after (`by=1`) a step on the user's route; None at its ends.

        After a lesson that is not on the route comes the route's next step that is not done.
        """
        route = self.course.find_route(self.route)
        lesson = self.course.lesson_of(step.id)
        lessons = route if lesson in route else (lesson,)
        steps = [step for lesson in lessons for step in lesson.steps]
        index = steps.index(step) + by
        if index < len(steps):
            return steps[index] if index >= 0 else None
        next_open = None if lesson in route else next_step(self.course, self.steps, "", self.skipped, self.route)
        return None if next_open is None else next_open[1]

    @property
    def members(self) -> dict[str, str]:
        """The node names for the lessons' placeholders `leader` and `replica` (a streaming one), as far as known."""
        view = self.cluster.patroni.value if self.cluster.patroni.error is None else None
        if view is None:
            return {}
        replicas = (
            member.name for member in view.members if member.state == "streaming" and member.name != view.leader
        )
        members = {"leader": view.leader, "replica": next(replicas, None)}
        return {placeholder: name for placeholder, name in members.items() if name}

    def explain_unknown(self, placeholder: str) -> str:
        """Return why the value of a placeholder is unknown: `<leader> is unknown: the cluster has no leader`."""
        if placeholder in self.course.capturing_steps:
            return self.text(describe_unknown_value(self.course, placeholder))
        reading = self.cluster.patroni
        if reading.error:
            reason = reading.error.splitlines()[0].rstrip(".")
        elif reading.value is None and self.cluster.nodes.value is None:
            reason = "the cluster has not been read yet"
        elif reading.value is None:
            reason = "no cluster is running yet"
        elif placeholder == "leader":
            reason = "the cluster has no leader"
        else:
            reason = "no replica is streaming"
        return f"<{placeholder}> is unknown: {reason}"

    def get_target(self, step: Step) -> CommandTarget:
        """Return the command that a step would run now, and its node. Unknown placeholders stay in the text."""
        return self.backend.runner.fill_target(step, self.members) if self.backend is not None else step.kind.target

    def estimate_outcomes(self, lesson: Lesson) -> list[EstimateOutcome]:
        """Return the user's estimates in a lesson, each with the measured value; none until the lab is open."""
        if self.backend is None:
            return []
        runner = self.backend.runner
        return list_estimate_outcomes(
            lesson, runner.progress, lambda step: runner.progress.record(step).own_output or runner.get_output(step)
        )

    def own_estimate_outcomes(self, lesson: Lesson) -> list[EstimateOutcome]:
        """Return the user's estimates in a lesson, with only the values that the user has measured."""
        if self.backend is None:
            return []
        return list_estimate_outcomes(lesson, self.backend.runner.progress, lambda step: self._get_own_result(step)[1])

    def _get_own_result(self, step_id: str) -> tuple[Figures, str | None]:
        """Return the figures and the output of the user's own run of a step; in a replay, of the recorded run."""
        if self.backend is None:
            return Figures(), None
        runner = self.backend.runner
        if self.recorded:
            return Figures(), runner.get_output(step_id)
        return get_own_measurement(runner.progress, step_id)

    @property
    def failures(self) -> list[MeasuredFailure]:
        """The failures that the course causes, with the figures that the user has measured."""
        return list_failures(self.course, self._get_own_result)

    def find_earlier_guess(self, step: Step) -> EstimateOutcome | None:
        """Return the user's earlier estimate of the number that a question asks about; None if it has to be asked."""
        if step.id == self.presented_question:
            return None
        repeated = find_repeated_estimate(self.course, step)
        if repeated is None or self.get_record(step.id).choice is not None:
            return None
        outcomes = self.estimate_outcomes(self.course.lesson_of(repeated.id))
        return next((guess for guess in outcomes if guess.step == repeated.id and guess.estimate is not None), None)

    def estimate_outcomes_at(self, step: Step) -> list[EstimateOutcome]:
        """Return the estimates to show at a step: the one that it asks for, and those whose value it has measured."""
        lesson = self.course.lesson_of(step.id)
        is_done = self.is_done(step.id)
        return [
            outcome
            for outcome in self.estimate_outcomes(lesson)
            if step.id == outcome.step
            or (step.id == outcome.question.measured_by and (is_done or outcome.measured is not None))
        ]

    @property
    def skipped(self) -> set[str]:
        """The steps that the learner skipped."""
        if self.backend is None:
            return set()
        progress = self.backend.runner.progress
        return {step.id for step in self.course.steps if progress.record(step.id).skipped}

    def text(self, text: str) -> str:
        """Return lesson text with this lab's names, the current leader and replica, and captured values filled in."""
        if self.backend is None:
            return fill_without_lab(self.course, text)
        runner = self.backend.runner
        values = add_placeholder_descriptions(runner.course, runner.values) | self.members if "{{" in text else {}
        return runner.names.adapt_prose(text, values)

    @property
    def values(self) -> Mapping[str, str]:
        """The values that steps have captured from their output, by name."""
        return {} if self.backend is None else self.backend.runner.values


def describe_typed_completion(who: str, at: float) -> str:
    """Return which command completed a step: `done by your command in postgres@pgha1, 14:02:11`."""
    return f"done by your command in {who}, {time.strftime('%H:%M:%S', time.localtime(at))}" if who else ""
