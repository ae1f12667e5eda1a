"""Show the details of a step: its output, its checks, its “Why?” section and the presenter's notes."""

from __future__ import annotations

from pghalab.course.models import Step
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.text_viewer import FullScreenTextViewer, LogScreen, TextPage
from pghalab.session.session import Session
from pghalab.text import clean
from pghalab.widgets.lesson.output import format_comparison
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.lesson.why import find_common_questions


class DetailController(LessonController):
    """Shows and hides the details of the open step, or explains why there are none."""

    def toggle_expected(self) -> None:
        """Open or close the expected output."""
        if not self._screen.step_view.toggle_expected():
            self._screen.show_notice("This step has no expected output.")

    def toggle_checks(self) -> None:
        """Switch between the step's goals, and all its checks with the details of its run."""
        self._screen.focus_manager.reveal_step()
        if self._screen.step_view.toggle_checks():
            self._screen.show_notice("Steps now show their checks and details. Press {lesson.checks} to hide them.")
        self._screen.show_state()

    def toggle_why(self) -> None:
        """Expand or collapse “Why?”, the answers to common questions about the step."""
        self._screen.focus_manager.reveal_step()
        if self._screen.step_view.toggle_why():
            return
        if not find_common_questions(self._step.notes):
            self._screen.show_notice("This step has no “Why?”.")
        elif self._session.state.in_exercise:
            self._screen.show_notice("“Why?” appears when the exercise is solved.")
        else:
            self._screen.show_notice("“Why?” appears when the step is done.")

    def toggle_notes(self) -> None:
        """Show or hide the presenter's notes."""
        visible = self._screen.step_view.toggle_notes()
        if visible and not self._step.notes:
            self._screen.show_notice("Presenter's notes are on; this step has none. {lesson.notes} hides them.")
        elif not visible:
            self._screen.notify("Presenter's notes are hidden.", markup=False, timeout=2)

    def toggle_corrections(self) -> None:
        """Show or hide the notes on errors in the tutorial, in every lesson."""
        layout = self._screen.console.pane_layout
        layout.set_corrections_visible(not layout.source_text)
        self._screen.step_view.show_corrections(layout.source_text)
        state = "shown" if layout.source_text else "hidden"
        self._screen.show_notice(f"Errors in the tutorial are {state}. Press {{lesson.source-text}} to change this.")

    def open_wide_view(self) -> None:
        """Show the actual and the expected output on the whole screen."""
        session = self._session
        step = self._step
        pages = _build_pages(session, step, self._screen.step_view)
        if pages:
            self._screen.console.push_screen(FullScreenTextViewer(session.state.text(step.title), pages))
        else:
            self._screen.show_notice("This step has no output.")

    def open_log(self) -> None:
        """Open the full log of the step's last run."""
        run = self._session.task_runner.runs.get(self._step.id)
        if run is None or run.log is None:
            self._screen.show_notice("This step has no output yet.")
            return
        self._screen.console.push_screen(LogScreen(run.log))

    def copy_output(self) -> None:
        """Copy the output of the command."""
        run = self._session.task_runner.runs.get(self._step.id)
        self._screen.console.copy("\n".join(run.buffer.lines) if run else "", "the output")


def _build_pages(session: Session, step: Step, view: StepView) -> list[TextPage]:
    """Return a step's texts for the full-screen viewer: output, expected output, their comparison and the command.

    The comparison comes first if there is an unexpected difference.
    """
    run = session.task_runner.runs.get(step.id)
    command = session.state.get_target(step).command if step.kind.is_setup else session.get_command(step).text
    pages = [TextPage("Output", lambda _: run.buffer.lines)] if run is not None and run.buffer.total else []
    if step.expect and not step.kind.exercise:
        expected = TextPage("What a healthy lab prints", lambda _: view.get_expected_lines(step))
        # If the user has opened the expected output, it comes first.
        pages.insert(0 if view.expected_opened else len(pages), expected)
    comparison = run.comparison if run is not None else None
    if comparison is not None:
        comparison_page = TextPage("Expected and printed", lambda width: format_comparison(comparison, width))
        pages.insert(len(pages) if comparison.fits else 0, comparison_page)
    if command and not view.concealed:
        pages.append(TextPage("The command", lambda _: clean(command).rstrip("\n").split("\n")))
    return pages
