"""The part of the console's app for presentations, their notes and the audience's page."""

from __future__ import annotations

import signal
from collections.abc import Sequence
from functools import cached_property
from typing import TYPE_CHECKING

from textual import work
from textual.filter import LineFilter
from textual.notifications import SeverityLevel

from pghalab.course.models import Lesson, Step
from pghalab.out import clear, say
from pghalab.presenter import settings
from pghalab.presenter.audience.process import PageProcess
from pghalab.presenter.audience.redaction import AudienceRedactor, machine_names
from pghalab.presenter.play_process import PlayProcess
from pghalab.presenter.playlist import Playlist, playlist_from
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.screens.base_app import BaseApp
from pghalab.theme import PRESENTATION_THEMES

if TYPE_CHECKING:
    from pghalab.presenter.audience.feed import PageFeed
    from pghalab.presenter.notes_server import NotesServer
    from pghalab.presenter.presentation import Presentation
    from pghalab.presenter.screens.redaction import RedactionFilter


class PresentingApp(BaseApp):
    """Adds presentations to the console's app, so that `BaseApp` and its screens need not depend on them."""

    presentation: Presentation | None = None
    """The running presentation, if there is one."""
    presenter_settings = settings.PresenterSettings()
    """The user's settings for presentations."""
    unfinished_lessons: tuple[Lesson, ...] = ()
    """The lessons of the presentation during which the user has quit; none if it was finished."""
    _redaction: RedactionFilter | None = None
    _theme_before = ""
    """The user's theme, to be restored after a presentation."""

    def load_settings(self) -> list[str]:
        """Load the user's settings, and return a message for each invalid one."""
        self.presenter_settings, wrong = settings.load()
        return super().load_settings() + wrong

    @cached_property
    def page_process(self) -> PageProcess:
        """Runs `pghalab serve`."""
        return PageProcess(self.session.state.lab_name)

    @cached_property
    def play_process(self) -> PlayProcess:
        """Runs `pghalab play` during a presentation."""
        return PlayProcess()

    # These two serve the screens of other programs. Like the session that they show, they load after the first screen.

    @cached_property
    def notes_server(self) -> NotesServer:
        """Sends the presenter's notes to other terminals."""
        from pghalab.presenter.notes_server import NotesServer

        return NotesServer(self.session.bus)

    @cached_property
    def page_feed(self) -> PageFeed:
        """Sends the audience's page to `pghalab serve`."""
        from pghalab.presenter.audience.feed import PageFeed

        return PageFeed(self.session)

    def serve_programs(self) -> None:
        """Register the control socket's handlers for `pghalab notes` and `pghalab serve`."""
        from pghalab.presenter import notes_server
        from pghalab.presenter.audience import feed

        self.session.ipc_server.add_handler(notes_server.NAME, self.notes_server.serve_client)
        self.session.ipc_server.add_handler(feed.NAME, self.page_feed.serve_client)

    def action_present(self) -> None:
        """Present the course, starting with the open step."""
        from pghalab.screens.lesson.screen import LessonScreen

        if isinstance(lesson := self.screen, LessonScreen):
            self.present(playlist_from(lesson.course, lesson.step), start=lesson.step)

    @work(group="share", exclusive=True, exit_on_error=False)
    async def action_share(self) -> None:
        """Start or stop the audience's page."""
        from pghalab.presenter.screens.audience_page import control_page

        await control_page(self)

    @work(group="play", exit_on_error=False)
    async def action_present_play(self) -> None:
        """Suspend the presentation, and give the terminal to "What if?", the sandbox for injecting failures."""
        presentation = self.presentation
        if presentation is None or presentation.switches.is_away:
            return
        # Until the child has set the terminal up, Ctrl+C is a signal for both processes.
        handler = signal.signal(signal.SIGINT, lambda *_: None)
        presentation.set_switches(is_away=True)
        try:
            with self.suspend(), self.batch_update():
                # The audience would see the presenter's earlier commands.
                clear()
                say("What if?")
                await self.play_process.run(self.presenter_settings.background)
        finally:
            presentation.set_switches(is_away=False)
            signal.signal(signal.SIGINT, handler)

    def present(
        self, playlist: Playlist, typing_speed: TypingSpeed | None = None, *, start: Step | None = None, **how: bool
    ) -> None:
        """Present these lessons; `start` and `how` are the options of `PresentationScreen`."""
        from pghalab.presenter.screens.presentation import PresentationScreen

        if self.presentation is None:
            speed = typing_speed or self.presenter_settings.typing_speed
            self.push_screen(PresentationScreen(playlist, speed, start=start, **how))

    def set_presentation(self, presentation: Presentation | None) -> None:
        """Set the presentation from which the notes and the audience's page get their content; None when it is over.

        While one is set, `notify` sends warnings and errors to the notes.
        """
        self.presentation = presentation
        self.notes_server.set_presentation(presentation)
        self.page_feed.follow(None if presentation is None else presentation.status)

    def hide_private_data(self) -> list[str]:
        """Switch to the presentation's theme, and mask private data on the screen.

        Return the lab's passwords, so that the caller can mask them in the shells' output too.
        """
        from pghalab.presenter.screens.redaction import RedactionFilter

        state = self.session.state
        secrets = [state.backend.lab.settings.password] if state.backend is not None else []
        self._theme_before = self.theme
        self.theme = PRESENTATION_THEMES[self.presenter_settings.background].name
        self._redaction = RedactionFilter(AudienceRedactor(secrets, machine_names()))
        self.refresh()
        return secrets

    def show_private_data(self) -> None:
        """Show the user's data again after the presentation."""
        self._redaction = None
        self.theme = self._theme_before
        self.refresh()

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Add the filter that removes private data during a presentation."""
        filters = super().get_line_filters()
        return filters if self._redaction is None else [*filters, self._redaction]

    def notify(
        self,
        message: str,
        *,
        title: str = "",
        severity: SeverityLevel = "information",
        timeout: float | None = None,
        markup: bool = True,
    ) -> None:
        """Show a notice. During a presentation, send warnings and errors to the presenter's notes instead."""
        if self.presentation is None:
            super().notify(message, title=title, severity=severity, timeout=timeout, markup=markup)
        elif severity != "information":
            self.presentation.notices.add(message)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable the command palette during a presentation, and "What if?" where it is not offered."""
        if action in ("play", "present_play"):
            return self.offers_play
        return action != "command_palette" or self.presentation is None
