"""Report a participant's status from their console to the server of the class."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pghalab.classroom.status.current_work import CurrentWork, ReadGoals
from pghalab.classroom.status.messages import (
    MAX_TEXT_CHARACTERS,
    IncompleteStep,
    LabProblem,
    ParticipantAnswer,
    ParticipantStatus,
)
from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import Health, judge_health
from pghalab.codec import from_json, to_json
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.lesson_progress import list_required_commands
from pghalab.course.steps import QuestionStep
from pghalab.lab.host.json_lines import JsonLines
from pghalab.lab.types import LabError
from pghalab.presenter.class_durations import plan_class_times
from pghalab.presenter.shown_cluster import cluster_line
from pghalab.session.events import HintShown, NoticePosted, RunFinished, SessionEvent, StepAttempted, StepOpened
from pghalab.text import clean

if TYPE_CHECKING:
    from pghalab.session.session import Session

UPDATE_INTERVAL = 1.0
"""Seconds between two checks whether the status has changed."""
NOTICE_SECONDS = 60.0
"""Seconds for which a message from the instructor is shown."""
MAX_NOTICE_CHARACTERS = 1000
"""The maximum length of a message from the instructor."""
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Visit:
    """What happened since a step was opened."""

    since: float
    failures: int = 0
    hints: int = 0


class StatusReporter:
    """Follows the participant, and reports each change to the server of the class."""

    def __init__(
        self, session: Session, clock: Callable[[], float] = time.time, *, read_goals: ReadGoals = lambda _: ()
    ) -> None:
        """`clock` returns the time like `time.time`."""
        self._session = session
        self._clock = clock
        self._work = CurrentWork(session, read_goals)
        self.help_since = 0.0
        """When the participant asked for help, as `time.time`; 0 if they need none."""
        self._visits: dict[str, _Visit] = {}
        self._step = ""
        self._planned: Mapping[str, float] = {}
        """Planned seconds of each step of one lesson."""
        self._opened_lessons: list[str] = []
        """The ids of the lessons opened so far.

        The first is the lesson at which the class has started this participant.
        """
        self._failed: set[str] = set()
        self._attempts: list[tuple[str, float]] = []
        """The step and the deadline of each typed command whose step's checks may still pass."""
        self._skipped_before: set[str] = set()
        """The steps that were skipped in the consoles that this one replaces."""
        self._incomplete_steps: tuple[IncompleteStep, ...] = ()
        """The failed and skipped steps as last reported, by this console or by the one that it replaces."""
        self._has_served = False
        """A server has connected before, so this console's state is newer than the status that a server sends."""
        session.bus.listen(self._on_event)

    def ask_for_help(self) -> None:
        """Put the participant on the instructor's list of those who need help."""
        self.help_since = self.help_since or self._clock()

    def end_help(self) -> None:
        """Take the participant off the list."""
        self.help_since = 0.0

    async def serve_client(self, server: JsonLines) -> None:
        """Report to one server until it disconnects; raises ValueError if it sends anything unexpected."""
        tasks: list[asyncio.Task[None]] = []
        try:
            async for message in server:
                if message == {"diagnose": True}:
                    tasks.append(asyncio.ensure_future(self._diagnose(server)))
                    continue
                self._receive(message)
                if not tasks:
                    tasks.append(asyncio.ensure_future(self._report(server)))
                    tasks[0].add_done_callback(lambda _: server.close())
        finally:
            self._session.progress_actions.set_presented_question("")
            for task in tasks:
                task.cancel()
            for result in await asyncio.gather(*tasks, return_exceptions=True):
                if isinstance(result, Exception):
                    _log.error("the status cannot be reported", exc_info=result)

    async def _report(self, server: JsonLines) -> None:
        reported = None
        while True:
            status = self.build_status()
            if status != reported:
                reported = status
                server.send({"status": to_json(status)})
            await asyncio.sleep(UPDATE_INTERVAL)

    async def _diagnose(self, server: JsonLines) -> None:
        try:
            problems = await self.find_problems()
        except LabError as error:
            problems = (LabProblem(error.what, error.fix, known=False),)
        except Exception as error:
            _log.exception("the diagnosis for the instructor failed")
            problems = (LabProblem(f"The diagnosis failed: {type(error).__name__}: {error}", known=False),)
        server.send({"problems": to_json(problems)})

    async def find_problems(self) -> tuple[LabProblem, ...]:
        """Return the problems of the open step, then the problems of the lab; raises LabError."""
        state = self._session.state
        if state.backend is None or state.lab_error is not None:
            raise state.lab_error or LabError("The participant's console has not opened the lab yet.")
        problems = []
        if state.current_step:
            problems = [
                LabProblem(diagnosis.problem, diagnosis.advice)
                for diagnosis in await self._session.diagnose(state.current_step)
            ]
        lab_diagnosis = await state.backend.runner.diagnose_lab(reveals=True)
        problems += [
            LabProblem(alert.text)
            for alert in lab_diagnosis.select_alerts(find_alerts(state.cluster))
            if alert.severity != "notice"
        ]
        problems += [LabProblem(diagnosis.problem, diagnosis.advice) for diagnosis in lab_diagnosis.diagnoses]
        problems += [LabProblem(f"not checked: {reason}", known=False) for reason in lab_diagnosis.unchecked]
        if problems:
            problems += [LabProblem(drift.problem, drift.advice) for drift in lab_diagnosis.drifts]
        # The step and the lab may have the same problem. The lab's advice has what an exercise hides from the learner.
        return tuple({problem.text: problem for problem in problems}.values())

    def _receive(self, message: Any) -> None:
        match message:
            case {"last": last}:
                if last is not None and not self._has_served:
                    self._restore(from_json(ParticipantStatus, last, MAX_TEXT_CHARACTERS))
                self._has_served = True
            case {"notice": str(text)} if text:
                notice = f"Message from the instructor:\n{clean(text)[:MAX_NOTICE_CHARACTERS]}"
                self._session.bus.publish(NoticePosted(notice, seconds=NOTICE_SECONDS))
            case {"help": True}:
                self.ask_for_help()
            case {"helped": True}:
                self.end_help()
            case {"question": str(step)}:
                self._session.progress_actions.set_presented_question(step)
            case _:
                raise ValueError("unexpected message from the server of the class")

    def _restore(self, last: ParticipantStatus) -> None:
        """Continue with the status of the console that this one replaces."""
        if last.step and not last.settled:
            visit = self._visits.setdefault(last.step, _Visit(last.since))
            visit.since = min(visit.since, last.since)
            visit.failures += last.failures
            visit.hints = max(visit.hints, last.hints)
        self.help_since = self.help_since or last.help_since
        self._incomplete_steps = last.undone
        for incomplete in last.undone:
            (self._failed if incomplete.failed else self._skipped_before).add(incomplete.step)
        if last.failures:
            self._failed.add(last.step)

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case StepOpened(step=step):
                self._visit(step)
            case RunFinished(step=step, outcome="failed"):
                self._count_failure(step)
            case RunFinished(step=step, outcome="refused"):
                self._failed.add(step)
            case StepAttempted(step=step, wait_seconds=seconds):
                self._attempts.append((step, self._clock() + seconds))
            case HintShown(step=step, shown=count):
                visit = self._visit(step)
                visit.hints = max(visit.hints, count)
            case _:
                pass

    def _count_failure(self, step: str) -> None:
        self._failed.add(step)
        if step in self._visits:
            self._visits[step].failures += 1

    def _settle_attempts(self) -> None:
        """Count a failure for each typed command whose step was not done by its deadline."""
        waiting = []
        for step, deadline in self._attempts:
            if self._session.state.is_done(step):
                continue
            if self._clock() < deadline:
                waiting.append((step, deadline))
            else:
                self._count_failure(step)
        self._attempts = waiting

    def _visit(self, step: str) -> _Visit:
        if step != self._step:
            # A finished step that is opened again later starts again. An open one continues.
            if self._session.state.is_done(self._step):
                self._visits.pop(self._step, None)
            self._step = step
            if step:
                lesson_id = self._session.state.course.lesson_of(step).id
                if lesson_id not in self._opened_lessons:
                    self._opened_lessons.append(lesson_id)
        return self._visits.setdefault(step, _Visit(self._clock()))

    def build_status(self) -> ParticipantStatus:
        """Return the current status."""
        self._settle_attempts()
        state = self._session.state
        course = state.course
        step_id = state.current_step
        headline = cluster_line(self._session.state)
        is_known = state.lab_error is None and state.cluster.nodes.value is not None
        health: Health = judge_health(state.cluster) if is_known else "unknown"
        if not step_id:
            return ParticipantStatus(
                headline=headline, health=health, help_since=self.help_since, undone=self._incomplete_steps
            )
        step = course.step(step_id)
        lesson = course.lesson_of(step_id)
        visit = self._visit(step.id)
        self._incomplete_steps = self._list_incomplete_steps(course, step)
        return ParticipantStatus(
            lesson=lesson.id,
            number=lesson.number,
            lesson_title=state.text(lesson.title),
            step=step.id,
            title=state.text(step.title),
            at=lesson.get_page_number(step),
            of=len(lesson.pages),
            since=visit.since,
            planned=self._plan(lesson)[step.id],
            settled=state.is_done(step.id),
            failures=visit.failures,
            hints=visit.hints,
            headline=headline,
            health=health,
            help_since=self.help_since,
            answers=self._read_answers(),
            in_drill=state.is_disrupted,
            undone=self._incomplete_steps,
            goals=self._work.list_goals(step.id),
            commands=self._work.list_commands(),
        )

    def _list_incomplete_steps(self, course: Course, open_step: Step) -> tuple[IncompleteStep, ...]:
        """Return the steps that are not done, although they have failed or the participant is past them."""
        state = self._session.state
        incomplete_steps = []
        self._failed = {step for step in self._failed if not state.is_done(step)}
        running = () if state.backend is None else state.backend.runner.running
        has_started = False
        is_ahead = False
        for lesson in course.teaching_order:
            has_started = has_started or lesson.id in self._opened_lessons[:1]
            # A participant who looks back at a lesson before the class, or ahead, has skipped nothing there.
            attended = lesson.id in self._opened_lessons and has_started
            is_open_lesson = lesson is course.lesson_of(open_step.id)
            required = {step.id for step in list_required_commands(lesson)}
            for step in lesson.steps:
                is_ahead = is_ahead or step is open_step
                skipped = (attended and not is_ahead) or (step.id in self._skipped_before and not is_open_lesson)
                if step.id not in required or step is open_step or state.is_done(step.id) or step.id in running:
                    continue
                # A step that ran in an earlier console may have been interrupted.
                failed = step.id in self._failed or bool(state.get_record(step.id).ran)
                if failed or skipped:
                    incomplete_steps.append(
                        IncompleteStep(step.id, f"{lesson.number} {state.text(step.title)}", failed)
                    )
        return tuple(incomplete_steps)

    def _plan(self, lesson: Lesson) -> Mapping[str, float]:
        if lesson.steps[0].id not in self._planned:
            self._planned = {step: float(round(seconds)) for step, seconds in plan_class_times(lesson).items()}
        return self._planned

    def _read_answers(self) -> tuple[ParticipantAnswer, ...]:
        """Return all answers. The first choice counts, because many learners then choose until they are right."""
        state = self._session.state
        answers = []
        for lesson in state.course.lessons:
            outcomes = {outcome.step: outcome for outcome in state.estimate_outcomes(lesson)}
            for step in lesson.steps:
                if isinstance(step.kind, QuestionStep):
                    answers.append(ParticipantAnswer(step.id, state.get_record(step.id).first_choice))
                elif (outcome := outcomes.get(step.id)) is not None:
                    answers.append(ParticipantAnswer(step.id, estimate=outcome.estimate, measured=outcome.measured))
        return tuple(answer for answer in answers if answer != ParticipantAnswer(answer.step))
