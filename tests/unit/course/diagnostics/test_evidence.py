"""A diagnosis needs current evidence, and a fix needs evidence of the cause. The log lines are from real labs."""

import asyncio
import json
from contextlib import aclosing
from functools import partial

import pytest

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.reference import SAVED_PATHS
from pghalab.course.diagnostics import lab_diagnosis
from pghalab.course.diagnostics.setting_sources import AUTO_FILE
from pghalab.course.diagnostics.unapplied_settings import is_same_value
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.speed import Deadline, SpeedMeter
from tests.support.fake_lab.files import edit_patroni_yaml, put_file, put_logs, put_recorded_logs
from tests.support.fake_lab.node import format_log_line
from tests.support.fake_lab.sources import cluster_of_three, promote, stop_server

PREFIX = "2027-01-02 12:00:00.000 UTC [] [61]: [1-1] user=,db=,host= "
REFUSED = (
    f"{PREFIX}FATAL:  could not connect to the primary server: "
    'connection to server at "pgha1" (192.168.50.10), port 5432 failed: Connection refused\n'
)
NAMES = ("max_connections", "work_mem", "shared_buffers", "wal_keep_size", "DateStyle", "ssl_key_file")


@pytest.fixture
def node(lab, sources):
    cluster_of_three(lab, sources)
    sources.patronis["pgha1"]["postmaster_start_time"] = "2027-01-02 11:00:00.000000+00:00"
    return lab.nodes["pgha2"]


@pytest.fixture
def examine(lab, sources, node):
    async def examine(**options):
        async with aclosing(ClusterProbe(lab, sources)) as probe:
            result = await lab_diagnosis.diagnose_lab(probe, LabNames(), **options)
        assert not result.unchecked
        return [*result.diagnoses, *result.drifts]

    return examine


@pytest.fixture
def configure(sources, node):
    def configure(config):
        sources.rows["pgha1", "select name from pg_settings"] = [(name,) for name in NAMES]
        sources.dcs["config"] = json.dumps(config)
        put_file(node, PATRONI_MARKER_PATH, sources.dcs["config"])

    return configure


@pytest.mark.parametrize(
    ("log", "name"),
    [
        pytest.param(REFUSED * 3, "server-error", id="repeated"),
        pytest.param(REFUSED, "server-busy", id="once"),
        pytest.param(f"{REFUSED * 3}{PREFIX}LOG:  starting PostgreSQL 17.12\n", "server-busy", id="earlier start"),
        pytest.param(
            f"{REFUSED * 3}LOG:  database system is ready to accept connections\n", "server-busy", id="promoted"
        ),
        pytest.param(REFUSED.replace("pgha1", "pgha3") * 3, "server-busy", id="former leader"),
        pytest.param(REFUSED.replace("12:00", "10:00") * 3, "server-busy", id="leader has started since"),
    ],
)
async def test_only_a_current_error_of_a_starting_server_counts(examine, sources, node, log, name):
    sources.patronis["pgha2"] |= {"state": "starting", "replication_state": ""}
    node.answers["ls -1tr /pgdata"] = log
    assert [diagnosis.name for diagnosis in await examine()] == [name]


@pytest.mark.parametrize(
    ("program", "words"), [("pg_rewind", "is rewinding"), ("pg_basebackup", "is copying"), ("initdb", "being created")]
)
async def test_work_on_the_data_is_reported_instead_of_old_errors(examine, sources, node, program, words):
    sources.patronis["pgha2"] |= {"state": "stopped", "replication_state": ""}
    node.processes[program] = node.processes.pop("postgres")
    node.answers["tail -q"] = f"{PREFIX}LOG:  starting PostgreSQL\n{PREFIX}FATAL:  an error\n"
    (diagnosis,) = await examine()
    assert words in diagnosis.problem and diagnosis.severity == "notice"


@pytest.mark.parametrize(("age", "name"), [(2, "server-busy"), (600, "patroni-error")])
async def test_failed_connections_from_before_the_servers_start_do_not_count(examine, sources, node, age, name):
    sources.patronis["pgha2"] |= {"state": "starting", "replication_state": ""}
    node.ages["postgres"] = age
    error = 'connection to server at "::1", port 5432 failed: Cannot assign requested address'
    put_logs(node, "patroni", (0, "".join(format_log_line(error, "ERROR", at) for at in (10, 20))))
    assert [diagnosis.name for diagnosis in await examine()] == [name]


@pytest.mark.parametrize(("age", "names"), [(2, []), (600, ["two-writers"])])
async def test_patroni_that_has_just_started_is_not_told_to_restart(examine, unhealthy, sources, node, age, names):
    promote(node, sources, sources.dcs["initialize"])
    node.ages["patroni"] = age
    assert [diagnosis.name for diagnosis in await examine()] == names


@pytest.mark.parametrize(
    ("server", "patroni", "is_reported"),
    [
        pytest.param("", "", True, id="no rewind for a minute"),
        pytest.param("", "2027-01-02 12:00:55,000 INFO: PAUSE: no action.", False, id="just resumed"),
        pytest.param("LOG:  received fast shutdown request", "", False, id="stopped for the rewind"),
        pytest.param("LOG:  received fast shutdown request", "ERROR: Failed to rewind", True, id="rewind has failed"),
    ],
)
async def test_replica_that_patroni_may_rewind_needs_no_new_copy(
    examine, configure, sources, node, server, patroni, is_reported
):
    configure({"postgresql": {"use_pg_rewind": True}})
    sources.patronis["pgha2"] |= {"replication_state": ""}
    forked = f"{PREFIX}LOG:  new timeline 2 forked off current database system timeline 1\n"
    node.answers["ls -1tr /pgdata"] = forked + forked.replace("12:00", "12:01") + server
    node.answers["ls -1tr /var/log/patroni/patroni.log"] = patroni
    assert [diagnosis.name for diagnosis in await examine()] == ["replica-diverged"] * is_reported


async def test_exit_is_not_quoted_after_its_file_was_corrected(examine, node):
    del node.processes["patroni"], node.processes["postgres"]
    put_recorded_logs(node, "patroni", "data-dir")
    assert [diagnosis.name for diagnosis in await examine()] == ["patroni-exited"]
    node.answers["ls -td"] = f"{PATRONI_YAML}\n"
    assert [diagnosis.name for diagnosis in await examine()] == ["patroni-ended"]


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        ('private key file "/node.key" has group or world access', "on pgha2: chmod 600 /node.key"),
        ('could not access private key file "/node.key": No such file or directory', "compare this node's files"),
        ('could not access file "auto_explain": No such file or directory', "compare this node's files"),
    ],
)
async def test_fault_of_one_node_changes_no_shared_setting(examine, lab, sources, node, error, advice):
    parameters = {"ssl_key_file": "/node.key", "shared_preload_libraries": "auto_explain"}
    sources.dcs["config"] = json.dumps({"postgresql": {"parameters": parameters}})
    lab.nodes["pgha1"].answers["auto_explain.so"] = "/usr/lib/postgresql/17/lib/auto_explain.so\n"
    stop_server(node, sources)
    node.answers["ls -1tr /var/log/patroni/patroni.out"] = f"{PREFIX}FATAL:  {error}\n"
    (diagnosis,) = await examine()
    assert advice in diagnosis.fix and "edit-config" not in diagnosis.fix


@pytest.mark.parametrize(
    ("config", "options"),
    [
        (
            {"postgresql": {"max_connections": 300}},
            "-s postgresql.max_connections=null -p max_connections=300",
        ),
        ({"parameters": {"work_mem": "64MB"}}, "-s parameters.work_mem=null -p work_mem=64MB"),
        ({"bootstrap": {"dcs": {"ttl": 40}}}, "-s bootstrap.dcs.ttl=null -s ttl=40"),
        ({"use_slots": False}, "-s use_slots=null -s postgresql.use_slots=false"),
        ({"ttl": 40, "postgresql": {"ttl": 40}}, "-s postgresql.ttl=null"),
        ({"ttl": 40, "$(id)": {"ttl": 40}}, "-s '$(id).ttl=null'"),
    ],
)
async def test_ignored_key_is_named_at_any_depth(examine, configure, config, options):
    configure(config)
    (diagnosis,) = await examine()
    assert diagnosis.severity == "notice" and diagnosis.fix.endswith(f"edit-config {options} --force")


@pytest.mark.parametrize(
    ("config", "meant"),
    [
        ({"postgresql": {"parameters": {"shared_bufers": "1GB"}}}, "shared_buffers"),
        ({"syncronous_mode": True}, "synchronous_mode"),
    ],
)
async def test_unknown_key_is_named_with_its_spelling(examine, configure, config, meant):
    configure(config)
    (diagnosis,) = await examine()
    assert diagnosis.problem.endswith(f"Did you mean {meant}?")


async def test_valid_keys_are_not_reported(examine, configure):
    server = {"parameters": {"datestyle": "iso", "auto_explain.log_analyze": True}, "pgbackrest": {"command": "x"}}
    configure({"slots": {"a": {"database": "b"}}, "standby_cluster": {"port": 1}, "postgresql": server})
    assert await examine() == []


async def test_value_that_is_not_in_force_is_named_with_its_reason(examine, configure, sources, node):
    configure({"postgresql": {"parameters": {"wal_keep_size": "2G", "work_mem": "8MB", "shared_buffers": "1GB"}}})
    sources.rows["pgha2", "left join"] = [
        ("wal_keep_size", "128", "MB", "128MB", False, "128MB"),
        ("work_mem", "1024", "kB", "1MB", False, "1MB"),
        ("shared_buffers", "16384", "8kB", "128MB", True, "1GB"),
    ]
    node.answers["djusting"] = "WARNING: postgresql parameter wal_keep_size=2G failed validation, defaulting to 128MB\n"
    put_file(node, AUTO_FILE, "work_mem = '1MB'\n")
    rejected, overridden = await examine()
    assert "wal_keep_size is 128MB, not 2G" in rejected.problem and "failed validation" in rejected.problem
    assert overridden.severity == "notice" and AUTO_FILE in overridden.fix
    assert await examine(conceals=True) == []


@pytest.mark.parametrize(
    ("value", "actual", "unit", "is_same"),
    [
        ("160MB", "20480", "8kB", True),
        ("160mb", "20480", "8kB", False),
        ("10min", "600", "s", True),
        ("0.50", "0.5", "", True),
        ("True", "on", "", True),
        ("1GB", "128", "MB", False),
    ],
)
def test_values_are_compared_in_their_unit(value, actual, unit, is_same):
    assert is_same_value(value, actual, unit) is is_same


async def test_failed_reload_counts_until_the_next_one(examine, node):
    signal = f"{PREFIX}LOG:  received SIGHUP, reloading configuration files\n"
    pending = f'{PREFIX}LOG:  parameter "shared_buffers" cannot be changed without restarting the server\n'
    failure = f"{signal}{PREFIX}LOG:  a reason\n{PREFIX}LOG:  SSL configuration was not reloaded\n"
    node.answers["SIGHUP"] = failure
    (diagnosis,) = await examine()
    assert "a reason; SSL configuration was not reloaded. Its next start can fail" in diagnosis.problem
    node.answers["SIGHUP"] = failure + signal + pending
    assert await examine() == []


async def test_file_in_another_encoding_is_named_with_its_line(examine, lab):
    edit_patroni_yaml(lab, "pgha2", "restapi:", "# f\ufffdr\nrestapi:")
    (diagnosis,) = await examine()
    assert f"{PATRONI_YAML}, line 9" in diagnosis.evidence and "Save it as UTF-8" in diagnosis.fix


@pytest.mark.parametrize("is_saved", [False, True])
@pytest.mark.parametrize(
    "line",
    [
        "password: !Secret",
        "password: *Secret",
        "password: !Secret!x",
        "password: !!int Secret",
        "password: !!bool Secret",
        "password:\n        Secret",
        "password: >-\n        Secret",
        "auth: admin:Secret",
        "command: pgbackrest --repo1-cipher-pass=Secret restore",
    ],
)
async def test_no_spelling_of_a_password_is_printed(examine, lab, node, line, is_saved):
    text = edit_patroni_yaml(lab, "pgha2", f"password: '{lab.password}'", line)
    if is_saved:
        put_file(node, SAVED_PATHS["patroni"], text)
        edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    del node.processes["patroni"], node.processes["postgres"]
    error = "yaml.constructor.ConstructorError: could not determine a constructor for the tag '!Secret'"
    put_logs(node, "patroni", (0, f'Traceback (most recent call last):\n  File "/bin/patroni", line 8\n{error}'))
    printed = "\n".join(diagnosis.to_text() for diagnosis in await examine())
    assert "(removed)" in printed and "secret" not in printed.lower()


async def test_doctor_waits_longer_on_a_slow_machine(examine, lab, sources, monkeypatch):
    measured = asyncio.Event()
    keys = sources.keys

    async def sample():
        measured.set()
        return 10.0

    async def answer_late(node, prefix):
        await measured.wait()
        return await keys(node, prefix)

    lab.speed = SpeedMeter(sample, lambda: 0.0)
    monkeypatch.setattr(lab_diagnosis, "Deadline", partial(Deadline, waited=lab_diagnosis.TIMEOUT_SECONDS))
    monkeypatch.setattr(sources, "keys", answer_late)
    assert await examine() == []
