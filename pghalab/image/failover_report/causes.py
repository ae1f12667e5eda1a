"""Find the root cause of an outage: of the candidates that the logs prove, the deepest wins, and then the earliest."""

import bisect
from typing import Callable, Dict, Iterator, List, NamedTuple, Sequence

from .logs import CYCLE, SILENCE, Event, Log
from .messages import PATRONI, POSTGRES, REASON_KINDS, SYSTEM
from .outages import ALARMS, MAX_STALE_SECONDS, STORE_TROUBLE, Outage

BEFORE = 120
"""The seconds before an outage in which its causes are searched."""
AFTER = 120
"""The seconds after an outage in which its effects are searched."""
SYMPTOM, FAULT, ROOT = range(3)
"""The depth of a cause, from shallow to deep. A full disk explains a crash, so it is deeper and replaces that cause."""


class RootCause(NamedTuple):
    """A candidate cause of an outage, the log lines that show it, and the advice for the user.

    `depth` is `SYMPTOM`, `FAULT` or `ROOT`: a deeper cause explains the shallower ones. If `is_proven` is False, the
    lines only suggest the cause.
    """

    depth: int
    cause: str
    proof: Sequence[Event]
    fix: str = ""
    is_proven: bool = True


class Evidence:
    """The log events of all nodes around one outage.

    Events from before the old leader's last heartbeat line ("the leader with the lock") prove nothing, and are left
    out.

    An event is a recognized log line, and its kind names the message, such as `leads`. The attribute `decided` is the
    time when the outage ended, but at most `MAX_STALE_SECONDS` after its start or the old leader's stated reason.
    """

    def __init__(self, outage: Outage, events: List[Event], times: List[float], logs: List[Log], until: float) -> None:
        """`times` has the timestamp of each of the sorted `events`, and `until` is the start of the next outage."""
        self.outage = outage
        self.logs = logs
        self.old = outage.old or "the old leader"
        self.start = outage.start.when
        healthy = outage.healthy
        reason = outage.reason
        beats = []
        if healthy:
            beats = events[bisect.bisect(times, healthy.when - 45) : bisect.bisect(times, healthy.when)]
        beat_times = {event.when for event in beats if event.kind == "leads" and event.node == outage.old}
        self.is_steady = len(beat_times) >= 3
        """Whether the leader logged each HA loop. In an excerpt, or with deduplicate_heartbeat_logs, a gap is normal.
        """
        begin = max(outage.after, min(outage.first.when, self.start) - BEFORE)
        if healthy:
            begin = healthy.when if self.is_steady else max(begin, healthy.when)
        reason_at = reason.when if reason else 0
        ended_at = outage.ended if outage.end else 0
        self.decided = min(outage.ended, max(self.start, reason_at) + MAX_STALE_SECONDS)
        """When the outage ended, but at most `MAX_STALE_SECONDS` after its start or the old leader's stated reason."""
        last_effect = max(self.decided, ended_at, reason_at) + AFTER
        next_outage = max(until, self.decided + 1)
        end = min(last_effect, next_outage)
        self.events = events[bisect.bisect(times, begin) : bisect.bisect_left(times, end)]
        self.pulse = [event for event in self.events if event.node == outage.old and event.program == PATRONI]
        """Patroni's lines on the old leader."""
        nearby = (event for event in self.events if abs(event.when - self.start) <= MAX_STALE_SECONDS)
        self.elsewhere = [event for event in nearby if event.node != outage.old and event.program == PATRONI]
        """Patroni's lines on the other nodes, from the time of the failure."""

    def find(self, *kinds: str, late: float = 3) -> List[Event]:
        """Return the events of these kinds from all nodes, until `late` seconds after the time `decided`."""
        return [event for event in self.events if event.kind in kinds and event.when <= self.decided + late]

    def find_own(self, *kinds: str, late: float = 3) -> List[Event]:
        """Return the events of these kinds from the old leader, until `late` seconds after the time `decided`."""
        return [event for event in self.find(*kinds, late=late) if event.node == self.outage.old]

    def find_trouble(self, *kinds: str) -> List[Event]:
        """Return the old leader's events of these kinds, until it logged why it stepped down.

        That can be after another node took over.
        """
        reason = self.outage.reason
        delay = max(0, reason.when - self.decided) if reason else 0
        return self.find_own(*kinds, late=3 + delay)

    def find_requests(self, *kinds: str) -> List[Event]:
        """Return the failed requests of other nodes to the old leader."""
        return [event for event in self.find(*kinds) if event.detail == self.outage.old]

    @property
    def was_restarted(self) -> bool:
        """Whether Patroni on the old leader was restarted: its first lines after the last heartbeat are a startup's."""
        first = next((event for event in self.pulse if event.kind not in ("other", *ALARMS)), None)
        if first is None or first.kind != "started":
            return False
        if first.when > self.start:
            return True
        # A reload writes the same line, but within the leader's normal cycle.
        healthy = self.outage.healthy
        if healthy is not None and self.is_steady and first.when - healthy.when > CYCLE + 2:
            return True
        stops = self.find_own("shutdown", "ordered", "killed", "booted")
        return any(event.when < first.when for event in stops)

    @property
    def has_kept_running(self) -> bool:
        """Whether Patroni on the old leader logged each HA loop into the outage, without a sign of a restart."""
        healthy = self.outage.healthy
        last = next((event for event in self.pulse if event.when >= self.start and event.kind != "other"), None)
        if healthy is None or last is None:
            return False
        own = [event for event in self.events[: self.events.index(last) + 1] if event.node == self.outage.old]
        if any(event.kind in ("started", "down", "shutdown", "ordered", "killed", "booted") for event in own):
            return False
        times = [healthy.when, *(event.when for event in own if event.program == PATRONI)]
        return all(later - earlier <= CYCLE + 2 for earlier, later in zip(times, times[1:]))

    @property
    def has_postgres_survived(self) -> bool:
        """Whether Patroni found PostgreSQL still running as the primary. A reboot or a normal stop ends it."""
        demotion = next((event for event in self.outage.reasons if event.kind == "lost"), None)
        starts = self.find_trouble("down", "unclean", "booting", "spawned", "booted")
        # The demotion itself restarts PostgreSQL, so only the lines before its first one count.
        return demotion is not None and not any(event.when < self.outage.reasons[0].when for event in starts)

    def suggest_log(self, *programs: str) -> str:
        """Return advice about the old leader's logs of these `programs`.

        It asks for the first log that is missing. If none is, it advises reading the log of the last program.
        """
        given = {program for log in self.logs if self.outage.old in log.nodes for program in log.programs}
        missing = [program for program in programs if program not in given]
        if missing:
            return f"Add the {missing[0]} log of {self.old}."
        return f"Read the {programs[-1]} log of {self.old}, and check that it covers this time."


_JOURNAL = "On {old}: journalctl -u patroni --since {{since}}"
_STATED = {
    "requested": "It was requested: a switchover or a manual failover, not a fault.",
    "restart": "A restart of PostgreSQL on {old} was requested.",
    "nofailover": "{old} had no leader key, and may not take it: see its tag nofailover.",
    "standby": "The cluster was configured as a standby cluster, which has no primary.",
    "watchdog": "Patroni on {old} could not activate its watchdog, which its settings require.",
    "pre_promote": "The pre_promote script failed on {old}.",
    "data": "The data directory of {old} was {detail}. Patroni kept running.",
    "system_id": "The data directory of {old} belongs to another cluster: its system ID differs.",
    "not_primary": "PostgreSQL on {old} ran as a standby while Patroni was paused.",
}


def _find_stated_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the cause that Patroni's own message states, such as a requested switchover."""
    reason = evidence.outage.reason
    assert reason is not None
    kind = {"graceful": "requested", "demote-cluster": "standby"}.get(reason.detail, reason.kind)
    if kind == "requested" and evidence.outage.demotion_time > MAX_STALE_SECONDS:
        cause = f"A switchover or a manual failover was requested, but the demotion of {evidence.old} hung."
        yield RootCause(ROOT, cause, [reason], evidence.suggest_log(POSTGRES))
    else:
        yield RootCause(ROOT, _STATED[kind].format(old=evidence.old, detail=reason.detail), [reason])


def _find_system_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the causes at the level of the operating system: the OOM killer, a signal, systemd or a full disk.

    They apply whatever reason Patroni logged. A stop after that reason is ignored, as it is a repair or an effect.
    """
    old = evidence.old
    reasons = evidence.outage.reasons
    until = reasons[0].when + 1 if reasons else float("inf")
    memory = [event for event in evidence.find_own("memory") if event.when <= until]
    ordered = [event for event in evidence.find_own("ordered") if event.when <= until]
    killed = [event for event in evidence.find_own("killed") if event.when <= until]
    if memory:
        victim = memory[0].detail.replace("patroni", PATRONI)
        yield RootCause(ROOT, f"{old} ran out of memory, and the kernel killed {victim}.", memory)
    elif killed:
        yield RootCause(ROOT, f"Patroni on {old} was killed: {killed[0].detail}.", killed, f"On {old}: journalctl -k")
    if ordered:
        cause = f"systemd stopped Patroni on {old}: for an update, a reboot, or by hand."
        yield RootCause(ROOT, cause, ordered, _JOURNAL.format(old=old))
    # Patroni also writes outside the data directory, so its own error only suggests the cause.
    if evidence.find_own("no_space"):
        cause = f"A disk of {old} was full: Patroni could not write a file."
        yield RootCause(ROOT, cause, evidence.find_own("no_space"), f"On {old}: df -h", is_proven=False)


def _find_postgres_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the causes for which the old leader's PostgreSQL had stopped, or could not start."""
    old = evidence.old
    reason = evidence.outage.reason
    assert reason is not None
    if evidence.was_restarted and evidence.pulse[0].when <= evidence.outage.reasons[0].when:
        # After a start of Patroni, a stopped PostgreSQL is normal.
        yield from _find_silent_leader_causes(evidence)
        return
    full = evidence.find_own("full")
    crashes = evidence.find_own("crash")
    shutdown = evidence.find_own("shutdown")
    # A session can end with the same errors as a start, so they count only if a start failed.
    errors = evidence.find_own("fatal") if reason.kind in ("failed", "slow_start") or not evidence.outage.end else []
    fix = evidence.suggest_log(POSTGRES, SYSTEM)
    if full:
        yield RootCause(ROOT, f"The disk of {old} was full.", full, f"On {old}: df -h")
    if errors:
        cause = f"PostgreSQL on {old} had stopped, and could not start: {errors[-1].detail.rstrip('.')}."
        yield RootCause(FAULT, cause, crashes + errors[-1:])
    elif crashes:
        yield RootCause(FAULT, f"PostgreSQL on {old} crashed: {crashes[0].detail.rstrip('.')}.", crashes[:1], fix)
    elif shutdown and shutdown[0].when < evidence.start:
        cause = f"PostgreSQL on {old} received a request to stop, which Patroni did not log."
        yield RootCause(FAULT, cause, shutdown[:1], evidence.suggest_log(SYSTEM))
    state = {
        "paused": "had stopped while Patroni was paused, so Patroni did not start it",
        "slow_start": "did not start within primary_start_timeout",
    }.get(reason.kind, "had stopped")
    yield RootCause(SYMPTOM, f"PostgreSQL on {old} {state}. These logs do not show why.", [reason], fix)


def _find_lost_key_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the causes for which the leader key was not renewed: the DCS, the network, or Patroni not running."""
    trouble = evidence.find_trouble(*STORE_TROUBLE, "offline", "conflict")
    yield from _find_stall_causes(evidence)
    if evidence.was_restarted or (not trouble and not evidence.find_trouble("unrenewed")):
        yield from _find_silent_leader_causes(evidence)
    elif evidence.outage.is_certain and not evidence.outage.reasons:
        # A leader that loses the store logs its demotion. This one did not, so it may have recovered from the errors.
        yield from _find_silent_leader_causes(evidence)
        yield from (
            finding._replace(is_proven=False) for finding in _find_dcs_causes(evidence) if finding.depth > SYMPTOM
        )
    else:
        freezes = list(_find_freeze_causes(evidence))
        yield from freezes
        # After a freeze, old connections fail. That is its effect.
        if not any(finding.is_proven for finding in freezes):
            yield from _find_dcs_causes(evidence)


def _find_stall_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield a hanging PostgreSQL as the cause, if the logs show one.

    Patroni queries PostgreSQL before it renews the leader key, so a query that hangs lets the key expire.
    """
    old = evidence.old
    began = evidence.outage.healthy if evidence.is_steady else None
    for event in evidence.pulse:
        if event.kind in STORE_TROUBLE or event.kind in REASON_KINDS:
            break
        if event.kind in ("owner", "started"):
            began = event
        if event.kind == "stalled" and began and event.when - began.when > 2 * CYCLE:
            cause = (
                f"PostgreSQL on {old} was frozen or overloaded: Patroni waited {event.when - began.when:.0f} s for it."
            )
            yield RootCause(ROOT, cause, [event], f"Check the load and the disks of {old} at that time.")


def _find_dcs_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the causes in the DCS (the store), or in the network between the old leader and the DCS."""
    old = evidence.old
    outage = evidence.outage
    elsewhere = evidence.elsewhere
    read_store = "Read the log of {store}."
    denied = evidence.find_trouble("denied")
    conflict = evidence.find_trouble("conflict")
    electing = evidence.find_trouble("electing")
    errors = evidence.find_trouble("store_error")
    failures = evidence.find_trouble("tried", "unreachable", "offline")
    others = {event.node for event in elsewhere}
    cut_off = [event for event in elsewhere if event.kind in ("unreachable", "electing", "store_error")]
    # One failed server proves nothing: it can be the member on the lost machine.
    servers = {event.detail for event in elsewhere if event.kind == "tried" and event.detail}
    has_successor = bool(
        outage.end and outage.new != outage.old and outage.end.when - evidence.start <= MAX_STALE_SECONDS + 15
    )
    is_general = bool(others) and {event.node for event in cut_off} == others
    minority = evidence.find("minority")
    if denied:
        # If a later request failed in another way, that may have decided.
        is_last = not any(event.kind == "tried" and event.when > denied[-1].when for event in failures)
        cause = f"The requests of {old} to {{store}} were refused: {denied[0].detail}."
        yield RootCause(FAULT, cause, denied, read_store, is_last)
    elif is_general and minority and not has_successor:
        cause = f"etcd had no majority, so {old} could not renew its leader key."
        yield RootCause(ROOT, cause, minority + cut_off, "Find out why the members of etcd failed.")
    elif electing:
        cause = f"The server of {{store}} that {old} asked had no leader, so {old} could not renew its key."
        yield RootCause(FAULT, cause, electing, read_store)
    elif errors:
        cause = f"{old} could not renew its key, because {{store}} failed: {errors[0].detail}."
        yield RootCause(FAULT, cause, errors, read_store)
    elif failures and is_general:
        cause = f"No node could reach {{store}}: it failed for {', '.join(sorted({old, *others}))}."
        yield RootCause(FAULT, cause, failures + cut_off, read_store)
    elif failures and others and not cut_off and len(servers) < 2:
        proof = failures + evidence.find_requests("silent")
        if outage.end and has_successor:
            proof.append(outage.end)
        fix = f"Check the network and the firewall of {old}." if has_successor else read_store
        is_proven = has_successor and failures[0].when < evidence.decided
        yield RootCause(FAULT, f"{old} alone could not reach {{store}}.", proof, fix, is_proven)
    # A request that timed out can still have changed the key, and then its repetition conflicts with it.
    if conflict and not any(event.when <= evidence.start for event in failures):
        cause = f"{old} could not renew its key: {{store}} reported a concurrent update."
        yield RootCause(FAULT, cause, conflict, read_store)
    fix = read_store if others else "Add the Patroni logs of the other nodes, and read the log of {store}."
    if failures:
        cause = f"{old} got no answer from {{store}}. These logs do not show whether {{store}} or the network failed."
        yield RootCause(SYMPTOM, cause, failures, fix)
    elif evidence.find_trouble("unrenewed"):
        cause = f"{old} could not renew its leader key in {{store}}. These logs do not show why."
        yield RootCause(SYMPTOM, cause, evidence.find_trouble("unrenewed", "expired"), fix)


def _find_freeze_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield a frozen or overloaded machine as the cause, if the old leader's Patroni log has a long gap."""
    healthy = evidence.outage.healthy
    old = evidence.old
    reason = evidence.outage.reason
    if not healthy or not evidence.pulse or evidence.was_restarted:
        return
    last = reason or evidence.pulse[0]
    lines = [healthy, *(event for event in evidence.pulse if event.when <= last.when)]
    neighbours = zip(lines, [*lines[1:], lines[-1]])
    before, woken = max(neighbours, key=lambda pair: pair[1].when - pair[0].when)
    hanging = evidence.find_requests("hanging")
    trouble = evidence.find_trouble(*STORE_TROUBLE, "offline", "conflict")
    has_waited = any(event.kind != "tried" for event in trouble)
    # Patroni is also silent while it waits for the store.
    if woken.when - before.when <= SILENCE or not (hanging or (evidence.is_steady and not has_waited)):
        return
    if evidence.find_requests("refused") or any(event.when <= before.when for event in trouble):
        return
    # A gap alone proves nothing. Another node must have seen it, or have taken the key during it.
    was_replaced = evidence.outage.new != old and before.when < evidence.decided < woken.when and evidence.elsewhere
    is_proven = bool(hanging or (before is healthy and reason is not None and was_replaced and not trouble))
    duration = f" for {woken.when - before.when:.0f} s" if evidence.is_steady else ""
    cause = f"{old} was frozen or overloaded{duration}, and then continued."
    fix = f"Check the load and the host of {old} at that time."
    yield RootCause(FAULT, cause, [*hanging, reason or woken], fix, is_proven)


def _find_silent_leader_causes(evidence: Evidence) -> Iterator[RootCause]:
    """Yield the causes for a leader that logged no reason in time, from its system log and the other nodes' logs."""
    old = evidence.old
    outage = evidence.outage
    journal = _JOURNAL.format(old=old)
    chosen = evidence.find("chosen")
    # A manual failover can also be the repair of an outage.
    request = RootCause(FAULT, _STATED["requested"], chosen, evidence.suggest_log(PATRONI), is_proven=False)
    # Each other cause claims that Patroni was absent, so its own log overrules them.
    if evidence.has_kept_running:
        if chosen and not outage.reasons:
            yield request
        return
    refused = evidence.find_requests("refused")
    hanging = evidence.find_requests("hanging")
    silent = evidence.find_requests("silent")
    shutdown = [event for event in evidence.find_own("shutdown") if event.when <= evidence.start]
    booted = evidence.find_own("booted", late=AFTER)
    delay = evidence.start - outage.healthy.when if outage.healthy and evidence.is_steady else None
    is_quiet = evidence.was_restarted or not any(event.when < evidence.start for event in evidence.pulse)
    # A key that is free before it could expire was probably given back.
    is_early = outage.healthy and evidence.start - outage.healthy.when < CYCLE + 2 and outage.new != outage.old
    normal_stop = f"Patroni on {old} was stopped in the normal way: for an update, a reboot, or by hand."
    yield from _find_freeze_causes(evidence)
    if booted and not shutdown and not evidence.has_postgres_survived:
        cause = f"The machine {old} went down, and started again."
        yield RootCause(FAULT, cause, booted + silent, f"On {old}: journalctl -b -1 -e")
    elif chosen and not (refused or hanging or silent or outage.reasons):
        yield request
    elif shutdown and is_quiet and not (silent or hanging):
        fix = journal if delay else evidence.suggest_log(PATRONI)
        yield RootCause(FAULT, normal_stop, shutdown, fix, is_proven=outage.is_certain and delay is not None)
    elif refused and is_quiet and delay is not None and delay > SILENCE:
        if evidence.has_postgres_survived:
            yield RootCause(FAULT, f"Patroni on {old} died, but its machine kept running.", refused, journal)
        else:
            cause = f"Patroni on {old} died. A quick reboot of its machine looks the same."
            yield RootCause(FAULT, cause, refused, f"On {old}: journalctl --since {{since}}", is_proven=False)
    elif is_quiet and is_early and not (silent or hanging or evidence.has_postgres_survived):
        yield RootCause(FAULT, normal_stop, [outage.start], evidence.suggest_log(POSTGRES, SYSTEM), is_proven=False)
    fix = evidence.suggest_log(PATRONI, SYSTEM)
    if silent:
        yield RootCause(SYMPTOM, f"The machine {old} did not answer: it was off, or cut off.", silent, fix)
    elif hanging:
        cause = f"{old} accepted connections, but did not answer: it was frozen or overloaded."
        yield RootCause(SYMPTOM, cause, hanging, fix)
    elif refused:
        yield RootCause(SYMPTOM, f"Patroni on {old} was not running, but its machine answered.", refused, fix)
    elif evidence.was_restarted:
        starts = [event for event in evidence.pulse if event.kind == "started"]
        cause = f"Patroni on {old} had ended, and started again. These logs do not show why."
        yield RootCause(SYMPTOM, cause, starts[:1], fix)
    failures = evidence.find("unreachable", "electing", "store_error", "denied")
    trouble = [event for event in failures if event in evidence.elsewhere]
    if trouble and not outage.healthy:
        nodes = ", ".join(sorted({event.node for event in trouble}))
        cause = f"The leader could not use {{store}}, which failed for {nodes}."
        yield RootCause(FAULT, cause, trouble, fix, is_proven=False)


_CAUSE_FINDERS: Dict[str, Callable[[Evidence], Iterator[RootCause]]] = {
    **dict.fromkeys((*_STATED, "graceful", "demote-cluster"), _find_stated_causes),
    **dict.fromkeys(("failed", "slow_start", "restarting", "paused", "down", "crash", "full"), _find_postgres_causes),
    "session": _find_silent_leader_causes,
}


def explain(evidence: Evidence) -> List[RootCause]:
    """Return the proven cause of an outage, and then any deeper causes that are only possible. Never empty."""
    reason = evidence.outage.reason
    if reason is None:
        kind = ""
    elif reason.kind == "demoted":
        kind = reason.detail
    else:
        kind = reason.kind
    weigh = _CAUSE_FINDERS.get(kind, _find_lost_key_causes)
    # A leader whose PostgreSQL has failed can lose its key as a result.
    if (
        reason
        and weigh is _find_lost_key_causes
        and _CAUSE_FINDERS.get(evidence.outage.reasons[0].kind) is _find_postgres_causes
    ):
        weigh = _find_postgres_causes
    findings = [*_find_system_causes(evidence), *weigh(evidence)]
    depth = max((finding.depth for finding in findings if finding.is_proven), default=-1)
    proven = [finding for finding in findings if finding.is_proven and finding.depth == depth]
    possible = [finding for finding in findings if not finding.is_proven and finding.depth > depth]
    if proven:
        earliest = min(proven, key=lambda finding: min(event.when for event in finding.proof))
        if evidence.outage.is_old_guessed:
            return [earliest._replace(is_proven=False)]
        return [earliest, *possible]
    if possible:
        return possible
    return [RootCause(SYMPTOM, "These logs do not show it.", [], evidence.suggest_log(PATRONI, POSTGRES, SYSTEM))]
