"""The SSH shells on the lab's nodes: embedded beside a lesson, or run in the user's whole terminal."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, cast

from textual import on
from textual.app import SuspendNotSupported
from textual.content import Content
from textual.screen import Screen

from pghalab.course.models import Step
from pghalab.course.steps import CommandTarget
from pghalab.course.templating import find_placeholders
from pghalab.lab.types import LabError, Listener, User
from pghalab.out import clear, say
from pghalab.screens.base_app import BaseApp
from pghalab.screens.dialogs import Choose
from pghalab.session.events import SessionEvent, StatesChanged
from pghalab.session.live_run import LiveRun
from pghalab.session.shells.member_table import MemberTableFilter
from pghalab.session.shells.open_shells import Shell
from pghalab.session.shells.screen_programs import identify_program
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.session.shells.step_environment import has_variables, needs_root_environment
from pghalab.theme import BAD, WARN
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import format_keys
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import plain

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen

_LOG_OUT = b"\x04"
"""Ctrl+D. Unlike a hangup, it does not kill a service that the learner has started without `nohup`."""


class ShellArea(ShellPane):
    """Opens, enters and leaves shells, and inserts a step's command at a prompt."""

    _shown_run: LiveRun | None = None
    """The run of the last typed command to whose result the lesson has scrolled."""
    _was_ready = False
    """Whether the last output has left the current shell at an empty prompt."""
    _had_program = False
    """Whether the last output has left an editor or a pager on the current shell's screen."""
    _entered_for: tuple[str, tuple[str, User] | None] | None = None
    """The step, and the node and user of its shell, when the user last entered a shell."""

    @property
    def _lesson(self) -> LessonScreen:
        from pghalab.screens.lesson.screen import LessonScreen

        assert isinstance(self.screen, LessonScreen)
        return self.screen

    def output_listener(self, view: TerminalView) -> Listener:
        """Return the callback that draws a shell's output.

        It fits the table of `patronictl list` into the terminal, and updates the screen when the prompt appears or
        goes.
        """
        tables = MemberTableFilter()

        def draw(data: bytes) -> Awaitable[object] | None:
            shell = self.shell
            is_ready = shell is not None and shell.is_idle and not shell.has_input
            if is_ready != self._was_ready:
                self._was_ready = is_ready
                self.call_later(self._update_tabs)
            self._follow_program()
            return view.receive(tables.feed(data, self.app.size.width))

        return draw

    @property
    def screen_command(self) -> ShellCommand | None:
        """The command in the current shell that has opened a full-screen editor or pager; None if there is none."""
        return None if self.shell is None else self.shell.screen_command

    def _follow_program(self) -> None:
        """Update the layout when an editor or a pager opens or ends, and find out which program has opened."""
        command = self.screen_command
        if (command is not None) != self._had_program:
            self._had_program = command is not None
            self.call_later(self._update_tabs)
        if command is not None and command.leave_keys is None:
            command.leave_keys = ()
            self.run_worker(self._identify_program(command), exit_on_error=False)

    async def _identify_program(self, command: ShellCommand) -> None:
        if (backend := self._session.state.backend) is not None:
            await identify_program(command, backend.lab.nodes)
            self._lesson.display_controller.update()

    def _update_tabs(self) -> None:
        self._close_dead_shells()
        super()._update_tabs()
        self._follow_program()
        self._lesson.display_controller.update()

    def show_focus(self, *, has_keys: bool) -> None:
        """Highlight the tab bar while a shell has the keyboard focus, and close a dead shell that has lost it."""
        super().show_focus(has_keys=has_keys)
        self.call_later(self._update_tabs)

    def _close_dead_shells(self) -> None:
        """Close the dead shells, except the focused one: the keys that the user is typing must not go elsewhere."""
        focused = self.shell if self._lesson.focus_manager.area == "shell" else None
        for shell in [tab.shell for tab in self._tabs.values()]:
            if shell.is_dead and shell is not focused:
                self._remove(shell.number)
                self.run_worker(shell.close(), exit_on_error=False)

    @on(TerminalView.Typed)
    def _on_typed(self, event: TerminalView.Typed) -> None:
        event.stop()
        if self._lesson.has_parts and self._lesson.focus_manager.is_reading:
            self._lesson.focus_manager.set_reading(is_reading=False)

    def _handle_event(self, event: SessionEvent) -> None:
        super()._handle_event(event)
        if isinstance(event, StatesChanged):
            self.call_later(self._show_typed_run)

    @property
    def is_wrong_shell(self) -> bool:
        """Whether the user is about to type a command that belongs in another shell, or in a new one."""
        shell = self.shell
        if shell is None:
            return False
        needs_new_shell = shell.state == "closed" and not self._session.state.is_done(self._lesson.step.id)
        return needs_new_shell or bool(self._describe_wrong_shell(shell))

    def _describe_wrong_shell(self, shell: Shell) -> str:
        session = self._session
        step = self._lesson.step
        if not _shows_command(step) or session.state.is_done(step.id):
            return ""
        needed = session.get_shell_location(step)
        if needed is None or self._is_buffering_input:
            return ""
        node, user = needed
        if needed != shell.location:
            return f"This step needs {user}@{node}."
        if not has_variables(session.state, shell, step):
            return "This shell lacks a variable that the step needs."
        return ""

    def describe_problem(self) -> Content:
        """Return a warning about the focused shell; empty if there is none."""
        shell = self.shell
        if shell is None or self._lesson.focus_manager.area != "shell":
            return Content("")
        if shell.state == "lost":
            return plain(f"✗ {shell.reason.removesuffix('.')} · it reopens when the node is back", BAD)
        if shell.state == "closed":
            return plain(f"✗ {shell.reason}", BAD)
        # Other steps are checked by their effect, whatever program the user is in.
        if shell.untracked_reason and self._lesson.step.reads_output:
            return plain(f"! Commands are not tracked: {shell.untracked_reason}. Exit it first.", WARN)
        if warning := self._describe_wrong_shell(shell):
            return plain(f"! {warning}", WARN)
        if below := self._below.get(shell.number, 0):
            return link_keys(self, f"↓ {below} lines below · {{shell.page-down}} scrolls", WARN)
        return Content("")

    def _show_typed_run(self) -> None:
        """Scroll once to the output of the command that the user typed, and its comparison with the expected output."""
        screen = self._lesson
        run = screen.console.session.task_runner.runs.get(screen.step.id)
        if run is not None and run.typed is not None and run is not self._shown_run:
            self._shown_run = run
            self.call_after_refresh(screen.step_view.show_results)

    def enter(self) -> None:
        """Focus a shell of the step's node and user. Otherwise, a learner would type `kill` on the wrong server.

        If the step shows no command, its shell is selected only the first time. After that, the user's choice of shell
        stays.
        """
        session = self._session
        step = self._lesson.step
        location = session.get_shell_location(step)
        is_chosen = self._entered_for == (step.id, location) and not _shows_command(step)
        self._entered_for = step.id, location
        has_node = location is not None or bool(find_placeholders(session.state.get_target(step).node))
        if session.setup_steps.is_busy and has_node:
            # The step needs the result of the setup steps, which may even determine its node. So buffer the keys that
            # follow.
            self._show_shells()
            self.open_placeholder()
            self._start_worker(self._enter_after_setup())
        elif self.shell is not None and self.shell.state != "closed" and (location is None or is_chosen):
            self._show_shells()
        elif location is not None and (shell := self._find_shell_for_step(*location)) is not None:
            self._show_shells()
            self.select_shell(shell.number)
        elif (target := self._find_target()) is not None:
            self._show_shells()
            self.open_placeholder()
            self._start_worker(self._open_for_step(*target))

    async def _enter_after_setup(self) -> None:
        await self._session.setup_steps.wait()
        location = self._session.get_shell_location(self._lesson.step)
        if location is None:
            self.close_placeholder()
            self.leave()
        elif (shell := self._find_shell_for_step(*location)) is not None:
            self.close_placeholder(shell)
        else:
            await self._open_for_step(*location)

    def open_another(self) -> None:
        """Ask for a node and a user, and open a shell there."""

        def open_shell(node: str, user: User) -> None:
            if not self._require_running(node):
                return
            # Focus the shell now, so that it gets the keys that follow the choice.
            self._show_shells()
            self.open_placeholder()
            self._start_worker(self._open_shell(node, user))

        ask_for_shell(self._lesson, "Open a shell", open_shell)

    def insert_command(self) -> None:
        """Insert the step's command at the prompt of a shell; the user runs it."""
        card = self._lesson.step.kind.card
        if card is None or not card.copyable:
            self._lesson.notify("This step has no command.", markup=False)
            return
        target = self._find_target()
        if target is None:
            return
        shell = self._find_shell_for_step(*target)
        # Focus the shell first: an Enter that follows must not run the step.
        self._show_shells()
        if shell is None:
            self.open_placeholder()
        else:
            self.select_shell(shell.number)
        self._start_worker(self._insert_command())

    def leave(self, to: str = "lesson") -> None:
        """Return to the lesson or the cluster. Without a shell, the lesson gets its space back."""
        screen = self._lesson
        if self.shell is None:
            screen.focus_manager.set_shell(is_shown=False)
        if screen.focus_manager.area == "shell" or screen.maximized is self:
            screen.focus_manager.minimize_and_show(to)

    def hide(self) -> bool:
        """Hide the shells, which keep running. Return False if they were hidden already."""
        screen = self._lesson
        if not screen.focus_manager.has_shell:
            return False
        screen.focus_manager.set_shell(is_shown=False)
        screen.focus_manager.minimize_and_show("lesson")
        screen.show_notice("The shell keeps running. Press {lesson.shell} to return to it.")
        return True

    @on(ShellPane.Left)
    def _on_left(self, event: ShellPane.Left) -> None:
        event.stop()
        if self._lesson.has_parts:
            self.leave(event.to)

    @on(TerminalView.Copied)
    def _on_copied(self, event: TerminalView.Copied) -> None:
        event.stop()
        self._lesson.console.copy(event.text, "the selection")

    @on(TerminalView.FullScreenRequested)
    def _on_full_screen(self, event: TerminalView.FullScreenRequested) -> None:
        # Without the terminal emulator library, a shell works only on the whole screen.
        event.stop()
        if (shell := self.shell) is not None:
            self._start_worker(open_shell(self._lesson.console, shell.node, shell.user))

    def _start_worker(self, work: object) -> None:
        self._lesson.run_worker(work, group="shell", exclusive=True, exit_on_error=False)  # type: ignore[arg-type]

    async def _insert_command(self) -> None:
        screen = self._lesson
        session = screen.console.session
        step = screen.step
        await session.setup_steps.wait()
        if session.setup_steps.list_due(step):
            # A setup step has failed, and its progress line shows that.
            self.close_placeholder()
            self.leave()
            return
        try:
            target = await session.fetch_target(step)
        except LabError as error:
            screen.notify(f"Cannot insert the command: {error}", severity="warning", markup=False)
            self._leave_placeholder()
            return
        shell_target = self._find_shell_target(target)
        command = step.kind.to_shell_command(target.command)
        if shell_target is None:
            self._leave_placeholder()
            return
        try:
            if (shell := self._find_shell_for_step(*shell_target)) is None:
                await self._open_for_step(*shell_target)
            else:
                self.close_placeholder(shell)
                self.select_shell(shell.number)
            await self.paste_at_prompt(command.rstrip("\n"))
        except TimeoutError:
            screen.notify(
                format_keys(
                    screen, "The shell has no prompt yet. Copy the command with {lesson.copy} and paste it later."
                ),
                severity="warning",
                markup=False,
            )
        except LabError as error:
            screen.notify(f"Cannot insert the command: {error}", severity="warning", markup=False)

    def _find_shell_for_step(self, node: str, user: User) -> Shell | None:
        """Return a shell in which the step's command works, or None if a new one is needed."""
        state = self._session.state
        step = self._lesson.step
        return next((shell for shell in self.list_shells(node, user) if has_variables(state, shell, step)), None)

    async def _open_for_step(self, node: str, user: User) -> None:
        """Open a shell in which the step's command works. It replaces the unused ones of its node and user."""
        unused = [shell for shell in self.list_shells(node, user) if self.is_at_empty_prompt(shell)]
        # A plain login as postgres lacks root's variables.
        if user == "postgres" and needs_root_environment(self._lesson.step):
            await self._open_with_root_environment(node, user)
        else:
            await self._open_shell(node, user)
        for shell in unused:
            if shell is not self.shell and self.is_at_empty_prompt(shell):
                shell.write(_LOG_OUT)

    async def _open_with_root_environment(self, node: str, user: User) -> None:
        self._show_shells()
        try:
            with self.buffer_input():
                await self.become(user, await self._open_root_shell(node))
        except LabError as error:
            self._report_failure(error)
        except TimeoutError:
            self._report_failure(LabError("the shell has no prompt yet.", node=node, fix="Try again."))
        self._update_tabs()

    async def _open_root_shell(self, node: str) -> Shell:
        """Select a shell of root that is not in use, or else open one; raises LabError."""
        for shell in self.list_shells(node, "root"):
            if shell.user == "root" and not shell.enclosing_commands and self.is_at_empty_prompt(shell):
                self.close_placeholder(shell)
                self.select_shell(shell.number)
                return shell
        return await self.open(node, "root")

    def _find_target(self) -> tuple[str, User] | None:
        """Return the node and user of the shell for the open step; None, with a notice, if no shell can be opened."""
        location = self._session.get_shell_location(self._lesson.step)
        target = CommandTarget() if location is None else CommandTarget(*location)
        return self._find_shell_target(target)

    def _find_shell_target(self, target: CommandTarget) -> tuple[str, User] | None:
        """Return the node and user for a command, by default the first node and postgres.

        Return None, with a notice, if the lab is not open, the console is read-only or the node is not running.
        """
        session = self._lesson.console.session
        backend = session.state.backend
        if backend is None or session.state.read_only:
            self._lesson.notify(session.task_runner.refusal(), severity="warning", markup=False)
            return None
        node = target.node if target.node in backend.lab.nodes else next(iter(backend.lab.nodes))
        if not self._require_running(node):
            return None
        return node, "root" if target.user == "root" and target.node in backend.lab.nodes else "postgres"

    def _require_running(self, node: str) -> bool:
        """Return whether a node is running, as far as known. If not, show how to fix it."""
        rows = self._lesson.console.session.state.cluster.nodes.value or ()
        container = next((row.container for row in rows if row.name == node), "running")
        if container == "running":
            return True
        if all(row.container == "absent" for row in rows):
            reason = "the lab has no nodes yet"
            menu_entry = "Create nodes"
        else:
            reason = f"{node} is stopped"
            menu_entry = "Start nodes"
        self._lesson.show_notice(f"Cannot open a shell: {reason}. Press {{app.lab}} and choose {menu_entry}.")
        return False

    async def _open_shell(self, node: str, user: User) -> None:
        self._show_shells()
        try:
            await self.open(node, user)
        except LabError as error:
            self._report_failure(error)

    def _leave_placeholder(self) -> None:
        """Remove the empty terminal that stood in for a shell being opened. Without a shell, return to the lesson."""
        self.close_placeholder()
        if self.shell is None:
            self.leave()

    def _report_failure(self, error: LabError) -> None:
        self.leave()
        self._lesson.notify(str(error), severity="error", markup=False)

    def _show_shells(self) -> None:
        self._lesson.console.session.auto_snapshots.save_in_background(self._lesson.step.id)
        self._lesson.focus_manager.minimize_and_show("shell")
        # Set the focus now, so that the shell gets the keys that follow.
        self._lesson.set_focus(self.view)


def _shows_command(step: Step) -> bool:
    return not (step.kind.exercise or step.kind.is_setup)


def ask_for_shell(screen: Screen[Any], question: str, then: Callable[[str, User], object]) -> None:
    """Ask for the node and user of a new shell, and pass them to `then`."""
    assert isinstance(screen.app, BaseApp)
    session = screen.app.session
    backend = session.state.backend
    if backend is None or session.state.read_only:
        screen.notify(session.task_runner.refusal(), severity="warning", markup=False)
        return
    users: tuple[User, ...] = ("postgres", "root")
    link_labels = {"up": "● up", "connecting": "◐ connecting", "down": "✗ down", "refused": "✗ refused"}
    choices = [
        (f"{user}@{name}", f"{user}@{name:<12} ssh {link_labels[node.link]}")
        for user in users
        for name, node in backend.lab.nodes.items()
    ]

    def pass_on(choice: str | None) -> None:
        if choice is not None:
            name, _, node_name = choice.partition("@")
            then(node_name, "root" if name == "root" else "postgres")

    screen.app.push_screen(Choose(question, choices), pass_on)


async def open_shell(app: BaseApp, node_name: str, user: User) -> None:
    """Run a shell in the whole terminal until it ends; raises LabError."""
    backend = app.session.state.backend
    if backend is None:
        raise LabError("the lab is not open yet.", node=node_name)
    from pghalab.lab.ssh.shell import LEAVE_NAME, run_shell

    node = backend.lab.nodes[node_name]
    if node.link != "up":
        raise LabError(node.link_reason or "ssh does not answer.", node=node_name, fix="Start the node (lab menu).")
    try:
        with app.suspend(), app.batch_update():
            clear()
            say(f"pghalab: a shell as {user} on {node_name}; `exit` or {LEAVE_NAME} returns to the console.")
            say(f"+ pghalab --lab {app.session.state.lab_name} shell -u {user} {node_name}")
            with contextlib.closing(app.session.command_tracker.create_parser()) as parser:
                await run_shell(cast(Any, node), user, parser)
    except SuspendNotSupported as error:
        raise LabError(
            "this terminal cannot run a shell.", fix=f"In another terminal: pghalab shell -u {user} {node_name}"
        ) from error
    app.session.step_watcher.check_soon()
