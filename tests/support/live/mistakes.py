"""Commands that make the common mistakes on a real lab, and undo them."""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass

from tests.support.live.cluster import START_ETCD, START_PATRONI

CTL = "patronictl -c /pgha/config/patroni.yaml"
SCOPE = "pgha_patroni_cluster"
LOG = "/var/log/etcd/etcd-standalone.log"
END_ETCD = "pkill -x etcd; while pgrep -x etcd; do sleep 0.1; done; true"
END_PATRONI = "pkill -f [b]in/patroni; while pgrep -f [b]in/patroni || pgrep -x postgres; do sleep 0.1; done; true"
LATER = "true"
"""The undo command of a mistake that the next one builds on."""
FIX = "<the printed fix>"
_PRINTED = re.compile(r"[Rr]un this as (root|postgres) on ([^:,]+)[^:]*:(.*(?:\n  .*)*)")
HARMFUL = r"\b(stop|restart|reinit|p?kill(all)?|rm|mv|del|[Dd]elete|drop)\b(?!-)"
"""What the fix of a notice must not do."""
STREAMS = '$ until curl -s localhost:8008/patroni | grep -q \'"replication_state": "streaming\'; do sleep 0.3; done'
LEADS = "$ until curl -sf localhost:8008/primary; do sleep 0.3; done"
IS_MEMBER = "$ until etcdctl endpoint health --cluster; do sleep 0.3; done"
EDITOR = "/tmp/editor"
"""Stands in for the user, if a printed command opens an editor."""


def list_printed_commands(fix):
    """Return the user, the node and the text of each command in a fix."""
    blocks = _PRINTED.findall(fix)
    return [(user, node, line.strip()) for user, node, lines in blocks for line in lines.splitlines() if line]


def in_editor(script):
    """Return a command that makes the editor apply a script of sed."""
    program = f'#!/bin/sh\nsed -i {shlex.quote(script)} "$1"'
    return f"printf '%s\\n' {shlex.quote(program)} > {EDITOR}; chmod 755 {EDITOR}"


def shows(name, value):
    """Return a command that waits until the server is using a value."""
    return f"$ until psql -Atc 'show {name}' | grep -x '{value}'; do sleep 0.3; done"


def move(path):
    """Return commands that move a file away and back."""
    return f"mv {path} {path}.away", f"mv {path}.away {path}"


def edit(path, script):
    """Return commands that edit a file and restore it."""
    return f"cp -p {path} {path}.kept && sed -i {shlex.quote(script)} {path}", f"mv {path}.kept {path}"


@dataclass(frozen=True, slots=True)
class Mistake:
    """A mistake on the third node. Its commands run as root, or as postgres after `$ `."""

    name: str
    words: str
    """Part of the diagnosis."""
    make: str
    undo: str
    """`LATER` if the next mistake builds on this one. `FIX` stands for the commands that the diagnosis prints."""
    other: tuple[str, ...] = ()
    """Mistakes that must not be reported instead."""
    cause: str = ""
    """The mistake from which this one follows, if the one before it was not undone."""


ETCD_YAML = "/pgha/config/etcd.yaml"
YAML = "/pgha/config/patroni.yaml"
PROFILE = "/var/lib/postgresql/.profile"
ETCD_DB = "/pgha/data/etcd/member/snap/db"
ROLES = "/pgha/config/createRoles.sh"
VOLUMES = (ETCD_YAML, "/pgha/data/etcd/member", "/pgdata/17/data")
FILES = (
    Mistake("endpoints-missing", "does not set ENDPOINTS", *move(PROFILE)),
    Mistake("endpoints-port", "uses port 2380", *edit(PROFILE, "s/2379/2380/g")),
    Mistake("login-shell-ends", "ends before it runs a command", *edit(PROFILE, "1i exit")),
    Mistake("pgpass-missing", "has no ~/.pgpass", "$ rm ~/.pgpass", FIX),
    Mistake("etcd-plain-only", "ran without -y", f"{END_ETCD}; touch /pgha/config/etcd.conf; rm {ETCD_YAML}",
            f"rm /pgha/config/etcd.conf; {FIX}$ {START_ETCD} {IS_MEMBER}"),
    Mistake("etcd-yaml-missing", "etcd.yaml is missing", f"{END_ETCD}; rm {ETCD_YAML}",
            f"{FIX}$ {START_ETCD} {IS_MEMBER}"),
    Mistake("etcd-yaml-broken", "line 2: a tab", *edit(ETCD_YAML, r"2s/^/\t/")),
    Mistake("etcd-forced", "has force-new-cluster", *edit(ETCD_YAML, "1i force-new-cluster: true")),
    Mistake("patroni-yaml-missing", "patroni.yaml is missing", f"{END_PATRONI}; rm {YAML}",
            f"{FIX}$ {START_PATRONI} {STREAMS}"),
    Mistake("patroni-yaml-broken", "line 2: a tab", *edit(YAML, r"2s/^/\t/")),
    Mistake("patroni-yaml-address", "restapi.connect_address is 127.0.0.1:8008",
            edit(YAML, "s/connect_address: .*:8008/connect_address: 127.0.0.1:8008/")[0] + "; systemctl reload patroni",
            edit(YAML, "")[1] + FIX),
    Mistake("packets-blocked", "-j DROP", "iptables -I OUTPUT -d {first} -j DROP", f"{FIX}{IS_MEMBER}{STREAMS}"),
)  # fmt: skip
ETCD = (
    Mistake("etcd-ended", "etcd is not running on", END_ETCD, "$ sudo systemctl start etcd"),
    Mistake("etcd-exited", "open /pgha/config/etcd.yml: no such file",
            f"{END_ETCD}; $ {START_ETCD.replace('etcd.yaml', 'etcd.yml')}",
            f"$ sudo systemctl start etcd; {IS_MEMBER}"),
    Mistake("etcd-exited", 'unexpected clusterState "newer"',
            f"{END_ETCD}; {edit(ETCD_YAML, 's/: new$/: newer/')[0]}; $ {START_ETCD}",
            f"{edit(ETCD_YAML, '')[1]}; $ {START_ETCD}"),
    Mistake("etcd-error", "cluster ID mismatch",
            f"{END_ETCD}; {edit(ETCD_YAML, 's/pgha-token/other/; s,/pgha/data/etcd,/tmp/other,')[0]}; $ {START_ETCD}",
            f"{END_ETCD}; {edit(ETCD_YAML, '')[1]}; $ {START_ETCD}", cause="etcd-stranger"),
    Mistake("etcd-exited", "address already in use",
            f"{END_ETCD}; $ nohup python3 -m http.server 2379 > /dev/null 2>&1 &"
            f" until curl -s localhost:2379; do sleep 0.1; done; {START_ETCD}",
            f"pkill -f [h]ttp.server; $ {START_ETCD}"),
    Mistake("etcd-root", "etcd is running as root", f"{END_ETCD}; {START_ETCD}", FIX + IS_MEMBER),
    Mistake("etcd-member-owner", f"{LOG} (root)", f"{END_ETCD}; chown root {LOG}", FIX + IS_MEMBER),
    Mistake("etcd-member-owner", "etcd/member (root)", f"{END_ETCD}; chown root /pgha/data/etcd/member",
            FIX + IS_MEMBER),
    Mistake("etcd-bootstrapped", "has lost its data",
            f"{END_ETCD}; rm -r /pgha/data/etcd/member; $ {START_ETCD}", FIX + IS_MEMBER),
    Mistake("node-empty", "The data and the configuration are gone on {third}",
            f"{END_ETCD}; {END_PATRONI}; " + "; ".join(move(path)[0] for path in VOLUMES),
            "; ".join(move(path)[1] for path in VOLUMES) + f"; $ {START_ETCD} {START_PATRONI} {IS_MEMBER}{STREAMS}"),
    Mistake("etcd-damaged", "its data is damaged (invalid database)",
            f"{END_ETCD}; dd if=/dev/zero of={ETCD_DB} bs=4096 count=2 conv=notrunc;"
            f" $ {START_ETCD}",
            FIX + IS_MEMBER),
    # Right after a start etcd refuses to change the list of its members: it is not yet sure of them.
    Mistake("etcd-removed", "was removed from the cluster",
            "$ until etcdctl --endpoints={first}:2379 member remove"
            " $(etcdctl member list | awk -F', ' '$3 == \"{third}\" { print $1 }'); do sleep 0.3; done;"
            " while pgrep -x etcd; do sleep 0.1; done; true",
            FIX + IS_MEMBER),
    Mistake("etcd-not-joined", "is waiting for members that do not answer",
            f"{END_ETCD}; {move('/pgha/data/etcd/member')[0]}; "
            + edit(ETCD_YAML, 's|^initial-cluster-state: .*|initial-cluster-state: new|; s|^initial-cluster: .*|'
                              'initial-cluster: {third}=http://{address}:2380,test=http://{address}:12380|')[0]
            + f"; $ {START_ETCD}",
            f"{END_ETCD}; rm -rf /pgha/data/etcd/member; {move('/pgha/data/etcd/member')[1]}; {edit(ETCD_YAML, '')[1]};"
            f" $ {START_ETCD}"),
    Mistake("etcd-no-space", "alarm NOSPACE",
            f"{END_ETCD}; cp -p {ETCD_YAML} {ETCD_YAML}.kept; echo 'quota-backend-bytes: 10000' >> {ETCD_YAML};"
            f" $ {START_ETCD} until etcdctl put full x 2>&1 | grep 'space exceeded'; do sleep 0.3; done",
            f"{END_ETCD}; mv {ETCD_YAML}.kept {ETCD_YAML}; $ {START_ETCD} until etcdctl endpoint status; do sleep 0.3;"
            f" done; {FIX}$ etcdctl put full x"),
    Mistake("etcd-stranger", "in a separate cluster",
            f"{END_ETCD}; $ nohup etcd --name stranger --data-dir /tmp/stranger --listen-peer-urls http://localhost:2390"
            " --listen-client-urls http://{address}:2379,http://localhost:2379 --advertise-client-urls"
            " http://{address}:2379 --initial-cluster stranger=http://localhost:2390 --initial-advertise-peer-urls"
            " http://localhost:2390 > /dev/null 2>&1 &",
            FIX + IS_MEMBER),
    Mistake("etcd-stranger", "in a separate cluster",
            f"{END_ETCD}; rm -r /pgha/data/etcd/member; mv /tmp/stranger/member /pgha/data/etcd; $ {START_ETCD}",
            FIX + IS_MEMBER),
)  # fmt: skip
FORGET = "etcdctl del --prefix /pgha/pgha_patroni_cluster/"
START_OVER = f"{END_PATRONI}; $ {FORGET}; rm -rf /pgdata/17/data /var/log/patroni/*"
# Before the first leader: the node has its files and the data directory of the image.
FIRST = (
    Mistake("patroni-no-password", "cannot log in to PostgreSQL",
            f"$ cp -p /createRoles.sh {ROLES}; /patroniSetup.sh && {{ {START_PATRONI} }}", LATER,
            other=("replicator-password",)),
    Mistake("patroni-given-up", "`initialize` key is still in etcd", END_PATRONI, FIX + LEADS),
    Mistake("patroni-no-password", "it did not create that data directory",
            f"{START_OVER}; mv /pgdata/17/data.old /pgdata/17/data; {START_PATRONI}", FIX + LEADS),
    Mistake("patroni-exited", ROLES, f"{START_OVER}; {move(ROLES)[0]}; {START_PATRONI}", LATER),
    Mistake("patroni-given-up", "it gave up on {third}", "", move(ROLES)[1] + FIX + LEADS),
    # The lab has no snapshot, so the fix creates a new cluster.
    Mistake("cluster-data-lost", "no server has its data", "rm -r /pgdata/17/data", FIX + LEADS),
)  # fmt: skip
BUBBA = "psql -X -q -h {first} -U bubba -d postgres"
"""The only superuser that pg_hba.conf accepts from another node."""
HBA = "/pgdata/17/data/pg_hba.conf"
WAL = "/pgdata/17/data/pg_wal"
# The server may still be starting after the mistake before.
RELOAD = "until psql -c 'select pg_reload_conf()'; do sleep 0.3; done"
SET = f"{CTL} edit-config --force -q"
KEY = "/pgdata/17/data/server.key"
OPEN_KEY = (
    f"$ openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout {KEY} -out /pgdata/17/data/server.crt; "
    f"chmod 644 {KEY}; psql -c 'alter system set ssl = on'"
)
OTHER_DATABASE = f"{END_PATRONI}; rm -r /pgdata/17/data; $ /usr/pgsql-17/bin/initdb -D /pgdata/17/data"
SLOW_COPY = r"s/checkpoint: fast/&\n    max-rate: 32k/"
PATRONI = (
    Mistake("patroni-root", "was started as root", f"{END_PATRONI}; {START_PATRONI}", FIX + STREAMS),
    Mistake("patroni-file-name", "found no configuration",
            f"{END_PATRONI}; $ {START_PATRONI.replace('patroni.yaml', 'patroni.yml')}", FIX + STREAMS),
    Mistake("patroni-exited", "KeyError: 'data_dir'",
            f"{END_PATRONI}; {edit(YAML, 's/data_dir/data-dir/')[0]}; $ {START_PATRONI}",
            f"{edit(YAML, '')[1]}; $ {START_PATRONI}"),
    Mistake("patroni-error", "404 page not found",
            f"{END_PATRONI}; {edit(YAML, 's/^etcd3/etcd/')[0]}; $ {START_PATRONI}",
            f"{END_PATRONI}; {edit(YAML, '')[1]}; $ {START_PATRONI}"),
    Mistake("disk-full", "The disk is full on {third}: /dev/shm",
            f"{END_PATRONI}; mkdir /dev/shm/full; mv {WAL} {WAL}.away; ln -s /dev/shm/full {WAL};"
            " dd if=/dev/zero of=/dev/shm/full/file bs=1M; true",
            f"rm -r /dev/shm/full {WAL}; mv {WAL}.away {WAL}; $ {START_PATRONI}"),
    Mistake("data-unprepared", "a database that Patroni did not create", OTHER_DATABASE, FIX + STREAMS),
    Mistake("patroni-other-system", "belongs to another cluster", f"{OTHER_DATABASE}; {START_PATRONI}", FIX + STREAMS,
            cause="data-unprepared"),
    Mistake("data-owner", "/pgdata/17/data (root)",
            f"{END_PATRONI}; rm -r /pgdata/17/data; mkdir /pgdata/17/data; $ {START_PATRONI}", FIX + STREAMS),
    Mistake("data-owner", f"{YAML} (root)", f"{END_PATRONI}; chown root {YAML}; chmod 600 {YAML}", FIX + STREAMS),
    Mistake("replicator-password", "rejected the password of replicator",
            f"{END_PATRONI}; {edit(YAML, '/username: replicator/{n;s/password: .*/password: wrong/}')[0]};"
            f" $ {START_PATRONI}",
            f"{END_PATRONI}; {edit(YAML, '')[1]}; rm -f /var/lib/postgresql/patroni.pgpass; $ {START_PATRONI}"),
    # The replica's slot would keep the WAL, and the leader's Patroni may recreate the slot.
    Mistake("replica-behind", "no longer has the required WAL",
            f"{END_PATRONI}; $ {BUBBA} -c 'alter system set wal_keep_size = 0' -c 'select pg_reload_conf()';"
            f" last=$({BUBBA} -Atc 'select pg_walfile_name(pg_current_wal_lsn())'); until {BUBBA} -c \"select"
            " pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = '{third}'"
            " and not active\""
            " -c \"select pg_logical_emit_message(false, '', ''), pg_switch_wal()\" -c checkpoint;"
            # A base backup leaves a note of its own among the segments.
            f" {BUBBA} -Atc \"select count(*) from pg_ls_waldir() where name <= '$last' and name not like '%.backup'\""
            f" | grep -qx 0; do sleep 0.2; done; {START_PATRONI}",
            f"$ {BUBBA} -c 'alter system reset wal_keep_size' -c 'select pg_reload_conf()';"
            + FIX + STREAMS),
    Mistake("server-hangs", "a signal has paused it",
            "$ until psql -c ''; do sleep 0.3; done; pkill -STOP -x postgres", FIX),
    Mistake("service-frozen", "frozen Patroni", "pkill -STOP -x patroni", "pkill -CONT -x patroni"),
    Mistake("paused", "in maintenance mode", f"$ {CTL} pause --wait", FIX),
    Mistake("two-writers", "is a primary, and so is {first}; changed rows: lost (1 in postgres)",
            # Patroni itself would end it within a minute.
            f"$ {CTL} pause --wait && pkill -STOP -f [b]in/patroni && /usr/pgsql-17/bin/pg_ctl promote"
            " -D /pgdata/17/data && psql -c 'create table lost (i int)' -c 'insert into lost values (1)'",
            f"pkill -CONT -f [b]in/patroni; {FIX}", other=("paused",)),
    # Without the rules of lesson 12, pg_rewind cannot log in.
    Mistake("replica-diverged", "changes that the leader does not have", "", FIX + STREAMS),
    Mistake("server-not-starting", 'could not access file "missing"',
            f"{END_PATRONI}; $ {CTL} edit-config --force -q --pg shared_preload_libraries=missing; {START_PATRONI}",
            FIX + STREAMS),
    Mistake("reload-failed", 'invalid value for parameter "TimeZone"', f"$ {SET} -p timezone=Mars", LATER),
    Mistake("server-not-starting", 'invalid value for parameter "TimeZone"', "$ pg_ctl stop", FIX + STREAMS),
    Mistake("reload-failed", "SSL configuration was not reloaded", OPEN_KEY + "; pg_ctl reload", FIX),
    Mistake("server-not-starting", "has group or world access", f"$ chmod 644 {KEY}; pg_ctl stop",
            f"{FIX}{STREAMS}; psql -c 'alter system reset ssl'; pg_ctl reload"),
    Mistake("server-busy", "is copying the data of another server",
            f"{END_PATRONI}; rm -r /pgdata/17/data; {edit(YAML, SLOW_COPY)[0]}; $ {START_PATRONI}",
            f"{END_PATRONI}; rm -rf /pgdata/17/data; {edit(YAML, '')[1]}; $ {START_PATRONI} {STREAMS}",
            other=("server-error", "server-not-starting", "patroni-error")),
    Mistake("server-listen", "only on 127.0.0.1",
            f"{END_PATRONI}; {edit(YAML, 's/0.0.0.0:5432/127.0.0.1:5432/')[0]}; $ {START_PATRONI}",
            edit(YAML, "")[1] + FIX + STREAMS),
    Mistake("patroni-yaml-cluster", "has scope other instead of",
            f"{END_PATRONI}; " + edit(YAML, r"s/^scope: .*/scope: other/; s/^tags:/tags: \&tags/")[0],
            edit(YAML, "")[1] + FIX + STREAMS),
    Mistake("watchdog-missing", "cannot use /dev/watchdog",
            f"{END_PATRONI}; " + edit(YAML, "$a watchdog: {mode: required}")[0], edit(YAML, "")[1] + FIX + STREAMS),
    # A change of the dynamic configuration logs a reload too, but does not read the file.
    Mistake("file-not-loaded", "patroni.yaml on {third} has changed",
            f"touch {YAML}; $ {SET} -p work_mem=5MB; {shows('work_mem', '5MB')}", "systemctl reload patroni"),
    Mistake("server-not-starting", "has invalid permissions",
            "chmod 755 /pgdata/17/data; pkill -9 -x postgres; true", FIX + STREAMS),
    Mistake("application-refused", "no pg_hba.conf entry",
            f"{edit(HBA, '/bubba/d')[0]}; $ {RELOAD}", f"{edit(HBA, '')[1]}; $ {RELOAD}"),
    Mistake("slot-unused", "for a client that does not connect",
            f"$ {CTL} edit-config --force -q -s slots.unused.type=physical; until {BUBBA} -Atc"
            " \"select slot_name from pg_replication_slots\" | grep unused; do sleep 0.2; done; for i in 1 2 3; do"
            f" {BUBBA} -c \"select pg_logical_emit_message(false, '', '')\" -c 'select pg_switch_wal()'; done",
            f"$ {CTL} edit-config --force -q -s slots=null"),
    Mistake("postgres-setting-misplaced", "work_mem has no effect at the top level", f"$ {SET} -s work_mem=8MB",
            FIX + shows("work_mem", "8MB")),
    Mistake("postgres-setting-misplaced", "work_mem has no effect under parameters",
            f"$ {SET} -s parameters.work_mem=64MB", FIX + shows("work_mem", "64MB")),
    Mistake("postgres-setting-misplaced", "max_connections has no effect under postgresql.",
            f"$ {SET} -s postgresql.max_connections=300",
            f"{FIX}$ until curl -s localhost:8008/patroni | grep pending_restart; do sleep 0.3; done;"
            f" {SET} -p max_connections=null"),
    Mistake("patroni-setting-misplaced", "ttl has no effect", f"$ {SET} -p ttl=40",
            f"{FIX}$ {CTL} show-config | grep -x 'ttl: 40' && {SET} -s ttl=30"),
    Mistake("patroni-setting-misplaced", "synchronous_mode has no effect under postgresql.",
            f"$ {SET} -s postgresql.synchronous_mode=true", f"{FIX}$ {SET} -s synchronous_mode=null"),
    Mistake("setting-unknown", "Did you mean shared_buffers?", f"$ {SET} -p shared_bufers=256MB",
            in_editor("s/shared_bufers.*/log_checkpoints: true/") + FIX),
    Mistake("setting-ignored", "wal_keep_size=2G failed validation", f"$ {SET} -p wal_keep_size=2G",
            in_editor("s/2G/2GB/") + FIX + shows("wal_keep_size", "2GB")),
    Mistake("setting-ignored", "invalid value=‘ddl’", f"$ {SET} -p log_statement=‘ddl’",
            in_editor("s/log_statement.*/log_statement: ddl/") + FIX + shows("log_statement", "ddl")),
    Mistake("setting-ignored", "Adjusting loop_wait from 25 to 10", f"$ {SET} -s loop_wait=25",
            in_editor("s/^loop_wait.*/loop_wait: 2/") + FIX),
    Mistake("edit-ignored", "log_lock_waits under `bootstrap`",
            edit(YAML, "/log_lock_waits/s/on/off/")[0] + "; systemctl reload patroni",
            f"{FIX}{shows('log_lock_waits', 'off')}; {SET} -p log_lock_waits=on; {edit(YAML, '')[1]};"
            f" {shows('log_lock_waits', 'on')}"),
    Mistake("edit-overwritten", "temp_buffers in postgresql.conf",
            "echo 'temp_buffers = 9MB' >> /pgdata/17/data/postgresql.conf", FIX + shows("temp_buffers", "9MB")),
    Mistake("rest-passwords", "one on {third}; none on",
            edit(YAML, "s/^restapi:/&\\n  authentication: {username: admin, password: other}/")[0]
            + "; systemctl reload patroni",
            edit(YAML, "")[1] + FIX),
    Mistake("settings-lost", "such as postgresql.use_pg_rewind", f"$ echo postgresql: | {SET} --apply -",
            f"{FIX}$ {CTL} show-config | grep use_pg_rewind"),
    Mistake("hba-top-level", "no effect at the top level", f"$ {SET} -s pg_hba=x", in_editor("/^pg_hba/d") + FIX),
)  # fmt: skip
BY_HAND = {
    "nodelist-lost", "endpoints-old-shell", "node-stopped", "replicator-rule", "hba-error", "patroni-no-majority",
    "patroni-ended", "etcd-unstarted", "archiving-failed", "nofailover", "replica-ring", "read-only-default",
    "hba-no-ssl", "server-error",
}  # fmt: skip
"""Mistakes in a cluster that have functions of their own."""
FIRST_BY_HAND = {"etcd-started-elsewhere", "patroni-started-elsewhere", "writer-missing"}
"""Mistakes before the first leader that have functions of their own."""
ON_CLUSTER = frozenset(mistake.name for mistake in (*FILES, *ETCD, *PATRONI)) | BY_HAND
BEFORE = frozenset(mistake.name for mistake in FIRST) | FIRST_BY_HAND
ON_LEADER = frozenset({"read-only-default", "connections-used", "restore-hangs"})
"""Mistakes that stop all writes. `test_write_outages.py` makes them."""
WITHOUT_SERVICES = frozenset({"out-of-memory"})
"""Mistakes that are made on a node where nothing else runs."""
AFTER_EARLY_FAILOVER = frozenset({"rewind-refused"})
"""Mistakes that `test_early_failover.py` causes."""
