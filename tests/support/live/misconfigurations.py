"""Misconfigurations of the tutorial's cluster, in which pgha1 leads, and what `status` and the doctor must report."""

import shlex
from dataclasses import dataclass

from pghalab.commands.status import BROKEN, DEGRADED, UNKNOWN
from tests.support.live.cluster import START_ETCD
from tests.support.live.mistakes import END_ETCD, ETCD_YAML, HBA, SCOPE, YAML

HEALTHY = 0
REPLICAS = "pgha2 pgha3"
RELOAD = "curl -sf -XPOST localhost:8008/reload"
RELOAD_SERVER = "psql -c 'select pg_reload_conf()'"
RESTART = (
    "until curl -s localhost:8008/patroni | grep -q pending_restart; do sleep 0.5; done; "
    f"patronictl restart --force {SCOPE} $(hostname)"
)
MANY_ROWS = "psql -c 'create table many as select generate_series(1, 300000)' -c 'drop table many'"


@dataclass(frozen=True)
class Trouble:
    """Its commands run as postgres on pgha1."""

    make: str
    status: int
    words: tuple[str, ...] = ()
    """Parts of the doctor's findings, in their order."""


def on(nodes, command):
    return " && ".join(f"ssh {node} {shlex.quote(command)}" for node in nodes.split())


def edit_yaml(script):
    return f"sed -i {shlex.quote(script)} {YAML} && {RELOAD}"


def edit_config(*settings):
    return "patronictl edit-config --force -q " + " ".join(f"-s {shlex.quote(setting)}" for setting in settings)


def sql(*statements):
    return "psql -v ON_ERROR_STOP=1 " + " ".join(f"-c {shlex.quote(statement)}" for statement in statements)


def replicate_from(replica, source):
    return on(replica, edit_yaml(f"s/^tags:/&\\n  replicatefrom: {source}/"))


def wait_for_sql(query):
    return f'until [ "$(psql -Atc {shlex.quote(query)})" = t ]; do sleep 0.5; done'


def edit_etcd(script):
    return f"sed -i {shlex.quote(script)} {ETCD_YAML}; {END_ETCD}; {START_ETCD}"


def set_password(role):
    return f"/username: {role}/{{n;s/: .*/: rotated/}}"


REJECTED = "cannot log in again: password authentication failed for user"
END_SENDERS = "select pg_terminate_backend(pid) from pg_stat_replication"
TROUBLES = {
    "ring": Trouble(
        f"{replicate_from('pgha2', 'pgha3')} && {replicate_from('pgha3', 'pgha2')} && "
        + on(
            REPLICAS, wait_for_sql("select sender_host <> 'pgha1' and status = 'streaming' from pg_stat_wal_receiver")
        ),
        DEGRADED,
        ("replicatefrom form a ring",),
    ),
    "standby-without-source": Trouble(
        "patronictl demote-cluster --host pgha5 --port 5432 --force", DEGRADED, ("pgha1 receives nothing from pgha5",)
    ),
    "rest-api-on-loopback": Trouble(
        on(REPLICAS, edit_yaml("s/connect_address: .*:8008/connect_address: 127.0.0.1:8008/")),
        DEGRADED,
        ("restapi.connect_address is 127.0.0.1:8008",),
    ),
    "force-new-cluster": Trouble(
        f"echo 'force-new-cluster: true' >> {ETCD_YAML}; {END_ETCD}; {START_ETCD}",
        DEGRADED,
        (*(f"pgha{number} was removed" for number in range(2, 6)), "Remove force-new-cluster"),
    ),
    "all-delayed": Trouble(
        f"{edit_config('postgresql.recovery_conf.recovery_min_apply_delay=8h')} && {MANY_ROWS}",
        HEALTHY,
        ("all replicas are delayed", "recovery_min_apply_delay = 8h"),
    ),
    "other-port": Trouble(
        on("pgha3", f"{edit_yaml('s/:5432/:5433/')}; {RESTART}"),
        DEGRADED,
        ("pgha3 listens on port 5433, but the lab's clients use 5432",),
    ),
    "leader-on-loopback": Trouble(
        f"{edit_yaml('s/0.0.0.0:5432/127.0.0.1:5432/')}; {RESTART}", BROKEN, ("pgha1 listens only on 127.0.0.1",)
    ),
    "tablespace": Trouble(
        "mkdir /pgdata/ts && " + sql("create tablespace ts location '/pgdata/ts'"),
        DEGRADED,
        ('directory "/pgdata/ts" does not exist', "HINT: Create this directory"),
    ),
    "renamed-role": Trouble(
        sql("alter role replicator rename to copier", END_SENDERS),
        DEGRADED,
        ("rejected the password of replicator", "It has no role of that name."),
    ),
    "error-without-diagnosis": Trouble(
        sql("alter role replicator noreplication", END_SENDERS),
        DEGRADED,
        ("keeps logging an error", "permission denied to start WAL sender"),
    ),
    "promotion-with-veto": Trouble(
        on(REPLICAS, edit_yaml("s,^postgresql:,&\\n  pre_promote: /bin/false,")), UNKNOWN, ("pre_promote script",)
    ),
    "successor-without-rule": Trouble(
        on(REPLICAS, edit_yaml("s/^postgresql:/&\\n  pg_hba: [local all all peer, host all all all scram-sha-256]/")),
        DEGRADED,
        ("cannot stream from pgha2", "no pg_hba.conf entry for replication connection"),
    ),
    "password-only-in-database": Trouble(
        sql("alter role replicator password 'rotated'"), DEGRADED, ("pgha1, pgha2 and pgha3", REJECTED, "replicator")
    ),
    "password-only-on-leader": Trouble(edit_yaml(set_password("replicator")), DEGRADED, ("on pgha1", REJECTED)),
    "password-only-in-files": Trouble(
        on("pgha1 pgha2 pgha3", f"sed -i '{set_password('replicator')}' {YAML}"), HEALTHY
    ),
    "password-not-reloaded": Trouble(
        on("pgha1 pgha2 pgha3", f"sed -i '{set_password('replicator')}' {YAML}")
        + " && "
        + sql("alter role replicator password 'rotated'"),
        DEGRADED,
        ("on pgha2 and pgha3", REJECTED),
    ),
    "superuser-password-on-replica": Trouble(
        on("pgha2", edit_yaml(set_password("postgres"))), DEGRADED, ("on pgha2", REJECTED, "postgres")
    ),
    "rewind-without-role": Trouble(
        edit_yaml("s/^  authentication:/&\\n    rewind: {username: rewinder, password: rotated}/"),
        HEALTHY,
        ("pg_rewind on pgha1 cannot log in", "rewinder"),
    ),
    "failsafe-without-password": Trouble(
        f"{edit_config('failsafe_mode=true')} && "
        + on("pgha2", edit_yaml("s/^restapi:/&\\n  authentication: {username: admin, password: rotated}/")),
        DEGRADED,
        ("the REST API of pgha2 rejects it", "one on pgha2; none on pgha1 and pgha3"),
    ),
    "no-synchronous-candidate": Trouble(
        on(REPLICAS, edit_yaml("s/nosync: false/nosync: true/")) + f" && {edit_config('synchronous_mode=true')}",
        DEGRADED,
        ("has the tag nosync", "Set `nosync: false`"),
    ),
    "etcd-advertises-loopback": Trouble(
        on("pgha4", edit_etcd("/^advertise-client/s,//.*:,//127.0.0.1:,")), DEGRADED, ("pgha4", "advertised client URL")
    ),
    "etcd-advertises-peer-port": Trouble(
        on("pgha4", edit_etcd("/^advertise-client/s/2379/2380/")), DEGRADED, ("pgha4", "advertised client URL")
    ),
    "etcd-clients-on-loopback": Trouble(
        on("pgha4", edit_etcd("/^listen-client/s/http[^,]*,//")), DEGRADED, ("pgha4", "advertised client URL")
    ),
    "etcd-peers-on-other-port": Trouble(
        on("pgha4", edit_etcd("/^listen-peer/s/2380/2381/")), DEGRADED, ("pgha4", "advertised peer URL")
    ),
    "rules-not-loaded": Trouble(f"sed -i '/bubba/d; /^host all postgres/d' {HBA}", HEALTHY),
    "no-role-for-the-probe": Trouble(sql("alter role bubba rename to app"), HEALTHY),
}
