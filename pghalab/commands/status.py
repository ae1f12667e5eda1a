"""`pghalab status` shows the nodes, etcd and Patroni.

A mistake is a likely cause that pghalab has detected on the nodes, such as a wrong setting.
"""

from __future__ import annotations

import argparse
import asyncio
import time
from contextlib import suppress
from typing import Any

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import judge_health
from pghalab.cluster.models import NOT_READ, Change, ClusterEvent, ClusterState, Reading
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.render.status import build_tables
from pghalab.cluster.serialization import change_to_json, reading_to_json
from pghalab.cluster.tables import format_age, format_table
from pghalab.codec import to_json
from pghalab.commands.lab_context import open_lab
from pghalab.commands.parser import CommandParser
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis
from pghalab.course.models import Course
from pghalab.course.parsing.discovery import read_chosen_definition
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import describe_unfinished_lesson
from pghalab.course.running.failure_causes import diagnose_lab_once
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.out import clear, say, say_json
from pghalab.session.steps.fault_concealment import hide_story
from pghalab.text import one_line

# The exit statuses.
DEGRADED = 3
BROKEN = 4
UNKNOWN = 5
EMPTY = 6

_REDRAW_SECONDS = 1.0
"""`--watch` collects changes for so many seconds before it prints again."""
_EXIT_STATUSES = {"healthy": 0, "degraded": DEGRADED, "broken": BROKEN, "unknown": UNKNOWN, "empty": EMPTY}


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Also lists common mistakes that may explain a problem. `pghalab doctor --lab` shows how to fix them. While a "
        "`writer` is running, also shows its last minute: `█` all rows accepted, `▄` fewer, `×` none.",
        example="pghalab status --watch",
        exit_statuses={
            0: "healthy: clients can write, all members are working, and a replica could take over",
            1: "pghalab could not check the lab",
            2: "unknown or missing argument",
            DEGRADED: "degraded: a node, member or replica is not working, no failover is possible, or archiving fails",
            BROKEN: "broken: no quorum, no leader, no writes or several writers",
            UNKNOWN: "unknown: the engine, the nodes or a service are not responding",
            EMPTY: "empty: no running node, or no cluster",
            70: "internal error in pghalab",
        },
    )
    parser.add_argument("--json", action="store_true", help="print JSON; with --watch, one update per line")
    parser.add_argument("--watch", action="store_true", help="print changes until interrupted")


def run(arguments: argparse.Namespace) -> int:
    """Show the state of the lab once, or as it changes."""
    return asyncio.run(_show(arguments))


async def _show(arguments: argparse.Namespace) -> int:
    async with open_lab(arguments.lab, read_only=True, link=True) as lab:
        if arguments.watch:
            await _follow(lab, as_json=arguments.json)
            return 0
        course = _load_valid_course()
        cluster, diagnosis = await examine_lab(lab, course)
        status = exit_status(cluster)
        diagnosis = diagnosis.rank_by(find_alerts(cluster))
        if arguments.json:
            say_json({**_as_json(lab.name, cluster, status), "why": diagnosis.to_json()})
        else:
            unfinished = [] if course is None else await _describe_unfinished_lesson(lab, course)
            say("\n".join([format_tables(cluster), *unfinished, *format_diagnosis(diagnosis)]))
        return status


def _load_valid_course() -> Course | None:
    # A mistake in the course is reported when the lab is opened.
    with suppress(LabError):
        return load_course()
    return None


async def examine_lab(lab: LocalLab, course: Course | None = None) -> tuple[ClusterState, LabDiagnosis]:
    """Return the state of the cluster, and the mistakes that may explain it. A loaded `course` saves time."""
    poll = asyncio.create_task(Monitor(lab, cluster=_create_state()).poll_once())
    return await asyncio.gather(poll, diagnose_lab_once(lab, poll, course))


def _create_state() -> ClusterState:
    """Return the initial cluster state for the chosen course, before the monitor's first poll."""
    # A mistake in the course is reported when the lab is opened.
    with suppress(LabError):
        if (definition := read_chosen_definition()) is not None:
            return ClusterState(taught=definition.has_builtin_lessons, data_nodes=definition.data_nodes)
    return ClusterState()


def _as_json(lab: str, cluster: ClusterState, status: int) -> dict[str, Any]:
    parts: dict[str, Any] = {source: reading_to_json(reading) for source, reading in cluster.readings.items()}
    return {"lab": lab, "status": status, "troubles": to_json(find_alerts(cluster)), **parts}


async def _follow(lab: LocalLab, *, as_json: bool) -> None:
    cluster = _create_state()
    changes: list[tuple[ClusterState, Change]] = []
    changed = asyncio.Event()

    def collect(cluster: ClusterState, change: Change) -> None:
        # This command cannot know whether the story would give away an exercise or a night.
        if isinstance(change, ClusterEvent) and change.kind == "decision":
            return
        changes.append((hide_story(cluster), change))
        changed.set()

    watching = asyncio.create_task(Monitor(lab, collect, cluster).run())
    watching.add_done_callback(lambda _: changed.set())
    try:
        while True:
            await changed.wait()
            changed.clear()
            for cluster, change in changes:
                if as_json:
                    say_json(change_to_json(cluster, change))
            changes.clear()
            if watching.done():
                return watching.result()
            if not as_json and NOT_READ not in (cluster.nodes, cluster.etcd, cluster.patroni):
                clear()
                say(format_tables(cluster))
                say("\n".join(map(_describe_event, cluster.events[-10:])))
                await asyncio.sleep(_REDRAW_SECONDS)  # changes come in bursts
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)


def format_tables(cluster: ClusterState) -> str:
    """Return the tables of the nodes, etcd and Patroni, the workload's writes, then the alerts by severity."""
    blocks = []
    for title, reading, table in build_tables(cluster):
        blocks.append([f"{title}{_age(reading)}", *format_table(table)])
    alerts = [f"{alert.severity}: {one_line(alert.text)}" for alert in find_alerts(cluster)]
    if alerts:
        blocks.append(alerts)
    return "\n\n".join("\n".join(lines) for lines in blocks)


def format_diagnosis(diagnosis: LabDiagnosis) -> list[str]:
    """Return a line for each mistake, the most severe first, then for each part that could not be checked."""
    mistakes = []
    for mistake in diagnosis.diagnoses:
        mistakes.append(f"why: {one_line(mistake.problem)}")
        mistakes += [f"     {line}" for line in mistake.evidence]
    unchecked = [f"not checked: {one_line(reason)}" for reason in diagnosis.unchecked]
    return mistakes + unchecked


async def _describe_unfinished_lesson(lab: LocalLab, course: Course) -> list[str]:
    """Return a line if a lesson has changed the lab and has not put everything back yet."""
    runner = Runner.open(lab, lab_folder(lab.name), course=course, read_only=True)
    if runner.find_unfinished_lesson() is None:
        return []
    await runner.identity.check_removed()
    lesson = runner.find_unfinished_lesson()
    return [] if lesson is None else [describe_unfinished_lesson(lesson, runner.course, runner.names.adapt_text)]


def _age(reading: Reading[Any]) -> str:
    return f" ({format_age(reading.age)} old)" if reading.error and reading.value is not None else ""


def exit_status(cluster: ClusterState) -> int:
    """Return the exit status for this state of the lab, as `pghalab status --help` lists them."""
    return _EXIT_STATUSES[judge_health(cluster)]


def _describe_event(event: ClusterEvent) -> str:
    clock = time.strftime("%H:%M:%S", time.localtime(event.at))
    return f"{clock}  {'' if event.good else '! '}{one_line(event.text)}"
