"""The lesson screen: one step of a lesson, the shells, and panes with the live state of the cluster.

The screen has four areas that can get the focus: the lesson, the shells, the live panes and the course's outline.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar

from textual import on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.events import Click, Key, Resize
from textual.widget import Widget
from textual.widgets import OptionList

from pghalab.cluster.models import ClusterState
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.steps import ReadStep, is_page
from pghalab.course.templating import MEMBER_PLACEHOLDERS
from pghalab.screens.base import SessionMessage, on_session_event
from pghalab.screens.lesson.continue_key import ContinueKeyController
from pghalab.screens.lesson.details import DetailController
from pghalab.screens.lesson.display import DisplayController
from pghalab.screens.lesson.focus import FocusManager
from pghalab.screens.lesson.hints import HintController
from pghalab.screens.lesson.layout import MIN_FRAMED_ROWS, THREE_PANES_COLUMNS, TWO_PANES_COLUMNS
from pghalab.screens.lesson.navigation import Navigator
from pghalab.screens.lesson.shells import ShellArea
from pghalab.screens.lesson.step import StepController
from pghalab.screens.live_log import open_live_log
from pghalab.screens.pane_screen import PaneScreen
from pghalab.screens.resize_guard import ResizeGuard
from pghalab.screens.restart_dialog import offer_lab_reset
from pghalab.session.events import (
    ClusterUpdated,
    CommandTyped,
    ControlChanged,
    CourseRead,
    LabCommandFinished,
    LabErrorChanged,
    LabOpened,
    ObstacleChanged,
    OutputContinued,
    RunFinished,
    RunProgressed,
    SessionEvent,
    SetupProgressChanged,
    StatesChanged,
    StepAttempted,
    TaskStarted,
    WaitChanged,
)
from pghalab.session.layout import TABLES
from pghalab.session.steps.conclusion import find_due_conclusion
from pghalab.session.steps.exercise_log import list_typed_commands
from pghalab.session.steps.predictions import describe_hidden_answer, list_answered_predictions
from pghalab.session.steps.recall import hide_known_commands, save_typed
from pghalab.session.steps.step_command import StepCommand
from pghalab.session.steps.story_visibility import is_failure_under_way
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import bindings
from pghalab.widgets.lesson.cluster_changes import ClusterChanges
from pghalab.widgets.lesson.compact_step import CompactStepView
from pghalab.widgets.lesson.estimate import EstimateCard
from pghalab.widgets.lesson.key_hints import KeyHints
from pghalab.widgets.lesson.question import QuestionCard
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.lesson.top_line import TopLine
from pghalab.widgets.lesson.watched_panes import WatchedPanes
from pghalab.widgets.live_pane import LivePane, PaneColumn
from pghalab.widgets.outline import Outline
from pghalab.widgets.pane_title import PaneTitle

SAMPLE_NAMES = "pgha1 192.168.50.10 {{auth_method}}"
"""A sample of the names and settings that differ between labs. If its rendering changes, the step is rendered again."""


class LessonPane(Vertical):
    """The pane with the step's title, and either its full page or the compact step view."""

    ALLOW_MAXIMIZE = True

    def on_resize(self) -> None:
        """Ask the screen to fit the compact step view to the new width."""
        self.post_message(StepView.Changed())


class LessonScreen(PaneScreen):
    """Shows one step beside the live cluster. Its controllers handle the keys that act on the step or leave it."""

    CSS_PATH = "lesson.tcss"
    HORIZONTAL_BREAKPOINTS: list[tuple[int, str]] | None = [  # noqa: RUF012
        (0, "-one"),
        (TWO_PANES_COLUMNS, "-two"),
        (THREE_PANES_COLUMNS, "-three"),
    ]
    VERTICAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-low"), (MIN_FRAMED_ROWS, "-short"), (30, "-high")]  # noqa: RUF012
    ALLOW_IN_MAXIMIZED_VIEW = "#foot"
    AUTO_FOCUS = ""

    BINDINGS: ClassVar[list[BindingType]] = [*bindings("lesson"), *bindings("typing"), *bindings("panes")]
    NAME: ClassVar[str] = "lesson"

    def __init__(self, step_id: str) -> None:
        super().__init__()
        self._step_id = step_id
        self.focus_manager = FocusManager(self)
        self.display_controller = DisplayController(self)
        self.hint_controller = HintController(self)
        self.navigator = Navigator(self)
        self.step_controller = StepController(self)
        self.typing_controller = ContinueKeyController(self)
        self._detail_controller = DetailController(self)
        self._is_composed = False
        self._names = ""
        """The node names, and the values captured from earlier steps' output, with which the step was rendered."""
        self._prose = ""
        """The step's text as it was rendered, with the names of the leader and the replicas at that time."""
        self._rows_seen = 0.0
        """How many rows of the page, from its top, have been on the screen."""
        self._waiting_actions: list[Callable[[], None]] = []
        self._revealed = ""
        """The id of the last step whose command the user chose to see instead of typing it from memory."""

    @property
    def course(self) -> Course:
        """The current version of the course."""
        return self.console.session.state.course

    @property
    def step(self) -> Step:
        """The current step."""
        return self.course.step(self._step_id)

    @property
    def lesson(self) -> Lesson:
        """The lesson of the current step."""
        return self.course.lesson_of(self._step_id)

    @property
    def step_view(self) -> StepView:
        """The widget of the current step."""
        return self.query_one(StepView)

    @property
    def has_parts(self) -> bool:
        """Whether all widgets exist. When the console closes, they are removed one by one."""
        return self._is_composed and self.app.is_running and self.is_attached

    def compose(self) -> ComposeResult:
        """Create the top line, the outline, the lesson, the live panes, the shells, the alerts and the key bar."""
        yield TopLine()
        with Horizontal(id="areas"):
            yield Outline(id="outline")
            with LessonPane(id="lesson"):
                yield PaneTitle(id="title")
                yield StepView(id="page")
                yield CompactStepView(id="task")
                yield WatchedPanes()
                yield ClusterChanges()
            yield PaneColumn(id="live")
        yield ShellArea(self.console.session, id="shell")
        with Vertical(id="foot"):
            yield StableStatic("", id="alerts")
            yield KeyHints()

    def on_mount(self) -> None:
        """Show the step, and update elapsed times every second."""
        self._is_composed = True
        self.display_controller.size = self.app.size
        self.screen_layout_refresh_signal.subscribe(self, ResizeGuard().check, immediate=True)
        # The areas own this timer: when the console closes, they are removed before the screen.
        self.query_one("#areas").set_interval(1.0, self._tick)
        self.watch(self.step_view, "scroll_y", self._note_rows_seen, init=False)
        self.focus_manager.show("lesson")
        self.step_view.show_corrections(self.console.pane_layout.source_text)
        self._show_step()

    # Display

    def go_to(self, step_id: str) -> None:
        """Show another step."""
        self._step_id = step_id
        if self.is_mounted:
            self._show_step()

    @work(exclusive=True, group="show step", exit_on_error=False)
    async def _show_step(self, *, again: bool = False) -> None:
        session = self.console.session
        step = self.step
        if self.is_active and not again and session.state.find_return_position(step.id) is None:
            offer_lab_reset(self.console, step)
        self._names = self._render_names()
        self._prose = session.state.text(step.prose)
        column = self.query_one(PaneColumn)
        # The first failure explains only the map, and none of the tables' columns.
        column.withhold(TABLES if self.lesson is self.course.first_failure else ())
        column.put_first(step.watch)
        self.query_one(CompactStepView).show_first_rows()
        hints_shown = self.step_view.hints_shown if again else 0
        await self.step_view.show(self.lesson, step, session.state.text)
        for _ in range(hints_shown):
            self.step_view.show_hint()
        self._rows_seen = 0.0
        self._show_outline()
        self.query_one(Outline).point_at(f"step:{step.id}")
        self.refresh_bindings()
        self.show_state()
        visible_step = session.state.shown
        session.progress_actions.open_step(step.id)
        if not self.is_active:
            # The lesson changed below another screen.
            session.state.shown = visible_step
        # The alerts depend on the lesson that is shown.
        self._update_display()
        self.focus_manager.focus_step(is_done=session.state.is_done(step.id))
        if again and step.id in session.task_runner.runs:
            self.call_after_refresh(self.step_view.show_results)
        run = session.task_runner.runs.get(step.id)
        if not is_page(step) and run is not None and run.outcome in ("failed", "refused"):
            # A setup step has failed in the background, where only its progress line was visible.
            self.hint_controller.diagnose()
        while self._waiting_actions:
            self._waiting_actions.pop(0)()

    def _run_on_page(self, action: Callable[[], None]) -> None:
        """Run an action now, or once the step's page is loaded, so that a key that was typed ahead is not lost."""
        if self.step_view.ready and self.step_view.step is self.step:
            action()
        else:
            self._waiting_actions.append(action)

    def _note_rows_seen(self) -> None:
        view = self.step_view
        self._rows_seen = max(self._rows_seen, view.scroll_y + view.scrollable_content_region.height)

    def has_unseen_rows(self) -> bool:
        """Return whether the end of the page has not been on the screen yet."""
        view = self.step_view
        seen = max(self._rows_seen, view.scroll_y + view.scrollable_content_region.height)
        return view.ready and view.step is self.step and view.virtual_size.height - seen > 1

    def _render_names(self) -> str:
        state = self.console.session.state
        return state.text(SAMPLE_NAMES) + repr(state.values)

    def _tick(self) -> None:
        """Update the age of the panes' data and the elapsed time of a run, if the screen is visible."""
        if self.has_parts and self in self.app.screen_stack and not self.is_covered:
            self.query_one(PaneColumn).tick()
            self.step_view.tick()
            self._update_display()

    def _show_outline(self) -> None:
        state = self.console.session.state
        self.query_one(Outline).show(
            self.course, state.steps, self.step, skipped=state.skipped, text=state.text, route=state.route
        )

    def show_state(self) -> None:
        """Show the status and the run of the step."""
        session = self.console.session
        step = self.step
        state = session.state
        if step.kind.exercise and self.query_one(ShellArea).screen_command is not None:
            # The learner may save a file without leaving the editor, and then needs the findings of the checks.
            self.step_view.note_command()
        if state.read_only and state.get_record(step.id).commands:
            # The user of the controlling console has attempted the exercise.
            self.step_view.note_command()
        self.step_view.show_status(state.statuses[step.id])
        is_due = state.is_done(step.id) or isinstance(step.kind, ReadStep)
        # “Why?” could name a fault that the user is looking for, or the answer to a prediction.
        self.step_view.offer_why(offered=is_due and not state.in_exercise and not state.hides_answer(step.id))
        self.step_view.hide_answer(describe_hidden_answer(state, step))
        if (choice := session.progress_actions.get_answer(step.id)) is not None:
            self.step_view.recall_answer(choice)
        self.step_view.show_earlier_guess(state.find_earlier_guess(step))
        self.step_view.show_estimates(state.estimate_outcomes_at(step))
        self.step_view.show_answered_predictions(list_answered_predictions(state, step))
        self.step_view.show_conclusion(find_due_conclusion(state, step))
        self._show_run()
        self.step_view.show_learner_commands(list_typed_commands(state, step))
        self._update_display()

    def _show_run(self) -> None:
        """Update only the widgets that show the step's last run: its command, output and checks."""
        session = self.console.session
        task_runner = session.task_runner
        concealment = session.state.get_concealment(self.step)
        seeks_fault = concealment.cause and concealment.fault
        self.step_view.conceal(self.step, concealment.solution)
        self.step_view.show_run(
            task_runner.runs.get(self._step_id),
            may_run=not session.state.read_only,
            busy=task_runner.busy,
            hides_checks=seeks_fault or session.state.hides_checks(self.step),
            is_checking=session.command_tracker.is_checking(self.step),
        )
        self.hint_controller.withdraw_outdated()
        self._show_command()

    def _show_command(self) -> None:
        """Show the command that the step has run, or would run now."""
        self.step_view.show_command(self.find_command())

    def find_command(self) -> StepCommand:
        """Return the step's command, with the parts that the user has typed before marked for recall from memory.

        Nothing is marked once the command has run, or the user has chosen to see it.
        """
        session = self.console.session
        step = self.step
        command = session.get_command(step)
        has_run = step.id in session.task_runner.runs or session.command_tracker.find_running(step) is not None
        return command if has_run or step.id == self._revealed else hide_known_commands(session.state, step, command)

    def reveal_command(self) -> None:
        """Show the whole command, including the parts that the user was to type from memory."""
        self._revealed = self._step_id
        self._show_command()

    def has_story(self, cluster: ClusterState) -> bool:
        """Return whether to show the story: only during a failure."""
        return is_failure_under_way(self.console.session.state, cluster)

    def on_resize(self, event: Resize) -> None:
        """Recompute the heights of the panes, before Textual lays out the screen."""
        self.display_controller.size = event.size
        self.display_controller.update()

    @on(StepView.Changed)
    @on(PaneScreen.Notified)
    @on_session_event(ObstacleChanged, TaskStarted, SetupProgressChanged)
    def _update_display(self) -> None:
        self.display_controller.update()

    @on_session_event(WaitChanged)
    def _wait_changed(self) -> None:
        if not self.is_covered:
            self.hint_controller.show_wait_causes()
        self.display_controller.update()

    def apply_layout(self) -> None:
        """Hide the panes that the user has hidden, and give their room to the others."""
        super().apply_layout()
        self._update_display()

    def watch_maximized(self, maximized: Widget | None) -> None:
        """Save which pane is enlarged, and offer the key that restores it."""
        super().watch_maximized(maximized)
        self._update_display()

    def on_descendant_focus(self) -> None:
        """Mark the pane that has got the focus."""
        if self.has_parts:
            self.focus_manager.follow_focus()

    def on_click(self, event: Click) -> None:
        """Focus the lesson after a click on the compact step view. Selecting text there does not move the focus."""
        is_on_compact_view = (
            event.widget is not None and self.query_one(CompactStepView) in event.widget.ancestors_with_self
        )
        if is_on_compact_view and not self.get_selected_text():
            self.focus_manager.show("lesson")

    def note_key(self, event: Key) -> None:
        """Make sure that the key goes to the area that the screen shows as focused."""
        self.focus_manager.route_key(event.key)

    @on_session_event(ClusterUpdated)
    def _update_role_names(self) -> None:
        """Name the current leader and replicas in the command, and after an unplanned failover in the text too."""
        self._show_command()
        state = self.console.session.state
        has_new_roles = bool(state.leader_change) and state.members.keys() == set(MEMBER_PLACEHOLDERS)
        if has_new_roles and not state.is_done(self.step.id) and state.text(self.step.prose) != self._prose:
            self._show_step(again=True)

    @on_session_event(CourseRead)
    def _course_reloaded(self, _: SessionMessage[SessionEvent]) -> None:
        """Show the step again after its author has edited the lesson file. The step's id may have changed."""
        self._step_id = self.step.id
        self._show_step(again=True)

    @on_session_event(RunProgressed)
    def _run_progressed(self) -> None:
        self._show_run()

    @on_session_event(OutputContinued)
    def _output_continued(self) -> None:
        self.step_view.show_output()

    @on_session_event(StatesChanged, LabOpened, ControlChanged, LabErrorChanged, LabCommandFinished)
    def _states_changed(self, _: SessionMessage[SessionEvent]) -> None:
        if self._render_names() != self._names:
            self._show_step(again=True)
            return
        self._show_outline()
        self.show_state()
        self.hint_controller.diagnose_typed_command()
        self.hint_controller.repeat_diagnosis()

    @on_session_event(CommandTyped)
    def _command_typed(self, message: SessionMessage[CommandTyped]) -> None:
        # A presentation types its commands itself.
        if not self.is_covered:
            save_typed(self.console.session.state, self.step, message.event.run)
        self.step_view.note_command()
        self.show_state()
        self.hint_controller.repeat_diagnosis()
        if not message.event.run.is_navigation:
            self.hint_controller.watch_programs()

    @on_session_event(StepAttempted)
    def _step_attempted(self, message: SessionMessage[StepAttempted]) -> None:
        # In an exercise, only the last hint starts a diagnosis.
        if message.event.step == self._step_id and not self.step_view.concealed and not self.is_covered:
            self.hint_controller.diagnose()

    @on_session_event(LabCommandFinished)
    def _lab_command_finished(self) -> None:
        if self.console.session.state.failed_repair is not None:
            self.hint_controller.diagnose()

    @on_session_event(TaskStarted)
    def _task_started(self) -> None:
        self.hint_controller.watch_programs()

    @on_session_event(RunFinished)
    def _run_finished(self, message: SessionMessage[RunFinished]) -> None:
        self._show_outline()
        self.show_state()
        if message.event.step != self._step_id:
            self.hint_controller.repeat_diagnosis()
            return
        self.hint_controller.diagnose()
        self.call_after_refresh(self.step_view.show_results)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Return whether an action can be used now. None shows its key greyed out, False hides it."""
        if action == "go_on_typing":
            return self.typing_controller.takes_key
        if action == "hint_in_shell":
            return self.focus_manager.is_shell_focused
        return self.step_controller.check_action(action)

    def shows(self, step_id: str) -> bool:
        """Return whether a step is visible, also in the compact step view or as the progress line of a setup step."""
        setup_steps = self.console.session.setup_steps
        is_open = self._step_id == step_id and self.query_one("#lesson").is_on_screen
        return is_open or setup_steps.is_setup_for(self.step, step_id)

    @property
    def shows_running_command(self) -> bool:
        """Whether the running step is the one on the screen."""
        session = self.console.session
        progress = session.setup_steps.get_progress(self.step)
        return session.state.running_step == self._step_id or (progress is not None and progress.state == "running")

    def on_screen_resume(self) -> None:
        """Catch up with events that arrived while another screen was open."""
        self.display_controller.size = self.app.size
        self.console.session.state.shown = self._step_id
        self._show_outline()
        self.show_state()

    def on_screen_suspend(self) -> None:
        """Record in the session's state that no step is visible, because another screen covers this one."""
        self.console.session.state.shown = ""

    # Navigation

    def action_next_step(self) -> None:
        """Go to the next page."""
        self.navigator.show_next_page()

    def action_previous_step(self) -> None:
        """Go to the previous page."""
        self.navigator.show_previous_page()

    def action_skip(self) -> None:
        """Skip an optional step."""
        self.navigator.skip_step()

    def action_lesson(self, by: int) -> None:
        """Go to the next or the previous lesson."""
        self.navigator.change_lesson(by)

    def action_return_to_place(self) -> None:
        """Return from a lesson that the user is only browsing to the step at which they continue the course."""
        self.navigator.return_to_position()

    def action_go_on_typing(self) -> None:
        """Handle the continue key in a shell: show the rest of the page or, if the step is done, the next page."""
        self.typing_controller.advance()

    # The step's command

    def action_continue(self) -> None:
        """Run the step, or continue to the next page."""
        self.step_controller.advance()

    def action_run_step(self) -> None:
        """Run the step."""
        self.step_controller.run_step()

    def action_run_elsewhere(self) -> None:
        """Run the step that creates the lab's nodes on a free subnet, instead of the configured one."""
        self.step_controller.run_on_free_subnet()

    def action_edit_step(self) -> None:
        """Edit the command."""
        self.step_controller.edit_command()

    def action_copy_command(self) -> None:
        """Copy the command."""
        self.step_controller.copy_command()

    def action_type_here(self) -> None:
        """Insert the command in a shell."""
        self.step_controller.insert_command()

    def action_shell(self) -> None:
        """Focus the step's shell."""
        self.step_controller.enter_shell()

    def action_look(self) -> None:
        """Run the checks now."""
        self.step_controller.run_checks()

    # Hints and details

    def action_hint(self) -> None:
        """Show the next hint."""
        self._run_on_page(self.hint_controller.show_next)

    def action_hint_in_shell(self) -> None:
        """Show the next hint, and leave the focus in the shell."""
        self._run_on_page(self.hint_controller.show_above_shell)

    def action_expected(self) -> None:
        """Show or hide the expected output."""
        self._detail_controller.toggle_expected()

    def action_checks(self) -> None:
        """Switch between the checks and the goals."""
        self._detail_controller.toggle_checks()

    def action_why(self) -> None:
        """Show or hide “Why?”, the answers to common questions about the step."""
        self._detail_controller.toggle_why()

    def action_notes(self) -> None:
        """Show or hide the presenter's notes."""
        self._detail_controller.toggle_notes()

    def action_source_text(self) -> None:
        """Show or hide the notes on errors in the published tutorial that the course follows."""
        self._detail_controller.toggle_corrections()

    def action_sideways(self, by: int) -> None:
        """Scroll wide output sideways."""
        self.step_view.scroll_sideways(by)

    def action_wide(self) -> None:
        """Show the output on the whole screen."""
        self._detail_controller.open_wide_view()

    def action_full_log(self) -> None:
        """Open the full log."""
        self._detail_controller.open_log()

    def action_follow_log(self) -> None:
        """Follow a log of the step's node."""
        location = self.console.session.get_shell_location(self.step)
        open_live_log(self, "" if location is None else location[0])

    def action_copy_output(self) -> None:
        """Copy the output."""
        self._detail_controller.copy_output()

    # Answers

    @on(QuestionCard.Answered)
    def _answered(self, message: QuestionCard.Answered) -> None:
        is_done = self.console.session.progress_actions.answer(self._step_id, message.choice)
        self.step_view.show_answer(message.choice)
        if is_done:
            self.step_view.focus(scroll_visible=False)

    @on(EstimateCard.Answered)
    def _estimated(self, message: EstimateCard.Answered) -> None:
        self.console.session.progress_actions.estimate(self._step_id, message.value)
        self._leave_field()

    @on(EstimateCard.Left)
    def _leave_field(self) -> None:
        self.step_view.focus(scroll_visible=False)

    # Areas, panes and shells

    def action_zoom(self) -> None:
        """Enlarge the current area to the whole screen, or restore it."""
        if not self.focus_manager.toggle_zoom():
            self._detail_controller.open_wide_view()

    def action_home(self) -> None:
        """Return to the home screen. A running step continues."""
        if self.maximized is not None:
            self.minimize()
        else:
            self.console.go_home()

    @on(OptionList.OptionSelected, "#outline")
    def _opened(self, event: OptionList.OptionSelected) -> None:
        kind, _, key = (event.option.id or "").partition(":")
        if kind == "step":
            self.go_to(key)
            self.focus_manager.minimize_and_show("lesson")
        else:
            lesson = next(lesson for lesson in self.course.lessons if lesson.id == key)
            self.go_to(lesson.steps[0].id)

    def action_area(self, area: str) -> None:
        """Show and focus an area."""
        if area == "outline":
            self.reveal(area)
        self.focus_manager.minimize_and_show(area)

    def focus_pane(self, pane: LivePane) -> None:
        """Show the cluster and focus the pane."""
        self.focus_manager.show("live", pane)

    def can_hide(self, widget: Widget) -> bool:
        """Allow hiding live panes, and the outline if the terminal is wide enough to give it a separate column."""
        return isinstance(widget, LivePane) or self.has_class("-three")

    def handle_hide_fallback(self) -> None:
        """Handle the Hide key outside the panes that can be hidden: hide the shell, or report that the lesson stays."""
        if not self.query_one(ShellArea).hide():
            self.show_notice("The lesson itself stays; {panes.hide} hides the pane that has the focus.")

    def focus_after_hiding(self, widget: Widget) -> None:
        """Focus the next live pane, or the lesson if none is left."""
        beside = isinstance(widget, LivePane) and self.query_one(PaneColumn).first is not None
        self.focus_manager.show("live" if beside else "lesson")

    def action_to_output(self) -> None:
        """Focus the output of the step."""
        if not self.focus_manager.focus_output():
            self.show_notice("This step has printed nothing here.")

    def action_find(self) -> None:
        """Open the search of the course's how-to answers and lessons."""
        self.console.open_search()

    def action_another_shell(self) -> None:
        """Open another shell."""
        self.query_one(ShellArea).open_another()

    def action_shell_tab(self, by: int) -> None:
        """Select another shell."""
        self.query_one(ShellArea).select_next(by)
