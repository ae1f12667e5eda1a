"""Measure what a user waits for, on a quiet machine. Exits with 1 if a limit is exceeded."""

import argparse
import asyncio
import json
import os
import statistics
import sys
import tempfile

from tests.bench import classroom, console, failover_report, play
from tests.bench.lab import bench_lab

PARTS = ("start", "goto", "restore", "idle", "keys", "story", "leader", "class", "report", "play")
LAB_PARTS = {"goto", "restore", "idle", "keys", "story", "leader"}


def measure(parts):
    """Yield figures: name, value, unit, limit, details."""
    with tempfile.TemporaryDirectory() as folder:
        os.environ["PGHALAB_STATE_DIR"] = folder
        if "start" in parts:
            *ours, bare = console.measure_start()
            for name, seconds in zip(("list of lessons", "the same after the course"), ours, strict=True):
                details = f"{seconds * 1000:.0f} ms / {bare * 1000:.0f} ms"
                yield f"{name} / bare Textual app", seconds / bare, "x", 1.5, details
        if "class" in parts:
            yield from measure_participants(folder)
        if "report" in parts:
            size, seconds, baseline, memory = failover_report.measure_report()
            details = f"{seconds:.1f} s / {baseline:.1f} s of processor time for {size / 1e9:.2f} GB"
            yield "failover-report / sort -m with grep", seconds / baseline, "x", 5, details
            yield "failover-report, memory", memory / 1e6, "MB", 100, ""
        if "play" in parts:
            yield play.measure_start()
        if not LAB_PARTS & set(parts):
            return
        with bench_lab(folder) as lab:
            # The other parts need the cluster that this creates.
            yield "from nothing to the lesson pg-hba", lab.pghalab("goto", "pg-hba"), "s", 45, ""
            if "restore" in parts:
                lab.pghalab("snapshot", "bench")
                yield "restore a snapshot", lab.pghalab("restore", "bench"), "s", 20, ""
            if "idle" in parts:
                yield "idle console, five nodes", console.measure_idle(lab) * 100, "% of a core", 2.5, ""
            if "keys" in parts:
                latencies, rate = asyncio.run(console.measure_keys(lab))
                slowest = statistics.quantiles(latencies, n=100)[98] * 1000
                yield "key to repaint, 99th percentile", slowest, "ms", 50, f"while {rate:,.0f} lines/s are printed"
            if "story" in parts:
                latencies = [seconds * 1000 for seconds in asyncio.run(console.measure_story(lab))]
                details = f"worst {max(latencies):.0f} of {len(latencies)} decisions"
                yield "log line to decision on the screen", statistics.median(latencies), "ms", 500, details
            if "leader" in parts:
                latencies = [seconds * 1000 for seconds in asyncio.run(console.measure_leader(lab))]
                yield "leader change to display", statistics.median(latencies), "ms", 250, f"worst {max(latencies):.0f}"


def measure_participants(folder):
    """Yield the figures of a class."""
    with bench_lab(folder) as instructor_lab:
        seconds, latencies, processor, memory = classroom.measure_class(instructor_lab)
    yield "lab of a class, for each", seconds, "s", 45, ""
    slowest = statistics.quantiles(latencies, n=100)[98] * 1000
    details = f"median {statistics.median(latencies) * 1000:.0f} ms, {classroom.PLACES} participants in Chromium"
    yield "key to display in a browser, 99th pct.", slowest, "ms", 150, details
    yield "console of a participant, idle", processor * 100, "% of a core", 5, f"{memory / 1e6:.0f} MB"


def main():
    parser = argparse.ArgumentParser(prog="make bench", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure this part; may be repeated")
    parser.add_argument("--json", action="store_true", help="print an object a line")
    options = parser.parse_args()
    holds = True
    for name, value, unit, limit, details in measure(options.only or PARTS):
        holds &= value <= limit
        if options.json:
            print(json.dumps({"name": name, "value": value, "unit": unit, "limit": limit}), flush=True)
        else:
            verdict = "" if value <= limit else "  EXCEEDED"
            print(f"{name:<38} {value:6.3g} {unit}, at most {limit}{verdict}  {details}", flush=True)
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
