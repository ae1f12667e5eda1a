"""Detect common mistakes of learners in the pg_hba rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.writers import find_writer_node
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import (
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    detect_on,
    on_servers,
)
from pghalab.course.diagnostics.fixes import EDIT_CONFIG, RELOAD_PATRONI, format_commands
from pghalab.course.diagnostics.server_state import find_activity
from pghalab.course.diagnostics.setting_sources import (
    SettingSource,
    find_rules_origin,
)
from pghalab.lab.types import Node
from pghalab.text import join_words

_ERRORS = "select rule_number, line_number, error from pg_hba_file_rules where error is not null order by line_number"
_CANNOT_MATCH = "record cannot match because"
"""PostgreSQL reports this error for `hostssl` without `ssl`, but loads the file (src/backend/libpq/hba.c)."""


async def describe_rule_change(probe: ClusterProbe, node: Node) -> str:
    """Return where and how to change the rules that a server is using."""
    origin = await find_rules_origin(probe, node)
    if origin is SettingSource.SHARED:
        return EDIT_CONFIG
    reload = RELOAD_PATRONI if origin is SettingSource.LOCAL else "pg_ctl reload"
    return format_commands(f"The rules are in {origin.describe(node)}. After a change,", node.name, reload)


async def rule_in_error(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a rule that the server cannot read."""
    errors = [f"line {line}: {error}" for _, line, error in await probe.query(node, _ERRORS)]
    fatal = [error for error in errors if _CANNOT_MATCH not in error]
    return Symptom((), fatal[0], await describe_rule_change(probe, node)) if fatal else None


async def rule_without_ssl(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a `hostssl` rule in a valid pg_hba.conf of a server whose setting `ssl` is off."""
    rows = await probe.query(node, _ERRORS)
    if not rows or not all(f"hostssl {_CANNOT_MATCH}" in error for *_, error in rows):
        return None
    lines = [str(line) for _, line, _ in rows]
    detail = f"line {lines[0]}" if len(lines) == 1 else f"lines {join_words(lines)}"
    return Symptom((), detail, await describe_rule_change(probe, node))


async def application_refused(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that servers refuse the login of `bubba`, the course's application user, from the workload's node."""
    via = find_writer_node(context.probe.lab.nodes, len(context.probe.data_nodes())) or context.all_nodes[-1]

    async def try_login(probe: ClusterProbe, node: Node) -> Symptom | None:
        accepted, message = await probe.login(via, node, "bubba", "postgres")
        if accepted or await find_activity(probe, node):
            return None
        fix = "PostgreSQL's log there may have a DETAIL line with the reason."
        if "pg_hba.conf" in message:
            fix = f"Compare each word of that message with the rules. {await describe_rule_change(probe, node)}"
        return Symptom((), message.rpartition("FATAL:")[2].strip(), fix)

    return await detect_on(context.probe, context.probe.data_nodes(), try_login)


MISTAKES: Mapping[str, MistakeType] = {
    "hba-error": MistakeType(
        Failure.NONE,
        on_servers(rule_in_error),
        "PostgreSQL on {nodes} cannot read a pg_hba rule ({detail}). The previous rules stay active, but the "
        "next restart fails.",
        "Correct the rule. {command}",
        explains=("application-refused", "replicator-rule", "reload-failed", "edit-overwritten"),
    ),
    "hba-no-ssl": MistakeType(
        Failure.NONE,
        on_servers(rule_without_ssl),
        "The pg_hba rules on {nodes} are active, but `hostssl` matches no client until `ssl` is on ({detail}).",
        "Turn on `ssl` first, as in lesson 25. Until then, these rules need `host`. {command}",
        explains=(
            "application-refused",
            "replicator-rule",
            AlertKind.CLIENTS_REFUSED,
            AlertKind.APPLICATION_LOGIN,
            AlertKind.FAILOVER_LOGIN,
        ),
    ),
    "application-refused": MistakeType(
        Failure.GOAL,
        application_refused,
        "The application cannot log in on {nodes}: {detail}",
        "{command}",
    ),
}
