"""The checklist of `pghalab ask inherited`, run as printed on the inherited cluster."""

import re
from datetime import datetime
from difflib import unified_diff

from pghalab.course.answers.pages import to_pattern
from tests.support.live.answers.instructions import read_instructions
from tests.support.live.answers.reader import print_page
from tests.support.live.course_lab import wait

LEADER = 3
REPLICA = 4
NODES_BY_PLACE = {
    "each server": (LEADER, REPLICA),
    "any server": (REPLICA,),
    "any etcd member": (REPLICA,),
    "the leader": (LEADER,),
    "the backup machine": (REPLICA,),
}
CONFIG = "/pgha/config/patroni.yaml"
VALUES = {"PATRONI_YAML": CONFIG, "CLUSTER": "billing", "CERT_FILE": "/pgha/certs/node.crt"}
PROBLEMS = {"nofailover", "unused slot", "failing archive", "alter system", "certificate"}
ERROR = re.compile(r"\b(?:ERROR|Error|error|FATAL)\b|Traceback|not found|No such file")

SERVER_STATE = """
psql -Atc "select pg_postmaster_start_time(), pg_conf_load_time(), pg_is_in_recovery()" \
  -c "select slot_name, slot_type, active from pg_replication_slots order by 1" \
  -c "select name, setting from pg_settings order by 1" \
  -c "select archived_count, stats_reset from pg_stat_archiver"
pgrep -o -x patroni; pgrep -o -x etcd; pgrep -o -x pgbackrest
find /pgha/config /pgha/certs /etc/pgbackrest.conf /etc/systemd/system /var/lib/pgbackrest $PGDATA/*.conf \
  -type f -printf '%p %s %T@\\n' | sort
"""
# Patroni keeps updating the keys `status` and `members`.
SHARED_STATE = """
psql -Atc "select pg_walfile_name(pg_current_wal_insert_lsn()), pg_current_snapshot()"
etcdctl get --prefix / --keys-only
for key in config leader initialize history; do etcdctl get /pgha/billing/$key -w fields | grep -E 'ModRev|Value'; done
etcdctl member list
"""
LEFTOVERS = "etcdctl get --prefix / --keys-only; find /pgha/config /pgha/certs /var/lib/pgbackrest | sort"


async def test_checklist_reveals_five_problems_and_changes_nothing(cluster):
    cluster.pghalab("goto", "inherited-cluster")
    before = [cluster.run_on(node, LEFTOVERS) for node in (LEADER, REPLICA)]
    cluster.run_on(LEADER, "inherited start")
    check_audit(cluster)
    cluster.run_on(LEADER, "inherited stop")
    assert [cluster.run_on(node, LEFTOVERS) for node in (LEADER, REPLICA)] == before


def check_audit(lab):
    # A scheduled switch of the WAL file, or an automatic ANALYZE, would look like an effect of the checklist.
    lab.run_on(LEADER, "patronictl edit-config -p archive_timeout=0 -p autovacuum=off --force")
    for node in (LEADER, REPLICA):
        wait_for_output(lab, node, "psql -Atc 'show archive_timeout'", "0")
    workers = "select count(*) from pg_stat_activity where backend_type like 'autovacuum%'"
    wait_for_output(lab, LEADER, f'psql -Atc "{workers}"', "0")
    before = read_state(lab)
    assert find_problems(run_checklist(lab)) == PROBLEMS
    changes = list(unified_diff(before, read_state(lab), n=0, lineterm=""))
    assert not changes, "\n".join(changes)
    repair(lab)
    assert find_problems(run_checklist(lab)) == set()


def run_checklist(lab):
    """Return the outputs of all blocks, each run on the machines that the page names."""
    outputs = []
    for instruction in read_instructions(print_page("inherited")):
        commands = to_pattern(VALUES).sub(lambda match: VALUES[match[0]], instruction.commands)
        for node in NODES_BY_PLACE[instruction.place]:
            # grep and openssl report their finding with the exit status.
            printed = lab.run_on(node, f"{commands}\ntrue")
            print(f"{lab.settings.container_names[node]}$ {commands}\n{printed}")
            assert printed and not ERROR.search(printed)
            outputs.append(printed)
    return "\n".join(outputs)


def find_problems(printed):
    """Return the problems whose bad answer, as the page describes it, is in the outputs."""
    replicas = re.findall(r"(?m)^\|.*\| Replica .*", printed)
    archived, failed = map(datetime.fromisoformat, re.findall(r"last_\w+_time +\| (.+)", printed))
    is_bad = {
        "nofailover": all("nofailover: true" in replica for replica in replicas),
        "unused slot": re.search(r"slot_name \| +bytes *\n[-+]+\n reports ", printed),
        "failing archive": failed > archived,
        "alter system": re.search(r"name +\| setting *\n[-+]+\n fsync ", printed),
        "certificate": "will expire" in printed,
    }
    return {problem for problem, is_found in is_bad.items() if is_found}


def read_state(lab):
    """Return the processes, settings, slots, files, backups and keys that a change would alter."""
    outputs = [lab.run_on(LEADER, SHARED_STATE), *(lab.run_on(node, SERVER_STATE) for node in (LEADER, REPLICA))]
    return "\n".join(outputs).splitlines()


def repair(lab):
    lab.run_on(LEADER, "psql -c 'alter system reset fsync'")
    lab.run_on(LEADER, f"sed -i '/^  parameters:/,+1d' {CONFIG}; sudo systemctl reload patroni")
    lab.run_on(REPLICA, f"sed -i 's/nofailover: true/nofailover: false/' {CONFIG}; sudo systemctl reload patroni")
    lab.run_on(LEADER, "patronictl edit-config -s slots=null --force")
    wait_for_output(lab, LEADER, "psql -Atc 'select last_archived_time > last_failed_time from pg_stat_archiver'", "t")
    wait_for_output(lab, LEADER, "psql -Atc 'select bool_and(active) from pg_replication_slots'", "t")
    wait_for_output(lab, LEADER, "patronictl list | grep -c nofailover || true", "0")
    # The CA's key is gone, so the new certificate is self-signed. The servers do not load it.
    renew = "openssl req -x509 -key node.key -subj /CN=renewed -days 365 -out node.crt"
    lab.run_on(REPLICA, f"cd /pgha/certs && {renew}")


def wait_for_output(lab, node, command, line):
    wait(lambda: line in lab.run_on(node, command).splitlines(), f"{line} from {command}", limit=180, every=1)
