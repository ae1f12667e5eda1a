"""Decide whether each failure of a drill has passed, and give the reasons if it has not.

The limits are the longest outage and the most lost commits that the user accepts.
"""

from __future__ import annotations

from collections.abc import Iterator

from pghalab.drill.models import Check, DrillResult, Outcome, Rate, WorkloadComparison
from pghalab.text import format_count, join_words

MAX_NAMED_RATES = 4


def passes(outcome: Outcome, result: DrillResult) -> bool:
    """Whether the cluster and the program came back from a failure within the limits."""
    return not list_faults(outcome, result)


def passes_all(result: DrillResult) -> bool:
    """Whether the drill has measured each failure of its plan, and all have passed."""
    is_complete = bool(result.outcomes) and not result.not_tested and not result.error
    return is_complete and all(passes(outcome, result) for outcome in result.outcomes)


def list_faults(outcome: Outcome, result: DrillResult) -> list[str]:
    """Return a sentence for each reason why the outcome of a failure does not pass."""
    faults = []
    limits = result.limits
    if outcome.cluster_outage is None:
        faults.append(f"The cluster was not back after {outcome.waited:.0f} s.")
    if result.program and outcome.program_outage is None:
        faults.append(f"Your program was not back after {outcome.waited:.0f} s.")
    if outcome.work and not outcome.work.is_back:
        faults += [f"After {outcome.waited:.0f} s, your program was only partly back.", *_explain_work(outcome.work)]
    # The verdict has to agree with the printed figure.
    outage = round_seconds(outcome.program_outage if result.program else outcome.cluster_outage)
    if outage is not None and limits.outage is not None and outage > limits.outage:
        subject = "Your program" if result.program else "The cluster"
        faults.append(f"{subject} was down for {outage:g} s, but the limit is {limits.outage:g} s.")
    if outcome.lost is None:
        faults.append("The lost commits could not be counted.")
    elif loss := _describe_loss(outcome, limits.lost):
        faults += [loss, *_explain_prevention(outcome, result)]
    if outcome.check and outcome.check.rows:
        faults.append(_explain_check(outcome.check))
    return faults


def describe_rate(rate: Rate) -> str:
    """Return a sentence about a kind of work, such as the writes to a table, whose rate has fallen."""
    if not rate.after:
        return f"Its {rate.work} have stopped."
    if rate.after >= rate.before:
        return f"Its {rate.work} have only just begun again."
    if rate.before >= 1:
        unit = "second"
        factor = 1
    else:
        unit = "minute"
        factor = 60
    before = round(rate.before * factor, 1)
    after = round(rate.after * factor, 1)
    return f"Its {rate.work} fell from {before:g} to {after:g} a {unit}."


def describe_connections(work: WorkloadComparison) -> list[str]:
    """Return a sentence if the program has fewer connections than before."""
    before, after = work.connections
    return [f"It has {format_count(after, 'connection')}, and had {before}."] if after < before else []


def round_seconds(seconds: float | None) -> float | None:
    """Round a time as the reports show it."""
    return None if seconds is None else round(seconds, 1)


def _describe_loss(outcome: Outcome, limit: int) -> str:
    """Return a sentence if more commits are lost than allowed."""
    mode = f"With {outcome.replication} replication"
    if outcome.lost and outcome.lost > limit:
        return f"{mode}, it lost {format_count(outcome.lost, 'confirmed commit')}, but the limit is {limit}."
    # A program that rarely writes, or has many idle connections, would pass by luck on a cluster that loses commits.
    if outcome.failure == "replica-lag" and outcome.lost_heartbeats and not limit:
        return f"{mode}, the cluster lost {format_count(outcome.lost_heartbeats, 'confirmed commit')} of the drill."
    return ""


def _explain_prevention(outcome: Outcome, result: DrillResult) -> Iterator[str]:
    settings = []
    if not result.effective.get("synchronous_mode"):
        settings.append("synchronous_mode: true")
    if result.effective.get("synchronous_commit") in ("off", "local"):
        settings.append("synchronous_commit: on")
    if settings:
        yield f"To prevent this, set {join_words(settings)}. Each commit then waits for a replica."
    elif outcome.replication == "synchronous" and not outcome.lost_heartbeats:
        yield "Check that your program keeps synchronous_commit=on, and does not cancel a commit that is waiting."
    elif not result.effective.get("synchronous_mode_strict"):
        yield "Set synchronous_mode_strict: true, so that a leader without a replica confirms no commit."
    yield "To accept a loss, use --max-lost N."


def _explain_work(work: WorkloadComparison) -> Iterator[str]:
    missing = [rate for rate in work.rates if not rate.is_back]
    # A total, such as all writes, is left out if one of its parts is named.
    sums = {rate.part_of for rate in missing}
    missing = [rate for rate in missing if rate.work not in sums]
    yield from map(describe_rate, missing[:MAX_NAMED_RATES])
    if rest := missing[MAX_NAMED_RATES:]:
        yield f"That also applies to {format_count(len(rest), 'other kind')} of write."
    if missing:
        yield from describe_connections(work)
    if work.refused_by:
        yield f"Its writes are still refused by {join_words(work.refused_by)}."
    if work.failed_requests:
        yield f"The probe still fails: {work.failed_requests} of its latest requests did."


def _explain_check(check: Check) -> str:
    earlier = f" It returned {check.rows_before} before this failure." if check.rows_before else ""
    return f"Your check returned {format_count(check.rows, 'row')}.{earlier}"
