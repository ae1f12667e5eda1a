"""Detect a server that needs pg_rewind after a failover, but whose login to the new leader is refused.

The tutorial has no pg_hba rule for that login until lesson 12. Patroni tries it again in each loop.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import PATRONI_STARTED
from pghalab.course.diagnostics.base import (
    NO_WAL,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    find_process_user,
    on_servers,
    read_config,
)
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.course.diagnostics.gate import has_own_cluster, is_working
from pghalab.course.diagnostics.hba import describe_rule_change
from pghalab.course.diagnostics.server_state import (
    find_data_operation,
    find_patroni_log,
    read_server_tail,
)
from pghalab.course.diagnostics.setting_sources import get_rules, read_applied_config
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.types import Node

FORKED: Final = (
    "forked off current database system timeline|could not start WAL streaming: .* is not in this server's history"
    "|is not a child of this server's history|does not contain minimum recovery point"
)
"""Errors of a server whose WAL continues after the position at which its leader was promoted.

The leader logs the error that it sends to such a server, too, so the pattern needs the replica's part of that line.
"""
LOGGED_IN: Final = "INFO: primary_timeline="
"""Patroni logs this after the login with which it checks whether a rewind is needed."""
REWIND_FAILED: Final = "ERROR: Failed to rewind"
_NO_RULE: Final = "no pg_hba.conf entry"
_REFUSED: Final = f'port 5432 failed: FATAL: +{_NO_RULE} for host "[^"]*", user "postgres"'
_EVENTS: Final = "|".join((PATRONI_STARTED, LOGGED_IN, REWIND_FAILED, f'server at "[^"]*"[^"]*{_REFUSED}'))
_SERVER: Final = re.compile(r'server at "([^"]*)"')
_HAS_WORKED: Final = re.compile("started streaming WAL from primary|is ready to accept connections")
_REJOIN: Final = (
    f"Lesson 12 adds that rule. Until then, press {REPAIR_KEY}, which allows this one login. Patroni then drops "
    "the changes that only the old leader has. If it has no committed ones, `pghalab goto` does the same."
)


async def read_rewind_attempts(probe: ClusterProbe, node: Node) -> list[str]:
    """Return the results of the logins and rewinds that Patroni has tried since its start, the oldest first."""
    log = await find_patroni_log(probe, node)
    # Each refusal adds a traceback, so the last lines of the log cover less than a minute.
    attempts = await probe.read(node, f"grep -aoE {shlex.quote(_EVENTS)} {log} | uniq | tail -n 20")
    return attempts.rpartition(PATRONI_STARTED)[2].strip().splitlines()


async def find_refusing_host(probe: ClusterProbe, node: Node) -> str:
    """Return the host that refused the last login for the rewind that a server needs; else an empty string.

    An old leader that has not diverged logs the same refusal, but streams without a rewind.
    """
    attempts = await read_rewind_attempts(probe, node)
    refusal = _SERVER.match(attempts[-1]) if attempts else None
    if refusal is None or REWIND_FAILED in attempts or await find_data_operation(probe, node):
        return ""
    # After a restart, such a server exits at each start. The latest start may not have reached its error yet.
    log = _HAS_WORKED.split(await read_server_tail(probe, node))[-1]
    return refusal[1] if re.search(FORKED, log) else ""


async def is_locked_out(probe: ClusterProbe, node: Node) -> bool:
    """Return whether only the leader's refusal of the login keeps Patroni from rewinding this server."""
    if not await find_process_user(probe, node, "patroni") or await is_working(probe, node, "patroni"):
        return False
    host = await find_refusing_host(probe, node)
    # In maintenance mode, Patroni starts no server, so a rule would not be enough.
    if not host or (await cluster_config(probe)).get("pause"):
        return False
    leader = await probe.leader()
    return host in (leader.name, leader.address)


async def lacks_rule(probe: ClusterProbe, node: Node) -> bool:
    """Try the login for pg_rewind, and return whether the leader has no pg_hba rule for it.

    Patroni's log is not enough, because its last attempt can be one HA loop old.
    """
    _, refusal = await probe.login(node, await probe.leader(), "postgres", "postgres")
    return _NO_RULE in refusal


async def _has_bootstrap_rules(probe: ClusterProbe) -> bool:
    """Return whether the leader still uses the pg_hba rules from bootstrap, and not a list that the user has set."""
    if get_rules(await cluster_config(probe)):
        return False
    return not get_rules(await read_config(probe, await probe.leader(), PATRONI_YAML))


async def rewind_refused(probe: ClusterProbe, node: Node) -> Symptom | None:
    """Detect a server whose login for pg_rewind was refused. The result's `detail` is the leader's name."""
    if not await is_locked_out(probe, node):
        return None
    leader = await probe.leader()
    # Patroni saves this after it has written pg_hba.conf, so it must be read before the login.
    is_applied = get_rules(await read_applied_config(probe, leader)) == get_rules(await cluster_config(probe))
    if not is_applied or not await lacks_rule(probe, node):
        fix = "The rules may allow it now. Wait a moment, because Patroni tries again in each loop."
    elif await _has_bootstrap_rules(probe) and not await has_own_cluster(probe):
        fix = _REJOIN
    else:
        fix = f"Add a rule for postgres, as in lesson 12. {await describe_rule_change(probe, leader)}"
    return Symptom((), leader.name, fix)


MISTAKES: Mapping[str, MistakeType] = {
    "rewind-refused": MistakeType(
        Failure.PATRONI,
        on_servers(rewind_refused),
        "{nodes} needs a rewind after a failover, but the new leader {detail} had no pg_hba rule for that login.",
        "{command}",
        explains=("server-not-starting", AlertKind.MEMBER_DOWN, AlertKind.REWIND_LOGIN, *NO_WAL),
    ),
}
