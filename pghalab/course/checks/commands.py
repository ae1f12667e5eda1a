"""The `command` check, which runs a shell command from the lesson on the nodes and tests its status and output."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from pghalab.course.checks.base import FLAG, ON, TEXT, CheckContext, CheckType, Param, contrast
from pghalab.course.checks.output import search_text
from pghalab.course.checks.probe import TIMEOUT_SECONDS
from pghalab.course.checks.program_logs import format_log_excerpt
from pghalab.course.events import CheckResult
from pghalab.course.patterns import PatternError
from pghalab.course.templating import fill_placeholders
from pghalab.lab.types import LabError, Node, User
from pghalab.text import one_line, truncate

MAX_TIMEOUT_SECONDS = 30.0
"""The largest `timeout` that a lesson may set, because the other checks wait for this one."""
MAX_SHOWN_CHARACTERS = 100
"""The length at which a command or an output is truncated in a message."""
_NO_ANSWERS = ("null", "false", "f", "None")
"""Outputs that are left out of the message, because they add nothing to “the check fails”."""
_ERROR = re.compile(r"error:|\b(?:fatal|panic|alert|failed)\b|^curl: \(", re.IGNORECASE)
_OF_SCRIPT = re.compile(
    r"(?:\S*/|-)?(?:bash|sh|awk|cat|cmp|cut|find|grep|head|jq|ls|sed|tail|test|xargs): |LINE \d|[{+\s]"
)
"""Matches lines that are not worth quoting: errors of the shell and its text tools, source lines, and JSON logs."""
_PSQL_PREFIX = re.compile(r"^psql: error: (?:connection to server .* failed: (?=FATAL|ERROR))?")


async def command(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a command exits with 0, and that its output has the text `prints` or the pattern `matches`.

    The optional parameter `words` describes the expected result, for the message that the user sees.
    """
    text = str(params["command"])
    prints = str(params.get("prints", "")).strip()
    matches = str(params.get("matches", ""))
    user = cast(User, params.get("user", "postgres"))
    timeout = float(params.get("timeout", TIMEOUT_SECONDS))
    words = str(params.get("words", ""))
    if words:
        expected = words
    elif prints:
        expected = f"prints `{one_line(prints)}`"
    else:
        expected = "the command succeeds"
    errors: dict[str | None, str] = {}
    values: dict[str | None, str] = {}

    async def check_node(node: Node) -> tuple[bool, str]:
        node_command = fill_placeholders(text, {"node": node.name, "address": node.address})
        result = await ctx.probe.run(node, node_command, user=user, timeout=timeout)
        status = result.exit_status
        out = result.stdout
        errors[node.name] = format_log_excerpt(ctx.probe, _find_program_error(f"{result.stderr}\n{out}"))
        excerpt = truncate(one_line(out.strip()), MAX_SHOWN_CHARACTERS)
        detail = "" if excerpt in _NO_ANSWERS else excerpt
        if status and params.get("must_run"):
            raise LabError(detail or "the check's command failed without a message", kind="unreachable")
        if status:
            return False, f"the check fails with `{detail}`" if detail else "the check fails"
        printed = f"`{excerpt}`" if excerpt else "nothing"
        if prints and prints not in out:
            if detail:
                values[node.name] = f"the result is {contrast(detail, one_line(prints))}"
            return False, f"the check printed {printed}, not `{one_line(prints)}`"
        if matches and not await _search_output(matches, out):
            if detail:
                values[node.name] = f"the result is {detail}"
            return False, f"the check printed {printed}"
        return True, f"printed `{excerpt}`" if excerpt else "the command succeeds"

    title = words or truncate(one_line(text.strip()), MAX_SHOWN_CHARACTERS)

    def add_observation(result: CheckResult) -> CheckResult:
        return replace(result, observed=values.get(result.node, ""), error=errors.get(result.node, result.error))

    results = await ctx.per_node(params.get("on"), title, expected, check_node)
    return [result if result.ok else add_observation(result) for result in results]


async def _search_output(pattern: str, output: str) -> bool:
    try:
        return await search_text(pattern, output)
    except PatternError as error:
        raise LabError(f"the lesson's pattern is invalid: {error}") from error


def _find_program_error(output: str) -> str:
    """Return the first error of a program that the command has called; empty if there is none."""
    errors = (line for line in output.splitlines() if _ERROR.search(line) and not _OF_SCRIPT.match(line))
    return _PSQL_PREFIX.sub("", next(errors, ""))


CHECKS = {
    "command": CheckType(
        command,
        {
            "on": ON,
            "command": TEXT,
            "prints": Param((str,)),
            "matches": Param((str,)),
            "words": Param((str,)),
            "must_run": FLAG,
            "user": Param((str,), choices=("postgres", "root")),
            "timeout": Param((int, float), maximum=MAX_TIMEOUT_SECONDS),
        },
        describes_script=True,
    )
}
