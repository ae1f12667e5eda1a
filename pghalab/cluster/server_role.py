"""The SQL query for a PostgreSQL server's replication role (primary or replica) and status, and its parsed result."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from pghalab.cluster import hba
from pghalab.cluster.models import Receiver
from pghalab.lab.types import Lab, Node

APPLICATION_ROLE: Final = "bubba"
SHOP_ROLE: Final = "shop"
"""The roles of the application in the tutorial's cluster, and in one that the learner has built alone."""
IS_CLIENT_ROLE: Final = f"rolname in (current_user, '{APPLICATION_ROLE}')"
"""An SQL condition on `pg_roles` that selects the database roles with which the lab's clients write."""
READ_ONLY_SETTINGS: Final = """
    select setrole, setdatabase, split_part(setting, '=', 2)::boolean as is_on
      from pg_db_role_setting, unnest(setconfig) setting
     where starts_with(setting, 'default_transaction_read_only=')
       and setdatabase in (0, (select oid from pg_database where datname = current_database()))"""
"""A query for the `default_transaction_read_only` settings of database roles and of the current database.

Only new sessions get them, so `current_setting` would be stale.
"""
ARCHIVING: Final = """
    current_setting('archive_mode') in ('always', case when pg_is_in_recovery() then 'always' else 'on' end),
    current_setting('archive_command') || current_setting('archive_library') <> '',
    extract(epoch from last_archived_time)::float8, extract(epoch from last_failed_time)::float8"""
"""Columns from `pg_stat_archiver`: whether the server archives, and the arguments of `find_archive_problem`."""
ROLE_QUERY: Final = f"""
select pg_is_in_recovery(),
       system_identifier::text,
       current_setting('synchronous_standby_names'),
       current_setting('synchronous_commit') not in ('off', 'local'),
       case when current_setting('synchronous_standby_names') <> '' then
           (select coalesce(sourcefile, '') from pg_settings where name = 'synchronous_standby_names') else '' end,
       (select count(*) from pg_stat_replication where state = 'streaming' and sync_state in ('sync', 'quorum')),
       current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
           - current_setting('reserved_connections')::int
           <= (select count(*) from pg_stat_activity where backend_type = 'client backend'),
       exists (select from pg_stat_activity where application_name = 'writer'),
       (select bool_or(coalesce((select is_on from ({READ_ONLY_SETTINGS}) settings where setrole in (0, pg_roles.oid)
                                  order by setrole desc, setdatabase desc limit 1),
                                current_setting('default_transaction_read_only')::boolean))
          from pg_roles where {IS_CLIENT_ROLE}),
       coalesce((select sender_host from pg_stat_wal_receiver where status = 'streaming'), ''),
       (select coalesce(json_agg(json_build_array(
                   host(client_addr), state = 'backup', sync_state in ('sync', 'quorum'))), '[]')
          from pg_stat_replication
         where client_addr is not null and application_name <> 'pghalab'
           and pid not in (select pid from pg_stat_activity where datid is not null)),
       (case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
             else pg_current_wal_flush_lsn() end - '0/0')::int8,
       {ARCHIVING},
       case when not pg_is_in_recovery() then {hba.RULES} end,
       concat_ws(' ', pg_conf_load_time(), (select sum(xmin::text::int8) from pg_authid)),
       coalesce((select rolname::text from pg_authid where rolname = '{APPLICATION_ROLE}'),
                (select rolname::text from pg_authid, pg_database where rolname = '{SHOP_ROLE}' and datname = rolname),
                ''),
       case when not pg_is_in_recovery() then ''
            when pg_is_wal_replay_paused() then 'the replay is paused'
            else coalesce('recovery_min_apply_delay = ' || nullif(current_setting('recovery_min_apply_delay'), '0'), '')
       end
from pg_control_system(), pg_stat_archiver
"""
"""Returns the server's role, the reasons why clients have to wait, and its replication, in one row.

A logical subscriber is connected to a database, and is left out. A replica that has just started reports the
beginning of its WAL segment as received, until new WAL arrives.
"""
_SYNC_STANDBYS: Final = re.compile(r"\s*(?:(?:any|first)\s+)?(\d+)\s*\(", re.IGNORECASE)
"""The number of standbys in `synchronous_standby_names` (PostgreSQL docs: ANY 2 (…), FIRST 2 (…), 2 (…))."""


@dataclass(frozen=True, slots=True)
class ServerRole:
    """The replication role and status of a server, as it reports them."""

    writes: bool
    """The server accepts writes: it is not in recovery."""
    system_id: str
    """The database system identifier."""
    sync_wait: str = ""
    """The setting that makes every commit wait, and where it was set; empty if commits do not wait."""
    full: bool = False
    """All connections for clients are in use."""
    writer: bool = False
    """The sample workload program `writer` is connected."""
    archive_problem: str = ""
    """Why the server cannot archive its WAL; empty if it can, or if it does not have to."""
    read_only_default: bool = False
    """Transactions are read-only unless a client asks otherwise (`default_transaction_read_only`)."""
    source: str = ""
    """The host from which it streams the WAL; empty if there is none."""
    receivers: tuple[Receiver, ...] = ()
    """The servers that stream WAL or take a base backup from it, identified by their IP addresses."""
    position: int | None = None
    """The latest LSN that it has written or received, in bytes."""
    rules: tuple[hba.HbaRule, ...] = ()
    """The pg_hba.conf of a primary; empty if unknown."""
    application_role: str = APPLICATION_ROLE
    """The role with which the application logs in; empty if the server has none."""
    access_version: str = ""
    """A token that changes with each reload, restart or changed database role, to invalidate cached login tests."""
    replay_hold: str = ""
    """Why a replica's WAL replay is delayed or paused; empty if it is not."""

    def rejects_clients(self, lab: Lab, server: Node) -> bool:
        """Return whether its pg_hba.conf admits no client from the lab's other nodes."""
        clients = [node.address for node in lab.nodes.values() if node is not server]
        return bool(self.rules and clients) and not hba.admits_clients(self.rules, clients)


def parse_role(row: Sequence[Any]) -> ServerRole:
    """Parse the row that `ROLE_QUERY` returns."""
    in_recovery, system_id, names, waits, file, streaming, full, writer, read_only, *rest = row
    source, receivers, position, archives, has_command, archived, failed, *rest = rest
    rules, access_version, application_role, replay_hold = rest
    return ServerRole(
        writes=not in_recovery,
        system_id=system_id,
        sync_wait=find_sync_wait(names, file, streaming) if waits and not in_recovery else "",
        full=full,
        writer=writer,
        archive_problem=find_archive_problem(has_command, archived, failed) if archives else "",
        read_only_default=read_only,
        source=source,
        receivers=tuple(Receiver(*receiver) for receiver in receivers),
        position=position,
        rules=tuple(hba.HbaRule(*rule) for rule in rules or ()),
        application_role=application_role,
        access_version=access_version,
        replay_hold=replay_hold,
    )


def find_sync_wait(names: str, file: str, streaming: int) -> str:
    """Return the setting that makes every commit wait, and where it was set; empty if enough standbys confirm commits.

    `names` is `synchronous_standby_names`, set in `file`; `streaming` is the number of synchronous standbys.
    """
    match = _SYNC_STANDBYS.match(names)
    required = int(match[1]) if match else 1
    if not names.strip() or streaming >= required:
        return ""
    sources = {"postgresql.auto.conf": "ALTER SYSTEM", "postgresql.conf": "Patroni's configuration"}
    file_name = file.rpartition("/")[2]
    source = sources.get(file_name, file or "the server")
    return f"synchronous_standby_names = '{names}', set by {source}"


def find_archive_problem(has_command: bool, archived: float | None, failed: float | None) -> str:
    """Return why a server with `archive_mode` archives no WAL, and since when; empty if the last attempt succeeded.

    `archived` and `failed` are the times of the last successful and the last failed attempt (`time.time`).
    """
    if not has_command:
        return "archive_command is empty"
    if failed is None or (archived is not None and archived > failed):
        return ""
    since = "" if archived is None else f" since {time.strftime('%Y-%m-%d %H:%M', time.localtime(archived))}"
    return f"every attempt{since} has failed"
