"""The cluster of a drill: its configuration, its logs, and its repair between two failures.

Each injected failure hits the first server, the node with the lowest number, which is made the leader beforehand.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import shlex
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from pghalab.drill.models import Replication
from pghalab.failures import DRILL_FAILURES, build_undo_script
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.polling import poll
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Lab, LabError, Node, User
from pghalab.text import clean, one_line

NAME = "drill"
"""The name of the program's database and of its user."""
HEALTHY_WITHIN_SECONDS = 240.0
"""The timeout of a repair, to which a few of Patroni's cycles are added."""
POLL_EVERY = 0.5
READ_ONLY = "in a read-only transaction"
"""The end of a replica's error for a write."""
MAX_SERVER_ERRORS = 3
"""How many errors of each server are kept."""
_REPLICAS = """
select count(*), count(*) filter (where sync_state in ('sync', 'quorum')) from pg_stat_replication
where state = 'streaming' and pg_current_wal_lsn() - replay_lsn < 1048576"""
_WAITS_FOR_REPLICA = """
select count(*) > 0 and current_setting('synchronous_commit') not in ('off', 'local') from pg_stat_replication
where sync_state in ('sync', 'quorum')"""
# The fifth field is the process ID. A crash logs no end of its sessions, and a refused login only logs its error.
_COUNT_SESSIONS = """
$1 " " $2 > failed && /terminating connection due to (admin|unexpected)/ { until = "" }
$1 " " $2 > until { next }
/LOG:  starting PostgreSQL/ { split("", sessions) }
/LOG:  connection authorized:/ { sessions[$5] }
/LOG:  disconnection:|FATAL:/ { delete sessions[$5] }
END { for (pid in sessions) count++; print count + 0 }"""
KILL = "while pkill -9 -x 'patroni|postgres'; do sleep 0.05; done"


async def run(node: Node, command: str, *, user: User = "postgres", stdin: str = "", timeout: float = 60.0) -> str:
    """Run a command and return its output; raises LabError if it fails."""
    output = await node.run(command, user=user, stdin=stdin, timeout=timeout)
    if output.exit_status:
        reason = one_line(output.stderr.strip() or output.stdout.strip()) or f"exit status {output.exit_status}"
        raise LabError(f"A command of the drill failed: {reason}", node=node.name, fix="Try again: pghalab drill")
    return output.stdout


def _omit_times(config: Mapping[str, Any]) -> dict[str, Any]:
    """Return a configuration without `ttl`, `loop_wait` and `retry_timeout`, which Patroni may adjust itself."""
    return {key: value for key, value in config.items() if key not in ("ttl", "loop_wait", "retry_timeout")}


def _format_log_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat(" ", "milliseconds").removesuffix("+00:00")


class DrillCluster:
    """The nodes of a drill's lab. Methods raise LabError."""

    def __init__(self, lab: Lab) -> None:
        self.nodes = list(lab.nodes.values())
        self.servers = self.nodes[:DATA_NODES]
        self.first = self.servers[0]
        """The server that is the leader before each failure. Without a proxy, it is the program's first host."""
        self.password = secrets.token_hex(16)
        """The password of the program's user."""
        self.config: dict[str, Any] = {}
        """Patroni's dynamic configuration."""

    @property
    def cycle(self) -> float:
        """An upper bound of the seconds within which Patroni notices any change."""
        return float(self.config.get("ttl", 30)) + 2 * float(self.config.get("loop_wait", 10))

    def node(self, name: str) -> Node:
        """Return a node by its name."""
        return next(node for node in self.nodes if node.name == name)

    async def ask(self, node: Node, path: str, body: Mapping[str, object] | None = None, method: str = "POST") -> str:
        """Call the REST API of a server's Patroni, and return the response. Without a body, the request is a GET."""
        body_options = "" if body is None else f"-X {method} -d @-"
        command = f"curl -sS --fail-with-body {body_options} http://localhost:8008/{path} 2>&1"
        return await run(node, command, stdin=json.dumps(body), timeout=60 + self.cycle)

    async def wait_for(self, condition: Callable[[], Awaitable[object]], goal: str) -> None:
        """Poll `condition` until it is true; `goal` names it in the timeout error.

        A LabError is expected meanwhile and is retried. The timeout error includes the last one.
        """
        reason = ""

        async def is_met() -> bool:
            nonlocal reason
            try:
                return bool(await condition())
            except LabError as error:
                reason = f" {error.node}: {error.what}"
                return False

        if not await poll(is_met, Deadline.fixed(HEALTHY_WITHIN_SECONDS + 2 * self.cycle), POLL_EVERY):
            raise LabError(f"The drill timed out while it waited for {goal}.{reason}", fix="Try again: pghalab drill")

    async def configure(self, patch: Mapping[str, Any], clients: Sequence[str]) -> None:
        """Patch the dynamic configuration, add pg_hba rules for `clients`, and wait until all servers apply both.

        `clients` are the IP addresses from which the program logs in to its database.
        """
        rules = json.loads(await self.ask(self.first, "config"))["postgresql"]["pg_hba"]
        rules = [*(f"host {NAME} {NAME} {address}/32 scram-sha-256" for address in clients), *rules]
        postgresql = patch.get("postgresql", {})
        # `count_sessions` reads these lines.
        parameters = {**postgresql.get("parameters", {}), "log_connections": "on", "log_disconnections": "on"}
        patch = {**patch, "postgresql": {**postgresql, "parameters": parameters, "pg_hba": rules}}
        # The last server gets the highest priorities, so that a program cannot find the new leader by luck.
        prefer = "s/nofailover: false/failover_priority: 2/; s/nosync: false/sync_priority: 2/"
        await run(self.servers[-1], f"sed -i '{prefer}' /pgha/config/patroni.yaml && pkill -HUP -x patroni")
        self.config = json.loads(await self.ask(self.first, "config", patch, "PATCH"))

        async def is_applied() -> bool:
            # Patroni saves this file after it has applied the settings.
            saved = await asyncio.gather(*(run(node, f"cat {PGDATA}/patroni.dynamic.json") for node in self.servers))
            return all(_omit_times(json.loads(text)) == _omit_times(self.config) for text in saved)

        await self.wait_for(is_applied, "Patroni to apply the settings")

    async def read_patroni_warnings(self) -> str:
        """Return the warnings in the log of the first server."""
        return await run(self.first, "grep -h WARNING /var/log/patroni/patroni.log | tail -n 200")

    async def find_leader(self) -> Node:
        """Return the server that has the leader key and accepts writes."""
        for node in self.servers:
            if not (await node.run("curl -sf -m 2 -o /dev/null http://localhost:8008/primary")).exit_status:
                return node
        raise LabError("The cluster has no leader.", node=self.first.name, fix="Try again: pghalab drill")

    async def count_replicas(self, leader: Node) -> tuple[int, int]:
        """Return how many replicas have caught up with the leader, and how many of them are synchronous."""
        streaming, synchronous = (await run(leader, "psql -AtX", stdin=_REPLICAS, timeout=10)).split("|")
        return int(streaming), int(synchronous)

    async def read_replication(self) -> Replication:
        """Return whether the first server makes commits wait for a replica now."""
        answer = await run(self.first, "psql -AtX", stdin=_WAITS_FOR_REPLICA)
        return "synchronous" if answer.strip() == "t" else "asynchronous"

    async def count_sessions(self, server: str, at: float, failed_at: float) -> int:
        """Return how many sessions the program had on a server at some time, from that server's log.

        Sessions that the server has terminated since `failed_at` still count. The program's sockets would show too
        few: if it gives up on a commit and reconnects, its old session keeps waiting for the replica.
        """
        pattern = f"LOG:  starting PostgreSQL|user={NAME},.*(LOG:  (connection authorized|disconnection)|FATAL):"
        command = (
            f"set -o pipefail; grep -ahE '{pattern}' {PGDATA}/log/*.log | sort -s -k 1,2"
            f" | awk -v until='{_format_log_time(at)}' -v failed='{_format_log_time(failed_at)}' '{_COUNT_SESSIONS}'"
        )
        return int(await run(self.node(server), command))

    async def restart_first_server(self, *, is_replaced: bool) -> None:
        """Start the first server after its failure. If another server has replaced it as leader, it is recloned."""
        # A copy works with any settings, and a lab's data is small.
        wipe = f"rm -rf {PGDATA}" if is_replaced else ""
        await run(self.first, f"set -e\n{KILL}\n{wipe}\n{build_undo_script(DRILL_FAILURES)}", user="root")

    async def make_healthy(self, *, synchronous: bool) -> None:
        """Wait until the first server is the leader with two replicas, and fail over to it if needed.

        With `synchronous`, also wait until the last server is a synchronous replica.
        """

        async def is_healthy() -> bool:
            leader = await self.find_leader()
            streaming, in_sync = await self.count_replicas(leader)
            if streaming < len(self.servers) - 1:
                return False
            if leader is not self.first:
                # Unlike a switchover, this also accepts a replica that is not synchronous.
                await self.ask(leader, "failover", {"candidate": self.first.name})
                return False
            # A replica can take over only if its Patroni has finished starting it, and etcd has its new role.
            await asyncio.gather(*(self.ask(node, "replica") for node in self.servers[1:]))
            if not synchronous:
                return True
            members = json.loads(await self.ask(leader, "cluster"))["members"]
            roles_by_name = {member["name"]: member["role"] for member in members}
            return in_sync > 0 and roles_by_name.get(self.servers[-1].name) in ("sync_standby", "quorum_standby")

        await self.wait_for(is_healthy, f"{self.first.name} to lead with two replicas")

    async def read_errors(self, clients: Sequence[str], since: float) -> dict[str, list[str]]:
        """Return the last errors that each server has logged for these client addresses, and PgBouncer's errors."""
        return await self._search_logs(f"host=({'|'.join(clients)}) (ERROR|FATAL):|\\] (WARNING|ERROR) C-", since)

    async def list_refusing(self, clients: Sequence[str], since: float, leader: str) -> list[str]:
        """Return the replicas that have refused a write from these client addresses."""
        refusals = await self._search_logs(f"host=({'|'.join(clients)}) ERROR:.* {READ_ONLY}", since)
        return [name for name in refusals if name != leader]

    async def _search_logs(self, pattern: str, since: float) -> dict[str, list[str]]:
        start = _format_log_time(since)
        # Refused logins are left out, because the drill itself causes them when it checks the probe.
        command = (
            f"cat {PGDATA}/log/*.log /tmp/pgbouncer.log 2> /dev/null | grep -aE {shlex.quote(pattern)}"
            " | grep -av 'is not permitted to log in' | sort"
            f" | awk '$1 \" \" $2 >= \"{start}\"' | sed -E 's/.*(host=[0-9.]+|C-0x[^ ]+ [^ ]+) //' | uniq"
            f" | tail -n {MAX_SERVER_ERRORS}"
        )
        logs = await asyncio.gather(*(run(node, command) for node in self.nodes))
        pairs = zip(self.nodes, logs, strict=True)
        return {node.name: clean(log).replace(self.password, "***").splitlines() for node, log in pairs if log}
