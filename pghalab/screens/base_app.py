"""The base class of the console's app, which gives the screens the session, navigation, dialogs and the clipboard."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from textual import constants, work
from textual.command import CommandPalette
from textual.content import Content
from textual.events import Event, Key, MouseDown, Paste
from textual.message import Message
from textual.notifications import Notification, SeverityLevel
from textual.screen import ModalScreen, Screen

from pghalab.course.definition import BUILTIN
from pghalab.course.models import Lesson
from pghalab.course.parsing.discovery import read_setting
from pghalab.keymap import Keymap, is_non_latin_letter, load
from pghalab.lab.host import desktop
from pghalab.lab.host.paths import lab_folder, layout_file
from pghalab.policy import UNRESTRICTED, ConsolePolicy
from pghalab.screens.ambiguous_keys import resolve_key
from pghalab.screens.base import ConsoleScreen, to_message
from pghalab.screens.console_driver import ConsoleDriver
from pghalab.screens.next_app import NextApp
from pghalab.screens.pasted_lines import PastedLines
from pghalab.screens.root_app import RootApp
from pghalab.session.backend import Connect, RecordingInfo
from pghalab.session.events import SessionEvent
from pghalab.session.layout import Layout
from pghalab.session.state import SessionState
from pghalab.suggested_commands import NIGHT_LAB, PLAY_LAB
from pghalab.text import MAX_INPUT_CHARACTERS, clean
from pghalab.widgets.banner import Banner, RecordingBanner

if TYPE_CHECKING:
    from pghalab.session.session import Session

KEY_TIMEOUT_SECONDS = 0.25
"""The timeout for `KeyHandled`, which never arrives if the widget that got the key was removed."""


LAYOUT_NOTICE_SECONDS = 5.0
"""Seconds for which the notice about the keyboard layout is shown. Further keys in that time do not repeat it."""

Result = TypeVar("Result")


class KeyPress(NamedTuple):
    """Identifies a key press or a click, so that a delayed dialog can tell whether the user has moved on since."""

    screen: Screen[Any]
    """The screen on which it happened."""
    number: int
    """The sequence number of the press, counted from the start of the app."""


class KeyHandled(Message):
    """A marker that is queued behind a key event. When it has bubbled up to the app, the key has been handled."""


class BaseApp(RootApp):
    """The app that the screens use: the session, navigation, confirmations and the clipboard."""

    def __init__(
        self,
        lab_name: str,
        *,
        connect: Connect | None = None,
        lessons: Path | None = None,
        recorded: RecordingInfo | None = None,
        policy: ConsolePolicy = UNRESTRICTED,
    ) -> None:
        # As in every Textual app, the environment can name another driver, such as that for browsers.
        super().__init__(driver_class=None if constants.DRIVER else ConsoleDriver)
        self.policy = policy
        """What this console may do."""
        self.recorded = recorded
        """The recording that `connect` opens; None for a real lab."""
        self.next_app: NextApp | None = None
        """The app to open after this console is closed."""
        self.state = SessionState(lab_name)
        self.lessons_folder = lessons
        """The directory of the course to load; None for the course that the user has chosen earlier."""
        self._connect = connect
        self._session: Session | None = None
        self.user_keymap: Keymap = {}
        """The user's custom key bindings, by action id."""
        self.pane_layout = Layout(layout_file())
        self.pasted_lines = PastedLines()
        self._waiting_keys: deque[Key | Paste] = deque()
        """The keys and pastes that are queued behind the key that is being handled."""
        self._key_timeout: asyncio.TimerHandle | None = None
        """Set while a key is being handled."""
        self._copied = ""
        self.notice: Notification | None = None
        """The last notification. A lesson shows it among its alerts."""
        self._presses = 0
        """The number of keys, pastes and clicks so far."""
        self._layout_explained = float("-inf")
        """When the notice about a non-Latin keyboard layout was last shown (`time.monotonic`)."""

    @property
    def session(self) -> Session:
        """The session, created lazily because its imports are slow.

        The first screen reads only the app's `state` attribute, and so does not wait for them.
        """
        if self._session is None:
            from pghalab.session.session import Session

            self._session = Session(self.state, connect=self._connect, lessons=self.lessons_folder)
        return self._session

    @property
    def is_busy(self) -> bool:
        """Whether a step or a command of the lab is running."""
        return self._session is not None and self._session.task_runner.busy

    def on_load(self) -> None:
        """Load the user's keys and settings before the first screen is created."""
        if not self.policy.is_users_machine:
            self.pane_layout = Layout.load(lab_folder(self.state.lab_name) / layout_file().name)
            return
        self.state.settings_notices = self.load_settings()
        self.pane_layout = Layout.load(layout_file())
        self.state.route = self.pane_layout.route
        self.set_keymap({name: ",".join(keys) for name, keys in self.user_keymap.items()})

    def load_settings(self) -> list[str]:
        """Load the user's settings, and return a message for each invalid one."""
        self.user_keymap, wrong = load()
        return wrong + read_setting()[1]

    def on_mount(self) -> None:
        """Subscribe to the session's events."""
        self.state.bus.listen(self._post_event)

    def _post_event(self, event: SessionEvent) -> None:
        self.post_message(to_message(event))

    def notify(
        self,
        message: str,
        *,
        title: str = "",
        severity: SeverityLevel = "information",
        timeout: float | None = None,
        markup: bool = True,
    ) -> None:
        """Show a notification, also on a screen without toasts."""
        super().notify(message, title=title, severity=severity, timeout=timeout, markup=markup)
        text = Content.from_markup(message).plain if markup else message
        self.notice = Notification(text, title, severity, timeout or self.NOTIFICATION_TIMEOUT)
        for screen in self.screen_stack:
            screen.post_message(ConsoleScreen.Notified())

    def create_banners(self) -> list[Banner]:
        """Return the banners for a screen. One marks a console that replays a recording instead of using a lab."""
        recorded = self.recorded
        return [] if recorded is None else [RecordingBanner(lambda: recorded.title)]

    def open_step(self, step_id: str) -> None:
        """Show a step."""
        from pghalab.screens.lesson.screen import LessonScreen

        for screen in self.screen_stack:
            if isinstance(screen, LessonScreen):
                screen.go_to(step_id)
                while self.screen is not screen:
                    self.pop_screen()
                return
        # The lesson screen and its shells are kept while another screen is open.
        if not self.is_screen_installed("lesson"):
            self.install_screen(LessonScreen(step_id), "lesson")
        lesson = self.get_screen("lesson")
        assert isinstance(lesson, LessonScreen)
        lesson.go_to(step_id)
        self.push_screen(lesson)

    def open_search(self) -> None:
        """Open the search of the course's help articles ("answers") and lessons."""
        from pghalab.screens.lesson.search import create_search

        self.push_screen(create_search())

    def select_step(self, step_id: str) -> None:
        """Move the lesson screen to a step, without bringing that screen to the front."""
        from pghalab.screens.lesson.screen import LessonScreen

        if self.is_screen_installed("lesson"):
            lesson = self.get_screen("lesson")
            assert isinstance(lesson, LessonScreen)
            lesson.go_to(step_id)

    def open_tool(self, screen: Screen[None]) -> None:
        """Open the lab menu or the doctor (the problem report). One replaces the other, so that they do not pile up."""
        from pghalab.screens.doctor import DoctorScreen
        from pghalab.screens.lab_menu import LabMenuScreen

        if isinstance(self.screen, type(screen)):
            return
        if isinstance(self.screen, (LabMenuScreen, DoctorScreen)):
            self.switch_screen(screen)
        else:
            self.push_screen(screen)

    async def on_event(self, event: Event) -> None:
        """Dispatch keys and pastes strictly in sequence, because each may move the focus for the next one."""
        if not isinstance(event, (Key, Paste)) or event.is_forwarded:
            if isinstance(event, MouseDown) and not event.is_forwarded:
                self._presses += 1
            await super().on_event(event)
        else:
            self._waiting_keys.append(event)
            await self._dispatch_waiting_keys()

    async def _dispatch_key(self, event: Key | Paste) -> None:
        if isinstance(event, Key):
            event, *following = resolve_key(event, self.screen, self.user_keymap)
            self._waiting_keys.extendleft(reversed(following))
        self._presses += 1
        if isinstance(event, Key) and isinstance(self.screen, ConsoleScreen):
            self.screen.note_key(event)
        if isinstance(event, Paste) and isinstance(self.screen, CommandPalette):
            event.text = self.pasted_lines.shorten(event.text)
        target = self.focused or self.screen
        await super().on_event(event)
        if target.post_message(KeyHandled()):
            loop = asyncio.get_running_loop()
            self._key_timeout = loop.call_later(KEY_TIMEOUT_SECONDS, self.post_message, KeyHandled())

    def on_paste_dropped(self) -> None:
        """Report a paste that was too long."""
        # The palette would cover the message.
        if isinstance(self.screen, CommandPalette):
            self.pop_screen()
        message = f"Nothing was pasted, because the text has more than {MAX_INPUT_CHARACTERS:,} characters."
        self.notify(f"{message} Paste a part of it.", severity="error")

    def on_key(self, event: Key) -> None:
        """Suggest a Latin keyboard layout if the user types a non-Latin letter that no widget or action handles."""
        letter = event.character or ""
        if not is_non_latin_letter(letter) or event.key in self.screen.active_bindings:
            return
        now = time.monotonic()
        if now - self._layout_explained > LAYOUT_NOTICE_SECONDS:
            self._layout_explained = now
            text = f"This key is {letter}: switch to a Latin layout, or use Enter and F1."
            self.notify(text, severity="warning", timeout=LAYOUT_NOTICE_SECONDS, markup=False)

    async def on_key_handled(self) -> None:
        """Dispatch the next key."""
        if self._key_timeout is not None:
            self._key_timeout.cancel()
            self._key_timeout = None
        await self._dispatch_waiting_keys()

    async def _dispatch_waiting_keys(self) -> None:
        while self._waiting_keys and self._key_timeout is None:
            await self._dispatch_key(self._waiting_keys.popleft())

    def go_home(self) -> None:
        """Return to the home screen."""
        while len(self.screen_stack) > 1:
            self.pop_screen()

    @property
    def last_press(self) -> KeyPress:
        """The last key press, to pass to `open_dialog`."""
        return KeyPress(self.screen, self._presses)

    async def open_dialog(self, press: KeyPress, dialog: ModalScreen[Result]) -> Result | None:
        """Open a dialog that was prepared asynchronously, and return its result.

        `press` is the key press that asked for the dialog. If the user has pressed another key since, the dialog stays
        closed and None is returned. It would take the keys that were meant for the screen below, and might read a
        letter as a yes.
        """
        if self.last_press != press:
            self.notify("You pressed a key before the question appeared. Try again.", markup=False)
            return None
        return await self.push_screen_wait(dialog)

    def confirm(self, question: str, yes: str, then: Callable[[], object], *, danger: bool = False) -> None:
        """Open a confirmation dialog at once, and call `then` if the user agrees. `yes` is the label of that button."""
        from pghalab.screens.dialogs import Confirm

        def answered(answer: bool | None) -> None:
            if answer:
                then()

        self.push_screen(Confirm(question, yes, danger=danger), answered)

    @property
    def offers_play(self) -> bool:
        """Whether the user can open "What if?".

        It needs a terminal and a second lab on the user's machine.
        """
        is_own_lab = self.recorded is None and self.state.lab_name not in (NIGHT_LAB, PLAY_LAB)
        return is_own_lab and self.policy.is_users_machine and not self.is_web

    @property
    def offers_recording(self) -> bool:
        """Whether the lessons cannot run without a container engine, and the user can open their recording instead."""
        state = self.state
        is_recorded = state.course.definition.id == BUILTIN
        return state.without_engine and is_recorded and self.policy.allows("home.recorded")

    def offer_recording(self, lesson: Lesson) -> None:
        """Offer the recording of a lesson, or the doctor screen, which shows how to set up the container engine."""
        from pghalab.screens.dialogs import Choose

        def answered(choice: str | None) -> None:
            if choice == "recording":
                self.call_later(self.run_action, f"app.replay({lesson.steps[0].id!r})")
            elif choice == "doctor":
                self.call_later(self.run_action, "app.doctor")

        choices = [("recording", "Open a recording of this lesson"), ("doctor", "See how to set up the engine")]
        self.push_screen(Choose("This lesson needs a container engine.", choices), answered)

    def prepare_lesson(self, lesson: Lesson) -> None:
        """Bring the lab into the state in which a lesson starts, or offer the lesson's recording instead.

        If that would revert the changes of another lesson that the user has not finished, ask for confirmation first.
        """
        session = self.session
        if self.offers_recording:
            self.offer_recording(lesson)
            return
        prepare = partial(session.operations.prepare, lesson.id, "Prepare the lesson")
        if warning := session.describe_pending_cleanup(lesson):
            self.confirm(warning, "Prepare this lesson", partial(prepare, ends_lesson=True))
        else:
            prepare()

    def copy(self, text: str, what: str) -> None:
        """Copy text to the clipboard, and report where it can be pasted. `what` names it, as in "the output"."""
        if not text:
            self.notify(f"Nothing to copy: {what} is empty.", markup=False)
            return
        self._copy(text, what)

    @property
    def clipboard(self) -> str:
        """The text that was copied last, for pasting within the console."""
        return self._copied

    def copy_to_clipboard(self, text: str) -> None:
        """Handle Textual's built-in copying: of a selection, or of text that is cut in an editor."""
        self._copy(text, "")

    @work(group="copy", exclusive=True, exit_on_error=False)
    async def _copy(self, text: str, what: str) -> None:
        file = lab_folder(self.state.lab_name) / "copied.txt"
        self._copied = clean(text)
        if self.is_web:
            super().copy_to_clipboard(self._copied)
            self.notify(f"Copied {what}".rstrip() + ".", markup=False, timeout=5)
            return
        try:
            message = await desktop.copy_text(text, what, file, super().copy_to_clipboard)
        except OSError as error:
            self.notify(f"Cannot copy to {file}: {error.strerror or error}.", severity="error", markup=False)
            return
        self.notify(message, markup=False, timeout=5)
