"""The measured result of an experiment in the "What if?" sandbox, and the sentences that describe it."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from pghalab.play.observation import Observation, Protection
from pghalab.play.questions import Figure
from pghalab.play.settings import Settings
from pghalab.play.shop import WriteGap, WriterMeasurement
from pghalab.text import format_count, join_words

NO_LEADER: Final = "no leader"
KEY_WAIT: Final = "waiting for the key"
_WARNINGS: Final[dict[Protection | None, tuple[str, str]]] = {
    "none": ("one copy", "No replica is streaming, so new orders have only one copy."),
    "asynchronous": ("no standby", "No replica is synchronous, so orders are confirmed with only one copy."),
    "unknown": ("copies unknown", "No replica is known to be streaming, so new orders may have only one copy."),
}
"""The label and the warning for each level of replication that is weaker than it should be."""


@dataclass(frozen=True, slots=True)
class KeyChange:
    """A change of the leader key's holder. `holder` is empty if the key is free, and None without etcd's quorum."""

    at: float
    holder: str | None
    is_move: bool = False
    """The holder has not changed: the user has injected a failure on it while it was still renewing the key."""


@dataclass(frozen=True, slots=True)
class ExperimentResult:
    """The outage, the lost orders and the final state of the cluster after the failures of an experiment."""

    settings: Settings
    has_failed_over: bool
    had_failed_over: bool
    """A failover was complete before the last failure."""
    survivor: str
    """The server on which the orders were counted; empty if there is none."""
    observation: Observation
    measurement: WriterMeasurement
    phases: Mapping[str, float]
    """The seconds of the outage, by the state of the leader key."""
    earlier_outage: float
    """The seconds of the outages that had ended before the last failure."""
    was_delayed_by_failsafe: bool
    """The new leader had to delay taking the free key, because it had accepted the old leader's failsafe call."""
    has_etcd_elected: bool
    lesson: int

    @property
    def outage(self) -> float:
        """The seconds without a confirmed order."""
        return sum(self.phases.values())

    @property
    def is_down(self) -> bool:
        """Whether the outage has not ended."""
        return any(not gap.new_server for gap in self.measurement.gaps)

    @property
    def is_split(self) -> bool:
        """Whether several servers accept writes."""
        return len(self.observation.writable) > 1


def split_outage(
    gaps: Sequence[WriteGap], changes: Sequence[KeyChange], *, has_stuck_primary: bool
) -> dict[str, float]:
    """Split the outage into phases by the state of the leader key, and return the seconds of each.

    `gaps` are the times without a confirmed order. The phases are in the order in which they first occurred.
    """
    phases: dict[str, float] = defaultdict(float)
    for gap in gaps:
        for change, following in pairwise([*changes, KeyChange(math.inf, None)]):
            seconds = min(gap.end, following.at) - max(gap.begin, change.at)
            if seconds <= 0:
                continue
            if has_stuck_primary and not gap.new_server and change is changes[-1]:
                phases["two primaries"] += seconds
            else:
                phases[_name_phase(gap, change, following)] += seconds
    return dict(phases)


def _name_phase(gap: WriteGap, change: KeyChange, following: KeyChange) -> str:
    if change.holder is None:
        return "no quorum"
    if not change.holder:
        return NO_LEADER
    if following.at < gap.end and not following.is_move:
        return KEY_WAIT
    if change.at > gap.begin and not change.is_move:
        return "takeover"
    return f"waiting for {change.holder}"


def format_seconds(seconds: float) -> str:
    """Return `18 s`, or `0.4 s` below one second."""
    return f"{seconds:.0f} s" if seconds >= 1 else f"{seconds:.1f} s"


def describe_leader(result: ExperimentResult) -> str:
    """Return a sentence about the servers that accept writes."""
    observation = result.observation
    if result.is_split:
        return f"Split brain: {join_words(observation.writable)} accept writes."
    if observation.stuck:
        return f"Split brain: {observation.leader} leads, but orders sent to {join_words(observation.stuck)} hang."
    # Only failsafe mode keeps the replicas from taking a free key at any moment.
    if result.survivor and (observation.leader or result.settings.failsafe):
        if result.has_failed_over:
            return f"{result.survivor} took over."
        return "No further failover." if result.had_failed_over else "No failover."
    if observation.writable:
        return f"{observation.writable[0]} accepts writes without the leader key."
    if not result.is_down:
        return "The leader is unknown."
    if observation.leader == "" and not result.has_failed_over:
        return "No server took over."
    return "No server accepts writes."


def describe_cost(result: ExperimentResult) -> str:
    """Return a sentence with the outage and the lost orders."""
    if result.is_down:
        outage = f"The shop is still down after {format_seconds(result.outage)}"
    elif result.phases:
        outage = f"The shop was down for {format_seconds(result.outage)}"
    elif result.earlier_outage:
        outage = "The shop had no further outage"
    else:
        outage = "The shop had no outage"
    lost = result.measurement.lost
    if lost is None:
        return f"{outage}, and its loss is not known yet."
    orders = format_count(lost, "order") if lost else "no orders"
    if result.is_split and lost:
        return f"{outage}, but the leader lacks {orders} so far."
    if result.is_down:
        return f"{outage}, and has lost {orders} so far."
    return f"{outage}, and lost {orders}."


def describe_protection(result: ExperimentResult) -> str:
    """Return a warning if new orders have fewer copies than they should, as without a streaming replica; else empty."""
    if not result.observation.lacks_protection(result.settings):
        return ""
    _, sentence = _WARNINGS[result.observation.protection]
    return sentence


def describe_earlier_outage(result: ExperimentResult) -> str:
    """Return a sentence about the downtime that ended before the experiment's last failure; empty if there was none.

    `describe_cost` leaves that time out.
    """
    if not result.earlier_outage:
        return ""
    text = f"Before the last failure, it was down for {format_seconds(result.earlier_outage)}."
    return f"{text} The loss is the total." if result.measurement.lost else text


def explain_delays(result: ExperimentResult) -> list[str]:
    """Return a sentence for each part of the outage that is longer than the settings suggest."""
    sentences = []
    if round(result.phases.get(KEY_WAIT, 0)) > result.settings.ttl:
        if result.has_etcd_elected:
            sentences.append("etcd elected a leader of its own, which started the key's ttl again.")
        else:
            sentences.append("The ttl counts from the key's last renewal, not from the last order.")
    if result.was_delayed_by_failsafe and result.has_failed_over and NO_LEADER in result.phases:
        sentences.append(f"{result.survivor} had to wait for one ttl after the old leader's last failsafe call.")
    return sentences


def summarize(result: ExperimentResult) -> str:
    """Return the result in a few words, for a comparison."""
    if result.is_down:
        parts = ["stays down"]
    elif result.phases:
        parts = [f"down {format_seconds(result.outage)}"]
    else:
        parts = ["no outage"]
    if result.is_split or result.observation.stuck:
        parts.append("split brain")
    elif result.measurement.lost is not None:
        parts.append(f"{result.measurement.lost} lost")
    if result.observation.lacks_protection(result.settings):
        label, _ = _WARNINGS[result.observation.protection]
        parts.append(label)
    return ", ".join(parts)


def describe_guess(figure: Figure, guess: int) -> str:
    """Return a sentence with the user's prediction for the outage, the lost orders or a number of servers.

    Example: `You guessed 5 s.`
    """
    if figure == "outage":
        return f"You guessed {guess} s."
    return f"You guessed {format_count(guess, 'order' if figure == 'lost' else 'server')}."
