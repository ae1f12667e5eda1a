"""The meaning of Patroni's messages. Source: ha.py and postgresql/rewind.py of Patroni 4.1."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import Final


@dataclass(frozen=True, slots=True)
class Decision:
    """What a node has decided."""

    id: str
    """Stored in journals and recordings, so it must not change."""
    text: str
    """Continues the node's name. It is in the past tense, which also fits two names."""
    good: bool = True
    inferred: bool = False


_DECISIONS_BY_PATTERN: Final = {
    # The election
    r"promoted self to leader by acquiring": Decision(
        "promoting", "was first to take the free key, and began to promote."
    ),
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
    r"following new leader after trying and failing": Decision(
        "outrun", "tried to take the key, but another server was faster."
    ),
    r"Request failed to (\S+): GET": Decision("no-answer", "asked {0} for its state, and got no answer."),
    r"Wal position of (\S+) is ahead": Decision("behind", "found that {0} has more WAL."),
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
    r"demoting self because I do not have the lock|demoted self after trying and failing": Decision(
        "demoted-replaced", "found that another server has the key, so it stepped down."
    ),
    r"demoted self because failed to update leader lock": Decision(
        "demoted-no-key", "failed to renew the leader key, so it stepped down.", good=False
    ),
    r"(switchover|manual failover): demoting myself": Decision(
        "switchover", "stepped down, because a {0} was requested."
    ),
    r"(?:switchover|manual failover): to (\S+), i am": Decision("not-chosen", "left the key to {0}, as requested."),
    r"Leader key released": Decision("key-released", "gave up the leader key, so the replicas need not wait."),
    # A server returns
    r"starting primary after failure": Decision(
        "restarting-primary", "found PostgreSQL dead, kept the key, and started it again.", good=False
    ),
    r"starting as readonly because i had": Decision(
        "starting-read-only", "still held the key, and started PostgreSQL read-only."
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
    r"initialized a new cluster": Decision("initialized", "created the cluster, and became its first leader."),
    # Synchronous mode
    r"Enabled synchronous replication": Decision("sync-on", "turned synchronous mode on."),
    r"Disabled synchronous replication": Decision("sync-off", "turned synchronous mode off."),
    r"Synchronous standby status assigned to \['([^']+)'\]": Decision(
        "sync-assigned", "made {0} its synchronous standby, which may take over."
    ),
    r"Updating synchronous privilege temporarily from \['([^']+)'\] to \[\]": Decision(
        "sync-dropped", "dropped {0} as its synchronous standby.", good=False
    ),
}

_DETAILS: Final = (
    r"no action\.",
    r"Lock owner: ",
    r".* in progress$",
    r"updated leader lock during",
    r"Got response from",
    r"Demoting self \(",
    r"failed to update leader lock",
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
    r"KVCache\.run",
    r"get_cluster$",
    r"get_postgresql_status$",
    r"watchprefix failed",
    r"Error communicating with DCS",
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
"""Messages that are no decisions, and would bury them."""


def find_decision(message: str) -> Decision | None:
    """Return the meaning of a message; None if it is unknown, or only a detail."""
    for pattern, decision in _DECISIONS_BY_PATTERN.items():
        if match := re.match(pattern, message):
            return replace(decision, text=decision.text.format(*match.groups()))
    return None


def is_detail(message: str) -> bool:
    """Return whether a message is known, but not worth a line of the story."""
    return any(re.match(pattern, message) for pattern in _DETAILS)
