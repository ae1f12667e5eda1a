"""The command lines of the released manuals, and a user who types them.

`python -m tests.released_commands` prints the released lines that the list lacks.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.paths import ROOT

RELEASES = ("0eeb58a6", "45d1d7aa")
"""The commits of 0.9.0 and 0.10.0."""
LIST = ROOT / "tests/recordings/released-commands.txt"
RUN_BY = "run by "
COVERED_BY = "covered by "
NOT_RUN = "not run: "
MENTION = "only the name of a command"
KINDS = (RUN_BY, COVERED_BY, NOT_RUN, MENTION)
"""How the headings of the list begin."""
SECONDS = 900
"""The limit for a command that hangs."""

_COMMAND = re.compile(r"(?:\$ )?((?:[A-Z_]+=\S+ )*pghalab(?: .*)?)")
_PLACEHOLDER = re.compile(r"(?<!\S)(?:\[[^]]+]|[A-Z][A-Z|]*(?:\.\.\.)?|…)(?!\S)")


def collect(commit: str) -> set[str]:
    """Return the command lines in the README and the manual of a commit; raises CalledProcessError without it."""

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, encoding="utf-8", check=True).stdout

    found: set[str] = set()
    for path in git("ls-tree", "-r", "--name-only", commit, "README.md", "docs").split():
        page = git("show", f"{commit}:{path}") if path.endswith(".md") else ""
        page = re.sub(r" \\\n +", " ", page)  # A command that continues in the next line.
        parts = re.split(r"(?m)^ *```+.*$", page)
        prose = "\n".join(parts[::2])
        code = [*"\n".join(parts[1::2]).splitlines(), *re.findall(r"(?m)^    +(\S.*)", prose)]
        texts = [re.split(r"  +| #", line.strip())[0] for line in code]
        texts += [" ".join(span.split()) for block in prose.split("\n\n") for span in re.findall(r"`([^`]+)`", block)]
        found |= {match[1] for text in texts if (match := _COMMAND.fullmatch(text))}
    return found


def collect_released() -> set[str]:
    """Return the command lines of all `RELEASES`; raises CalledProcessError if a commit is missing."""
    return {line for commit in RELEASES for line in collect(commit)}


def read_list() -> list[tuple[str, str]]:
    """Return each line of the list with its heading."""
    heading = ""
    lines = []
    for line in LIST.read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            heading = line[1:-1]
        elif line and not line.startswith("#"):
            lines.append((line, heading))
    return lines


def to_arguments(line: str, *values: str) -> list[str]:
    """Return the arguments of a line, with a value for each placeholder. Optional ones may be left out at the end."""
    rest = list(values)

    def fill(match: re.Match[str]) -> str:
        assert rest or match[0].startswith("["), f"{line}: no value for {match[0]}"
        return rest.pop(0) if rest else ""

    words = shlex.split(_PLACEHOLDER.sub(fill, line))
    assert not rest, f"{line}: no placeholder for {rest}"
    return words[words.index("pghalab") + 1 :]


@dataclass
class User:
    """Types the lines that the list assigns to one test, in a folder and on a lab of that test."""

    test: str
    folder: Path
    lab: str = ""
    """Without one, the test must hide the engine."""
    names: Mapping[str, str] = field(default_factory=dict)
    """The names of this lab for those in the manuals."""
    typed: set[str] = field(default_factory=set)

    def type(self, line: str, *values: str, status: int | tuple[int, ...] = 0, stdin: str = "", cwd: str = "") -> str:
        """Run a line of the list, check its exit status, and return its output."""
        return self.run(*self._fill(line, values), status=status, stdin=stdin, cwd=cwd)

    def delete(self, line: str, *values: str) -> None:
        """Run a line that deletes data. Without a terminal, it does so only with `--yes`."""
        self.type(line, *values, status=1)
        self.run(*self._fill(line, values), "--yes")

    def run(self, *words: str, status: int | tuple[int, ...] = 0, stdin: str = "", cwd: str = "") -> str:
        """Run any command, check its exit status, and return its output."""
        began = time.monotonic()
        with self._start(words, cwd) as program:
            printed, errors = program.communicate(stdin, timeout=SECONDS)
        print(f"{time.monotonic() - began:5.1f} s  pghalab {' '.join(words)}", flush=True)
        expected = status if isinstance(status, tuple) else (status,)
        assert program.returncode in expected, f"{' '.join(words)}: status {program.returncode}\n{printed}{errors}"
        return printed

    @contextmanager
    def watch(self, line: str) -> Iterator[Callable[[str], str]]:
        """Run a line until the end of the block. The function waits for the next line of output that matches."""
        with self._start(self._fill(line, ())) as program:
            # If the line never comes, this ends the output.
            limit = threading.Timer(SECONDS, program.kill)
            limit.start()

            def wait_for(pattern: str) -> str:
                found = next((text for text in program.stdout or () if re.search(pattern, text)), "")
                assert found, f"{line} did not print {pattern}"
                return found

            try:
                yield wait_for
            finally:
                limit.cancel()

    def _fill(self, line: str, values: Sequence[str]) -> list[str]:
        assert line in dict(read_list()), f"the released manual lacks `{line}`"
        self.typed.add(line)
        return to_arguments(line, *values)

    @contextmanager
    def _start(self, words: Sequence[str], cwd: str = "") -> Iterator[subprocess.Popen[str]]:
        """Start the program. A lab that the line names is replaced by the test's."""
        arguments = [self.names.get(word, word) for word in words]
        if self.lab:
            if arguments[:1] == ["--lab"]:
                arguments = arguments[2:]
            arguments = ["--lab", self.lab, *arguments]
        with subprocess.Popen(
            [sys.executable, "-u", "-m", "pghalab", *arguments],
            cwd=self.folder / cwd,
            text=True,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        ) as program:
            try:
                yield program
            finally:
                program.kill()

    def list_assigned_lines(self) -> list[str]:
        """Return the lines that the list assigns to the test."""
        return [line for line, heading in read_list() if heading == RUN_BY + self.test]

    def check_all_typed(self) -> None:
        """Check that the test has run each line that the list assigns to it."""
        left = set(self.list_assigned_lines()) - self.typed
        assert not left, f"{self.test} has not run {sorted(left)}"


if __name__ == "__main__":
    print("\n".join(sorted(collect_released() - dict(read_list()).keys())))
