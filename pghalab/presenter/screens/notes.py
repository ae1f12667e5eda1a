"""The app of `pghalab notes`, which shows the presenter's notes in a second terminal and controls the presentation.

The plan is the lessons' planned duration, and the slot is the time that the presenter has.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path
from time import monotonic
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import ActiveBinding, BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Digits, Static

from pghalab.cluster.tables import format_duration
from pghalab.course.events import CheckResult
from pghalab.course.presenter_notes import LABEL
from pghalab.presenter.findings import FindingStatus
from pghalab.presenter.notes import PresenterNotes, QuestionStatus, SlotStatus
from pghalab.presenter.notes_server import NotesClient, NotesUpdate
from pghalab.presenter.position import STOPS, Phase
from pghalab.presenter.screens.goals import render_goals
from pghalab.presenter.status import CommandStatus
from pghalab.presenter.switches import Key
from pghalab.screens.companion_app import CompanionApp
from pghalab.suggested_commands import complete_commands
from pghalab.text import format_count, join_words
from pghalab.theme import ACCENT, BAD, OK, QUIET, WARN
from pghalab.widgets.keys import KeyLine, bindings, key, sort_bindings
from pghalab.widgets.text import paragraph, plain, remove_emphasis

LATE_AFTER_SECONDS = 60.0
"""Seconds behind the plan from which the delay is highlighted."""
MAX_CHECKS = 4
"""The number of checks that are shown; failed ones come first."""
_QUESTION = re.compile(r"[^?]*\?")
_PHASES: dict[Phase, tuple[str, str]] = {
    "title": ("showing the title page", ""),
    "text": ("showing the text", ""),
    "typing": ("typing the command", ""),
    "ready": ("the command has not run yet", ACCENT),
    "running": ("the step is running", ACCENT),
    "result": ("showing the result", OK),
    **dict.fromkeys(STOPS, ("STOPPED", f"bold {BAD}")),
    "preparing": ("preparing the lab", ACCENT),
    "recap": ("showing the rules", OK),
    "ended": ("showing the last page", OK),
}


def render_position(notes: PresenterNotes) -> Content:
    """Return lesson, step and title."""
    if notes.phase == "title":
        return plain(notes.title, "bold")
    location = f"{notes.lesson_title} · step {notes.at} of {notes.of} · "
    return Content.assemble(plain(location, QUIET), plain(notes.title, "bold"))


def render_times(notes: PresenterNotes) -> list[Content]:
    """Return the lines beside the clock: time left, comparison with the plan or the slot, and state."""
    lines = _compare_with_plan(notes) if notes.slot is None else _compare_with_slot(notes, notes.slot)
    return [*lines, Content("  ").join(render_indicators(notes))]


def _compare_with_slot(notes: PresenterNotes, slot: SlotStatus) -> list[Content]:
    left = slot.seconds - notes.elapsed
    if left < 0:
        time = plain(f"{format_duration(-left)} over your {format_duration(slot.seconds)}", f"bold {BAD}")
    else:
        time = plain(f"{format_duration(left)} of your {format_duration(slot.seconds)} left")
    rest = f"The rest is planned for {format_duration(notes.remaining)}"
    if slot.spare_seconds >= 0:
        return [time, plain(f"{rest}, and fits", OK)]
    return [time, plain(f"{rest}: {format_duration(-slot.spare_seconds)} too long", f"bold {WARN}")]


def render_omissions(slot: SlotStatus | None) -> Content:
    """Return the lessons that could be left out; empty if the rest fits."""
    if slot is None or not slot.omissions:
        return Content("")
    lessons = join_words([f"{omission.number} “{omission.title}”" for omission in slot.omissions])
    saved = round(sum(omission.seconds for omission in slot.omissions))
    remark = ", which is not enough" if saved < -slot.spare_seconds else ""
    return plain(f"To save {format_duration(saved)}{remark}, you could leave out {lessons}.", WARN)


def _compare_with_plan(notes: PresenterNotes) -> list[Content]:
    begins = notes.planned - notes.remaining
    if (behind := notes.elapsed - begins - notes.for_step) > 0:
        fits = plain(
            f"{format_duration(behind)} behind the plan", f"bold {WARN}" if behind > LATE_AFTER_SECONDS else WARN
        )
    elif notes.elapsed < begins:
        fits = plain(f"{format_duration(begins - notes.elapsed)} ahead of the plan", OK)
    else:
        fits = plain("as planned", OK)
    left = plain(f"{format_duration(notes.remaining)} of {format_duration(notes.planned)} left in the plan")
    return [left, fits]


def render_indicators(notes: PresenterNotes) -> list[Content]:
    """Return labels for the step's phase, such as `typing the command`, and for modes such as `paused`."""
    label, style = _PHASES[notes.phase]
    if notes.wait is not None and notes.phase in ("text", "typing", "ready"):
        label = "waiting"
    switches = notes.switches
    signs = [plain(label, style)]
    if notes.looking:
        signs.append(plain("◂ showing an earlier step", WARN))
    if notes.is_left_out:
        signs.append(plain("the command was not needed", WARN))
    if switches.paused:
        signs.append(plain("‖ paused", f"bold {WARN}"))
    if switches.black:
        signs.append(plain("■ black screen", f"bold {WARN}"))
    if switches.own_shell:
        signs.append(plain("your own shell", WARN))
    if switches.auto:
        signs.append(plain("▸ automatic", QUIET))
    if notes.page_address:
        signs.append(plain(format_count(notes.viewers, "viewer"), QUIET))
    if switches.typing_speed.speed != 1.0:
        signs.append(plain(f"{switches.typing_speed.speed:.2g}×", QUIET))
    return signs


def render_notes(notes: PresenterNotes) -> Content:
    """Return the presenter's notes for the step, below the audience's response if the step asks for one.

    For a multiple-choice question, that is the right answer with the votes. If the step asks the audience to estimate a
    number, it is the count of the estimates that have arrived.
    """
    parts = [_render_answer(notes.question)] if notes.question is not None else []
    if notes.estimates:
        parts.append(plain(f"Estimates from the audience: {notes.estimates}", ACCENT))
    parts += [_render_note(part) for part in notes.notes.split("\n\n") if part.strip()]
    if not parts:
        parts = [plain("No notes for this step.", QUIET)]
    if notes.page_address:
        parts.append(plain(f"Audience's page: {notes.page_address}", QUIET))
    return Content("\n\n").join(parts)


def render_findings(findings: Iterable[FindingStatus], repair_key: str) -> Content:
    """Return the mistakes that pghalab has detected in the lab's cluster, each with its fix."""
    lines = []
    for finding in findings:
        lines.append(Content.assemble(plain("Doctor: ", f"bold {WARN}"), plain(finding.problem)))
        lines += [plain(f"  {line}") for line in finding.fix.splitlines()]
        if finding.is_repairable:
            lines.append(Content.assemble(plain(f"  {repair_key} ", f"bold {ACCENT}"), "repairs this"))
    return Content("\n").join(lines)


def render_confirmation(notes: PresenterNotes, next_key: str, back_key: str) -> Content:
    """Return the yes/no dialog on the projector, with the keys that answer it here; empty if none is open."""
    if notes.confirmation is None:
        return Content("")
    keys = f"{back_key} twice: {notes.confirmation.yes} · {next_key}: No"
    return Content.assemble(plain(notes.confirmation.question, "bold"), "\n\n", plain(keys, f"bold {ACCENT}"))


def render_lab_state(notes: PresenterNotes, return_key: str) -> Content:
    """Return whether the lab is ready for the first lesson with a command, and the key that ends a detour.

    In a detour, the presenter shows another lesson, and then returns to the same position in the talk.
    """
    lines = []
    if notes.readiness:
        lines.append(paragraph(notes.readiness).stylize(f"bold {OK}" if notes.readiness.startswith("✓") else WARN))
    if notes.detour:
        lines.append(plain(f"Detour. {return_key} on the projector returns to {notes.detour}.", WARN))
    return Content("\n").join(lines)


def _render_note(text: str) -> Content:
    label = LABEL.match(text)
    if label is None:
        return paragraph(text)
    rest = remove_emphasis(text[label.end() :])
    head = plain(label.group(), f"bold {ACCENT}")
    question = _QUESTION.match(rest) if label[1] == "Asked" else None
    if question is None:
        return Content.assemble(head, paragraph(rest))
    answer = rest[question.end() :].lstrip()
    return Content.assemble(head, paragraph(question.group()).stylize("bold"), " ", paragraph(answer))


def _render_answer(question: QuestionStatus) -> Content:
    """Return the answer of the question that the audience sees, with the votes."""
    label = "The audience knows: " if question.revealed else "Question for the audience: "
    if not 0 <= question.right < len(question.options):
        return plain(label.rstrip(), ACCENT)
    right = Content.assemble(
        plain(label, f"bold {ACCENT}"),
        plain(f"{_letter(question.right)} is right: ", f"bold {OK}"),
        paragraph(question.options[question.right]),
    )
    if not question.votes:
        return right
    votes = ", ".join(f"{_letter(number)} {count}" for number, count in enumerate(question.votes))
    return Content.assemble(right, plain(f" Votes: {votes}.", ACCENT))


def _letter(number: int) -> str:
    return chr(ord("a") + number % 26)


def render_results(notes: PresenterNotes) -> Content:
    """Return the goals of the step. Its checks replace them if it has failed, or has no goals."""
    has_failed = notes.phase in STOPS and not all(check.ok for check in notes.checks)
    return render_goals(notes.goals) if notes.goals and not has_failed else render_checks(notes.checks)


def render_checks(results: Iterable[CheckResult]) -> Content:
    """Return the failed checks and the number of passed ones."""
    rows = list(results)
    failed = [result for result in rows if not result.ok]
    lines = []
    for result in failed[:MAX_CHECKS]:
        mark = plain("✗ " if result.known else "? ", BAD if result.known else WARN)
        location = f" ({result.node})" if result.node and result.node not in result.actual else ""
        lines.append(Content.assemble(mark, plain(_join_lines(f"{result.check}: {result.actual}{location}"))))
    if len(failed) > MAX_CHECKS:
        lines.append(plain(f"and {len(failed) - MAX_CHECKS} more failed", QUIET))
    passed = len(rows) - len(failed)
    if passed:
        lines.append(plain(f"✓ {passed} of {len(rows)} checks pass" if failed else f"✓ {_list_checks(rows)}", OK))
    return Content("\n").join(lines)


def _list_checks(rows: list[CheckResult]) -> str:
    return _join_lines("; ".join(dict.fromkeys(result.check for result in rows)))


def render_next_action(notes: PresenterNotes, key: str) -> Content:
    """Return the effect of the Continue key, with the step's command."""
    head = Content.assemble(plain(f"{key} ", f"bold {ACCENT}"), plain(notes.does))
    return _with_command(head, notes.command)


def render_wait(notes: PresenterNotes, skip_key: str, leave_key: str) -> Content:
    """Return what keeps the presentation from continuing, and the key that ends the wait; empty if nothing does."""
    if notes.switches.own_shell:
        return plain(f"The shell on the projector gets the keys. {leave_key} there leaves it.", WARN)
    if notes.wait is None:
        return Content("")
    return Content.assemble(
        plain(notes.wait.text, WARN), "\n", plain(f"{skip_key} ", f"bold {ACCENT}"), plain(notes.wait.skip_does)
    )


def render_next_step(notes: PresenterNotes) -> Content:
    """Return the next step and its command."""
    if not notes.next_step:
        return plain("Then: nothing more, this is the last step.", QUIET)
    return _with_command(plain(f"Then: {_join_lines(notes.next_title)}", "bold"), notes.next_command)


def _with_command(head: Content, command: CommandStatus | None) -> Content:
    if command is None:
        return head
    location = f"{command.who}$ " if command.who else "the lab: "
    return Content.assemble(head, "\n", plain(location, QUIET), plain(command.text.strip()))


def render_warnings(update: NotesUpdate, silent: int) -> Content:
    """Return the warnings, those about the console first; `silent` is the number of seconds since its last message."""
    lines = []
    if update.console == "offline":
        lines.append("Console closed. Resumes automatically.")
    elif update.console == "unreadable":
        lines.append("Cannot read the console's messages. Do both run the same version?")
    elif silent:
        lines.append(f"No response from the console for {silent} s.")
    if update.notes is not None:
        lines += map(_join_lines, update.notes.warnings)
    return Content("\n").join(plain(f"! {line}", f"bold {WARN}") for line in lines)


def _join_lines(text: str) -> str:
    return " ".join(text.split())


MAX_SILENCE_SECONDS = 5.0
"""Seconds without a message from the console before a warning. The console sends one every second."""
NO_PRESENTATION = "No presentation is running. Start one with `pghalab demo`."
CONNECTING = "Connecting to the console…"


class NotesScreen(Screen[None]):
    """Shows the notes for the current step of a presentation."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("notes")
    VERTICAL_BREAKPOINTS = [(0, "-low"), (34, "-tall")]  # noqa: RUF012
    """A low terminal cuts long commands, so that the notes fit."""

    def __init__(self, lab: str, folder: Path) -> None:
        """`folder` is the lab's state folder."""
        super().__init__()
        self.lab = lab
        self._last_update: NotesUpdate | None = None
        self._client = NotesClient(folder, self._receive)
        self._last_message_at = monotonic()
        self._step = ""

    def compose(self) -> ComposeResult:
        """Create the parts, from the current step at the top to the next one at the bottom."""
        yield Static(plain(f"lab {self.lab}", QUIET), id="place", classes="row")
        with Horizontal(id="clock"):
            yield Digits("0:00", id="elapsed")
            yield Static("", id="times")
        yield Static("", id="omissions", classes="row")
        yield Static("", id="cluster", classes="row")
        yield Static("", id="lab", classes="row")
        yield Static("", id="warnings", classes="row")
        # Do not focus the notes: the page keys of a remote control the presentation.
        with VerticalScroll(id="notes", can_focus=False):
            yield Static(plain(CONNECTING), id="words")
        yield Static("", id="checks", classes="row")
        yield Static("", id="wait", classes="row")
        yield Static("", id="next-action", classes="row")
        yield Static("", id="following", classes="row")
        yield KeyLine()

    def on_mount(self) -> None:
        """Subscribe to the console's messages."""
        self.set_interval(1.0, self._warn)
        self.run_worker(self._client.follow(), group="follow")

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active key bindings, in the order in which `pghalab.actions` defines them."""
        return sort_bindings(super().active_bindings)

    def _receive(self, update: NotesUpdate) -> None:
        if not self.app.is_running:
            return  # The app is closing, and has removed widgets of this screen.
        self._last_message_at = monotonic()
        if update != self._last_update:
            self._last_update = update
            self._show_update(update)

    def _show_update(self, update: NotesUpdate) -> None:
        notes = update.notes
        self.query_one("#notes").set_class(update.console != "presenting", "offline")
        self._warn()
        if notes is None:
            self._show_part(
                "words", plain(complete_commands(NO_PRESENTATION) if update.console == "idle" else CONNECTING)
            )
            for name in ("times", "omissions", "cluster", "lab", "checks", "wait", "next-action", "following"):
                self._show_part(name, Content(""))
            self._show_part("place", plain(f"lab {self.lab}", QUIET))
            self._step = ""
        else:
            self._show(notes)

    def _show(self, notes: PresenterNotes) -> None:
        self.query_one("#elapsed", Digits).update(format_duration(notes.elapsed))
        self._show_part("place", render_position(notes))
        self._show_part("times", Content("\n").join(render_times(notes)))
        self._show_part("omissions", render_omissions(notes.slot))
        self._show_part("cluster", plain(notes.headline, QUIET))
        self._show_part("lab", render_lab_state(notes, key(self, "demo.out")))
        confirmation = render_confirmation(notes, key(self, "notes.next"), key(self, "notes.back"))
        parts = (confirmation, render_findings(notes.findings, key(self, "notes.mend")), render_notes(notes))
        self._show_part("words", Content("\n\n").join(part for part in parts if part.plain))
        self._show_part("checks", render_results(notes))
        self._show_part("wait", render_wait(notes, key(self, "notes.skip"), key(self, "shell.leave")))
        self._show_part("next-action", render_next_action(notes, key(self, "notes.next")))
        self._show_part("following", render_next_step(notes))
        if (step := notes.looking or notes.step) != self._step:
            self._step = step
            self.query_one("#notes", VerticalScroll).scroll_home(animate=False)

    def _warn(self) -> None:
        if self._last_update is None:
            return
        silent = monotonic() - self._last_message_at
        quiet = self._last_update.console == "presenting" and silent > MAX_SILENCE_SECONDS
        self._show_part("warnings", render_warnings(self._last_update, int(silent) if quiet else 0))

    def _show_part(self, name: str, content: Content) -> None:
        widget = self.query_one(f"#{name}", Static)
        widget.update(content)
        widget.display = name in ("times", "words") or bool(content.plain)

    def action_press(self, pressed: Key) -> None:
        """Send a key to the presenting console, or report why that is not possible."""
        if self._last_update is None or self._last_update.console == "idle":
            self.notify("No presentation is running.", markup=False, timeout=3)
        elif not self._client.press(pressed):
            self.notify("The console is closed. The key had no effect.", severity="warning", markup=False, timeout=3)

    def action_scroll(self, by: int) -> None:
        """Scroll the notes."""
        self.query_one("#notes", VerticalScroll).scroll_relative(y=by, animate=False)


class NotesApp(CompanionApp):
    """The app for the notes of one lab's presentation."""

    TITLE = "pghalab notes"
    CSS = """
    Screen { scrollbar-size-vertical: 1; }
    .row { height: auto; padding: 0 1; }
    #place { max-height: 2; background: $panel; }
    #clock { height: 3; }
    #elapsed { width: auto; padding: 0 1; color: $accent; }
    #times { width: 1fr; height: 3; }
    #omissions, #cluster, #lab { max-height: 2; }
    #warnings { max-height: 6; }
    #notes {
        height: 1fr; min-height: 3; padding: 0 1;
        border-top: solid $panel; border-bottom: solid $panel; scrollbar-size-vertical: 1;
    }
    #checks { max-height: 3; }
    #next-action { max-height: 3; }
    #following { max-height: 3; border-top: solid $panel; }
    .-tall #checks { max-height: 6; }
    .-tall #next-action { max-height: 9; }
    .-tall #following { max-height: 6; }
    .offline { opacity: 60%; }
    """

    def __init__(self, lab: str, folder: Path) -> None:
        """`folder` is the lab's state folder."""
        super().__init__()
        self._lab = lab
        self._folder = folder

    def get_default_screen(self) -> Screen[None]:
        """The notes."""
        return NotesScreen(self._lab, self._folder)
