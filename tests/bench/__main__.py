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
    """Yield figures: name, value, unit, limit or None, details."""
    with tempfile.TemporaryDirectory() as folder:
        os.environ["PGHALAB_STATE_DIR"] = folder
        if "start" in parts:
            seconds_by_name, bare = console.measure_start()
            for name, seconds in seconds_by_name.items():
                details = f"{seconds * 1000:.0f} ms / {bare * 1000:.0f} ms"
                yield f"{name} / empty app", seconds / bare, "x", 2, details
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
                percentile, details = summarize_keys(latencies)
                details += f", while {rate:,.0f} lines/s are printed"
                yield "key to repaint, 99th percentile", percentile, "ms", 50, details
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
        seconds, consoles = classroom.measure_class(instructor_lab)
    yield "lab of a class, for each", seconds, "s", 45, ""
    slowest = max(consoles.opening_seconds)
    yield "opening a shell in a browser", slowest, "s", None, f"the slowest of {classroom.PLACES} at once"
    percentile, details = summarize_keys(consoles.key_seconds)
    details += f", {classroom.PLACES} participants in Chromium"
    yield "key to display in a browser, 99th pct.", percentile, "ms", 150, details
    memory = f"{consoles.memory_bytes / 1e6:.0f} MB"
    yield "console of a participant, idle", consoles.idle_core_share * 100, "% of a core", 5, memory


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
    for name, value, unit, limit, details in measure(options.only or PARTS):
        verdict = "no limit" if limit is None else f"at most {limit}"
        if limit is not None and value > limit:
            verdict += "  EXCEEDED"
            status = 1
        if options.json:
            print(json.dumps({"name": name, "value": value, "unit": unit, "limit": limit}), flush=True)
        else:
            print(f"{name:<38} {value:6.3g} {unit}, {verdict}  {details}", flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
