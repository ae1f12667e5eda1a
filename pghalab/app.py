"""The console's Textual app: global keys, notifications, and opening and closing of the session.

The session (`self.session`) has the console's state and its connection to the lab. Some actions close this app so that
another one can open: a recording, another course, a night or "What if?".
"""

from __future__ import annotations

import asyncio
import gc
import importlib
import logging
import os
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from platformdirs import user_downloads_path
from textual import work
from textual.app import App, SystemCommand
from textual.binding import BindingType
from textual.screen import ModalScreen, Screen

from pghalab.lab.types import LabError, User
from pghalab.policy import UNRESTRICTED, ConsolePolicy
from pghalab.presenter.screens.app import PresentingApp
from pghalab.presenter.screens.opening import OpeningScreen
from pghalab.screens import shutdown
from pghalab.screens.ambiguous_keys import is_shell_focused
from pghalab.screens.base import SessionMessage, on_session_event
from pghalab.screens.home import HomeScreen
from pghalab.screens.next_app import NextApp, OpenCourse, OpenNight, OpenPlayground, OpenRecording
from pghalab.session.backend import Connect, RecordingInfo
from pghalab.session.events import (
    ConfirmationAsked,
    LabCommandFinished,
    NoticePosted,
    NoticesChanged,
    RunFinished,
    TaskStarted,
)
from pghalab.session.repair import find_dead_end, find_early_build, find_obstacle, find_ordinary_repair
from pghalab.theme import DARK, LIGHT, PRESENTATION_THEMES
from pghalab.widgets.keys import bindings, format_keys, key

if TYPE_CHECKING:
    from textual.command import Provider

    from pghalab.screens.base_app import KeyPress
    from pghalab.screens.dialogs import HelpScreen
    from pghalab.screens.menu_entries import MenuEntry

log = logging.getLogger(__name__)

CLOSE_SECONDS = 5.0
"""Seconds to wait for the lab to close before the console exits anyway."""
STOP_SECONDS = 60.0
"""Replaces `CLOSE_SECONDS` while a command is running, because a cancelled deployment rolls back slowly under load."""
LOADED_AFTER_SECONDS = 5.0
"""Seconds until most modules and the lessons are loaded."""


def _freeze_loaded_objects() -> None:
    """Exclude the existing objects from garbage collection, which would sometimes delay a key press by 0.1 s."""
    # Once in a process: tests open many consoles.
    if not gc.get_freeze_count():
        gc.freeze()


def _get_lesson_search() -> type[Provider]:
    from pghalab.screens.lesson.search import LessonSearch

    return LessonSearch


class PghalabApp(PresentingApp):
    """The console of one lab."""

    TITLE = "pghalab"
    # Textual would look for relative paths beside a subclass.
    CSS_PATH = [Path(__file__).with_name("app.tcss"), Path(__file__).parent / "screens/home.tcss"]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = bindings("app")
    COMMANDS: ClassVar[set[type[Provider] | Callable[[], type[Provider]]]] = {*App.COMMANDS, _get_lesson_search}

    def __init__(
        self,
        lab_name: str = "pgha",
        *,
        connect: Connect | None = None,
        lessons: Path | None = None,
        on_open: Callable[[PghalabApp], object] | None = None,
        recorded: RecordingInfo | None = None,
        policy: ConsolePolicy = UNRESTRICTED,
        notice: str = "",
        presents: bool = False,
        on_forced_exit: Callable[[PghalabApp], object] = lambda _: None,
    ) -> None:
        """Create the console without opening the lab yet.

        `connect` opens the lab or a recording. If it opens a recording, `recorded` describes that recording. `on_open`
        is called once the lab is open, and `presents` means that this callback starts a presentation. `notice` is an
        error to show at startup. If the lab does not close in time, the process exits without returning from `run`, and
        calls `on_forced_exit` first.
        """
        super().__init__(lab_name, connect=connect, lessons=lessons, recorded=recorded, policy=policy)
        self._on_open = on_open
        self._notice = notice
        self._presents = presents
        self._on_forced_exit = on_forced_exit
        self._is_exiting = False
        self._close_timed_out = False
        self._task_press: KeyPress | None = None
        """The last key press before the running task began."""
        for theme in (DARK, LIGHT, *PRESENTATION_THEMES.values()):
            self.register_theme(theme)
        if not os.environ.get("TEXTUAL_ANIMATIONS"):
            self.animation_level = "none"  # animated scrolling delays the response by half a second
        theme_name = os.environ.get("TEXTUAL_THEME", "")
        self.theme = theme_name if theme_name in self.available_themes else DARK.name
        # Textual read TEXTUAL_THEME before our themes were registered, so the assignment triggers no watcher.
        if self.theme == theme_name:
            self.mutate_reactive(App.theme)

    def get_default_screen(self) -> Screen[None]:
        """Return the home screen, which is always at the bottom of the screen stack."""
        return HomeScreen()

    def on_mount(self) -> None:
        """Paint the first screen, then open the session."""
        if not self.is_headless:
            shutdown.listen(self, self._leave)
        if self._presents:
            self.push_screen(OpeningScreen())
        self.set_timer(LOADED_AFTER_SECONDS, _freeze_loaded_objects)
        self.call_after_refresh(self._open_session)
        if self._notice:
            self.notify(self._notice, severity="error", timeout=30, markup=False)

    @work(group="session", exit_on_error=False)
    async def _open_session(self) -> None:
        try:
            await self.session.read_course()
            await self._wait_until_painted()
            self.serve_programs()
            # Load in the background what the first lesson needs.
            self.run_worker(_import_widgets, thread=True, group="import", exit_on_error=False)
            await self.session.open()
            if self._on_open is not None:
                self._on_open(self)
        except LabError as error:
            if isinstance(self.screen, OpeningScreen):
                self.pop_screen()
            self.notify(str(error), severity="error", timeout=30, markup=False)

    async def _wait_until_painted(self) -> None:
        """Wait until the list of lessons is painted. Background imports start later, because they would delay it."""
        for _ in range(2):
            # The first refresh handles the pending messages, the second one paints their result.
            painted = asyncio.Event()
            self.call_after_refresh(painted.set)
            await painted.wait()

    def deliver_screenshot(
        self, filename: str | None = None, path: str | None = None, time_format: str | None = None
    ) -> str | None:
        """Save a screenshot in the downloads folder, or in the current folder if there is no downloads folder."""
        if path is None and not user_downloads_path().is_dir():
            # Textual reports a folder that cannot be written, such as a deleted one.
            path = os.curdir
        return super().deliver_screenshot(filename, path, time_format)

    @on_session_event(NoticePosted)
    def _show_notice(self, message: SessionMessage[NoticePosted]) -> None:
        event = message.event
        self.notify(event.text, severity=event.severity, timeout=event.seconds, markup=False)

    @on_session_event(NoticesChanged)
    def _notices_changed(self, message: SessionMessage[NoticesChanged]) -> None:
        # The home screen shows notices itself.
        if message.event.new and self.screen_stack and not isinstance(self.screen, HomeScreen):
            self.notify("\n".join(message.event.new), severity="warning", markup=False)

    @on_session_event(TaskStarted)
    def _task_started(self) -> None:
        self._task_press = self.last_press if self.screen_stack else None

    @on_session_event(ConfirmationAsked)
    def _confirmation_asked(self) -> None:
        active = self.session.task_runner.active
        # After another key, the dialog would take keys that were meant for the screen. The repair key opens it then.
        if self.session.task_runner.question and self.last_press == self._task_press:
            self._ask_for_task()
        elif self.session.task_runner.question:
            text = format_keys(self, "pghalab needs your confirmation. Press {app.repair}.")
            self.notify(text, severity="warning", markup=False)
        elif active is not None and not self._shows_step(active.step):
            text = f"{self.session.task_runner.running} needs your confirmation in the lesson."
            self.notify(text, severity="warning", markup=False)

    def _ask_for_task(self) -> None:
        """Open the question for which the running task is waiting."""
        from pghalab.screens.dialogs import Confirm

        task_runner = self.session.task_runner
        self.push_screen(Confirm(task_runner.question, "Continue"), lambda yes: task_runner.confirm(bool(yes)))

    @on_session_event(RunFinished)
    def _run_finished(self, message: SessionMessage[RunFinished]) -> None:
        step = message.event.step
        outcome = message.event.outcome
        run = self.session.task_runner.runs.get(step)
        # The shell shows the result of a typed command, and a user who has left its step has seen it.
        if not self._shows_step(step) and not (run is not None and run.typed):
            course = self.session.state.course
            title = self.session.state.text(course.step(step).title)
            has_failed = outcome in ("failed", "refused")
            self.notify(f"{title}: {outcome}", severity="error" if has_failed else "information", markup=False)

    def _shows_step(self, step: str) -> bool:
        """Return whether the step is visible, even below a dialog or beside a shell; true while the console closes."""
        from pghalab.screens.lesson.screen import LessonScreen

        seen = next((screen for screen in reversed(self.screen_stack) if not isinstance(screen, ModalScreen)), None)
        return seen is None or (isinstance(seen, LessonScreen) and seen.shows(step))

    @on_session_event(LabCommandFinished)
    def _lab_command_finished(self) -> None:
        from pghalab.screens.lab_menu import LabMenuScreen

        # The menu and a presentation show the result themselves.
        has_menu = any(isinstance(screen, LabMenuScreen) for screen in self.screen_stack)
        # So does the banner of a failed repair.
        is_shown = has_menu or self.presentation is not None or self._shows_failed_repair()
        if self.screen_stack and not is_shown:
            task_runner = self.session.task_runner
            text, has_failed = task_runner.lab_outcome()
            lines = [line for line in task_runner.lab_output.lines if line.strip()]
            rest = lines[0] if len(lines) == 1 else format_keys(self, "Press {app.lab} for the output.")
            if task_runner.lab_conclusion:
                rest = f"{rest} {task_runner.lab_conclusion}" if has_failed else task_runner.lab_conclusion
            self.notify(f"{text}. {rest}", severity="error" if has_failed else "information", markup=False)

    def _shows_failed_repair(self) -> bool:
        from pghalab.screens.lesson.screen import LessonScreen

        has_banner = bool(self.screen_stack) and isinstance(self.screen, (HomeScreen, LessonScreen))
        return has_banner and self.session.state.failed_repair is not None

    # Actions

    def action_lab_menu(self) -> None:
        """Open the lab menu."""
        from pghalab.screens.lab_menu import LabMenuScreen

        self.open_tool(LabMenuScreen())

    def action_doctor(self) -> None:
        """Open the screen that checks this machine and the lab, like `pghalab doctor`."""
        from pghalab.screens.doctor import DoctorScreen

        self.open_tool(DoctorScreen())

    def action_repair(self) -> None:
        """Repair the lab. If that has failed, offer to restart the lesson."""
        from pghalab.screens.restart_dialog import ask_to_restart

        state = self.session.state
        dead_end = find_dead_end(state)
        failed = state.failed_repair
        if self.session.task_runner.question:
            self._ask_for_task()
        elif dead_end is not None and failed is not None and failed.way_out == "restart":
            offer = ask_to_restart(self, self.last_press, failed.lesson, failed.problem, is_broken=True)
            self.run_worker(offer, group="repair", exclusive=True, exit_on_error=False)
        elif dead_end is not None and dead_end.by == "stall":
            self.run_worker(self._repair_stalled_step(), group="repair", exclusive=True, exit_on_error=False)
        else:
            self._repair()

    async def _repair_stalled_step(self) -> None:
        await self.session.task_runner.stop_step()
        self._repair()

    def _repair(self) -> None:
        """Apply the repair that the lab needs now, after confirmation if it would lose data.

        The repair builds the nodes' image, rewinds an old leader, brings the lab into the state that the open lesson
        needs, or starts the stopped services.
        """
        state = self.session.state
        repair = find_ordinary_repair(state)
        if (build := find_early_build(state)) is not None:
            self.session.task_runner.run_step(build.id)
        elif repair is not None and repair.by == "rejoin":
            effect = "A rewind drops all changes that only it has, even committed ones. You can undo this."
            question = f"{repair.problem}. {effect}"
            self.confirm(question, "Rewind it", self.session.operations.rewind_old_leader)
        elif find_obstacle(state):
            self.prepare_lesson(state.course.lesson_of(state.shown))
        else:
            self.session.operations.repair()

    def action_time(self) -> None:
        """Open the history of the cluster."""
        from pghalab.screens.history import HistoryScreen

        self.push_screen(HistoryScreen())

    def action_about(self) -> None:
        """Open the About dialog."""
        from pghalab.screens.dialogs import About

        self.push_screen(About())

    def action_help(self) -> None:
        """Show or hide the help of the current screen."""
        from pghalab.screens.dialogs import HelpScreen

        if not isinstance(self.screen, HelpScreen):
            self.push_screen(self.create_help())

    def create_help(self) -> HelpScreen:
        """Return the help of the current screen."""
        from pghalab.screens.dialogs import HelpScreen

        return HelpScreen(self.screen, self.policy)

    @work(group="take over", exit_on_error=False)
    async def action_take_over(self) -> None:
        """Take the lab's lock so that this console is no longer read-only, unless another console holds the lock."""
        await self.session.take_over()

    def action_refresh_screen(self) -> None:
        """Repaint the screen and poll the cluster."""
        self.session.cluster_watcher.refresh()
        self.refresh(layout=True)

    def action_shell(self) -> None:
        """Ask for a node and open a shell on the whole screen."""
        from pghalab.screens.lesson.shells import ask_for_shell

        ask_for_shell(self.screen, "Open a shell on the whole screen", self._fill_with_shell)

    @work(group="shell", exclusive=True, exit_on_error=False)
    async def _fill_with_shell(self, node: str, user: User) -> None:
        from pghalab.screens.lesson.shells import open_shell

        await open_shell(self, node, user)

    def action_replay(self, step_id: str = "") -> None:
        """Switch from this lab to a recording of the course, after confirmation if the lab is usable.

        It opens at the step `step_id`, or on the home screen.
        """
        if self.recorded is not None or self._is_exiting:
            return
        leave = partial(self._leave_for, OpenRecording(step_id))
        if self.session.state.lab_error is not None or self.session.state.without_engine:
            leave()
        else:
            self.confirm("Open the recorded course instead? This lab does not change.", "Leave", leave)

    def _leave_for(self, next_app: NextApp) -> None:
        self.next_app = next_app
        self._leave(0)

    def action_open_course(self, name: str, title: str) -> None:
        """Open another course on this lab, after confirmation."""
        leave = partial(self._leave_for, OpenCourse(name))
        self.confirm(f"Open the course “{title}”? Your progress in this one is saved.", "Open", leave)

    def action_play(self) -> None:
        """Leave the console for the "What if?" sandbox, after confirmation if a command is running."""
        leave = partial(self._leave_for, OpenPlayground())
        if self.session.task_runner.busy:
            self.confirm("Leave the console? Your running command is stopped.", "Leave", leave, danger=True)
        else:
            leave()

    def action_play_night(self, name: str) -> None:
        """Leave the console for the on-call exercise `name`, after confirmation."""
        leave = partial(self._leave_for, OpenNight(name))
        question = "Go on call? The night has five nodes of its own, so your lab does not change."
        is_busy = self.session.task_runner.busy
        if is_busy:
            question += " Your running command is stopped."
        self.confirm(question, "Play", leave, danger=is_busy)

    async def action_quit(self) -> None:
        """Close the console, after confirmation if a command is running."""
        if self._is_exiting:
            self.notify(self._format_exit_notice(), markup=False)
        elif self.session.task_runner.busy:
            self.confirm("A command is still running. Stop it and quit?", "Leave", lambda: self._leave(0), danger=True)
        else:
            self._leave(0)

    def _leave(self, code: int) -> None:
        if not self._is_exiting:
            self._is_exiting = True
            if self.session.task_runner.busy:
                self.notify(self._format_exit_notice(), timeout=STOP_SECONDS, markup=False)
            self._close_and_exit(code)

    def _format_exit_notice(self) -> str:
        return f"Leaving: {self.session.task_runner.running or 'the lab'} is being stopped."

    @work(group="leave", exit_on_error=False)
    async def _close_and_exit(self, code: int) -> None:
        await self.play_process.stop()
        limit = STOP_SECONDS if self.session.task_runner.busy else CLOSE_SECONDS
        closing = asyncio.create_task(self.session.close(), name="closing the session")
        await asyncio.wait({closing}, timeout=limit)
        if not closing.done():
            log.warning("closing the session takes longer than %g s; exiting without it", limit)
            self._close_timed_out = True
        elif not closing.cancelled() and (error := closing.exception()):
            log.error("closing the session", exc_info=error)
        if not self.is_headless:
            shutdown.exit_if_terminal_closed(self, code)
        self.exit(code, return_code=code)

    async def run_async(self, *args: Any, **kwargs: Any) -> Any:
        """Run the console, and force the process to exit if the session did not close within its timeout."""
        result = await super().run_async(*args, **kwargs)
        if self._close_timed_out:
            self._on_forced_exit(self)
            # Otherwise the event loop and Python would wait for the remaining tasks and threads.
            logging.shutdown()
            os._exit(self.return_code or 0)
        return result

    def _run_menu_entry(self, entry: MenuEntry) -> None:
        """Open the lab menu and run one of its entries, so that the menu shows the command's output."""
        from pghalab.screens.lab_menu import LabMenuScreen

        self.open_tool(LabMenuScreen())
        screen = self.screen
        assert isinstance(screen, LabMenuScreen)
        screen.call_after_refresh(screen.begin, entry)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable Ctrl+Q and Ctrl+P in a shell, where Ctrl+Q resumes output."""
        if action in ("quit", "command_palette") and is_shell_focused(self.screen):
            return False
        return super().check_action(action, parameters)

    @property
    def escape_to_minimize(self) -> bool:
        """Let Escape restore an enlarged pane, unless a shell needs the key, for example in vim."""
        return super().escape_to_minimize and not is_shell_focused(self.screen)

    def get_system_commands(self, screen: Screen[object]) -> Iterable[SystemCommand]:
        """Add the keys of the current screen and the lab menu to the command palette."""
        from pghalab.screens.menu_entries import MENU_ENTRIES

        yield from (
            command for command in super().get_system_commands(screen) if self.policy.allows_command(command.title)
        )
        for entry in MENU_ENTRIES:
            if self.policy.allows_entry(entry.title):
                yield SystemCommand(
                    f"Lab: {entry.title}", entry.description, lambda entry=entry: self._run_menu_entry(entry)
                )
        seen = set()
        for active in screen.active_bindings.values():
            binding = active.binding
            namespace = active.node
            is_listed = (namespace, binding.action) in seen or binding.action.startswith("command_palette")
            if not binding.description or is_listed:
                continue
            seen.add((namespace, binding.action))
            yield SystemCommand(
                binding.description,
                f"Key: {key(self, binding.id) if binding.id else binding.key}",
                lambda action=binding.action, node=namespace: self.call_later(self.run_action, action, node),
            )


def _import_widgets() -> None:
    for name in ("markdown", "text_area"):
        importlib.import_module(f"textual.widgets.{name}")
