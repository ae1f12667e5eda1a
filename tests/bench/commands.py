"""Measurements of commands that print a report or write a document, each beside the same job by hand."""

import subprocess
import sys
import time
from pathlib import Path

from pghalab.course.parsing.loader import load_course
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import load_settings
from tests.bench.finished_course import write_finished_course

PGHALAB = (sys.executable, "-m", "pghalab")
ROUNDS = 3
BY_HAND = ("patronictl list", "etcdctl endpoint status --cluster --write-out=table")
STATUS_BROKEN = 4


def measure_handouts():
    """Yield the name of each selection of lessons, its seconds, and those of markdown-it for the same files."""
    lessons = load_course().lessons
    for name, words, selected in (("one lesson", [lessons[9].id], lessons[9:10]), ("all lessons", [], lessons)):
        convert = [sys.executable, "-m", "markdown_it.cli.parse", *(str(lesson.path) for lesson in selected)]
        yield name, time_fastest([*PGHALAB, "handout", *words]), time_fastest(convert)


def measure_journal_exports():
    """Yield a number of courses, the seconds to export them as a runbook, and those to print them with json.tool."""
    for courses in (1, 10):
        lab = f"bench-journal-{courses}"
        write_finished_course(state_dir(lab), courses)
        journal = Path(state_dir(lab), "journal", "journal.jsonl")
        export = [*PGHALAB, "--lab", lab, "journal", "export", "--all"]
        # A journal keeps the outputs of fewer than three courses, and the export reports the missing ones.
        seconds = time_fastest(export, status=0 if courses == 1 else 1)
        yield courses, seconds, time_fastest([sys.executable, "-m", "json.tool", "--json-lines", journal])


def measure_reports(lab):
    """Yield the name of each report on a healthy and on a broken lab, its seconds, and those of `BY_HAND`.

    The lab is left without a quorum.
    """
    containers = [f"{load_settings(lab.name).prefix}{number}" for number in range(1, 6)]
    status = [*PGHALAB, "--lab", lab.name, "status"]
    doctor = [*PGHALAB, "--lab", lab.name, "doctor", "--lab"]
    by_hand = [["docker", "exec", "--user=postgres", containers[0], "bash", "-lc", command] for command in BY_HAND]

    baseline = sum(map(time_fastest, by_hand))
    yield "status, healthy", time_fastest(status), baseline
    yield "doctor --lab, healthy", time_fastest(doctor), baseline

    for container in containers[2:]:
        subprocess.run(["docker", "exec", container, "pkill", "-9", "-x", "etcd"], check=True)
    # These take many seconds each, most of them in timeouts, so they vary little.
    baseline = sum(time_fastest(command, rounds=2, status=1) for command in by_hand)
    yield "status, no quorum", time_fastest(status, rounds=2, status=STATUS_BROKEN), baseline
    yield "doctor --lab, no quorum", time_fastest(doctor, rounds=2, status=1), baseline


def time_fastest(argv, *, rounds=ROUNDS, status=0):
    """Return the seconds of a program's fastest run. Each run must end with `status`."""
    seconds = []
    for _ in range(rounds):
        began = time.perf_counter()
        done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
        seconds.append(time.perf_counter() - began)
        if done.returncode != status:
            raise RuntimeError(f"{argv} ended with {done.returncode}:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return min(seconds)
