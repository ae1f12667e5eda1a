import asyncio
import json
import os
import subprocess
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.models import ClusterAlert
from pghalab.course.checks.probe import MAX_FILE_BYTES, ClusterProbe
from pghalab.course.config_files.reference import PATRONI_VARS
from pghalab.course.diagnostics import lab_diagnosis as module
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.gate import TRACE_PATHS, detect_mistake
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis, diagnose_lab, to_findings
from pghalab.course.diagnostics.nodes import ETCD_CONF
from pghalab.course.journal import Journal
from pghalab.course.progress.progress import Progress
from pghalab.course.running.runner import Runner
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML
from pghalab.lab.types import CommandOutput, LabError
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.files import put_file, put_logs
from tests.support.fake_lab.lab import lab_of
from tests.support.fake_lab.node import FOLDERS, FakeNode
from tests.support.fake_lab.sources import FakeSources, cluster_of_three, stop_server

LOG = "/var/log/etcd/etcd-standalone.log"


async def seen(lab, sources):
    facts = ClusterProbe(lab, sources)
    try:
        return await diagnose_lab(facts, LabNames())
    finally:
        await facts.aclose()


async def named(lab, sources):
    return [one.name for one in (await seen(lab, sources)).diagnoses]


def there(lab, *paths, on=""):
    for node in [lab.nodes[on]] if on else lab.nodes.values():
        node.answers["ls -d"] = "".join(f"{path}\n" for path in paths)


def path_of(command):
    return command.partition("\n")[0].removeprefix("p=")


def only(node, *paths):
    node.processes.clear()
    node.traces = ()
    node.recorded = {one: told for one, told in node.recorded.items() if path_of(one) in paths}


@pytest.fixture(autouse=True)
def cluster(lab, sources):
    cluster_of_three(lab, sources)


async def test_healthy_lab_has_no_diagnoses(lab, sources):
    there(lab, *TRACE_PATHS)
    found = await seen(lab, sources)
    assert found == LabDiagnosis((), (), tuple(lab.nodes))
    (fact,) = to_findings(found, ())
    assert fact.ok and fact.found.endswith("no common mistakes found on pgha1, pgha2, pgha3, pgha4 and pgha5")


async def test_later_lessons_are_not_missed(lab, sources):
    kept = {name: node.recorded for name, node in lab.nodes.items()}
    for node in lab.nodes.values():
        only(node, *FOLDERS)
    assert await named(lab, sources) == [], "the lab was only deployed"

    def writes(name, *paths):
        node = lab.nodes[name]
        node.recorded = {**node.recorded, **{one: kept[name][one] for one in kept[name] if path_of(one) in paths}}

    writes("pgha1", ETCD_CONF)
    assert await named(lab, sources) == [], "lesson 7 shows the plain file first"
    writes("pgha1", ETCD_YAML, PATRONI_VARS)
    there(lab, ETCD_YAML, on="pgha1")
    assert await named(lab, sources) == [], "the other nodes follow after the first"
    there(lab, ETCD_YAML, LOG, on="pgha1")
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    assert await named(lab, sources) == [], "etcd is not due on the other nodes"
    there(lab, LOG, on="pgha2")
    (missing,) = (await seen(lab, sources)).diagnoses
    assert (missing.name, missing.nodes) == ("etcd-yaml-missing", ("pgha2",))

    for name in lab.nodes:
        writes(name, ETCD_YAML, PATRONI_VARS)
        there(lab, ETCD_YAML, on=name)
    there(lab, ETCD_YAML, LOG, ETCD_MEMBER_DIR, on="pgha1")
    assert await named(lab, sources) == [], "one of five waits, and the others were never started"
    there(lab, ETCD_YAML, "/var/log/patroni/patroni.out", on="pgha2")
    put_file(lab.nodes["pgha2"], PATRONI_VARS, "")
    assert {"patroni-yaml-missing", "patroni-no-majority"} <= set(await named(lab, sources)), "Patroni was started"


async def test_diagnoses_are_sorted_by_severity(lab, sources, unhealthy):
    lab.put("exited", "pgha4")
    sources.dcs["config"] = json.dumps({"pause": True})
    put_file(lab.nodes["pgha2"], PATRONI_YAML, "scope: other")
    found = await seen(lab, sources)
    assert [one.name for one in found.diagnoses] == ["patroni-yaml-cluster", "node-stopped", "paused"]
    assert [fact.ok for fact in to_findings(found, ())] == [False, False, True]


async def test_doctor_repeats_problems_of_status_by_severity(lab, sources):
    lab.put("exited", "pgha4")
    problems = [
        ClusterAlert("writers", "critical", "two servers accept writes"),
        ClusterAlert("paused", "notice", "no failover"),
        ClusterAlert("unseen", "notice", "etcd: no answer"),
    ]
    facts = [(fact.ok, fact.found) for fact in to_findings(await seen(lab, sources), problems)]
    assert facts[0] == (False, "two servers accept writes") and facts[1][1].startswith("Not running: pgha4")
    assert facts[2:4] == [(True, "no failover"), (False, "etcd: no answer")]


async def test_unchecked_parts_are_listed(lab, sources):
    there(lab, *TRACE_PATHS)
    lab.put("exited", "pgha4")
    lab.nodes["pgha5"].link = "down"
    lab.nodes["pgha5"].link_reason = "no answer"
    found = await seen(lab, sources)
    assert found.unchecked == ("pgha5 is unreachable: no answer",)
    assert [(one.name, one.nodes) for one in found.diagnoses] == [("node-stopped", ("pgha4",))]
    assert found.nodes == ("pgha1", "pgha2", "pgha3")
    facts = to_findings(found, ())
    assert [fact.ok for fact in facts] == [False, False] and facts[
        1
    ].found == "not checked: pgha5 is unreachable: no answer"


async def test_stopped_lab_is_one_finding(lab, sources):
    lab.put("exited")
    alerts = [ClusterAlert("node", "warning", f"{name} is down (exited)", (name,)) for name in lab.nodes]
    (fact,) = to_findings(await seen(lab, sources), alerts)
    assert fact.found == "Not running: pgha1, pgha2, pgha3, pgha4 and pgha5 (stopped)." and "Press `B`" in fact.fix
    lab.put("absent")
    (fact,) = to_findings(await seen(lab, sources), ())
    assert fact.ok and fact.found == "no node is running"
    lab.put("running")
    for node in lab.nodes.values():
        node.link = "down"
        node.link_reason = "no answer"
    expected = "pgha1, pgha2, pgha3, pgha4 and pgha5 are unreachable: no answer"
    assert (await seen(lab, sources)).unchecked == (expected,)


async def test_slow_checks_are_listed_as_unchecked(lab, sources, monkeypatch):
    async def never(*_):
        await asyncio.Event().wait()

    there(lab, *TRACE_PATHS)
    lab.put("exited", "pgha4")
    monkeypatch.setattr(sources, "query", never)
    # The quick one of two needs much less than the limit, also on a busy machine.
    monkeypatch.setattr(module, "MISTAKES", {name: module.MISTAKES[name] for name in ("node-stopped", "slot-unused")})
    monkeypatch.setattr(module, "TIMEOUT_SECONDS", 2.0)
    found = await seen(lab, sources)
    assert [one.name for one in found.diagnoses] == ["node-stopped"]
    assert found.unchecked == ("1 of 2 checks did not finish within 2 s: slot-unused",)


class Bash(FakeNode):
    async def run(self, command, **_):
        self.ran.append(command)
        # The processes of this machine must not matter.
        command = command.partition("\n")[2] if command.startswith("ps ") else command
        done = await asyncio.to_thread(subprocess.run, ["bash", "-c", command], capture_output=True, text=True)
        return CommandOutput(done.returncode, done.stdout, done.stderr, 0.0)


class Whole(Bash):
    async def run(self, command, **how):
        files = await super().run(command, **how)
        return replace(files, stdout=self._listing() + files.stdout) if command.startswith("ps ") else files


@pytest.mark.linux_only("the scripts of the nodes")
async def test_each_node_is_inspected_with_one_command(tmp_path):
    nodes = [Whole(f"pgha{number}", f"192.168.50.{9 + number}") for number in range(1, 6)]
    nodes[0].processes["etcd"] = "postgres"
    sources = FakeSources()
    sources.waiting = {"pgha1"}
    found = await seen(lab_of(*nodes), sources)
    assert {one.name for one in found.diagnoses} >= {"etcd-yaml-missing"}
    later = [command for node in nodes for command in node.ran[1:]]
    assert all(len(node.ran) > 1 and node.ran[0].startswith("ps ") for node in nodes)
    assert not [one for one in later if one.startswith(("ps ", "pgrep ", "ls -d ")) or path_of(one) in module._FILES]


@pytest.mark.linux_only("the scripts of the nodes")
async def test_inspect_reads_files_with_any_content(tmp_path):
    texts = {
        "one": "a\n",
        "none": "",
        "two": "no newline at the end",
        "long": "x" * 300_000,
        "like": "--- 0123456789abcdef\nregular file|x|1\n",
    }
    for name, text in texts.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "inside").touch()
    (tmp_path / "folder" / ".hidden").touch()
    (tmp_path / "empty").mkdir()
    node = Bash("pgha1")
    paths = [str(tmp_path / name) for name in (*texts, "missing", "folder", "empty")]
    alone = ClusterProbe(lab_of(node))
    together = ClusterProbe(lab_of(node))
    os.mkfifo(tmp_path / "pipe")
    traces = [*paths, str(tmp_path / "pipe")]
    await together.inspect(node, [*paths, str(tmp_path / "pipe")], traces)
    asked = len(node.ran)
    assert asked == 1
    pipe = await together.file(node, str(tmp_path / "pipe"))
    assert pipe is not None and (pipe.type, pipe.text) == ("fifo", ""), "reading a pipe must not block"
    assert await together.find_existing(node, traces) == {path for path in traces if not path.endswith("missing")}
    assert len(node.ran) == 1
    for path in paths:
        found = await together.file(node, path)
        assert len(node.ran) == asked
        assert found == await alone.file(node, path)
        asked = len(node.ran)
        assert found is None or found.text == texts.get(Path(path).name, "")[:MAX_FILE_BYTES]
    await alone.aclose()
    await together.aclose()


@pytest.mark.parametrize(("lost", "advice"), [(2, "etcdctl member remove"), (3, "create a new etcd cluster")])
async def test_advice_for_lost_etcd_data_depends_on_the_majority(lab, sources, lost, advice):
    for node in list(lab.nodes.values())[-lost:]:
        node.processes.pop("etcd")
        put_logs(node, "etcd", (0, '{"level":"fatal","msg":"member 1 has already been bootstrapped"}'))
    found = (await seen(lab, sources)).diagnoses
    (diagnosis,) = (one for one in found if one.name == "etcd-bootstrapped")
    assert len(diagnosis.nodes) == lost and advice in diagnosis.fix


async def test_effects_are_not_reported_beside_their_cause(lab, sources):
    node = lab.nodes["pgha2"]
    stop_server(node, sources)
    node.answers["df -k"] = "Avail Mounted on\n0 /pgdata\n"
    node.answers["ls -1tr /var/log/patroni/patroni.out"] = "user=,db= FATAL:  No space left on device\n"
    alerts = [ClusterAlert("replica", "warning", f"{name}: start failed", (name,)) for name in ("pgha2", "pgha3")]
    found = await seen(lab, sources)
    assert {one.name for one in found.all_diagnoses} == {"disk-full", "server-not-starting"}
    disk, other = to_findings(found, alerts)
    assert disk.found.startswith("The disk is full on pgha2")
    assert other.found == "pgha3: start failed", "the disk of pgha2 does not explain it"


async def test_open_lesson_may_cause_a_mistake(lab, sources, tmp_path):
    sources.dcs["config"] = json.dumps({"pause": True})
    course = shipped_course()
    runner = Runner(course, lab, Progress(tmp_path / "progress.json"), Journal(tmp_path / "journal"), sources)
    assert [one.name for one in (await runner.diagnose_lab()).diagnoses] == ["paused"]
    runner.progress.last = next(lesson for lesson in course.lessons if lesson.id == "maintenance").steps[0].id
    assert (await runner.diagnose_lab()).diagnoses == ()


async def test_stopped_services_share_one_fix(lab, sources):
    there(lab, *TRACE_PATHS)
    for node in lab.nodes.values():
        node.processes.clear()
        node.answers |= {
            f"p={path}\n": "directory|postgres|700\n3\n" for path in (ETCD_MEMBER_DIR, PATRONI_MARKER_PATH)
        }
    etcd, patroni = to_findings(await seen(lab, sources), ())
    assert (etcd.found, etcd.fix) == ("etcd is not running on pgha1, pgha2, pgha3, pgha4 and pgha5.", "")
    assert patroni.found == "Patroni is not running on pgha1, pgha2 and pgha3." and "Press `B`" in patroni.fix


async def test_alert_about_several_writers_has_a_cause_on_one_of_them():
    writer = Diagnosis("two-writers", "", "", ("pgha2",), "critical", ("two-writers", "writers"))
    alerts = [
        ClusterAlert("writers", "critical", "two servers accept writes", ("pgha1", "pgha2")),
        ClusterAlert("member", "warning", "Patroni on pgha2 and pgha3 does not answer", ("pgha2", "pgha3")),
    ]
    assert LabDiagnosis((writer,), all_diagnoses=(writer,)).select_alerts(alerts) == alerts[1:]


def fail_on_pgha2(sources, monkeypatch, request, error):
    ask = getattr(sources, request)

    async def fails(*arguments):
        if any(getattr(argument, "name", "") == "pgha2" for argument in arguments):
            raise error
        return await ask(*arguments)

    monkeypatch.setattr(sources, request, fails)


async def list_problems(lab, sources):
    there(lab, *TRACE_PATHS)
    findings = to_findings(await seen(lab, sources), ())
    assert not any(finding.ok for finding in findings)
    return [finding.found for finding in findings]


@pytest.mark.parametrize(("state", "reason"), [("Ss", ""), ("Ts", ", because a signal has paused it")])
async def test_hanging_server_is_a_finding(lab, sources, monkeypatch, state, reason):
    fail_on_pgha2(sources, monkeypatch, "query", LabError("no answer within 3 s", kind="no-answer"))
    sources.patronis["pgha2"] = {"state": "unknown", "role": "replica"}
    node = lab.nodes["pgha2"]
    run = lab.nodes["pgha2"].run

    async def with_state(command, **how):
        return CommandOutput(0, state, "", 0.0) if "-o stat=" in command else await run(command, **how)

    monkeypatch.setattr(node, "run", with_state)
    assert await list_problems(lab, sources) == [
        f"PostgreSQL is running on pgha2, but does not answer{reason}.",
        "not checked: PostgreSQL on pgha2: no answer within 3 s",
    ]


@pytest.mark.parametrize(
    ("asked", "error", "label"),
    [
        ("patroni", LabError("no answer", kind="no-answer"), "Patroni"),
        ("endpoint", LabError("no answer", kind="no-answer"), "etcd"),
        ("query", LabError("FATAL:  the database system is shutting down"), "PostgreSQL"),
    ],
)
async def test_service_without_a_result_is_not_checked(lab, sources, monkeypatch, asked, error, label):
    fail_on_pgha2(sources, monkeypatch, asked, error)
    assert await list_problems(lab, sources) == [f"not checked: {label} on pgha2: {error.what}"]


async def test_unread_logs_are_not_checked(lab, sources):
    lab.nodes["pgha2"].answers["p=/pgha/config/etcd.yaml"] = CommandOutput(137, "", "", 0.0)
    expected = "not checked: some commands on pgha2: a command that reads its state failed with status 137"
    assert await list_problems(lab, sources) == [expected]


async def test_unread_configuration_is_not_checked(lab, sources, monkeypatch):
    async def silent(*_):
        raise LabError("no answer", kind="no-answer")

    sources.dcs["config"] = "{"
    assert "not checked: Patroni's dynamic configuration in etcd is not valid JSON" in await list_problems(lab, sources)
    monkeypatch.setattr(sources, "keys", silent)
    assert "not checked: Patroni's keys in etcd: no etcd member answers (no answer)" in await list_problems(
        lab, sources
    )


async def test_faulty_detector_is_not_checked(lab, sources, monkeypatch):
    async def faulty(_):
        raise KeyError

    monkeypatch.setattr(module, "MISTAKES", {"paused": replace(module.MISTAKES["paused"], detect=faulty)})
    assert await list_problems(lab, sources) == ["not checked: paused, because of an internal error"]


def test_cause_of_the_worst_alert_comes_first():
    unstarted = Diagnosis("etcd-unstarted", "", "a", explains=("etcd-unstarted",))
    hangs = Diagnosis("restore-hangs", "It hangs.", "b", ("pgha2",), explains=("leader-read-only",))
    alerts = [
        ClusterAlert("leader-read-only", "critical", "", ("pgha2",)),
        ClusterAlert("etcd-unstarted", "warning", ""),
    ]
    found = LabDiagnosis((unstarted, hangs), all_diagnoses=(unstarted, hangs))
    assert found.rank_by(alerts).diagnoses == (replace(hangs, severity="critical"), unstarted)
    assert to_findings(found, alerts)[0].found == "It hangs."


async def test_used_up_connections_name_their_client(lab, sources, monkeypatch, unhealthy):
    fail_on_pgha2(sources, monkeypatch, "query", LabError("FATAL:  sorry, too many clients already"))
    assert await list_problems(lab, sources) == [
        "All connections of PostgreSQL on pgha2 are in use: postgres from 127.0.0.1 has 2."
    ]


async def test_hanging_restore_command_is_quoted(lab, sources, unhealthy):
    node = lab.nodes["pgha2"]
    node.processes |= {"startup": "postgres", "sh": "postgres"}
    node.lines["startup"] = "postgres: pgha_patroni_cluster: startup recovering 000000010000000000000006"
    node.lines["sh"] = "sh -c -- sleep 600"
    assert await named(lab, sources) == [], "it is the child of another process"
    node.answers["pgrep -P"] = "\n".join(map(str, range(100)))
    node.ages["sh"] = 1
    assert await named(lab, sources) == []
    node.ages["sh"] = 60
    (problem,) = await list_problems(lab, sources)
    assert problem.endswith("restore_command, which hangs: sleep 600")


async def test_leader_in_recovery_is_not_asked_for_its_wal_position(lab, sources):
    sources.rows["pgha1", "select pg_is_in_recovery()"] = [(True,)]
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        await detect_mistake("slot-unused", module.MISTAKES["slot-unused"], probe, [])
    assert sources.asked and not any("pg_current_wal_lsn" in sql for sql in sources.asked)
