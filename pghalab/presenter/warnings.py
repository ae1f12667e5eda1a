"""The warnings in the presenter's notes."""

from __future__ import annotations

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.alerts import find_alerts
from pghalab.course.running.intended_faults import asks_for_pause
from pghalab.presenter.findings import remove_other_repairs
from pghalab.presenter.shown_cluster import hide_bootstrap_alarms
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import PresentationStatus

CONTINUED = "Continued where the last presentation of these lessons ended. You can restart it."
AWAY = "“What if?” is on the projector. Leave it there to continue."
PAUSED = "The cluster is in maintenance mode, which this lesson did not ask for. Press `m` to run `patronictl resume`."
REPAIR = "Press `m` to repair the lab."


def list_warnings(slide: Slide) -> tuple[str, ...]:
    """Return the warnings for the presenter.

    They name why the presentation has stopped, and problems of the cluster. The console's own warnings and errors,
    which are kept off the projector, come last.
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
    if patroni is not None and patroni.paused and not state.recorded and not asks_for_pause(active.lesson, active.step):
        warnings.append(PAUSED)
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
