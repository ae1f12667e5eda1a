"""Clusters as learners build them for lesson 41: right ones in different styles, and flawed ones.

The texts have the lessons' node names and addresses. `NODE` and `ADDRESS` stand for those of the node that gets the
file, and `PASSWORD` for the lab's password.
"""

import asyncio
import re
from dataclasses import dataclass, field, replace

import yaml

from tests.support.live.cluster import START_ETCD, START_PATRONI, wait_on_node

NODES = ("pgha1", "pgha2", "pgha3", "pgha4", "pgha5")
SERVERS = NODES[:3]
SHOP = "psql -h localhost -c \"create role shop login password 'PASSWORD'\" -c 'create database shop owner shop'"
NETWORK = "192.168.50.0/24 scram-sha-256"
LOCAL_RULES = ["local all postgres peer", "host all,replication all 127.0.0.1/32 scram-sha-256"]
RULES = [*LOCAL_RULES, f"host replication replicator {NETWORK}", f"host postgres postgres {NETWORK}"]
SHOP_RULE = f"host shop shop {NETWORK}"

ETCD = """\
name: NODE
data-dir: /pgha/data/etcd
listen-peer-urls: http://0.0.0.0:2380
listen-client-urls: http://0.0.0.0:2379
initial-advertise-peer-urls: http://NODE:2380
advertise-client-urls: http://NODE:2379
initial-cluster: MEMBERS
"""
PATRONI = f"""\
scope: pgha_patroni_cluster
namespace: pgha
name: NODE
log: {{dir: /var/log/patroni}}
restapi: {{listen: "0.0.0.0:8008", connect_address: "NODE:8008"}}
etcd3: {{hosts: ["pgha1:2379", "pgha2:2379", "pgha3:2379", "pgha4:2379", "pgha5:2379"]}}
postgresql:
  listen: 0.0.0.0:5432
  connect_address: NODE:5432
  data_dir: /pgdata/17/data
  authentication:
    superuser: {{username: postgres, password: PASSWORD}}
    replication: {{username: replicator, password: secret of the replicas}}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 4
    retry_timeout: 8
    postgresql:
      use_pg_rewind: true
      pg_hba: {[*RULES, SHOP_RULE]}
"""


@dataclass(frozen=True)
class Build:
    """What a learner writes and runs. The first of the `servers` creates the cluster."""

    etcd: str = ETCD
    members: tuple[str, ...] = NODES
    start_etcd: str = "sudo systemctl start etcd"
    patroni: str = PATRONI
    """If it is empty, the file is the output of `patroni --generate-sample-config`."""
    settings: dict = field(default_factory=dict)
    """Changes of patroni.yaml by the path of their key. None removes the key."""
    settings_by_node: dict = field(default_factory=dict)
    servers: tuple[str, ...] = SERVERS
    start_patroni: str = "sudo systemctl start patroni"
    as_root: str = "true"
    """Runs on each node before anything is started."""
    on_first_leader: str = SHOP
    """Runs before the replicas are added."""


def write_unit(name, command):
    unit = (
        f"[Service]\nUser=postgres\nEnvironment=PATH=/usr/pgsql-17/bin:/usr/bin\nExecStart={command}\nKillMode=process"
    )
    return f"cat > /etc/systemd/system/{name}.service <<END\n{unit}\nEND\n"


RIGHT = {
    "sample": Build(
        patroni="",
        settings={
            "scope": "pgha_patroni_cluster",
            "namespace": "/pgha/",
            "log.dir": "/var/log/patroni",
            "etcd3.hosts": "pgha1:2379,pgha2:2379,pgha3:2379",
            "restapi.listen": "0.0.0.0:8008",
            "postgresql.listen": "ADDRESS,127.0.0.1:5432",
            "postgresql.data_dir": "/pgdata/17/data",
            "postgresql.authentication.superuser.password": "PASSWORD",
            "postgresql.authentication.replication.password": "one",
            "postgresql.authentication.rewind.password": "two",
        },
    ),
    "addresses": Build(
        etcd="""\
name: "NODE"
data-dir: "/pgha/data/etcd/"
initial-cluster-token: shop
initial-cluster-state: new
listen-peer-urls: "http://ADDRESS:2380"
listen-client-urls: "http://127.0.0.1:2379,http://ADDRESS:2379"
initial-advertise-peer-urls: "http://ADDRESS:2380"
advertise-client-urls: "http://ADDRESS:2379"
initial-cluster: "pgha5=http://192.168.50.14:2380,pgha4=http://192.168.50.13:2380,pgha3=http://192.168.50.12:2380,\\
  pgha2=http://192.168.50.11:2380,pgha1=http://192.168.50.10:2380"
""",
        start_etcd=START_ETCD,
        settings={
            "restapi.connect_address": "ADDRESS:8008",
            "postgresql.connect_address": "ADDRESS:5432",
            "postgresql.listen": "*:5432",
            "etcd3.hosts": ",".join(f"192.168.50.{number}:2379" for number in range(10, 15)),
            "postgresql.authentication.replication.username": "repl",
            "postgresql.authentication.rewind": {"username": "rewinder", "password": "another one"},
            "bootstrap.dcs.postgresql.pg_hba": [
                *LOCAL_RULES,
                "host replication repl samenet scram-sha-256",
                "host postgres rewinder samenet scram-sha-256",
                "host shop shop 192.168.50.13/32 scram-sha-256",
                "host all all 0.0.0.0/0 reject",
            ],
        },
        servers=("pgha2", "pgha3", "pgha1"),
        start_patroni=START_PATRONI,
    ),
    "synchronous": Build(
        settings={
            "bootstrap.dcs.synchronous_mode": True,
            "bootstrap.dcs.synchronous_mode_strict": True,
            "bootstrap.dcs.ttl": 35,
            "bootstrap.dcs.loop_wait": 3,
            "bootstrap.dcs.retry_timeout": 12,
            "bootstrap.dcs.postgresql.pg_hba": None,
            "postgresql.pg_hba": [*RULES, SHOP_RULE],
        },
        start_patroni="setsid -f patroni /pgha/config/patroni.yaml > ~/patroni.out 2>&1 < /dev/null",
        on_first_leader=f"PGOPTIONS='-c synchronous_commit=local' {SHOP}",
    ),
    "units": Build(
        as_root=write_unit("etcd", "/usr/bin/etcd --config-file /pgha/config/etcd.yaml")
        + write_unit("patroni", "/opt/patroni/bin/patroni /pgha/config/patroni.yaml"),
        settings={
            "postgresql.bin_dir": "/usr/pgsql-17/bin",
            "bootstrap.initdb": ["data-checksums", {"auth": "scram-sha-256"}],
            "bootstrap.dcs.ttl": 25,
            "bootstrap.dcs.postgresql.parameters": {"wal_log_hints": "off", "max_connections": 50},
            "bootstrap.dcs.postgresql.pg_hba": None,
            "bootstrap.pg_hba": [f"host all,replication all {NETWORK}"],
        },
        servers=("pgha3", "pgha1", "pgha2"),
    ),
    # Without a replication login to itself, a replica's Patroni reports no timeline.
    "fewest-rules": Build(
        settings={
            "postgresql.pgpass": "/var/lib/postgresql/.pgpass",
            "bootstrap.dcs.postgresql.pg_hba": ["host all postgres 127.0.0.1/32 scram-sha-256", *RULES[2:], SHOP_RULE],
        },
    ),
    # Three members lose their quorum, but in failsafe mode the leader does not need one.
    "failsafe": Build(
        members=NODES[2:],
        settings={
            "etcd3.hosts": "pgha3:2379,pgha4:2379,pgha5:2379",
            "bootstrap.dcs.failsafe_mode": True,
            "bootstrap.dcs.postgresql.pg_hba": None,
        },
        on_first_leader=f"echo 'host all,replication all {NETWORK}' >> $PGDATA/pg_hba.conf && pg_ctl reload && {SHOP}",
    ),
}


@dataclass(frozen=True)
class Flaw:
    """A build, and a pattern for the line of its result that fails."""

    build: Build
    line: str


PLAIN = Build()
REWIND = "bootstrap.dcs.postgresql.use_pg_rewind"
HBA = "bootstrap.dcs.postgresql.pg_hba"
OTHER_LOGS = {"logging_collector": "on", "log_directory": "/tmp/logs", "log_destination": "csvlog"}
FLAWED = {
    "three-members": Flaw(
        replace(PLAIN, members=SERVERS),
        "✗ Two etcd members stop the shop stopped selling after .* s, with 1 of 3 members left",
    ),
    "four-members": Flaw(replace(PLAIN, members=NODES[:4]), "✗ Two etcd members stop .* with 2 of 4 members left"),
    "trust": Flaw(
        replace(PLAIN, settings={HBA: [*RULES, SHOP_RULE, "host all reports 10.1.0.0/16 trust"]}),
        "✗ The shop logs in pgha1 asks for no password in line . of pg_hba.conf: “host all reports 10.1.0.0/16 trust”",
    ),
    "long-ttl": Flaw(
        replace(PLAIN, settings={"bootstrap.dcs.ttl": 50}),
        "✗ The leader loses power no order within 45 s; the key of pgha1 has not expired yet, and ttl is 50 s",
    ),
    "no-failover": Flaw(
        replace(PLAIN, settings_by_node={server: {"tags.nofailover": True} for server in SERVERS[1:]}),
        "✗ The leader loses power no order within 45 s; no server has taken the leader key; .* not allowed to promote",
    ),
    "shop-on-one-server": Flaw(
        replace(PLAIN, settings={HBA: None}, settings_by_node={
            server: {"postgresql.pg_hba": [*RULES, SHOP_RULE] if server == "pgha1" else RULES} for server in SERVERS
        }),
        "✗ The leader loses power no order within 45 s; the new leader refuses the shop; pgha.: “no pg_hba.conf entry",
    ),
    "no-rewind": Flaw(
        replace(PLAIN, settings={REWIND: None}),
        "✗ The old leader rejoins pgha1: “(new timeline 2 forked off|requested timeline 2 is not a child)",
    ),
    "no-rule-for-rewind": Flaw(
        replace(PLAIN, settings={HBA: [*RULES[:-1], SHOP_RULE]}),
        "✗ The old leader rejoins pgha1: “no pg_hba.conf entry for host .*, user \"postgres\"",
    ),
    "no-rewind-other-logs": Flaw(
        replace(PLAIN, settings={REWIND: None, "log": None, "bootstrap.dcs.postgresql.parameters": OTHER_LOGS}),
        "✗ The old leader rejoins pgha1: “(new timeline 2 forked off|requested timeline 2 is not a child)",
    ),
    "new-copy": Flaw(
        replace(PLAIN, settings={REWIND: None, "postgresql.remove_data_directory_on_diverged_timelines": True}),
        "✗ The old leader rejoins pgha1 is streaming, but only after a new copy of all data",
    ),
    "rewind-on-one-server": Flaw(
        replace(PLAIN, settings={REWIND: None}, settings_by_node={"pgha1": {"postgresql.use_pg_rewind": True}}),
        "✗ The next leader it does not rejoin: pgha[23]: “(new timeline 3 forked off|requested timeline 3 is not)",
    ),
}  # fmt: skip


def change_settings(text, settings):
    config = yaml.safe_load(text)
    for path, value in settings.items():
        *sections, key = path.split(".")
        section = config
        for name in sections:
            section = section.setdefault(name, {})
        if value is None:
            del section[key]
        else:
            section[key] = value
    return yaml.safe_dump(config, sort_keys=False)


async def run_on(runner, name, command, stdin=None, user="postgres"):
    """Run a command that has to succeed, with the lessons' names, and return its output."""
    node = runner.lab.nodes[runner.names.adapt_text(name)]
    result = await node.run(runner.names.adapt_command(command), user=user, stdin=stdin, timeout=60)
    assert result.exit_status == 0, f"{name}: {command}: {result.stdout}{result.stderr}"
    return result.stdout


class Builder:
    """Builds a cluster on the lab of a runner, in the order of the lesson's milestones."""

    def __init__(self, runner, build):
        self._runner = runner
        self._build = build

    def _get_node(self, name):
        return self._runner.lab.nodes[self._runner.names.adapt_text(name)]

    async def _run(self, name, command, stdin="", user="postgres"):
        node = self._get_node(name)
        values = {"NODE": node.name, "ADDRESS": node.address, "PASSWORD": self._runner.lab.password}

        def fill(text):
            return re.sub("NODE|ADDRESS|PASSWORD", lambda word: values[word[0]], text)

        return await run_on(self._runner, name, fill(command), fill(self._runner.names.adapt_command(stdin)), user)

    async def start_etcd(self):
        build = self._build
        await asyncio.gather(*(self._run(name, build.as_root, user="root") for name in NODES))
        text = build.etcd.replace("MEMBERS", ",".join(f"{name}=http://{name}:2380" for name in build.members))
        for name in build.members:
            await self._run(name, "cat > /pgha/config/etcd.yaml", text)
            await self._run(name, build.start_etcd)

    async def _start_patroni(self, name):
        build = self._build
        text = build.patroni or await self._run(name, "patroni --generate-sample-config")
        text = change_settings(text, build.settings | build.settings_by_node.get(name, {}))
        await self._run(name, "cat > /pgha/config/patroni.yaml", text)
        await self._run(name, build.start_patroni)

    async def start_leader(self):
        name = self._build.servers[0]
        await self._start_patroni(name)
        await wait_on_node(self._get_node(name), "curl -sf localhost:8008/primary")
        await self._run(name, self._build.on_first_leader)

    async def start_replicas(self):
        for name in self._build.servers[1:]:
            await self._start_patroni(name)
