"""Decide on which node of a stopped cluster Patroni may start first, so that no committed rows are lost."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from pghalab.cluster.data_dirs import PATRONI_MARKER
from pghalab.cluster.tables import format_lsn
from pghalab.image.node_programs.paths import PG_BIN_LINK, PGDATA
from pghalab.lab.types import LabError, Node

if TYPE_CHECKING:
    from pghalab.course.checks.probe import ClusterProbe

Data = Literal["primary", "replica", "empty", "unknown"]
"""The content of a node's data directory: a server that accepted writes last, one that only replicated, nothing, or
unknown because it could not be read."""


@dataclass(frozen=True, slots=True)
class MemberData:
    """The state of the data on one node."""

    name: str
    data: Data
    timeline: int = 0
    position: int = 0
    """The WAL position up to which the data is complete, in bytes. After a crash, there may be more."""
    system_id: str = ""
    """The system identifier of the data's cluster."""
    shut_down: bool = False
    """A primary that was shut down cleanly, so `position` is the end of its WAL."""
    patroni_runs: bool = False
    """Whether Patroni is running."""
    reason: str = ""
    """Why the data is unknown, with the node's name: `pgha3 is unreachable`."""


@dataclass(frozen=True, slots=True)
class StartContext:
    """The state of the cluster before a Patroni is started."""

    members: tuple[MemberData, ...]
    leader: str = ""
    """The member that holds the leader key and reports that it accepts writes."""
    etcd_answers: bool = True
    """Whether etcd answered."""
    initialize: str = ""
    """The cluster's system identifier in etcd; empty before it was created, or if etcd did not answer."""


@dataclass(frozen=True, slots=True)
class StartDecision:
    """Whether a Patroni may start, and if not, why."""

    verdict: Literal["start", "first", "wait", "refuse"]
    """`start`: it may start. `first`: the node `first` must start before it. `wait`: that node is running, but not the
    leader yet. `refuse`: the last leader is unknown."""
    first: str = ""
    reason: str = ""
    unreachable: tuple[str, ...] = ()
    """The unreachable nodes, if they are the reason for `refuse`."""


START = StartDecision("start")


def decide_start_order(context: StartContext, node: str, without: Collection[str] = ()) -> StartDecision:
    """Decide whether Patroni may start on a node, based on the data of all members, running or not.

    Members in `without` are ignored if they are unreachable: the caller accepts the loss of rows that exist only there.
    """
    target = next(member for member in context.members if member.name == node)
    if context.leader:
        return START
    unknown = [member for member in context.members if member.data == "unknown"]
    if target in unknown:
        return _refuse_unknown([target])
    unknown = [member for member in unknown if member.name not in without]
    with_data = [member for member in context.members if member.data in ("primary", "replica")]
    if context.initialize:
        # Ignore data of other clusters: this one cannot lose it, and Patroni refuses to start on it.
        with_data = [member for member in with_data if member.system_id == context.initialize]
    elif len({member.system_id for member in with_data}) > 1:
        return _refuse_two_clusters(with_data)
    if not with_data:
        # If etcd answers, there is nothing to lose: either its `initialize` key makes members without data wait, or the
        # cluster was never created. If etcd does not answer, the unreachable nodes may have data.
        return START if context.etcd_answers or not unknown else _refuse_unknown(unknown)
    newest = max(member.timeline for member in with_data)
    leaders = [member for member in with_data if member.data == "primary" and member.timeline == newest]
    if len(leaders) > 1:
        return _refuse_two_leaders(leaders)
    last = leaders[0] if leaders else max(with_data, key=lambda member: (member.timeline, member.position))
    # The history in etcd is no proof: a new leader accepts writes one loop before it records its promotion there.
    if unknown:
        return _refuse_unknown(unknown)
    if target == last or (target in with_data and _has_all_data(target, last)):
        return START
    return _require_other_first(target, last)


def _has_all_data(member: MemberData, last: MemberData) -> bool:
    """Return whether a member has all WAL of `last`, the last leader or else the replica with the newest data."""
    if member.timeline != last.timeline or member.position < last.position:
        return False
    # If the leader crashed or is still running, the end of its WAL is unknown.
    return last.shut_down or last.data == "replica"


def _require_other_first(target: MemberData, last: MemberData) -> StartDecision:
    if last.patroni_runs:
        reason = f"{last.name} was the last leader. Patroni is running there, but is not the leader yet."
        return StartDecision("wait", last.name, reason)
    if target.data == "empty":
        data = f"{target.name} has no data yet"
        risk = f"If {target.name} started first, it would have nothing to copy and could create a new cluster."
    else:
        data = f"the data on {target.name} {_describe_position(target)}"
        risk = f"If {target.name} started first, it would become the leader with older data, and you would lose rows."
    role = "was the last leader" if last.data == "primary" else "has the newest data"
    return StartDecision("first", last.name, f"{last.name} {role}: its data {_describe_position(last)}, {data}. {risk}")


def _describe_position(member: MemberData) -> str:
    return f"is on timeline {member.timeline} at {format_lsn(member.position)}"


def _refuse_unknown(members: Sequence[MemberData]) -> StartDecision:
    reasons = "; ".join(member.reason or f"{member.name} is unreachable" for member in members)
    names = tuple(member.name for member in members)
    return StartDecision("refuse", reason=f"Cannot determine the last leader: {reasons}.", unreachable=names)


def _refuse_two_clusters(members: Sequence[MemberData]) -> StartDecision:
    systems = ", ".join(f"{member.name} ({member.system_id})" for member in members)
    fix = f"Open a shell on the node whose data you do not need, and remove {PGDATA}."
    return StartDecision("refuse", reason=f"The nodes have data of different clusters: {systems}. {fix}")


def _refuse_two_leaders(members: Sequence[MemberData]) -> StartDecision:
    leaders = " and ".join(f"{member.name} ({format_lsn(member.position)})" for member in members)
    fix = "Open a shell on the node whose rows you want to keep, and start Patroni there. The other is copied from it."
    return StartDecision("refuse", reason=f"{leaders} were both leaders on timeline {members[0].timeline}. {fix}")


def parse_lsn(text: str) -> int:
    """Return the WAL position in bytes from PostgreSQL's notation, or 0 if the text is not one."""
    high, _, low = text.strip().partition("/")
    try:
        return (int(high, 16) << 32) + int(low, 16)
    except ValueError:
        return 0


_READ_DATA = f"""d={PGDATA}
[ -s "$d/global/pg_control" ] || exit 3
LC_ALL=C {PG_BIN_LINK}/pg_controldata -D "$d" || exit 4
for f in standby.signal recovery.signal backup_label; do [ -e "$d/$f" ] && echo "follows: $f"; done
[ -e "$d/{PATRONI_MARKER}" ] && echo "patroni: yes"; true"""
_WRITABLE_STATES = ("in production", "shut down", "shutting down", "in crash recovery")
"""Cluster states of a server that accepted writes (PostgreSQL's src/bin/pg_controldata/pg_controldata.c: dbState)."""
_SERVER_QUERY = """select system_identifier::text, pg_is_in_recovery(),
 case when pg_is_in_recovery() then greatest(c.timeline_id, r.min_recovery_end_timeline,
  (select received_tli from pg_stat_wal_receiver))
 else ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int end,
 (case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
 else pg_current_wal_flush_lsn() end - '0/0'::pg_lsn)::bigint
from pg_control_system(), pg_control_checkpoint() c, pg_control_recovery() r"""


@dataclass(frozen=True, slots=True)
class _NodeData:
    """A node's data, whether Patroni has ever managed it, and whether the server accepts writes."""

    member: MemberData
    managed: bool = True
    writes: bool = False


async def read_start_context(probe: ClusterProbe) -> StartContext:
    """Query the nodes and etcd for all that `decide_start_order` needs."""
    nodes = probe.data_nodes()
    nodes_data, keys = await asyncio.gather(
        asyncio.gather(*(_read_member(probe, node) for node in nodes)), _fetch_keys(probe)
    )
    values = keys or {}
    initialize = values.get("initialize", "")
    writers = {node_data.member.name for node_data in nodes_data if node_data.writes}
    leader = values.get("leader", "")
    return StartContext(
        tuple(_ignore_unmanaged_data(node_data, initialize) for node_data in nodes_data),
        leader if leader in writers else "",
        keys is not None,
        initialize,
    )


def _ignore_unmanaged_data(node_data: _NodeData, initialize: str) -> MemberData:
    """Treat data that Patroni never managed as empty, unless it has the cluster's system identifier."""
    member = node_data.member
    if member.data in ("primary", "replica") and not node_data.managed and member.system_id != initialize:
        return MemberData(member.name, "empty", patroni_runs=member.patroni_runs)
    return member


async def _fetch_keys(probe: ClusterProbe) -> Mapping[str, str] | None:
    try:
        return await probe.dcs()
    except LabError:
        return None


async def _read_member(probe: ClusterProbe, node: Node) -> _NodeData:
    try:
        running = {process.name for process in await probe.processes(node)}
        patroni_runs = "patroni" in running
        status, text = await probe.command(node, _READ_DATA)
        if "postgres" in running:
            try:
                return await _query_server(probe, node, patroni_runs=patroni_runs, managed=_is_managed(text))
            except LabError:
                pass  # The server is starting or stopping: use its control file.
    except LabError as error:
        reason = error.what if node.name in error.what else f"{node.name}: {error.what}"
        return _NodeData(MemberData(node.name, "unknown", reason=reason))
    if status == 3:
        return _NodeData(MemberData(node.name, "empty", patroni_runs=patroni_runs))
    if status:
        return _NodeData(MemberData(node.name, "unknown", reason=f"pg_controldata cannot read {PGDATA} on {node.name}"))
    return _NodeData(read_control_data(node.name, text, patroni_runs=patroni_runs), _is_managed(text))


def _is_managed(text: str) -> bool:
    return "patroni: yes" in text


async def _query_server(probe: ClusterProbe, node: Node, *, patroni_runs: bool, managed: bool) -> _NodeData:
    ((system, in_recovery, timeline, position),) = await probe.query(node, _SERVER_QUERY)
    data: Data = "replica" if in_recovery else "primary"
    member = MemberData(node.name, data, int(timeline or 0), int(position or 0), str(system), patroni_runs=patroni_runs)
    return _NodeData(member, managed, not in_recovery)


def read_control_data(name: str, text: str, *, patroni_runs: bool = False) -> MemberData:
    """Return the state of a stopped server's data from the output of `_READ_DATA`."""
    values = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
    values = {key.strip(): value.strip() for key, value in values.items()}

    def number(key: str) -> int:
        value = values.get(key, "")
        return int(value) if value.isdigit() else 0

    state = values.get("Database cluster state", "")
    # A copy of a leader has the leader's state until its first start.
    was_primary = state in _WRITABLE_STATES and "follows" not in values
    checkpoint = parse_lsn(values.get("Latest checkpoint location", ""))
    recovery_end = parse_lsn(values.get("Minimum recovery ending location", ""))
    return MemberData(
        name,
        data="primary" if was_primary else "replica",
        timeline=max(number("Latest checkpoint's TimeLineID"), number("Min recovery ending loc's timeline")),
        position=max(checkpoint, recovery_end),
        system_id=values.get("Database system identifier", ""),
        shut_down=was_primary and state == "shut down",
        patroni_runs=patroni_runs,
    )
