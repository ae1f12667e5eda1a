"""Find the outages in the log events: the periods without a working leader, and the reason that Patroni logged."""

from typing import Dict, Iterator, List, Optional, Set, Tuple

from .clocks import Clocks
from .logs import CYCLE, Event, Log
from .messages import PATRONI, REASON_KINDS, VACANT_KINDS
from .times import has_time

MAX_STALE_SECONDS = 30
"""For so many seconds after a change, a node can still report the state before it."""
MAX_COPY_DELAY_SECONDS = 900
"""Logs are copied one after the other, so another log can begin or end this far outside that of the leader."""
START_TIMEOUT_SECONDS = 300
"""The default of `primary_start_timeout`: how long Patroni tries to start PostgreSQL before it releases the key."""
STORE_TROUBLE = ("tried", "unreachable", "electing", "store_error", "denied")
STOPS = ("ordered", "killed", "memory")
ALARMS = ("error", "stalled", "no_space", "shutdown", "booted")
"""Kinds of events that a working leader can log, too. They suggest an outage only if no heartbeat line follows."""
FAILED_REQUESTS = ("refused", "hanging", "silent", "no_status")


class Outage:
    """The time from a leader's failure to the next working leader, which can be the same node."""

    def __init__(self, old: str, first: Event, healthy: Optional[Event], after: float) -> None:
        self.old = old
        self.new = ""
        self.first = first
        """The first sign of the outage."""
        self.healthy = healthy
        """The old leader's last heartbeat line ("the leader with the lock")."""
        self.after = after
        """When the previous outage ended."""
        self.end: Optional[Event] = None
        self.reasons: List[Event] = []
        self.vacancy: Optional[Event] = None
        self.promotion_time = 0.0
        self.is_certain = first.kind not in (*STORE_TROUBLE, *STOPS, *ALARMS)
        self.is_old_guessed = False
        """Whether no line names the old leader, and `old` is the only member that did not answer."""

    @property
    def reason(self) -> Optional[Event]:
        """The log line that gives the most specific reason why the old leader stepped down."""
        vagueness = {"restart": 1, "restarting": 1, "crash": 2, "full": 2, "down": 2, "demoted": 3}
        early = [
            event
            for event in self.reasons
            if event.when - self.reasons[0].when < START_TIMEOUT_SECONDS + MAX_STALE_SECONDS
        ]
        # The start after a demotion is its consequence.
        if early and early[0].kind == "demoted":
            demotion = early[0]
            precise = (
                event
                for event in early
                if event.when - demotion.when < MAX_STALE_SECONDS and event.kind not in vagueness
            )
            return next(precise, demotion)
        return min(early, key=lambda event: vagueness.get(event.kind, 0), default=None)

    @property
    def start(self) -> Event:
        """The first line that shows the outage for certain."""
        lines = [event for event in (*self.reasons[:1], self.vacancy, self.end) if event]
        return min(lines, key=lambda event: event.when, default=self.first)

    @property
    def ended(self) -> float:
        """When the outage ended; infinity if the logs show no end."""
        return self.end.when if self.end else float("inf")

    def is_refuted_by(self, later: "Outage") -> bool:
        """Return whether this change rests on one heartbeat line, after which the key still had its old owner.

        That line was stale, or its clock was ahead.
        """
        has_one_line = self.first is self.end and self.first.kind == "leads" and not self.reasons
        return has_one_line and later.new == self.old and later.ended - self.ended < MAX_STALE_SECONDS

    @property
    def demotion_time(self) -> float:
        """The seconds for which the old leader logged its demotion, while the cluster had no leader."""
        times = [event.when for event in self.reasons if "demot" in event.text.lower() and event.when <= self.ended]
        return times[-1] - times[0] if times else 0


class _Tracker:
    """A state machine that follows the leader key through the events of all nodes, and collects the outages."""

    def __init__(self, logged: Set[str]) -> None:
        self.logged = logged
        self.outages: List[Outage] = []
        self.leader = ""
        self.current: Optional[Outage] = None
        self.healthy: Dict[str, Event] = {}
        self.deposed: Dict[str, Outage] = {}
        """For each former leader, the outage in which it lost the key. It may notice and log that much later."""
        self.ended_at = float("-inf")
        self.early_stop: Optional[Event] = None
        """A line about a stopped PostgreSQL at the start of a log excerpt, before any line names the leader."""
        self.alarms: Dict[str, Event] = {}
        """Each node's first event of a kind in `STOPS` or `ALARMS` since its last heartbeat line."""
        self.unreachable_at = float("-inf")
        """When a replica last failed to reach the DCS, if the leader's log is missing."""
        self.owners_by_node: Dict[str, str] = {}
        """The owner of the key that each node has named last; empty if it found none."""

    def add(self, event: Event) -> None:
        if not self._is_stale(event):
            self._apply(event)
        if event.kind in ("leads", "promoted", "returned"):
            self.owners_by_node[event.node] = event.node
        elif event.kind in VACANT_KINDS:
            self.owners_by_node[event.node] = ""
        elif event.kind in ("owner", "follows") and event.detail == self.leader:
            self.owners_by_node[event.node] = event.detail

    def _is_stale(self, event: Event) -> bool:
        """Return whether a line is from a node that still knows only a former owner of the key.

        Patroni reads the owner from its cache, so a node that is cut off names the same one until it is back.
        """
        if event.kind in STORE_TROUBLE and event.node != self.leader:
            # Its errors belong to the outage of that owner, and say nothing about the next leader.
            return self.owners_by_node.get(event.node, "") not in ("", self.leader)
        owner = event.detail
        if event.kind not in ("owner", "follows") or not owner or not self.leader:
            return False
        if owner == self.leader and not (self.current and self.current.vacancy):
            return False
        if event.node in self.owners_by_node:
            return self.owners_by_node[event.node] == owner
        # An excerpt can begin with stale lines. If that owner really is the leader, its own log shows it.
        return owner in self.logged

    def _apply(self, event: Event) -> None:
        kind = event.kind
        current = self.current
        if kind in (*STOPS, *ALARMS):
            self.alarms.setdefault(event.node, event)
        elif kind in ("leads", "follows", "promoted", "returned"):
            self.alarms.pop(event.node, None)
        if kind in REASON_KINDS:
            self._step_down(event)
        elif kind in ("down", "crash", "full"):
            if event.node == self.leader or (not self.leader and kind != "down"):
                self._step_down(event)
            elif not self.leader:
                self.early_stop = event
        elif kind in ("promoted", "returned", "promoting"):
            self._promote(event)
        elif kind in ("leads", "follows", "owner"):
            self._see_owner(event, event.node if kind == "leads" else event.detail)
        elif kind == "ready" and current and current.old == event.node and event.node not in self.logged:
            self._close(current, event, event.node)
        elif kind in VACANT_KINDS and (
            event.when - self.ended_at > MAX_STALE_SECONDS or (current and current.is_certain)
        ):
            outage = self.open(self.leader, event)
            outage.vacancy = outage.vacancy or event
            outage.is_certain = True
        elif kind in STOPS and event.node == self.leader:
            # Not certain, because a paused Patroni leaves PostgreSQL running.
            self.open(self.leader, event)
        elif kind == "bootstrap" and current and not current.old:
            self._discard(current)
        elif (
            kind in STORE_TROUBLE
            and event.program == PATRONI
            and (event.node == self.leader or self.leader not in self.logged)
        ):
            self.open(self.leader, event)
            if kind == "unreachable" and self.leader not in self.logged:
                self.unreachable_at = event.when

    def open(self, old: str, event: Event) -> Outage:
        if self.current is None:
            healthy = self.healthy.get(old)
            if healthy and healthy.when < self.ended_at:
                healthy = None
            self.current = Outage(old, event, healthy, self.ended_at)
            self.outages.append(self.current)
        return self.current

    def _discard(self, outage: Outage) -> None:
        self.outages.remove(outage)
        self.current = None

    def _close(self, outage: Outage, event: Event, new: str) -> None:
        outage.end = event
        outage.new = new
        outage.is_certain = True
        if len(self.outages) > 1 and event.kind != "promoted" and self.outages[-2].is_refuted_by(outage):
            del self.outages[-2]
        if outage.old != new:
            self.deposed[outage.old] = outage
        self.deposed.pop(new, None)
        self.current = None
        self.leader = new
        self.ended_at = event.when

    def _step_down(self, event: Event) -> None:
        node = event.node
        outage = self.deposed.get(node)
        if outage is None and self.leader not in ("", node):
            # Only a former leader writes such a line, so it is the old leader that an earlier outage lacks.
            outage = self.deposed.pop("", None)
            if outage is None:
                outage = Outage(node, self.alarms.get(node, event), healthy=None, after=self.ended_at)
            if outage.end is None:
                outage.end = event
                outage.new = self.leader
                outage.is_certain = True
                if self.current:
                    # The current outage stays the last one.
                    self.outages.insert(-1, outage)
                else:
                    self.outages.append(outage)
            self.deposed[node] = outage
        if outage is None:
            outage = self.open(node, event)
            self.leader = node
        outage.old = node
        outage.is_certain = True
        outage.reasons.append(event)

    def _promote(self, event: Event) -> None:
        last = self.outages[-1] if self.outages else None
        healthy = self.healthy.get(event.node)
        is_same = event.kind != "promoted" or event.when - self.ended_at < MAX_STALE_SECONDS
        # Another node can see the new owner first, and Patroni repeats the line during a slow promotion.
        if last and last.end and last.new == event.node and is_same and not (healthy and healthy.when >= last.end.when):
            if last.end.kind not in ("promoted", "returned") and event.kind != "promoting":
                last.end = event
            last.promotion_time = event.when - last.end.when
            return
        # The leader of a standby cluster keeps its key when that cluster is promoted.
        was_standby = healthy and "standby leader" in healthy.text and not (self.current and self.current.is_certain)
        if event.kind == "promoting" or (event.kind == "returned" and was_standby):
            return
        old = event.node if event.kind == "returned" and not self.leader else self.leader
        self._close(self.open(old, event), event, event.node)

    def _see_owner(self, event: Event, owner: str) -> None:
        current = self.current
        is_heartbeat = event.kind != "owner"
        if (
            owner in self.deposed
            and event.when - self.ended_at < MAX_STALE_SECONDS
            and self.deposed[owner] is self.outages[-1]
            # A node that has already named the new leader cannot be behind.
            and self.owners_by_node.get(event.node) != self.leader
        ):
            return
        if owner and owner != self.leader and (self.leader or (current and current.is_certain)):
            self._close(self.open(self.leader, event), event, owner)
        elif current and not current.is_certain:
            current.old = current.old or owner
            has_kept_key = current.first.kind in STOPS and event.when - current.first.when > START_TIMEOUT_SECONDS
            if self.unreachable_at >= current.first.when and owner not in self.logged:
                # A replica keeps naming the last leader that it knew, so only that leader's log can rule out an outage.
                if event.when - self.unreachable_at > MAX_STALE_SECONDS:
                    self.current = None
            elif current.first.kind in STOPS and event.when - current.first.when < 1:
                # Syslog drops the fraction of a second, so the last healthy line can seem to follow the stop.
                return
            elif is_heartbeat and (event.node == current.first.node or has_kept_key):
                self._discard(current)
        elif current and (event.kind == "leads" or (owner and owner not in self.logged and current.vacancy)):
            self._close(current, event, owner)
        stop = self.early_stop
        if not self.leader and stop and stop.node == owner and event.when - stop.when < MAX_STALE_SECONDS:
            self._step_down(stop)
        self.leader = owner or self.leader
        if event.kind == "leads":
            self.healthy[owner] = event


def find_outages(events: List[Event]) -> List[Outage]:
    """Return the outages in their order. One is uncertain if the leader's log is missing or ends too early."""
    tracker = _Tracker({event.node for event in events if event.program == PATRONI})
    for event in events:
        tracker.add(event)
    alarm = tracker.alarms.get(tracker.leader)
    if alarm and alarm.when - tracker.ended_at > MAX_STALE_SECONDS:
        tracker.open(tracker.leader, alarm)
    for outage in tracker.outages:
        if not outage.old:
            # Before it takes the key, a replica asks all members. If only one fails, that may be the leader.
            nearby = (event for event in events if abs(event.when - outage.start.when) < MAX_STALE_SECONDS)
            missing = {event.detail for event in nearby if event.kind in FAILED_REQUESTS} - {outage.new}
            outage.old = missing.pop() if len(missing) == 1 else ""
            outage.is_old_guessed = bool(outage.old)
    return tracker.outages


def find_gaps(logs: List[Log], events: List[Event], clocks: Clocks) -> Iterator[Tuple[Event, Event]]:
    """Yield the start and the end of each gap in which the leader's log lacks three or more heartbeat lines."""
    leader = next((event.node for event in reversed(events) if event.kind == "leads"), "")
    spans = sorted(sorted(clocks.place(stamp, leader) for stamp in span) for log in logs for span in log.healthy_spans)
    if not leader or not spans:
        return
    cycle = max(CYCLE, *(log.cycle for log in logs))
    first = next((event for event in events if event.program == PATRONI and has_time(event.when)), None)
    last = next(event for event in reversed(events) if (event.node, event.program) == (leader, PATRONI))
    latest = max(clocks.place(log.blocks[-1].last, log.nodes[0]) for log in logs if log.programs)
    # The log can continue after its last healthy line, and other logs can cover more time.
    spans.append([last.when, last.when])
    if first and first.when < spans[0][0] - MAX_COPY_DELAY_SECONDS:
        spans.insert(0, [first.when, first.when])
    if latest > last.when + MAX_COPY_DELAY_SECONDS:
        spans.append([latest, latest])
    covered = spans[0][1]
    for begin, end in spans:
        if begin - covered > 3 * cycle:
            yield last._replace(when=covered), last._replace(when=begin)
        covered = max(covered, end)
