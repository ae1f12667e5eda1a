"""Build the etcdctl commands of a fix, such as those that replace a member whose data is lost or damaged."""

from __future__ import annotations

import shlex
from urllib.parse import urlsplit

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.models import EtcdMember, EtcdView
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import UNKNOWN, find_process_user, read_config, result_or_unknown
from pghalab.course.diagnostics.fixes import MOVE_ETCD_DATA, format_commands
from pghalab.image.node_programs.discovery import ETCD_PORT, LOOPBACK
from pghalab.image.node_programs.paths import ETCD_YAML
from pghalab.lab.types import LabError, Node

_OTHERS_FIRST = (
    "etcd adds a member only while all others are running. Start those that have their data, and remove the others "
    "(etcdctl member remove ID). Then add each again, as in lesson 16."
)
_NO_QUORUM = (
    "Only a cluster with a quorum can replace a member, so first start those that have their data. "
    "If they are not a majority, create a new etcd cluster, as in lesson 20. Your databases are not affected."
)


def find_member(probe: ClusterProbe, view: EtcdView, node: Node) -> EtcdMember | None:
    """Return a node's entry in the member list."""
    hosts = probe.list_hosts(node)
    return next(
        (member for member in view.listed if any(urlsplit(url).hostname in hosts for url in member.peer_urls)), None
    )


def find_peer(probe: ClusterProbe, view: EtcdView) -> Node:
    """Return a node with a running member of the cluster; raises LabError without any."""
    for row in view.endpoints:
        if row.runs and not view.is_foreign(row):
            return probe.lab.nodes[row.node]
    raise LabError("no etcd member answers", kind="no-answer")


async def find_etcdctl(probe: ClusterProbe, node: Node) -> str:
    """Return `etcdctl` for a command on a node, with an endpoint if the node has no member on its loopback address."""
    if await find_process_user(probe, node, "etcd") and (await probe.services(node)).etcd.local_host == LOOPBACK:
        return "etcdctl"
    return f"etcdctl --endpoints={find_peer(probe, await probe.etcd_view()).name}:{ETCD_PORT}"


async def describe_replacement(probe: ClusterProbe, node: Node) -> str:
    """Return the advice for re-adding a node to etcd with an empty data directory.

    It leaves out the commands that are no longer needed, such as `member remove` if the member is already removed.
    """
    view = await result_or_unknown(probe.etcd_view())
    if view is UNKNOWN or not view.has_quorum:
        return _NO_QUORUM
    peer = find_peer(probe, view)
    etcdctl = f"ssh {peer.name} {await find_etcdctl(probe, peer)}"
    member = find_member(probe, view, node)
    running = {row.member_id for row in view.endpoints if row.runs}
    if any(other is not member and other.member_id not in running for other in view.listed):
        return _OTHERS_FIRST
    config = await read_config(probe, node, ETCD_YAML)
    commands = []
    if await find_process_user(probe, node, "etcd"):
        commands.append("sudo systemctl stop etcd")
    if member is not None and member.client_urls:
        commands.append(f"{etcdctl} member remove {member.member_id}")
    if member is None or member.client_urls:
        url = config.get("initial-advertise-peer-urls", f"http://{node.address}:2380")
        # ssh passes its arguments through a second shell.
        option = shlex.quote(shlex.quote(f"--peer-urls={url}"))
        commands.append(f"{etcdctl} member add {node.name} {option}")
    if await probe.file(node, ETCD_MEMBER_DIR) is not None:
        commands.append(MOVE_ETCD_DATA)
    if config.get("initial-cluster-state") != "existing":
        commands.append(f"sed -i '/^initial-cluster-state/s/new/existing/' {ETCD_YAML}")
    return format_commands("To let it join with new data,", node.name, *commands, "sudo systemctl start etcd")
