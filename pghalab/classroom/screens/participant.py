"""The console of a participant in a class.

All consoles run on the instructor's server. A participant can access their own lab, and nothing else of that server: no
file, program or setting, and no other lab.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from textual import actions
from textual.actions import ActionParseResult
from textual.binding import BindingType
from textual.dom import DOMNode

from pghalab.app import PghalabApp
from pghalab.classroom.screens.help import ParticipantHelpScreen
from pghalab.classroom.screens.vote import VoteBanner, VoteDialog, find_unanswered_question
from pghalab.classroom.status.messages import NAME
from pghalab.classroom.status.reporter import StatusReporter
from pghalab.policy import ConsolePolicy
from pghalab.screens.home import HomeScreen
from pghalab.session.backend import Connect, RecordingInfo
from pghalab.widgets.banner import Banner
from pghalab.widgets.keys import bindings

if TYPE_CHECKING:
    from pghalab.widgets.lesson.checks import GoalLine

_ACTIONS: Mapping[str, str] = {
    "app": "help take-over lab doctor repair paint",
    "home": "continue find choose choose-list choose-first choose-last lab doctor live about stop",
    "lesson": (
        "onward stop run next previous hint shell type wide zoom left right home edit copy copy-output log expected "
        "look elsewhere pause time source-text skip next-lesson previous-lesson area-lesson area-outline area-shell "
        "area-output another-shell next-shell previous-shell why find checks place live-log"
    ),
    "live": "back pause time look zoom stop live-log",
    "live-log": "back service next previous copy",
    "end": "home follow-up back live lab",
    "answer": "back practise find copy",
    "log": "back next previous first last copy-text",
    "wide": "back left right other copy first last",
    "time": "back earlier later command-before command-after log first last copy",
    "lab": "back stop doctor copy",
    "doctor": "back look copy lab stop",
    "scroll": "down up page-down top end",
    "panes": "map nodes etcd patroni events writes hide",
    "pane": "copy",
    "output": "left right",
    "list": "down up first last",
    "question": "a b c d",
    "estimate": "leave",
    "quorum": "more fewer fail back",
    "shell": "leave cluster search copy page-up page-down",
    "typing": "go-on hint",
    "search": "up down end",
    "help": "close ask",
    "confirm": "yes no other",
    "change": "down up first last",
    "edit": "run cancel",
    "snapshot-name": "keep cancel",
    "snapshots": "remove cancel",
    "choose": "cancel",
    "about": "close",
    "participant": "vote",
}

PARTICIPANT = ConsolePolicy(
    actions=frozenset(f"{place}.{name}" for place, names in _ACTIONS.items() for name in names.split()),
    menu_entries=frozenset(
        (
            "Create nodes",
            "Create on free subnet",
            "Start nodes",
            "Stop nodes",
            "Restart nodes",
            "Save snapshot…",
            "Manage snapshots…",
            "Run prerequisites",
            "Restart this lesson…",
            "Undo…",
            "Reset progress",
        )
    ),
    commands=frozenset(("Theme", "Keys", "Maximize", "Minimize", "Screenshot")),
    is_users_machine=False,
    has_instructor=True,
)
"""The allowlist of the actions, menu entries and palette commands that a participant may use."""


class ParticipantApp(PghalabApp):
    """A restricted console that reports its status to the instructor, and whose help screen can ask them for help."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("participant")

    def __init__(
        self,
        lab_name: str = "pgha",
        *,
        connect: Connect | None = None,
        lessons: Path | None = None,
        recorded: RecordingInfo | None = None,
    ) -> None:
        super().__init__(
            lab_name, connect=connect, lessons=lessons, recorded=recorded, on_open=_continue, policy=PARTICIPANT
        )
        self.status_reporter = StatusReporter(self.session, read_goals=self._read_goals)
        self.session.ipc_server.add_handler(NAME, self.status_reporter.serve_client)

    def _read_goals(self, step_id: str) -> list[GoalLine]:
        """Return the goals on the page of a step, even if another screen covers it; none if it is not loaded."""
        if not self.is_screen_installed("lesson"):
            return []
        from pghalab.screens.lesson.screen import LessonScreen

        lesson = self.get_screen("lesson", LessonScreen)
        if not lesson.has_parts:
            return []
        page = lesson.step_view
        return page.list_goal_lines() if page.step is not None and page.step.id == step_id else []

    async def run_action(
        self,
        action: str | ActionParseResult,
        default_namespace: DOMNode | None = None,
        namespaces: Mapping[str, DOMNode] | None = None,
    ) -> bool:
        """Run an action if a participant may do so, whether a key, a button or a link has chosen it."""
        parsed = actions.parse(action) if isinstance(action, str) else action
        target, name, _ = parsed
        of_app = target == "app" or (not target and default_namespace in (None, self))
        if not self.policy.allows_call(name, of_app=of_app):
            return False
        return await super().run_action(action, default_namespace, namespaces)

    def create_banners(self) -> list[Banner]:
        """Add the banner that announces the instructor's question."""
        return [*super().create_banners(), VoteBanner(self.state)]

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Leave the key for voting to the shell, unless the instructor is waiting for the participant's answer."""
        if action == "vote":
            return find_unanswered_question(self.state) is not None
        return super().check_action(action, parameters)

    async def action_vote(self) -> None:
        """Open the instructor's question above the current screen."""
        step = find_unanswered_question(self.state)
        if step is None:
            return
        # The next key, which may already be the answer, is dispatched once the dialog is mounted.
        if isinstance(self.screen, VoteDialog):
            await self.switch_screen(VoteDialog(self.session, step))
        else:
            await self.push_screen(VoteDialog(self.session, step))

    def create_help(self) -> ParticipantHelpScreen:
        """Return the help of the current screen, in which participants ask the instructor for help."""
        return ParticipantHelpScreen(self.screen, self.policy)


def _continue(app: PghalabApp) -> None:
    """Open the lesson step at which the participant left off, or the one for which their lab was set up."""
    if not isinstance(app.screen, HomeScreen):
        return
    if place := app.session.state.place:
        # After a finished lesson, "Continue" can lead to an earlier one that the class has left out.
        app.open_step(place)
    else:
        app.screen.action_go_on()
