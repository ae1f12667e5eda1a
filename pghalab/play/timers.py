"""The timers of etcd, Patroni and PostgreSQL that can still change a result in the "What if?" sandbox.

A result is measured only after the timers have run out. Each timer is an upper limit, and is dropped as soon as the
cluster's state shows that the awaited event has happened. Source: ha.py of Patroni 4.1.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from pghalab.lab.settings import DATA_NODES
from pghalab.play.observation import Observation
from pghalab.play.settings import Settings
from pghalab.text import join_words

STEADY_SECONDS = 6.0
"""Two polls of the monitor. A state that has lasted so long is not left over from before a move."""
DECISION_SECONDS = 20.0
"""Patroni reacts to a change within `loop_wait + retry_timeout`."""
EXPIRY_MARGIN_SECONDS = 10.0
"""A key can outlast its `ttl`, because a new leader of etcd starts all leases again."""
WAL_SENDER_SECONDS = 60.0
"""PostgreSQL's `wal_sender_timeout`. For so long, a silent replica holds up commits and a shutdown."""
MAX_SILENT_REPLICA_SECONDS = 2 * WAL_SENDER_SECONDS + STEADY_SECONDS
"""That timeout counts from the last message of a replica, which can keep sending until its own timeout."""
MAX_TASK_SECONDS = WAL_SENDER_SECONDS + 2 * DECISION_SECONDS
"""Enough for a slow shutdown, a start and a decision. A longer task is blocked, such as a start without etcd."""


@dataclass(frozen=True, slots=True)
class Timer:
    """A timeout or an action in the cluster that the sandbox waits for, and the time by which it ends at the latest."""

    subject: str
    """The text that follows `Waiting for` on the screen."""
    ends_at: float


def list_task_timers(state: Observation, settings: Settings, broken: Collection[str], since: float) -> Iterator[Timer]:
    """Yield a timer for each action that a running Patroni has yet to finish, such as a demotion.

    `broken` are the nodes with a failure, and `since` is when the cluster entered this state.
    """
    ends_at = since + MAX_TASK_SECONDS
    is_kept_by_failsafe = settings.failsafe and not state.leader and len(state.managed) == DATA_NODES
    if state.deposed and not is_kept_by_failsafe:
        yield Timer(f"{join_words(state.deposed)} to step down", ends_at)
    if state.candidates and not state.deposed:
        yield Timer(f"{join_words(state.candidates, 'or')} to take the free key", ends_at)
    if not state.is_taking_orders:
        if state.leader in state.managed and state.leader not in state.writable:
            yield Timer(f"{state.leader} to accept writes", ends_at)
        if state.restarting:
            yield Timer(f"PostgreSQL to start on {join_words(state.restarting)}", ends_at)
    elif state.leader and state.leader not in broken and state.lacks_protection(settings):
        spare = [name for name in state.managed if name != state.leader and name not in broken]
        if spare:
            goal = "become synchronous" if state.replicas else f"follow {state.leader}"
            yield Timer(f"{join_words(spare, 'or')} to {goal}", ends_at)


def list_invisible_timers(
    state: Observation, settings: Settings, moved_at: float, demoted_at: float
) -> Iterator[Timer]:
    """Yield the timers that the cluster's state does not show while they run, such as `wal_sender_timeout`.

    `moved_at` is the time of the user's last move, and `demoted_at` is when a server last ceased to be a primary.
    """
    if settings.failsafe and state.leader == "":
        # A replica that has accepted a call leaves the key alone for a `ttl`, even if the caller has stepped down.
        called_at = max(moved_at, demoted_at)
        yield Timer("the ttl of the last failsafe call", called_at + settings.ttl + DECISION_SECONDS)
    is_shop_elsewhere = state.stuck and state.replicas
    may_await_standby = settings.synchronous and state.writable and not state.is_taking_orders and not is_shop_elsewhere
    if may_await_standby or state.protection == "unknown":
        yield Timer("the primary to drop a silent replica", moved_at + MAX_SILENT_REPLICA_SECONDS)
    yield Timer("any key that is not renewed to expire", moved_at + settings.ttl + EXPIRY_MARGIN_SECONDS)
    if settings.synchronous and state.leader:
        # It drops a standby in the cycle after that member's key has expired.
        yield Timer("the leader to check its synchronous standby", moved_at + settings.ttl + DECISION_SECONDS)
