"""Remove details from the cluster's state that would reveal the fault which the user has to find in an exercise."""

from __future__ import annotations

import re
from dataclasses import replace

from pghalab.cluster.models import ClusterState, Connectivity, EtcdEndpoint, EtcdView

_ALARM = re.compile(r"memberID:\d+ alarm:\w+ ?")
_FOREIGN_EVENT = "belongs to another cluster"


def hide_causes(cluster: ClusterState) -> ClusterState:
    """Return the cluster as an ordinary monitoring shows it: which services work, but not why one does not."""
    if cluster.nodes.value is not None:
        nodes = tuple(
            replace(
                node,
                etcd="running" if node.etcd == "waiting" else node.etcd,
                firewall="",
                refusal=node.refusal and "they get errors",
                client_access=_hide_reason(node.client_access),
                api_access=_hide_reason(node.api_access),
                replication_access=_hide_reason(node.replication_access),
                patroni_logins=_hide_reason(node.patroni_logins),
                rewind_logins=None,
                has_unloaded_edit=False,
                etcd_access=_hide_reason(node.etcd_access),
                archive_problem="",
                replay_hold="",
            )
            for node in cluster.nodes.value
        )
        cluster = replace(cluster, nodes=replace(cluster.nodes, value=nodes))
    view = cluster.etcd.value
    if view is not None:
        endpoints = tuple(_hide_cause(endpoint, view) for endpoint in view.endpoints)
        cluster = replace(cluster, etcd=replace(cluster.etcd, value=replace(view, endpoints=endpoints)))
    # Some faults are a wrong setting, and the event of its change names it.
    events = (
        replace(event, text=event.text.replace(_FOREIGN_EVENT, "does not answer"))
        for event in cluster.events
        if event.kind != "config"
    )
    return hide_story(replace(cluster, events=tuple(events)))


def hide_story(cluster: ClusterState) -> ClusterState:
    """Return the cluster without the story: the narrated decisions and other facts from Patroni's logs."""
    view = cluster.patroni.value
    # The key of a leader that answers counts down only if its log has shown that it lost etcd.
    if view is not None and view.holder is not None and view.holder.answers:
        cluster = replace(cluster, patroni=replace(cluster.patroni, value=replace(view, lease_left=None)))
    events = tuple(event for event in cluster.events if event.kind != "decision")
    return replace(cluster, events=events, hides_story=True)


def _hide_reason(access: Connectivity | None) -> Connectivity | None:
    return replace(access, reason="it fails") if access is not None and access.reason else access


def _hide_cause(endpoint: EtcdEndpoint, view: EtcdView) -> EtcdEndpoint:
    if view.is_foreign(endpoint):
        return EtcdEndpoint(endpoint.node, endpoint.endpoint, errors="no answer")
    if "alarm:" in endpoint.errors:
        return replace(endpoint, errors=_ALARM.sub("", endpoint.errors).strip())
    return endpoint
