"""Run the live proofs: `python -m tests.prove [NAME ...]`.

A name is a lesson, a night, an example course, or a file of `tests/live` without `test_`. Without a name, all proofs
run except the tutorial, which is part of `make test`. A proof that fails is repeated once on a new lab, and named.
"""

import argparse
import os
import sys
from collections import defaultdict

import pytest

from tests.live.subjects import EXAMPLES, LATER_LESSONS, NIGHTS, TUTORIAL
from tests.paths import ROOT

LIVE = "tests/live"
TUTORIAL_FILE = f"{LIVE}/test_tutorial.py"
LABS = min(8, 2 * (os.cpu_count() or 1) + 1)
"""The most labs at the same time. On a slow machine, `tests.live.capacity` lets fewer run."""
MOST_REPEATS = 4
"""More failures are no accident, and repeating them would take too long."""


def list_proofs():
    """Return the tests of each name."""
    proofs = defaultdict(list)
    for path in sorted((ROOT / LIVE).glob("test_*.py")):
        proofs[path.stem.removeprefix("test_").replace("_", "-")].append(f"{LIVE}/{path.name}")
    for lesson in TUTORIAL:
        proofs[lesson.id].append(TUTORIAL_FILE)
    for lesson in LATER_LESSONS:
        proofs[lesson.id].append(f"{LIVE}/test_lessons.py::test_lesson_is_proven[{lesson.id}]")
    for name in NIGHTS:
        proofs[name].append(f"{LIVE}/test_nights.py::test_night_is_proven[{name}]")
    for name in EXAMPLES:
        proofs[name].append(f"{LIVE}/test_example_courses.py::test_example_course_is_proven[{name}]")
    return proofs


class Results:
    """A plugin of pytest that prints each result at once, and collects the repeated tests.

    pytest prints failures at its end, so a run that exceeds a time limit would not name them.
    """

    def __init__(self):
        self.repeated = {}

    def pytest_runtest_logreport(self, report):
        # xdist appends the name of a group.
        test = report.nodeid.partition("@")[0]
        if report.outcome == "rerun":
            self.repeated[test] = None
        if report.outcome in ("failed", "rerun"):
            print(f"\nFAILED in {report.when} after {report.duration:.0f} s: {test}\n{report.longreprtext}", flush=True)
        elif report.when == "call":
            print(f"\n{report.outcome} in {report.duration:.0f} s: {test}", flush=True)


def prove(tests, labs):
    """Run tests, and return pytest's status. A failed one is repeated at once, beside the others."""
    results = Results()
    parallel = ["-n", str(labs), "--dist", "loadgroup", "--no-loadscope-reorder"]
    repeats = ["--reruns", "1", "--max-suite-reruns", str(MOST_REPEATS)]
    status = pytest.main([*parallel, *repeats, "--durations", "0", "--durations-min", "20", *tests], plugins=[results])
    for test in results.repeated:
        print(f"REPEATED, so find the cause of its first failure above: {test}")
    return status


def main():
    proofs = list_proofs()
    parser = argparse.ArgumentParser(prog="make prove", usage='make prove [ARGS="NAME ..."]')
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(sorted(proofs)))
    names = parser.parse_args().names
    if unknown := sorted(set(names) - set(proofs)):
        parser.error(f"there is no proof {', '.join(unknown)}; to list the names: make prove ARGS=--help")
    tests = list(dict.fromkeys(test for name in names for test in proofs[name])) or [LIVE, "--ignore", TUTORIAL_FILE]
    is_single = len(tests) == 1 and ("::" in tests[0] or tests == [TUTORIAL_FILE])
    return prove(tests, 1 if is_single else LABS)


if __name__ == "__main__":
    sys.exit(main())
