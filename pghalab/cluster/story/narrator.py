"""Turn one node's log into events: each decision once, with the reasons that the cluster's state adds."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from pghalab.cluster.models import ClusterEvent, ClusterState
from pghalab.cluster.story.decisions import Decision, find_decision, is_detail
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.reasons import add_reason, explain_waiting
from pghalab.redact import Secrets
from pghalab.text import one_line, truncate

MAX_EVIDENCE_CHARACTERS: Final = 200
MAX_REPEAT_SECONDS: Final = 90.0
"""A message that returns within this time is a repetition. Without etcd, one of Patroni's cycles can take a minute."""
MAX_UNKNOWN_MESSAGES: Final = 3
"""The different unknown messages that are quoted in that time."""
_LEADS: Final = re.compile(r"no action\. I am \(\S+\), the (?:standby )?leader with the lock")
_FOLLOWS: Final = re.compile(r"no action\. I am \(\S+\), a secondary, and following a (?:standby )?leader \((\S+)\)")
_NUMBER: Final = re.compile(r"0x[0-9a-f]+|\d+")
_PROMOTED: Final = Decision("promoted", "became the leader, on a new timeline.")
_UNKNOWN: Final = Decision("unknown", "logged:")
_OF_A_PRIMARY: Final = frozenset(
    {
        "demoted-no-etcd",
        "demoted-replaced",
        "demoted-no-key",
        "failsafe",
        "key-retaken",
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
        "primary-alive",
        "not-chosen",
        "switchover",
        "not-synchronous",
    },
    "no-etcd": {"demoted-no-etcd"},
}
"""A decision adds nothing after one of these."""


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
        self._noise_at: dict[str, float] = {}
        """The same for messages that also repeat between ordinary cycles."""
        self._promotion: LogLine | None = None
        """The start of a promotion that is not confirmed yet."""
        self._followed = ""
        """The leader of the node's last ordinary cycle."""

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
            self._read_leading(line)
        elif match := _FOLLOWS.match(message):
            self._read_following(line, match[1], cluster)
        elif decision := find_decision(message):
            self._read_decision(line, add_reason(decision, line.node, cluster))
        elif message and line.level != "DEBUG" and not is_detail(message):
            self._report_noise(line, _UNKNOWN, _NUMBER.sub("", message))

    def confirm_promotion(self, at: float) -> None:
        """Note that the node was a primary at this time, which completes a promotion that had begun."""
        line = self._promotion
        if line is not None and at >= line.at:
            self._promotion = None
            self._decided_at.clear()
            self._report(replace(line, at=at), _PROMOTED)

    def _read_leading(self, line: LogLine) -> None:
        if self.has_lost_etcd:
            self._report(line, Decision("etcd-back", "reached etcd again, and renewed the leader key."))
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
        if decision.id == "etcd-retry":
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
        if decision.id == "outrun":
            # Its message already reports that the node follows the winner.
            self._followed = ""
        if not any(earlier.id in _EXPLAINED_BY.get(decision.id, ()) for earlier in self._decided_at):
            self._report_once(line, decision)

    def _report_once(self, line: LogLine, decision: Decision) -> None:
        last = self._decided_at.get(decision)
        self._decided_at[decision] = line.at
        if last is None or line.at - last > MAX_REPEAT_SECONDS:
            self._report(line, decision)

    def _report_noise(self, line: LogLine, decision: Decision, key: str) -> None:
        self._noise_at = {key: at for key, at in self._noise_at.items() if line.at - at <= MAX_REPEAT_SECONDS}
        if key in self._noise_at:
            self._noise_at[key] = line.at
        elif len(self._noise_at) < MAX_UNKNOWN_MESSAGES:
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
