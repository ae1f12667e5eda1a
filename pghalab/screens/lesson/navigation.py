"""Move between the pages and lessons of a course.

The user's position is the step at which they continue the course.
"""

from __future__ import annotations

from collections.abc import Callable

from pghalab.course.models import Step
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.routes import ask_for_route
from pghalab.session.home.first_failure import list_next_routes


class Navigator(LessonController):
    """Chooses the page to show, and updates the user's position."""

    def show_next_page(self) -> None:
        """Go to the next page without running anything."""
        self._ask_for_route_before(self._show_next_page)

    def _show_next_page(self) -> None:
        self._session.progress_actions.complete_page_on_leave(self._step)
        self._move_on_to(self._session.setup_steps.find_page(self._step, 1))

    def show_previous_page(self) -> None:
        """Go to the previous page."""
        if (page := self._session.setup_steps.find_page(self._step, -1)) is not None:
            self._turn_to(page.id)
        else:
            self._screen.notify("This is the first step.", markup=False)

    def skip_step(self) -> None:
        """Skip an optional step. On the last page of a lesson, first scroll to the lesson's closing summary."""
        if self._step.optional or self._screen.lesson.optional:
            self._session.progress_actions.skip(self._step.id)
            self._screen.show_state()
            if not self._screen.step_view.reveal_conclusion():
                self._move_on_to(self._session.setup_steps.find_page(self._step, 1))
        else:
            self._screen.show_notice("Only optional steps can be skipped. Press {lesson.next} to see the next step.")

    def change_lesson(self, by: int) -> None:
        """Go to the first step of another lesson, in the order of the user's route."""
        route = self._screen.course.find_route(self._session.state.route)
        lessons = route if self._screen.lesson in route else self._screen.course.teaching_order
        index = lessons.index(self._screen.lesson) + by
        if 0 <= index < len(lessons):
            self._turn_to(lessons[index].steps[0].id)

    def return_to_position(self) -> None:
        """Return to the user's position from a lesson that they are only browsing."""
        if (place := self._session.state.find_return_position(self._step.id)) is None:
            self._screen.show_notice("You are already in your current lesson.")
            return
        _, step = place
        self._session.progress_actions.set_position(step.id)
        self._turn_to(step.id)
        self._screen.focus_manager.minimize_and_show("lesson")

    def go_on(self) -> None:
        """Go to the next page, and run the setup steps before it."""
        self._ask_for_route_before(self._go_on)

    def _go_on(self) -> None:
        self._session.progress_actions.complete_page_on_leave(self._step)
        self._move_on_to(self._session.setup_steps.go_on(self._step, self._screen.console.prepare_lesson))

    def _ask_for_route_before(self, move: Callable[[], None]) -> None:
        """Call `move`, which opens the next page.

        At the end of the introductory failover lesson, first ask a user without a route to choose one.
        """
        console = self._screen.console
        names = list_next_routes(self._session.state, self._step)
        if names and console.policy.allows("home.route"):
            ask_for_route(console, names, move)
        else:
            move()

    def _move_on_to(self, page: Step | None) -> None:
        """Show the next page. After the last one, open the end of the course."""
        from pghalab.screens.course_end import CourseEndScreen

        if page is not None:
            self._session.progress_actions.move_on(self._step.id, page.id)
            self._turn_to(page.id)
        else:
            self._screen.console.push_screen(CourseEndScreen())

    def _turn_to(self, step_id: str) -> None:
        """Show another page, without the notice that was shown on this one."""
        self._screen.console.notice = None
        self._screen.go_to(step_id)
