"""Check that a step which edits a file with `sed` also shows a diff, so that the learner can use an editor instead."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from pghalab.course.models import Step

_SED: Final = re.compile(r"\bsed (?:-\w+ )*-\w*i\b")
_DIFF: Final = re.compile(r"^```diff\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def edits_file(step: Step) -> bool:
    """Return whether the learner sees a command that changes a file with `sed`."""
    return not step.kind.is_setup and _SED.search(step.kind.target.command) is not None


def read_diff(step: Step) -> list[str]:
    """Return the lines of the step's `diff` blocks. An exercise has them in the text that explains its solution."""
    return "".join(_DIFF.findall(step.after if step.kind.exercise else step.prose)).splitlines()


def check_file_change(step: Step) -> Iterator[str]:
    """Yield the reasons why a learner could not make the step's change with an editor."""
    if not edits_file(step):
        return
    if not any(line.startswith(("+", "-")) for line in read_diff(step)):
        place = "after" if step.kind.exercise else "before"
        yield f"step `{step.id}` changes a file with `sed`: show the lines in a `diff` block {place} the step's block"
    if step.reads_output:
        yield f"step `{step.id}` changes a file with `sed`: check the file or its effect, not the output"
