"""The card of a step that runs something: a block with its command, buttons, status and output.

A long output is folded: only some of its lines are shown. In an exercise, the user has to find the commands, so the
step's own command is the solution.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widgets import Button, ProgressBar, Static
from textual.widgets.button import ButtonVariant

from pghalab.course.output_diff.models import FITTING, OutputComparison, summarize
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import StepCardSpec
from pghalab.lab.types import ProgressLine
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.step_command import StepCommand
from pghalab.theme import BAD, QUIET, WARN, state_symbol
from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import add_leave_key, link_keys
from pghalab.widgets.keys import format_keys, key, label
from pghalab.widgets.lesson.checks import describe_status
from pghalab.widgets.lesson.command import CommandView, spell_out_placeholders
from pghalab.widgets.lesson.learner_commands import LearnerCommands
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.output_layout import OutputSearchTerms
from pghalab.widgets.text import plain


class TaskProgressBar(ProgressBar):
    """The progress of a running step, or of a lab command such as `up`. Hidden if no progress is reported."""

    DEFAULT_CSS = """
    TaskProgressBar { height: 1; width: 1fr; padding: 0 1; display: none; }
    TaskProgressBar Bar { width: 1fr; max-width: 60; }
    """

    def __init__(self) -> None:
        super().__init__(total=1, show_percentage=False, show_eta=False)

    def show(self, part: ProgressLine | None) -> None:
        """Show the progress as stage N of M; None hides the bar."""
        self.display = part is not None
        if part is not None:
            # Half of the current part counts as done.
            self.update(total=part.of, progress=part.number - 0.5)


MAX_NOTES = 2
"""The maximum number of notes on the card that explain a difference from the expected output."""
LIVE_LINES = 100
"""The number of lines that are shown while the step runs. The layout of all lines would delay keys."""


class StepCard(Vertical):
    """Shows a step's command with its buttons, its state and its output.

    Once the step is done, the card is brief: beside the command and its output, it shows only what went wrong.
    """

    DEFAULT_CSS = """
    StepCard { height: auto; width: 1fr; border-left: outer $primary; padding: 0 0 0 1; }
    StepCard.-done { border-left: outer $success; }
    StepCard.-failed { border-left: outer $error; }
    StepCard.-running { border-left: outer $warning; }
    StepCard .buttons { height: auto; width: 1fr; margin: 1 0 0 0; }
    StepCard .buttons Button { margin: 0 1 0 0; min-width: 6; }
    StepCard .buttons Button:disabled { opacity: 0.7; }
    StepCard .buttons #stop:disabled { visibility: hidden; }
    StepCard .ours { height: 1; text-style: bold; display: none; }
    StepCard .status { height: auto; width: 1fr; }
    StepCard OutputView { display: none; margin: 1 0 0 0; }
    StepCard OutputView.-some { display: block; }
    StepCard .compared { height: auto; width: 1fr; display: none; }
    StepCard .log { height: auto; width: 1fr; text-style: dim; display: none; }
    StepCard .log.-some { display: block; }
    StepCard.-typing .buttons, StepCard.-typing .log.-some, StepCard.-brief .buttons { display: none; }
    StepCard.-brief.-without-command .command { display: none; }
    StepCard.-brief.-without-command OutputView { margin: 0; }
    """

    def __init__(self, card: StepCardSpec, search_terms: OutputSearchTerms | None = None) -> None:
        """`search_terms` select the output that the step refers to, which stays visible when the rest is folded."""
        super().__init__()
        # In place of a command, such a card has a sentence that announces the run.
        self.set_class(card.subject != "command", "-without-command")
        self.card = card
        self._search_terms = search_terms
        self._command = StepCommand()
        self._shown_pieces = -1
        self._run: LiveRun | None = None
        self._status = StepStatus()
        self._concealed = False
        self._hides_checks = False
        self._is_typing = False
        self._is_brief = False

    def compose(self) -> ComposeResult:
        """Create the command, the buttons and the output."""
        yield Static("Ours", classes="ours")
        yield CommandView(classes="command")
        with Horizontal(classes="buttons"):
            words = "Wait for it" if self.card.subject == "wait" else "▶ Run"
            yield self._button(words, "run", "run_step", "primary")
            if self.card.editable:
                yield self._button("Edit" if self.card.subject == "command" else "Script", "edit", "edit_step")
            if self.card.copyable:
                yield self._button("Insert", "type", "type_here")
                yield self._button("Copy", "copy", "copy_command")
            if self.card.free_subnet:
                yield self._button("Use the free subnet", "elsewhere", "run_elsewhere")
            yield self._button("■ Stop", "stop", "stop", "error")
        yield LearnerCommands()
        yield StableStatic("", classes="status")
        yield TaskProgressBar()
        yield StableStatic("", classes="compared")
        yield OutputView(search_terms=self._search_terms)
        yield StableStatic("", classes="log")

    def _button(self, words: str, name: str, action: str, variant: ButtonVariant = "default") -> Button:
        text = label(self, words, f"lesson.{name}")
        button = Button(text, id=name, variant=variant, compact=True, action=f"screen.{action}")
        # Each button has a key, so it needs no focus. While the step runs, a clicked button is disabled, and the focus
        # would move to the next button. Enter would then press that button instead of continuing.
        button.can_focus = False
        return button

    def on_mount(self) -> None:
        """Show the command."""
        self.show_command(self._command)

    def show_command(self, command: StepCommand) -> None:
        """Show the command that ran, or that would run now."""
        self._command = command
        view = self.query_one(".command", CommandView)
        if self._concealed:
            view.show(None, Content.styled(self.card.text, "bold"))
        elif self.card.subject == "lab":
            view.show(None, plain(self.card.text))
        elif self.card.subject == "wait":
            view.show(None, Content.styled(self.card.text, QUIET))
        elif reason := spell_out_placeholders(command.unknown):
            view.show(command, plain(f"{reason[0].upper()}{reason[1:]}.", WARN))
        elif command.asked:
            view.show(command, plain("A command that you have typed before is hidden.", QUIET))
        else:
            view.show(command)

    def show_learner_commands(self, commands: Sequence[tuple[str, str]], *, ran_solution: bool) -> None:
        """Show the user's commands beside the solution.

        Whichever ran last is placed directly above the status and output.
        """
        learner_commands = self.query_one(LearnerCommands)
        heading = self.query_one(".ours")
        learner_commands.show(commands)
        heading.display = bool(commands)
        if commands:
            self.move_child(learner_commands, before=heading if ran_solution else self.query_one(".status"))

    def conceal(self, concealed: bool) -> None:
        """Show the exercise's instruction instead of its command, which is the solution; or show the command again."""
        if concealed == self._concealed:
            return
        self._concealed = concealed
        self.show_command(self._command)
        for name in ("edit", "type", "copy"):
            for button in self.query(f"#{name}"):
                button.display = not concealed
        self.query_one("#run", Button).label = label(self, "Solution" if concealed else "▶ Run", "lesson.run")

    def show(
        self,
        run: LiveRun | None,
        *,
        may_run: bool,
        busy: bool,
        status: StepStatus,
        hides_checks: bool = False,
        shows_details: bool = False,
    ) -> None:
        """Show the last run beside the step's current status.

        `busy`: any step is running. `hides_checks`: do not quote a failed check. `shows_details`: the user has asked
        for the buttons, the duration, the comparison and the log of a step that is done.
        """
        self._hides_checks = hides_checks
        running = run is not None and run.active
        self._status = status
        self._is_brief = status.done and not running and not shows_details
        self.set_class(self._is_brief, "-brief")
        asks = run is not None and run.waits_for_confirmation
        self.query_one("#run", Button).disabled = (busy and not asks) or not may_run
        buttons = self.query_one(".buttons")
        for button in buttons.query_children("#edit").results(Button):
            button.disabled = busy or not may_run
        for button in buttons.query_children("#elsewhere").results(Button):
            button.display = run is not None and run.outcome == "failed"
            button.disabled = busy or not may_run
        self.query_one("#stop", Button).disabled = not running
        self.set_class(running, "-running")
        ended = run is not None and not run.active
        self.set_class(ended and status.done, "-done")
        failed = run is not None and run.outcome in ("failed", "refused") and not status.done
        self.set_class(failed, "-failed")
        self.query_one(".status").display = run is not None and self._needs_status(run)
        self.query_one(TaskProgressBar).show(run.progress if run is not None and run.active else None)
        if run is None:
            return
        self._show_result(run)
        self._show_output(run)

    def _needs_status(self, run: LiveRun) -> bool:
        """Return whether the status line adds anything to the step's title and goals."""
        if run.status:
            return True
        if run.typed:
            return not self._is_brief and (self._status.done or not self._hides_checks)
        return not self._is_brief or run.outcome != "done"

    def show_typing(self, is_typing: bool) -> None:
        """Hide the buttons while a shell has the focus, and add the key that leaves the shell to the hints."""
        self._is_typing = is_typing
        self.set_class(is_typing, "-typing")
        self.query_one(OutputView).show_typing(is_typing)
        if self._run is not None:
            self._show_result(self._run)

    def _show_result(self, run: LiveRun) -> None:
        status = self._describe_run(run)
        self.query_one(".status", StableStatic).set_text(add_leave_key(self, status) if self._is_typing else status)
        compared = self.query_one(".compared", StableStatic)
        compared.display = run.comparison is not None and not (self._is_brief and run.comparison.fits)
        if run.comparison is not None:
            wide = "{shell.leave}, then {lesson.wide}" if self._is_typing else "{lesson.wide}"
            compared.set_text(_describe_comparison(run.comparison, format_keys(self, wide)))

    def tick(self) -> None:
        """Update the elapsed time, and show new output."""
        if self._run is not None and self._run.active:
            self._show_result(self._run)
            self.query_one(TaskProgressBar).show(self._run.progress)
            self._show_output(self._run)

    def _describe_run(self, run: LiveRun) -> Content:
        status = describe_run(run, self._status, hides_checks=self._hides_checks)
        if question := run.question(self._status):
            text = {
                "change": "Apply this change? Press {lesson.run} to see it.",
                "again": "Run it again? Press {lesson.run}.",
                "without": f"Start without {' and '.join(run.without)}? Press {{lesson.run}}.",
            }[question]
            return Content("\n").join([status, link_keys(self, f"? {text}", WARN)])
        if self.card.free_subnet and run.outcome == "failed" and not self._status.done:
            text = "Subnet in use? Press {lesson.elsewhere} to create the lab on the next free one; the lessons adapt."
            return Content("\n").join([status, link_keys(self, text, WARN)])
        return status

    def _show_output(self, run: LiveRun) -> None:
        if run is not self._run:
            self._run = run
            self._shown_pieces = -1
        buffer = run.buffer
        if buffer.pieces == self._shown_pieces and run.active:
            return
        self._shown_pieces = buffer.pieces
        lines = buffer.lines
        view = self.query_one(OutputView)
        view.set_class(bool(lines), "-some")
        if run.active and len(lines) > LIVE_LINES:
            lines = [
                f"⋯ {len(lines) - LIVE_LINES} earlier lines: {key(self, 'lesson.wide')} shows all ⋯",
                *lines[-LIVE_LINES:],
            ]
        view.show(lines, whole=run.active)
        self._show_log_keys(run)
        if not view.size.width:
            # The width of a new view is known only after the layout.
            self.call_after_refresh(self._show_log_keys, run)

    def on_resize(self) -> None:
        """Update the keys below the output, because the width decides whether it is cut off."""
        if self._run is not None:
            self.call_after_refresh(self._show_log_keys, self._run)

    def _show_log_keys(self, run: LiveRun) -> None:
        """Name the keys that show the rest of the output. A brief card does that only if some of it is cut off."""
        too_wide = any(view.too_wide for view in self.query_children(OutputView))
        sideways = "{lesson.left} {lesson.right} sideways · " if too_wide else ""
        # During the run, the number would change with each update. While the line is out of view, each change makes
        # Textual lay out the screen.
        dropped = 0 if run.active else run.buffer.dropped
        lost = f"{dropped} lines in the middle not kept · " if dropped else ""
        name = run.log.name if run.log is not None else ""
        keys = link_keys(self, f"{lost}{sideways}{{lesson.wide}} shows all · {{lesson.log}} opens the log")
        has_log = run.log is not None and run.buffer.total > 0
        is_cut = too_wide or dropped > 0
        # The view may show another step by now, which has other parts.
        for log in self.query_children(".log").results(StableStatic):
            log.set_class(has_log and (is_cut or not self._is_brief), "-some")
            log.set_text(keys if self._is_brief else keys + Content(f": {name}"))


def _describe_comparison(comparison: OutputComparison, wide: str) -> Content:
    """Return whether the step's output matches the lesson's expected output, with reasons for the differences.

    `wide` is the key that shows both outputs side by side.
    """
    if comparison.fits:
        # Differences that are allowed, such as times, would only make the user look for a mistake.
        return Content.styled("= output as expected", QUIET)
    notes = dict.fromkeys(row.note for row in comparison.rows if row.note and row.verdict not in FITTING)
    line = Content.styled(f"≠ {summarize(comparison, f'{wide} shows both beside each other')}", WARN)
    return Content("\n").join([line, *(plain(f"  {note}") for note in list(notes)[:MAX_NOTES])])


def describe_run(run: LiveRun, status: StepStatus, *, hides_checks: bool = False) -> Content:
    """Return the status of a step, with details of its last run. Only `status` decides whether it is shown as done."""
    if run.active or (run.awaits_effect and not status.done):
        return Content.styled(f"◐ {run.activity}", WARN)
    sign, style = state_symbol(status.state)
    words = describe_status(status)
    if run.outcome == "already" and status.done:
        return Content.styled(f"{sign} {words}; nothing was run", style)
    if status.done and run.outcome in (None, "done"):
        return Content.styled(f"{sign} {words} · {run.facts}", style)
    if not status.done and run.outcome == "stopped":
        line = Content.styled(f"■ stopped · {run.facts}", WARN)
    elif not status.done and run.outcome in ("failed", "refused"):
        line = Content.styled(f"✗ {run.outcome} · {run.facts}", BAD)
    else:
        line = Content.styled(f"{sign} {words} · last run: {run.outcome} · {run.facts}", style)
    # After the command has run, the reason is a failed check.
    reason = "" if status.done or (hides_checks and run.results) else run.reason
    return Content("\n").join([line, plain(reason)]) if reason else line
