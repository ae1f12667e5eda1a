"""Create and query the database and the role of the user's program in a drill.

The option `--init` names an SQL file that creates its schema, and `--check` one whose queries return no rows if its
data is correct. Functions raise LabError.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from pghalab.drill.cluster import NAME, DrillCluster, run
from pghalab.lab.ssh.node import MAX_CAPTURED_CHARACTERS
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words, one_line

MAX_SCRIPT_SECONDS = 600.0
"""The timeout for an SQL file of the user."""
_PSQL = "psql -qAtX -v ON_ERROR_STOP=1"
_AS_OWNER = f"{_PSQL} -d {NAME} -c 'set role {NAME}'"
_EXTENSION = re.compile(r'^\s*create\s+extension\s+(?:if\s+not\s+exists\s+)?"?([\w-]{1,63})', re.I | re.M)
# A partition counts for its table. TOAST is left out, because an update of a long value inserts and deletes there.
_TABLES = """
select coalesce(json_object_agg(pg_relation_filenode(oid), coalesce(pg_partition_root(oid), oid)::regclass), '{}')
from pg_class
where relkind in ('r', 'm') and oid >= 16384 and pg_relation_filenode(oid) is not null"""


async def create_database(cluster: DrillCluster) -> int:
    """Create the program's user and database, and return the OID of the database."""
    script = (
        f"create role {NAME} login password '{cluster.password}'; create database {NAME} owner {NAME};"
        f"select oid from pg_database where datname = '{NAME}';"
    )
    return int(await run(await cluster.find_leader(), _PSQL, stdin=script))


async def load_schema(leader: Node, script: str) -> None:
    """Run the SQL script of `--init`. The program's role owns all objects that the script creates."""
    # Most extensions need a superuser, and a dump also comments on them as their owner.
    await run(leader, _PSQL, stdin=f"alter role {NAME} superuser")
    output = await leader.run(
        f"{_AS_OWNER} -f - > /dev/null", user="postgres", stdin=script, timeout=MAX_SCRIPT_SECONDS
    )
    await run(leader, _PSQL, stdin=f"alter role {NAME} nosuperuser")
    if not output.exit_status:
        return
    fix = "Correct the file. For a dump: pg_dump --no-owner --no-privileges"
    if "is not available" in output.stderr:
        available = (await run(leader, _PSQL, stdin="select name from pg_available_extensions")).split()
        if missing := sorted({name.lower() for name in _EXTENSION.findall(script)} - set(available)):
            fix = (
                f"The nodes lack {join_words(missing)}. Leave out each of them, and the tables that need it: "
                "pg_dump --exclude-extension NAME --exclude-table NAME"
            )
    raise LabError(f"The file of --init failed: {_find_error(output.stderr)}", fix=fix)


async def run_check(leader: Node, script: str) -> list[str]:
    """Run the file of `--check` in read-only transactions, and return the rows of its queries."""
    command = f"{_AS_OWNER} -c 'set default_transaction_read_only = on' -0 -F ' | ' -P null=NULL -f -"
    output = await leader.run(command, user="postgres", stdin=script, timeout=MAX_SCRIPT_SECONDS)
    if output.exit_status:
        fix = "It needs queries that only read, and that return no row if the data is right."
        raise LabError(f"The file of --check failed: {_find_error(output.stderr)}", fix=fix)
    if len(output.stdout) >= MAX_CAPTURED_CHARACTERS:
        fix = "Select fewer columns, or add LIMIT. One row is enough to fail."
        raise LabError("The file of --check returned more than 1 MB.", fix=fix)
    return [one_line(row) for row in output.stdout.split("\0")[:-1]]


async def fetch_table_names(leader: Node) -> dict[int, str]:
    """Return the names of the program's tables by their relfilenode, which is how the WAL names them."""
    tables = json.loads(await run(leader, f"{_PSQL} -d {NAME}", stdin=_TABLES))
    return {int(file): one_line(name) for file, name in tables.items()}


@asynccontextmanager
async def lock_out(cluster: DrillCluster) -> AsyncGenerator[None]:
    """Terminate the program's sessions on all servers, and refuse its logins during the `with` block.

    If the block raises an exception, logins stay refused.
    """
    await _allow_login(cluster, allowed=False)
    end_sessions = f"select pg_terminate_backend(pid) from pg_stat_activity where usename = '{NAME}'"
    await asyncio.gather(*(run(node, _PSQL, stdin=end_sessions) for node in cluster.servers))
    yield
    await _allow_login(cluster, allowed=True)


async def _allow_login(cluster: DrillCluster, *, allowed: bool) -> None:
    async def is_replicated() -> bool:
        query = f"select rolcanlogin = {allowed} from pg_roles where rolname = '{NAME}'"
        answers = await asyncio.gather(*(run(node, _PSQL, stdin=query) for node in cluster.servers))
        return all(answer.strip() == "t" for answer in answers)

    await run(cluster.first, _PSQL, stdin=f"alter role {NAME} {'login' if allowed else 'nologin'}")
    await cluster.wait_for(is_replicated, "the replicas to receive a change of the program's user")


def _find_error(stderr: str) -> str:
    lines = stderr.replace("psql:<stdin>:", "line ").splitlines() or [""]
    return one_line(next((line for line in lines if "error:" in line.lower()), lines[-1]))
