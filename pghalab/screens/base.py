"""The base class of the screens, and the session's events as Textual messages."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar, Generic, TypeVar, cast

from textual import on
from textual.binding import ActiveBinding
from textual.events import Key
from textual.message import Message
from textual.screen import Screen
from textual.worker import Worker

from pghalab.cluster.tables import Line
from pghalab.keymap import format_key
from pghalab.session.events import (
    ClusterUpdated,
    LabCommandProgressed,
    OutputContinued,
    RunProgressed,
    SessionEvent,
    TaskStarted,
)
from pghalab.text import truncate
from pghalab.theme import WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import format_keys, sort_bindings
from pghalab.widgets.text import plain

if TYPE_CHECKING:
    from pghalab.screens.base_app import BaseApp
    from pghalab.session.task_runner import TaskRunner

FREQUENT_EVENTS = (ClusterUpdated, RunProgressed, OutputContinued, LabCommandProgressed)
"""Events that arrive many times a minute."""

E = TypeVar("E")
Method = TypeVar("Method", bound=Callable[..., Any])


class SessionMessage(Message, Generic[E], bubble=False):
    """A Textual message that wraps one session event. Each listener gets a separate copy, so it does not bubble."""

    def __init__(self, event: E) -> None:
        super().__init__()
        self.event = event

    def can_replace(self, message: Message) -> bool:
        """Coalesce queued messages: a repeated event or a newer cluster state replaces the older message."""
        if type(message) is not type(self) or not isinstance(message, SessionMessage):
            return False
        return isinstance(self.event, ClusterUpdated) or message.event == self.event


_MESSAGES: dict[type[SessionEvent], type[SessionMessage[Any]]] = {}


def _message_class(kind: type[SessionEvent]) -> type[SessionMessage[Any]]:
    """Return the cached message class for an event class, so that Textual's `on` can tell the events apart."""
    if kind not in _MESSAGES:

        class EventMessage(SessionMessage[Any], bubble=False):
            pass

        EventMessage.__name__ = kind.__name__
        EventMessage.__qualname__ = kind.__name__
        _MESSAGES[kind] = EventMessage
    return _MESSAGES[kind]


def to_message(event: SessionEvent) -> SessionMessage[Any]:
    """Return the Textual message for an event."""
    return _message_class(type(event))(event)


def on_session_event(*kinds: type[SessionEvent]) -> Callable[[Method], Method]:
    """Register a method of an app, screen or widget as the handler of these session events."""

    def mark(method: Method) -> Method:
        for kind in kinds:
            method = on(_message_class(kind))(method)
        return method

    return mark


class ConsoleScreen(Screen[None]):
    """A screen that receives the session's events."""

    SKIPPED_WHEN_COVERED: ClassVar[tuple[type[SessionEvent], ...]] = FREQUENT_EVENTS
    """The events that are dropped while another screen covers this one. The screen refreshes itself when it resumes."""

    class Notified(Message, bubble=False):
        """The app has a new notification."""

    def note_key(self, event: Key) -> None:
        """Called for every key press, even if a widget handles the key."""

    @property
    def console(self) -> BaseApp:
        """The app, typed as `BaseApp`."""
        return cast("BaseApp", self.app)

    def on_mount(self) -> None:
        """Subscribe to the session's events, and add the console's banners."""
        self.console.state.bus.listen(self._post_event)
        if banners := self.console.create_banners():
            self.mount_all(banners)

    def on_unmount(self) -> None:
        """Unsubscribe from the session's events."""
        self.console.state.bus.unlisten(self._post_event)

    def on_screen_resume(self) -> None:
        """Show the running command, which was not updated while another screen covered this one."""
        self._show_activity()

    @on_session_event(TaskStarted)
    def _show_activity(self) -> None:
        for line in self.query(ActivityLine):
            line.update_activity()

    def _post_event(self, event: SessionEvent) -> None:
        # A screen that is not in the stack updates itself when it is shown again. Each message to a covered screen
        # makes Textual repaint the whole screen that covers it.
        stack = self.app.screen_stack
        if self in stack and not (isinstance(event, self.SKIPPED_WHEN_COVERED) and self.is_covered):
            self.post_message(to_message(event))

    @property
    def is_covered(self) -> bool:
        """Whether another screen, not just a dialog, is above this one."""
        stack = self.app.screen_stack
        above = stack[stack.index(self) + 1 :] if self in stack else ()
        return any(isinstance(screen, ConsoleScreen) for screen in above)

    @on(Worker.StateChanged)
    def _worker_changed(self, event: Worker.StateChanged) -> None:
        # Textual sends this event only to the screen that owns the worker.
        self.console.worker_changed(event)

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active key bindings, in the order of `pghalab.actions`.

        A console can be restricted to some actions by its `ConsolePolicy`. The bindings of all others are left out.
        """
        policy = self.console.policy
        active = {
            key: active_binding
            for key, active_binding in super().active_bindings.items()
            if active_binding.binding.id is None or policy.allows(active_binding.binding.id)
        }
        return sort_bindings(active)

    def build_headline(self) -> Line:
        """Return a one-line summary of the health of the lab (the containers that run the cluster)."""
        state = self.console.state
        lab_problem = str(state.lab_error) if state.lab_error is not None else ""
        # A participant of a class has only one lab, so its name is left out. The web page shows their name and the
        # course.
        return state.headline(lab_problem, has_name=not self.console.policy.has_instructor)

    def show_notice(self, text: str) -> None:
        """Show a notice in which `{lesson.hint}` is replaced by the name of that action's key."""
        self.notify(format_keys(self, text), markup=False)

    @property
    def shows_running_command(self) -> bool:
        """Whether this screen shows the running command."""
        return False

    def action_watch(self) -> None:
        """Open the full-screen view of the live cluster."""
        from pghalab.screens.cluster import ClusterScreen

        self.app.push_screen(ClusterScreen())

    def action_stop(self) -> None:
        """Stop the running command, and name it if another screen shows it."""
        task_runner = self.console.session.task_runner
        if task_runner.busy and not task_runner.stopping and not self.shows_running_command:
            self.notify(f"Stopping {task_runner.running}.", markup=False)
        task_runner.stop()
        self.console.session.auto_snapshots.stop()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable Stop only while a command is running."""
        return self.console.is_busy if action == "stop" else True


def describe_activity(screen: ConsoleScreen, task_runner: TaskRunner) -> str:
    """Return the running command and the key that stops it; empty if nothing is running."""
    text = task_runner.activity()
    if not text or task_runner.stopping:
        return text
    bound = (active.binding for active in screen.active_bindings.values())
    stops = next((format_key(binding.key) for binding in bound if binding.action == "stop"), "")
    hint = f" · {stops} stops it" if stops else ""
    # The line has a column of padding on both sides.
    return truncate(text, max(1, screen.app.size.width - len(hint) - 2)) + hint


class ActivityLine(StableStatic):
    """Shows the running command. Hidden if nothing runs or the screen itself shows the command."""

    DEFAULT_CSS = "ActivityLine { height: 1; width: 1fr; padding: 0 1; display: none; text-wrap: nowrap; }"

    def __init__(self) -> None:
        super().__init__("")
        self._busy = False

    def on_mount(self) -> None:
        """Defer the first update until the screen has all its widgets: a running command changes its bindings."""
        self._timer = self.set_interval(1.0, self.update_activity, pause=True)
        self.call_after_refresh(self.update_activity)

    def update_activity(self) -> None:
        """Update the line now, and every second while a command is running, unless another screen covers this one."""
        screen = cast("ConsoleScreen", self.screen)
        is_busy = screen.console.is_busy
        if is_busy and not screen.is_covered:
            self._timer.resume()
        else:
            self._timer.pause()
        if screen.is_covered:
            return
        text = ""
        if is_busy and not screen.shows_running_command:
            text = describe_activity(screen, screen.console.session.task_runner)
        self.display = bool(text)
        self.set_text(plain(text, WARN))
        if self._busy != is_busy:
            self._busy = is_busy
            screen.refresh_bindings()
