"""The story on a real cluster, whose log is rotated and whose connection breaks."""

import asyncio
import json

import pytest

from pghalab.cluster.health import judge_health
from pghalab.cluster.monitor import Monitor
from tests.support.live.monitor_log import MonitorLog

LOG_PATH = "/var/log/patroni/patroni.log"


@pytest.mark.nodes(5)
async def test_switchover_is_told_once_and_no_process_is_left(runner):
    lab = runner.lab
    log = MonitorLog()
    monitor = asyncio.create_task(Monitor(lab, log.publish).run())

    def list_nodes(decision):
        return [event.node for event in log.cluster.events if event.decision == decision]

    try:
        await log.until(lambda: judge_health(log.cluster) == "healthy", 120)
        old = log.value("patroni").leader
        new = next(member.name for member in log.value("patroni").members if member.name != old)
        node = lab.nodes[new]
        request = json.dumps({"leader": old, "candidate": new})
        await node.run(f"curl -sf -d '{request}' localhost:8008/switchover", timeout=60)
        await log.until(lambda: list_nodes("promoted"), 60)
        # The new file, and then the new connection, both repeat the promotion.
        for name, command in (
            ("rotated", f"mv {LOG_PATH} {LOG_PATH}.1; cp -p {LOG_PATH}.1 {LOG_PATH}"),
            ("reconnected", "pkill -x tail"),
        ):
            await node.run(f"{command}; date '+%F %T,%3N INFO: running pg_rewind from {name}' >> {LOG_PATH}")
            await log.until(lambda name=name: any(name in event.evidence for event in log.cluster.events), 60)
    finally:
        monitor.cancel()
        await asyncio.gather(monitor, return_exceptions=True)
    assert list_nodes("switchover") == [old]
    assert list_nodes("promoting") == list_nodes("promoted") == [new]
    for node in lab.nodes.values():
        await node.run("while pgrep -f '[t]ail -F'; do sleep 0.1; done")
