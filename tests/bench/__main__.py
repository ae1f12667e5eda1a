"""Measure what a user waits for, on a quiet machine. Exits with 1 if a limit is exceeded."""

import argparse
import asyncio
import json
import os
import statistics
import sys
import tempfile
from dataclasses import asdict

from tests.bench import classroom, commands, console, failover_report, open_step, play
from tests.bench.figure import Figure, compare
from tests.bench.lab import bench_lab
from tests.bench.plain_cluster import measure_baselines

PARTS = (
    *("start", "handout", "journal", "report"),
    *("goto", "restore", "idle", "keys", "story", "leader"),
    *("status", "snapshot", "step", "class", "play"),
)
LAB_PARTS = {"goto", "restore", "idle", "keys", "story", "leader"}
BASELINE_PARTS = {"goto", "restore", "snapshot", "idle", "class"}
"""These are compared with the plain cluster."""


def measure(parts):
    """Yield the figures of a set of parts."""
    with tempfile.TemporaryDirectory() as folder:
        os.environ["PGHALAB_STATE_DIR"] = folder
        if "start" in parts:
            seconds_by_name, bare = console.measure_start()
            for name, seconds in seconds_by_name.items():
                yield compare(f"{name} / empty app", seconds, bare, "s", limit=1 if name == "--help" else 2.3)
        yield from measure_documents(parts)
        if "report" in parts:
            size, seconds, baseline, memory = failover_report.measure_report()
            unit = f"s of processor time for {size / 1e9:.2f} GB"
            yield compare("failover-report / sort -m with grep", seconds, baseline, unit, limit=2.5)
            yield Figure("failover-report, memory", memory / 1e6, "MB", 100)
        baselines = None
        if parts & BASELINE_PARTS:
            with bench_lab(folder) as lab:
                baselines = measure_baselines(lab)
        # This process times the browsers' keys, so it does that before it has run any console itself.
        if "class" in parts:
            yield from measure_participants(folder, baselines)
        if parts & LAB_PARTS:
            with bench_lab(folder) as lab:
                yield from measure_lab(lab, parts, baselines)
                yield from measure_latencies(lab, parts)
        if parts & {"status", "snapshot"}:
            with bench_lab(folder) as lab:
                yield from measure_lab_commands(lab, parts, baselines)
        if "step" in parts:
            with bench_lab(folder) as lab:
                yield from measure_open_steps(lab)
        if "play" in parts:
            yield play.measure_start()


def measure_documents(parts):
    """Yield the figures of the commands that write a document without a lab."""
    if "handout" in parts:
        for name, seconds, baseline in commands.measure_handouts():
            yield compare(f"handout, {name} / markdown-it", seconds, baseline, "s", limit=20)
    if "journal" in parts:
        for courses, seconds, baseline in commands.measure_journal_exports():
            yield compare(f"journal export, {courses} × course / json.tool", seconds, baseline, "s", limit=15)


def measure_lab_commands(lab, parts, baselines):
    """Yield the figures of the commands that save, check and remove a healthy lab."""
    lab.pghalab("goto", "replication")
    if "snapshot" in parts:
        seconds = lab.pghalab("snapshot", "bench")
        yield compare("snapshot / plain docker", seconds, baselines.snapshot_seconds, "s", limit=2)
    if "status" in parts:
        for name, seconds, baseline in commands.measure_reports(lab):
            yield compare(f"{name} / by hand", seconds, baseline, "s", limit=5 if "healthy" in name else 1)
    if "snapshot" in parts:
        seconds = lab.pghalab("down", "-f", "--yes")
        yield compare("down -f / plain docker", seconds, baselines.removal_seconds, "s", limit=2)


def measure_lab(lab, parts, baselines):
    """Build the cluster, which the later parts need too, and yield the figures that have a baseline."""
    seconds = lab.pghalab("goto", "pg-hba")
    if "goto" in parts:
        yield compare("goto pg-hba / plain docker", seconds, baselines.creation_seconds, "s", limit=2)
    if "restore" in parts:
        lab.pghalab("snapshot", "bench")
        rounds = [(lab.pghalab("restore", "bench", "--no-undo"), lab.pghalab("restore", "bench")) for _ in range(3)]
        plain, with_undo = map(statistics.median, zip(*rounds, strict=True))
        yield compare("restore --no-undo / plain docker", plain, baselines.restore_seconds, "s", limit=2)
        yield compare("restore / restore --no-undo", with_undo, plain, "s", limit=1.5)
    if "idle" in parts:
        yield compare_idle("idle console", console.measure_idle(lab), baselines, limit=25)


def measure_open_steps(lab):
    """Yield what a console with an open shell adds to the processor time of a lab."""
    for step_id in open_step.STEPS:
        idle, loads_by_command = open_step.measure_open_step(lab, step_id)
        yield compare_load(f"shell at {step_id}", idle, limit=0.8)
        for command, load in loads_by_command.items():
            yield compare_load(f"{command} typed at {step_id}", load, limit=open_step.LIMITS_BY_COMMAND[command])


def compare_load(name, load, *, limit):
    unit = f"% of a core; the console itself takes {load.console * 100:.2g} %"
    return compare(f"{name} / idle lab", load.cost * 100, load.idle_lab * 100, unit, limit=limit)


def compare_idle(name, core_share, baselines, *, limit):
    baseline = baselines.watch_core_share
    return compare(f"{name} / patronictl list -W", core_share * 100, baseline * 100, "% of a core", limit=limit)


def measure_latencies(lab, parts):
    """Yield the figures for which no other program does the same work. A user would notice more than their limits."""
    if "keys" in parts:
        latencies, rate = asyncio.run(console.measure_keys(lab))
        percentile, details = summarize_keys(latencies)
        details += f", while {rate:,.0f} lines/s are printed"
        yield Figure("key to repaint, 99th percentile", percentile, "ms", 100, details)
    if "story" in parts:
        latencies = [seconds * 1000 for seconds in asyncio.run(console.measure_story(lab))]
        details = f"worst {max(latencies):.0f} of {len(latencies)} decisions"
        yield Figure("log line to decision on the screen", statistics.median(latencies), "ms", 500, details)
    if "leader" in parts:
        latencies = [seconds * 1000 for seconds in asyncio.run(console.measure_leader(lab))]
        yield Figure("leader change to display", statistics.median(latencies), "ms", 250, f"worst {max(latencies):.0f}")


def measure_participants(folder, baselines):
    """Yield the figures of a class."""
    with bench_lab(folder) as instructor_lab:
        seconds, consoles = classroom.measure_class(instructor_lab)
    yield compare("lab of a class / plain restore", seconds, baselines.restore_seconds, "s", limit=1.3)
    slowest = max(consoles.opening_seconds)
    yield Figure("opening a shell in a browser", slowest, "s", None, f"the slowest of {classroom.PLACES} at once")
    percentile, details = summarize_keys(consoles.key_seconds)
    details += f", {classroom.PLACES} participants in Chromium"
    yield Figure("key to display in a browser, 99th pct.", percentile, "ms", 150, details)
    yield compare_idle("idle participant", consoles.idle_core_share, baselines, limit=45)
    yield Figure("console of a participant, memory", consoles.memory_bytes / 1e6, "MB", None)


def summarize_keys(latencies):
    """Return the 99th percentile in milliseconds, and a text with the other figures."""
    milliseconds = [seconds * 1000 for seconds in latencies]
    details = f"median {statistics.median(milliseconds):.0f}, worst {max(milliseconds):.0f} of {len(latencies):,} keys"
    return statistics.quantiles(milliseconds, n=100)[98], details


def main():
    parser = argparse.ArgumentParser(prog="make bench", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure this part; may be repeated")
    parser.add_argument("--json", action="store_true", help="print an object a line")
    options = parser.parse_args()
    status = 0
    for figure in measure(set(options.only or PARTS)):
        print(json.dumps(asdict(figure)) if options.json else figure, flush=True)
        if figure.is_exceeded:
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
