"""Run a presentation: turn keys, time and the session's events into transitions, and carry out their effects.

`position.py` describes the states. Every change of the position goes through `Presentation._move`, which derives the
effects from the difference, such as closing a vote or cancelling a typed command.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from random import Random

from pghalab.cluster.story.entries import get_last_reading_time
from pghalab.cluster.story.situation import is_failing
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import uses_nodes
from pghalab.course.steps import QuestionStep
from pghalab.lab.types import LabError, Report
from pghalab.presenter import transitions
from pghalab.presenter.answers import has_result_to_show
from pghalab.presenter.confirmation import Confirmation, Confirmations
from pghalab.presenter.countdown import Countdown, plan_phase
from pghalab.presenter.findings import find_mistakes, list_findings
from pghalab.presenter.lab_preparation import LabPreparation
from pghalab.presenter.notes import PresenterNotes, build_notes
from pghalab.presenter.notices import Notices
from pghalab.presenter.opening import find_opening_step
from pghalab.presenter.pages import appears_at_once
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.polls import Polls
from pghalab.presenter.position import STOPS, Opening, Page, Phase, Position
from pghalab.presenter.projector import Projector
from pghalab.presenter.recorded_playback import RecordedPlayback
from pghalab.presenter.saved_positions import SavedPosition, SavedPositions, to_saved_position
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import PageCapture, PresentationChanged, PresentationStatus
from pghalab.presenter.step_player import StepPlayer
from pghalab.presenter.switches import Key, Switches
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.presenter.waits import find_wait
from pghalab.session.backend import Backend
from pghalab.session.events import (
    ClusterUpdated,
    CommandTyped,
    EstimatesReceived,
    NoticePosted,
    SessionEvent,
    StatesChanged,
    VotesCounted,
    WaitChanged,
)
from pghalab.session.lab_tasks import revert_lesson
from pghalab.session.lesson_restart import has_progress_past_start
from pghalab.session.session import Session
from pghalab.session.task_runner import BackgroundTasks, LabCommand
from pghalab.session.undo import UNDO, find_undo_point
from pghalab.suggested_commands import NIGHT_LAB

STATUS_INTERVAL = 1.0
OUTCOME_INTERVAL = 0.1
"""Seconds between two checks whether a command has ended."""
WAIT_INTERVAL = 0.25
"""Seconds between two updates of a wait."""
MIN_PAGE_SECONDS = 0.6
"""The debounce time after a new page: an earlier key press is a double click, or was meant for the previous page."""


class Presentation:
    """A presentation; call `close` at its end."""

    def __init__(
        self,
        session: Session,
        playlist: Playlist,
        projector: Projector,
        *,
        typing_speed: TypingSpeed | None = None,
        auto: bool = False,
        loop: bool = False,
        titled: bool = False,
        clock: Callable[[], float] = time.monotonic,
        random: Random | None = None,
    ) -> None:
        """`auto` and `loop` are as in `Switches`. Without them, `titled` puts a title page before the first step."""
        self.session = session
        self.position = Position(playlist)
        self.switches = Switches(typing_speed or TypingSpeed(), auto or loop, loop)
        self.notices = Notices(clock, self._publish_change)
        self.confirmations = Confirmations(self._show_confirmation)
        self.player = StepPlayer(session, projector, self._enter_phase, clock, random or Random())
        self._planned = playlist
        self._projector = projector
        self._has_title = titled and not self.switches.auto
        self._preparation = LabPreparation(session, self.confirmations, self._publish_change)
        self._first_command: LabCommand | None = None
        """The lab command that ran first in the last preparation, so that a retry runs it too."""
        self._polls = Polls(session.state)
        self._background = BackgroundTasks(session.bus)
        self._playback = RecordedPlayback(clock, self.notices)
        self._captures_by_page: dict[Page, PageCapture] = {}
        self._saved_positions: SavedPositions | None = None
        self._story_start = 0.0
        self._countdown = Countdown()
        self._clock = clock
        self._began = clock()
        self._phase_began = self._began
        self._last_tick = self._began
        self._wake = asyncio.Event()
        self.status = self._build_status()
        """The status that was published last."""
        session.bus.listen(self._on_event)

    @property
    def slide(self) -> Slide:
        """What the audience sees."""
        return Slide(self.session, self.status)

    @property
    def notes(self) -> PresenterNotes:
        """What the presenter sees."""
        return build_notes(self.slide)

    @property
    def unfinished_lessons(self) -> tuple[Lesson, ...]:
        """The presented lessons, if a later presentation of them would resume here."""
        position = self.position.main
        is_finished = position.playlist.find_page(position.first_unseen_index) is None
        return () if is_finished or self.switches.loop else self._planned.lessons

    def open(self, start: Step | None = None) -> None:
        """Start with a step, by default where the last presentation of these lessons ended."""
        backend = self.session.state.backend
        saved = None
        if backend is not None and backend.folder is not None and not self.switches.loop:
            self._saved_positions = SavedPositions(backend.folder, backend.runner.course)
            if start is None:
                saved = self._saved_positions.find_resumable(self._planned, backend.runner.progress.last)
        self._begin(start if saved is None else self._planned.course.step(saved.step), saved)

    def close(self) -> None:
        """End the presentation."""
        self.session.bus.unlisten(self._on_event)
        self.player.close()
        self._polls.close()
        self._preparation.close()
        self._background.cancel()
        self.confirmations.close()
        self.session.step_wait.stop()

    # Time

    async def run(self, start: Step | None = None) -> None:
        """Open the presentation, and run it until cancelled."""
        self.open(start)
        while True:
            self._wake.clear()
            timer = asyncio.get_running_loop().call_later(self.tick(), self._wake.set)
            await self._wake.wait()
            timer.cancel()

    def tick(self) -> float:
        """Do what is due, and return the seconds until the next call."""
        now = self._clock()
        speed = self.switches.typing_speed
        elapsed = (now - self._last_tick) * speed.speed
        self._last_tick = now
        if self._can_type and not self.switches.by_keys:
            if speed.instant:
                self.player.type_next()
            else:
                self.player.advance(elapsed)
        if not self._is_time_stopped and self._countdown.advance(elapsed, lambda: self._projector.pages):
            self._continue_automatically()
        self.player.check_command()
        self._playback.tick()
        self._publish_status()
        delays = [OUTCOME_INTERVAL if self.player.awaits_outcome else STATUS_INTERVAL]
        if self.player.is_busy or self.position.phase == "running" or self._preparation.is_preparing:
            delays.append(WAIT_INTERVAL)
        if not self._is_time_stopped:
            typing = self.player.seconds_left if self._can_type and not self.switches.by_keys else None
            delays += [
                seconds / speed.speed for seconds in (typing, self._countdown.seconds_left) if seconds is not None
            ]
        return min(delays)

    @property
    def _is_time_stopped(self) -> bool:
        return self.switches.stop_time or self.position.earlier is not None or self.confirmations.current is not None

    @property
    def _can_type(self) -> bool:
        return self.player.is_typing and not self._is_time_stopped and not self.position.is_detour

    def _continue_automatically(self) -> None:
        position = self.position
        if position.phase in STOPS:
            self._restart_loop()
        elif position.is_detour and position.step.kind.acts and self._find_unfinished_lesson() is not None:
            # Only the presenter may end a lesson.
            self.end_detour()
        else:
            self._continue()

    # Keys

    def press(self, key: Key) -> None:
        """Handle a key. While the presenter is asked a question, the keys answer that."""
        switches = self.switches
        if switches.is_away:
            return
        match key:
            case _ if self.confirmations.current is not None:
                self.confirmations.press(key)
            case "next" | "back" if switches.black or switches.cluster:
                self.set_switches(black=False, cluster=False, paused=switches.paused and key == "back")
            case "next":
                self._next()
            case "back":
                self._back()
            case "skip":
                self._skip()
            case "again":
                self._again()
            case "repair":
                self._repair()
            case "undo":
                self._offer_undo()
            case "restart":
                self.show_step()
                if self.position.phase != "preparing":
                    self._begin()
            case "pause":
                self.set_switches(paused=not switches.paused)
            case "black":
                self.set_switches(black=not switches.black)
            case "cluster":
                self.set_switches(cluster=not switches.cluster)
            case "recorded":
                self._playback.toggle()
            case "faster" | "slower":
                self.switches = replace(
                    switches, typing_speed=switches.typing_speed.faster(1 if key == "faster" else -1)
                )
        self._publish_change()

    def set_switches(self, **changes: bool) -> None:
        """Change fields of `switches`."""
        self.switches = replace(self.switches, **changes)  # type: ignore[arg-type]
        self._publish_change()

    def show_step(self) -> bool:
        """Show the current step again; return whether something else was shown."""
        was_hidden = self.switches.black or self.switches.cluster or self.position.earlier is not None
        self.set_switches(black=False, cluster=False)
        self._move(replace(self.position, earlier=None))
        return was_hidden

    def keystroke(self) -> bool:
        """Type the command's next character, if each key press types one. Return False if nothing was typed."""
        if not self.switches.by_keys or not self._can_type:
            return False
        self.player.type_next(1)
        return True

    def return_from_shell(self, *, touched: bool) -> None:
        """Take the keyboard back. If the presenter has `touched` the presentation's shell, type its command again."""
        active = self.position.active
        if touched and active.phase in ("typing", "ready"):
            self.player.begin(active.step, self.switches.typing_speed, printed=True)
        self.set_switches(own_shell=False)

    def _next(self) -> None:
        self.set_switches(paused=False)
        position = self.position
        is_sudden = position.phase == "result" or (position.phase == "ready" and appears_at_once(position.step))
        is_new = not self.switches.typing_speed.instant and self._clock() - self._phase_began < MIN_PAGE_SECONDS
        if self.switches.own_shell:
            return
        if position.earlier is not None:
            if not self._projector.next_page():
                self._move(transitions.page_forward(position))
        elif not (is_sudden and is_new):
            self._continue()

    def _continue(self) -> None:
        position = self.position
        is_busy = self.player.is_busy and not position.is_detour
        match position.phase:
            case "title":
                self._advance()
            case "running" if position.is_in_setup_step:
                if not self._projector.next_page():
                    self._turn_recap_page(1)
            case "text" | "result" | "recap" if not position.is_in_setup_step and self._projector.next_page():
                self._countdown.start_page()
            case "text" if not is_busy:
                self._begin_step()
            case "typing":
                self.player.type_next()
            case "ready" if not is_busy:
                self.player.enter(position.step)
            case "result" | "refused" | "failed":
                self._advance(begins=True)
            case "unprepared":
                self._move(transitions.open_step(position, position.index))
            case "recap" if not self._turn_recap_page(1):
                self._advance()
            case _:
                pass

    def _back(self) -> None:
        position = self.position
        if position.earlier is None and position.phase == "unprepared":
            self._prepare(position, first=self._first_command)
        elif position.earlier is None and position.phase in STOPS:
            self._move(transitions.retry(position))
        elif position.earlier is None and position.phase == "ended" and position.has_recap:
            self._move(transitions.enter(position, "recap"))
        elif not self._projector.previous_page() and not self._turn_recap_page(-1):
            self._move(transitions.page_back(position))

    def _turn_recap_page(self, by: int) -> bool:
        """Move `by` pages in the recap. Return False if there is no such page, or if the recap is not shown."""
        slide = self.slide
        number = self.position.recap_page + by
        if slide.content != "recap" or not 0 <= number < len(slide.recap):
            return False
        self._move(replace(self.position, recap_page=number))
        return True

    def _skip(self) -> None:
        """Go to the next step. While the lab is being prepared or a snapshot is being saved, cancel only that."""
        self.show_step()
        phase = self.position.phase
        if (self.slide.is_busy or phase == "title") and self.session.auto_snapshots.saving is not None:
            self.session.auto_snapshots.stop()
        elif phase in ("title", "preparing"):
            self.session.task_runner.stop()
        else:
            self._advance()

    def _again(self) -> None:
        """Run the step on the screen again, whatever its result."""
        position = transitions.repeat(self.position)
        if position is None:
            return
        self.set_switches(black=False, cluster=False)
        if position.phase == "unprepared":
            self._prepare(position, first=self._first_command)
            return
        self._polls.reset(position.step)
        self._move(position)
        if position.step.kind.acts:
            self._begin_step()

    # Steps

    def _begin(self, step: Step | None = None, saved: SavedPosition | None = None) -> None:
        """Start with a step, by default the first one. `saved` is where an earlier presentation ended."""
        position = transitions.start(self._planned, step or self._planned.lessons[0].steps[0])
        self._last_tick = self._clock()
        self._began = self._last_tick - (0.0 if saved is None else saved.elapsed)
        self.player.forget_commands()
        self._polls.reset(*self._planned.course.steps)
        self._captures_by_page.clear()
        if saved is not None:
            self._polls.restore(saved.votes_by_step, saved.estimates_by_step)
            self._prepare(replace(position, is_continued=True), entered=saved.entered)
        elif self._has_title and position.index == 0:
            self._move(transitions.enter(position, "title"))
            self._prepare_opening()
        else:
            starts_lesson = position.index == 0 or position.playlist.begins_lesson(position.step)
            first = self._offer_restart(position.playlist, position.lesson) if starts_lesson else None
            self._prepare(position, first=first)

    def _advance(self, *, begins: bool = False) -> None:
        """Go to the next step. With `begins`, begin it at once if it has no text to read first.

        Beginning a step only shows its command or announces what the step will break on purpose. Another key runs it.
        """
        old = self.position
        position = transitions.advance(old)
        if position.phase == "preparing":
            has_failed = old.opening is not None and old.opening.state == "failed"
            if has_failed:
                first = self._offer_restart(old.playlist, old.playlist.lessons[0])
            elif old.playlist.builds_again_after(old.lesson):
                first = self._offer_restart(position.playlist, position.lesson)
            else:
                first = None
            self._prepare(position, first=first)
        elif position.phase == "ended" and self.switches.loop:
            self._restart_loop()
        else:
            self._move(position)
            has_text = not position.is_in_setup_step and position.playlist.has_text_page(position.step)
            if begins and position.phase == "text" and not has_text and old.suspension is None:
                self._begin_step()

    def _begin_step(self) -> None:
        position = self.position
        step = position.step
        progress = self.session.progress_actions
        if step.kind.acts and position.is_detour:
            self._continue_from_detour()
        elif step.kind.acts:
            self.player.begin(step, self.switches.typing_speed, again=position.rerun != "no")
        elif not isinstance(step.kind, QuestionStep):
            progress.mark_read(step.id)
            self._advance(begins=True)
        else:
            if step.kind.is_prediction:
                # The presenter has made no prediction.
                progress.mark_read(step.id)
            else:
                progress.answer(step.id, step.kind.right)
            self._move(transitions.enter(position, "result"))
            if not has_result_to_show(position, step, self._polls.votes_by_step):
                self._advance(begins=True)

    def _enter_phase(self, phase: Phase, problem: str) -> None:
        self._move(transitions.update_active(self.position, lambda active: transitions.enter(active, phase, problem)))

    # Detours

    def jump(self, target: str) -> None:
        """Begin a detour to a lesson or a step by its id, or return to the lesson that was left; raises KeyError."""
        course = self._planned.course
        lesson = next((lesson for lesson in course.lessons if lesson.id == target), None) or course.lesson_of(target)
        step = lesson.steps[0] if target == lesson.id else course.step(target)
        self.show_step()
        if self.position.phase == "preparing":
            return
        if target == self.position.active.lesson.id and self.end_detour():
            return
        position = transitions.suspend(self.position, step, "detour")
        backend = self.session.state.backend
        if self.session.state.recorded:
            # The recording has the cluster that fits the step.
            self._prepare(position)
            return
        self._move(position)
        is_past_start = target == lesson.id and backend is not None and has_progress_past_start(backend.runner, lesson)
        if backend is not None and is_past_start and self._can_restart:
            self._background.spawn(self._restart_for_detour(backend, lesson), "planning the restart")

    async def _restart_for_detour(self, backend: Backend, lesson: Lesson) -> None:
        detour = self.position
        plan = await self._preparation.ask_to_restart(backend, lesson)
        if plan is not None and self.position.is_at(detour):
            carry_out = self.session.operations.carry_out
            self._prepare(self.position, first=lambda backend, report: carry_out(backend, plan, report))

    def end_detour(self) -> bool:
        """Return to the position that the presenter has left; return False if there is no detour."""
        if not self.position.is_detour:
            return False
        self._move(transitions.resume(self.position))
        return True

    def _continue_from_detour(self) -> None:
        """Prepare the lab for the step of a detour, and begin it. Ask first if that would end an unfinished lesson."""
        lesson = self._find_unfinished_lesson()
        if lesson is None:
            self._prepare(self.position, begins=True)
            return
        question = (
            f"Lesson {lesson.number}, “{lesson.title}”, is unfinished. Before this step can run, that lesson's last "
            "step has to put everything back.\n\nEnd it? It will then start again from its first page."
        )
        confirmation = Confirmation(self.session.state.text(question), "End the lesson")
        self.confirmations.ask(confirmation, partial(self._answer_ending, lesson))

    def _answer_ending(self, lesson: Lesson, yes: bool) -> None:
        async def end_lesson(backend: Backend, report: Report) -> None:
            await revert_lesson(backend.runner, lesson, report)
            backend.runner.tracker.reset_runs(lesson)

        if yes:
            self._prepare(self.position, first=end_lesson, begins=True)
        else:
            self._advance()

    def _find_unfinished_lesson(self) -> Lesson | None:
        backend = self.session.state.backend
        return None if backend is None else backend.runner.find_unfinished_lesson()

    # The lab

    @property
    def _can_restart(self) -> bool:
        """An automatic presentation asks nothing, a recording cannot be changed, and a night has a fixed start."""
        state = self.session.state
        return not self.switches.auto and not state.recorded and state.lab_name != NIGHT_LAB

    def _offer_restart(self, playlist: Playlist, first: Lesson) -> LabCommand | None:
        """Return a lab command that offers to restart the next lesson that uses the nodes."""
        lesson = next(filter(uses_nodes, playlist.lessons[playlist.lessons.index(first) :]), None)
        return self._preparation.offer_restart(lesson) if lesson is not None and self._can_restart else None

    def _prepare_opening(self) -> None:
        """Prepare the lab for the first lesson with a command in the background, and take a snapshot of it."""
        step = find_opening_step(self._planned)
        if step is None:
            return

        def end(_: Phase, problem: str) -> None:
            self._preparation.repair_reason = ""
            if not problem:
                self.session.auto_snapshots.save_in_background(step.id)
            self._move(replace(self.position, opening=Opening(step, "failed" if problem else "ready", problem)))

        self._move(replace(self.position, opening=Opening(step)))
        self._preparation.prepare(step, end, first=self._offer_restart(self._planned, self._planned.lessons[0]))

    def _prepare(
        self,
        position: Position,
        *,
        first: LabCommand | None = None,
        entered: float = 0.0,
        begins: bool = False,
    ) -> None:
        """Prepare the lab for a position's step, and then show it. The other options are those of `LabPreparation`."""

        def end(phase: Phase, problem: str) -> None:
            self._enter_phase(phase, problem)
            if begins and phase == "text":
                self._begin_step()

        self._first_command = first
        self._move(transitions.prepare(position, position.index))
        self._preparation.prepare(position.step, end, first=first, entered=entered, saves=self.switches.loop)

    def _restart_loop(self) -> None:
        """Start the next round. First restore the snapshot from the loop's start, if it could be saved."""

        def end(phase: Phase, problem: str) -> None:
            if problem:
                self._enter_phase(phase, problem)
            else:
                self._begin()

        if self._preparation.has_snapshot:
            self._move(Position(self._planned))
            self._preparation.restore(end)
        else:
            self._begin()

    def _repair(self) -> None:
        """Bring the lab back to the state that the current step needs."""
        self.show_step()
        self.end_detour()
        old = self.position
        if old.opening is not None and old.opening.state != "preparing":
            self._prepare_opening()
        if old.phase in ("title", "preparing") or old.opening is not None or old.has_ended:
            return

        def end(phase: Phase, problem: str) -> None:
            self._move(transitions.end_repair(self.position, old.phase, phase, problem))
            if self.position.phase == "text" and self.position.rerun != "no":
                self._begin_step()

        self._move(transitions.enter(old, "preparing"))
        has_run = old.has_run and old.step.kind.acts
        self._preparation.repair(old.step, end, has_run=has_run, is_done=old.phase == "result")

    def _offer_undo(self) -> None:
        """Ask whether to bring back the lab as it was before pghalab last replaced something."""
        backend = self.session.task_runner.request_backend()
        if backend is None:
            return
        try:
            point = find_undo_point(backend.runner)
        except LabError as error:
            self.notices.add(error.what)
            return

        def end(_: Phase, problem: str) -> None:
            if problem:
                self.notices.add(problem)

        def answer(yes: bool) -> None:
            if yes:
                self._preparation.undo(point, end)

        question = f"Bring back {point.describe()}? The presentation stays on its page."
        self.confirmations.ask(Confirmation(question, UNDO), answer)

    # Effects

    def _move(self, position: Position) -> None:
        """Set the position, and bring everything that depends on it up to date."""
        old = self.position
        self.position = position
        if old.main.phase == "title" and position.main.phase != "title":
            self._began = self._clock()
        if not position.active.is_at(old.active):
            self._follow_active_step(old.active, position.active)
        if not position.main.is_at(old.main):
            self._save(position.main)
        self._polls.follow(position)
        self._publish_change()
        if not position.is_at(old):
            self._phase_began = self._clock()
            self._countdown.start(plan_phase(self.slide))

    def _follow_active_step(self, old: Position, new: Position) -> None:
        step = new.step
        is_other_step = step is not old.step
        if is_other_step or new.phase in ("title", "preparing", "text") or new.has_ended:
            self.player.stop_run()
            self.player.leave()
        if is_other_step and not self._preparation.is_preparing:
            self._preparation.repair_reason = ""
        if new.is_step_open and (is_other_step or not old.is_step_open):
            self.session.progress_actions.set_position(step.id)
            self.session.progress_actions.open_step(step.id)
            self.session.auto_snapshots.save_in_background(step.id)
        cluster = self.session.state.cluster
        if new.phase == "preparing" and self.session.state.recorded:
            # The recording's clock can jump back.
            self._story_start = 0.0
        elif new.phase == "running" and step.disrupts and not is_failing(cluster):
            self._story_start = get_last_reading_time(cluster)
        self._playback.set_running_step(step if new.phase == "running" else None)
        backend = self.session.state.backend
        if backend is not None and (new.phase == "running" or new.phase in STOPS):
            find = partial(find_mistakes, backend.runner, step, is_waiting=new.phase == "running", has_run=new.has_run)
            self.session.step_wait.follow(step, find)
        else:
            self.session.step_wait.stop()

    def _save(self, position: Position) -> None:
        if self._saved_positions is not None and position.phase not in ("preparing", "typing", "ready", *STOPS):
            saved = to_saved_position(position, self._planned.steps[0], self._clock() - self._began, self._polls)
            self._saved_positions.set(self._planned.lessons, saved)

    def _show_confirmation(self) -> None:
        self._projector.show_confirmation(self.confirmations)
        self._publish_change()

    def _on_event(self, event: SessionEvent) -> None:
        self._preparation.handle(event)
        self._polls.handle(event)
        if not (isinstance(event, CommandTyped) and self.switches.own_shell):
            self.player.handle(event)
        if isinstance(event, NoticePosted) and event.severity != "information":
            self.notices.add(event.text)
        elif isinstance(
            event, (CommandTyped, VotesCounted, EstimatesReceived, StatesChanged, ClusterUpdated, WaitChanged)
        ):
            self._publish_change()

    # Status

    def _publish_change(self) -> None:
        self._wake.set()
        self._publish_status()

    def _publish_status(self) -> None:
        status = self._build_status()
        if self.position.earlier is None and (page := self.position.current_page) is not None:
            self._captures_by_page[page] = Slide(self.session, status).capture()
        if status != self.status:
            self.status = status
            self.session.bus.publish(PresentationChanged(status))

    def _build_status(self) -> PresentationStatus:
        position = self.position
        return PresentationStatus(
            position=position,
            switches=self.switches,
            player=self.player.status,
            seconds=int(self._clock() - self._began),
            votes_by_step=dict(self._polls.votes_by_step),
            estimates_by_step=dict(self._polls.estimates_by_step),
            capture=None if position.earlier is None else self._captures_by_page.get(position.earlier),
            wait=find_wait(self.session, position, self.player),
            recording=self._playback.visible,
            story_start=self._story_start,
            repair_reason=self._preparation.repair_reason,
            findings=list_findings(self.session.state),
            confirmation=self.confirmations.current,
            notices=tuple(self.notices.current),
        )
