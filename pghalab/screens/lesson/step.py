"""Run, edit, copy and insert the command of the open step, which is the one on the screen."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace

from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.course.steps import EVERY_NODE, ReadStep, is_page
from pghalab.lab.types import LabError
from pghalab.screens.dialogs import Confirm, ConfirmChange, EditCommandDialog
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.lesson.keys import EnterAction, LessonPageState, PageKind, decide_enter
from pghalab.screens.lesson.shells import ShellArea
from pghalab.screens.restart_dialog import ask_to_restart, offer_lab_reset
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.run_decision import decide_run


class StepController(LessonController):
    """Decides what Enter and the other keys that act on the step do, and asks the user where needed."""

    def check_action(self, action: str) -> bool | None:
        """Return whether an action can be used on the step now, as `Screen.check_action` does."""
        session = self._session
        step = self._step
        busy = session.task_runner.busy
        card = step.kind.card
        run = session.task_runner.runs.get(step.id)
        match action:
            case "stop":
                return busy or session.auto_snapshots.saving is not None
            case "run_elsewhere":
                return card is not None and card.free_subnet
            case "type_here" | "copy_command" | "edit_step" if self._screen.step_view.concealed:
                return False
            case "type_here":
                return card is not None and card.copyable
            case "run_step" if not step.kind.acts:
                return False
            case "run_step" if run is not None and run.waits_for_confirmation:
                return True
            case "edit_step" if card is None or not card.editable:
                return False
            case "run_step" | "edit_step":
                return None if busy or session.state.read_only else True
        return True

    def run_step(self) -> None:
        """Run the step, or open the confirmation dialog that its last run is waiting for.

        An earlier run may have stopped to ask whether to apply a configuration change, or whether to start Patroni
        without some nodes. If the lab is not ready for the lesson, it is prepared instead.
        """
        screen = self._screen
        state = self._session.state
        step = self._step
        console = screen.console
        if screen.focus_manager.reveal_step() or self._start_due_setup_steps():
            return
        if state.statuses[step.id].prepared and offer_lab_reset(console, step, again=True):
            return
        runs = self._session.task_runner.runs
        decision = decide_run(state, step, runs.get(step.id))
        match decision.action:
            case "prepare lesson":
                console.prepare_lesson(screen.lesson)
            case "confirm change":
                self._confirm_change(runs[step.id])
            case "confirm without":
                self._confirm_start_without_nodes(runs[step.id])
            case "offer repeat":
                self._start_worker(self._offer_repeat, "repeat")
            case "refuse":
                screen.notify(decision.reason, markup=False)
            case "run" if screen.step_view.concealed and not self._session.task_runner.busy:
                question = "Show and run the solution? It can overwrite your work, but you can undo that."
                console.confirm(question, "Run the solution", self._run)
            case "run":
                self._run()

    async def _offer_repeat(self) -> None:
        """Offer to run a finished step again.

        If the lesson's cleanup has already reverted the lesson's changes, offer to restart the whole lesson instead.
        """
        session = self._session
        press = self._screen.console.last_press
        lesson = self._screen.lesson
        if session.has_ended(lesson):
            problem = "This lesson has ended, and its changes are reverted. To run a step again, restart the lesson."
            await ask_to_restart(self._screen.console, press, lesson, problem)
            return
        question = await session.describe_finished_step(self._step)
        if await self._screen.console.open_dialog(press, Confirm(f"{question} Run it again?", "Run again")):
            self._run(RunOptions(again=True))

    def _confirm_change(self, run: LiveRun) -> None:
        """Ask whether to apply a change of the configuration."""
        task_runner = self._session.task_runner
        self._screen.console.push_screen(ConfirmChange(run.diff), lambda yes: task_runner.confirm(bool(yes)))
        self._screen.show_state()

    def _confirm_start_without_nodes(self, run: LiveRun) -> None:
        """Ask whether to start Patroni although some nodes are unreachable. Rows that only they have would be lost."""
        nodes = run.without
        names = " and ".join(run.without)
        # Ask only once: the next run tries all nodes again.
        run.without = ()
        self._screen.console.confirm(
            f"pghalab cannot check {names}, which may have rows that no other node has.\n\n"
            f"If you start without {names}, those rows are lost, even if {names} comes back.",
            f"Start without {names}",
            lambda: self._run(RunOptions(without=nodes)),
            danger=True,
        )
        self._screen.show_state()

    def run_on_free_subnet(self) -> None:
        """Run the step that creates the nodes, on the next unused IP subnet instead of the configured one."""
        if not self._screen.focus_manager.reveal_step():
            self._run(RunOptions(free_subnet=True))

    def _run(self, options: RunOptions = DEFAULT_OPTIONS) -> None:
        task_runner = self._session.task_runner
        if task_runner.run_step(self._step.id, options):
            self._screen.show_state()
            self._screen.step_view.show_results()

    def read_page(self) -> LessonPageState:
        """Return the state of the open page, on which the effect of the keys depends."""
        screen = self._screen
        session = self._session
        step = self._step
        view = screen.step_view
        status = session.state.statuses[step.id]
        run = session.task_runner.runs.get(step.id)
        progress = session.setup_steps.get_progress(step)
        kind = self.find_kind()
        return LessonPageState(
            kind=kind,
            area=screen.focus_manager.area,
            is_visible=not screen.focus_manager.is_page_covered,
            is_zoomed=screen.maximized is not None,
            is_due=is_page(step) and step.kind.acts and not status.done,
            is_running=run is not None and run.active,
            is_busy=session.task_runner.busy,
            is_read_only=session.state.read_only,
            is_optional=step.optional and not status.done,
            is_concealed=view.concealed,
            is_from_memory=view.is_from_memory,
            is_command_visible=view.is_command_visible,
            is_in_field=view.is_in_field,
            needs_answer=run is not None and run.question(status) in ("change", "without"),
            has_failed=step.has_goals and run is not None and run.outcome == "failed" and not status.done,
            has_failed_setup=progress is not None and progress.state in ("failed", "stopped"),
            has_hint=kind != "text" and not status.done and view.hints_shown < len(step.hints),
            has_shell=screen.focus_manager.has_shell,
            has_unseen_rows=screen.has_unseen_rows(),
            has_rows_below=view.max_scroll_y - view.scroll_y > 1,
            shows_checks=step.has_goals and view.checks_shown,
        )

    def find_kind(self) -> PageKind:
        """Return the kind of the open page: plain text, a question, a command to type, a script or a wait."""
        state = self._session.state
        step = self._step
        card = step.kind.card
        if card is None:
            is_answered = state.is_done(step.id) or state.find_earlier_guess(step) is not None
            return "text" if isinstance(step.kind, ReadStep) or is_answered else "question"
        if card.copyable and step.kind.target.node != EVERY_NODE:
            return "command"
        return "wait" if card.subject == "wait" else "work"

    def advance(self) -> None:
        """Handle Enter: scroll, reveal or run the command, or continue to the next page."""
        screen = self._screen
        # The key can arrive before the page has shown its command.
        page = replace(self.read_page(), is_from_memory=bool(screen.find_command().asked))
        action = decide_enter(page)
        if action == "show page":
            screen.focus_manager.reveal_step()
        elif action != "nothing" and not offer_lab_reset(screen.console, self._step):
            self._carry_out(action)

    def _carry_out(self, action: EnterAction) -> None:
        screen = self._screen
        view = screen.step_view
        progress = self._session.setup_steps.get_progress(self._step)
        match action:
            case "show failure" if progress is not None:
                screen.go_to(progress.step.id)
            case "scroll":
                view.scroll_page_down(animate=False)
            case "continue":
                screen.navigator.go_on()
            case _ if self._waits_for_setup():
                screen.display_controller.update()
            case "scroll to command":
                view.scroll_to_command()
            case "reveal":
                screen.reveal_command()
                screen.call_after_refresh(view.scroll_to_command)
            case "run":
                self.run_step()

    def _waits_for_setup(self) -> bool:
        """Start any pending setup steps before this page, and return whether its command has to wait for them."""
        return self._session.setup_steps.debounce_enter(self._step) or self._start_due_setup_steps()

    def edit_command(self) -> None:
        """Edit the command, then run it."""
        self._start_worker(self._edit_command, "edit")

    async def _edit_command(self) -> None:
        card = self._step.kind.card
        if card is None or not card.editable:
            self._screen.show_notice("Only commands can be edited.")
            return
        if self._start_due_setup_steps():
            return
        self._screen.reveal_command()
        target = self._session.state.get_target(self._step)
        edited = await self._screen.console.push_screen_wait(EditCommandDialog(target.who, target.command))
        if edited is not None and self._session.task_runner.run_step(self._step.id, RunOptions(command=edited)):
            self._screen.show_state()

    def copy_command(self) -> None:
        """Copy the command with the current leader's name filled in.

        If that leader is unknown, show a warning instead.
        """
        self._start_worker(self._copy_command, "copy")

    async def _copy_command(self) -> None:
        session = self._session
        step = self._step
        self._screen.reveal_command()
        try:
            target = await session.fetch_target(step)
        except LabError as error:
            self._screen.notify(f"Cannot copy the command: {error}", severity="warning", markup=False)
        else:
            self._screen.console.copy(step.kind.to_shell_command(target.command), "the command")

    def run_checks(self) -> None:
        """Refresh the cluster's state and run the step's checks now."""
        if self._session.state.backend is not None:
            self._session.cluster_watcher.refresh()
            self._session.step_watcher.check_soon()
            busy = self._session.task_runner.busy
            message = "The checks run after the current command." if busy else "Running the checks…"
            self._screen.notify(message, markup=False, timeout=2)

    def enter_shell(self) -> None:
        """Focus a shell on the node of the step."""
        self._start_due_setup_steps()
        self._screen.query_one(ShellArea).enter()

    def insert_command(self) -> None:
        """Insert the step's command at the prompt of a shell."""
        self._start_due_setup_steps()
        self._screen.reveal_command()
        self._screen.query_one(ShellArea).insert_command()

    def _start_due_setup_steps(self) -> bool:
        return self._session.setup_steps.catch_up(self._step, self._screen.console.prepare_lesson)

    def _start_worker(self, work: Callable[[], Awaitable[None]], name: str) -> None:
        self._screen.run_worker(work, name, group=name, exclusive=True, exit_on_error=False)
