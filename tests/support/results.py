"""The results of tests, in a file with one line of JSON each."""

import json
import shutil
import subprocess
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass
from enum import StrEnum
from pathlib import Path

from tests.support.paths import ROOT, list_quick_folders


class Outcome(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"
    NOT_RUN = "not run"


class RepeatedSetUp(UserWarning):
    """The first attempt to set up a lab has failed."""


@dataclass
class Result:
    test: str
    outcome: Outcome = Outcome.NOT_RUN
    reason: str = ""
    """Why the test was skipped."""
    commit: str = ""
    seconds: float = 0.0
    repeated_set_up: bool = False


def describe_commit() -> str:
    """Return the commit under test, with `-dirty` if files have changed since."""
    if not (ROOT / ".git").exists() or shutil.which("git") is None:
        return "unknown"
    done = subprocess.run(["git", "describe", "--always", "--dirty"], cwd=ROOT, capture_output=True, text=True)
    return done.stdout.strip() or "unknown"


def append_results(path: Path, results: Iterable[Result]) -> None:
    """Append results in one write, because several runs can share the file."""
    lines = "".join(f"{json.dumps(asdict(result))}\n" for result in results)
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab", buffering=0) as file:
        file.write(lines.encode())


def read_results(path: Path) -> dict[str, Result]:
    """Return the latest result of each test."""
    if not path.exists():
        return {}
    results = {}
    for line in path.read_text(encoding="utf-8").splitlines():
        result = Result(**json.loads(line))
        result.outcome = Outcome(result.outcome)
        results[result.test] = result
    return results


def summarize(results: Collection[Result]) -> list[str]:
    """Return the last lines of a run: the skipped tests, the failed ones, and the counts."""
    lines = describe_skipped(results)
    for result in results:
        if result.repeated_set_up:
            lines.append(f"SET UP TWICE (its warning has the first error): {result.test}")
        if result.outcome is Outcome.FAILED:
            lines.append(f"FAILED: {result.test}")
    counts = Counter(result.outcome for result in results)
    lines.append(", ".join(f"{counts[outcome]} {outcome}" for outcome in Outcome))
    return lines


def describe_skipped(results: Iterable[Result]) -> list[str]:
    """Return each reason for skipping, with the command that runs these tests."""
    files_by_reason = defaultdict(list)
    for result in results:
        if result.outcome is Outcome.SKIPPED:
            files_by_reason[result.reason].append(result.test.partition("::")[0])
    quick_folders = tuple(f"{folder}/" for folder in list_quick_folders())
    lines = []
    for reason, files in files_by_reason.items():
        target = "test" if all(file.startswith(quick_folders) for file in files) else "test-slow"
        arguments = " ".join(sorted(set(files)))
        lines.append(f"SKIPPED {len(files)}: {reason}")
        lines.append(f'  To run: make {target} ARGS="{arguments}"')
    return lines
