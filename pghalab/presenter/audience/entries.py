"""The data model of the audience's web page, which has one entry for each step."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Literal

from pghalab.course.asides import remove_console_text
from pghalab.course.audience_answers import ValueCount, compare_estimates
from pghalab.course.conclusion import Conclusion
from pghalab.course.events import CheckResult, Outcome, explain
from pghalab.course.goals import list_failures_without_goal, list_goals
from pghalab.course.models import Step
from pghalab.course.quorum_table import format_quorum_table
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.course.steps.types import Unit
from pghalab.presenter.opening import TitlePage
from pghalab.presenter.pages import describe_action
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.recap import TITLE, LessonRule
from pghalab.text import clean

if TYPE_CHECKING:
    from pghalab.session.live_run import LiveRun
    from pghalab.session.shells.shell_commands import ShellCommand
    from pghalab.session.state import SessionState
    from pghalab.session.steps.step_command import StepCommand

MAX_LINES = 200
"""Lines of output in an entry: the last ones."""
MAX_OUTPUT_CHARACTERS = 40_000
"""Characters of output in an entry. An entry must fit into one line of the control socket."""
MAX_TEXT_CHARACTERS = 20_000
RECAP = "_recap"
"""The name of the closing entry, which lists the lessons' rules to remember. No step can have this id."""
LAST_POSITION = 10**9
"""The position of the closing entry, which is above that of every step."""
TITLE_ENTRY = "_title"
"""The name of the entry for the title page."""
_FAILURES: tuple[Outcome, ...] = ("failed", "stopped", "refused")


@dataclass(frozen=True, slots=True)
class PageCheck:
    """A goal, or the result of a check."""

    text: str
    result: Literal["holds", "fails", "unknown", "pending"]
    """`pending` until the step has run."""


@dataclass(frozen=True, slots=True)
class PageQuestion:
    """A question. While it is open, the audience votes and sees neither the votes nor the answer."""

    text: str
    options: tuple[str, ...]
    open: bool = False
    asked_at: float = 0.0
    """As `time.time`. A question that is asked again starts without votes."""
    right: int | None = None
    """Index into `options`, once the question is answered."""
    votes: tuple[int, ...] = ()
    """For each option, once the vote is closed."""
    note: str = ""
    """The text that is shown instead of a prediction's answer until its experiment has run."""


@dataclass(frozen=True, slots=True)
class PagePrediction:
    """An earlier question that an experiment has answered."""

    step: str
    """The step that asked it."""
    question: PageQuestion
    explanation: str


@dataclass(frozen=True, slots=True)
class PageEstimate:
    """A question for a number. While it is open, the audience answers."""

    text: str
    unit: Unit
    open: bool = False
    asked_at: float = 0.0
    """As `time.time`. A question that is asked again starts without estimates."""


@dataclass(frozen=True, slots=True)
class PageMeasurement:
    """The measured value of an earlier estimate."""

    step: str
    """The step that asked for the estimate."""
    question: str
    result: str
    """The value and its explanation."""
    values: tuple[ValueCount, ...]
    """The audience's estimates in ascending order, with the measured value inserted at its position."""


@dataclass(frozen=True, slots=True)
class PageEntry:
    """One step on the page."""

    step: str
    position: int
    """The page sorts its entries by this number."""
    lesson: str
    title: str
    text: str
    """Markdown."""
    where: str = ""
    """`postgres@pgha1`; empty for an action on the lab itself."""
    command: str = ""
    action: str = ""
    """Describes a step that has no command to copy."""
    output: str = ""
    status: str = ""
    checks: tuple[PageCheck, ...] = ()
    question: PageQuestion | None = None
    estimate: PageEstimate | None = None
    measurements: tuple[PageMeasurement, ...] = ()
    explanation: str = ""
    """Markdown: explains the answer, or the output."""
    is_solution: bool = False
    """The command solves an exercise."""
    predictions: tuple[PagePrediction, ...] = ()
    conclusion: Conclusion | None = None


def build_entry(
    state: SessionState,
    step: Step,
    run: LiveRun | None,
    command: StepCommand,
    running: ShellCommand | None,
    *,
    hides_failures: bool,
    position: int = 0,
) -> PageEntry:
    """Return the entry of a step without its results.

    `running` is its command if that runs in a shell now. With `hides_failures`, a failed step looks as if its checks
    had not run yet.
    """
    course = state.course
    lesson = course.lesson_of(step.id)
    # A viewer can scroll, so the side remarks that the projector leaves out are included.
    intro = lesson.intro if Playlist(state.course, (lesson,)).begins_lesson(step) else ""
    parts = [intro, remove_console_text(step, step.prose)]
    if step.widget == "quorum-table":
        parts.append(format_quorum_table())
    text = "\n\n".join(state.text(part) for part in parts if part.strip())
    output = ""
    status = ""
    step_status = state.statuses[step.id]
    if running is not None:
        output = _last_lines(running.read_output().splitlines())
        status = "running"
    elif run is not None:
        output = _last_lines(run.buffer.lines)
        status = _describe_run(run)
        if hides_failures and run.outcome in _FAILURES:
            status = ""
    return PageEntry(
        step=step.id,
        position=position,
        lesson=state.text(lesson.title),
        title=state.text(step.title),
        text=text[:MAX_TEXT_CHARACTERS],
        where=command.who,
        command=clean(command.text)[:MAX_TEXT_CHARACTERS],
        action="" if command.text else describe_action(step),
        output=output,
        status=status,
        checks=_list_checks(state, step, pending=hides_failures or not (status or step_status.done)),
        question=_build_question(state, step),
        estimate=_build_estimate(state, step),
        is_solution=step.kind.exercise and bool(command.text),
    )


def open_question(entry: PageEntry, asked_at: float) -> PageEntry:
    """Return the entry with its question or estimate open for answers."""
    question = entry.question
    estimate = entry.estimate
    return replace(
        entry,
        question=replace(question, open=True, asked_at=asked_at) if question is not None else None,
        estimate=replace(estimate, open=True, asked_at=asked_at) if estimate is not None else None,
    )


def add_results(
    entry: PageEntry,
    state: SessionState,
    step: Step,
    votes: tuple[int, ...],
    estimates: Mapping[str, Sequence[float]],
) -> PageEntry:
    """Return the entry with the answer and the votes, or with measured values and the explanation of the output.

    `estimates` are the audience's, by the step that asked for them.
    """
    kind = step.kind
    if isinstance(kind, QuestionStep) and entry.question is not None:
        return replace(
            entry,
            question=replace(entry.question, right=kind.right, votes=votes),
            explanation=state.text(kind.explain[kind.right]),
        )
    return replace(
        entry,
        measurements=tuple(
            PageMeasurement(
                outcome.step,
                state.text(outcome.question.text),
                state.text(replace(outcome, estimate=None).describe()),
                compare_estimates(estimates.get(outcome.step, ()), outcome.measured, outcome.question.unit),
            )
            for outcome in state.estimate_outcomes(state.course.lesson_of(step.id))
            if outcome.question.measured_by == step.id and outcome.measured is not None
        ),
        explanation=state.text(remove_console_text(step, step.after))[:MAX_TEXT_CHARACTERS],
    )


def withhold_answer(entry: PageEntry, votes: tuple[int, ...], note: str) -> PageEntry:
    """Return the entry of a prediction with its votes, and a note instead of its answer."""
    assert entry.question is not None
    return replace(entry, question=replace(entry.question, votes=votes, note=note))


def build_prediction(state: SessionState, asked: Step, votes: tuple[int, ...]) -> PagePrediction:
    """Return a question with its votes and its answer."""
    kind = asked.kind
    question = _build_question(state, asked)
    assert isinstance(kind, QuestionStep) and question is not None
    answered = replace(question, right=kind.right, votes=votes)
    return PagePrediction(asked.id, answered, state.text(kind.explain[kind.right]))


def build_title_entry(page: TitlePage) -> PageEntry:
    """Return the entry with which a presentation begins."""
    text = "\n\n".join(["\n".join(f"- {title}" for title in page.lessons), *page.credits])
    return PageEntry(TITLE_ENTRY, -1, lesson="", title=page.title, text=text[:MAX_TEXT_CHARACTERS])


def build_recap_entry(rules: Iterable[LessonRule]) -> PageEntry:
    """Return the entry with which a presentation ends."""
    text = "\n\n".join(f"**{rule.lesson}**<br>{rule.text}" for rule in rules)
    return PageEntry(RECAP, LAST_POSITION, lesson="", title=TITLE, text=text[:MAX_TEXT_CHARACTERS])


def _list_checks(state: SessionState, step: Step, *, pending: bool) -> tuple[PageCheck, ...]:
    """Return a step's goals and, unless `pending`, the checks that fail. A step without goals shows its checks."""
    status = state.statuses[step.id]
    goals = list_goals(step, status)
    if not goals:
        results = () if state.hides_checks(step) else status.results
        return tuple(_build_check(state, result, pending=pending) for result in results)
    checks = [goal_to_check(state.text(goal.text), reached=goal.reached) for goal in goals]
    if not (pending or status.done or state.hides_checks(step)):
        failures = [*(result for goal in goals for result in goal.failures), *list_failures_without_goal(step, status)]
        checks += dict.fromkeys(_build_check(state, result, pending=False) for result in failures)
    return tuple(checks)


def goal_to_check(text: str, *, reached: bool) -> PageCheck:
    """Return a goal as the page lists it."""
    return PageCheck(text, "holds" if reached else "pending")


def _build_check(state: SessionState, result: CheckResult, *, pending: bool) -> PageCheck:
    if not result.ok and not pending:
        return PageCheck(state.text(explain(result)), result.verdict)
    location = f" on {result.node}" if result.node and result.node not in result.check else ""
    return PageCheck(state.text(result.check) + location, "holds" if result.ok else "pending")


def _describe_run(run: LiveRun) -> str:
    """Return the state of a run without its duration, which would change every second."""
    if run.active:
        return "running"
    if run.outcome is None:
        return ""
    return "the command failed, as expected" if run.failed_as_expected else run.outcome


def _last_lines(lines: list[str]) -> str:
    text = "\n".join(lines[-MAX_LINES:])
    # Only whole lines are cut off: half a secret would not be recognised.
    return text if len(text) <= MAX_OUTPUT_CHARACTERS else text[-MAX_OUTPUT_CHARACTERS:].partition("\n")[2]


def _build_question(state: SessionState, step: Step) -> PageQuestion | None:
    kind = step.kind
    if not isinstance(kind, QuestionStep):
        return None
    return PageQuestion(state.text(kind.text), tuple(map(state.text, kind.choices)))


def _build_estimate(state: SessionState, step: Step) -> PageEstimate | None:
    if not isinstance(step.kind, EstimateStep):
        return None
    return PageEstimate(state.text(step.kind.text), step.kind.unit)


def redact_entry(entry: PageEntry, redact: Callable[[str], str]) -> PageEntry:
    """Return the entry with every text redacted."""
    return replace(
        entry,
        lesson=redact(entry.lesson),
        title=redact(entry.title),
        text=redact(entry.text),
        where=redact(entry.where),
        command=redact(entry.command),
        action=redact(entry.action),
        output=redact(entry.output),
        checks=tuple(replace(check, text=redact(check.text)) for check in entry.checks),
        question=_redact_question(entry.question, redact) if entry.question is not None else None,
        estimate=replace(entry.estimate, text=redact(entry.estimate.text)) if entry.estimate is not None else None,
        measurements=tuple(
            replace(measurement, question=redact(measurement.question), result=redact(measurement.result))
            for measurement in entry.measurements
        ),
        explanation=redact(entry.explanation),
        predictions=tuple(
            PagePrediction(
                prediction.step, _redact_question(prediction.question, redact), redact(prediction.explanation)
            )
            for prediction in entry.predictions
        ),
        conclusion=entry.conclusion.map_text(redact) if entry.conclusion is not None else None,
    )


def _redact_question(question: PageQuestion, redact: Callable[[str], str]) -> PageQuestion:
    options = tuple(map(redact, question.options))
    return replace(question, text=redact(question.text), options=options, note=redact(question.note))
