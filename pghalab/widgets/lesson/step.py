"""The full page of one step of a lesson: its text, command, output, checks, hints and explanation.

“Why?” is a collapsible section with answers to common questions.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from textual.content import Content
from textual.events import Key
from textual.geometry import Region
from textual.message import Message
from textual.widget import Widget
from textual.widgets import Collapsible, Static

from pghalab.actions.console import KEY_CONTEXTS
from pghalab.course.conclusion import Conclusion
from pghalab.course.diagnostics.typos import TYPO
from pghalab.course.estimates import EstimateOutcome
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import EstimateStep, QuestionStep, ReadStep
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.predictions import AnsweredPrediction
from pghalab.session.steps.step_command import StepCommand
from pghalab.text import clean
from pghalab.theme import ACCENT, QUIET, WARN
from pghalab.widgets.common import KeyScroll, StableStatic, replace_children
from pghalab.widgets.diagnosis import NOTICE_SIGN, PROBLEM_SIGN, render_advice
from pghalab.widgets.key_links import add_leave_key
from pghalab.widgets.keys import format_keys, keys
from pghalab.widgets.lesson.checks import ChecksView, GoalLine
from pghalab.widgets.lesson.compact_result import CompactResult
from pghalab.widgets.lesson.conclusion import ConclusionView
from pghalab.widgets.lesson.estimate import EstimateCard, format_predictions
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.output_layout import find_search_terms
from pghalab.widgets.lesson.paging import find_row, locate_diagrams, stop_at_diagram
from pghalab.widgets.lesson.question import QuestionCard, QuorumTable, format_answers
from pghalab.widgets.lesson.recorded_failover import RecordedFailover
from pghalab.widgets.lesson.step_card import StepCard
from pghalab.widgets.lesson.why import WhyView, find_common_questions
from pghalab.widgets.text import paragraph, plain

if TYPE_CHECKING:
    from pghalab.course.diagnostics import Diagnosis

Part = TypeVar("Part", bound=Widget)

RESULTS = "StepCard, StepCard OutputView, ChecksView, .predictions, .answers, .after, .correction"
"""The CSS selector of the widgets that show the result of a run."""
SETTLED_AFTER_SECONDS = 0.9
"""Seconds without a layout change after which the view stops scrolling with the results."""
TABLE_HEAD_ROWS = 3
"""The rows of a table that stay visible above the first row that the step refers to."""
log = logging.getLogger(__name__)

JUST_BEGUN_SECONDS = 1.0
"""Seconds within which a run counts as just started."""


class StepView(KeyScroll, can_focus=True):
    """Shows one step."""

    ALLOW_MAXIMIZE = False
    SCOPED_CSS = False
    DEFAULT_CSS = """
    StepView { padding: 0 1; scrollbar-size-vertical: 1; scrollbar-gutter: stable; }
    StepView > Markdown { margin: 0; padding: 0; background: transparent; height: auto; max-width: 96; }
    StepView > Markdown MarkdownFence { margin: 0 0 1 0; max-height: 40; }
    StepView > Markdown MarkdownFence > Label { width: 100%; padding: 0 1; }
    StepView > Markdown MarkdownTableContent { keyline: none; grid-gutter: 0 1; }
    StepView > Markdown MarkdownTableContent > .header { text-style: bold underline; }
    StepView > .correction { height: auto; width: 1fr; margin: 1 0 0 0; border-left: outer $warning; padding: 0 1; }
    StepView > .hints { height: auto; width: 1fr; margin: 1 0 0 0; display: none; }
    StepView > .diagnoses { height: auto; width: 1fr; margin: 1 0 0 0; border-left: outer $warning; padding: 0 1;
        display: none; }
    StepView > Collapsible { margin: 1 0 0 0; padding: 0; border-top: none; background: transparent; }
    StepView > .after { height: auto; margin: 1 0 0 0; border-left: outer $success; padding: 0 0 0 1; display: none; }
    StepView > .predictions, StepView > .answers { height: auto; width: 1fr; margin: 1 0 0 0;
        border-left: outer $success; padding: 0 1; display: none; }
    StepView > ConclusionView { margin: 1 0 0 0; }
    StepView > .notes { height: auto; width: 1fr; margin: 1 0 0 0; border-left: outer $accent; padding: 0 1; }
    StepView.-typing > Collapsible.-collapsed, StepView.-brief > Collapsible.-collapsed { display: none; }
    StepView.-typing.-typed StepCard OutputView.-some,
    .-shell.-two StepView.-typed StepCard OutputView.-some,
    .-shell.-three StepView.-typed StepCard OutputView.-some { display: none; }
    """

    class Changed(Message):
        """The results, the hints or the scroll position have changed.

        The compact view and the key bar depend on them.
        """

        def can_replace(self, message: Message) -> bool:
            """Coalesce consecutive messages."""
            return isinstance(message, StepView.Changed)

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id)
        self.step: Step | None = None
        self._notes_shown = False
        self._corrections_shown = False
        self.checks_shown = False
        self._error_sign = PROBLEM_SIGN
        self.concealed = False
        """The command and the fixes are hidden, because they solve an exercise."""
        self._hides_checks = False
        self.is_from_memory = False
        """Whether the command is hidden, so that the learner types it from memory."""
        self.has_typed = False
        """Whether the user has typed a command during this step."""
        self._earlier_run: LiveRun | None = None
        """The step's last run at the time the page was opened. Its output may no longer be visible in the shell."""
        self._is_opening = False
        self.ready = False
        """Whether all parts of the step exist. They do not while another step is loaded."""
        self.hints_shown = 0
        """The number of hints that are shown."""
        self._text: Callable[[str], str] = str
        self._status: StepStatus | None = None
        self._is_checking = False
        self.diagnoses: Sequence[Diagnosis] = ()
        self.diagnosed = False
        """Whether the result of a diagnosis is shown, even an empty one."""
        self._error = ""
        """The error of a program, which an exercise shows instead of a diagnosis."""
        self._run: LiveRun | None = None
        self._follows_results = False
        """Whether the view scrolls with the results of a run, until the user scrolls."""
        self._scrolled_to = 0.0
        self._result_regions: list[Region] = []
        """The positions of the results at the last tick."""
        self._results_moved_at = 0.0
        """When these positions last changed, as `time.monotonic`."""
        self.is_typing = False
        """Whether a shell beside the step has the focus."""

    def show_typing(self, typing: bool) -> None:
        """Adapt the key hints to whether a shell has the keyboard focus."""
        self.is_typing = typing
        self.set_class(typing, "-typing")
        self._show_typing()

    def _show_typing(self) -> None:
        for card in self._list_parts(StepCard):
            card.show_typing(self.is_typing)
        for why in self._list_parts(WhyView):
            why.show_typing(self.is_typing)
        for expected in self._list_parts(Collapsible):
            expected.title = self._name_expected()

    def _name_expected(self) -> str:
        key = "" if self.is_typing else " ({lesson.expected})"
        return format_keys(self, f"What a healthy lab prints{key}")

    def note_command(self) -> None:
        """Record that the user has typed a command in a shell.

        Any command counts as an attempt to do the step, even if it differs from the step's command.
        """
        self.has_typed = True

    async def show(self, lesson: Lesson, step: Step, text: Callable[[str], str]) -> None:
        """Show another step; `text` fills the actual node names and addresses into the lesson's text."""
        if self.step is None or step.id != self.step.id:
            self._is_opening = True
            self.has_typed = False
        self.step = step
        self._text = text
        self.concealed = step.kind.exercise
        self.hints_shown = 0
        self._status = None
        self.diagnoses = ()
        self.diagnosed = False
        self._error = ""
        self._run = None
        self._follows_results = False
        self.ready = False
        with self.app.batch_update():
            await replace_children(self, partial(self._create_parts, lesson, step))
            self.scroll_home(animate=False)
        self.ready = True
        if self.is_typing:
            self._show_typing()

    def _list_parts(self, kind: type[Part]) -> list[Part]:
        """Return the children of this type; none while another step is being loaded."""
        # Each key and each scrolled row call this, and a query would match a CSS selector for every child.
        return [child for child in self.children if isinstance(child, kind)] if self.ready else []

    def _create_parts(self, lesson: Lesson, step: Step) -> list[Widget]:
        first = step is lesson.steps[0]
        prose = "\n\n".join(part for part in (lesson.intro if first else "", step.prose) if part.strip())
        parts: list[Widget] = []
        if prose:
            parts.append(LessonText(self._text(prose)))
        if step.widget:
            parts.append(RecordedFailover() if step.widget == "failover" else QuorumTable())
        if isinstance(step.kind, QuestionStep):
            parts.append(QuestionCard(step.kind, self._text))
        if isinstance(step.kind, EstimateStep):
            parts.append(EstimateCard(step.kind, self._text))
        if step.kind.card is not None:
            named = find_search_terms(lesson, step, self._text)
            parts += [StepCard(step.kind.card, named), ChecksView(), Static("", classes="diagnoses")]
        if step.expect and not step.kind.exercise:
            expected = OutputView(wraps=False)
            expected.add_class("expect")
            expected.show(self.get_expected_lines(step))
            parts.append(Collapsible(expected, title=self._name_expected(), collapsed=True))
        if step.hints:
            parts.append(Static("", classes="hints"))
        if any(isinstance(lesson_step.kind, EstimateStep) for lesson_step in lesson.steps):
            parts.append(StableStatic("", classes="predictions"))
        if step.kind.acts and any(isinstance(lesson_step.kind, QuestionStep) for lesson_step in lesson.steps):
            parts.append(StableStatic("", classes="answers"))
        if step.after:
            parts.append(LessonText(self._text(step.after), classes="after"))
        if reasons := find_common_questions(self._text(step.notes)):
            parts.append(WhyView(reasons))
        if step.correction:
            head = ("The tutorial is wrong here\n", f"bold {WARN}")
            correction = Static(Content.assemble(head, paragraph(self._text(step.correction))), classes="correction")
            # Before the run it would reveal the result.
            correction.display = self._corrections_shown and isinstance(step.kind, ReadStep)
            parts.append(correction)
        if step is lesson.pages[-1]:
            parts.append(ConclusionView())
        if step.notes:
            head = (
                format_keys(self, "Presenter's notes ({lesson.notes} in the lesson hides them)\n"),
                f"bold {ACCENT}",
            )
            notes = Static(Content.assemble(head, paragraph(self._text(step.notes))), classes="notes")
            notes.display = self._notes_shown
            parts.append(notes)
        return parts

    def conceal(self, step: Step, concealed: bool) -> None:
        """Hide or show the solution of an exercise. Ignored if the view still shows another step than `step`."""
        if self.step is None or self.step.id != step.id:
            return
        self.concealed = concealed
        for card in self._list_parts(StepCard):
            card.conceal(concealed)

    def get_expected_lines(self, step: Step) -> list[str]:
        """Return the lines that a healthy lab prints."""
        return clean(self._text(step.expect)).rstrip().split("\n") if step.expect else []

    def scroll_sideways(self, by: int) -> bool:
        """Scroll wide output sideways. Return False if there is none."""
        views = [view for view in self.query(OutputView) if view.display and view.size.width]
        scrolled = [view.scroll_sideways(by) for view in views]
        return any(scrolled)

    @property
    def is_command_visible(self) -> bool:
        """Whether the command that Enter runs is visible; true if there is none."""
        for card in self._list_parts(StepCard):
            part = card.query_one(".command")
            return self.region.contains_point(part.region.offset) and part.region.bottom <= self.region.bottom
        return True

    def scroll_to_command(self) -> None:
        """Scroll to the command that Enter runs."""
        for part in self._list_parts(StepCard):
            part.scroll_visible(animate=False, top=part.size.height > self.size.height)

    def show_command(self, command: StepCommand) -> None:
        """Show the command that the step has run, or would run now."""
        for card in self._list_parts(StepCard):
            card.show_command(command)
        self.is_from_memory = bool(command.asked)
        self._post_change()

    def show_learner_commands(self, commands: Sequence[tuple[str, str]]) -> None:
        """Show the commands that the user has typed for an exercise, as pairs of `user@node` and command."""
        for card in self._list_parts(StepCard):
            card.show_learner_commands(commands, ran_solution=self._run is not None and not self._run.typed)

    def show_status(self, status: StepStatus) -> None:
        """Show the explanation of the step's output once it is done."""
        if self.step is None or not self.ready:
            return
        changed = self._status is None or self._status.state != status.state
        self._status = status
        if not changed:
            return
        for after in self.query_children(".after"):
            after.display = status.done
        self._update_corrections()
        if status.done:
            self._error = ""
            self.show_diagnoses((), asked=False)
            # They would take the rows of the result. The key for hints shows them again.
            for hints in self.query_children(".hints"):
                hints.display = False
        # Whether there is more text below is known only after the layout.
        self.call_after_refresh(self._post_change)

    def show_run(
        self, run: LiveRun | None, *, may_run: bool, busy: bool, hides_checks: bool, is_checking: bool
    ) -> None:
        """Show the state of the run, and the goals or checks.

        `hides_checks`: leave out what the checks have observed, which could give away the fault. `is_checking`: the
        checks are running again, so their last results are older than the last command.
        """
        if self.step is None or not self.ready:
            return
        status = self._status or StepStatus()
        running = run is not None and (run.active or run.awaits_effect)
        if run is not self._run:
            self._run = run
            # If the run started earlier, the user comes back to read the text first.
            if run is not None and running and run.elapsed < JUST_BEGUN_SECONDS:
                self.show_results()
        if self._is_opening:
            self._is_opening = False
            self._earlier_run = run
        is_in_shell = run is not None and run.typed and run is not self._earlier_run
        # The shell shows the same output, so hide it here, unless the step highlights some of its lines.
        self.set_class(is_in_shell and not self.step.mark, "-typed")
        self._hides_checks = hides_checks
        self._is_checking = is_checking
        # The reason for a failure is already shown below its goal. If a node cannot be checked, the run's reason adds
        # what to do.
        is_explained = self.step.has_goals and run is not None and all(result.known for result in run.results)
        self.set_class(status.done and not self.checks_shown, "-brief")
        for card in self.query_children(StepCard):
            card.show(
                run,
                may_run=may_run,
                busy=busy,
                status=status,
                hides_checks=hides_checks or is_explained,
                shows_details=self.checks_shown,
            )
        self._show_checks()
        if self._follows_results:
            self.call_after_refresh(self._scroll_to_results)

    def show_output(self) -> None:
        """Show the new output of the run. It must be fast: it runs several times a second, and delays key handling."""
        for card in self._list_parts(StepCard):
            card.tick()
        if self._follows_results:
            self.call_after_refresh(self._scroll_to_results)

    def _show_checks(self) -> None:
        """Show the goals, or the checks if the step has no goals or the user asked for them."""
        step = self.step
        run = self._run
        status = self._status or StepStatus()
        if step is None or not self.ready:
            return
        shows_goals = step.has_goals and not self.checks_shown
        if status.done:
            # The goals stay reached. Only the list of checks follows a repeated run.
            running = run is not None and run.active and not shows_goals
        else:
            running = run is not None and (run.active or run.awaits_effect)
        if run is not None and running:
            status = StepStatus(results=run.results)
        if self._is_checking and not status.done:
            running = True
            status = StepStatus(results=tuple(result for result in status.results if result.ok))
        # A check would repeat the program's error in other words.
        is_explained = bool(self._error) or any(
            diagnosis.evidence for diagnosis in self.diagnoses if diagnosis.name != TYPO
        )
        for view in self.query_children(ChecksView):
            if shows_goals:
                view.show_goals(
                    step,
                    status,
                    self._text,
                    running=running,
                    # A run that was refused or stopped early has not tried anything.
                    untried=run is None or not run.results,
                    is_typed=run is None or not run.active,
                    has_begun=(self.has_typed or self.hints_shown > 0) and not running,
                    brief=self._hides_checks or is_explained,
                )
            else:
                view.show(
                    status,
                    expected=len(step.checks),
                    running=running,
                    untried=run is None and not status.done,
                    no_check_reason=self._text(step.kind.card.no_check) if step.kind.card else "",
                    brief=self._hides_checks,
                )
            # The checks of a setup step test the lab's internals, which matter to the learner only if the step fails.
            if step.kind.is_setup and not step.has_goals:
                view.display = view.display and run is not None and run.outcome == "failed"
        self._post_change()

    def count_shell_rows(self, width: int) -> int:
        """Return the rows of the step's command and output in a shell; 0 unless the page leaves that output out."""
        if self._run is None or not self.has_class("-typed"):
            return 0
        lines = [*self._run.command.splitlines(), *self._run.buffer.lines]
        return sum(max(1, math.ceil(len(line) / max(1, width))) for line in lines)

    def list_goal_lines(self) -> list[GoalLine]:
        """Return the goals that the page shows, or else its checks."""
        return [line for view in self._list_parts(ChecksView) if view.display for line in view.lines]

    def create_result(self, width: int) -> CompactResult:
        """Return the goals, the problems and the last hint for the compact step view, which is shown above a shell."""
        goals = [
            GoalLine(line.sign, add_leave_key(self, line.text), [add_leave_key(self, text) for text in line.reasons])
            for line in self.list_goal_lines()
        ]
        problems = [
            replace(problem, reasons=[add_leave_key(self, advice) for advice in problem.reasons])
            for problem in self._list_problems("")
        ]
        is_open = self._status is not None and not self._status.done
        hint = add_leave_key(self, self._format_hint(self.hints_shown)) if self.hints_shown and is_open else None
        return CompactResult(width, goals, problems, hint)

    def hide_answer(self, note: str) -> None:
        """Show a note instead of whether the user's choice is right. An empty note reveals the result."""
        for card in self._list_parts(QuestionCard):
            card.hidden_note = note

    def show_answered_predictions(self, predictions: Sequence[AnsweredPrediction]) -> None:
        """Show the user's earlier predictions whose answers this step has revealed."""
        for view in self._list_parts(StableStatic):
            if view.has_class("answers"):
                view.display = bool(predictions)
                view.set_text(format_answers(predictions, self._text))

    def show_conclusion(self, conclusion: Conclusion | None) -> None:
        """Show the conclusion on the last page of a lesson; None hides it."""
        for view in self._list_parts(ConclusionView):
            view.show(conclusion)

    @property
    def has_prediction_or_conclusion(self) -> bool:
        """Whether the page shows the result of a prediction, or the conclusion."""
        return self.ready and any(
            part.display for part in self.query_children(".predictions, .answers, ConclusionView")
        )

    def reveal_conclusion(self) -> bool:
        """Scroll to the conclusion. Return False if the page has none, or if it is on the screen already."""
        for view in self._list_parts(ConclusionView):
            if view.display and not (view.size and self.count_rows_below() <= 0):
                self._follows_results = False
                self.call_after_refresh(view.scroll_visible, animate=False)
                return True
        return False

    def show_earlier_guess(self, guess: EstimateOutcome | None) -> None:
        """Show the user's earlier estimate in place of the choices and hints of a question that would repeat it.

        With None, the question is asked as usual.
        """
        for card in self._list_parts(QuestionCard):
            card.earlier_guess = guess
        if guess is not None:
            for hints in self.query_children(".hints"):
                hints.display = False
        self._post_change()

    def recall_answer(self, choice: int) -> None:
        """Show the answer that the user chose at an earlier visit of this step."""
        for card in self._list_parts(QuestionCard):
            card.recall(choice)

    def show_answer(self, choice: int) -> None:
        """Explain the user's choice."""
        for card in self._list_parts(QuestionCard):
            card.show(choice)

    def show_estimates(self, outcomes: Sequence[EstimateOutcome]) -> None:
        """Show the user's estimates beside the measured values."""
        if self.step is None or not self.ready:
            return
        for card in self.query_children(EstimateCard):
            for outcome in outcomes:
                if outcome.step == self.step.id:
                    card.show(outcome)
        given = [outcome for outcome in outcomes if outcome.estimate is not None and outcome.step != self.step.id]
        for view in self.query_children(".predictions").results(StableStatic):
            view.display = bool(given)
            view.set_text(format_predictions(given, self._text))

    def show_hint(self) -> bool:
        """Show the next hint, with the earlier ones. Return False if all are on the page already."""
        if self.step is None or not self.ready or not self.step.hints:
            return False
        target = self.query_one(".hints", Static)
        if self.hints_shown < len(self.step.hints):
            self.hints_shown += 1
        elif target.display:
            return False
        lines = map(self._format_hint, range(1, self.hints_shown + 1))
        target.update(Content("\n").join(lines))
        target.display = True
        self._show_checks()
        # The new height is known only after the layout.
        self.call_after_refresh(target.scroll_visible, animate=False)
        return True

    def _format_hint(self, number: int) -> Content:
        assert self.step is not None
        head = f"Hint {number} of {len(self.step.hints)}  "
        return Content.assemble((head, f"bold {WARN}"), paragraph(self._text(self.step.hints[number - 1])))

    def show_error(self, error: str, *, is_notice: bool = False) -> None:
        """Show a program's error message without its cause or fix, which the learner is to find in an exercise.

        An empty `error` removes the message.
        """
        if error != self._error:
            if error and self.step is not None:
                log.info("diagnosis shown at %s: warning program-error: %s", self.step.id, error)
            self._error = error
            self._error_sign = NOTICE_SIGN if is_notice else PROBLEM_SIGN
            self.show_diagnoses(self.diagnoses, asked=self.diagnosed, scroll=False)

    def _list_problems(self, indent: str) -> list[GoalLine]:
        """Return each problem with its advice. In an exercise, the advice appears only with the solution."""
        if not self.diagnoses:
            return [GoalLine(self._error_sign, plain(self._error))] if self._error else []
        problems = []
        for diagnosis in self.diagnoses:
            sign = NOTICE_SIGN if diagnosis.severity == "notice" else PROBLEM_SIGN
            advice = [render_advice(diagnosis.advice, indent)] if diagnosis.advice and not self.concealed else []
            problems.append(GoalLine(sign, plain(diagnosis.problem), advice))
        return problems

    def show_diagnoses(self, diagnoses: Sequence[Diagnosis], *, asked: bool, scroll: bool = True) -> None:
        """Show the mistakes that were found in the lab, and scroll to them if `scroll` is set.

        If the user `asked` for the diagnosis, also report when there are none.
        """
        if not self.ready:
            return
        for diagnosis in diagnoses:
            if self.step is not None and diagnosis not in self.diagnoses:
                log.info(
                    "diagnosis shown at %s: %s %s: %s",
                    self.step.id,
                    diagnosis.severity,
                    diagnosis.name,
                    diagnosis.problem,
                )
        self.diagnoses = diagnoses
        self.diagnosed = bool(diagnoses) or asked
        self._show_checks()
        problems = self._list_problems("  ")
        lines = []
        if any(problem.sign is PROBLEM_SIGN for problem in problems):
            lines.append(Content.styled("Problems found in the lab", f"bold {WARN}"))
        elif asked and not problems:
            lines.append(Content.styled("No common mistake found in the lab.", QUIET))
        for problem in problems:
            lines += [problem.sign + problem.text, *problem.reasons]
        for view in self.query_children(".diagnoses").results(Static):
            view.update(Content("\n").join(lines))
            view.display = bool(lines)
            if lines and scroll and (asked or not self._shows_report):
                # Scroll to the hint that the user asked for, which is below the diagnosis.
                targets = self.query_children(".hints").results(Static) if asked else (view,)
                for target in targets:
                    self.call_after_refresh(target.scroll_visible, animate=False)

    def show_corrections(self, visible: bool) -> None:
        """Show or hide the notes on errors in the published tutorial that the course follows, in every step."""
        self._corrections_shown = visible
        self._update_corrections()

    def _update_corrections(self) -> None:
        if self.step is not None and self._status is not None:
            is_read = self._status.done or isinstance(self.step.kind, ReadStep)
            for correction in self.query_children(".correction"):
                correction.display = self._corrections_shown and is_read

    def offer_why(self, *, offered: bool) -> None:
        """Show or hide the folded “Why?”."""
        for why in self._list_parts(WhyView):
            why.display = offered

    def toggle_why(self) -> bool:
        """Open or fold “Why?”. Return False if it is not offered."""
        for why in self._list_parts(WhyView):
            if why.display:
                self._follows_results = False
                why.toggle()
                return True
        return False

    def toggle_notes(self) -> bool:
        """Show or hide the presenter's notes. Return whether they are shown now."""
        self._notes_shown = not self._notes_shown
        for notes in self.query_children(".notes"):
            notes.display = self._notes_shown
            if self._notes_shown:
                self.call_after_refresh(notes.scroll_visible, animate=False)
        return self._notes_shown

    def toggle_checks(self) -> bool:
        """Show or hide the checks and the details of a finished run, in every step. Return whether they are shown."""
        self.checks_shown = not self.checks_shown
        self._show_checks()
        for view in self.query_children(ChecksView):
            self.call_after_refresh(view.scroll_visible, animate=False)
        return self.checks_shown

    def show_results(self) -> None:
        """Scroll to the command, its checks and the explanation, and keep following as they grow."""
        self._follows_results = True
        self._scrolled_to = self.scroll_y
        self._result_regions = []
        self.call_after_refresh(self._scroll_to_results)

    def _scroll_to_results(self) -> None:
        if self.scroll_y != self._scrolled_to:
            self._follows_results = False
        if not self._follows_results:
            return
        for part in self._list_results():
            part.scroll_visible(animate=False, immediate=True)
        self._keep_output_in_view()
        self._scrolled_to = self.scroll_y

    def _list_results(self) -> list[Widget]:
        # Skip widgets that are not laid out yet. Textual would scroll to them later, which would look as if the user
        # had scrolled.
        return [part for part in self.query(RESULTS) if part.display and part.size] if self.ready else []

    @property
    def _shows_report(self) -> bool:
        """Whether a setup step has printed lines that it highlights. They explain its failure better than a check."""
        if self.step is None or self._run is None or not self.step.kind.is_setup:
            return False
        return any(self._text(mark) in line for mark in self.step.mark for line in self._run.buffer.lines)

    def _keep_output_in_view(self) -> None:
        """Scroll back if the explanation has pushed out the beginning of a finished command's result.

        After a failure, the reason below the output matters more, unless the output is a report.
        """
        if self._run is None or self._run.active or (self._run.outcome == "failed" and not self._shows_report):
            return
        for output in self.query("StepCard OutputView.-some").results(OutputView):
            if output.display and output.size:
                before = TABLE_HEAD_ROWS if " | " in output.text else 1
                top = find_row(self, output) + max(0, output.first_mentioned_row - before)
                self.scroll_to(y=min(self.scroll_y, top), animate=False, immediate=True)

    def show_next_rows(self) -> bool:
        """Scroll down to the text or the results that are below the screen. Return False if there are none."""
        if not self.ready:
            return True
        rows = self.count_rows_below()
        if rows > 0:
            height = self.scrollable_content_region.height
            start = round(self.scroll_y)
            usual = start + min(math.ceil(rows), height - 1)
            target = stop_at_diagram(start, usual, height, locate_diagrams(self).values())
            self.scroll_to(y=target, animate=False, immediate=True)
        return rows > 0

    def count_rows_below(self) -> float:
        """Return how many rows of the text, the results and the diagnoses are below the screen."""
        end = 0
        for part in (
            *self.query_children("LessonText, QuorumTable, RecordedFailover, .diagnoses, ConclusionView"),
            *self._list_results(),
        ):
            if part.display:
                empty_rows = 1 if isinstance(part, LessonText) else 0
                end = max(end, find_row(self, part) + part.outer_size.height - empty_rows)
        return min(end - self.scrollable_content_region.height, self.max_scroll_y) - self.scroll_y

    @property
    def expected_opened(self) -> bool:
        """Whether the expected output is open."""
        return any(not part.collapsed for part in self._list_parts(Collapsible))

    @property
    def has_details(self) -> bool:
        """Whether the user has opened the expected output or the presenter's notes."""
        return self.expected_opened or (self._notes_shown and self.step is not None and bool(self.step.notes))

    @property
    def is_in_field(self) -> bool:
        """Whether the input field of an estimate question has the keyboard focus."""
        return any(card.has_focus_within for card in self._list_parts(EstimateCard))

    def toggle_expected(self) -> bool:
        """Open or close the expected output; False when there is none."""
        for part in self._list_parts(Collapsible):
            part.collapsed = not part.collapsed
            return True
        return False

    def tick(self) -> None:
        """Update the elapsed time."""
        for card in self._list_parts(StepCard):
            card.tick()
        if self._follows_results:
            self._scroll_to_results()
            # Stop following once nothing has moved for a while. Ticks can be late, so compare times instead of counting
            # them.
            placed = [part.virtual_region for part in self.query(RESULTS)]
            now = time.monotonic()
            if placed != self._result_regions:
                self._result_regions = placed
                self._results_moved_at = now
            elif now - self._results_moved_at > SETTLED_AFTER_SECONDS and not (
                self._run is not None and self._run.active
            ):
                self._follows_results = False

    def on_key(self, event: Key) -> None:
        """Forward letter keys to an unanswered question or to the quorum table while this view has the focus.

        The quorum table is a widget in which the user stops and starts imaginary members to see whether they have a
        quorum.
        """
        if not self.has_focus:
            return
        is_open = self._status is not None and not self._status.done
        cards = {"question": self._list_parts(QuestionCard) if is_open else (), "quorum": self._list_parts(QuorumTable)}
        for place, widgets in cards.items():
            for widget in widgets:
                for action in KEY_CONTEXTS[place].actions:
                    if event.key == keys(self, f"{place}.{action.name}")[0]:
                        event.stop()
                        # A message that is created here would not pass this view on its way to the screen.
                        widget.call_later(widget.run_action, action.action)

    def on_descendant_focus(self) -> None:
        """Update the key bar, because the lesson's keys do not work in an input field."""
        self._post_change()

    def on_descendant_blur(self) -> None:
        """Update the key bar."""
        self.call_after_refresh(self._post_change)

    def on_resize(self) -> None:
        """Update the hint about more text below."""
        self.call_after_refresh(self._post_change)

    @property
    def keeps_scroll_anchor(self) -> bool:
        """Whether to keep the scroll position on a resize: not while the view is following the results of a run."""
        return not self._follows_results

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        """Update the hint about more text below."""
        super().watch_scroll_y(old_value, new_value)
        # If the page gets more rows or its text shrinks, the view moves although the user has not scrolled.
        self._scrolled_to = min(self._scrolled_to, self.max_scroll_y)
        self._post_change()

    def watch_virtual_size(self) -> None:
        """Ask the screen for the rows that the page needs now."""
        self._post_change()

    def _post_change(self) -> None:
        self.post_message(self.Changed())
