"""The customer's requirements, and the table with a finding for each."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Final

MAX_COLUMNS: Final = 64
"""The width that a lesson's page has for an output beside the map, in a terminal of 120 columns."""
MAX_EVIDENCE_CHARACTERS: Final = 260
_LABEL_COLUMNS: Final = 24
ACCEPTED: Final = "Your cluster meets all five requirements."


class Requirement(Enum):
    LOGINS = "The shop logs in"
    ETCD = "Two etcd members stop"
    POWER_CUT = "The leader loses power"
    REJOIN = "The old leader rejoins"
    NEXT_LEADER = "The next leader"


class Outcome(Enum):
    PASSED = "✓"
    FAILED = "✗"
    UNKNOWN = "?"
    UNTESTED = "·"


@dataclass(frozen=True)
class Finding:
    outcome: Outcome
    evidence: str
    """The measured value, or the observation that the outcome rests on."""


NOT_TESTED: Final = Finding(Outcome.UNTESTED, "not tested")


class Unmet(Exception):
    """The cluster was observed to miss a requirement. The message is the evidence."""


class Unknown(Exception):
    """A requirement could not be observed. The message is the reason."""


def is_accepted(findings: Mapping[Requirement, Finding]) -> bool:
    return all(findings.get(requirement, NOT_TESTED).outcome is Outcome.PASSED for requirement in Requirement)


def format_result(findings: Mapping[Requirement, Finding]) -> str:
    """Return a line for each requirement, and the verdict."""
    lines = []
    for requirement in Requirement:
        finding = findings.get(requirement, NOT_TESTED)
        label = f"{finding.outcome.value} {requirement.value:{_LABEL_COLUMNS}}"
        evidence = textwrap.shorten(finding.evidence, MAX_EVIDENCE_CHARACTERS, placeholder=" …")
        lines += textwrap.wrap(
            evidence, MAX_COLUMNS, initial_indent=label, subsequent_indent=" " * len(label), break_on_hyphens=False
        )
    if is_accepted(findings):
        lines.append(ACCEPTED)
    return "\n".join(lines)
