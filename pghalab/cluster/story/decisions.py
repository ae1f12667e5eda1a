"""Translate Patroni's log messages into plain sentences about its decisions.

Source: ha.py and postgresql/rewind.py of Patroni 4.1.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import Final


@dataclass(frozen=True, slots=True)
class Decision:
    """A decision of a node's Patroni, such as to promote or to step down."""

    id: str
    """Stored in journals and recordings, so it must not change."""
    text: str
    """The rest of a sentence that begins with the node's name. It is in the past tense, which also fits several names.
    """
    good: bool = True
    inferred: bool = False


_DECISIONS_BY_PATTERN: Final = {
    # The election
    r"promoted self to leader by acquiring": Decision("promoting", "took the free key, and began to promote."),
    r"promoted self to leader because I had": Decision(
        "promoting", "still held the leader key, so it began to promote."
    ),
    r"promoted self to a standby leader": Decision("standby-leader", "became the standby leader, which is read-only."),
    r"acquired session lock as a leader": Decision(
        "key-retaken", "was still the primary, and took the leader key again."
    ),
    r"Promotion cancelled because the pre-promote": Decision(
        "promotion-cancelled", "did not promote, because its pre_promote script failed.", good=False
    ),
    r"cancelled promotion|lost leader before promote|PostgreSQL promote cancelled": Decision(
        "promotion-cancelled", "cancelled its promotion.", good=False
    ),
    # Patroni logs the same if etcd refuses the write, and no server wins.
    r"following new leader after trying and failing": Decision("outrun", "tried to take the key, but did not get it."),
    r"Request failed to (\S+): GET \S+ \('xlog'\)": Decision("no-answer", "asked {0}, which reported no WAL position."),
    r"Request failed to (\S+): GET": Decision("no-answer", "asked {0} for its state, and got no answer."),
    r"Wal position of (\S+) is ahead": Decision("behind", "found that {0} had more WAL."),
    r"(\S+) has equally tolerable WAL position": Decision(
        "lower-priority", "left the key to {0}, which has the same WAL and a higher priority."
    ),
    r"Watchdog device is not usable": Decision(
        "no-watchdog", "could not take over without its required watchdog.", good=False
    ),
    r"My timeline (\d+) is behind last known cluster timeline (\d+)": Decision(
        "old-timeline", "could not take the key: it is on timeline {0}, and the cluster on {1}.", good=False
    ),
    r"Ignoring the former leader being ahead": Decision(
        "ahead-ignored", "ignored the old leader's extra WAL in synchronous mode."
    ),
    r"My wal position exceeds maximum": Decision("lagging", "lagged too far behind to take over.", good=False),
    r"Primary \((\S+)\) is still alive": Decision("primary-alive", "did not take over: {0} is still a primary."),
    r"following a different leader because I am not allowed": Decision(
        "nofailover", "did not take over, because of the tag nofailover."
    ),
    r"following a different leader because i am not the healthiest": Decision(
        "declined", "did not try to take the key."
    ),
    # Without etcd
    r"Request to server \S+ failed|Failed to get list of machines": Decision(
        "etcd-retry", "got no answer from an etcd member."
    ),
    r"demot(?:ing|ed) self because DCS is not accessible": Decision(
        "demoted-no-etcd", "could not renew the leader key, so it stopped accepting writes.", good=False
    ),
    r"DCS is not accessible": Decision("no-etcd", "could not use etcd, and had to wait.", good=False),
    r"continue to run as a leader because failsafe": Decision(
        "failsafe", "lost etcd, but stayed the leader: all members still accept it."
    ),
    r"Request failed to (\S+): POST": Decision(
        "failsafe-failed", "got no answer from {0}, but failsafe mode needs all members.", good=False
    ),
    # The leader steps down
    r"demoted self after trying and failing": Decision("demoted-replaced", "did not get the key, so it stepped down."),
    r"demoting self because I do not have the lock": Decision(
        "demoted-replaced", "found that another server has the key, so it stepped down."
    ),
    r"demoted self because failed to update leader lock": Decision(
        "demoted-no-key", "failed to renew the leader key, so it stepped down.", good=False
    ),
    r"(switchover|manual failover): demoting myself": Decision(
        "switchover", "stepped down, because a {0} was requested."
    ),
    r"(?:switchover|manual failover): to (\S+), i am": Decision("not-chosen", "left the key to {0}, as requested."),
    r".*: no healthy members found, (.+) is not possible": Decision(
        "switchover-refused", "refused the {0}, because no candidate was healthy.", good=False
    ),
    r"Leader key released": Decision("key-released", "gave up the leader key, so the replicas need not wait."),
    # A server returns
    r"starting primary after failure": Decision(
        "restarting-primary", "found PostgreSQL dead, kept the key, and started it again.", good=False
    ),
    r"starting as readonly because i had": Decision(
        "starting-read-only", "still held the key, and started PostgreSQL read-only."
    ),
    r"failed to start postgres": Decision("start-failed", "could not start PostgreSQL.", good=False),
    r"removed leader key after trying and failing": Decision(
        "leader-start-failed", "could not start PostgreSQL, so it gave up the leader key.", good=False
    ),
    r"doing crash recovery in a single user mode": Decision(
        "crash-recovery", "began crash recovery, to make the data consistent."
    ),
    r"running pg_rewind from ([^\s=]+)$": Decision(
        "rewinding", "began to rewind: changes that {0} never got are dropped."
    ),
    r"Waiting for checkpoint on (\S+) before": Decision("rewind-waits", "had to wait for a checkpoint on {0} first."),
    r"Failed to rewind": Decision("rewind-failed", "could not rewind.", good=False),
    r"starting as a secondary": Decision("starting-replica", "started PostgreSQL as a replica."),
    r"trying to bootstrap from \w+ '(\S+)'": Decision("copying", "began to copy the database from {0}."),
    r"replica has been created using (\S+)": Decision("copied", "finished copying the database with {0}."),
    r"bootstrapped ": Decision("bootstrapped", "was ready to start its copy as a replica."),
    r"initialized a new cluster": Decision("initialized", "created the cluster, and became its first leader."),
    # Maintenance mode
    r"postgres is not running$": Decision(
        "paused-stopped", "left PostgreSQL stopped, because of maintenance mode.", good=False
    ),
    r"removed leader lock because postgres is not running": Decision(
        "paused-key-released", "gave up the leader key, because it had no running primary.", good=False
    ),
    r"continue to run as primary without lock": Decision(
        "paused-primary", "stayed a primary without the key, because of maintenance mode.", good=False
    ),
    # Synchronous mode
    r"No standbys available": Decision(
        "sync-blocked", "found no synchronous standby, so strict mode made commits wait.", good=False
    ),
    r"Waiting for primary to release us": Decision(
        "sync-leaving", "waited for the leader to release it as the synchronous standby."
    ),
    r"Enabled synchronous replication": Decision("sync-on", "turned synchronous mode on."),
    r"Disabled synchronous replication": Decision("sync-off", "turned synchronous mode off."),
    r"Synchronous standby status assigned to \['([^']+)'\]": Decision(
        "sync-assigned", "made {0} its synchronous standby, which may take over."
    ),
    r"Updating synchronous privilege temporarily from \['([^']+)'\] to \[\]": Decision(
        "sync-dropped", "dropped {0} as its synchronous standby.", good=False
    ),
}

_ROUTINE_PATTERNS: Final = (
    r"no action\.",
    r"Lock owner: ",
    r".* in progress$",
    r"updated leader lock during",
    r"Got response from",
    r"Demoting self \(",
    r"Could not take out TTL lock",
    r"Cleaning up failover key",
    r"received \w+ request",
    r"not healthy enough for leader race",
    r"Assigning synchronous standby status",
    r"Synchronous standby status assigned to \[\]",
    # Connections and their retries
    r"Selected new etcd server",
    r"Reconnection allowed",
    r"Retry",
    r"(?:establishing a new|closed) patroni",
    r"Loop time exceeded",
    r"Exception",
    r"Traceback",
    # The steps of a start and of a rewind
    r"No PostgreSQL configuration items changed",
    r"Using default value",
    r"I am the leader but not owner of the lease",
    r".* thread_pool_size = ",
    r"Changed \S+ from ",
    r"Reloading PostgreSQL configuration",
    r"Postgresql is not running",
    r"pg_controldata:",
    r"postmaster pid=",
    r"Local timeline=",
    r"primary_timeline=",
    r"primary: history=",
    r"running pg_rewind from \w+=",
    r"pg_rewind exit code=0",
    r"Trying to archive",
    r"std(?:out|err)=",
)
"""Patterns of routine messages. They are hidden, because they would bury the decisions."""
_CONNECTION_ERROR_PATTERNS: Final = (
    r"failed to update leader lock$",
    r"Error communicating with DCS$",
    r"get_cluster$",
    r"KVCache\.run EtcdConnectionFailed",
    r"watchprefix failed",
    r"get_postgresql_status$",
)
"""Patterns of errors after a lost connection to etcd or PostgreSQL.

They are hidden, because the next decision reports the loss if it lasts.
"""


def find_decision(message: str) -> Decision | None:
    """Return the decision that a log message reports; None if the message is unknown or routine."""
    for pattern, decision in _DECISIONS_BY_PATTERN.items():
        if match := re.match(pattern, message):
            return replace(decision, text=decision.text.format(*match.groups()))
    return None


def is_routine_message(message: str, *, is_error: bool) -> bool:
    """Return whether a log message is known noise, which the story omits. Errors have separate patterns."""
    patterns = _CONNECTION_ERROR_PATTERNS if is_error else _ROUTINE_PATTERNS
    return any(re.match(pattern, message) for pattern in patterns)
