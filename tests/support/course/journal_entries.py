"""Write the entries of a journal as pghalab does, and select them for an export."""

from __future__ import annotations

from pghalab.course.events import (
    CheckResult,
    ChecksEvaluated,
    CommandEnded,
    CommandStarted,
    RunEvent,
    StepEnded,
    StepStarted,
)
from pghalab.course.journal.export import select_entries
from pghalab.course.journal.reader import read_journal
from pghalab.course.run import Run
from pghalab.course.templating import LabNames
from pghalab.lab.types import CommandResult
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
OWN = "Tr0ub4dor&3"
START = COURSE.step("etcd-start-pgha1")
HOSTILE = "\x1b]0;title\x07\x1b[31mred\x1b[0m ``` </script> \u202eevil [x](http://a) \x9b2J\n````\nend"


def ran(
    journal,
    step,
    command,
    text="",
    *,
    node="pgha1",
    outcome="done",
    status=0,
    checks=(),
    prepares=False,
    title="",
):
    with journal.log(step) as log:
        log.write(text)
    events: list[RunEvent] = [
        StepStarted(step, title),
        CommandStarted(step, node, "postgres" if node else "", command, log.path, prepares=prepares),
        CommandEnded(step, CommandResult("exited", status, 1.5)),
    ]
    events += [ChecksEvaluated(step, checks, True)] if checks else []
    for event in (*events, StepEnded(step, outcome, 2.0, "" if outcome == "done" else "it is not so")):
        journal.append(event)


def typed(journal, step, command, *more):
    with journal.log("typed") as log:
        log.write("typed\n")
    journal.append(CommandStarted(step, "pgha2", "root", command, log.path, typed=True))
    journal.append(CommandEnded(step, CommandResult("exited", 0, 3.0)))
    for event in more:
        journal.append(event)


def select(journal, *, since="", until="", names=None, **how):
    return select_entries("pgha", names or LabNames(), COURSE, journal, OWN, since=since, until=until, **how)


def check(actual, *, ok=True):
    return CheckResult("etcd runs as postgres", ok, actual, "runs", "pgha1")


def read_runs(journal):
    """Return the runs of steps and the typed commands."""
    return [entry for entry in read_journal(journal, COURSE).entries if isinstance(entry, Run)]
