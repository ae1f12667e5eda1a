"""Breaks the cluster in one of seven ways, for a troubleshooting exercise, and repairs it.

`fault start NUMBER` prints only the symptom, as users would report it. `fault repair NUMBER` shows the commands that
repair the fault, and restores the original files and settings. Both are idempotent, and also work after the learner has
repaired the fault in another way.
"""

from __future__ import annotations

import argparse
import json
import re
import shlex
import subprocess
import urllib.request
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from .paths import ETCD_YAML, PATRONI_YAML, PGDATA
from .servers import Connection, list_servers, read_nodes, wait_until

FOLDER = Path("/var/lib/postgresql/fault")
"""Has one file for each active fault, with the original files and settings."""
ROWS = 1000
"""The number of rows in each fault's test table, which shows whether a repair has lost data."""
CTL = f"patronictl -c {PATRONI_YAML}"
END_ETCD = "pkill -x etcd; while pgrep -x etcd > /dev/null; do sleep 0.1; done"
START_ETCD = (
    f"pgrep -x etcd > /dev/null || {{ nohup etcd --config-file {ETCD_YAML}"
    " > /var/log/etcd/etcd-standalone.log 2>&1 & }"
)
FULL_KEY = "/inventory"
QUOTA_BYTES = 16 * 1024 * 1024
SEGMENTS = 4
"""WAL segments of 16 MB that the unused slot keeps."""
SLOT = "reports"
NODES = read_nodes()
DATA_NODES = list_servers()


def run(node: str, command: str, text: str = "", *, check: bool = True) -> str:
    """Run a command on a node with `text` as its input, and return its output."""
    result = subprocess.run(["ssh", node, command], input=text, capture_output=True, text=True, check=False)
    if check and result.returncode:
        raise SystemExit(f"fault: {command!r} failed on {node}: {(result.stderr or result.stdout).strip()}")
    return result.stdout


def show(node: str, command: str) -> None:
    """Run a command that belongs to the solution, and print it with its output."""
    print(f"{node}$ {command}", flush=True)
    if output := run(node, command).strip():
        print(output, flush=True)


def wait_for(what: str, condition: Callable[[], object], seconds: float = 90) -> None:
    """Wait until a condition is true."""
    if not wait_until(condition, seconds):
        raise SystemExit(f"fault: {what} did not happen within {seconds:g} s")


def connect(**options: Any) -> Connection:
    """Connect to the server that accepts writes."""
    return psycopg.connect(
        host=",".join(DATA_NODES),
        dbname="postgres",
        target_session_attrs="read-write",
        connect_timeout=3,
        autocommit=True,
        **options,
    )


def query(sql: str) -> Any:
    """Return the first value of a query on the leader; None if no server accepts writes."""
    try:
        with connect() as connection:
            cursor = connection.execute(sql)
            row = cursor.fetchone() if cursor.description else None
            return row[0] if row else None
    except psycopg.OperationalError:
        return None


def add_rows(number: int, first: int, last: int) -> None:
    """Insert the IDs `first` to `last` into the test table of fault `number`. If `first` is 1, recreate the table."""
    with connect() as connection:
        if first == 1:
            connection.execute(f"drop table if exists fault{number}")
            connection.execute(f"create table fault{number} (id int primary key)")
        connection.execute(f"insert into fault{number} select generate_series({first}, {last})")


def call_patroni(method: str, path: str, data: object = None, node: str = "") -> Any:
    """Send a request to the REST API of Patroni."""
    body = None if data is None else json.dumps(data).encode()
    last_error = ""
    servers = [node] if node else DATA_NODES
    for name in servers:
        request = urllib.request.Request(f"http://{name}:8008{path}", body, method=method)
        try:
            with urllib.request.urlopen(request, timeout=15) as answer:
                text = answer.read()
        except OSError as error:
            last_error = f"{name}: {error}"
        else:
            return json.loads(text) if text.startswith(b"{") else None
    raise SystemExit(f"fault: Patroni does not answer ({last_error})")


def read_member(name: str) -> dict[str, Any]:
    """Return a member of the cluster as Patroni lists it."""
    members = call_patroni("GET", "/cluster")["members"]
    return next((member for member in members if member["name"] == name), {})


def apply_patch(patch: str) -> None:
    """Change the dynamic configuration and print the difference."""
    show(DATA_NODES[0], f"{CTL} edit-config --force --apply - <<'PATCH'\n{patch}\nPATCH")


# 1: the application's rule in pg_hba covers a single address.


def is_refused(node: str) -> bool:
    """Return whether the server `node` rejects the application's user from this host for lack of a pg_hba rule."""
    try:
        psycopg.connect(host=node, user="bubba", dbname="postgres", connect_timeout=3).close()
    except psycopg.OperationalError as error:
        return "no pg_hba.conf entry" in str(error)
    return False


def narrow_hba_rules(rules: list[str]) -> list[str]:
    return [re.sub(r"^(host +all +bubba +\S+)/24\b", r"\1/32", rule) for rule in rules]


def read_rules() -> dict[str, Any]:
    rules = call_patroni("GET", "/config")["postgresql"].get("pg_hba", [])
    if narrow_hba_rules(rules) == rules:
        raise SystemExit("fault: the configuration has no rule for bubba; run the step hba-edit first")
    return {"rules": rules}


def break_rules(before: dict[str, Any]) -> None:
    call_patroni("PATCH", "/config", {"postgresql": {"pg_hba": narrow_hba_rules(before["rules"])}})
    wait_for("the change of pg_hba", lambda: all(map(is_refused, DATA_NODES)))


def repair_rules(before: dict[str, Any]) -> None:
    if call_patroni("GET", "/config")["postgresql"].get("pg_hba") != before["rules"]:
        apply_patch("\n".join(["postgresql:", "  pg_hba:", *(f"  - {rule}" for rule in before["rules"])]))
    wait_for("the login of bubba", lambda: not any(map(is_refused, DATA_NODES)))


# 2: an etcd member without data has the member list of another cluster.

BROKEN_MEMBER = list(NODES)[-1]
HEALTHY_MEMBER = list(NODES)[-2]
"""The etcd member that runs the `etcdctl` commands. In fault 4, it gets the small quota."""


def is_member(node: str) -> bool:
    """Return whether a node's etcd belongs to the cluster and is healthy."""
    listed = run(HEALTHY_MEMBER, "etcdctl member list -w json")
    status = run(node, f"etcdctl --endpoints={node}:2379 endpoint status -w json 2> /dev/null", check=False)
    answers = json.loads(status or "[]")
    if not answers:
        return False
    cluster_id = json.loads(listed)["header"]["cluster_id"]
    return bool(answers[0]["Status"]["header"]["cluster_id"] == cluster_id)


def read_member_config() -> dict[str, Any]:
    if not all(map(is_member, NODES)):
        raise SystemExit("fault: an etcd member is missing; start it first")
    return {"yaml": run(BROKEN_MEMBER, f"cat {ETCD_YAML}")}


def break_member(before: dict[str, Any]) -> None:
    others = [f"test{number}=http://{NODES[name]}:12380" for number, name in enumerate(DATA_NODES[:2], 1)]
    wrong = ",".join([f"{BROKEN_MEMBER}=http://{NODES[BROKEN_MEMBER]}:2380", *others])
    changed = re.sub(r"(?m)^initial-cluster: .*", f'initial-cluster: "{wrong}"', before["yaml"])
    changed = re.sub(r"(?m)^initial-cluster-state: .*", "initial-cluster-state: new", changed)
    run(BROKEN_MEMBER, f"{END_ETCD}; rm -rf /pgha/data/etcd/member; cat > {ETCD_YAML}; {START_ETCD}", changed)


def repair_member(before: dict[str, Any]) -> None:
    if not is_member(BROKEN_MEMBER):
        show(BROKEN_MEMBER, f"{END_ETCD}; rm -rf /pgha/data/etcd/member")
        listed = json.loads(run(HEALTHY_MEMBER, "etcdctl member list -w json"))["members"]
        for member in listed:
            if any(f"//{NODES[BROKEN_MEMBER]}:" in url for url in member["peerURLs"]):
                show(HEALTHY_MEMBER, f"etcdctl member remove {member['ID']:x}")
        add = f"etcdctl member add {BROKEN_MEMBER} --peer-urls=http://{NODES[BROKEN_MEMBER]}:2380"
        # etcd refuses a new member until it is sure of the others.
        show(HEALTHY_MEMBER, f"until {add}; do sleep 1; done")
        joined = re.sub(r"(?m)^initial-cluster-state: .*", "initial-cluster-state: existing", before["yaml"])
        run(BROKEN_MEMBER, f"cat > {ETCD_YAML}", joined)
        show(BROKEN_MEMBER, f"grep initial-cluster {ETCD_YAML}")
        show(BROKEN_MEMBER, START_ETCD)
        wait_for(f"the start of etcd on {BROKEN_MEMBER}", lambda: is_member(BROKEN_MEMBER))
    run(BROKEN_MEMBER, f"cat > {ETCD_YAML}", before["yaml"])


# 3: a replica has a wrong replication password.


WRONG = "changed-in-spring"


def is_streaming(node: str) -> bool:
    return bool(read_member(node).get("state") == "streaming")


def find_streaming_replica() -> str:
    for node in reversed(DATA_NODES):
        if is_streaming(node):
            return node
    raise SystemExit("fault: no replica streams; start Patroni on the replicas first")


def read_password() -> dict[str, Any]:
    node = find_streaming_replica()
    return {"node": node, "yaml": run(node, f"cat {PATRONI_YAML}")}


def break_password(before: dict[str, Any]) -> None:
    node = before["node"]
    changed = re.sub(r"(replication:\n +username: \S+\n +password: ).*", rf"\1{WRONG}", before["yaml"])
    run(node, f"cat > {PATRONI_YAML}", changed)
    call_patroni("POST", "/reload", {}, node)
    # Patroni passes the password on in its next loop. The running connection would keep working.
    wait_for("the change of the password", lambda: WRONG in run(node, "cat /var/lib/postgresql/patroni.pgpass"))
    run(node, "pkill -f '[p]ostgres: .*walreceiver'", check=False)
    wait_for(f"the end of replication to {node}", lambda: not is_streaming(node))
    add_rows(3, ROWS + 1, 2 * ROWS)


def repair_password(before: dict[str, Any]) -> None:
    node = before["node"]
    if not is_streaming(node):
        show(node, "/patroniSetup.sh")
        show(node, f"{CTL} reload pgha_patroni_cluster {node} --force")
    run(node, f"cat > {PATRONI_YAML}", before["yaml"])
    call_patroni("POST", "/reload", {}, node)
    wait_for(f"replication to {node}", lambda: is_streaming(node))


# 4: one etcd member has a small quota, and its database is full.


def read_limit() -> dict[str, Any]:
    return {"yaml": run(HEALTHY_MEMBER, f"cat {ETCD_YAML}")}


def break_space(before: dict[str, Any]) -> None:
    changed = f"{before['yaml'].rstrip()}\nquota-backend-bytes: {QUOTA_BYTES}\n"
    run(HEALTHY_MEMBER, f"{END_ETCD}; cat > {ETCD_YAML}; {START_ETCD}", changed)
    wait_for(f"the start of etcd on {HEALTHY_MEMBER}", lambda: is_member(HEALTHY_MEMBER))
    put = f"head -c 1000000 /dev/zero | tr '\\0' x | etcdctl --endpoints={HEALTHY_MEMBER}:2379 put {FULL_KEY}"
    run(HEALTHY_MEMBER, f"for i in $(seq 40); do {put} > /dev/null 2>&1 || break; done")
    wait_for("the alarm of etcd", lambda: "NOSPACE" in run(HEALTHY_MEMBER, "etcdctl alarm list"))


def repair_space(before: dict[str, Any]) -> None:
    if "NOSPACE" in run(HEALTHY_MEMBER, "etcdctl alarm list"):
        revision = json.loads(run(HEALTHY_MEMBER, "etcdctl endpoint status -w json"))[0]["Status"]["header"]["revision"]
        # After an interrupted repair, the earlier revisions are gone already, and etcd refuses to compact again.
        read_earlier = f"etcdctl get {FULL_KEY} --keys-only --rev={revision - 1} > /dev/null && echo kept"
        if run(HEALTHY_MEMBER, read_earlier, check=False):
            show(HEALTHY_MEMBER, f"etcdctl compact {revision}")
        show(HEALTHY_MEMBER, "etcdctl defrag --cluster")
        show(HEALTHY_MEMBER, "etcdctl alarm disarm")
    run(HEALTHY_MEMBER, f"etcdctl del {FULL_KEY}; {END_ETCD}; cat > {ETCD_YAML}; {START_ETCD}", before["yaml"])
    wait_for(f"the start of etcd on {HEALTHY_MEMBER}", lambda: is_member(HEALTHY_MEMBER))


# 5: a replication slot without a client keeps WAL.

KEPT = f"select pg_current_wal_lsn() - restart_lsn from pg_replication_slots where slot_name = '{SLOT}'"


def read_slots() -> dict[str, Any]:
    return {"slots": call_patroni("GET", "/config").get("slots")}


def break_slot(_: dict[str, Any]) -> None:
    call_patroni("PATCH", "/config", {"slots": {SLOT: {"type": "physical"}}})
    wait_for("the new slot", lambda: query(KEPT) is not None)
    for segment in range(SEGMENTS + 1):
        query(f"select pg_logical_emit_message(false, 'fault', '{segment}')")
        query("select pg_switch_wal()")


def repair_slot(before: dict[str, Any]) -> None:
    if SLOT in (call_patroni("GET", "/config").get("slots") or {}):
        show(DATA_NODES[0], f"{CTL} edit-config --force -s slots.{SLOT}=null")
    call_patroni("PATCH", "/config", {"slots": before["slots"]})
    wait_for("the end of the slot", lambda: query(KEPT) is None and query("select 1"))


# 6: a setting with a typing error. The replica that restarts first cannot start.

LIBRARY = "pg_stat_statement"
"""The extension is called `pg_stat_statements`."""


def read_library() -> dict[str, Any]:
    node = find_streaming_replica()
    parameters = call_patroni("GET", "/config")["postgresql"]["parameters"]
    return {"node": node, "library": parameters.get("shared_preload_libraries")}


def change_library(value: str | None) -> None:
    call_patroni("PATCH", "/config", {"postgresql": {"parameters": {"shared_preload_libraries": value}}})


def break_library(before: dict[str, Any]) -> None:
    node = before["node"]
    change_library(LIBRARY)
    wait_for("the change of the setting", lambda: "pending_restart" in read_member(node))
    run(node, f"{CTL} restart pgha_patroni_cluster {node} --force", check=False)
    wait_for(f"the failed start on {node}", lambda: read_member(node).get("state") == "start failed")


def repair_library(before: dict[str, Any]) -> None:
    node = before["node"]
    if call_patroni("GET", "/config")["postgresql"]["parameters"].get("shared_preload_libraries") == LIBRARY:
        logs = f"$(ls -t {PGDATA}/log/*.log | head -n 1) /var/log/patroni/patroni.out"
        show(node, f"grep -h FATAL {logs} | tail -n 1")
        show(node, f"{CTL} edit-config --force -p shared_preload_libraries=null")
    # The replica has to start before the next change, or it can keep a pending restart.
    change_library(before["library"])
    wait_for(f"replication to {node}", lambda: is_streaming(node))
    # PostgreSQL forgets a pending restart only if its file names the value that it runs with, also an empty one.
    running = before["library"] or ""
    change_library(running)
    line = f"shared_preload_libraries = '{running}'"

    def is_outdated(name: str) -> bool:
        return "pending_restart" in read_member(name) and line not in run(name, f"cat {PGDATA}/postgresql.conf")

    wait_for("the change of the setting", lambda: not any(map(is_outdated, DATA_NODES)))
    change_library(before["library"])


# 7: ALTER SYSTEM on one server overrides the dynamic configuration.

SLOW = "log_min_duration_statement"


def read_leader() -> dict[str, Any]:
    members = call_patroni("GET", "/cluster")["members"]
    return {"node": next(member["name"] for member in members if member["role"] == "leader")}


def override_setting(_: dict[str, Any]) -> None:
    query(f"alter system set {SLOW} = -1")
    query("select pg_reload_conf()")
    wait_for("the change of the setting", lambda: query(f"show {SLOW}") == "-1")


def repair_override(before: dict[str, Any]) -> None:
    node = before["node"]
    if SLOW in run(node, f"cat {PGDATA}/postgresql.auto.conf"):
        show(node, f"psql -Atc \"select sourcefile, name, setting from pg_file_settings where name = '{SLOW}'\"")
        show(node, f"psql -c 'alter system reset {SLOW}' -c 'select pg_reload_conf()'")
    wait_for("the old setting", lambda: query(f"show {SLOW}") != "-1")


FREEZE_SECONDS = 40
"""Seconds for which the leader's machine is frozen: longer than the TTL of the leader key."""


def wait_for_end_of_loop(node: str) -> None:
    """Wait until Patroni has logged the end of another loop."""
    count = "grep -c 'no action' /var/log/patroni/patroni.log"
    before = run(node, count, check=False)
    wait_for(f"the next loop of Patroni on {node}", lambda: run(node, count, check=False) != before)


def cause_unexplained_failover() -> None:
    """Cause an unexplained failover, as if it had happened overnight, and wait until the old leader is streaming.

    The leader's Patroni and PostgreSQL are frozen with SIGSTOP for long enough that another server takes over.
    """
    old = read_leader()["node"]
    # Frozen during a request, Patroni could later blame etcd, and its log would point to the wrong cause.
    wait_for_end_of_loop(old)
    # The programs continue even if this command is interrupted.
    pause = f"pkill -STOP -x 'patroni|postgres'; sleep {FREEZE_SECONDS}; pkill -CONT -x 'patroni|postgres'"
    run(old, f"setsid -f bash -c {shlex.quote(pause)} > /dev/null 2>&1")
    others = [name for name in DATA_NODES if name != old]
    wait_for(
        "the failover", lambda: any(call_patroni("GET", "/patroni", node=name)["role"] == "primary" for name in others)
    )
    wait_for(f"the return of {old}", lambda: is_streaming(old))
    print("It is morning. All servers are fine.")


@dataclass(frozen=True)
class Fault:
    """A way to break the cluster.

    `complaint` is the symptom as users would report it. `read` returns the original files and settings. They are passed
    to `start`, which causes the fault, and to `repair`, which restores them.
    """

    complaint: str
    read: Callable[[], dict[str, Any]]
    start: Callable[[dict[str, Any]], None]
    repair: Callable[[dict[str, Any]], None]


FAULTS = {
    1: Fault("The application cannot log in.", read_rules, break_rules, repair_rules),
    2: Fault("One of the five etcd members is missing.", read_member_config, break_member, repair_member),
    3: Fault("Some reports lack the latest orders.", read_password, break_password, repair_password),
    4: Fault("Every change of the cluster's configuration fails.", read_limit, break_space, repair_space),
    5: Fault("The disk of the leader is filling up.", read_slots, break_slot, repair_slot),
    6: Fault("A replica did not return from its restart.", read_library, break_library, repair_library),
    7: Fault("The leader logs no slow statements.", read_leader, override_setting, repair_override),
}


def state_file(number: int) -> Path:
    return FOLDER / f"{number}.json"


def repair(number: int) -> bool:
    """Repair a fault and restore the original files and settings; return False if the fault is not active."""
    if not state_file(number).exists():
        return False
    FAULTS[number].repair(json.loads(state_file(number).read_text()))
    state_file(number).unlink()
    return True


def repair_all() -> None:
    """Repair all active faults without printing the commands."""
    with redirect_stdout(None):
        for number in FAULTS:
            repair(number)


def start(number: int) -> None:
    """Cause a fault, after repairing the others, and print its symptom as users would report it."""
    if Path("/pgha/certs/ca.crt").exists():
        raise SystemExit("fault: the exercises work without TLS; run: tls off")
    repair_all()
    fault = FAULTS[number]
    before = fault.read()
    add_rows(number, 1, ROWS)
    FOLDER.mkdir(mode=0o700, exist_ok=True)
    # First save the file: after an interruption, the next call repairs the half-made fault.
    state_file(number).write_text(json.dumps(before))
    fault.start(before)
    print(fault.complaint)


def main() -> None:
    parser = argparse.ArgumentParser(prog="fault", description="Break the cluster for an exercise, and repair it.")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, text in (("start", "cause a fault"), ("repair", "show and run the solution")):
        command = commands.add_parser(name, help=text, description=text)
        command.add_argument("number", type=int, choices=FAULTS)
    commands.add_parser("night", help="cause a failover without saying how")
    commands.add_parser("end", help="repair all faults and drop their tables")
    arguments = parser.parse_args()
    if arguments.command == "start":
        start(arguments.number)
    elif arguments.command == "repair":
        if not repair(arguments.number):
            print("nothing to repair")
    elif arguments.command == "night":
        cause_unexplained_failover()
    else:
        repair_all()
        for number in FAULTS:
            query(f"drop table if exists fault{number}")
        if FOLDER.exists():
            FOLDER.rmdir()
        print("all faults are repaired")
