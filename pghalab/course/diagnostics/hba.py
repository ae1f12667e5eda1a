"""Detect common mistakes of learners in the pg_hba rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import ip_address, ip_network

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.writers import find_writer_node
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import (
    NO_SERVER,
    UNKNOWN,
    DiagnosisContext,
    MistakeType,
    Symptom,
    cluster_config,
    data_nodes,
    find_process_user,
    no_nodes,
    on_nodes,
    read_config,
    result_or_unknown,
)
from pghalab.course.diagnostics.fixes import EDIT_CONFIG, RELOAD_PATRONI, format_commands
from pghalab.course.diagnostics.server_state import find_activity, is_server_running
from pghalab.course.diagnostics.setting_sources import (
    SettingSource,
    find_rules_origin,
    get_rules,
    read_applied_config,
    read_file_rules,
)
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.types import Node
from pghalab.text import join_words

_ERRORS = "select rule_number, line_number, error from pg_hba_file_rules where error is not null order by line_number"
_CANNOT_MATCH = "record cannot match because"
"""PostgreSQL reports this error for `hostssl` without `ssl`, but loads the file (src/backend/libpq/hba.c)."""
_LOCAL_NAMES = ("localhost", "samehost", "samenet", "all")


async def describe_rule_change(probe: ClusterProbe, node: Node) -> str:
    """Return where and how to change the rules that a server is using."""
    origin = await find_rules_origin(probe, node)
    if origin is SettingSource.SHARED:
        return EDIT_CONFIG
    reload = RELOAD_PATRONI if origin is SettingSource.LOCAL else "pg_ctl reload"
    return format_commands(f"The rules are in {origin.describe(node)}. After a change,", node.name, reload)


async def no_localhost(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect that no rule lets postgres connect from the node itself, as Patroni and pghalab do."""
    rules = get_rules(await cluster_config(context.probe))
    return [Symptom(())] if rules and not any(_allows_local_postgres(line.split()) for line in rules) else []


def _allows_local_postgres(words: Sequence[str]) -> bool:
    return (
        len(words) >= 5
        and words[0].startswith("host")
        and bool({"all", "postgres"} & set(words[2].split(",")))
        and _includes_localhost(words[3])
        and words[4] != "reject"
    )


def _includes_localhost(address: str) -> bool:
    try:
        return ip_address("127.0.0.1") in ip_network(address, strict=False)
    except ValueError:
        return address in _LOCAL_NAMES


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


async def rules_outdated(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect that the pg_hba.conf of a running server lacks rules of the dynamic configuration."""
    rules = get_rules(await cluster_config(probe))
    # Patroni saves this after it has written pg_hba.conf, so it must be read first.
    is_applied = get_rules(await read_applied_config(probe, node)) == rules
    file_rules = await read_file_rules(probe, node)
    missing = [] if file_rules is None else [rule for rule in rules if rule not in file_rules]
    if not missing or not await is_server_running(probe, node) or await find_activity(probe, node):
        return None
    detail = f"{len(missing)} of {len(rules)}"
    if get_rules(await read_config(probe, node, PATRONI_YAML)):
        cause = f"{PATRONI_YAML} there has its own list postgresql.pg_hba, which wins. Remove that list. Then"
        return Symptom((), detail, format_commands(cause, node.name, RELOAD_PATRONI))
    if not await find_process_user(probe, node, "patroni"):
        return Symptom((), detail, "Patroni writes that file, and is not running there.")
    if await result_or_unknown(probe.patroni(node)) is UNKNOWN:
        return Symptom((), detail, "Patroni does not answer there. `journalctl -u patroni` shows its last lines.")
    if not is_applied:
        return None  # Patroni writes the file in its next loop.
    opening = "To write the file again, without any rule that was added to it by hand,"
    return Symptom((), detail, format_commands(opening, node.name, RELOAD_PATRONI))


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

    return await on_nodes(try_login, lambda context: context.probe.data_nodes())(context)


MISTAKES: Mapping[str, MistakeType] = {
    "hba-no-localhost": MistakeType(
        no_localhost,
        "pg_hba has no rule for 127.0.0.1, so Patroni and pghalab cannot connect.",
        f"Add the rule `host all all 127.0.0.1/32 scram-sha-256`. {EDIT_CONFIG}",
        severity="critical",
        explains=("application-refused", "hba-old", AlertKind.CLIENTS_REFUSED, *NO_SERVER),
    ),
    "hba-error": MistakeType(
        on_nodes(rule_in_error, data_nodes),
        "PostgreSQL on {nodes} cannot read a pg_hba rule ({detail}). The previous rules stay active, but the "
        "next restart fails.",
        "Correct the rule. {command}",
        explains=("application-refused", "replicator-rule", "reload-failed", "hba-old", "edit-overwritten"),
        is_latent=True,
    ),
    "hba-no-ssl": MistakeType(
        on_nodes(rule_without_ssl, data_nodes),
        "The pg_hba rules on {nodes} are active, but `hostssl` matches no client until `ssl` is on ({detail}).",
        "Turn on `ssl` first, as in lesson 25. Until then, these rules need `host`. {command}",
        explains=(
            "application-refused",
            "replicator-rule",
            "hba-no-clients",
            AlertKind.CLIENTS_REFUSED,
            AlertKind.APPLICATION_LOGIN,
            AlertKind.FAILOVER_LOGIN,
        ),
        is_latent=True,
    ),
    "hba-old": MistakeType(
        on_nodes(rules_outdated, data_nodes),
        "pg_hba.conf on {nodes} lacks {detail} rules of the dynamic configuration.",
        "{command}",
        explains=("application-refused", "replicator-rule", "edit-overwritten"),
        is_latent=True,
    ),
    "application-refused": MistakeType(
        application_refused,
        "The application cannot log in on {nodes}: {detail}",
        "{command}",
        scope=no_nodes,
    ),
}
