"""A lab in memory after a failover before lesson 12, with the logs of a real one: pgha3 leads, and pgha1 is out."""

from __future__ import annotations

import json

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from tests.support.fake_lab.files import put_file
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.paths import ROOT

RECORDING = ROOT / "tests/recordings/early-failover"
ATTEMPTS = "grep -aoE"
WAL_COUNTS = "pg_waldump"
SERVER_LOG = "ls -1tr /pgdata"
PATRONI_LOG = "ls -1tr /var/log/patroni/patroni.log"
NO_RULE = 'FATAL:  no pg_hba.conf entry for host "192.168.50.10", user "postgres", database "postgres", no encryption'


def read_recording(name: str) -> str:
    """Return a recorded log."""
    return (RECORDING / f"{name}.txt").read_text()


def fail_over_early(lab: FakeLab, sources: FakeSources, *, has_restarted: bool = False) -> None:
    """Put the lab into that state. After a restart, PostgreSQL on pgha1 exits at each start."""
    cluster_of_three(lab, sources)
    patronis = sources.patronis
    patronis["pgha1"], patronis["pgha3"] = patronis["pgha3"], patronis["pgha1"]
    patronis["pgha2"]["timeline"] = 2
    patronis["pgha3"]["timeline"] = 2
    del patronis["pgha1"]["replication_state"]
    config = json.loads(sources.dcs["config"])
    del config["postgresql"]["pg_hba"]
    sources.dcs |= {"leader": "pgha3", "history": '[[1,83886176,"no recovery target specified"]]'}
    put_config(lab, sources, config)
    sources.logins["pgha1", "pgha3"] = (False, NO_RULE)
    lab.nodes["pgha3"].answers[SERVER_LOG] = read_recording("leader")
    old = lab.nodes["pgha1"]
    old.answers[ATTEMPTS] = read_recording("attempts")
    old.answers[WAL_COUNTS] = "1 0\n"
    old.answers[PATRONI_LOG] = read_recording("patroni")
    old.answers[SERVER_LOG] = read_recording("server-restarted" if has_restarted else "server-running")
    if has_restarted:
        del old.processes["postgres"]
        patronis["pgha1"] = {"state": "start failed", "role": "replica"}


def put_config(lab: FakeLab, sources: FakeSources, config: object) -> None:
    """Set the dynamic configuration, and let each Patroni apply it."""
    sources.dcs["config"] = json.dumps(config)
    for name in sources.patronis:
        put_file(lab.nodes[name], PATRONI_MARKER_PATH, sources.dcs["config"])


def rewind(lab: FakeLab, sources: FakeSources) -> None:
    """Let pgha1 stream."""
    lab.nodes["pgha1"].processes["postgres"] = "postgres"
    sources.patronis["pgha1"] = dict(sources.patronis["pgha2"])
