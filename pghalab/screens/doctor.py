"""The doctor screen, which lists problems of this machine and of the lab, with commands that fix them."""

from __future__ import annotations

from typing import ClassVar

from textual import on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.widgets import OptionList, Static
from textual.widgets.option_list import Option

from pghalab.lab.types import DoctorFinding, LabError
from pghalab.screens.base import ActivityLine, ConsoleScreen, on_session_event
from pghalab.session.events import ClusterUpdated, LabErrorChanged, NoticesChanged, StatesChanged
from pghalab.theme import ACCENT, BAD, OK, QUIET, WARN
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.diagnosis import render_advice
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import paragraph, plain


class DoctorScreen(ConsoleScreen):
    """Lists the findings for this machine and the problems of the lab."""

    DEFAULT_CSS = """
    DoctorScreen #title { height: 1; width: 1fr; padding: 0 1; background: $panel; text-style: bold; }
    DoctorScreen OptionList { height: 1fr; border: none; padding: 0 1; background: transparent; }
    DoctorScreen #rest { height: auto; max-height: 8; padding: 0 1; border-top: solid $panel; }
    DoctorScreen #rest:focus { background-tint: $foreground 4%; }
    DoctorScreen #rest Static { height: auto; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("doctor")

    def __init__(self) -> None:
        super().__init__()
        self._findings: list[DoctorFinding] = []
        self._is_checking = True
        self._has_failed = False
        self._examined: frozenset[str] = frozenset()
        """The cluster's critical problems at the last examination.

        The findings cover them, so they are not repeated.
        """

    def compose(self) -> ComposeResult:
        """Create the findings and the lab's problems."""
        yield Static("Doctor", id="title")
        yield ActivityLine()
        yield Choices(Option(Content.styled("checking…", QUIET)))
        with KeyScroll(id="rest"):
            yield Static("", id="notices")
        yield KeyLine()

    def on_mount(self) -> None:
        """Start the checks of `pghalab doctor`."""
        self.query_one(OptionList).focus()
        self.action_examine()

    @work(exclusive=True, group="examine", exit_on_error=False)
    async def action_examine(self) -> None:
        """Run the checks of `pghalab doctor`, and list their findings."""
        self._show_notices()
        options = self.query_one(OptionList)
        try:
            self._findings = await self.console.session.run_doctor(with_machine=self.console.policy.is_users_machine)
        except LabError as error:
            self._findings = []
            self._has_failed = True
            options.clear_options()
            options.add_option(Option(_render_text(f"✗ {error}", BAD)))
            self._show_title()
            return
        self._is_checking = False
        self._has_failed = False
        self._examined = frozenset(self.console.session.state.critical_problems())
        options.clear_options()
        options.add_options([Option(_describe_finding(finding)) for finding in self._findings])
        problems = [index for index, finding in enumerate(self._findings) if not finding.ok]
        options.highlighted = problems[0] if problems else 0
        # New options have no height yet, so scrolling has to wait.
        self.call_after_refresh(options.scroll_to_highlight)
        self._show_title()

    def _show_title(self) -> None:
        """Show the summary in the title. It reports success only if neither this machine nor the lab has a problem."""
        problems = sum(not finding.ok for finding in self._findings)
        lab = len(self._list_lab_problems())
        if problems:
            word = f"{problems} of {len(self._findings)} need attention"
        elif lab:
            word = f"this machine is ready; problems of the lab: {lab}"
        elif self._has_failed:
            word = "the checks did not run"
        elif not self._findings:
            word = "checking…" if self._is_checking else "the lab was not checked"
        elif any(finding.check == "lab" for finding in self._findings):
            word = "no problems"
        else:
            word = "this machine is ready; the lab was not checked"
        self.query_one("#title", Static).update(Content(f"Doctor · {word}"))

    def _list_lab_problems(self) -> list[Content]:
        state = self.console.session.state
        lines = [_render_text(f"✗ {state.lab_error}", BAD)] if state.lab_error is not None else []
        problems = () if state.in_exercise else state.critical_problems()
        lines += [_render_text(f"✗ {line}", f"bold {BAD}") for line in problems if line not in self._examined]
        return lines + [_render_text(f"! {line}", WARN) for line in state.notices]

    @on_session_event(NoticesChanged, StatesChanged, LabErrorChanged, ClusterUpdated)
    def _show_notices(self) -> None:
        lines = self._list_lab_problems()
        if self.console.session.state.in_exercise:
            lines.insert(0, plain("You are looking for a fault in the lab. The lesson has hints.", QUIET))
        self._show_title()
        self.query_one("#rest").display = bool(lines)
        self.query_one("#notices", Static).update(Content("\n").join(lines))

    @on(OptionList.OptionSelected)
    def _selected(self, event: OptionList.OptionSelected) -> None:
        if event.option_index < len(self._findings):
            finding = self._findings[event.option_index]
            if finding.command:
                self.console.copy(finding.command, "the command")
            else:
                self.notify("Nothing to copy here." if finding.ok else finding.fix, markup=False)

    def action_copy_report(self) -> None:
        """Copy all findings."""
        lines = [
            f"{'ok ' if finding.ok else 'NO '} {finding.check}: {finding.found} {finding.fix}".rstrip()
            for finding in self._findings
        ]
        self.console.copy("\n".join(lines), "the report")


def _render_text(text: str, style: str = "") -> Content:
    """Return a message with its lines, and with code highlighted instead of between backticks."""
    content = Content("\n").join(map(paragraph, text.splitlines()))
    return content.stylize_before(style) if style else content


def _describe_finding(finding: DoctorFinding) -> Content:
    sign = ("✓ ok  ", OK) if finding.ok else ("✗ no  ", BAD)
    parts = [Content.assemble(sign, plain(f"{finding.check:<14}", "bold"), _render_text(finding.found))]
    if finding.fix:
        parts.append(render_advice(finding.fix, "      "))
    if finding.command:
        parts.append(
            Content.assemble("      $ ", plain(finding.command, f"bold {ACCENT}"), ("   Enter copies it", QUIET))
        )
    return Content("\n").join(parts)
