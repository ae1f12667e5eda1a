"""The user's own work as the source of a handout: their commands, outputs and answers, from the lab's journal."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pghalab.course.audience_answers import AudienceAnswers, compare_estimates, count_estimates
from pghalab.course.captured_values import add_placeholder_descriptions, collect_values, find_values
from pghalab.course.estimates import EstimateOutcome, find_measurement
from pghalab.course.failures import MeasuredFailure
from pghalab.course.handout.document import Block, Listing
from pghalab.course.handout.source import MAX_OUTPUT_LINES, Source, StepAccount
from pghalab.course.journal.attempts import StepAttempt, choose_attempts, choose_own_runs, is_lesson_command
from pghalab.course.journal.export import JournalExport, shorten_output
from pghalab.course.journal.failure_table import measure_failures
from pghalab.course.journal.reader import GivenAnswer, GivenEstimate
from pghalab.course.models import Lesson, Step
from pghalab.course.run import Run
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.markdown import Tree

MAX_SETUP_OUTPUT_LINES = 300
"""The most lines of a setup step's output. It prints only what is meant for the reader, such as their own files."""
MAX_TYPED_COMMANDS = 8
"""The maximum number of typed commands that are shown for a manually completed step."""


class JournalSource(Source):
    """What the user did in each step, and the votes and estimates of their class."""

    def __init__(self, export: JournalExport, class_answers: Iterable[AudienceAnswers] = ()) -> None:
        super().__init__(export.course, export.names)
        self._export = export
        self._class_answers_by_step = {answer.step: answer for answer in class_answers}
        self._attempts = choose_attempts(export.attempts)
        self._typed_in: set[str] = set()
        """The steps that were open while a command was typed."""
        self._answers: dict[str, list[int]] = {}
        self._estimates: dict[str, float] = {}
        for entry in export.entries:
            step = export.step(getattr(entry, "step", ""))
            if step is None:
                continue
            match entry:
                case Run(typed=True):
                    self._typed_in.add(step.id)
                case GivenAnswer():
                    self._answers.setdefault(step.id, []).append(entry.choice)
                case GivenEstimate():
                    self._estimates[step.id] = entry.value
        self._own_runs = choose_own_runs(export.course, export.attempts)
        self._failures = measure_failures(export)
        self._captured = collect_values(export.course, self._find_values)
        self._values = add_placeholder_descriptions(export.course, self._captured)

    def _find_values(self, step: Step) -> dict[str, str]:
        attempt = self._attempts.get(step.id)
        if attempt is None or not attempt.runs:
            return {}
        return find_values(step, self._export.join_outputs(attempt.runs))

    def adapt_prose(self, text: str, step: Step | None) -> str:
        """Return Markdown with the lab's names, and the values that the user's steps have captured."""
        return self.names.adapt_prose(text, self._values)

    def list_failures(self) -> Sequence[MeasuredFailure]:
        """Return the course's failures with the user's own figures."""
        return self._failures

    def get_figures_title(self, lesson: Lesson) -> str:
        """Return the heading of the user's own figures."""
        return "You measured"

    # Commands

    def get_account(self, step: Step) -> StepAccount:
        """Return what the user did in a step."""
        return StepAccount(list(self._list_attempt(step, self._attempts.get(step.id))))

    def _list_attempt(self, step: Step, attempt: StepAttempt | None) -> Iterator[Block]:
        """Yield what the user did in a step, and then the lesson's command unless running it completed the step."""
        if attempt is None or (attempt.prepares and not attempt.done):
            typed = step.id in self._typed_in
            yield _mark("Not done: no command that you typed completed this step" if typed else "Not run")
        elif attempt.prepares:
            yield _mark("pghalab ran this step to prepare your lab")
        elif attempt.runs:
            yield from self._list_command(attempt.runs)
            if not attempt.done:
                reason = self._export.text(attempt.runs[-1].reason).removesuffix(".")
                yield _mark(f"Not done: {reason}" if reason else "Not done")
            elif not attempt.runs[0].node or is_lesson_command(step, self.names, self._join(attempt.runs)):
                return
        elif not attempt.done:
            yield _mark("Not done")
        elif typed_runs := [run for run in attempt.typed if run.succeeded and not run.is_navigation]:
            yield ["p", ["strong", "Done by hand."], " While this step was open, you typed:"]
            for run in typed_runs[-MAX_TYPED_COMMANDS:]:
                yield from self._list_command([run])
        else:
            yield _mark("Done: its checks passed")
        if step.kind.target.command and not step.kind.is_setup:
            caption = f"The lesson’s command, as {self.describe_shell(step)}"
            yield Listing("command", self.fill_command(step, self._captured), caption)
        if step.expect and (attempt is None or not attempt.done or attempt.prepares or not attempt.runs):
            example = shorten_output(self.names.adapt_command(step.expect).strip("\n"), MAX_OUTPUT_LINES)
            yield Listing("output", example, "An example of its output, not from your lab")

    def _list_command(self, lines: Sequence[Run]) -> Iterator[Block]:
        user, node = self._export.where(lines[0])
        is_setup = self._export.is_setup_step(lines[0])
        if not is_setup:
            yield Listing("command", self._join(lines), f"{user} on {node}" if node else "")
        if output := self._export.join_outputs(lines):
            yield Listing("output", shorten_output(output, MAX_SETUP_OUTPUT_LINES if is_setup else MAX_OUTPUT_LINES))

    def _join(self, lines: Sequence[Run]) -> str:
        return "\n".join(map(self._export.command, lines))

    # Questions

    def list_marks(self, step: Step, choice: int) -> Sequence[str]:
        """Return whether the user gave this answer, and how many in the class did."""
        marks = []
        given = self._answers.get(step.id, [])
        if given and given[0] != given[-1]:
            # The votes of the class count the first answer.
            if choice == given[0]:
                marks.append("your first answer")
            if choice == given[-1]:
                marks.append("your last answer")
        elif given and choice == given[-1]:
            is_prediction = isinstance(step.kind, QuestionStep) and step.kind.is_prediction
            marks.append("your prediction" if is_prediction else "your answer")
        class_answers = self._class_answers_by_step.get(step.id)
        if class_answers is not None and choice < len(class_answers.votes):
            marks.append(f"{class_answers.votes[choice]} in the class")
        return marks

    def get_estimate(self, step: str, question: EstimateStep) -> EstimateOutcome:
        """Return the user's estimate for a step, together with the value that the user measured."""
        measured = find_measurement(self.course.lesson_of(step), question, self._get_own_output)
        return EstimateOutcome(step, question, self._estimates.get(step), measured)

    def _get_own_output(self, step: str) -> str | None:
        runs = self._own_runs.get(step)
        return None if runs is None else self._export.join_outputs(runs)

    def describe_estimate(self, outcome: EstimateOutcome) -> Sequence[Block]:
        """Return the user's estimate beside the measured value, and the estimates of the class."""
        return [["p", *self.parse_line(outcome.describe())], *self._list_class_estimates(outcome)]

    def _list_class_estimates(self, outcome: EstimateOutcome) -> Iterator[Block]:
        """Yield the estimates of the class, and among them the value that most labs measured."""
        class_answers = self._class_answers_by_step.get(outcome.step)
        if class_answers is None or not class_answers.estimates:
            return
        unit = outcome.question.unit
        if class_answers.measured is None:
            values = count_estimates(class_answers.estimates, unit)
        else:
            values = compare_estimates(class_answers.estimates, class_answers.measured, unit)
        parts: list[Tree] = []
        for value in values:
            if parts:
                parts.append(", ")
            if not value.count:
                parts.append(["strong", f"{value.text}, as measured"])
            elif value.count > 1:
                parts.append(f"{value.text} ×{value.count}")
            else:
                parts.append(value.text)
        yield ["p", "The class estimated: ", *parts, "."]


def _mark(status: str) -> Tree:
    return ["p", ["strong", f"{status}."]]
