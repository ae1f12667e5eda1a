"""The check of a step's last output."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from pghalab.course.checks.base import TEXTS, CheckContext, CheckType, Param
from pghalab.course.events import NOT_SHOWN, CheckResult
from pghalab.course.patterns import PatternError, check_pattern, matches_text
from pghalab.text import remove_sequences

OUTPUT_CHECK = "the command's output"
"""The name under which this check's results are shown."""


async def search_text(pattern: str, text: str) -> bool:
    """Return whether the pattern matches in any line; raises PatternError, also on timeout."""
    check_pattern(pattern)
    return await asyncio.to_thread(matches_text, pattern, text)


def is_printed(params: Mapping[str, Any], printed: str) -> bool:
    """Return whether the output `printed` has all texts of `params["contains"]`, and matches `params["matches"]`."""
    text = remove_sequences(printed)
    try:
        has_texts = all(str(item) in text for item in params.get("contains", []))
        return has_texts and matches_text(str(params.get("matches", "")), text)
    except PatternError:
        return False


async def output(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the output contains these texts and matches a pattern; `words` describe the pattern to the user."""
    contains = [str(text) for text in params.get("contains", [])]
    matches = str(params.get("matches", ""))
    description = str(params.get("words", "")) or "the expected output"
    expectations = [f"`{text}`" for text in contains]
    if matches or not contains:
        expectations.append(description)
    expected = ", ".join(expectations)
    if ctx.output is None:
        # The output of a typed command that failed is not stored.
        return [CheckResult(OUTPUT_CHECK, False, "the command has not printed the expected output yet", expected)]
    text = remove_sequences(ctx.output)
    missing = [f"`{item}`" for item in contains if item not in text]
    try:
        if matches and not await search_text(matches, text):
            missing.append(description)
    except PatternError as error:
        return [CheckResult(OUTPUT_CHECK, False, f"the lesson's pattern is invalid: {error}", expected)]
    finding = f"{NOT_SHOWN} {', '.join(missing)}" if missing else "printed"
    return [CheckResult(OUTPUT_CHECK, not missing, finding, expected)]


CHECKS = {
    "output": CheckType(
        output, {"contains": TEXTS, "matches": Param((str,)), "words": Param((str,))}, describes_script=True
    )
}
