"""Build the message that the learner sees for a failed check.

It consists of the author's failure message (the lesson key `otherwise`), and below it the observed value or error. The
observation is withheld if it would give away an exercise.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final, Literal

from pghalab.course.checks import CHECKS
from pghalab.course.events import NO_EXPECTATION, CheckResult
from pghalab.course.models import CheckSpec, Lesson, Step
from pghalab.course.progress.concealment import GetRecord, get_concealment, get_setup_concealment, has_concealed_fault

Disclosure = Literal["nothing", "errors", "values"]
"""How much of an observation may be shown. `values` includes the errors."""
_WORD: Final = re.compile(r"\w+")
_FILLERS: Final = frozenset({"a", "the", "is", "has", "on", "not", "no", "does", "exist", "exists"})


def decide_disclosure(lesson: Lesson, step: Step, get_record: GetRecord) -> Disclosure:
    """Return how much the failed checks of a step may show without giving an exercise away."""
    own = get_concealment(lesson, step, get_record)
    following = get_setup_concealment(lesson, step, get_record)
    if own.cause or own.fault or following.cause or following.fault or has_concealed_fault(lesson, get_record):
        return "nothing"
    return "errors" if own.solution else "values"


class FailureMessages:
    """Rewrites the failure messages of one round of a step's checks. Call `apply` for each result in order."""

    def __init__(self, disclosure: Disclosure) -> None:
        self._disclosure = disclosure
        self._errors: set[tuple[str | None, str]] = set()

    def apply(self, spec: CheckSpec, result: CheckResult, otherwise: str) -> CheckResult:
        """Return a result with its message for the learner; `otherwise` is the author's failure message, or empty."""
        if result.verdict != "fails" or not result.expected:
            return result
        error = "" if self._disclosure == "nothing" else result.error
        # One error, such as invalid YAML, fails many checks. It proves nothing about their subjects.
        is_repeated = bool(error) and (result.node, error) in self._errors
        self._errors.add((result.node, error))
        if is_repeated and otherwise:
            return replace(result, actual=error, expected=NO_EXPECTATION, observed="", error="")
        if not otherwise:
            return replace(result, actual=error or result.actual, observed="", error="")
        if error:
            observed = error if _adds_words(error, otherwise) else ""
        elif self._disclosure == "values":
            observed = _describe_values(spec, result, otherwise)
        else:
            observed = ""
        return replace(result, actual=otherwise, expected="", observed=observed, error="")


def _describe_values(spec: CheckSpec, result: CheckResult, otherwise: str) -> str:
    """Return the finding of a check; empty if `otherwise` already has it."""
    if spec.name in CHECKS and CHECKS[spec.name].describes_script:
        return result.observed
    return result.actual if _adds_words(result.actual, otherwise) else ""


def _adds_words(finding: str, sentence: str) -> bool:
    # Letter case counts: `160mb` is not `160MB`.
    return bool(set(_WORD.findall(finding)) - set(_WORD.findall(sentence)) - _FILLERS)
