"""The state of the cluster as a presentation shows it."""

from __future__ import annotations

from dataclasses import replace

from pghalab.cluster.models import ClusterState
from pghalab.cluster.tables import Line, fit_line, format_cell, measure_line
from pghalab.cluster.write_status import describe_writes
from pghalab.course.models import Lesson, Step
from pghalab.session.state import SessionState


def is_bootstrapping(cluster: ClusterState) -> bool:
    """Return whether Patroni is creating the first leader of a new cluster."""
    view = cluster.patroni.value
    rows = cluster.nodes.value or ()
    if view is None or cluster.patroni.error or cluster.writes.value or len(view.members) > 1:
        return False
    # A replica, or a second database, belongs to a cluster that has had a leader.
    databases = [row for row in rows if row.system_id or row.managed]
    if any(row.writes is False for row in rows) or len(databases) > 1:
        return False
    if not any(row.patroni in ("starting", "running") for row in rows):
        return False
    if not view.system_id:
        return True
    # Patroni publishes the identifier before it takes the leader key, and nodes and etcd are polled separately.
    is_first_timeline = all(member.timeline in (None, 1) for member in view.members)
    return is_first_timeline and (view.leader is None or not any(row.system_id for row in rows))


def hide_bootstrap_alarms(cluster: ClusterState) -> ClusterState:
    """Return the state so that a cluster counts as initializing, not as failed, until it has its first leader."""
    view = cluster.patroni.value
    if view is None or not is_bootstrapping(cluster):
        return cluster
    rows = tuple(replace(row, managed=None) for row in cluster.nodes.value or ())
    return replace(
        cluster,
        nodes=replace(cluster.nodes, value=rows),
        patroni=replace(cluster.patroni, value=replace(view, system_id="")),
    )


def hide_countdown(cluster: ClusterState) -> ClusterState:
    """Return the state without the seconds until the leader key expires."""
    view = cluster.patroni.value
    if view is None or view.lease_left is None:
        return cluster
    return replace(cluster, patroni=replace(cluster.patroni, value=replace(view, lease_left=None)))


def cannot_write(state: SessionState) -> bool:
    """Return whether the cluster exists and rejects the writes of the sample workload."""
    status = describe_writes(hide_bootstrap_alarms(state.cluster))
    return status is not None and status.tone == "bad"


def cluster_line(state: SessionState) -> str:
    """Return the cluster's state in one line, without problems of the presenter's machine: the audience sees it too."""
    line = state.headline(_describe_lab_error(state), cluster=hide_bootstrap_alarms(state.cluster))
    return "".join(map(format_cell, line))


def fit_bottom_line(
    state: SessionState, lesson: Lesson, step: Step, width: int, *, has_countdown: bool = True
) -> tuple[str, Line]:
    """Return the position in the lesson and the cluster's state, which together have at most `width` columns.

    The lesson's title is dropped if a problem of the cluster would not fit. The whole position is dropped if the
    cluster's state would still be cut off. `has_countdown` includes the seconds until the leader key expires.
    """
    cluster = hide_bootstrap_alarms(state.cluster)
    if not has_countdown:
        cluster = hide_countdown(cluster)
    line = state.headline(_describe_lab_error(state), has_name=False, cluster=cluster)
    position = f"{lesson.get_page_number(step)}/{len(lesson.pages)}"
    place = f"{state.text(lesson.title)} · {position}"
    fitted = fit_line(line, width - len(place))
    is_cut = measure_line(fitted) > width - len(place)
    if is_cut or any(cell.tone in ("warn", "bad") and cell not in fitted for cell in line):
        place = position
        fitted = fit_line(line, width - len(place))
    return (place, fitted) if measure_line(fitted) <= width - len(place) else ("", fit_line(line, width))


def _describe_lab_error(state: SessionState) -> str:
    return "lab not reachable" if state.lab_error is not None else ""
