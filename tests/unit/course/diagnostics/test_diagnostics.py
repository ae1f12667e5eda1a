import asyncio
import json
import os
import subprocess
from contextlib import aclosing
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.models import ClusterAlert
from pghalab.course.checks.patroni_start_order import MemberData, StartContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.setup_scripts import render_etcd_yaml
from pghalab.course.diagnostics import MISTAKES, data_repair, diagnose, find_step_nodes, patroni
from pghalab.course.diagnostics.base import read_logs
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from pghalab.course.diagnostics.setting_sources import HBA_FILE
from pghalab.course.diagnostics.typed_commands import find_in_output, get_node_role
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML
from pghalab.lab.types import CommandOutput
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.files import edit_patroni_yaml, put_file, put_logs
from tests.support.fake_lab.sources import cluster_of_three, promote, stop_server
from tests.support.live.mistakes import (
    AFTER_EARLY_FAILOVER,
    BEFORE,
    ON_CLUSTER,
    ON_LEADER,
    WITHOUT_SERVICES,
)

NO_CONNECTION = (
    "user=,db=,host= FATAL:  could not connect to the primary server: "
    'connection to server at "pgha1" (192.168.50.10), port 5432 failed: FATAL:  '
)
RULES = [
    "local all all peer",
    "host all all 127.0.0.1/32 scram-sha-256",
    "host replication replicator 192.168.50.0/24 scram-sha-256",
]


async def problems(lab, sources, *names, nodes=("pgha2",)):
    facts = ClusterProbe(lab, sources)
    try:
        found = await diagnose(names, facts, [lab.nodes[name] for name in nodes], LabNames())
    finally:
        await facts.aclose()
    return [f"{one.problem} {one.fix}" for one in found]


def configured(sources, **config):
    sources.dcs["config"] = json.dumps(config)


@pytest.fixture(autouse=True)
def cluster(lab, sources, unhealthy):
    cluster_of_three(lab, sources)
    put_file(lab.nodes["pgha2"], "/pgdata/17/data/PG_VERSION", "17")


async def test_misplaced_and_invalid_hba_rules(lab, sources):
    configured(sources, pg_hba=RULES, postgresql={})
    (words,) = await problems(lab, sources, "hba-top-level")
    assert "no effect at the top level" in words
    assert await problems(lab, sources, "hba-error") == []
    sources.rows[("pgha2", "error is not null")] = [(6, 9, "invalid IP mask")]
    (words,) = await problems(lab, sources, "hba-error")
    assert words.startswith("PostgreSQL on pgha2 cannot read a pg_hba rule (line 9: invalid IP mask)")


async def test_hostssl_without_ssl_leaves_the_rules_active(lab, sources):
    errors = [(4, 6, "hostssl record cannot match because SSL is disabled")]
    sources.rows[("pgha2", "error is not null")] = errors
    (words,) = await problems(lab, sources, "hba-error", "hba-no-ssl")
    assert words.startswith("The pg_hba rules on pgha2 are active, but `hostssl` matches no client")
    errors.append((6, 9, "invalid IP mask"))
    (words,) = await problems(lab, sources, "hba-error", "hba-no-ssl")
    assert "(line 9: invalid IP mask). The previous rules stay active" in words


async def test_setting_of_postgres_among_those_of_patroni(lab, sources):
    sources.rows[("pgha1", "from pg_settings")] = [("archive_command",), ("work_mem",)]
    configured(sources, ttl=30, slots={}, postgresql={"parameters": {"work_mem": "8MB"}})
    assert await problems(lab, sources, "postgres-setting-misplaced") == []
    configured(sources, ttl=30, archive_command="cp %p /backup")
    (words,) = await problems(lab, sources, "postgres-setting-misplaced")
    assert "archive_command has no effect at the top level. It belongs under postgresql.parameters." in words
    assert words.endswith("edit-config -s archive_command=null -p 'archive_command=cp %p /backup' --force")


async def test_setting_of_patroni_among_those_of_postgres(lab, sources):
    configured(sources, synchronous_mode=True, postgresql={"parameters": {"synchronous_commit": "on"}})
    assert await problems(lab, sources, "patroni-setting-misplaced") == []
    configured(sources, postgresql={"parameters": {"synchronous_mode": True}})
    (words,) = await problems(lab, sources, "patroni-setting-misplaced")
    assert "synchronous_mode has no effect under postgresql.parameters. It belongs at the top level." in words
    assert words.endswith("edit-config -p synchronous_mode=null -s synchronous_mode=true --force")


TO_LEADER = 'connection to server at "pgha1" (192.168.50.10), port 5432 failed: FATAL:  '
PRIMARY = f"FATAL:  could not connect to the primary server: {TO_LEADER}"
OF_REPLICATOR = 'password authentication failed for user "replicator"'
NO_RULE = 'no pg_hba.conf entry for replication connection from host "192.168.50.11", user "replicator", no encryption'
REMOVED = "ERROR:  requested WAL segment 000000010000000000000003 has already been removed"
STREAMS = "LOG:  started streaming WAL from primary at 0/4000000 on timeline 1"


@pytest.mark.parametrize(
    ("name", "line"),
    [
        (
            "patroni-no-password",
            'connection to server at "127.0.0.1", port 5432 failed: fe_sendauth: no password supplied',
        ),
        ("patroni-no-password", 'DETAIL:  User "postgres" has no password assigned.'),
        ("replicator-password", f"{PRIMARY}{OF_REPLICATOR}"),
        ("replicator-password", f"pg_basebackup: error: {TO_LEADER}{OF_REPLICATOR}"),
        ("replicator-rule", f"{PRIMARY}{NO_RULE}"),
        ("replica-behind", f"FATAL:  could not receive data from WAL stream: {REMOVED}"),
    ],
)
async def test_log_errors_are_ignored_while_streaming(lab, sources, name, line):
    lab.nodes["pgha2"].answers["tail -q"] = f"2026-11-23 something before\n{line}\n"
    assert await problems(lab, sources, name) == [], "it streams"
    sources.patronis["pgha2"] |= {"replication_state": "in archive recovery"}
    (words,) = await problems(lab, sources, name)
    assert "pgha2" in words
    lab.nodes["pgha2"].answers["tail -q"] = "2026-11-23 something else\n"
    assert await problems(lab, sources, name) == []


async def test_refusals_by_the_server_itself_are_ignored(lab, sources):
    sources.patronis["pgha2"] |= {"replication_state": "in archive recovery"}
    own = f'connection to server at "127.0.0.1", port 5432 failed: FATAL:  {OF_REPLICATOR}'
    client = "user=replicator,db=[unknown],host=192.168.50.12"
    lines = (
        own,
        own.replace("127.0.0.1", "localhost"),
        f"{client} FATAL:  {OF_REPLICATOR}",
        f"{client} {REMOVED}",
        f"{client} FATAL:  {NO_RULE}",
    )
    lab.nodes["pgha2"].answers["tail -q"] = "\n".join(lines)
    assert await problems(lab, sources, "replicator-password", "replicator-rule", "replica-behind") == []


async def test_errors_before_last_streaming_are_ignored(lab, sources):
    sources.patronis["pgha2"] |= {"replication_state": "in archive recovery"}
    for lines, spoken in (((NO_RULE, STREAMS), False), ((STREAMS, NO_RULE), True)):
        lab.nodes["pgha2"].answers["tail -q"] = "\n".join(
            line.replace(NO_RULE, f"{PRIMARY}{NO_RULE}") for line in lines
        )
        assert bool(await problems(lab, sources, "replicator-rule")) is spoken


async def test_read_logs_puts_newest_last(lab, sources, tmp_path, monkeypatch):
    for age, (name, text) in enumerate((("log-a b.log", "new"), ("log-z.log", "old"), ("other.log", "oldest"))):
        (tmp_path / name).write_text(f"first\n{text}\n")
        os.utime(tmp_path / name, (1000 - age, 1000 - age))

    async def run(command, **_):
        done = await asyncio.to_thread(subprocess.run, ["bash", "-c", command], capture_output=True, text=True)
        return CommandOutput(done.returncode, done.stdout, done.stderr, 0.0)

    facts = ClusterProbe(lab, sources)
    await facts.processes(lab.nodes["pgha2"])
    monkeypatch.setattr(lab.nodes["pgha2"], "run", run)
    names = (f"{tmp_path}/log-*.log", f"{tmp_path}/other.log", f"{tmp_path}/missing.log")
    assert await read_logs(facts, lab.nodes["pgha2"], *names, lines=1) == "old\nnew\noldest\n"
    assert await read_logs(facts, lab.nodes["pgha2"], f"{tmp_path}/missing.log") == ""


def stop_patroni(lab):
    for node in lab.nodes.values():
        node.processes.pop("patroni", None)


async def test_node_without_an_answer_is_not_told_to_delete_its_data(lab, sources):
    unfinished(sources)
    stop_patroni(lab)
    lab.nodes["pgha2"].slow = 100
    assert await problems(lab, sources, "patroni-given-up") == []


async def test_etcd_member_is_not_outvoted_while_others_are_silent(lab, sources):
    sources.clusters["pgha3"] = "other"
    lab.nodes["pgha4"].slow = 100
    assert len(await problems(lab, sources, "etcd-stranger")) == 1
    lab.nodes["pgha5"].slow = 100
    assert await problems(lab, sources, "etcd-stranger") == []


@pytest.mark.parametrize(
    ("rows", "words"),
    [
        ([], "no role of that name"),
        ([("replicator", True)], "has expired"),
        ([("replicator", None)], "must be the role's"),
    ],
)
async def test_rejected_password_is_explained_by_the_role(lab, sources, rows, words):
    sources.patronis["pgha2"] |= {"replication_state": ""}
    lab.nodes["pgha2"].answers["tail -q"] = f'{NO_CONNECTION}password authentication failed for user "replicator"\n'
    sources.rows["pgha1", "rolvaliduntil"] = rows
    (problem,) = await problems(lab, sources, "replicator-password", "server-error")
    assert "rejected the password of replicator" in problem and words in problem


async def test_error_without_a_diagnosis_is_quoted_with_its_hint(lab, sources):
    lab.nodes["pgha2"].answers["tail -q"] = (
        f"{NO_CONNECTION}an older error\n"
        'user=,db=,host= FATAL:  directory "/pgdata/ts" does not exist\n'
        "user=,db=,host= HINT:  Create this directory.\n"
        "user=bubba,db=postgres,host=pgha4 FATAL:  an error of a client\n"
        "user=bubba,db=postgres,host=pgha4 HINT:  Its hint.\n"
    ) * patroni.MIN_REPEATS
    assert await problems(lab, sources, "server-error") == [], "it is streaming again"
    sources.patronis["pgha2"] |= {"replication_state": "", "state": "starting"}
    (problem,) = await problems(lab, sources, "server-error")
    assert 'an error: directory "/pgdata/ts" does not exist. HINT: Create this directory. The' in problem


async def test_unfinished_cluster_with_initialize_key(lab, sources):
    node = lab.nodes["pgha2"]
    unfinished(sources)
    assert await problems(lab, sources, "patroni-given-up") == [], "a Patroni is creating the cluster"
    del node.processes["patroni"]
    assert await problems(lab, sources, "patroni-given-up") == [], "it can be the Patroni of another step"
    stop_patroni(lab)
    (words,) = await problems(lab, sources, "patroni-given-up")
    assert "its `initialize` key is still in etcd" in words
    sources.dcs["status"] = "{}"
    assert await problems(lab, sources, "patroni-given-up") == [], "the cluster had a leader"


async def test_unfinished_cluster_without_key(lab, sources):
    node = lab.nodes["pgha2"]
    stop_patroni(lab)
    node.answers["tail -q"] = "patroni.exceptions.PatroniFatalException: Failed to bootstrap cluster\n"
    assert await problems(lab, sources, "patroni-given-up") == [], "a leader exists"
    unfinished(sources)
    del sources.dcs["initialize"]
    (words,) = await problems(lab, sources, "patroni-given-up")
    assert words.startswith("Patroni started to create a cluster but did not finish: it gave up on pgha2.")
    node.answers["tail -q"] = "something else\n"
    assert await problems(lab, sources, "patroni-given-up") == []


@pytest.mark.parametrize(("others", "deletes"), [("empty", True), ("replica", False), ("unknown", False)])
async def test_keys_are_deleted_only_for_unfinished_cluster(lab, sources, monkeypatch, others, deletes):
    members = (MemberData("pgha1", others), MemberData("pgha2", "primary"), MemberData("pgha3", "empty"))
    monkeypatch.setattr(data_repair, "read_start_context", AsyncMock(return_value=StartContext(members)))
    sources.patronis["pgha2"] |= {"replication_state": "in archive recovery"}
    lab.nodes["pgha2"].answers["tail -q"] = 'DETAIL:  User "postgres" has no password assigned.\n'
    (words,) = await problems(lab, sources, "patroni-no-password")
    assert "the role postgres has no password" in words and "run this" not in words
    unfinished(sources)
    (words,) = await problems(lab, sources, "patroni-no-password")
    assert ("etcdctl del --prefix" in words) is deletes
    for one in lab.nodes.values():
        one.processes.pop("etcd", None)
    (words,) = await problems(lab, sources, "patroni-no-password")
    assert "run this" not in words, "without etcd, its keys are unknown"


def unfinished(sources):
    for key in ("config", "status", "history"):
        sources.dcs.pop(key, None)


async def test_lost_quorum_names_the_members_to_start(lab, sources):
    sources.sick = set(lab.nodes)
    stop_server(lab.nodes["pgha2"], sources)
    assert await problems(lab, sources, "patroni-no-majority") == [], "members with an alarm still run"
    sources.etcd_leader = ""
    for name in ("pgha1", "pgha2"):
        sources.errors[name] = "etcdserver: no leader"
    for name in ("pgha3", "pgha4", "pgha5"):
        del lab.nodes[name].processes["etcd"]
        # With its data directory, the stopped member itself would be the diagnosis.
        lab.nodes[name].recorded = {}
        put_file(lab.nodes[name], ETCD_YAML, render_etcd_yaml(lab, lab.nodes[name]))
    (waits,) = await problems(lab, sources, "patroni-no-majority")
    assert waits.endswith("(running members: 2, needed: 3). Start etcd on pgha3, pgha4 and pgha5.")


async def test_refused_application_is_reported(lab, sources):
    assert await problems(lab, sources, "application-refused") == []
    refusal = 'connection failed: FATAL:  no pg_hba.conf entry for host "192.168.50.13", user "bubba"'
    sources.logins = {("pgha4", name): (False, refusal) for name in ("pgha1", "pgha2", "pgha3")}
    configured(sources, postgresql={"pg_hba": RULES})
    for name in ("pgha1", "pgha2", "pgha3"):
        put_file(lab.nodes[name], HBA_FILE, "\n".join(RULES))
    (words,) = await problems(lab, sources, "application-refused")
    assert words.endswith("edit-config")
    assert words.startswith("The application cannot log in on pgha1, pgha2 and pgha3: no pg_hba.conf entry for host")


async def test_unused_slot_is_reported(lab, sources):
    for slot, size, reported in (("reports", 64, True), ("reports", 8, False), ("pgha3", 64, False)):
        sources.rows[("pgha1", "not active")] = [(slot, size)]
        assert bool(await problems(lab, sources, "slot-unused")) is reported, (slot, size)


async def test_member_outside_of_the_cluster_is_reported(lab, sources):
    assert await problems(lab, sources, "etcd-not-joined") == []
    sources.waiting = {"pgha5"}
    (words,) = await problems(lab, sources, "etcd-not-joined")
    assert words.startswith("etcd is running on pgha5, but is waiting")


async def test_unreachable_nodes_have_no_diagnoses(lab, sources):
    for node in lab.nodes.values():
        node.link = "down"
        node.link_reason = "it does not answer"
    assert await problems(lab, sources, *MISTAKES, nodes=tuple(lab.nodes)) == []


async def test_file_content_is_not_formatted(lab, sources):
    name = "{nodes.__class__}"
    put_file(lab.nodes["pgha2"], PATRONI_YAML, f"scope: '{name}'")
    (words,) = await problems(lab, sources, "patroni-yaml-cluster")
    assert words.startswith(f"patroni.yaml on pgha2 has scope {name} instead")


def test_every_mistake_has_a_live_test():
    assert set(MISTAKES) == ON_CLUSTER | ON_LEADER | BEFORE | WITHOUT_SERVICES | AFTER_EARLY_FAILOVER


def test_step_nodes_come_from_checks(lab, sources):
    course = shipped_course()
    facts = ClusterProbe(lab, sources)
    found = {
        name: [node.name for node in find_step_nodes(course.step(name), facts, LabNames())]
        for name in ("etcd-start-pgha2", "etcd-status", "replicas-pgha2-start", "replication-create")
    }
    assert found["etcd-start-pgha2"] == ["pgha2"] and found["replicas-pgha2-start"] == ["pgha2"]
    assert found["replication-create"] == ["pgha1", "pgha2", "pgha3"] and found["etcd-status"] == ["pgha1"]


PROFILE = "regular file|postgres|644\n0\n"
LINE = 'export ENDPOINTS="pgha1:2379,pgha2:2379"\n'


async def test_stopped_nodes(lab, sources):
    assert await problems(lab, sources, "node-stopped") == []
    lab.put("exited", "pgha4", "pgha5")
    lab.put("paused", "pgha3")
    stopped = await problems(lab, sources, "node-stopped")
    assert [words.partition(".")[0] for words in stopped] == [
        "Not running: pgha3 (paused)",
        "Not running: pgha4 and pgha5 (stopped)",
    ]
    lab.put("absent")
    assert await problems(lab, sources, "node-stopped") == [], "nothing was deployed"


@pytest.mark.parametrize(
    ("shells", "profile", "expected"),
    [
        ("", LINE, []),
        ("500 1\n", LINE, ["endpoints-old-shell"]),
        ("50 1\n", LINE, []),
        ("50 1\n", "", ["endpoints-missing"]),
        ("50 1\n", f"# {LINE}", ["endpoints-missing"]),
        ("50 1\n", LINE.replace("2379", "2380"), ["endpoints-port"]),
        ("50 1\n40 0\n", LINE, ["nodelist-lost"]),
        ("500 0\n40 1\n", LINE, []),
        ("40 \n", LINE, []),
        ("nonsense here\n", LINE, []),
    ],
)
async def test_environment_of_postgres_shells(lab, sources, shells, profile, expected):
    node = lab.nodes["pgha2"]
    node.answers |= {"ps -u postgres": f"1000\n900\n{shells}", ".profile": f"{PROFILE}{profile}"}
    names = ("nodelist-lost", "endpoints-missing", "endpoints-port", "endpoints-old-shell")
    assert [name for name in names if await problems(lab, sources, name)] == expected


async def test_idle_shell_is_not_blamed_for_a_command_from_another_node(lab, sources):
    nodes = ("pgha2", "pgha4")
    lab.nodes["pgha4"].answers["ps -u postgres"] = "1000\n900\n40 0\n"
    assert await problems(lab, sources, "nodelist-lost", nodes=nodes)
    lab.nodes["pgha1"].answers["ps -u postgres"] = "1000\n900\n80 1\n"
    assert await problems(lab, sources, "nodelist-lost", nodes=nodes) == []


async def test_stopped_services(lab, sources):
    assert await problems(lab, sources, "etcd-ended", "patroni-ended") == []
    for name in ("pgha2", "pgha5"):
        lab.nodes[name].processes.pop("etcd", None)
        lab.nodes[name].processes.pop("patroni", None)
    held = [command for command in lab.nodes["pgha1"].recorded if command.startswith("p=/pgha/data/etcd/member\n")]
    lab.nodes["pgha5"].recorded = {**lab.nodes["pgha5"].recorded, held[0]: lab.nodes["pgha1"].recorded[held[0]]}
    lab.nodes["pgha2"].recorded = {**lab.nodes["pgha2"].recorded, held[0]: lab.nodes["pgha1"].recorded[held[0]]}
    etcd, replica = await problems(lab, sources, "etcd-ended", "patroni-ended", nodes=tuple(lab.nodes))
    assert etcd.startswith("etcd is not running on pgha2 and pgha5. Run `sudo systemctl start etcd`")
    assert replica.startswith("Patroni is not running on pgha2. Run `sudo systemctl start patroni`")


async def test_command_on_another_node_is_about_all_servers(lab, sources):
    """Lesson 15 starts Patroni again with a command on pgha4."""
    step = shipped_course().step("failover-return")
    lab.nodes["pgha2"].processes.pop("patroni")
    lab.nodes["pgha4"].processes["writer"] = "postgres"
    lab.nodes["pgha4"].lines["writer"] = "/opt/patroni/bin/python3 /usr/local/bin/writer run"
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        nodes = find_step_nodes(step, probe, LabNames())
        found = await diagnose(["patroni-ended"], probe, nodes, LabNames())
    assert [one.problem for one in found] == ["Patroni is not running on pgha2."]
    assert found[0].fix.startswith("Run `sudo systemctl start patroni` there.")


async def test_last_leader_starts_first(lab, sources, monkeypatch):
    def is_so(leads="", *, etcd=True, patroni_of_last=False):
        members = (
            MemberData("pgha1", "replica", 1, 100, "7"),
            MemberData("pgha2", "primary", 2, 200, "7", shut_down=True, patroni_runs=patroni_of_last),
            MemberData("pgha3", "unknown"),
        )

        async def situation(_):
            return StartContext(members[:2], leads, etcd, "7")

        monkeypatch.setattr(patroni, "read_start_context", situation)

    stop_patroni(lab)
    is_so()

    async def names_last_leader():
        (words,) = await problems(lab, sources, "patroni-ended")
        return "first on pgha2, which was the last leader" in words

    assert await names_last_leader()
    for leads, etcd, runs in (("pgha1", True, False), ("", False, False), ("", True, True)):
        is_so(leads, etcd=etcd, patroni_of_last=runs)
        assert not await names_last_leader()
    is_so()
    unfinished(sources)
    assert not await names_last_leader(), "the cluster was never finished"


async def test_missing_writer(lab, sources):
    (words,) = await problems(lab, sources, "writer-missing")
    assert words.startswith("The writer is not running on pgha4") and words.endswith("on pgha4: writer start")
    line = "/opt/patroni/bin/python3 /usr/local/bin/writer run --name writer --rate 20 --port 5432"
    lab.nodes["pgha4"].lines["writer"] = line
    lab.nodes["pgha4"].processes["writer"] = "postgres"
    assert await problems(lab, sources, "writer-missing") == []


BAD = '[1-1] user=,db=,host= FATAL:  could not access file "pg_stat_statementz": No such file or directory\n'


async def test_resume_is_not_advised_while_it_would_discard_rows(lab, sources):
    sources.dcs |= {"config": json.dumps({"pause": True}), "initialize": "77"}
    (advice,) = await problems(lab, sources, "paused")
    assert advice.endswith("resume")
    promote(lab.nodes["pgha2"], sources, "77")
    sources.rows |= {("pgha2", "datallowconn"): [("postgres",)], ("pgha2", "pg_stat_user_tables"): [("lost", 10)]}
    assert await problems(lab, sources, "paused") == []
    (advice,) = await problems(lab, sources, "two-writers")
    assert advice.startswith("pgha2 is a primary, and so is pgha1; changed rows: lost (10 in postgres).")
    assert advice.index("pg_dumpall") < advice.index("resume")
    del lab.nodes["pgha2"].processes["patroni"]
    assert await problems(lab, sources, "patroni-ended") == [], "its start would discard them too"
    sources.dcs["leader"] = ""
    promote(lab.nodes["pgha1"], sources, "77")
    assert await problems(lab, sources, "paused") == [], "one of the two will lose its rows"
    promote(lab.nodes["pgha2"], sources, "78")
    assert await problems(lab, sources, "two-writers") == [], "the other server belongs to another cluster"


LOG_OPENED = 'LOG:  redirecting log output\nHINT:  Future log output will appear in directory "log".\n'


@pytest.mark.parametrize(
    ("value", "setting"),
    [
        ("pg_stat_statementz", "shared_preload_libraries=null"),
        ("auto_explain, pg_stat_statementz", "shared_preload_libraries=auto_explain"),
        (None, ""),
    ],
)
async def test_setting_that_stops_postgresql(lab, sources, value, setting):
    parameters = {"max_connections": 100} | ({"shared_preload_libraries": value} if value else {})
    sources.dcs["config"] = json.dumps({"postgresql": {"parameters": parameters}})
    node = lab.nodes["pgha2"]
    node.answers["patroni.out"] = BAD
    assert await problems(lab, sources, "server-not-starting") == [], "the server runs"
    stop_server(node, sources)
    (advice,) = await problems(lab, sources, "server-not-starting")
    assert 'could not access file "pg_stat_statementz"' in advice
    assert advice.endswith(f"edit-config --force --pg {setting}") if setting else "edit-config" not in advice
    node.answers["patroni.out"] = f"{BAD}{LOG_OPENED}"
    assert await problems(lab, sources, "server-not-starting") == [], "the server has started since"
    node.answers["patroni.out"] = "[1-1] user=,db=,host= FATAL:  could not connect to the primary server: no route\n"
    assert await problems(lab, sources, "server-not-starting") == [], "this error ends only the replication"


@pytest.mark.parametrize(
    ("reason", "repair"),
    [
        ('data directory "/pgdata/17/data" has invalid permissions', "chmod 700 /pgdata/17/data"),
        ('data directory "/pgdata/17/data" has wrong ownership', "chown -R postgres:postgres /pgdata/17/data"),
        ('could not write to file "pg_wal/xlogtemp.446": No space left on device', "df -h /pgdata/17/data"),
        ('lock file "postmaster.pid" is empty', "rm /pgdata/17/data/postmaster.pid"),
        ("could not create any TCP/IP sockets", "The messages before it are in"),
        ('private key file "/pgha/certs/node.key" has group or world access', "chmod 600 /pgha/certs/node.key"),
    ],
)
async def test_failed_start_names_the_repair_of_its_cause(lab, sources, reason, repair):
    node = lab.nodes["pgha2"]
    stop_server(node, sources)
    line = f"2026-12-22 02:17:08.135 UTC [] [616]: [1-1] user=,db=,host= FATAL:  {reason}\n"
    node.answers["patroni.out"] = line
    (advice,) = await problems(lab, sources, "server-not-starting")
    assert reason in advice and repair in advice and "Undo" not in advice
    node.answers["patroni.out"] = f"something older\n{LOG_OPENED}"
    started = "LOG:  starting PostgreSQL 17.12\n"
    refused = 'user=bubba,db=postgres,host=10.0.0.1 FATAL:  no pg_hba.conf entry for host "10.0.0.1"\n'
    node.answers["postgresql-"] = f"{started}{line}{refused}LOG:  database system is shut down\n"
    assert await problems(lab, sources, "server-not-starting") == [advice], "the server has opened its own log"
    node.answers["postgresql-"] = f"{line}{started}LOG:  received fast shutdown request\n{line}"
    assert await problems(lab, sources, "server-not-starting") == [], "it was stopped"


@pytest.mark.parametrize(
    ("directory", "is_running"),
    [
        ("/var/lib/postgresql/17/main", False),
        ("/pgdata/17/data", True),
        ("/pgdata/17/data/", True),
        ("//pgdata//17/./data", True),
    ],
)
async def test_data_directories_are_compared_as_paths(lab, sources, directory, is_running):
    node = lab.nodes["pgha2"]
    node.answers["patroni.out"] = BAD
    sources.patronis["pgha2"] |= {"replication_state": ""}
    node.lines["postgres"] = f"/usr/lib/postgresql/17/bin/postgres -D {directory} --port=5432"
    assert bool(await problems(lab, sources, "server-not-starting")) is not is_running


async def test_full_disk(lab, sources):
    node = lab.nodes["pgha2"]
    node.answers["df -k"] = "Avail Mounted on\n70539000 /pgdata\n   17408 /wal disk\n"
    assert await problems(lab, sources, "disk-full") == []
    node.answers["df -k"] = "Avail Mounted on\n70539000 /pgdata\n   15360 /wal disk\n"
    (disk,) = await problems(lab, sources, "disk-full")
    assert disk.startswith("The disk is full on pgha2: /wal disk.")


async def test_firewall_rule_of_a_test(lab, sources):
    rule = "-A OUTPUT -d 192.168.50.10/32 -j DROP"
    lab.nodes["pgha3"].answers["firewall-rules list"] = f"INPUT -i lo -j ACCEPT\n{rule}\n"
    (words,) = await problems(lab, sources, "packets-blocked")
    assert words.startswith(f"A firewall rule blocks packets on pgha3: {rule} Press `B`")


FAILED = """2026-12-22 02:16:33.5 UTC [] [413]: [16-1] user= LOG:  archive command failed with exit code 1
2026-12-22 02:16:33.5 UTC [] [413]: [16-1] user= DETAIL:  The failed archive command was: /bin/false
2026-12-22 02:16:33.555 P00  ERROR: [037]: option 'pg1-path' must be specified
                                    HINT: is %f passed to archive-push instead of %p?
2026-12-22 02:16:33.568 UTC [] [413]: [17-1] user= LOG:  archive command failed with exit code 37
2026-12-22 02:16:33.568 UTC [] [413]: [18-1] user= DETAIL:  The failed archive command was: pgbackrest pg_wal/06
"""


async def test_failing_archiving_is_reported_with_its_last_error(lab, sources):
    sources.rows[("pgha2", "pg_stat_archiver")] = [(False, True, None, 5.0)]
    assert await problems(lab, sources, "archiving-failed") == [], "a replica does not archive"
    sources.rows[("pgha2", "pg_stat_archiver")] = [(True, True, 6.0, 5.0)]
    assert await problems(lab, sources, "archiving-failed") == [], "the last attempt succeeded"
    sources.rows[("pgha2", "pg_stat_archiver")] = [(True, True, 4.0, 5.0)]
    (words,) = await problems(lab, sources, "archiving-failed")
    assert words.startswith("pgha2 cannot archive its WAL: every attempt since 1970-01-01")
    lab.nodes["pgha2"].answers["postgresql-"] = FAILED
    (words,) = await problems(lab, sources, "archiving-failed")
    sources.rows[("pgha2", "pg_stat_archiver")] = [(True, False, 4.0, 5.0)]
    (empty,) = await problems(lab, sources, "archiving-failed")
    assert empty.startswith("pgha2 cannot archive its WAL: archive_command is empty"), "the error in the log is older"
    assert "archive command failed with exit code 37; pgbackrest pg_wal/06; 2026-12-22 02:16:33.555 P00" in words


YAML = """namespace: pgha
scope: pgha_patroni_cluster
name: pgha2
restapi: {connect_address: 'pgha2:8008'}
etcd3: {hosts: ['pgha1:2379', '192.168.50.11:2379', 'etcd3:2379']}
postgresql: {connect_address: 'pgha2:5432'}
watchdog: {mode: automatic}
tags: {nofailover: false}
"""


@pytest.mark.parametrize(
    ("old", "new", "name", "words"),
    [
        (
            "scope: pgha",
            "scope: test",
            "patroni-yaml-cluster",
            "has scope test_patroni_cluster instead of pgha_patroni",
        ),
        ("namespace: pgha\n", "", "patroni-yaml-cluster", "has namespace service instead of pgha"),
        ("pgha2:5432", "127.0.0.1:5432", "patroni-yaml-address", "postgresql.connect_address is 127.0.0.1:5432"),
        ("pgha2:8008", "pgha3:8008", "patroni-yaml-address", "restapi.connect_address is pgha3:8008"),
        ("automatic", "required", "watchdog-missing", "requires a watchdog, but Patroni cannot use /dev/watchdog"),
    ],
)
async def test_patroni_yaml_that_does_not_fit(lab, sources, old, new, name, words):
    names = ("patroni-yaml-cluster", "patroni-yaml-address", "watchdog-missing")
    node = lab.nodes["pgha2"]
    node.answers |= {
        "p=/pgha/config/patroni.yaml": f"regular file|postgres|600\n0\n{YAML}",
        "test -w": CommandOutput(1, "", "", 0.0),
    }
    assert await problems(lab, sources, *names) == []
    assert old in YAML
    node.answers["p=/pgha/config/patroni.yaml"] = f"regular file|postgres|600\n0\n{YAML.replace(old, new)}"
    (found,) = await problems(lab, sources, *names)
    assert words in found
    assert len(await problems(lab, sources, name)) == 1


async def test_no_replica_may_take_over(lab, sources):
    for name, forbidden in (("pgha1", "false"), ("pgha2", "true"), ("pgha3", "false")):
        text = YAML.replace("nofailover: false", f"nofailover: {forbidden}")
        lab.nodes[name].answers["p=/pgha/config/patroni.yaml"] = f"regular file|postgres|600\n0\n{text}"
    assert await problems(lab, sources, "nofailover") == [], "pgha3 may"
    text = YAML.replace("nofailover: false", "failover_priority: 0")
    lab.nodes["pgha3"].answers["p=/pgha/config/patroni.yaml"] = f"regular file|postgres|600\n0\n{text}"
    (words,) = await problems(lab, sources, "nofailover")
    assert words.startswith("No replica may take over, because patroni.yaml on pgha2 and pgha3 has the tag nofailover.")


async def test_second_writer_of_another_scope_is_no_maintenance_mode(lab, sources):
    sources.dcs |= {"config": "{}", "initialize": "77"}
    node = lab.nodes["pgha2"]
    promote(node, sources, "77")
    (advice,) = await problems(lab, sources, "two-writers")
    assert "resume" not in advice and "systemctl restart patroni" in advice
    text = YAML.replace("scope: pgha", "scope: test")
    node.answers["p=/pgha/config/patroni.yaml"] = f"regular file|postgres|600\n0\n{text}"
    (advice,) = await problems(lab, sources, "two-writers")
    assert "resume" not in advice and "Correct that line" in advice


async def test_configuration_file_with_another_name(lab, sources):
    node = lab.nodes["pgha2"]
    put_logs(node, "patroni", (0, "Config is empty."))
    assert await problems(lab, sources, "patroni-file-name") == [], "it is running"
    del node.processes["patroni"]
    (words,) = await problems(lab, sources, "patroni-file-name")
    assert words.startswith("Patroni on pgha2 found no configuration")


@pytest.mark.parametrize(
    ("typed", "corrected"),
    [
        ("patronictl –c x.yaml list", "patronictl -c x.yaml list"),
        ("patronictl -c x.yaml switchover —force", "patronictl -c x.yaml switchover --force"),
        ("psql -c “select ‘a’”", "psql -c \"select 'a'\""),
        ("etcdctl\u00a0member list", "etcdctl member list"),
        ("patronictl list", "patronictl -c /pgha/config/patroni.yaml list"),
    ],
)
def test_typed_command_is_corrected(typed, corrected):
    (found,) = find_in_output("pgha2", typed, "Error: Can not find suitable configuration of distributed store\n")
    assert found.fix.endswith(f"Run: {corrected}")


def test_invalid_yaml_in_a_typed_configuration():
    output = """Traceback (most recent call last):
yaml.parser.ParserError: while parsing a block mapping
  in "<stdin>", line 1, column 1
expected <block end>, but found '<block mapping start>'
  in "<stdin>", line 5, column 2
"""
    (found,) = find_in_output("pgha2", "patronictl -c x.yaml edit-config --apply -", output)
    assert found.problem == "The new configuration is not valid YAML, line 5. Nothing was changed."
    assert find_in_output("pgha2", "patronictl -c x.yaml list – a", "") == ()


@pytest.mark.parametrize(
    ("node", "typed", "output", "advice"),
    [
        ("pgha2", "systemctl start patroni", "Unit patroni.service not found.", "once /pgha/config/patroni.yaml"),
        ("pgha4", "sudo systemctl start patroni", "Unit patroni.service not found.", "not one of the database servers"),
        ("pgha2", "sudo service patroni restart", "patroni: unrecognized service", "sudo systemctl restart patroni"),
        ("pgha4", "systemctl enable --now etcd.service", "Unit etcd.service not found.", "once /pgha/config/etcd.yaml"),
        ("pgha2", "systemctl restart postgresql@17-main", "", "Patroni starts and stops PostgreSQL."),
        ("pgha5", "systemctl stop pgbouncer", "", "pkill -x pgbouncer"),
        ("pgha5", "service haproxy start", "", "haproxy -D -f /pgha/config/haproxy.cfg"),
        ("pgha2", "service haproxy start", "", "on another node"),
    ],
)
def test_command_for_a_missing_unit_gets_advice_for_its_node(lab, node, typed, output, advice):
    (found,) = find_in_output(node, typed, output, get_node_role(node, list(lab.nodes), 3))
    assert found.name == "systemd-missing" and advice in found.fix and "nohup" not in found.fix


def test_unit_that_exists_is_no_mistake():
    assert find_in_output("pgha4", "systemctl start patroni", "") == (), "lesson 30 adds this unit"
    assert find_in_output("pgha4", "systemctl cat pgbackrest-backup.timer", "") == ()
    assert find_in_output("pgha4", "systemctl cat etcd-backup", "") == ()


def stop_etcd(node, log=""):
    node.processes.pop("etcd")
    node.answers["p=/pgha/data/etcd/member\n"] = "directory|postgres|700\n2\n"
    node.answers["ls -1tr /var/log/etcd"] = log


@pytest.mark.parametrize(
    ("log", "error"),
    [
        ('{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch"}', "walpb: crc mismatch"),
        ('{"level":"panic","msg":"failed to open database","error":"invalid database"}', "invalid database"),
        ("panic: tocommit(21) is out of range [lastIndex(13)].", "tocommit(21) is out of range"),
        ("panic: cannot use none as id\n\ngoroutine 1 [running]:", "cannot use none as id"),
        ('{"level":"panic","msg":"failed to open database","error":"open db: permission denied"}', ""),
        ('{"level":"warn","msg":"failed to read a snap file","error":"snap: crc mismatch"}', ""),
        ('panic: cannot use none as id\n{"level":"info","msg":"Running: "}', ""),
    ],
)
async def test_damaged_data_is_the_cause_of_a_stopped_etcd(lab, sources, log, error):
    stop_etcd(lab.nodes["pgha5"], log)
    (words,) = await problems(lab, sources, "etcd-ended")
    if error:
        assert words.startswith(f"etcd stopped on pgha5, because its data is damaged ({error}).")
        assert "etcdctl member add pgha5" in words and "`B`" not in words
    else:
        assert words.startswith("etcd is not running on pgha5.")


@pytest.mark.parametrize(
    ("counters", "start"),
    [
        ("oom 3\noom_kill 2\noom_group_kill 0\n50331648\n", "2 processes since the node started (limit: 48 MB). "),
        ("oom 1\noom_kill 1\nmax\n", "1 process since the node started. "),
        ("oom_kill_disable 0\nunder_oom 0\noom_kill 1\n9223372036854771712\n", "1 process since the node started. "),
    ],
    ids=["v2", "v2 without a limit", "v1 without a limit"],
)
async def test_lack_of_memory_is_named_beside_a_stopped_service(lab, sources, counters, start):
    node = lab.nodes["pgha2"]
    stop_etcd(node)
    node.answers["memory.events"] = "oom_kill_disable 1\noom_kill 0\n50331648\n"
    (words,) = await problems(lab, sources, "etcd-ended", "out-of-memory")
    assert "memory" not in words
    node.answers["memory.events"] = counters
    stopped, words = await problems(lab, sources, "etcd-ended", "out-of-memory")
    assert stopped.startswith("etcd is not running"), "the counter does not show which process was killed"
    assert words.startswith(f"pgha2 ran out of memory: the kernel has killed {start}")


GOOD_YAML = "scope: pgha_patroni_cluster\nnamespace: pgha\n"


@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("patroni-yaml-cluster", "scope: other\nnamespace: pgha\ntags: &tags {}\n", "scope other"),
        ("patroni-yaml-cluster", f"{GOOD_YAML}scope: other\n", "scope other"),
        ("patroni-yaml-cluster", "base: &base {scope: other}\n<<: *base\n", "scope other"),
        ("patroni-yaml-cluster", f"base: &base {{scope: other}}\n<<: *base\n{GOOD_YAML}", ""),
        ("patroni-yaml-broken", f"{GOOD_YAML}name: &name !!str pgha2\nname: *name\n", ""),
        ("patroni-yaml-broken", f"{GOOD_YAML}tags:\n\tnosync: true\n", "line 4: a tab instead of spaces"),
        ("patroni-yaml-broken", "", "no `key: value` lines"),
        ("patroni-yaml-broken", "a: &a [*a]\n", "more than 100000 values"),
        ("patroni-yaml-broken", "[" * 2000, "recursion"),
        ("etcd-yaml-broken", "name: &name a\nname:\t*name\n---\nname: b\n", ""),
        ("etcd-yaml-broken", "\tname: pgha2\n", "line 1: a tab"),
    ],
    ids=lambda value: value[:24],
)
async def test_files_are_read_as_their_programs_read_them(lab, sources, name, text, words):
    file = {"patroni": "patroni.yaml", "etcd": "etcd.yaml"}[name.partition("-")[0]]
    lab.nodes["pgha2"].answers[f"p=/pgha/config/{file}"] = f"regular file|postgres|600\n0\n{text}"
    found = await problems(lab, sources, name)
    assert [words in problem for problem in found] == ([True] if words else [])


@pytest.mark.parametrize("is_synchronous", [True, False])
async def test_tag_nosync_matters_in_synchronous_mode(lab, sources, doctor, is_synchronous):
    sources.dcs["config"] = json.dumps({"synchronous_mode": is_synchronous})
    for name in ("pgha2", "pgha3"):
        edit_patroni_yaml(lab, name, "nosync: false", "nosync: true")
    alert = ClusterAlert(AlertKind.NO_CANDIDATE, "warning", "no replica can take over", ("pgha2", "pgha3"))
    first, *_ = to_findings(await doctor(), [alert])
    assert first.fix.startswith("Set `nosync: false`") is is_synchronous
