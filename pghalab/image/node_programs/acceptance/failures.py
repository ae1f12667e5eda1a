"""Cause the failures of the acceptance test, and measure what the cluster does.

Each test returns its evidence if the requirement is met, and otherwise raises Unmet or Unknown.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from ..ledger import Row
from ..paths import PGDATA
from ..power_off import StillOn, cut_power
from ..servers import answers, list_servers, read_nodes, read_patroni, wait_until
from ..writer import find_interruptions
from . import cluster, shop
from .cluster import PSQL_OPTIONS, Clock, query, run_on
from .logs import ServerLog, is_rewound
from .result import Unknown, Unmet
from .speed import METER

MAX_OUTAGE_SECONDS: Final = 45
MAX_REJOIN_SECONDS: Final = 60
MAX_RECOVERY_SECONDS: Final = 45
"""How long the cluster may take to be complete again before the next failure."""
MAX_STALL_SECONDS: Final = 10
"""A commit that takes this long counts as an outage. Shorter ones also happen on a busy machine."""
MARGIN_SECONDS: Final = 4
"""Added to Patroni's timers, so that it has acted when they are over."""
MAX_ERROR_SECONDS: Final = 6
"""How long the test waits for the error of a server that Patroni keeps starting again."""
_TOO_SLOW: Final = "but this machine is too busy for a verdict"

WITNESS: Final = "/pgdata/.witness"
"""A hard link to a file that never changes. pg_rewind leaves that file, but a new copy of the data replaces it."""
_UNCHANGED_FILE: Final = f"{PGDATA}/base/4/1259"
"""pg_class of the database template0."""
# The shop is cut off first, so that the replicas get its last order.
_DIVERGE: Final = f"""set -e
ln -f {_UNCHANGED_FILE} {WITNESS}
sudo iptables -I OUTPUT -p tcp --sport 5432 -d {{shop}} -j DROP
sleep 0.5
sudo iptables -I OUTPUT ! -o lo -p tcp --sport 5432 -j DROP
{{psql}} -c 'set synchronous_commit = local' -c "select pg_logical_emit_message(true, 'acceptance', '') - '0/0'"
"""
"""Commits a transaction that no replica receives, and prints its WAL position."""


@dataclass(frozen=True)
class Failover:
    """A power cut after which another server is confirming orders."""

    old_leader: str
    new_leader: str
    seconds: float
    lost_orders: int
    has_etcd: bool
    """Whether the old leader's node is a member of etcd."""
    unreplicated_position: int
    log: ServerLog
    """The old leader's log since the power cut."""

    @property
    def cost(self) -> str:
        orders = "order" if self.lost_orders == 1 else "orders"
        return f"{self.seconds:.0f} s, {self.lost_orders} {orders} lost"


def wait_for_cluster(clock: Clock, seconds: float = MAX_RECOVERY_SECONDS) -> str:
    """Return the leader once both replicas are streaming from it; raises Unknown."""

    def find_complete() -> str:
        leader = cluster.find_leader()
        return leader if leader and not cluster.list_missing_replicas(leader) else ""

    if leader := find_complete():
        return leader
    logs = cluster.in_parallel(ServerLog, list_servers())
    clock.wait_patiently(find_complete, seconds)
    leader = cluster.find_leader()
    if not leader:
        raise Unknown("not tested, because the cluster has no leader")
    if missing := cluster.list_missing_replicas(leader):
        server = missing[0]
        error = _quote_error(logs[server])
        reason = f"{server} is not streaming; {error}" if error else _describe_state(logs[server])
        raise Unknown(f"not tested, because {reason}")
    return leader


def _quote_error(log: ServerLog) -> str:
    """Return the error of a server that is not streaming, with its name; empty if it logs none."""
    error = ""

    def read_error() -> str:
        nonlocal error
        error = log.find_error(has_exited=not cluster.find_services(log.server).patroni.is_running)
        return error

    return f"{log.server}: “{error}”" if wait_until(read_error, MAX_ERROR_SECONDS) else ""


def _describe_state(log: ServerLog) -> str:
    """Return the observed state of a server that is not streaming."""
    server = log.server
    if not cluster.find_services(server).patroni.is_running:
        return f"Patroni is not running on {server}"
    status = read_patroni(server)
    if not status:
        return f"Patroni on {server} is not answering"
    subject = f"{server} is rewound, and" if is_rewound(log.read_lines()) else f"{server} is"
    match status.get("replication_state") or status.get("state"):
        case "running":
            return f"{subject} running, but not streaming"
        case "streaming":
            return f"{subject} still catching up"
        case "start failed":
            return f"{subject} failing to start"
        case state:
            return f"{subject} still {state}"


def choose_etcd_victims(members: list[cluster.EtcdMember], leader: str) -> list[str]:
    """Return etcd's leader and one more member, if possible the one beside Patroni's leader."""
    ordered = sorted(members, key=lambda member: (not member.is_leader, member.node != leader))
    return [member.node for member in ordered[:2]]


def stop_two_members(clock: Clock, leader: str) -> str:
    """Kill two members of etcd for longer than Patroni retries, and start them again."""
    members = cluster.list_etcd_members()
    if not any(member.is_leader for member in members):
        raise Unknown("not tested, because etcd has no leader")
    voters = cluster.count_etcd_voters(members[0])
    if len(members) < voters:
        raise Unknown(f"not tested, because only {len(members)} of etcd's {voters} members are working")
    if len(members) < 2:
        raise Unmet("etcd has only one member")
    is_failsafe = bool(cluster.read_config(leader).get("failsafe_mode"))
    seconds = cluster.read_timer(leader, "loop_wait", 10) + cluster.read_timer(leader, "retry_timeout", 10)
    seconds += MARGIN_SECONDS
    clock.require_time(seconds)
    victims = choose_etcd_victims(members, leader)
    first_order = _require_order(clock)
    try:
        cluster.in_parallel(lambda node: run_on(node, "pkill -KILL -x etcd"), victims)
        if not clock.wait_patiently(lambda: not any(answers(node, 2379) for node in victims), MARGIN_SECONDS):
            raise Unknown(f"etcd on {' or '.join(victims)} could not be stopped")
        clock.announce(f"etcd stops for {seconds} s on {victims[0]}, its leader, and on {victims[1]}.")
        stopped = time.time()
        clock.wait_until(lambda: _find_outage(first_order), seconds)
        _wait_for_order(clock, time.time(), MAX_STALL_SECONDS)
        if (outage := _find_outage(first_order)) is not None:
            left = f"{voters - 2} of {voters} members left"
            evidence = f"the shop stopped selling after {max(0, outage - stopped):.0f} s, with {left}"
            has_quorum = voters - 2 > voters // 2
            if METER.is_slow and (has_quorum or is_failsafe):
                raise Unknown(f"{evidence}, {_TOO_SLOW}")
            raise Unmet(evidence)
    finally:
        cluster.in_parallel(lambda node: cluster.revive(node, ["etcd"]), victims)
    if not clock.wait_patiently(lambda: len(cluster.list_etcd_members()) == len(members), MAX_RECOVERY_SECONDS):
        evidence = f"etcd did not return on {' or '.join(victims)}"
        if METER.is_slow and all(cluster.find_services(node).etcd.is_running for node in victims):
            raise Unknown(f"{evidence} in time, {_TOO_SLOW}")
        raise Unmet(f"{evidence}; `journalctl -u etcd` there shows why")
    return f"the shop kept selling for {seconds} s"


def _find_outage(first_order: Row) -> float | None:
    """Return when the shop stopped selling: an order has failed, or has waited for long. None if it never did."""
    orders = shop.read_orders(first_order.at)
    # An order that fails leaves a gap in the numbers.
    has_failure = orders[-1].number - orders[0].number >= len(orders)
    gaps = find_interruptions(orders, time.time())
    return next((gap.begin for gap in gaps if has_failure or gap.seconds >= MAX_STALL_SECONDS), None)


def _wait_for_order(clock: Clock, since: float, seconds: float) -> Row | None:
    """Return the first order that is confirmed after the time `since`; None if there is none within some seconds."""
    return shop.read_orders(since)[0] if clock.wait_until(lambda: shop.read_orders(since), seconds) else None


def _require_order(clock: Clock) -> Row:
    """Return the shop's next order; raises Unknown if none is confirmed."""
    since = time.time()
    if not clock.wait_patiently(lambda: shop.read_orders(since), MAX_RECOVERY_SECONDS):
        raise Unknown("not tested, because the shop is not selling")
    return shop.read_orders(since)[0]


def cut_leader_power(clock: Clock, leader: str) -> Failover:
    """Give the leader WAL that no replica has, cut its power, and wait for the shop's next order."""
    began = _require_order(clock).at
    has_etcd = leader in [member.node for member in cluster.list_etcd_members()]
    ttl = cluster.read_timer(leader, "ttl", 30)
    login = cluster.find_login(leader)
    logs = cluster.in_parallel(ServerLog, list_servers())
    # The outage is longest just after the leader has renewed its key. At another moment, a long ttl could pass by luck.
    renewed = read_patroni(leader).get("dcs_last_seen")
    clock.wait_until(lambda: read_patroni(leader).get("dcs_last_seen") != renewed, ttl)
    script = _DIVERGE.format(shop=read_nodes()[socket.gethostname()], psql=f"{login.psql_command} {PSQL_OPTIONS}")
    position = int(run_on(leader, script, login.password))
    cut_at = time.time()
    try:
        cut_power([leader], at_once=True, keep_ssh=True)
    except StillOn as error:
        raise Unknown(f"not tested, because {error}") from None
    clock.announce(f"{leader} loses its power, with WAL that no replica has.")
    order = _wait_for_failover(clock, cut_at, ttl, lambda: _explain_outage(leader, ttl, logs))
    clock.announce(f"{order.server} takes over. The shop is selling again.")
    lost = shop.count_lost_orders(order.server, began)
    return Failover(leader, order.server, order.at - cut_at, lost, has_etcd, position, logs[leader])


def _wait_for_failover(clock: Clock, cut_at: float, ttl: int, explain: Callable[[], str]) -> Row:
    """Return the first order after a power cut if it is in time; raises Unmet, or Unknown on a slow machine."""
    order = _wait_for_order(clock, cut_at, cut_at + MAX_OUTAGE_SECONDS - time.time())
    if order is not None and order.at <= cut_at + MAX_OUTAGE_SECONDS:
        return order
    if METER.is_slow and ttl < MAX_OUTAGE_SECONDS:
        # A late failover may be due to the machine. One that never comes is not.
        order = _wait_for_order(clock, cut_at, cut_at + METER.stretch(MAX_OUTAGE_SECONDS) - time.time())
        if order is not None:
            raise Unknown(f"selling again only after {order.at - cut_at:.0f} s, {_TOO_SLOW}")
    raise Unmet(f"no order within {MAX_OUTAGE_SECONDS} s; {explain()}")


def _explain_outage(old_leader: str, ttl: int, logs: Mapping[str, ServerLog]) -> str:
    """Return the first stage of the failover that is observed to be missing."""
    holder = cluster.read_leader_key()
    if holder is None:
        return "no member of etcd can read the leader key"
    if holder == old_leader:
        return f"the key of {old_leader} has not expired yet, and ttl is {ttl} s"
    if not holder:
        decisions = {server: log.find_decision() for server, log in logs.items() if server != old_leader}
        quotes = [f"{server}: “{decision}”" for server, decision in decisions.items() if decision]
        return "; ".join(["no server has taken the leader key", *quotes])
    try:
        shop.require_login(holder)
    except Unmet as refusal:
        return f"the new leader refuses the shop; {refusal}"
    return f"{holder} has the leader key by now, and ttl is {ttl} s"


def rejoin_old_leader(clock: Clock, failover: Failover) -> str:
    """Revive the old leader, and wait until it streams from the new one with the files that it had."""
    server = failover.old_leader
    replayed = int(query(failover.new_leader, "select pg_last_wal_replay_lsn() - '0/0'"))
    if replayed >= failover.unreplicated_position:
        raise Unknown(f"not tested, because {failover.new_leader} has received all WAL of {server}")
    position = int(query(failover.new_leader, "select pg_current_wal_lsn() - '0/0'"))
    began = clock.seconds
    cluster.revive(server, ["etcd", "patroni"] if failover.has_etcd else ["patroni"])
    clock.announce(f"{server} has power again, and has {MAX_REJOIN_SECONDS} s to rejoin.")

    def has_rejoined() -> bool:
        received = read_patroni(server).get("xlog", {}).get("received_location") or 0
        return received >= position and server not in cluster.list_missing_replicas(failover.new_leader)

    if not clock.wait_until(has_rejoined, MAX_REJOIN_SECONDS):
        error = _quote_error(failover.log)
        is_slow = METER.is_slow
        extra_seconds = 0 if error else METER.stretch(MAX_REJOIN_SECONDS) - MAX_REJOIN_SECONDS
        if not clock.wait_until(has_rejoined, extra_seconds):
            if error := error or _quote_error(failover.log):
                raise Unmet(error)
            state = f"{_describe_state(failover.log)} after {clock.seconds - began:.0f} s"
            if is_slow:
                raise Unknown(f"{state}, {_TOO_SLOW}")
            raise Unmet(state)
    if run_on(server, f"[ {_UNCHANGED_FILE} -ef {WITNESS} ] || echo replaced"):
        raise Unmet(f"{server} is streaming, but only after a new copy of all data")
    return f"{server}: rewound and streaming in {clock.seconds - began:.0f} s"
