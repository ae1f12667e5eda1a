"""Equivalent ways to write and start a working cluster for lesson 41.

A *spelling* has one choice for each aspect, such as `pg_listen=own`. The texts use the placeholders of `own_builds`.
"""

from dataclasses import dataclass

import yaml

from tests.support.live.own_builds import NETWORK, NODES, SERVERS, SHOP_RULE, Build, write_unit

HOME = "/var/lib/postgresql"
OWN_FOLDER = f"{HOME}/own"
"""The parent of all folders that a spelling invents, so that one command removes them."""
ADDRESSES = {name: f"192.168.50.{number}" for number, name in enumerate(NODES, 10)}
DETACHED = f"> {OWN_FOLDER}/PROGRAM.out 2>&1 < /dev/null"
ETCD_UNIT = write_unit("etcd", "/usr/bin/etcd --config-file /pgha/config/etcd.yaml")
PATRONI_UNIT = write_unit("patroni", "/opt/patroni/bin/patroni /pgha/config/patroni.yaml")
BY_NAME = {name: name for name in NODES} | {"NODE": "NODE"}
BY_ADDRESS = ADDRESSES | {"NODE": "ADDRESS"}

CHOICES = {
    "members": {"five": NODES, "first-three": SERVERS, "last-three": NODES[2:]},
    "etcd_listen": {
        "any": "http://0.0.0.0:2379",
        "own": "http://ADDRESS:2379",
        "own-loopback": "http://ADDRESS:2379,http://127.0.0.1:2379",
        "localhost-own": "http://localhost:2379,http://ADDRESS:2379",
    },
    "peer_listen": {"any": "http://0.0.0.0:2380", "own": "http://ADDRESS:2380"},
    "etcd_urls": {"names": BY_NAME, "addresses": BY_ADDRESS},
    "etcd_data": {"plain": "/pgha/data/etcd", "trailing": "/pgha/data/etcd/", "doubled": "/pgha//data/etcd"},
    "etcd_log": {"stderr": None, "file": [f"{OWN_FOLDER}/logs/etcd.log"]},
    "etcd_start": {
        "systemctl": "sudo systemctl start etcd",
        "unit": "sudo systemctl start etcd",
        "nohup": f"nohup etcd --config-file=/pgha/config/etcd.yaml {DETACHED} &",
        "relative": f"cd /pgha/config; setsid -f etcd --config-file etcd.yaml {DETACHED}",
        "doubled": f"cd /tmp; nohup /usr/bin/etcd --config-file /pgha//config/etcd.yaml {DETACHED} &",
    },
    "first_server": {"pgha1": SERVERS, "pgha3": SERVERS[::-1]},
    "namespace": {"plain": "pgha", "leading": "/pgha", "both": "/pgha/"},
    "dcs_key": {"list": "list", "commas": "commas", "host": "host", "url": "url"},
    "dcs_hosts": {"names": BY_NAME, "addresses": BY_ADDRESS},
    "api_listen": {"any": "0.0.0.0:8008", "own": "ADDRESS:8008", "name": "NODE:8008"},
    "api_address": {"name": "NODE:8008", "address": "ADDRESS:8008"},
    "pg_listen": {
        "any": "0.0.0.0:5432",
        "star": "*:5432",
        "own": "ADDRESS:5432",
        "name": "NODE:5432",
        "own-loopback": "ADDRESS,127.0.0.1:5432",
    },
    "pg_address": {"name": "NODE:5432", "address": "ADDRESS:5432"},
    "pg_data": {"plain": "/pgdata/17/data", "trailing": "/pgdata/17/data/", "doubled": "/pgdata//17/data"},
    "bin_dir": {"path": None, "link": "/usr/pgsql-17/bin/", "debian": "/usr/lib/postgresql/17/bin"},
    "patroni_log": {
        "usual": "/var/log/patroni",
        "trailing": "/var/log/patroni/",
        "other": f"{OWN_FOLDER}/logs",
        "none": None,
    },
    "pg_log": {"stderr": None, "relative": "pg_log", "other": f"{OWN_FOLDER}/logs"},
    "sockets": {"usual": None, "data": ".", "tmp": "/tmp", "other": f"{OWN_FOLDER}/sockets/"},
    "local_login": {"tcp": False, "socket": True},
    "superuser": {"postgres": "postgres", "dba": "dba"},
    "password": {"lab": "PASSWORD", "own": "of-the-superuser"},
    "replication": {"replicator": "replicator", "repl": "repl"},
    "rewind": {"superuser": None, "rewinder": "rewinder"},
    "rules": {
        "shared": "bootstrap.dcs.postgresql.pg_hba",
        "bootstrap": "bootstrap.pg_hba",
        "local": "postgresql.pg_hba",
    },
    "local_rules": {"all": "all", "no-replication": "no-replication", "fewest": "fewest"},
    "pgpass": {"usual": None, "tmp": "/tmp/pgpass", "home": f"{HOME}/.pgpass"},
    "patroni_start": {
        "systemctl": "sudo systemctl start patroni",
        "unit": "sudo systemctl start patroni",
        "nohup": f"nohup patroni /pgha/config/patroni.yaml {DETACHED} &",
        "relative": f"cd /pgha/config; setsid -f patroni patroni.yaml {DETACHED}",
        "parent": f"cd /pgha/data; nohup /opt/patroni/bin/patroni ../config/patroni.yaml {DETACHED} &",
    },
    "shop": {"created": True, "not-yet": False},
}
"""The value of each choice, by aspect. The first choice is the default, and is closest to the lesson's solution."""
DEFAULTS = {aspect: next(iter(choices)) for aspect, choices in CHOICES.items()}

BASE = """\
scope: pgha_patroni_cluster
name: NODE
postgresql:
  basebackup: [no-sync, checkpoint: fast]
bootstrap:
  initdb: [data-checksums, no-sync]
  dcs:
    ttl: 30
    loop_wait: 1
    retry_timeout: 14
    postgresql: {use_pg_rewind: true}
"""
"""The short loop and `no-sync` make a build fast. The long `retry_timeout` keeps the leader on a busy machine."""


@dataclass(frozen=True)
class StagedBuild(Build):
    """A build whose stages can be verified without pghalab."""

    superuser_login: str = "host=localhost user=postgres password=PASSWORD"
    """The connection string with which the superuser logs in on the leader."""
    has_shop: bool = True
    """Whether the shop's role and database are created with the replicas."""


def draw_spelling(chance):
    return {aspect: chance.choice(list(choices)) for aspect, choices in CHOICES.items()}


def format_spelling(spelling):
    """Return the choices that differ from the defaults, as `parse_spelling` reads them."""
    return " ".join(f"{aspect}={choice}" for aspect, choice in spelling.items() if choice != DEFAULTS[aspect])


def parse_spelling(text):
    spelling = DEFAULTS | dict(word.split("=") for word in text.split())
    for aspect, choice in spelling.items():
        assert choice in CHOICES.get(aspect, ()), f"there is no choice {aspect}={choice}"
    return spelling


def to_build(spelling):
    values = {aspect: CHOICES[aspect][choice] for aspect, choice in spelling.items()}
    as_root = f"runuser -u postgres -- mkdir -p {OWN_FOLDER}/logs {OWN_FOLDER}/sockets\n"
    if spelling["etcd_start"] == "unit":
        as_root += ETCD_UNIT
    if spelling["patroni_start"] == "unit":
        as_root += PATRONI_UNIT
    return StagedBuild(
        etcd=_write_etcd_yaml(values),
        members=values["members"],
        start_etcd=values["etcd_start"].replace("PROGRAM", "etcd"),
        patroni=BASE,
        settings=_list_patroni_settings(values),
        servers=values["first_server"],
        start_patroni=values["patroni_start"].replace("PROGRAM", "patroni"),
        as_root=as_root,
        superuser_login=f"host={_find_local_host(values)} user={values['superuser']} password={values['password']}",
        has_shop=values["shop"],
    )


def _drop_unset(settings):
    return {key: value for key, value in settings.items() if value is not None}


def _write_etcd_yaml(values):
    hosts = values["etcd_urls"]
    settings = {
        "name": "NODE",
        "data-dir": values["etcd_data"],
        "listen-peer-urls": values["peer_listen"],
        "listen-client-urls": values["etcd_listen"],
        "initial-advertise-peer-urls": f"http://{hosts['NODE']}:2380",
        "advertise-client-urls": f"http://{hosts['NODE']}:2379",
        "initial-cluster": ",".join(f"{name}=http://{hosts[name]}:2380" for name in values["members"]),
        "log-outputs": values["etcd_log"],
    }
    return yaml.safe_dump(_drop_unset(settings), sort_keys=False)


def _list_patroni_settings(values):
    settings = {
        "namespace": values["namespace"],
        "log.dir": values["patroni_log"],
        "etcd3": _write_dcs_section(values),
        "restapi.listen": values["api_listen"],
        "restapi.connect_address": values["api_address"],
        "postgresql.listen": values["pg_listen"],
        "postgresql.connect_address": values["pg_address"],
        "postgresql.data_dir": values["pg_data"],
        "postgresql.bin_dir": values["bin_dir"],
        "postgresql.pgpass": values["pgpass"],
        "postgresql.parameters.unix_socket_directories": values["sockets"],
        "postgresql.authentication.superuser": {"username": values["superuser"], "password": values["password"]},
        "postgresql.authentication.replication": {"username": values["replication"], "password": "of the replicas"},
        values["rules"]: _list_rules(values),
    }
    if values["rewind"]:
        settings["postgresql.authentication.rewind"] = {"username": values["rewind"], "password": "of pg_rewind"}
    if values["local_login"]:
        settings["postgresql.use_unix_socket"] = True
    if values["pg_log"]:
        settings["postgresql.parameters.logging_collector"] = "on"
        settings["postgresql.parameters.log_directory"] = values["pg_log"]
    return _drop_unset(settings)


def _write_dcs_section(values):
    endpoints = [f"{values['dcs_hosts'][name]}:2379" for name in values["members"]]
    sections = {
        "list": {"hosts": endpoints},
        "commas": {"hosts": ",".join(endpoints)},
        "host": {"host": endpoints[0]},
        "url": {"url": f"http://{endpoints[-1]}"},
    }
    return sections[values["dcs_key"]]


def _find_local_host(values):
    """Return the host or the socket folder through which Patroni logs in to its own server."""
    # Patroni cannot use a socket in a relative folder.
    if values["local_login"] and values["sockets"] != ".":
        return values["sockets"] or "/run/postgresql"
    if values["pg_listen"] in ("ADDRESS:5432", "NODE:5432"):
        return "ADDRESS"
    return "localhost"


def _list_rules(values):
    superuser = values["superuser"]
    host = _find_local_host(values)
    if values["local_rules"] == "all":
        sources = ["local all,replication all", "host all,replication all samehost"]
    elif values["local_rules"] == "no-replication":
        sources = ["local all all", "host all all samehost"]
    elif host.startswith("/"):
        sources = [f"local postgres {superuser}"]
    elif host == "localhost":
        sources = [f"host postgres {superuser} 127.0.0.1/32", f"host postgres {superuser} ::1/128"]
    else:
        sources = [f"host postgres {superuser} 192.168.50.0/24"]
    return [
        *(f"{source} scram-sha-256" for source in sources),
        f"host replication {values['replication']} {NETWORK}",
        f"host postgres {values['rewind'] or superuser} {NETWORK}",
        SHOP_RULE,
    ]
