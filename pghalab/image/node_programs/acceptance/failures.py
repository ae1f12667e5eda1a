"""Cause the failures of the acceptance test, and measure what the cluster does.

Each test returns its evidence if the requirement is met, and otherwise raises Unmet or Unknown.
"""

from __future__ import annotations

import socket
import time
from dataclasses import dataclass
from typing import Final

from ..ledger import Row
from ..paths import PGDATA
from ..power_off import StillOn, cut_power
from ..servers import answers, list_servers, read_nodes, read_password, read_patroni
from ..writer import find_interruptions
from . import cluster, logs, shop
from .cluster import PSQL, Clock, query, run_on
from .result import Unknown, Unmet

MAX_OUTAGE_SECONDS: Final = 45
MAX_REJOIN_SECONDS: Final = 60
MAX_RECOVERY_SECONDS: Final = 45
"""How long the cluster may take to be complete again before the next failure."""
MAX_STALL_SECONDS: Final = 10
"""A commit that takes this long counts as an outage. Shorter ones also happen on a busy machine."""
MARGIN_SECONDS: Final = 4
"""Added to Patroni's timers, so that it has acted when they are over."""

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
{PSQL} -c 'set synchronous_commit = local' -c "select pg_logical_emit_message(true, 'acceptance', '') - '0/0'"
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

    @property
    def cost(self) -> str:
        orders = "order" if self.lost_orders == 1 else "orders"
        return f"{self.seconds:.0f} s, {self.lost_orders} {orders} lost"


def wait_for_cluster(clock: Clock, seconds: float = MAX_RECOVERY_SECONDS) -> str:
    """Return the leader once both replicas are streaming from it; raises Unknown."""
    clock.wait_until(lambda: (leader := cluster.find_leader()) and not cluster.list_missing_replicas(leader), seconds)
    leader = cluster.find_leader()
    if not leader:
        raise Unknown("not tested, because the cluster has no leader")
    if missing := cluster.list_missing_replicas(leader):
        problem = "is not streaming" if read_patroni(missing[0]) else "has no running Patroni"
        raise Unknown(f"not tested, because {missing[0]} {problem}; {logs.quote_error(missing[0])}")
    return leader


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
    seconds = cluster.read_timer(leader, "loop_wait", 10) + cluster.read_timer(leader, "retry_timeout", 10)
    seconds += MARGIN_SECONDS
    clock.require_time(seconds)
    victims = choose_etcd_victims(members, leader)
    first_order = _wait_for_order(clock, time.time(), MAX_RECOVERY_SECONDS)
    if first_order is None:
        raise Unknown("not tested, because the shop is not selling")
    try:
        cluster.in_parallel(lambda node: run_on(node, "pkill -KILL -x etcd"), victims)
        if not clock.wait_until(lambda: not any(answers(node, 2379) for node in victims), MARGIN_SECONDS):
            raise Unknown(f"etcd on {' or '.join(victims)} could not be stopped")
        clock.announce(f"etcd stops for {seconds} s on {victims[0]}, its leader, and on {victims[1]}.")
        stopped = time.time()
        clock.wait_until(lambda: _find_outage(first_order), seconds)
        _wait_for_order(clock, time.time(), MAX_STALL_SECONDS)
        if (outage := _find_outage(first_order)) is not None:
            left = f"{voters - 2} of {voters} members left"
            raise Unmet(f"the shop stopped selling after {max(0, outage - stopped):.0f} s, with {left}")
    finally:
        cluster.in_parallel(lambda node: cluster.revive(node, ["etcd"]), victims)
    if not clock.wait_until(lambda: len(cluster.list_etcd_members()) == len(members), MAX_RECOVERY_SECONDS):
        raise Unmet(f"etcd did not return on {' or '.join(victims)}; `journalctl -u etcd` there shows why")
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


def cut_leader_power(clock: Clock, leader: str) -> Failover:
    """Give the leader WAL that no replica has, cut its power, and wait for the shop's next order."""
    began = time.time()
    if _wait_for_order(clock, began, MAX_RECOVERY_SECONDS) is None:
        raise Unknown("not tested, because the shop is not selling")
    has_etcd = leader in [member.node for member in cluster.list_etcd_members()]
    ttl = cluster.read_timer(leader, "ttl", 30)
    # The outage is longest just after the leader has renewed its key. At another moment, a long ttl could pass by luck.
    renewed = read_patroni(leader).get("dcs_last_seen")
    clock.wait_until(lambda: read_patroni(leader).get("dcs_last_seen") != renewed, ttl)
    script = _DIVERGE.format(shop=read_nodes()[socket.gethostname()])
    position = int(run_on(leader, script, read_password()))
    cut_at = time.time()
    try:
        cut_power([leader], at_once=True, keep_ssh=True)
    except StillOn as error:
        raise Unknown(f"not tested, because {error}") from None
    clock.announce(f"{leader} loses its power, with WAL that no replica has.")
    order = _wait_for_order(clock, cut_at, cut_at + MAX_OUTAGE_SECONDS - time.time())
    if order is None or order.at > cut_at + MAX_OUTAGE_SECONDS:
        raise Unmet(f"no order within {MAX_OUTAGE_SECONDS} s; {_explain_outage(leader, ttl)}")
    clock.announce(f"{order.server} takes over. The shop is selling again.")
    lost = shop.count_lost_orders(order.server, began)
    return Failover(leader, order.server, order.at - cut_at, lost, has_etcd, position)


def _explain_outage(old_leader: str, ttl: int) -> str:
    """Return the first stage of the failover that is observed to be missing."""
    holder = cluster.read_leader_key()
    if holder is None:
        return "no member of etcd can read the leader key"
    if holder == old_leader:
        return f"the key of {old_leader} has not expired yet, and ttl is {ttl} s"
    if not holder:
        survivors = [server for server in list_servers() if server != old_leader]
        return "; ".join(["no server has taken the leader key", *map(logs.quote_decision, survivors)])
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
    skipped_lines = logs.count_patroni_lines(server)
    began = clock.seconds
    cluster.revive(server, ["etcd", "patroni"] if failover.has_etcd else ["patroni"])
    clock.announce(f"{server} has power again, and has {MAX_REJOIN_SECONDS} s to rejoin.")

    def has_rejoined() -> bool:
        received = read_patroni(server).get("xlog", {}).get("received_location") or 0
        return received >= position and server not in cluster.list_missing_replicas(failover.new_leader)

    if not clock.wait_until(has_rejoined, MAX_REJOIN_SECONDS):
        raise Unmet(logs.quote_error(server, skipped_lines))
    if run_on(server, f"[ {_UNCHANGED_FILE} -ef {WITNESS} ] || echo replaced"):
        raise Unmet(f"{server} is streaming, but only after a new copy of all data")
    return f"{server}: rewound and streaming in {clock.seconds - began:.0f} s"
