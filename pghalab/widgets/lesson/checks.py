"""The goals of a step, and the results of its checks.

The author can replace the finding of a failed check with a custom message.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from textual.content import Content

from pghalab.course.events import CheckResult
from pghalab.course.goals import Goal, format_finding, list_failures_without_goal, list_goals
from pghalab.course.models import Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.text import shorten
from pghalab.theme import BAD, OK, QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.text import format_node_names, paragraph, plain, wrap_after

MAX_REASONS = 3
"""The maximum number of reasons for failure below a goal. The list of checks shows all of them."""
MAX_OBSERVATIONS = 2
"""The maximum number of observed values below a custom message."""


@dataclass(frozen=True, slots=True)
class GoalLine:
    """One entry in the list of goals: a status symbol, a text such as the goal, and the reasons to show below it."""

    sign: Content
    text: Content
    reasons: Sequence[Content] = ()


def draw_goals(goals: Sequence[GoalLine], width: int) -> list[Content]:
    """Return the rows of the goals, each with its reasons below it."""
    rows = []
    for goal in goals:
        rows += wrap_after(goal.sign, goal.text, width)
        for reason in goal.reasons:
            rows += wrap_after(Content("  "), reason, width)
    return rows


class ChecksView(StableStatic):
    """Shows the goals of a step, or one line for each of its checks."""

    DEFAULT_CSS = """
    ChecksView { height: auto; width: 1fr; margin: 1 0 0 0; }
    """

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[GoalLine] = []
        """The goals or the checks that are shown."""
        self._shows_goals = False
        self._passed: set[tuple[int, str | None]] = set()
        """The checks that have passed while the goals were shown, by number and node."""

    def show_goals(
        self,
        step: Step,
        status: StepStatus,
        text: Callable[[str], str],
        *,
        running: bool = False,
        untried: bool = False,
        is_typed: bool = False,
        has_begun: bool = False,
        brief: bool = False,
    ) -> None:
        """Show the goals of a step. `text` fills the actual node names into a sentence; see `show` for other arguments.

        To explain a failed check is to show its finding. Before the learner's first attempt, a failure is explained
        only if its check has passed before, because the other checks cannot pass yet. A check without a goal is also
        explained if nothing else keeps the step from being done.

        `has_begun`: the user has typed commands other than the step's own, or asked for a hint, so the goals that are
        not reached are explained. `is_typed`: the command was typed in a shell, so only the goals can show that the
        checks are running.
        """
        self._passed |= {(result.number, result.node) for result in status.results if result.ok}

        def explain(results: Sequence[CheckResult], *, is_due: bool) -> list[Content]:
            due = [result for result in results if is_due or self._has_passed_before(result)]
            shown = [result for result in due if result.is_reworded or not brief]
            # After a check has failed, the later ones mostly repeat it. Custom messages add something, so they stay.
            return _list_reasons([result for result in shown if result.number == shown[0].number or result.is_reworded])

        goals = list_goals(step, status)
        self.lines = []
        self._shows_goals = True
        for goal in goals:
            reasons = [] if goal.reached else explain(goal.failures, is_due=has_begun or not untried)
            style = QUIET if running else WARN
            if running:
                # While the checks wait, the later ones fail only because the first one does.
                reasons = reasons[:1]
            has_failed = not untried and any(result.known for result in goal.failures)
            sign, sentence = _format_goal(goal, text, running=running, has_failed=has_failed)
            if running and is_typed and not goal.reached:
                sentence += Content.styled(" · checking", WARN)
            self.lines.append(GoalLine(sign, sentence, [reason.stylize_before(style) for reason in reasons]))
        if not status.done:
            is_due = all(goal.reached for goal in goals) or not (untried or running)
            sign = Content.styled("! ", WARN)
            others = explain(list_failures_without_goal(step, status), is_due=is_due)
            self.lines += [GoalLine(sign, reason) for reason in others]
        self.display = True
        self._wrap_rows()

    def _has_passed_before(self, result: CheckResult) -> bool:
        return result.known and (result.number, result.node) in self._passed

    def on_resize(self) -> None:
        """Wrap the goals again."""
        if self._shows_goals:
            self._wrap_rows()

    def _wrap_rows(self) -> None:
        self.set_text(Content("\n").join(draw_goals(self.lines, self.content_size.width)))

    def show(
        self,
        status: StepStatus,
        *,
        expected: int,
        running: bool = False,
        untried: bool = False,
        no_check_reason: str = "",
        brief: bool = False,
    ) -> None:
        """Show the last results of a step's checks; `expected` is the number of checks.

        `untried`: the step was never run. `no_check_reason`: the reason why the step has no checks. `brief`: show only
        how many checks pass, and the custom messages of the others, because a finding could give away the solution.
        """
        self.lines = []
        self._shows_goals = False
        if not expected:
            self.display = bool(no_check_reason)
            self.set_text(Content.assemble(("No check: ", QUIET), plain(no_check_reason, QUIET)))
            return
        self.display = True
        text = _list_checks(status, expected, running=running, untried=untried)
        if brief:
            heading = text.split("\n")[0]
            text = Content("\n").join([heading, *_list_custom_messages(status)])
        self.lines = [GoalLine(Content(""), line) for line in text.split("\n")]
        self.set_text(text)


def describe_status(status: StepStatus) -> str:
    """Return the status of a step in a few words."""
    return "done" if status.done else "to do"


def _format_goal(goal: Goal, text: Callable[[str], str], *, running: bool, has_failed: bool) -> tuple[Content, Content]:
    sentence = paragraph(text(goal.text))
    if not goal.reached and running:
        return Content.styled("◐ ", WARN), sentence
    if not goal.reached:
        return Content.styled("✗ ", BAD) if has_failed else Content("○ "), sentence
    has_changed = any(result.known for result in goal.failures)
    return Content.styled("✓ ", OK), sentence + Content.styled(" · has changed since" if has_changed else "", QUIET)


def _list_reasons(failures: Sequence[CheckResult]) -> list[Content]:
    reasons = [_describe_reason(same) for same in _group_alike(failures)]
    if len(reasons) <= MAX_REASONS:
        return reasons
    kept = reasons[: MAX_REASONS - 1]
    return [*kept, Content.styled(f"{len(reasons) - len(kept)} more findings", QUIET)]


def _describe_reason(same: Sequence[CheckResult]) -> Content:
    """Return the message below a goal for results that share their finding. A custom message is never shortened."""
    result = same[0]
    if result.is_reworded:
        return Content("\n").join([paragraph(result.actual), *_list_observations(same)])
    if not result.known:
        return plain(format_finding(f"This cannot be checked: {_name_nodes(same)}{shorten(result.actual)}"))
    return _format_finding(same)


def _format_finding(same: Sequence[CheckResult]) -> Content:
    return plain(format_finding(shorten(same[0].actual), _list_unnamed_nodes(same)))


def _describe_failure(same: Sequence[CheckResult]) -> Content:
    """Return the entry in the list of checks for results that share their finding, with the expected value."""
    result = same[0]
    if result.is_reworded:
        return _describe_reason(same)
    finding = Content.assemble((_name_nodes(same), "bold"), plain(shorten(result.actual)))
    if not result.known or result.names_expectation:
        return finding
    return Content.assemble(finding, ("; expected: ", QUIET), plain(shorten(result.expected)))


def _list_observations(same: Sequence[CheckResult]) -> list[Content]:
    """Return what the checks have observed, once for all nodes on which it is the same."""
    groups = _group_alike([replace(result, actual=result.observed) for result in same if result.observed])
    return [_format_finding(group) for group in groups[:MAX_OBSERVATIONS]]


def _list_custom_messages(status: StepStatus) -> list[Content]:
    texts = dict.fromkeys(result.actual for result in status.results if result.is_reworded)
    return [Content.assemble(("○ not yet  ", QUIET), plain(text)) for text in texts]


def _list_checks(status: StepStatus, expected: int, *, running: bool, untried: bool) -> Content:
    groups: dict[str, list[CheckResult]] = {}
    for result in status.results:
        groups.setdefault(result.check, []).append(result)
    if not groups:
        if running:
            summary = "checking…"
        elif status.done:
            summary = f"{expected} passed"
        else:
            summary = f"{expected} not run yet"
        return Content.assemble(("Checks  ", "bold"), (summary, QUIET))
    passed = sum(all(result.ok for result in group) for group in groups.values())
    if passed == len(groups):
        head_style = OK
    elif untried:
        head_style = QUIET
    else:
        head_style = WARN
    # The cluster may have changed since the step was done.
    head = f"{passed} of {len(groups)} {'passed' if status.done and not running else 'pass'}"
    lines = [Content.assemble(("Checks  ", "bold"), (head, head_style))]
    for check, group in groups.items():
        passing_nodes = [result.node for result in group if result.ok and result.node]
        failures = [result for result in group if not result.ok]
        if not failures:
            where = f"  {format_node_names(passing_nodes)}" if passing_nodes else ""
            lines.append(Content.assemble(("✓ ok  ", OK), plain(check), (where, QUIET)))
            continue
        unknown = not any(result.known for result in failures)
        if untried and not unknown:
            same, *others = _group_alike(failures)
            nodes = format_node_names([result.node for alike in others for result in alike if result.node])
            more = f" · also open on {nodes}" if nodes else ""
            finding = f"  {_name_nodes(same) if same[0].expected else ''}{shorten(same[0].actual)}{more}"
            lines.append(Content.assemble(("○ not yet  ", QUIET), plain(check), plain(finding, QUIET)))
            continue
        if unknown:
            symbol = ("? cannot be checked  ", WARN)
        elif running:
            symbol = ("◐ not yet  ", WARN)
        else:
            symbol = ("✗ failed  ", BAD)
        where = f"  passes on {format_node_names(passing_nodes)}" if passing_nodes else ""
        lines.append(Content.assemble(symbol, plain(check), (where, QUIET)))
        lines += [Content("     ") + _describe_failure(same) for same in _group_alike(failures)]
    return Content("\n").join(lines)


def _group_alike(results: Sequence[CheckResult]) -> list[list[CheckResult]]:
    """Group results with the same finding and expectation."""
    groups: dict[tuple[str, str], list[CheckResult]] = {}
    for result in results:
        groups.setdefault((result.actual, result.expected), []).append(result)
    return list(groups.values())


def _list_unnamed_nodes(results: Sequence[CheckResult]) -> list[str]:
    """Return the nodes of some results, unless the finding names them."""
    return list(dict.fromkeys(result.node for result in results if result.node and result.node not in result.actual))


def _name_nodes(results: Sequence[CheckResult]) -> str:
    names = _list_unnamed_nodes(results)
    return f"{format_node_names(names)}: " if names else ""
