"""Each way in which no client can write to the leader gives the status `broken`, and its cause."""

import asyncio
import time

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import judge_health
from pghalab.cluster.monitor import Monitor
from pghalab.course.running.failure_causes import diagnose_lab_once
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.polling import sleep_after_attempt
from tests.support.live.cluster import start_cluster
from tests.support.live.mistakes import CTL, HBA, ON_LEADER, WAL

pytestmark = [pytest.mark.soak, pytest.mark.nodes(3)]

POSTMASTER = f"$(head -1 {PGDATA}/postmaster.pid)"
RELOAD = f"kill -HUP {POSTMASTER}"
ALTER = f"psql -qc 'set default_transaction_read_only = off' -c \"alter {{}}\" && {RELOAD}"
READ_ONLY = "default_transaction_read_only"
FILL = (
    "setsid nohup /opt/patroni/bin/python3 -c 'import contextlib, time, psycopg\nheld = []\n"
    'with contextlib.suppress(psycopg.Error):\n  while True: held.append(psycopg.connect(""))\ntime.sleep(600)\''
    " > /dev/null 2>&1 & echo $! > /tmp/clients"
)
HANG = "postgresql.recovery_conf.restore_command=case %f in *.history) sleep 600;; esac; false"
WAYS = (
    *(
        ("read-only-default", ALTER.format(f"{who} set {READ_ONLY} = on"), ALTER.format(f"{who} reset {READ_ONLY}"))
        for who in ("database postgres", "role bubba", "system")
    ),
    (None, ALTER.format("system set synchronous_standby_names = 'absent'"),
     ALTER.format("system reset synchronous_standby_names")),
    (None, f"sed -i.good /bubba/d {HBA}; {RELOAD}", f"mv {HBA}.good {HBA}; {RELOAD}"),
    ("connections-used", FILL, "kill $(cat /tmp/clients)"),
    ("server-hangs", f"kill -STOP {POSTMASTER}", f"kill -CONT {POSTMASTER}"),
    ("disk-full", f"mv {WAL} {WAL}.away; ln -s /dev/shm {WAL}; dd if=/dev/zero of=/dev/shm/fill bs=1M; true",
     f"rm /dev/shm/fill {WAL}; mv {WAL}.away {WAL}"),
    ("restore-hangs", f"{CTL} edit-config --force -q -s '{HANG}'; until psql -h {{second}} -U bubba postgres -Atc"
     f" 'show restore_command' | grep sleep; do sleep 0.5; done; {CTL} switchover --candidate {{second}} --force", ""),
)  # fmt: skip
"""The diagnosis unless the alert is enough, and the commands that cause and end it on the leader."""


async def wait_for_status(lab, health, cause=None):
    """Wait until `status` reports this health, and this cause first."""
    async with asyncio.timeout(120):
        while True:
            began = time.monotonic()
            cluster = await Monitor(lab).poll_once()
            diagnoses = (await diagnose_lab_once(lab)).rank_by(find_alerts(cluster)).diagnoses if cause else ()
            print(
                judge_health(cluster),
                [alert.text for alert in find_alerts(cluster)],
                [one.problem for one in diagnoses],
            )
            if (judge_health(cluster), next((one.name for one in diagnoses), None)) == (health, cause):
                return
            await sleep_after_attempt(began, 0.5)


async def test_cluster_without_writes_is_broken(lab):
    assert {name for name, *_ in WAYS} >= ON_LEADER
    await lab.up()
    await start_cluster(lab)
    leader, second, _ = lab.nodes.values()

    async def run(command):
        done = await leader.run(command.replace("{second}", second.name), user="postgres", timeout=120)
        assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"

    for cause, make, undo in WAYS:
        await wait_for_status(lab, "healthy")
        await run(make)
        await wait_for_status(lab, "broken", cause)
        await run(undo or "true")
