"""The notes in the report of a drill, which explain and qualify the outages and lost commits."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pghalab.drill.models import SLOW_AFTER_SECONDS, DrillResult, Outcome
from pghalab.drill.verdict import describe_connections, describe_rate
from pghalab.text import format_count, join_words

NOTICEABLE_PAUSE_SECONDS = 2.0
"""Seconds between a program's writes above which its outages are imprecise."""
MAX_LISTED_NAMES = 5
NOT_PRODUCTION = (
    "A lab is not production: its nodes share one machine, and have little data and load. "
    "Each failure ran once, so expect other figures in the next run and on your servers."
)


def list_remarks(outcome: Outcome) -> list[str]:
    """Return remarks on one failure that do not make it fail, such as restarts or a slow recovery."""
    remarks = []
    if outcome.restarts:
        remarks.append(f"Your program had {format_count(outcome.restarts, 'restart')}.")
    work = outcome.work
    if not work or not work.is_back or not work.is_slow:
        return remarks
    if work.answer_time is not None and work.answer_time > SLOW_AFTER_SECONDS:
        return [*remarks, f"It is back, but slow: an answer takes {work.answer_time:.1f} s."]
    slowest = min(work.rates, key=lambda rate: rate.after / rate.before)
    return [*remarks, "It is back, but slow.", describe_rate(slowest), *describe_connections(work)]


def list_notes(result: DrillResult) -> Iterator[str]:
    """Yield the paragraphs below the report's table of failures."""
    if result.not_tested:
        yield f"The drill has ended early. Not tested: {', '.join(result.not_tested).replace('-', ' ')}."
    if result.outcomes:
        yield from _list_notes_on_loss(result)
    if result.reads_only:
        yield "Reads only: your program did not write regularly, so its writes were not tested."
    else:
        yield from _list_notes_on_writes(result)
    if result.program and result.probed:
        yield "Your program's outage is the longest time without a successful request of the probe."
    if result.program and result.usual_pause > NOTICEABLE_PAUSE_SECONDS:
        yield (
            f"Even without a failure, up to {result.usual_pause:.1f} s passed between your program's "
            f"{'answers' if result.probed else 'writes'}. Its outages can be off by that much."
        )


def _list_notes_on_loss(result: DrillResult) -> Iterator[str]:
    outcomes = result.outcomes
    if result.settings is None:
        yield (
            "The drill has turned synchronous_mode on. By default, Patroni has it off, and a failover can then lose "
            "commits. Test your own settings with --config FILE."
        )
    if any(outcome.lost for outcome in outcomes):
        scale = "" if result.program else " These are the drill's own commits, so a busier database loses more."
        yield f"A lost commit was confirmed by the old leader, but had not reached the server that took over.{scale}"
    elif all(outcome.failure != "replica-lag" for outcome in outcomes):
        yield (
            'No replica lagged in these failures. So "lost 0" does not show that the cluster cannot lose commits. '
            "Test that with --only replica-lag."
        )
    if result.effective.get("synchronous_commit") == "off":
        yield (
            "With synchronous_commit=off, a server confirms a commit before it writes it to disk. "
            "A crash can therefore lose more commits than the drill can count."
        )
    if rows := [f"{row.label}: {format_count(row.unconfirmed, 'commit')}" for row in outcomes if row.unconfirmed]:
        yield f"One missing commit for each connection counts as in flight, and not as lost ({', '.join(rows)})."


def _list_notes_on_writes(result: DrillResult) -> Iterator[str]:
    outcomes = result.outcomes
    comparisons = [outcome.work for outcome in outcomes if outcome.work]
    if tables := _join_common([work.irregular_tables for work in comparisons], "other table"):
        yield f"Not compared, because your program did not write to them regularly: {tables}."
    if operations := _join_common([work.irregular_operations for work in comparisons], "other operation"):
        yield f"Too rare to be compared separately: {operations}."
    if result.program and any(outcome.work and not outcome.check for outcome in outcomes):
        yield (
            "A commit that gets no answer may have succeeded, so a retry can write a row twice. "
            "The drill does not see that; test your data with --check FILE.sql."
        )


def _join_common(names_by_trial: Sequence[Sequence[str]], noun: str) -> str:
    """Join the names that occur in every trial, which is one injected failure of the drill.

    A long list ends with a count, such as `3 other tables`.
    """
    if not names_by_trial:
        return ""
    names = sorted(set(names_by_trial[0]).intersection(*names_by_trial))
    if rest := names[MAX_LISTED_NAMES:]:
        names[MAX_LISTED_NAMES:] = [format_count(len(rest), noun)]
    return join_words(names)
