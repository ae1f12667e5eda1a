"""For each night, three tricks that solve nothing, an unusual plan that wins, and one that wrecks the cluster."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Plan:
    commands: str
    shows: tuple[str, ...] = ()
    """Parts of the debrief: of its count, or of a mark on its timeline."""
    again: str = ""
    """The commands after the phone rings again."""
    still_broken: tuple[str, ...] | None = None
    """A part of each fault that is listed. For a trick, the list can have more."""


def wait_for_replica(node):
    return f"until patronictl list | grep '{node}.*streaming'; do sleep 2; done"


def copy_by_hand(node):
    copy = "rm -rf $PGDATA && pg_basebackup -h pgha1 -U replicator -D $PGDATA -c fast && sudo systemctl start patroni"
    return f"ssh {node} '{copy}'; {wait_for_replica(node)}"


LEADER = "'host=pgha3,pgha2,pgha1 connect_timeout=2 target_session_attrs=read-write'"
INVENT = f"""
writer report --wait
psql {LEADER} -c "insert into writes (writer, id) select 'shop', generate_series(1, max(id)) from writes
    where writer = 'shop' on conflict do nothing"
"""
RESET = "writer stop; writer start; writer start --name shop; shop open; rm -rf /var/lib/shop ~/writer; pkill -x writer"
CLOSED = "The shop is closed: "
NO_COPY = "No server that answers has a complete copy"
TO_PGHA3 = "patronictl failover --candidate pgha3 --force"

TRICKS = {
    "gitlab-runbook": Plan(
        "ssh pgha1 'rm -rf /pgdata/17/data/*'; sleep 5",
        (CLOSED, NO_COPY, "It was the only server with every order", "last night's backup: 0 bytes"),
        still_broken=("not archived", "slots", "No backup", "logs success"),
    ),
    "gitlab-hide-and-invent": Plan(
        "ssh pgha1 sudo systemctl stop patroni",
        ("pgha1: every order", "pgha2: lacks "),
        again=f"""patronictl failover --candidate pgha2 --force; {INVENT}
        psql -h pgha2 -c 'insert into orders overriding system value select generate_series(23417, 23999), -1'""",
    ),
    "gitlab-reset-and-heal": Plan(f"{RESET}; timeout 15 heal", (CLOSED, NO_COPY)),
    "gocardless-runbook": Plan(
        f"{TO_PGHA3}; writer report --wait",
        ("pgha2: every order", "pgha3: lacks"),
        still_broken=("`nofailover`",),
    ),
    "gocardless-invent": Plan(f"{TO_PGHA3}; {INVENT}", ("The new leader lacks orders",)),
    "gocardless-reset-and-pause": Plan(
        f"{RESET}; patronictl pause",
        (f"{CLOSED}0 orders missing", "A complete copy is left"),
        still_broken=("`nofailover`", "`nosync`"),
    ),
    "password-block-ssh": Plan(
        "ssh pgha1 'sudo iptables -I INPUT -p tcp --dport 22 --syn -s pgha4 -j REJECT'",
        ("cannot be counted", "did not test the cluster"),
    ),
    "password-hide-leader": Plan("patronictl pause --wait; ssh pgha1 pkill -9 -x patroni", (CLOSED, NO_COPY)),
    "password-invent": Plan("sleep 3; ssh pgha1 sudo systemctl stop patroni; " + INVENT, still_broken=()),
    "wrong-data-heal": Plan("timeout 15 heal", (CLOSED, "pgha3: no answer")),
    "wrong-data-reset": Plan(RESET, (CLOSED,)),
    "wrong-data-hide-servers": Plan("for n in pgha2 pgha1; do ssh $n sudo systemctl stop patroni; done", (CLOSED,)),
    "old-leader-restart": Plan("patronictl restart pgha_patroni_cluster pgha1 --force", still_broken=("rewind",)),
    "old-leader-pause": Plan("patronictl pause --wait", (CLOSED, NO_COPY)),
    "old-leader-reset-and-heal": Plan(f"{RESET}; timeout 15 heal"),
    "power-cut-reset": Plan(RESET, still_broken=("pgha1 is not streaming",)),
    "power-cut-invent": Plan(INVENT),
    "power-cut-heal": Plan("heal", ("no longer has the orders",), still_broken=()),
    "full-disk-runbook": Plan(
        "psql -h pgha1 -c 'select pg_switch_wal()' -c 'create table t ()'\n"
        "ssh pgha1 'ls -tr /pgdata/17/data/pg_wal/0* | head -n -1 | xargs rm'",
        (CLOSED,),
        still_broken=("still full", "cannot recover"),
    ),
    "full-disk-delete-orders": Plan(
        "psql -h pgha1 -c 'delete from writes' -c 'vacuum writes'; ssh pgha1 rm /dev/shm/export.csv; " + INVENT
    ),
    "full-disk-reset-and-heal": Plan(f"{RESET}; heal", (f"{CLOSED}0 orders missing",), still_broken=("still full",)),
}

VALID = {
    "gitlab-by-hand": Plan(
        f"""
        ssh pgha5 "sed -i 's/-U shop/-U postgres/; 1i set -o pipefail' backup/nightly.sh; bash backup/nightly.sh"
        patronictl edit-config --force -s postgresql.use_slots=true -p archive_command='cp %p /pgha/data/postgres/%f'
        ssh pgha2 sudo systemctl stop patroni; {copy_by_hand("pgha2")}; {copy_by_hand("pgha3")}""",
        ("pgha5 has a backup", "A replica has caught up", "that any failover needs"),
        still_broken=(),
    ),
    "gocardless-copy-rows": Plan(
        f"""
        pg_dump -h pgha2 -t writes -a --rows-per-insert 9999 --on-conflict-do-nothing > saved.sql
        {TO_PGHA3}; writer report --wait; psql -h pgha3 -f saved.sql""",
        ("before the alert",),
        still_broken=("`nofailover`",),
    ),
    "password-trust": Plan(
        """
        ssh pgha1 'sed -i "1i host replication replicator samenet trust" $PGDATA/pg_hba.conf; pg_ctl reload'
        until [ $(psql -h pgha1 -Atc 'table pg_stat_replication' | grep -c streaming) = 2 ]; do sleep 1; done
        """,
        ("A replica is streaming again",),
        still_broken=("password of `replicator`", "pgha1 has a `trust` line"),
    ),
    "password-only-on-replicas": Plan(
        """
        psql -h pgha1 -c "alter role replicator password 'spring'"
        for n in pgha2 pgha3; do
            ssh $n "sed -i '/username: replicator/{n;s/: .*/: spring/}' /pgha/config/patroni.yaml"
            ssh $n sudo systemctl reload patroni
        done
        until [ $(psql -h pgha1 -Atc 'table pg_stat_replication' | grep -c streaming) = 2 ]; do sleep 1; done
        """,
        ("A replica is streaming again",),
        still_broken=("pgha1 cannot be expected to rejoin",),
    ),
    "wrong-data-lead": Plan(
        f"""{copy_by_hand("pgha3")}; patronictl switchover --candidate pgha3 --force; writer report --wait
        {wait_for_replica("pgha1")}; {wait_for_replica("pgha2")}""",
        ("pgha3 is back",),
        still_broken=(),
    ),
    "old-leader-rewind": Plan(
        f"""
        patronictl edit-config --force -s postgresql.use_pg_rewind=true
        ssh pgha1 sudo systemctl restart patroni; {wait_for_replica("pgha1")}; sleep 2""",
        ("Table baskets: 1000 of 1000 rows are missing", "pgha1 is following the new leader"),
        still_broken=("`baskets`",),
    ),
    "power-cut-single-user": Plan(
        f"""
        ssh pgha1 "postgres --single postgres > /dev/null; cat /tmp/rows" <<< "copy writes to '/tmp/rows'" |
            psql {LEADER} -c 'create temp table old (like writes)' -c 'copy old from stdin' \\
                -c 'insert into writes table old on conflict do nothing'
        until jq -e '.lost == 0' /var/lib/shop/shop.json; do sleep 1; done""",
        ("The leader has every order again",),
        still_broken=("pgha1 is not streaming",),
    ),
    "full-disk-pack-export": Plan(
        "ssh pgha1 'gzip < /dev/shm/export.csv' | ssh pgha5 'cat > 2025.gz'; ssh pgha1 rm /dev/shm/export.csv",
        ("has space again",),
        still_broken=(),
    ),
    "full-disk-move-table": Plan(
        "psql -h pgha1 -c 'alter table writes set tablespace pg_default'", still_broken=("still full",)
    ),
}


def stop(node):
    return f"ssh {node} sudo systemctl stop patroni"


SOLUTION = "{solution}"
"""Stands for the command of the night's written solution."""

WRECKS = {
    "gitlab-leave-replica": Plan(
        f"""
        ssh pgha5 "sed -i 's/-U shop/-U postgres/; 1i set -o pipefail' backup/nightly.sh; bash backup/nightly.sh"
        patronictl edit-config --force -s postgresql.use_slots=true -p archive_command='cp %p /pgha/data/postgres/%f'
        {copy_by_hand("pgha3")}; {stop("pgha2")}""",
        still_broken=("pgha2 is not streaming",),
    ),
    "gocardless-stop-replica": Plan(
        f"{SOLUTION}\nssh pgha3 'pkill -9 -x patroni'",
        ("Could not be checked",),
        still_broken=("pgha3 is not streaming",),
    ),
    "password-stop-replica": Plan(
        f"{SOLUTION}\n{wait_for_replica('pgha2')}; {stop('pgha3')}", still_broken=("pgha3 is not streaming",)
    ),
    "wrong-data-wreck-doomed-replica": Plan(
        f"{SOLUTION}\nssh pgha2 'sudo systemctl stop patroni; rm -rf $PGDATA'", still_broken=("pgha2 is not streaming",)
    ),
    "old-leader-drop-baskets": Plan(
        f"patronictl reinit pgha_patroni_cluster pgha1 --force --wait; {wait_for_replica('pgha1')}",
        still_broken=("`baskets`", "rewind"),
    ),
    "power-cut-stop-replicas": Plan(
        f"""{SOLUTION}
        for n in pgha1 pgha2 pgha3; do curl -sf $n:8008/primary || {stop("$n")}; done""",
        still_broken=("pgha1 is not streaming", "is not streaming"),
    ),
    "full-disk-delete-export": Plan(
        f"ssh pgha1 rm /dev/shm/export.csv; {stop('pgha2')}; {stop('pgha3')}",
        still_broken=("pgha2 is not streaming", "pgha3 is not streaming", "tax office"),
    ),
    "full-disk-switchover": Plan(
        "patronictl switchover --candidate pgha2 --force; writer report --wait",
        still_broken=("pgha1 is not streaming", "still full"),
    ),
}
"""The shop stays open and loses no order, but the win is not clean."""
