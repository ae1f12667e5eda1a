"""Change the code in many small ways, and count the changes that the unit tests detect: `make mutants`.

mutmut creates the mutants. A sample of each package is tested, the same one for the same seed. Survivors are listed:
either a test is missing, or the code has no effect. Live tests do not run, so code that only they reach is listed
separately.
"""

import argparse
import json
import random
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

PACKAGES = {
    "checks": "pghalab/course/checks",
    "cluster": "pghalab/cluster",
    "deploy": "pghalab/lab/deploy",
    "export": "pghalab/config_export",
}
GOAL = 0.85
"""The share of tested mutants that has to be detected."""
SAMPLE = 150
"""Mutants of each package that are tested by default. 100 take 1½ to 6 minutes on two busy cores."""
FOLDER = Path("mutants")
REACHED = FOLDER / "mutmut-stats.json"
"""The code that each test reaches. mutmut writes this file when all tests pass on the unchanged code."""
LOG = Path("mutants.log")
LAST = 20
"""Lines of the log that are shown if mutmut fails."""
# Exit statuses that mutmut stores (mutmut/stats.py).
SURVIVED = (0,)
NO_TESTS = (5, 33)
UNTRIED = (None, 2, 34)
TIMED_OUT = (36, 24, -24, 152, 255)

_NONE = "no.such.mutant"


def main():
    """Test a sample of each package's mutants. Return 0 if the goal is reached in all packages."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutants", description=__doc__)
    parser.add_argument("packages", nargs="*", metavar="PACKAGE", help=f"{', '.join(PACKAGES)} (default: all)")
    parser.add_argument("--sample", type=int, default=SAMPLE, metavar="N", help=f"of each package (default: {SAMPLE})")
    parser.add_argument("--seed", type=int, default=1, help="another sample (default: 1)")
    arguments = parser.parse_args()
    unknown = [package for package in arguments.packages if package not in PACKAGES]
    if unknown:
        parser.error(f"there is no package {unknown[0]}; packages are {', '.join(PACKAGES)}")
    began = time.monotonic()
    # This name does not exist, so mutmut fails after it has created the mutants.
    _mutmut(_NONE)
    if not REACHED.is_file():
        return _failed()
    reached = True
    for package in arguments.packages or PACKAGES:
        tried = sorted(results(package))
        random.Random(arguments.seed).shuffle(tried)
        tried = tried[: arguments.sample]
        if not tried:
            print(f"{package}: no mutants were created; does `{PACKAGES[package]}` exist?")
            return 1
        if not _mutmut(*tried):
            return _failed()
        found = results(package)
        left = [name for name in tried if found[name] in (*SURVIVED, *NO_TESTS)]
        unclear = [name for name in tried if found[name] in UNTRIED]
        caught = len(tried) - len(left) - len(unclear)
        reached = reached and caught >= GOAL * len(tried)
        print(f"{package}: {caught} of {len(tried)} mutants caught ({caught / len(tried):.0%}, goal {GOAL:.0%})")
        if late := sum(found[name] in TIMED_OUT for name in tried):
            # On a busy machine, this may have other causes.
            print(f"  {late} of them because their tests did not end in time")
        for name in left:
            if found[name] in SURVIVED:
                print(f"  not detected: {name}")
        apart = Counter(name.rpartition("__mutmut_")[0] for name in left if found[name] in NO_TESTS)
        if apart:
            print(f"  {apart.total()} in functions that no unit test reaches; the live tests did not run:")
        for function, mutants in sorted(apart.items()):
            print(f"    {function}: {mutants}")
        if unclear:
            print(f"  {len(unclear)} were not tested completely")
    print(f"{time.monotonic() - began:.0f} s; `python -m mutmut show NAME` shows what was changed")
    return 0 if reached else 1


def results(package):
    """Return the mutants of a package with the exit status of their tests, or None."""
    return dict(_results(FOLDER / PACKAGES[package]))


def _results(folder):
    for path in sorted(folder.rglob("*.meta")):
        yield from json.loads(path.read_text(encoding="utf-8"))["exit_code_by_key"].items()


def _mutmut(*names):
    """Run mutmut, and return whether it succeeded."""
    with LOG.open("a", encoding="utf-8") as log:
        done = subprocess.run([sys.executable, "-m", "mutmut", "run", *names], stdout=log, stderr=log, check=False)
    return done.returncode == 0


def _failed():
    """Print the reason of mutmut's failure, often a test that fails on the unchanged code."""
    said = LOG.read_bytes().decode(errors="replace") if LOG.exists() else ""
    # mutmut redraws its progress line.
    lines = [line.rpartition("\r")[2].rstrip() for line in said.split("\n") if line.strip()]
    print("\n".join(lines[-LAST:]))
    print(f"The mutants could not be tested. See {LOG}.")
    return 2


if __name__ == "__main__":
    sys.exit(main())
