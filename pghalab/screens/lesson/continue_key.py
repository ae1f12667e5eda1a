"""Handle the continue key (Ctrl+O by default), with which a learner advances without leaving the shell."""

from __future__ import annotations

from pghalab.course.steps import WaitStep
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.lesson.keys import ShellState
from pghalab.screens.lesson.shells import ShellArea
from pghalab.widgets.lesson.compact_step import CompactStepView


class ContinueKeyController(LessonController):
    """Shows the unread part of a page. If the step is finished, it opens the next page and that page's shell."""

    @property
    def _shells(self) -> ShellArea:
        return self._screen.query_one(ShellArea)

    @property
    def takes_key(self) -> bool:
        """Whether the lesson handles the continue key.

        If a program is running in the focused shell, it gets the key.
        """
        if not self._screen.focus_manager.is_shell_focused:
            return True
        shell = self._shells.shell
        return shell is None or shell.state == "opening" or shell.is_idle or shell.is_dead

    @property
    def _is_shell_ready(self) -> bool:
        """Whether the user can leave the current shell without losing typed text."""
        shell = self._shells.shell
        return shell is not None and (shell.is_dead or self._shells.is_at_empty_prompt(shell))

    def read_shell(self) -> ShellState:
        """Return the facts that decide what the lesson's keys do in the current shell, such as an empty prompt."""
        screen = self._screen
        shells = self._shells
        if screen.focus_manager.is_page_covered:
            has_rows_below = screen.query_one(CompactStepView).has_rows_below and not self._is_finished
        else:
            has_rows_below = screen.step_view.count_rows_below() > 0
        command = shells.screen_command
        return ShellState(
            is_ready=self._is_shell_ready,
            is_wrong=shells.is_wrong_shell,
            has_rows_below=has_rows_below,
            has_others=shells.count > 1,
            leave_keys=() if command is None else command.leave_keys or (),
        )

    def advance(self) -> None:
        """Show the rest of the page. If all is read, go to the next page if the step is done, or else to its shell."""
        screen = self._screen
        is_in_shell = screen.focus_manager.is_shell_focused
        shell = self._shells.shell
        if is_in_shell and (shell is None or shell.state == "opening"):
            # The key was pressed twice, and the first one is still opening the shell.
            return
        if is_in_shell and not self._is_shell_ready:
            # bash binds this key to running the current line, so it must not be passed on.
            screen.show_notice("Run or delete the text at the prompt first.")
        elif is_in_shell and self._shells.is_wrong_shell:
            self._shells.enter()
        elif self._show_unread():
            return
        elif self._is_finished:
            self._open_next_page()
        elif self._has_command and not is_in_shell:
            screen.step_controller.enter_shell()
        elif self._step.kind.is_setup or isinstance(self._step.kind, WaitStep):
            self._run_setup_or_wait()
        elif is_in_shell:
            self._look_for_mistakes()
        elif self._step.kind.acts:
            screen.show_notice("This step is not done yet. Press {lesson.onward} to run it.")
        else:
            screen.show_notice(self._describe_open_question())

    def _describe_open_question(self) -> str:
        """Return how to continue from a question that is not done."""
        state = self._session.state
        if state.get_record(self._step.id).choice is None:
            return "Answer the question first. To skip it, press {lesson.next}."
        if state.hides_answer(self._step.id):
            return "Wait for the instructor's answer. To continue now, press {lesson.next}."
        return "Choose another answer. To skip the question, press {lesson.next}."

    @property
    def _is_finished(self) -> bool:
        return self._session.state.is_done(self._step.id) or self._screen.step_controller.find_kind() == "text"

    @property
    def _has_command(self) -> bool:
        """Whether the step has a command that can be typed in one shell."""
        return self._screen.step_controller.find_kind() == "command"

    def _show_unread(self) -> bool:
        """Show a page that the shell covers, or its next rows. Return False if nothing is left to read."""
        screen = self._screen
        step = self._step
        if not screen.focus_manager.is_shell_focused and screen.focus_manager.reveal_step():
            return True
        if not screen.focus_manager.is_page_covered:
            return screen.step_view.show_next_rows()
        if self._is_finished and not (step.after or step.mark or screen.step_view.has_prediction_or_conclusion):
            return False
        compact_view = screen.query_one(CompactStepView)
        if compact_view.has_rows_below and not self._is_finished:
            compact_view.show_next_rows()
            screen.display_controller.update()
            return True
        compact_view.show_first_rows()
        screen.minimize()
        screen.focus_manager.set_reading(is_reading=True)
        if self._is_finished or screen.step_view.has_typed:
            screen.step_view.show_results()
        else:
            screen.step_view.scroll_home(animate=False)
        self._look_for_mistakes()
        return True

    def _run_setup_or_wait(self) -> None:
        """Run a step in which there is nothing to type, unless an earlier press has started it."""
        if self._session.state.running_step != self._step.id:
            self._screen.focus_manager.minimize_and_show("lesson")
            self._screen.step_controller.advance()

    def _look_for_mistakes(self) -> None:
        """Look for common mistakes after the learner has typed a command.

        This is skipped in an exercise, where the learner is to find the mistake. There, the search runs only when they
        ask for the last hint.
        """
        if self._screen.step_view.has_typed and not self._is_finished and not self._step.kind.exercise:
            self._screen.hint_controller.diagnose()

    def _open_next_page(self) -> None:
        screen = self._screen
        finished = self._step
        screen.navigator.go_on()
        if self._step is finished:
            # It was the last page, and the summary screen or the choice of further lessons has opened above it.
            return
        if self._has_command:
            self._shells.enter()
            screen.focus_manager.set_reading(is_reading=not screen.display_controller.fits_compact_view())
        else:
            screen.focus_manager.return_to_page()
