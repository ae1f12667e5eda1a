"""Advise what to do after correcting etcd.yaml or patroni.yaml: reload, restart, or replace wrongly created data.

No advice here deletes a file. Data is moved aside. Patroni's keys are deleted only if no other server has any data, and
this one has no table or database of the user.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.patroni import PREFIX
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.patroni_start_order import MemberData, StartContext, decide_start_order, read_start_context
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.comparison import ConfigDifference
from pghalab.course.config_files.reference import ConfigFile, is_running_with
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.base import cluster_config, find_process_user
from pghalab.course.diagnostics.etcd_repair import find_etcdctl
from pghalab.course.diagnostics.fixes import MOVE_DATABASE, MOVE_ETCD_DATA, RELOAD_PATRONI, REPAIR_KEY, format_commands
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.diagnostics.server_state import is_server_running
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node
from pghalab.suggested_commands import complete_commands

_IN_ETCD_DATA: Sequence[Key] = (("initial-cluster",), ("initial-cluster-token",), ("initial-advertise-peer-urls",))
_IN_DATABASE: Sequence[Key] = (("bootstrap",), ("postgresql", "authentication"))
"""These two lists have the settings that take effect only at bootstrap; later starts do not apply changes to them."""
_RELOADABLE: Sequence[Key] = (
    ("log",),
    ("tags",),
    ("restapi", "connect_address"),
    ("postgresql", "connect_address"),
    ("postgresql", "pg_hba"),
)
"""The settings for which a working Patroni needs no restart."""
_COUNT_USER_DATA = """select (select count(*) from pg_stat_user_tables)
  + (select count(*) from pg_database where not datistemplate and datname <> 'postgres')"""


async def describe_repair(probe: ClusterProbe, file: ConfigFile, differences: Sequence[ConfigDifference]) -> str:
    """Return what to do once the file is corrected, each command in a line of its own; raises LabError."""
    if await is_working(probe, file.node, file.program) and not await is_running_with(probe, file):
        if file.program == "etcd":
            return "etcd needs no restart, because it has not read the change."
        return _describe(file, "Then", RELOAD_PATRONI)
    if file.program == "etcd":
        return await _repair_etcd(probe, file, differences)
    return await _repair_patroni(probe, file, differences)


async def _repair_etcd(probe: ClusterProbe, file: ConfigFile, differences: Sequence[ConfigDifference]) -> str:
    if not await find_process_user(probe, file.node, "etcd"):
        return _describe(file, "Then", "sudo systemctl start etcd")
    if await probe.file(file.node, ETCD_MEMBER_DIR) is None and (folder := await _find_etcd_data(probe, file)):
        move = f"mv {shlex.quote(folder)} {ETCD_MEMBER_DIR}"
        return _describe_while_stopped(file, "etcd has put its data in another folder. To move it,", move)
    if _affects_sections(differences, _IN_ETCD_DATA) and await is_newer_than_config(probe, file, ETCD_MEMBER_DIR):
        view = await probe.etcd_view()
        ids = {row.node: row.cluster_id for row in view.endpoints}
        own_id = ids.pop(file.node.name)
        if own_id and own_id not in ids.values() and not view.unsure:
            move = MOVE_ETCD_DATA
            return _describe_while_stopped(file, "etcd has created a cluster of its own. To move its data aside,", move)
    return _describe(file, "Then", "sudo systemctl restart etcd")


async def _find_etcd_data(probe: ClusterProbe, file: ConfigFile) -> str:
    """Return the folder `member` that the running etcd has opened."""
    _, output = await probe.command(file.node, "readlink /proc/$(pgrep -o -x etcd)/fd/*", user="postgres")
    return next((path.removesuffix("/snap/db") for path in output.splitlines() if path.endswith("/snap/db")), "")


async def _repair_patroni(probe: ClusterProbe, file: ConfigFile, differences: Sequence[ConfigDifference]) -> str:
    name = file.node.name
    runs = await find_process_user(probe, file.node, "patroni")
    start = "sudo systemctl restart patroni" if runs else "sudo systemctl start patroni"
    if file.node not in probe.data_nodes():
        return _describe(file, "Then", start)
    situation = await read_start_context(probe)
    others = [member for member in situation.members if member.name != name]
    move = MOVE_DATABASE
    has_data = await probe.file(file.node, f"{PGDATA}/PG_VERSION") is not None
    if await _has_created_cluster(probe, file, differences, situation, has_data=has_data):
        if not await _has_user_data(probe, file):
            reason = "The cluster was created with this file. To create an empty one and keep the old data,"
            commands = await list_new_cluster_commands(probe, file.node, others, [move] if has_data else [])
            return _describe(file, reason, *commands)
        if _affects_sections(differences, [("postgresql", "authentication")]):
            reason = "The roles were created with this file, so correct them too, with `alter role` in psql. Then"
            return _describe(file, reason, RELOAD_PATRONI if runs else start)
    only_bootstrap = all(difference.key[:1] == ("bootstrap",) for difference in differences)
    if only_bootstrap and await is_working(probe, file.node, "patroni"):
        return await _repair_created_cluster(probe, file, differences, situation)
    if _affects_sections(differences, [("scope",), ("namespace",)]) and await is_running_with(probe, file):
        if situation.leader not in ("", name):
            reason = "This server has left the cluster. To move its data aside and copy the leader's,"
            return _describe_while_stopped(file, reason, move)
        if any(member.data != "empty" for member in others):
            reason = "This server may have rows that the others lack. To save them first,"
            return _describe(file, reason, "pg_dumpall -f /pgha/saved.sql", start)
    if all(difference.concerns(_RELOADABLE) for difference in differences) and await is_working(
        probe, file.node, "patroni"
    ):
        return _describe(file, "Then", RELOAD_PATRONI)
    if runs and _affects_sections(differences, [("restapi", "connect_address")]):
        reason = "Patroni refuses to start while its old address in etcd answers. To remove that address,"
        return _describe_while_stopped(
            file, reason, f"{await find_etcdctl(probe, file.node)} del {PREFIX}members/{name}"
        )
    if not runs and decide_start_order(situation, name).verdict in ("first", "refuse"):
        return complete_commands(
            f"Then press {REPAIR_KEY}, or run `pghalab goto` with the number of your lesson. "
            "Both start the last leader first."
        )
    if situation.leader == name and await probe.streaming():
        return _describe(file, "Patroni then needs a restart, which can change the leader. For that,", start)
    return _describe(file, "Then", start)


async def _has_created_cluster(
    probe: ClusterProbe,
    file: ConfigFile,
    differences: Sequence[ConfigDifference],
    situation: StartContext,
    *,
    has_data: bool,
) -> bool:
    """Return whether Patroni has bootstrapped a cluster from the wrong lines, and no other server has data yet."""
    is_alone = all(member.data == "empty" for member in situation.members if member.name != file.node.name)
    if not (is_alone and situation.etcd_answers and "initialize" in await probe.dcs()):
        return False
    if has_data:
        return _affects_sections(differences, _IN_DATABASE) and await is_newer_than_config(
            probe, file, f"{PGDATA}/PG_VERSION"
        )
    return _affects_sections(differences, [("postgresql", "data_dir")])


async def _has_user_data(probe: ClusterProbe, file: ConfigFile) -> bool:
    """Return whether the running server has a table or a database that a new cluster would lack; raises LabError."""
    return await is_server_running(probe, file.node) and await probe.query(file.node, _COUNT_USER_DATA) != [(0,)]


async def _repair_created_cluster(
    probe: ClusterProbe, file: ConfigFile, differences: Sequence[ConfigDifference], situation: StartContext
) -> str:
    """Return the advice for a corrected `bootstrap` section if the cluster has replicas or the user's data."""
    reason = "Patroni reads `bootstrap` only when it creates a cluster"
    keys = [difference.key for difference in differences if difference.expected]
    rules = [key[2].removeprefix("- ") for key in keys if key[:-1] == ("bootstrap", "pg_hba")]
    if not rules or get_value(await cluster_config(probe), "postgresql", "pg_hba"):
        return f"{reason}. To change this cluster, use `patronictl edit-config`."
    servers = [member.name for member in situation.members if member.data != "empty"]
    append = f"'cat >> {PGDATA}/pg_hba.conf; pg_ctl reload'"
    commands = [f"echo {shlex.quote(rule)} | ssh {name} {append}" for rule in rules for name in servers]
    return _describe(file, f"{reason}. If this one lacks the rule,", *commands)


async def list_new_cluster_commands(
    probe: ClusterProbe, node: Node, others: Sequence[MemberData], moves: Sequence[str]
) -> list[str]:
    """Return the commands that create the cluster again on one server. The `others` must have no data.

    `others` are the remaining servers, and `moves` are the commands that move this server's old data aside.
    """
    # A waiting Patroni would create the cluster itself as soon as the keys are gone.
    waiting = [member.name for member in others if member.patroni_runs]
    commands = [f"ssh {name} sudo systemctl stop patroni" for name in waiting]
    commands += [
        "sudo systemctl stop patroni",
        *moves,
        f"{await find_etcdctl(probe, node)} del --prefix {PREFIX}",
        "sudo systemctl start patroni",
    ]
    if waiting:
        commands.append("until pg_isready; do sleep 1; done")
    commands += [f"ssh {name} sudo systemctl start patroni" for name in waiting]
    return commands


def _affects_sections(differences: Sequence[ConfigDifference], sections: Sequence[Key]) -> bool:
    return any(difference.key[: len(section)] == section for difference in differences for section in sections)


async def is_newer_than_config(probe: ClusterProbe, file: ConfigFile, path: str) -> bool:
    """Return whether `path` on the node is newer than the configuration file."""
    _, output = await probe.command(file.node, f"find {path} -maxdepth 0 -newer {file.path}")
    return output.strip() == path


def _describe_while_stopped(file: ConfigFile, reason: str, command: str) -> str:
    unit = file.program
    return _describe(file, reason, f"sudo systemctl stop {unit}", command, f"sudo systemctl start {unit}")


def _describe(file: ConfigFile, opening: str, *commands: str) -> str:
    return format_commands(opening, file.node.name, *commands)
