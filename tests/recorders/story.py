"""Cause failures on a lab with a healthy cluster, and record Patroni's logs together with the monitor's readings.

python -m tests.recorders.story --lab NAME [FAILURE ...]
"""

from __future__ import annotations

import argparse
import asyncio
import gzip
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pghalab.cluster.health import judge_health
from pghalab.cluster.log_watch import LogWatch
from pghalab.cluster.models import Change, ClusterEvent, ClusterState
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.log_reader import PatroniLogReader
from pghalab.codec import to_json
from pghalab.commands.lab_context import open_lab
from pghalab.lab.local_lab import LocalLab
from pghalab.redact import Secrets

FOLDER = Path(__file__).parents[1] / "recordings" / "stories"
MAX_WAIT_SECONDS = 150
CRASH = "pkill -9 -x 'patroni|postgres'"
START = "systemctl start patroni"
CUT_ETCD = "iptables -I OUTPUT -p tcp --dport 2379 -j DROP"
RECONNECT = "iptables -F OUTPUT; iptables -F INPUT"


class Recorder:
    """Causes the failures, and collects what the monitor and the logs report."""

    def __init__(self, lab: LocalLab) -> None:
        self.lab = lab
        self.cluster = ClusterState()
        self.entries: list[dict[str, Any]] = []
        self.leader = ""
        """The leader before the failure."""

    def add_change(self, cluster: ClusterState, change: Change) -> None:
        self.cluster = cluster
        if isinstance(change, ClusterEvent):
            if change.kind != "decision":
                self.entries.append({"at": time.time(), "event": to_json(change)})
        elif change is not None and change != "writes":
            self.entries.append({"at": time.time(), change: to_json(cluster.readings[change])})

    def add_line(self, line: LogLine) -> None:
        self.entries.append({"at": time.time(), "line": to_json(line)})

    async def run(self, node: str, command: str) -> None:
        self.entries.append({"at": time.time(), "command": f"{node}: {command}"})
        output = await self.lab.nodes[node].run(command, timeout=60)
        assert output.exit_status == 0, output

    async def wait(self, condition: Callable[[], object]) -> None:
        async with asyncio.timeout(MAX_WAIT_SECONDS):
            while not condition():
                await asyncio.sleep(0.2)

    async def wait_for_message(self, part: str, times: int = 1) -> None:
        start = len(self.entries)
        await self.wait(lambda: sum(part in str(entry.get("line")) for entry in self.entries[start:]) >= times)

    async def wait_for_successor(self) -> None:
        await self.wait(lambda: set(find_writable_servers(self.cluster.nodes.value)) - {self.leader})
        await self.wait_for_message("no action", 2)

    async def wait_for_health(self) -> None:
        await self.wait(lambda: judge_health(self.cluster) == "healthy")

    def find_members(self, role: str) -> list[str]:
        return [member.name for member in self.cluster.patroni.value.members if member.role == role]

    async def record(self, name: str) -> None:
        await self.wait_for_health()
        self.leader = self.cluster.patroni.value.leader
        is_synchronous = name.endswith("-sync")
        settings = json.dumps({"synchronous_mode": is_synchronous, "failsafe_mode": name.endswith("-failsafe")})
        await self.run(self.leader, f"curl -sf -XPATCH -d '{settings}' localhost:8008/config")
        await self.wait_for_message("no action", 3)
        await self.wait(lambda: bool(self.find_members("Sync Standby")) == is_synchronous)
        self.entries.clear()
        for source in self.cluster.readings:
            self.add_change(self.cluster, source)
        await FAILURES[name](self)
        await self.wait_for_health()
        await self.wait_for_message("no action", 3)
        text = json.dumps(Secrets([self.lab.password]).redact_json(self.entries)).replace(self.lab.prefix, "pgha")
        (FOLDER / f"{name}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))

    async def crash(self) -> None:
        await self.run(self.leader, CRASH)
        await self.wait_for_successor()
        await self.run(self.leader, START)

    async def kill_postgres(self) -> None:
        await self.run(self.leader, "pkill -9 -x postgres")
        await self.wait_for_message("the leader with the lock")

    async def kill_patroni(self) -> None:
        await self.run(self.leader, "pkill -9 -x patroni")
        await self.wait_for_successor()
        await self.run(self.leader, START)

    async def cut_etcd(self) -> None:
        await self.run(self.leader, CUT_ETCD)
        await self.wait(lambda: self.cluster.patroni.value.leader != self.leader)
        await self.wait_for_message("following a", 4)
        await self.run(self.leader, RECONNECT)

    async def cut_replicas_and_power(self) -> None:
        others = [node for node in self.lab.nodes.values() if node.name != self.leader]
        replicas = ",".join(node.address for node in others[:2])
        await self.run(self.leader, f"iptables -I OUTPUT -p tcp --sport 5432 -d {replicas} -j DROP")
        await self.wait_for_message("the leader with the lock", 2)
        addresses = ",".join(node.address for node in others)
        await self.run(self.leader, f"iptables -I OUTPUT -d {addresses} -j DROP; pkill -9 -u postgres")
        await self.wait_for_successor()
        await self.run(self.leader, f"{RECONNECT}; systemctl start etcd; {START}")

    async def cut_etcd_and_replicas(self) -> None:
        replicas = ",".join(self.lab.nodes[name].address for name in self.find_members("Replica"))
        await self.run(self.leader, f"{CUT_ETCD}; iptables -I INPUT -p tcp --dport 5432 -s {replicas} -j REJECT")
        await self.run(self.leader, "pkill -f '^postgres: .*walsender'")
        await self.wait_for_message("is ahead of my wal position", 4)
        await self.run(self.leader, RECONNECT)

    async def freeze(self) -> None:
        await self.run(self.leader, "pkill -STOP -x 'patroni|postgres'")
        await self.wait_for_successor()
        await self.run(self.leader, "pkill -CONT -x 'patroni|postgres'")

    async def stop_etcd(self) -> None:
        third, *first_two = list(self.lab.nodes)[2:]
        for name in first_two:
            await self.run(name, "pkill -9 -x etcd")
        await self.wait_for_message("no action", 4)
        await self.run(third, "pkill -9 -x etcd")
        await self.wait_for_message("demoted self")
        await self.wait_for_message("DCS is not accessible")
        for name in (third, *first_two):
            await self.run(name, "systemctl start etcd")

    async def crash_two(self) -> None:
        victims = [self.leader, *self.find_members("Sync Standby")]
        await asyncio.gather(*(self.run(name, CRASH) for name in victims))
        await self.wait_for_message("not the healthiest", 2)
        await asyncio.gather(*(self.run(name, START) for name in victims))

    async def switch_over(self) -> None:
        request = json.dumps({"leader": self.leader, "candidate": self.find_members("Replica")[0]})
        await self.run(self.leader, f"curl -sf -d '{request}' localhost:8008/switchover")


FAILURES = {
    "crash": Recorder.crash,
    "cut-etcd": Recorder.cut_etcd,
    "kill-postgres": Recorder.kill_postgres,
    "kill-patroni": Recorder.kill_patroni,
    "switchover": Recorder.switch_over,
    "freeze": Recorder.freeze,
    "stop-etcd": Recorder.stop_etcd,
    "cut-etcd-failsafe": Recorder.cut_etcd,
    "cut-etcd-and-replicas": Recorder.cut_etcd_and_replicas,
    "cut-replicas": Recorder.cut_replicas_and_power,
    "cut-replicas-sync": Recorder.cut_replicas_and_power,
    "crash-two-sync": Recorder.crash_two,
}


async def record(lab_name: str, failures: list[str]) -> None:
    async with open_lab(lab_name, read_only=True, link=True) as lab, asyncio.TaskGroup() as group:
        recorder = Recorder(lab)
        tasks = [group.create_task(Monitor(lab, recorder.add_change).run())]
        for node in list(lab.nodes.values())[:3]:
            watch = LogWatch(node, PatroniLogReader(node.name, recorder.add_line))
            watch.follow()
            tasks.append(group.create_task(watch.run()))
        shop = list(lab.nodes.values())[3]
        for name in failures:
            print(name, flush=True)
            await shop.run("writer start", user="postgres")
            await recorder.record(name)
            await shop.run("writer stop", user="postgres")
        for task in tasks:
            task.cancel()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--lab", required=True)
    parser.add_argument("failures", nargs="*", default=list(FAILURES))
    arguments = parser.parse_args()
    asyncio.run(record(arguments.lab, arguments.failures))
