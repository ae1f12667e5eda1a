"""The view of one step of a lesson."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, TypeVar, cast

from textual.content import Content
from textual.events import Key
from textual.geometry import Region
from textual.widget import Widget
from textual.widgets import Collapsible, Static

from pghalab.actions.console import PLACES
from pghalab.course.estimates import Prediction
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import EVERY_NODE, EstimateStep, QuestionStep, ReadStep
from pghalab.session.live_run import LiveRun, hides_solution
from pghalab.session.steps.step_command import StepCommand
from pghalab.text import clean
from pghalab.theme import ACCENT, BAD, QUIET, WARN, state_symbol
from pghalab.widgets.common import KeyScroll, StableStatic, replace_children
from pghalab.widgets.diagnosis import render_advice
from pghalab.widgets.key_links import build_key_button, link_keys
from pghalab.widgets.keys import format_keys, keys
from pghalab.widgets.lesson.checks import ChecksView, describe_status
from pghalab.widgets.lesson.estimate import EstimateCard, format_predictions
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.output_layout import find_output_words
from pghalab.widgets.lesson.question import QuestionCard, QuorumTable
from pghalab.widgets.lesson.step_card import StepCard
from pghalab.widgets.lesson.step_widgets import create_widget
from pghalab.widgets.lesson.why import WhyView, find_reasons
from pghalab.widgets.text import paragraph, plain

if TYPE_CHECKING:
    from pghalab.course.diagnostics import Diagnosis

Part = TypeVar("Part", bound=Widget)

RESULTS = "StepCard, StepCard OutputView, ChecksView, .predictions, .after, .correction"
"""The widgets that show the result of a run."""
SETTLED_AFTER_SECONDS = 0.9
"""Seconds after which a widget that did not move is considered in place."""
ROWS_BEFORE_RESULT = 3
"""The rows of an output that stay above the first one that the step names, such as the head of a table."""
JUST_BEGUN_SECONDS = 1.0
"""Seconds within which a run counts as just started."""
_CONTINUE = "{lesson.onward}: continue · {lesson.previous}: back"


class StepView(KeyScroll, can_focus=True):
    """Shows one step."""

    ALLOW_MAXIMIZE = True
    SCOPED_CSS = False
    DEFAULT_CSS = """
    StepView { padding: 0 1; scrollbar-size-vertical: 1; scrollbar-gutter: stable;
        border-bottom: solid $panel; border-subtitle-align: left;
        border-subtitle-color: $foreground 70%; }
    StepView > .title { height: auto; width: 1fr; margin: 0 0 1 0; }
    StepView > Markdown { margin: 0; padding: 0; background: transparent; height: auto; max-width: 96; }
    StepView > Markdown MarkdownFence { margin: 0 0 1 0; max-height: 40; }
    StepView > Markdown MarkdownFence > Label { width: 100%; padding: 0 1; }
    StepView > Markdown MarkdownTableContent { keyline: none; grid-gutter: 0 1; }
    StepView > Markdown MarkdownTableContent > .header { text-style: bold underline; }
    StepView > .correction { height: auto; width: 1fr; margin: 1 0 0 0; border-left: thick $warning; padding: 0 1; }
    StepView > .hints { height: auto; width: 1fr; margin: 1 0 0 0; }
    StepView > .diagnoses { height: auto; width: 1fr; margin: 1 0 0 0; border-left: thick $warning; padding: 0 1;
        display: none; }
    StepView > Collapsible { margin: 1 0 0 0; padding: 0; border-top: none; background: transparent; }
    StepView > .after { height: auto; margin: 1 0 0 0; border-left: thick $success; padding: 0 0 0 1; display: none; }
    StepView > .predictions { height: auto; width: 1fr; margin: 1 0 0 0; border-left: thick $success; padding: 0 1;
        display: none; }
    StepView > .notes { height: auto; width: 1fr; margin: 1 0 0 0; border-left: thick $accent; padding: 0 1; }
    .-shell.-two StepView > .title, .-shell.-three StepView > .title { dock: top; margin: 0; }
    .-shell.-two StepView.-typed StepCard OutputView.-some,
    .-shell.-three StepView.-typed StepCard OutputView.-some { display: none; }
    """

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id)
        self.step: Step | None = None
        self._notes_shown = False
        self._corrections_shown = False
        self._checks_shown = False
        self._hides_checks = False
        self._is_asking = False
        """Whether the step asks for a command instead of showing it."""
        self.has_typed = False
        """Whether the user has typed a command during this step."""
        self._earlier_run: LiveRun | None = None
        """The step's last run when it was opened. Its output may have left the shell."""
        self._is_opening = False
        self.ready = False
        """Whether all parts of the step exist. They do not while another step is loaded."""
        self.hints_shown = 0
        """The number of hints that are shown."""
        self._text: Callable[[str], str] = str
        self._status: StepStatus | None = None
        self._title = ""
        """The status in words, as it is shown."""
        self._run: LiveRun | None = None
        self._follows_results = False
        """Whether the view scrolls with the results of a run, until the user scrolls."""
        self._scrolled_to = 0.0
        self._result_regions: list[Region] = []
        """The positions of the results at the last tick."""
        self._results_moved_at = 0.0
        """When these positions last changed, as `time.monotonic`."""
        self._next_keys: Content | None = None
        """The keys that continue, as they are shown."""
        self.is_typing = False
        """Whether a shell beside the step has the focus."""

    def show_typing(self, typing: bool) -> None:
        """Show whether a shell or the step gets the keys."""
        self.is_typing = typing
        self._show_hint_offer()
        self._show_next_keys()

    def note_command(self) -> None:
        """Note that the user has typed a command. Even if it is not the step's own, it may be an attempt."""
        self.has_typed = True

    def _show_hint_offer(self) -> None:
        if not self.ready or self.hints_shown:
            return
        for hints in self.query_children(".hints").results(Static):
            hints.update(self._offer_hint())

    def _offer_hint(self) -> Content:
        """Return the keys that show a hint from where the focus is."""
        count = len(self.step.hints) if self.step is not None else 0
        first = "{shell.leave}, then " if self.is_typing else ""
        return link_keys(self, f"Stuck? {first}{{lesson.hint}} shows a hint ({count}).", QUIET)

    async def show(self, lesson: Lesson, step: Step, text: Callable[[str], str], place: str = "") -> None:
        """Show another step; `text` inserts the lab's names into lesson text. `place` is the lesson's on the route."""
        if self.step is None or step.id != self.step.id:
            self._is_opening = True
            self.has_typed = False
        self.step = step
        self._text = text
        self.hints_shown = 0
        self._status = None
        page = f"step {lesson.number_page(step)} of {len(lesson.pages)}"
        self._head = " · ".join(filter(None, (text(lesson.title), place, page)))
        self._run = None
        self._follows_results = False
        self.ready = False
        with self.app.batch_update():
            await replace_children(self, partial(self._create_parts, lesson, step))
            self.scroll_home(animate=False)
        self.ready = True

    def _list_parts(self, kind: type[Part]) -> list[Part]:
        """Return the children of this type; none while another step is being loaded."""
        # Each key and each scrolled row call this, and a query would match a CSS selector for every child.
        return [child for child in self.children if isinstance(child, kind)] if self.ready else []

    def _create_parts(self, lesson: Lesson, step: Step) -> list[Widget]:
        first = step is lesson.steps[0]
        prose = "\n\n".join(part for part in (lesson.intro if first else "", step.prose) if part.strip())
        parts: list[Widget] = [Static("", classes="title")]
        if prose:
            parts.append(LessonText(self._text(prose)))
        if step.widget:
            parts.append(create_widget(step.widget))
        if isinstance(step.kind, QuestionStep):
            parts.append(QuestionCard(step.kind, self._text))
        if isinstance(step.kind, EstimateStep):
            parts.append(EstimateCard(step.kind, self._text))
        if step.kind.card is not None:
            named = find_output_words(lesson, step, self._text)
            parts += [StepCard(step.kind.card, named), ChecksView(), Static("", classes="diagnoses")]
        if step.expect and not step.kind.exercise:
            expected = OutputView(wraps=False)
            expected.add_class("expect")
            expected.show(self.get_expected_lines(step))
            title = format_keys(self, "What a healthy lab prints ({lesson.expected})")
            parts.append(Collapsible(expected, title=title, collapsed=True))
        if step.hints:
            parts.append(Static(self._offer_hint(), classes="hints"))
        if any(isinstance(lesson_step.kind, EstimateStep) for lesson_step in lesson.steps):
            parts.append(StableStatic("", classes="predictions"))
        if step.after:
            parts.append(LessonText(self._text(step.after), classes="after"))
        if reasons := find_reasons(self._text(step.notes)):
            parts.append(WhyView(reasons))
        if step.correction:
            head = ("The tutorial is wrong here\n", f"bold {WARN}")
            correction = Static(Content.assemble(head, paragraph(self._text(step.correction))), classes="correction")
            # Before the run it would reveal the result.
            correction.display = self._corrections_shown and isinstance(step.kind, ReadStep)
            parts.append(correction)
        if step.notes:
            head = (format_keys(self, "Presenter's notes ({lesson.notes} hides them)\n"), f"bold {ACCENT}")
            notes = Static(Content.assemble(head, paragraph(self._text(step.notes))), classes="notes")
            notes.display = self._notes_shown
            parts.append(notes)
        return parts

    @property
    def concealed(self) -> bool:
        """Whether the command is hidden, because it is the solution of an exercise.

        It appears with the last hint, when the user runs it, and once the exercise is done.
        """
        if self.step is None or self.hints_shown >= len(self.step.hints):
            return False
        return hides_solution(self.step, self._run, self._status or StepStatus())

    def _update_concealed(self) -> None:
        for card in self.query_children(StepCard):
            card.conceal(self.concealed)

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
        self._is_asking = bool(command.asked)
        self._show_next_keys()

    def show_own_commands(self, commands: Sequence[tuple[str, str]]) -> None:
        """Show the commands that the user has typed for an exercise, each with its shell."""
        for card in self._list_parts(StepCard):
            card.show_own_commands(commands, ran_solution=self._run is not None and not self._run.typed)

    def show_status(self, status: StepStatus, *, done_by: str = "") -> None:
        """Show the step's status and, once it is done, the explanation of its output.

        `done_by`: a text that begins with `done` and names who did it.
        """
        if self.step is None or not self.ready:
            return
        sign, style = state_symbol(status.state)
        words = done_by or describe_status(status)
        changed = self._status is None or (self._status.state, self._title) != (status.state, words)
        self._status = status
        self._title = words
        if not changed:
            return
        optional = " · optional ({lesson.skip} skips it)" if self.step.optional else ""
        for title in self.query_children(".title").results(Static):
            title.update(
                Content.assemble(
                    (self._head + "\n", QUIET),
                    plain(self._text(self.step.title), "bold"),
                    plain(f"  {sign} {words}", style),
                    link_keys(self, optional, QUIET),
                )
            )
        for after in self.query_children(".after"):
            after.display = status.done
        self._update_corrections()
        self._update_concealed()
        for hints in self.query_children(".hints"):
            hints.display = not status.done or self.hints_shown > 0
        if status.done:
            self.show_diagnoses((), asked=False)
        # Whether there is more text below is known only after the layout.
        self.call_after_refresh(self._show_next_keys)

    def show_run(self, run: LiveRun | None, *, may_run: bool, busy: bool, hides_checks: bool = False) -> None:
        """Show the state of the run and the goals or checks. `hides_checks`: no finding may name the fault."""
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
        # The shell shows the same output, but without marks.
        self.set_class(is_in_shell and not self.step.mark, "-typed")
        self._hides_checks = hides_checks
        self._update_concealed()
        # The reason stands below its goal. If a node cannot be checked, the run's reason adds what to do.
        is_explained = self.step.has_goals and run is not None and all(result.known for result in run.results)
        for card in self.query_children(StepCard):
            card.show(run, may_run=may_run, busy=busy, status=status, hides_checks=hides_checks or is_explained)
        self._show_checks()
        self._show_next_keys()
        if self._follows_results:
            self.call_after_refresh(self._scroll_to_results)

    def show_output(self) -> None:
        """Show the new output of the run. This is called several times a second, and keys wait for it."""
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
        running = run is not None and (run.active or run.awaits_effect)
        if run is not None and running:
            status = StepStatus(results=run.results)
        shows_goals = step.has_goals and not self._checks_shown
        for view in self.query_children(ChecksView):
            if shows_goals:
                view.show_goals(
                    step,
                    status,
                    self._text,
                    running=running,
                    # A run that was refused or stopped early has not tried anything.
                    untried=run is None or not run.results,
                    has_begun=(self.has_typed or self.hints_shown > 0) and not running,
                    brief=self._hides_checks,
                )
            else:
                view.show(
                    status,
                    expected=len(step.checks),
                    running=running,
                    untried=run is None and not status.done,
                    why_none=self._text(step.kind.card.no_check) if step.kind.card else "",
                    brief=self._hides_checks,
                )
            # The checks of stage work are about the lab's machinery, which matters only if it fails.
            if step.kind.stage_work and not step.has_goals:
                view.display = view.display and run is not None and run.outcome == "failed"

    def set_answer_hidden(self, *, hidden: bool) -> None:
        """Hide the right answer to the question, or show it."""
        for card in self._list_parts(QuestionCard):
            card.hides_answer = hidden

    def show_earlier_guess(self, guess: Prediction | None) -> None:
        """Show the user's earlier estimate instead of the question's choices and hints; None asks the question."""
        for card in self._list_parts(QuestionCard):
            card.earlier_guess = guess
        if guess is not None:
            for hints in self.query_children(".hints"):
                hints.display = False
        self._show_next_keys()

    def recall_answer(self, choice: int) -> None:
        """Show the answer of an earlier visit."""
        for card in self._list_parts(QuestionCard):
            card.recall(choice)

    def show_answer(self, choice: int) -> None:
        """Explain the user's choice."""
        for card in self._list_parts(QuestionCard):
            card.show(choice)

    def show_predictions(self, predictions: Sequence[Prediction]) -> None:
        """Show the user's estimates beside the measured values."""
        if self.step is None or not self.ready:
            return
        for card in self.query_children(EstimateCard):
            for prediction in predictions:
                if prediction.step == self.step.id:
                    card.show(prediction)
        given = [
            prediction
            for prediction in predictions
            if prediction.estimate is not None and prediction.step != self.step.id
        ]
        for view in self.query_children(".predictions").results(StableStatic):
            view.display = bool(given)
            view.set_text(format_predictions(given, self._text))

    def show_hint(self) -> bool:
        """Show the next hint. Return False if there is none."""
        if self.step is None or not self.ready or self.hints_shown >= len(self.step.hints):
            return False
        self.hints_shown += 1
        hints = self.step.hints[: self.hints_shown]
        total = len(self.step.hints)
        lines = [
            Content.assemble((f"Hint {number} of {total}  ", f"bold {WARN}"), paragraph(self._text(hint)))
            for number, hint in enumerate(hints, 1)
        ]
        target = self.query_one(".hints", Static)
        target.update(Content("\n").join(lines))
        target.display = True
        self._update_concealed()
        self._show_checks()
        # The new height is known only after the layout.
        self.call_after_refresh(target.scroll_visible, animate=False)
        return True

    @property
    def diagnosed(self) -> bool:
        """Whether a diagnosis of the lab is shown."""
        return any(view.display for view in self.query_children(".diagnoses"))

    def show_diagnoses(self, diagnoses: Sequence[Diagnosis], *, asked: bool, scroll: bool = True) -> None:
        """Show mistakes that were found in the lab. If `asked`, report also that there are none.

        `scroll` scrolls to them. In an exercise, the repair is shown only with the solution.
        """
        if not self.ready:
            return
        lines = []
        if diagnoses:
            lines.append(Content.styled("Problems found in the lab", f"bold {WARN}"))
        elif asked:
            lines.append(Content.styled("No common mistake found in the lab.", QUIET))
        for diagnosis in diagnoses:
            lines.append(Content.assemble(("✗ ", BAD), plain(diagnosis.problem)))
            if not self.concealed:
                lines.append(render_advice(diagnosis.advice, "  "))
        for view in self.query_children(".diagnoses").results(Static):
            view.update(Content("\n").join(lines))
            view.display = bool(lines)
            if lines and scroll:
                # Scroll to the hint that the user asked for, which is below the diagnosis.
                targets = self.query_children(".hints").results(Static) if asked else (view,)
                for target in targets:
                    self.call_after_refresh(target.scroll_visible, animate=False)

    def show_corrections(self, visible: bool) -> None:
        """Show or hide where the tutorial is wrong, in every step."""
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
        """Show the checks instead of the goals, or the goals again, in every step. Return whether checks are shown."""
        self._checks_shown = not self._checks_shown
        self._show_checks()
        for view in self.query_children(ChecksView):
            self.call_after_refresh(view.scroll_visible, animate=False)
        return self._checks_shown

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
        # A widget without a layout would be reached by a later scroll, which would look like the user's own.
        return [part for part in self.query(RESULTS) if part.display and part.size] if self.ready else []

    def _keep_output_in_view(self) -> None:
        """Scroll back if the explanation has pushed out the beginning of a finished command's result.

        After a failure, the reason below the output matters more.
        """
        if self._run is None or self._run.active or self._run.outcome == "failed":
            return
        for output in self.query("StepCard OutputView.-some").results(OutputView):
            if output.display and output.size:
                top = self._find_row(output) + max(0, output.first_named_row - ROWS_BEFORE_RESULT)
                self.scroll_to(y=min(self.scroll_y, top - self.dock_gutter.top), animate=False, immediate=True)

    def _find_row(self, part: Widget) -> int:
        """Return the row of the page in which a widget begins."""
        parents = takewhile(lambda node: node is not self, part.ancestors_with_self)
        return sum(node.virtual_region.y for node in parents if isinstance(node, Widget))

    def show_next_rows(self) -> bool:
        """Scroll down to the text or the results that are below the screen. Return False if there are none."""
        if not self.ready:
            return True
        rows = self._count_rows_below()
        if rows > 0:
            page = self.scrollable_content_region.height - self.dock_gutter.top - 1
            self.scroll_relative(y=min(rows, page), animate=False, immediate=True)
        return rows > 0

    def _count_rows_below(self) -> float:
        """Return how many rows of the text, the results and the diagnoses are below the screen."""
        end = 0
        for part in (
            *self.query_children("LessonText, QuorumTable, RecordedFailover, .diagnoses"),
            *self._list_results(),
        ):
            if part.display:
                empty_rows = 1 if isinstance(part, LessonText) else 0
                end = max(end, self._find_row(part) + part.size.height - empty_rows)
        return min(end - self.scrollable_content_region.height, self.max_scroll_y) - self.scroll_y

    @property
    def expected_opened(self) -> bool:
        """Whether the expected output is open."""
        return any(not part.collapsed for part in self._list_parts(Collapsible))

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
        self._show_next_keys()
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
        """Let the letters of an open question and of the quorum table work, also while the text has the focus."""
        if not self.has_focus:
            return
        is_open = self._status is not None and not self._status.done
        cards = {"question": self._list_parts(QuestionCard) if is_open else (), "quorum": self._list_parts(QuorumTable)}
        for place, widgets in cards.items():
            for widget in widgets:
                for action in PLACES[place].actions:
                    if event.key == keys(self, f"{place}.{action.name}")[0]:
                        event.stop()
                        # A message that is created here would not pass this view on its way to the screen.
                        widget.call_later(widget.run_action, action.action)

    def on_descendant_focus(self) -> None:
        """Update the keys: the lesson's keys do not work in a field."""
        self._show_next_keys()

    def on_descendant_blur(self) -> None:
        """Update the keys."""
        self.call_after_refresh(self._show_next_keys)

    def on_resize(self) -> None:
        """Update the hint about more text below."""
        self.call_after_refresh(self._show_next_keys)

    @property
    def keeps_place(self) -> bool:
        """Keep the user's place when the size changes, unless the view follows a run."""
        return not self._follows_results

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        """Update the hint about more text below."""
        super().watch_scroll_y(old_value, new_value)
        self._show_next_keys()

    def _show_next_keys(self) -> None:
        """Show the keys that continue, in the line at the bottom that does not scroll."""
        if self.step is None or self._status is None or not self.ready:
            return
        more = " · ↓ {scroll.page-down}: more" if self.max_scroll_y - self.scroll_y > 1 else ""
        running = self._run is not None and self._run.active
        question = self._run.question(self._status) if self._run is not None else ""
        if any(card.has_focus_within for card in self._list_parts(EstimateCard)):
            words = link_keys(self, "Enter: answer · {estimate.leave}: leave the field")
        else:
            if self.concealed:
                text = "{lesson.shell}: shell · {lesson.hint}: hint · {lesson.run}: solution · {lesson.next}: next"
            elif self._is_asking:
                subject = "command" if self.is_command_visible else "task"
                text = f"{{lesson.onward}}: show the {subject} · {{lesson.shell}}: type it · {{lesson.next}}: next"
            elif any(card.earlier_guess is not None for card in self._list_parts(QuestionCard)):
                text = _CONTINUE
            else:
                text = _next_keys(self.step, self._status, question, running=running, in_sight=self.is_command_visible)
            button, _, others = text.partition(" · ")
            if self.is_typing:
                more = " · ↓ {typing.go-on}: more" if self._count_rows_below() > 0 else ""
                others = "Typing goes to the shell"
            elif self._checks_shown and self.step.has_goals:
                others = f"{{lesson.checks}}: goals · {others}"
            elif (
                self.step.has_goals
                and self._run is not None
                and self._run.outcome == "failed"
                and not self._status.done
            ):
                others = f"{{lesson.checks}}: checks · {others}"
            words = build_key_button(self, button, has_key=not self.is_typing) + link_keys(self, f"{more} · {others}")
        if self._next_keys is None or not words.is_same(self._next_keys):
            self._next_keys = words
            # Textual accepts more than its annotation says.
            self.border_subtitle = cast(str, words)


def _next_keys(step: Step, status: StepStatus, question: str, *, running: bool, in_sight: bool) -> str:
    if question in ("change", "without"):
        next_key = "{lesson.stop}: stop" if running else "{lesson.next}: next"
        return f"{{lesson.run}}: answer the question · {next_key}"
    if running:
        # Not the key that stops: a second click on the button would press it.
        return "running… · {lesson.stop}: stop · {lesson.next}: next · {lesson.previous}: back"
    if isinstance(step.kind, ReadStep) or status.done:
        again = " · {lesson.run}: run again" if step.kind.acts else ""
        return _CONTINUE + again
    if step.kind.card is None:
        return "{lesson.next}: skip the question · {lesson.previous}: back"
    if not in_sight:
        return "{lesson.onward}: show the command · {lesson.next}: next · {lesson.previous}: back"
    if step.kind.card.copyable and step.kind.target.node != EVERY_NODE:
        return "{lesson.onward}: run · {lesson.shell}: type it · {lesson.next}: next · {lesson.previous}: back"
    verb = "wait" if step.kind.card.subject == "wait" else "run"
    return f"{{lesson.onward}}: {verb} · {{lesson.next}}: next · {{lesson.previous}}: back"
