"""The state machine of a presentation: the current step, its phase, and the effect of each of the presenter's keys.

It types commands on a `Projector`, the audience's screen, and publishes `PresentationChanged`. The console's session
runs the steps that are not typed. A step's phase is what the audience sees of it, such as `typing` or `running`. Method
calls control it, and `tick` advances the time.

A page is a step that the audience sees; setup steps, the scripts that pghalab runs between pages, get only a line of
progress. Preparing the lab runs the earlier steps that a step depends on. On a detour, the presenter shows another
lesson and then returns. The recap at the end lists each lesson's rule to remember, its one-sentence takeaway.

The playlist has the steps to present, in order. The history has the pages that were shown, so that the presenter can go
back to them. A lab command is an operation on the whole lab, such as restoring a snapshot.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from random import Random

from pghalab.course.events import SUCCESSFUL
from pghalab.course.models import Lesson, Step
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.confirmation import Confirmation, Confirmations
from pghalab.presenter.countdown import READY_SECONDS, Countdown, phase_seconds, recap_page_seconds
from pghalab.presenter.detour import Detour
from pghalab.presenter.findings import DiagnosisWatcher
from pghalab.presenter.history import PresentationHistory
from pghalab.presenter.lab_preparation import LabPreparation
from pghalab.presenter.notices import Notices
from pghalab.presenter.opening import BackgroundPreparation, find_opening_step
from pghalab.presenter.page_capture import capture_page
from pghalab.presenter.pages import is_typed
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.recap import LessonRule, paginate_rules
from pghalab.presenter.recorded_playback import RecordedPlayback
from pghalab.presenter.rollback import (
    describe_restart,
    describe_rollback,
    find_first_lesson_using_nodes,
    has_progress_past_start,
    roll_back,
)
from pghalab.presenter.saved_positions import SavedPosition, SavedPositions
from pghalab.presenter.status import Phase, PresentationChanged, PresentationStatus, build_status
from pghalab.presenter.step_player import LostNodes, Projector, StepPlayer
from pghalab.presenter.switches import PresentationSwitches
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.session.events import (
    ClusterUpdated,
    CommandTyped,
    EstimatesReceived,
    LabCommandFinished,
    NoticePosted,
    QuestionHidden,
    QuestionShown,
    RunFinished,
    SessionEvent,
    StatesChanged,
    VotesCounted,
)
from pghalab.session.lab_tasks import restart_lesson
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.session.task_runner import LabCommand
from pghalab.suggested_commands import NIGHT_LAB

STATUS_INTERVAL = 1.0
OUTCOME_INTERVAL = 0.1
"""Seconds between two checks whether a command has ended."""
WAIT_INTERVAL = 0.25
"""Seconds between two updates of a wait."""
MIN_PAGE_SECONDS = 0.6
"""The debounce time after a new page: an earlier key press is a double click, or was meant for the previous page."""
RESTART_SECONDS = 30.0
"""Seconds after which a looping, unattended presentation restarts after a failed step."""
CONTINUED = "Continued where the last presentation of these lessons ended. You can restart it."
_AFTER_RESULT: tuple[Phase, ...] = ("seen", "recap", "over")
AWAY = "“What if?” is on the projector. Leave it there to continue."


class Presentation(PresentationSwitches):
    """A presentation; call `close` at its end."""

    def __init__(
        self,
        session: Session,
        playlist: Playlist,
        board: Projector,
        *,
        start: Step | None = None,
        typing_speed: TypingSpeed | None = None,
        auto: bool = False,
        loop: bool = False,
        titled: bool = False,
        clock: Callable[[], float] = time.monotonic,
        random: Random | None = None,
    ) -> None:
        """`start` is the first step, by default the step at which the last presentation of these lessons ended.

        With `auto`, the presentation continues without key presses. With `loop`, it also restarts at the end, after
        restoring the lab. `titled` puts a title page before the first step, unless `auto` or `loop` is set.
        """
        self.notices = Notices(clock, self._publish_change)
        super().__init__(typing_speed or TypingSpeed(), RecordedPlayback(clock, self.notices))
        self.session = session
        self.playlist = playlist
        self.board = board
        self.auto = auto or loop
        self.loop = loop
        self._has_title = titled and not self.auto
        self.phase: Phase = "moving"
        self.index = 0
        """The index of the current step in the playlist."""
        self.recap_index = 0
        """The index of the current page of the recap."""
        self._start = start
        self._lessons = playlist.lessons
        self._saved_positions: SavedPositions | None = None
        """The store for the current position; None if the position is not saved."""
        self._continued_step = ""
        """The step at which the last presentation ended, until the next one is shown."""
        self.stop_reason = ""
        """Why the presentation is in the phase `stopped`."""
        self.is_refused = False
        """The presentation has stopped before the command of the step ran."""
        self.votes_by_step: dict[str, tuple[int, ...]] = {}
        self.estimates: dict[str, tuple[float, ...]] = {}
        """The audience's estimates, by the step that asked for them."""
        self.clock = clock
        self.began = clock()
        self.player = StepPlayer(session, board, self._set_phase, self._stop_step, clock, random or Random())
        self.confirmations = Confirmations(self._show_confirmation)
        self._preparation = LabPreparation(session, self.confirmations, self._stop_step, self._announce_repair)
        self._first_command: LabCommand | None = None
        """The lab command that ran first in the last preparation, so that a retry runs it too."""
        self.opening: BackgroundPreparation | None = None
        """The preparation that runs in the background from the title page on.

        None without a title page, and once the first lesson with a command has begun.
        """
        self.detour: Detour | None = None
        self.findings = DiagnosisWatcher(session, self._publish_change)
        self.repair_reason = ""
        """Why the cluster is being repaired, or was repaired, for the current step; empty without a repair."""
        self._lost_nodes = LostNodes(session.state)
        self._rerun = False
        """Run the step although it is done."""
        self._presses_enter_automatically = False
        """Run the step without waiting for a key once its command is typed."""
        self._interrupted: tuple[int, Phase] | None = None
        """Where to return after an earlier step was run again: the index of the step, and its phase."""
        self.is_preparing = False
        """The missing steps before the current one are running, or have failed."""
        self._has_snapshot = False
        """There is a snapshot to restart from."""
        self._countdown = Countdown()
        self._last_tick = self.began
        self._phase_began = self.began
        self._published_status: PresentationStatus | None = None
        self._wake = asyncio.Event()
        session.bus.listen(self._on_event)

    @property
    def step(self) -> Step:
        """The current step."""
        return self.playlist.steps[self.index]

    @property
    def votes(self) -> tuple[int, ...]:
        """The audience's votes on the current step."""
        return self.votes_by_step.get(self.step.id, ())

    @property
    def elapsed(self) -> float:
        """The seconds since the first step. The title page does not count."""
        is_waiting = self.phase == "title" or (self.detour is not None and self.detour.phase == "title")
        return 0.0 if is_waiting else self.clock() - self.began

    @property
    def shown_state(self) -> SessionState:
        """The session's state for filling in the texts on the screen.

        On an earlier page, it has the cluster as it was then.
        """
        moment = self.history.moment
        return self.session.state if moment is None else self.session.state.with_cluster(moment.cluster)

    @property
    def _can_ask_presenter(self) -> bool:
        """Whether the presenter can be asked before the lab is rolled back.

        An automatic presentation has no presenter, the replay of a recording cannot be changed, and a night (on-call
        exercise) has a fixed start.
        """
        state = self.session.state
        return not self.auto and not state.recorded and state.lab_name != NIGHT_LAB

    @property
    def has_run(self) -> bool:
        """Whether the command of the current step was entered."""
        is_failed = self.phase == "stopped" and not self.is_refused
        return is_failed or self.phase == "running" or self.phase in _AFTER_RESULT

    @property
    def has_ended(self) -> bool:
        """Whether the last step is over."""
        return self.phase in ("recap", "over")

    @property
    def shown_lessons(self) -> list[Lesson]:
        """The lessons of which at least one page was shown."""
        shown = self.history.step_ids
        return [lesson for lesson in self.playlist.lessons if any(step.id in shown for step in lesson.steps)]

    @property
    def recap(self) -> list[list[LessonRule]]:
        """The pages of the recap, with the rules to remember of the lessons that were shown."""
        return paginate_rules(self.shown_lessons, self.session.state.text)

    @property
    def shown_rules(self) -> list[LessonRule]:
        """The rules to remember on the current page of the recap; none before the recap.

        The recap is already shown while the setup steps after the last page are running.
        """
        is_cleaning_up = self.is_in_setup_step and not self.is_preparing and self.playlist.find_page(self.index) is None
        pages = self.recap if self.phase == "recap" or is_cleaning_up else []
        return pages[self.recap_index] if self.recap_index < len(pages) else []

    @property
    def unfinished_lessons(self) -> tuple[Lesson, ...]:
        """The presented lessons, if a later presentation of them would resume here.

        Empty if no page is left to show, or if the presentation runs in a loop.
        """
        is_last_result = self.phase == "seen" and self.playlist.find_page(self.index + 1) is None
        is_finished = self.has_ended or is_last_result or self.playlist.find_page(self.index) is None
        return () if is_finished or self.loop else self._lessons

    @property
    def is_in_setup_step(self) -> bool:
        """Whether the current step is a setup step that is shown only as a line of progress on the following page."""
        return not self.has_ended and self.phase != "title" and not self.playlist.is_page(self.step)

    @property
    def page(self) -> Step | None:
        """The step whose page is to be shown: the current step or, during setup steps, the page that follows them.

        None if the presentation ends after the setup steps, or has to prepare the lab for another lesson first.
        """
        page = self.playlist.find_page(self.index)
        if page is None:
            return None
        way = range(self.index + 1, self.playlist.steps.index(page) + 1)
        return page if all(map(self.playlist.is_consecutive, way)) else None

    def close(self) -> None:
        """End the presentation."""
        self._leave_step()
        self._preparation.stop()
        self.confirmations.close()
        self.findings.stop()
        self.player.close()
        self.session.bus.unlisten(self._on_event)

    # Time

    async def run(self) -> None:
        """Start the presentation, and run it until cancelled."""
        self.open()
        while True:
            self._wake.clear()
            timer = asyncio.get_running_loop().call_later(self.tick(), self._wake.set)
            await self._wake.wait()
            timer.cancel()

    def tick(self) -> float:
        """Do what is due, and return the seconds until the next call."""
        now = self.clock()
        elapsed = (now - self._last_tick) * self.typing_speed.speed
        self._last_tick = now
        if not self.is_suspended:
            if self._types_automatically:
                if self.typing_speed.instant:
                    self.player.type_next()
                else:
                    self.player.advance(elapsed)
            if self._is_automatic and self._countdown.advance(elapsed, lambda: self.board.pages):
                self._continue_automatically()
        self.player.check_command()
        self.recorded_playback.tick()
        self._publish_status()
        delays = [OUTCOME_INTERVAL if self.player.awaits_outcome else STATUS_INTERVAL]
        if self.player.preparing or self.phase in ("running", "moving") or self._preparation.is_preparing:
            delays.append(WAIT_INTERVAL)
        if not self.is_suspended:
            typing = self.player.seconds_left if self._types_automatically else None
            countdown = self._countdown.seconds_left if self._is_automatic else None
            delays += [seconds / self.typing_speed.speed for seconds in (typing, countdown) if seconds is not None]
        return min(delays)

    @property
    def _types_automatically(self) -> bool:
        return self.player.is_typing and not self.by_keys

    @property
    def _is_automatic(self) -> bool:
        return (
            self.auto
            or (self._presses_enter_automatically and self.phase == "ready")
            or (self.is_in_setup_step and self.phase == "seen")
        )

    def _continue_automatically(self) -> None:
        if self.phase == "stopped":
            self._repeat()
        else:
            self._continue()

    # Keys

    def next(self) -> None:
        """Continue: next page, type the command, press Enter, show the result, next step."""
        self.paused = False
        if self.black or self.cluster:
            self.black = False
            self.cluster = False
        elif self.own_shell or self._is_page_new:
            pass
        elif self.history.back is None:
            self._continue()
        elif not self.board.next_page():
            self.history.forward(here=self._last_page_is_shown)
        self._publish_change()

    @property
    def _is_page_new(self) -> bool:
        """Whether a step's result, or a step that runs without typing, appeared less than `MIN_PAGE_SECONDS` ago."""
        appears_at_once = self.phase == "seen" or (self.phase == "ready" and not is_typed(self.step))
        is_shown = appears_at_once and self.history.back is None
        return is_shown and not self.typing_speed.instant and self.clock() - self._phase_began < MIN_PAGE_SECONDS

    def _continue(self) -> None:
        match self.phase:
            case "title":
                self._leave_title()
            case "running" if self.is_in_setup_step:
                if not self.board.next_page():
                    self._turn_recap_page(1)
            case "say" | "seen" | "recap" if not self.is_in_setup_step and self.board.next_page():
                self._countdown.start_page()
            case "recap":
                if not self._turn_recap_page(1):
                    self._finish()
            case "say" if not self.player.preparing:
                self._begin_step()
            case "typing":
                self.player.type_next()
            case "ready" if not self.player.preparing:
                self.player.enter(self.step)
            case "seen":
                self._advance_and_begin()
            case "stopped" if self.is_preparing:
                self.repair_reason = ""
                self._open_step(self.index)
            case "stopped":
                self._leave_step()
                self._advance_and_begin()
            case _:
                pass

    def back(self) -> None:
        """Go back one page; after a failed step, go back to its beginning to run it again."""
        if self.black or self.cluster:
            self.black = False
            self.cluster = False
        elif self.phase == "stopped" and self.history.back is None:
            self._retry()
        elif self.phase == "over" and self.history.back is None and self.recap:
            self._set_phase("recap")
        elif not self.board.previous_page() and not self._turn_recap_page(-1):
            self.history.backward(here=self._last_page_is_shown)
        self._publish_change()

    def _turn_recap_page(self, by: int) -> bool:
        """Move `by` pages in the recap. Return False if there is no such page, or if the recap is not shown."""
        if self.history.back is not None or not self.shown_rules or not 0 <= self.recap_index + by < len(self.recap):
            return False
        self.recap_index += by
        if self.phase == "recap":
            self._set_phase("recap")
        return True

    def _retry(self) -> None:
        """Go back to the beginning of the step, or repeat its preparation."""
        self._leave_step()
        if self.is_preparing:
            self._prepare_step(self.index, first=self._first_command)
        else:
            self._rerun = True
            self._set_phase("say")

    @property
    def _last_page_is_shown(self) -> bool:
        """Whether the current step has reached a phase in which the newest page of the history is its own."""
        return self.phase in ("say", "typing", "ready", "seen") and not self.is_in_setup_step

    def skip(self) -> None:
        """Go to the next step. While the lab is being prepared or a snapshot is being saved, cancel only that."""
        self.present()
        if (self.player.preparing or self.phase == "title") and self.session.auto_snapshots.saving is not None:
            self.session.auto_snapshots.stop()
            return
        self._stop_run()
        if self.phase == "recap":
            self._finish()
        elif self.phase not in ("title", "moving", "over"):
            self._leave_step()
            self._advance()
        self._publish_change()

    def _stop_run(self) -> None:
        """Stop the console's run of the step."""
        active = self.session.task_runner.active
        if self.phase in ("title", "moving") or (active is not None and active.step == self.step.id):
            self.session.task_runner.stop()

    def again(self) -> None:
        """Run the step on the screen again, whatever its result.

        If it is an earlier step, return to the current step afterwards.
        """
        if self.phase in ("title", "moving", "running"):
            return
        page = self.history.page
        self.present()
        if page is not None and page[0] is not self.step:
            self._leave_step()
            if self._interrupted is None:
                self._interrupted = (self.index, self.phase)
            self._open_step(self.playlist.steps.index(page[0]))
        elif self.has_ended:
            return
        self._retry()
        if self.phase == "say" and self.step.kind.acts:
            self._begin_step()
        self._publish_change()

    def keystroke(self) -> bool:
        """Type the command's next character, in the mode in which each key press of the presenter types one.

        Return False if that mode is off, the presentation is suspended, or nothing is left to type.
        """
        if not self.by_keys or self.is_suspended or not self.player.is_typing:
            return False
        self.player.type_next(1)
        self._publish_change()
        return True

    @contextmanager
    def lend_projector(self) -> Iterator[None]:
        """Stay at the current page while the app is suspended for another program. A running step continues."""
        self.is_away = True
        self.notices.add(AWAY, lambda: self.is_away)
        try:
            yield
        finally:
            self.is_away = False
            self._publish_change()

    def return_from_shell(self, *, touched: bool) -> None:
        """Return the keyboard from a shell to the presentation.

        `touched` means that the presenter used the presentation's shell and not a separate one. A command that was not
        entered yet is then typed again.
        """
        self.own_shell = False
        if touched and self.phase in ("typing", "ready"):
            self._leave_step()
            self.player.begin(self.step, self.typing_speed, printed=True)
        self._publish_change()

    def restart(self) -> None:
        """Begin again with the title page or the first step."""
        self.present()
        if self.phase == "moving":
            return
        self._leave_step()
        if self.detour is not None:
            self.index = 0
            self.playlist = self.detour.playlist
        self.begin()

    # Detours

    def jump(self, target: str) -> None:
        """Go to a lesson or a step by its id; raises KeyError. The lab is prepared only when a step runs there.

        During a detour, jumping to the lesson that was left returns to the saved position in it.
        """
        course = self.playlist.course
        lesson = next((lesson for lesson in course.lessons if lesson.id == target), None) or course.lesson_of(target)
        step = lesson.steps[0] if target == lesson.id else course.step(target)
        self.present()
        if self.phase == "moving":
            return
        if self.detour is not None and target == self.detour.lesson.id:
            self.end_detour()
            return
        self._leave_step()
        if not self._can_ask_presenter:
            self._prepare_step(self._add_to_playlist(step))
            return
        if self.detour is None:
            index, phase = self._interrupted or (self.index, self.phase)
            self.detour = Detour(self.playlist, index, phase, not self.is_preparing, len(self.history))
        self._interrupted = None
        self._open_step(self._add_to_playlist(step))
        backend = self.session.state.backend
        if target == lesson.id and backend is not None and has_progress_past_start(backend.runner, lesson):
            self.confirmations.ask(describe_rollback(self.session, lesson), partial(self._answer_rollback, lesson))

    def _answer_rollback(self, lesson: Lesson, yes: bool) -> None:
        if yes:
            self._leave_step()
            self._prepare_step(
                self.index, first=lambda backend, report: roll_back(self.session, backend, lesson, report)
            )

    def end_detour(self) -> bool:
        """Return to the position that the presenter has left; return False if there is no detour."""
        detour = self.detour
        if detour is None:
            return False
        self._leave_step()
        self.history.back = None
        self.history.truncate(detour.history_length)
        self.detour = None
        self._interrupted = None
        self.playlist = detour.playlist
        self.index = detour.index
        if detour.phase == "title":
            self._set_phase("title")
        elif not detour.is_prepared:
            self._prepare_step(detour.index, first=self._first_command)
        else:
            self._open_step(detour.index, detour.phase if detour.phase in _AFTER_RESULT else "say")
            if detour.phase in ("typing", "ready"):
                self._begin_step()
        return True

    def _run_detour_step(self) -> None:
        """Prepare the lab for the step of a detour, and begin it. Ask first if a lesson is unfinished.

        An unfinished lesson has not reverted its changes to the lab yet, and the preparation would revert them.
        """
        backend = self.session.state.backend
        unfinished = backend.runner.find_unfinished_lesson() if backend is not None else None

        def begin() -> None:
            self._open_step(self.index)
            self._begin_step()

        if unfinished is None:
            self._prepare_step(self.index, begin)
            return

        def answer(yes: bool) -> None:
            if yes:
                self._prepare_step(
                    self.index, begin, first=lambda backend, report: restart_lesson(backend.runner, unfinished, report)
                )
            else:
                self._advance()

        self.confirmations.ask(describe_restart(self.session, unfinished), answer)

    # Repairs

    def repair(self) -> None:
        """Bring the lab back to the state that the current step needs.

        If the step had failed or was running, the presentation then shows its result or runs it again.
        """
        self.present()
        self.end_detour()
        if self.opening is not None and self.opening.state != "preparing":
            self._prepare_opening()
        if self.phase in ("title", "moving") or self.opening is not None or self.has_ended:
            return
        phase = self.phase
        has_run = self.has_run and self.step.kind.acts
        was_preparing = self.is_preparing
        self._stop_run()
        self._leave_step()
        self.is_preparing = True
        self.repair_reason = ""
        self._set_phase("moving")

        def fail(reason: str) -> None:
            # Retrying a preparation would repeat the failure that the presenter may just have declined.
            self.is_preparing = was_preparing
            self.repair_reason = ""
            self._stop_step(reason, has_run=has_run)

        then = partial(self._continue_repaired_step, runs=phase in ("running", "stopped"))
        self._preparation.repair(self.step, then, fail, has_run=has_run, is_done=phase == "seen")
        self._publish_change()

    def _continue_repaired_step(self, *, runs: bool) -> None:
        if self._preparation.has_result:
            self._open_step(self.index, "seen")
            return
        self._open_step(self.index)
        if runs and self.step.kind.acts:
            self._rerun = True
            self._presses_enter_automatically = True
            self._begin_step()

    # Steps

    def open(self) -> None:
        """Start with the chosen step, or where the last presentation of these lessons ended."""
        backend = self.session.state.backend
        start = self._start
        elapsed = 0.0
        entered = 0.0
        if backend is not None and backend.folder is not None and not self.loop:
            self._saved_positions = SavedPositions(backend.folder)
            place = self._saved_positions.get(self._lessons) if start is None else None
            if place is not None and self.playlist.course.to_current_ids([place.step]):
                start = self.playlist.course.step(place.step)
                elapsed = place.elapsed
                self._continued_step = start.id
                # After other work on the lab, the checks could pass for another reason.
                is_last = backend.runner.progress.last == start.id
                is_presented = self.playlist.has_optional or not start.optional
                entered = place.entered if is_last and is_presented else 0.0
        self.begin(start, elapsed, entered, is_resumed=bool(self._continued_step))

    def begin(
        self, step: Step | None = None, elapsed: float = 0.0, entered: float = 0.0, *, is_resumed: bool = False
    ) -> None:
        """Start with a step, by default the first one, after preparing the lab.

        When a presentation is resumed, `elapsed` is the seconds presented so far. `entered` is when the step's command
        was entered, as `time.time`, or 0 if it was not.
        """
        self._last_tick = self.clock()
        self.began = self._last_tick - elapsed
        position = self._add_to_playlist(step or self._lessons[0].steps[0])
        earlier = filter(self.playlist.is_page, self.playlist.steps[:position])
        self.history = PresentationHistory(earlier, self.playlist.has_text_page)
        self.player.forget_commands()
        self.detour = None
        self.opening = None
        if self._has_title and position == 0 and not is_resumed:
            self._show_title()
            return
        starts_lesson = self.playlist.begins_lesson(self.playlist.steps[position]) or position == 0
        first = self._offer_rollback(position) if starts_lesson and not is_resumed else None
        self._prepare_step(position, first=first, keeps_failure=not self.session.state.recorded, entered=entered)

    def _offer_rollback(self, position: int) -> LabCommand | None:
        """Return a lab command that offers to roll the lab back to the start of the next lesson that uses the nodes.

        The search begins with the lesson of the step at the index `position`. The command only asks if the lab is
        already past that start. Return None if there is no such lesson, or if the presenter cannot be asked.
        """
        lessons = self.playlist.lessons
        rest = lessons[lessons.index(self.playlist.course.lesson_of(self.playlist.steps[position].id)) :]
        lesson = find_first_lesson_using_nodes(rest)
        return self._preparation.offer_rollback(lesson) if lesson is not None and self._can_ask_presenter else None

    def _show_confirmation(self, confirmation: Confirmation | None) -> None:
        self.board.show_confirmation(confirmation)
        self._publish_change()

    # The title page

    def _show_title(self) -> None:
        self.index = 0
        self.recap_index = 0
        self.is_preparing = False
        self._interrupted = None
        self._continued_step = ""
        self._set_phase("title")
        self._prepare_opening()

    def _prepare_opening(self) -> None:
        """Prepare the lab for the first lesson with a command, in the background while the title page is shown.

        The preparation also takes a snapshot of the lab as it is before that lesson.
        """
        step = find_opening_step(self.playlist)
        if step is not None:
            opening = BackgroundPreparation(step, self.session, partial(self._announce_repair, ""))
            self.opening = opening
            self._preparation.prepare(step, opening.succeed, first=self._offer_rollback(0), on_failure=opening.fail)
            self._publish_change()

    def _leave_title(self) -> None:
        self.began = self.clock()
        self._move_to(0)

    def _move_to(self, position: int) -> None:
        """Open the next step of the talk, after preparing the lab if that is not done yet."""
        opening = self.opening
        if opening is not None and self.playlist.steps[position] is opening.step:
            self.opening = None
            if opening.state == "ready":
                self._open_step(position)
            else:
                self._prepare_step(position, first=self._offer_rollback(0) if opening.state == "failed" else None)
        elif opening is not None or self.phase == "title" or self.playlist.is_consecutive(position):
            self._open_step(position)
        else:
            self._prepare_step(position)

    # The lab

    def _add_to_playlist(self, step: Step) -> int:
        """Return the index of a step, after adding its lesson if that is not presented yet."""
        lesson = self.playlist.course.lesson_of(step.id)
        if lesson not in self.playlist.lessons:
            self.playlist = self.playlist.with_lesson(lesson)
        return self.playlist.locate(step)

    @property
    def is_continued(self) -> bool:
        """Whether the current step is where the previous presentation of these lessons ended, and this one resumed."""
        return self._continued_step == self.step.id

    def _prepare_step(
        self,
        position: int,
        then: Callable[[], object] | None = None,
        *,
        first: LabCommand | None = None,
        keeps_failure: bool = False,
        entered: float = 0.0,
    ) -> None:
        """Run the missing steps before a step, then show it; the options are those of `LabPreparation.prepare`."""
        if self.detour is not None and self.detour.phase == "title":
            self.began = self.clock()
        self.detour = None
        self.opening = None
        self._first_command = first
        self.index = position
        self.recap_index = 0
        self.is_preparing = True
        self._interrupted = None
        self.repair_reason = ""
        self._set_phase("moving")
        self._preparation.prepare(
            self.step, then or self._step_prepared, first=first, keeps_failure=keeps_failure, entered=entered
        )

    def _announce_repair(self, reason: str) -> None:
        self.repair_reason = reason
        self._publish_change()

    def _step_prepared(self) -> None:
        if self.loop and not self._has_snapshot:
            self._preparation.save(self._snapshot_saved)
        else:
            self._open_step(self.index, "seen" if self._preparation.has_result else "say")

    def _snapshot_saved(self) -> None:
        self._has_snapshot = True
        self._open_step(self.index)

    def _repeat(self) -> None:
        """Start the next round of a loop. First restore the snapshot from the loop's start, if it could be saved."""
        self._leave_step()
        if not self._has_snapshot:
            self.begin()
            return
        self.index = 0
        self._set_phase("moving")
        self._preparation.restore(self.begin)

    def _open_step(self, position: int, phase: Phase = "say") -> None:
        if position != self.index:
            self.repair_reason = ""
        # Together, because each change below publishes the status.
        self.index = position
        self.phase = phase
        self.stop_reason = ""
        self._rerun = False
        self._presses_enter_automatically = False
        self.is_preparing = False
        if self.is_continued:
            self.notices.add(CONTINUED, lambda: self.is_continued)
        else:
            self._continued_step = ""
        if self.detour is None:
            self.session.progress_actions.set_position(self.step.id)
        self.session.progress_actions.open_step(self.step.id)
        if self.detour is None:
            self.session.auto_snapshots.save_in_background(self.step.id)
        self._set_phase(phase)

    def _advance_and_begin(self) -> None:
        """Open the next step. Begin it at once if it has no text to read first; otherwise, wait for a key.

        Beginning a step only shows its command or announces what the step will break on purpose. Another key runs it.
        """
        self._advance()
        self._begin_unless_text()

    def _begin_unless_text(self) -> None:
        has_no_text = self.is_in_setup_step or not self.playlist.has_text_page(self.step)
        if self.phase == "say" and has_no_text and self.detour is None:
            self._begin_step()

    def _advance(self) -> None:
        if self._interrupted is not None:
            position, phase = self._interrupted
            self._interrupted = None
            self._open_step(position, phase if phase in _AFTER_RESULT else "say")
        elif self.detour is not None and self.detour.ends_after(self.playlist, self.step):
            self.end_detour()
        elif self.index + 1 < len(self.playlist.steps) and self.detour is not None:
            self._open_step(self.index + 1)
        elif self.index + 1 < len(self.playlist.steps):
            self._move_to(self.index + 1)
        elif self.recap:
            self._set_phase("recap")
        else:
            self._finish()

    def _finish(self) -> None:
        if self.loop:
            self._repeat()
        else:
            self._set_phase("over")

    def _begin_step(self) -> None:
        step = self.step
        if isinstance(step.kind, (QuestionStep, EstimateStep)):
            self.session.bus.publish(QuestionHidden(step.id))
        if isinstance(step.kind, QuestionStep):
            if step.kind.is_prediction:
                # The presenter has made no prediction.
                self.session.progress_actions.mark_read(step.id)
            else:
                self.session.progress_actions.answer(step.id, step.kind.right)
            self._set_phase("seen")
        elif not step.kind.acts:
            self.session.progress_actions.mark_read(step.id)
            self._advance_and_begin()
        elif self.detour is not None:
            self._run_detour_step()
        else:
            self.player.begin(step, self.typing_speed, again=self._rerun)

    def _leave_step(self) -> None:
        """Cancel what is in progress in the current step."""
        self.player.leave()
        if self.phase == "say" and isinstance(self.step.kind, (QuestionStep, EstimateStep)):
            self.session.bus.publish(QuestionHidden(self.step.id))
        self._countdown.stop()

    def _set_phase(self, phase: Phase) -> None:
        self.phase = phase
        self._phase_began = self.clock()
        self.stop_reason = ""
        if not self.is_in_setup_step:
            self.history.at(self.step, phase)
        self.recorded_playback.set_running_step(self.step if phase == "running" else None)
        if phase == "running":
            self._lost_nodes.begin()
        if phase in ("running", "stopped"):
            self.findings.follow(self.step, is_waiting=phase == "running", has_run=self.has_run)
        else:
            self.findings.stop()
        self._countdown.stop()
        wait = (
            recap_page_seconds(self.shown_rules) if phase == "recap" else phase_seconds(phase, self.step, self.playlist)
        )
        if wait is not None:
            if phase == "ready" and self._presses_enter_automatically:
                # The audience has read the text before the repair.
                wait = READY_SECONDS
            self._countdown.start(0.0 if self.typing_speed.instant or self.is_in_setup_step else wait)
        if phase == "say":
            self._ask_audience()
        if phase in ("title", "say", "running", "seen", "recap", "over"):
            self._save_position()
        self._publish_change()

    def _save_position(self) -> None:
        """Save where the next presentation continues: at this step, or after it once its result was shown."""
        if self._saved_positions is None or self._interrupted is not None or self.detour is not None:
            return
        first_unseen = self.index + 1 if self.phase == "seen" or self.has_ended else self.index
        rest = self.playlist.steps[first_unseen:]
        entered = time.time() if self.phase == "running" else 0.0
        first = self.playlist.list_steps(self._lessons[0])[0]
        is_between = any(map(self.playlist.is_page, rest)) and (entered or rest[0] is not first)
        place = SavedPosition(rest[0].id, self.elapsed, entered) if is_between else None
        self._saved_positions.set(self._lessons, place)

    def _ask_audience(self) -> None:
        """Ask the audience the step's question, if it has one, with no answers yet."""
        self.votes_by_step.pop(self.step.id, None)
        self.estimates.pop(self.step.id, None)
        if isinstance(kind := self.step.kind, (QuestionStep, EstimateStep)):
            text = self.session.state.text
            choices = tuple(map(text, kind.choices)) if isinstance(kind, QuestionStep) else ()
            self.session.bus.publish(QuestionShown(self.step.id, text(kind.text), choices, time.time()))

    def _stop_step(self, reason: str, *, has_run: bool = False) -> None:
        """Stop because of a problem; the presenter sees the reason and decides.

        `has_run` means that the step's command was entered, which is implied while the step is running.
        """
        self.player.end()
        self.is_refused = self.phase != "running" and not has_run
        self._set_phase("stopped")
        self.stop_reason = reason
        if self.loop:
            self._countdown.start(RESTART_SECONDS)
        self._publish_status()

    # Status

    @property
    def warnings(self) -> tuple[str, ...]:
        """The current problems that the presenter should know about, the most severe first."""
        return build_status(self).warnings

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, (RunFinished, LabCommandFinished)):
            self._preparation.handle(event)
        match event:
            case RunFinished(step, outcome) if step == self.step.id and self.phase == "running":
                run = self.session.task_runner.runs.get(step)
                if outcome in SUCCESSFUL:
                    self._set_phase("seen")
                else:
                    reason = run.reason if run is not None else ""
                    self._stop_step(self.board.problem or reason or f"The step was {outcome}.")
            case CommandTyped(run) if self.phase == "running" and not self.own_shell:
                self.player.note_output(run)
            case VotesCounted(step, counts) if step == self.step.id:
                self.votes_by_step[step] = counts
            case EstimatesReceived(step, estimates):
                self.estimates[step] = estimates
            case NoticePosted(text, severity) if severity != "information":
                self.notices.add(text)
            case ClusterUpdated() if self.phase == "running" and (reason := self._lost_nodes.reason(self.step)):
                # Stop now instead of waiting until the checks time out.
                self._stop_run()
                self._stop_step(reason)
            case StatesChanged() | ClusterUpdated():
                pass
            case _:
                return
        self._publish_change()

    def _publish_change(self) -> None:
        self._wake.set()
        self._publish_status()

    def _publish_status(self) -> None:
        if self.history.back is None and self.history.is_last(self.step, self.phase):
            self.history.store_capture(capture_page(self, self.step))
        status = build_status(self)
        if status != self._published_status:
            self._published_status = status
            self.session.bus.publish(PresentationChanged(status))
