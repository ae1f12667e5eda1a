"""Turn one node's Patroni log into events: one for each decision, without repetitions.

Reasons that Patroni does not log are inferred from the cluster's state. An ordinary cycle is a run of Patroni's HA loop
that ends with `no action`.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from pghalab.cluster.models import ClusterEvent, ClusterState
from pghalab.cluster.story.decisions import Decision, find_decision, is_routine_message
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.reasons import add_reason, explain_waiting
from pghalab.redact import Secrets
from pghalab.text import one_line, truncate

MAX_EVIDENCE_CHARACTERS: Final = 200
MAX_REPEAT_SECONDS: Final = 90.0
"""A message that recurs within this time is suppressed. Without etcd, one of Patroni's cycles can take a minute."""
MAX_UNKNOWN_MESSAGES: Final = 3
"""How many distinct unknown messages of one log level are quoted within `MAX_REPEAT_SECONDS`. Errors have no limit."""
_LEADS: Final = re.compile(r"no action\. I am \(\S+\), the (?:standby )?leader with the lock")
_FOLLOWS: Final = re.compile(r"no action\. I am \(\S+\), a secondary, and following a (?:standby )?leader \((\S+)\)")
_NUMBER: Final = re.compile(r"0x[0-9a-f]+|\b[0-9A-F]+/[0-9A-F]+\b|\b[0-9A-F]{24}\b|\b\d+")
"""Matches the variable parts that are ignored when messages are compared: addresses, LSNs, WAL files and counts.

The digit in a node's name is not matched, so messages about different nodes stay distinct.
"""
_PROMOTED: Final = Decision("promoted", "became the leader, on a new timeline.")
_UNKNOWN: Final = Decision("unknown", "logged:")
_ERROR: Final = Decision("unknown", "logged an error:", good=False)
_NOISY: Final = frozenset({"etcd-retry", "sync-blocked"})
"""The decisions that repeat between ordinary cycles."""
_OF_A_PRIMARY: Final = frozenset(
    {
        "demoted-no-etcd",
        "demoted-replaced",
        "demoted-no-key",
        "failsafe",
        "key-retaken",
        "paused-primary",
        "restarting-primary",
        "crash-recovery",
    }
)
"""The decisions which show that the node was a primary."""
_OF_A_REPLICA: Final = frozenset({"starting-replica", "starting-read-only", "declined", "outrun", "nofailover"})
_BEFORE_FOLLOWING: Final = frozenset({"starting-replica", "switchover"})
_WITHOUT_ETCD: Final = frozenset({"demoted-no-etcd", "no-etcd", "failsafe"})
_EXPLAINED_BY: Final = {
    "declined": {
        "behind",
        "lagging",
        "lower-priority",
        "no-watchdog",
        "old-timeline",
        "primary-alive",
        "not-chosen",
        "switchover",
        "not-synchronous",
    },
    "no-etcd": {"demoted-no-etcd"},
}
"""For each decision, the earlier decisions that already explain it. After one of those, it is not published."""


class Narrator:
    """Publishes the decisions of one node.

    Patroni logs `promoted self` before it tries, and again with each attempt. So that is the decision `promoting`, and
    `promoted` follows only when the node has proved to be a primary.
    """

    def __init__(self, secrets: Secrets, publish: Callable[[ClusterEvent], None]) -> None:
        self._secrets = secrets
        self._publish = publish
        self._decided_at: dict[Decision, float] = {}
        """When each decision was last logged, since the node's last ordinary cycle."""
        self._noise_at: dict[tuple[str, str], float] = {}
        """When each message that also repeats between ordinary cycles was last logged, by level and message."""
        self._promotion: LogLine | None = None
        """The start of a promotion that is not confirmed yet."""
        self._followed = ""
        """The leader that the node named in its last ordinary cycle."""

    @property
    def has_lost_etcd(self) -> bool:
        """Whether the node has given up on etcd, and has had no ordinary cycle since."""
        return any(decision.id in _WITHOUT_ETCD for decision in self._decided_at)

    def read(self, line: LogLine, cluster: ClusterState) -> None:
        """Publish the decision in a line, unless it is routine or a repetition."""
        message = self._secrets.redact(one_line(line.message)).strip()
        line = replace(line, message=truncate(message, MAX_EVIDENCE_CHARACTERS))
        message = line.message.removeprefix("PAUSE: ")
        if _LEADS.match(message):
            self._read_leading(line, cluster)
        elif match := _FOLLOWS.match(message):
            self._read_following(line, match[1], cluster)
        elif decision := find_decision(message):
            self._read_decision(line, add_reason(decision, line.node, cluster))
        elif message and line.level != "DEBUG" and not is_routine_message(message, is_error=line.is_error):
            self._report_noise(line, _ERROR if line.is_error else _UNKNOWN, _NUMBER.sub("", message))

    def confirm_promotion(self, at: float) -> None:
        """Record that the node was a primary at the time `at`. If a promotion had begun, publish `promoted`."""
        line = self._promotion
        if line is not None and at >= line.at:
            self._promotion = None
            self._decided_at.clear()
            self._report(replace(line, at=at), _PROMOTED)

    def _read_leading(self, line: LogLine, cluster: ClusterState) -> None:
        if self.has_lost_etcd:
            self._report(line, Decision("etcd-back", "reached etcd again, and renewed the leader key."))
        row = cluster.get_node(line.node)
        # Patroni also logs this while a promoted server is still replaying its WAL.
        if row is None or row.writes is not False:
            self.confirm_promotion(line.at)
        self._decided_at.clear()
        self._followed = line.node

    def _read_following(self, line: LogLine, leader: str, cluster: ClusterState) -> None:
        self._promotion = None
        if waiting := explain_waiting(leader, cluster):
            self._report_once(line, waiting)
            return
        has_returned = self.has_lost_etcd or any(decision.id in _BEFORE_FOLLOWING for decision in self._decided_at)
        if has_returned or self._followed not in ("", leader):
            self._report(line, Decision("following", f"began to follow {leader}."))
        self._decided_at.clear()
        self._followed = leader

    def _read_decision(self, line: LogLine, decision: Decision) -> None:
        if decision.id in _NOISY:
            self._report_noise(line, decision, decision.id)
            return
        if decision.id in ("promoting", "key-retaken") and self.has_lost_etcd:
            self._decided_at.clear()
            decision = replace(decision, text=f"reached etcd again. It {decision.text}")
        if decision.id == "promoting":
            self._promotion = line
        elif decision.id in _OF_A_PRIMARY and self._promotion is not None:
            # The node has failed right after its promotion, and may have returned much later.
            self.confirm_promotion(self._promotion.at)
        elif decision.id in _OF_A_REPLICA or decision.id == "promotion-cancelled":
            self._promotion = None
        if decision.id == "outrun" and decision.inferred:
            # It already names the winner, which the node follows.
            self._followed = ""
        if not any(earlier.id in _EXPLAINED_BY.get(decision.id, ()) for earlier in self._decided_at):
            self._report_once(line, decision)

    def _report_once(self, line: LogLine, decision: Decision) -> None:
        last = self._decided_at.get(decision)
        self._decided_at[decision] = line.at
        if last is None or line.at - last > MAX_REPEAT_SECONDS:
            self._report(line, decision)

    def _report_noise(self, line: LogLine, decision: Decision, message: str) -> None:
        self._noise_at = {key: at for key, at in self._noise_at.items() if line.at - at <= MAX_REPEAT_SECONDS}
        key = (line.level, message)
        quoted = sum(level == line.level for level, _ in self._noise_at)
        if key in self._noise_at:
            self._noise_at[key] = line.at
        elif decision != _UNKNOWN or quoted < MAX_UNKNOWN_MESSAGES:
            self._noise_at[key] = line.at
            self._report(line, decision)

    def _report(self, line: LogLine, decision: Decision) -> None:
        event = ClusterEvent(
            line.at,
            "decision",
            decision.text,
            decision.good,
            node=line.node,
            evidence=line.message,
            inferred=decision.inferred,
            decision=decision.id,
        )
        self._publish(event)
