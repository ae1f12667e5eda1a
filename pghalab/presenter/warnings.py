"""The warnings in the presenter's notes."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.alerts import find_alerts
from pghalab.course.models import Step
from pghalab.course.running.intended_faults import asks_for_pause
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.course.templating import find_placeholders
from pghalab.presenter.findings import remove_other_repairs
from pghalab.presenter.shown_cluster import hide_bootstrap_alarms
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import PresentationStatus

CONTINUED = "Continued where the last presentation of these lessons ended. You can restart it."
AWAY = "“What if?” is on the projector. Leave it there to continue."
PAUSED = "The cluster is in maintenance mode, which this lesson did not ask for. Press `m` to run `patronictl resume`."
REPAIR = "Press `m` to repair the lab."
_LEADER_MENTION = re.compile(
    r"\|\s*(?P<row>[\w-]+)\s*\|[^|\n]*\|\s*Leader\s*\|"
    r"|I am \((?P<log>[\w-]+)\), the leader"
    r"|\b(?P<prose>[\w-]+) (?:leads|is the leader)\b"
)
"""Texts that name the leader: a row of `patronictl list`, a line of Patroni's log, a sentence."""
_CONDITIONAL = re.compile(
    r"\b(?:if|when|whether|once|until|unless|as long as|shall|will|would|could|who)\b", re.IGNORECASE
)
"""Words that make a sentence conditional, so that it does not describe the current state."""
_SENTENCE = re.compile(r"(?<=[.:;?])\s")


def list_warnings(slide: Slide, following: Step | None) -> tuple[str, ...]:
    """Return the warnings for the presenter.

    They name why the presentation has stopped, problems of the cluster, and steps whose text names the wrong leader.
    The console's own warnings and errors, which are kept off the projector, come last.
    """
    state = slide.session.state
    status = slide.status
    position = status.position
    active = position.active
    warnings = [_describe_problem(active.problem, status)] if active.problem else []
    opening = position.opening
    if opening is not None and opening.problem:
        warnings.append(opening.problem)
    if repair := describe_repair(status):
        warnings.append(repair)
    if state.lab_error is not None:
        warnings.append(str(state.lab_error))
    # A cluster that is being built has all kinds of problems.
    is_building = opening is not None and opening.state == "preparing"
    alerts = () if is_building else find_alerts(hide_bootstrap_alarms(state.cluster))
    # Lessons cause lesser problems on purpose; a node that is down is always worth a warning.
    warnings += [alert.text for alert in alerts if alert.severity == "critical" or alert.kind == AlertKind.NODE_DOWN]
    if reason := status.player.untracked_reason:
        warnings.append(f"Cannot follow commands: {reason}. Only the checks show their results.")
    patroni = state.cluster.patroni.value
    backend = state.backend
    leader = patroni.leader if patroni is not None else None
    if patroni is not None and patroni.paused and not state.recorded and not asks_for_pause(active.lesson, active.step):
        warnings.append(PAUSED)
    not_run = position.phase in ("text", "preparing")
    for label, step in (("this step", position.step if not_run else None), ("the next step", following)):
        if step is not None and backend is not None:
            warnings += find_text_mismatches(label, step, leader=leader, nodes=backend.lab.nodes, text=state.text)
    if position.is_continued and position.is_step_open:
        warnings.append(CONTINUED)
    if status.switches.is_away:
        warnings.append(AWAY)
    return tuple(dict.fromkeys([*warnings, *status.notices]))


def _describe_problem(problem: str, status: PresentationStatus) -> str:
    """Return why the presentation has stopped. Instead of other repairs, it offers the key, unless a finding does."""
    text = remove_other_repairs(problem)
    if text == problem.rstrip() or any(finding.is_repairable for finding in status.findings):
        return text
    return f"{text} {REPAIR}"


def describe_repair(status: PresentationStatus) -> str:
    """Return a message that the cluster is being repaired, or was repaired, for the current step; empty if not."""
    if not status.repair_reason:
        return ""
    if status.position.phase == "preparing" or status.position.opening is not None:
        return f"Repairing the cluster first. {status.repair_reason}"
    return "The cluster was repaired, and set up for this step."


def find_text_mismatches(
    which: str,
    step: Step,
    *,
    leader: str | None,
    nodes: Collection[str],
    text: Callable[[str], str],
) -> tuple[str, ...]:
    """Return a warning if the text of a step names another leader than the cluster has.

    `which` names the step in the warning, such as `the next step`. `text` fills in this lab's node names.
    """
    warnings = []
    named = find_named_leader(step, nodes, text)
    if leader and named and named != leader:
        warnings.append(f"The leader is {leader}, but the text of {which} names {named}.")
    return tuple(warnings)


def find_named_leader(step: Step, nodes: Collection[str], text: Callable[[str], str]) -> str:
    """Return the leader that a step's text names; empty if it names none, or takes the name from the cluster.

    Questions are ignored: they may describe another cluster.
    """
    if isinstance(step.kind, (QuestionStep, EstimateStep)):
        return ""
    free = any(rule.kind == "typed" and "node" in rule.types for rule in step.match.all)
    if not free and not find_placeholders(step.expect) and (name := _first_named_node(text(step.expect), nodes)):
        return name
    sentences = [
        sentence for prose in (step.prose, step.after) for sentence in _SENTENCE.split(" ".join(prose.split()))
    ]
    names = (
        _first_named_node(text(sentence), nodes)
        for sentence in sentences
        if not find_placeholders(sentence) and not _CONDITIONAL.search(sentence)
    )
    return next(filter(None, names), "")


def _first_named_node(text: str, nodes: Collection[str]) -> str:
    named = (match["row"] or match["log"] or match["prose"] for match in _LEADER_MENTION.finditer(text))
    return next((name for name in named if name in nodes), "")
