"""Run the live proofs: `python -m tests.prove [NAME ...]`.

A name is a lesson, a night, an example course, a file of `tests/live` without `test_`, or `core`. Without a name, all
proofs run. The latest result of each proof is saved, for `--continue` and `--failed`.
"""

import argparse
import signal
import subprocess
import sys
from collections import Counter, defaultdict

import pytest

from tests.support.live.limits import MAX_LABS
from tests.support.live.subjects import EXAMPLES, LATER_LESSONS, NIGHTS, TUTORIAL
from tests.support.paths import ROOT
from tests.support.results import Outcome, Result, append_results, describe_commit, read_results, summarize

LIVE = "tests/live"
RESULTS = ROOT / "build/proofs.jsonl"
PYTEST = [sys.executable, "-m", "pytest"]
CORE = {
    "first start": f"{LIVE}/test_first_start.py::test_console_shows_the_cluster_that_it_has_built",
    "typed tutorial": f"{LIVE}/test_typed_tutorial.py::test_tutorial_is_typed",
    "snapshot": f"{LIVE}/test_released_commands.py::test_learner_builds_the_cluster_and_gets_it_back",
    "failure lesson": f"{LIVE}/test_lessons.py::test_lesson_is_proven[lost-rows]",
    "presentation": f"{LIVE}/test_lessons_in_terminal.py::test_lessons_are_typed_and_presented",
    "class": f"{LIVE}/test_class.py::test_participants_have_labs_of_their_own_and_get_handouts",
    "night": f"{LIVE}/test_nights.py::test_night_is_proven[password]",
    "drill": f"{LIVE}/test_drill.py::test_examples_pass_and_fail_as_the_manual_says",
    "wrong lines": f"{LIVE}/test_wrong_lines.py::test_two_wrong_lines_are_named_and_corrected",
    "what if": f"{LIVE}/test_play.py::test_lost_orders_are_counted_and_the_old_leader_rejoins",
}
"""The proofs of `.ci/run`: one for each thing that a user starts."""
WITH_SEVERAL_LABS = {CORE["class"]}
"""These run alone after the others, so that at most `MAX_LABS` labs are running."""


def list_proofs():
    """Return the arguments of pytest for each name."""
    proofs = defaultdict(list)
    proofs["core"].extend(CORE.values())
    for path in sorted((ROOT / LIVE).glob("test_*.py")):
        proofs[path.stem.removeprefix("test_").replace("_", "-")].append(f"{LIVE}/{path.name}")
    for lesson in TUTORIAL:
        proofs[lesson.id].append(f"{LIVE}/test_tutorial.py")
    for lesson in LATER_LESSONS:
        proofs[lesson.id].append(f"{LIVE}/test_lessons.py::test_lesson_is_proven[{lesson.id}]")
    for name in NIGHTS:
        proofs[name].append(f"{LIVE}/test_nights.py::test_night_is_proven[{name}]")
    for name in EXAMPLES:
        proofs[name].append(f"{LIVE}/test_example_courses.py::test_example_course_is_proven[{name}]")
    return proofs


def collect_tests():
    """Return the ids of all proofs."""
    done = subprocess.run([*PYTEST, "--collect-only", "-q", LIVE], cwd=ROOT, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"{done.stdout}{done.stderr}Cannot collect the proofs.")
    return done.stdout.partition("\n\n")[0].splitlines()


def select_named(tests, names):
    """Return the tests of some names, and keep their order."""
    proofs = list_proofs()
    selected = set()
    for name in names:
        matching = {test for test in tests if test in proofs[name] or test.partition("::")[0] in proofs[name]}
        if not matching:
            sys.exit(f"{name} has only soak tests. Run: make soak ARGS='-k {name.replace('-', '_')}'")
        selected |= matching
    return [test for test in tests if test in selected]


def read_latest(tests):
    """Return the latest result of each of these tests."""
    saved = read_results(RESULTS)
    return [saved.get(test, Result(test)) for test in tests]


def run_pytest(tests, labs):
    """Run tests side by side, and return pytest's status."""
    options = [f"-n{min(labs, len(tests))}", "--dist=loadgroup", "--no-loadscope-reorder"]
    options += [f"--results={RESULTS}", "--print-results"]
    # pytest gets Ctrl+C as well, and needs time to remove its labs.
    handler = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        return subprocess.run([*PYTEST, *options, *tests], cwd=ROOT).returncode
    finally:
        signal.signal(signal.SIGINT, handler)


def run_proofs(tests):
    """Run tests, save their results, and return whether pytest has succeeded."""
    append_results(RESULTS, map(Result, tests))
    if any(test.startswith(f"{LIVE}/test_podman.py") for test in tests):
        subprocess.run(["sh", "scripts/podman.sh"], cwd=ROOT, check=True)
    together = [test for test in tests if test not in WITH_SEVERAL_LABS]
    alone = [test for test in tests if test in WITH_SEVERAL_LABS]
    status = pytest.ExitCode.OK
    if together:
        status = run_pytest(together, MAX_LABS)
    if alone and status in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED):
        status = run_pytest(alone, 1) or status
    return status == pytest.ExitCode.OK


def print_summary(results, names):
    """Print the counts, and the commands that run the rest."""
    print("", *summarize(results), sep="\n")
    passes_by_commit = Counter(result.commit for result in results if result.outcome is Outcome.PASSED)
    del passes_by_commit[describe_commit()]
    for commit, count in passes_by_commit.items():
        print(f"{count} of them passed on other code: {commit}")
    outcomes = {result.outcome for result in results}
    if Outcome.FAILED in outcomes:
        print(f"To repeat the failed proofs: {format_command('--failed', *names)}")
    if outcomes & {Outcome.NOT_RUN, Outcome.SKIPPED}:
        print(f"To run the rest: {format_command('--continue', *names)}")


def format_command(*words):
    arguments = " ".join(words)
    return f'make prove ARGS="{arguments}"'


def parse_arguments(words):
    proofs = list_proofs()
    parser = argparse.ArgumentParser(prog="make prove", usage=format_command("[--continue] [--failed] [NAME ...]"))
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(sorted(proofs)))
    parser.add_argument("--continue", dest="resume", action="store_true", help="run only proofs that have not run yet")
    parser.add_argument("--failed", action="store_true", help="run only proofs that have failed")
    arguments = parser.parse_args(words)
    if unknown := sorted(set(arguments.names) - set(proofs)):
        parser.error(f"there is no proof {', '.join(unknown)}; to list the names: make prove ARGS=--help")
    return arguments


def list_due_outcomes(arguments):
    """Return the earlier outcomes with which a proof runs now."""
    outcomes = []
    if arguments.resume:
        outcomes += [Outcome.NOT_RUN, Outcome.SKIPPED]
    if arguments.failed:
        outcomes.append(Outcome.FAILED)
    return outcomes or list(Outcome)


def main(words):
    """Return 0 only if each selected proof has passed."""
    arguments = parse_arguments(words)
    tests = collect_tests()
    if arguments.names:
        tests = select_named(tests, arguments.names)
    due_outcomes = list_due_outcomes(arguments)
    succeeded = run_proofs([result.test for result in read_latest(tests) if result.outcome in due_outcomes])
    results = read_latest(tests)
    print_summary(results, arguments.names)
    return 0 if succeeded and all(result.outcome is Outcome.PASSED for result in results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
