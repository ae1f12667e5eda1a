import pytest

from pghalab.course.checks.program_logs import find_last_error
from pghalab.lab.types import LabError
from tests.support.course.checks import failed, run_check
from tests.support.fake_lab.sources import cluster_of_three

NODE = {"on": ["pgha1"], "user": "postgres"}


async def actual(lab, sources, name):
    (result,) = await run_check(lab, sources, "service", NODE, name=name)
    return result.ok, result.actual


async def test_answering_etcd_passes_at_any_age(lab, sources):
    cluster_of_three(lab, sources)
    lab.nodes["pgha1"].ages["etcd"] = 0
    assert await actual(lab, sources, "etcd") == (True, "etcd is running on pgha1 and answering")
    lab.nodes["pgha1"].processes["etcd"] = "root"
    assert await actual(lab, sources, "etcd") == (False, "etcd is running as root on pgha1, not as postgres")


async def test_service_that_is_the_command_of_an_ssh_session_fails(lab, sources):
    cluster_of_three(lab, sources)
    lab.nodes["pgha1"].answers["ps -o ppid="] = "sshd-session\n"
    ok, words = await actual(lab, sources, "etcd")
    assert not ok and words.startswith("etcd on pgha1 is attached to your `ssh`")


@pytest.mark.parametrize(("age", "holds"), [(0, False), (2, False), (3, True), (90, True)])
async def test_silent_etcd_passes_after_some_seconds(lab, sources, age, holds):
    cluster_of_three(lab, sources)
    sources.silent = {"pgha1"}
    lab.nodes["pgha1"].ages["etcd"] = age
    assert [one.begins for one in await run_check(lab, sources, "service", NODE, name="etcd")] == [not holds]
    words = "etcd is running on pgha1" if holds else f"etcd was started {age} s ago on pgha1"
    assert await actual(lab, sources, "etcd") == (holds, f"{words}; it is not answering yet")


async def test_waiting_etcd_passes_at_any_age(lab, sources):
    cluster_of_three(lab, sources)
    lab.nodes["pgha1"].ages["etcd"] = 0
    sources.waiting = {"pgha1", "pgha2"}
    assert await actual(lab, sources, "etcd") == (
        True,
        "etcd is running on pgha1 and is waiting for a majority of the members",
    )
    sources.clusters["pgha1"] = "c9"
    ok, words = await actual(lab, sources, "etcd")
    assert not ok
    assert words.startswith("etcd on pgha1 belongs to cluster c9, the other members to ")


async def test_etcd_without_leader_passes_after_some_seconds(lab, sources):
    cluster_of_three(lab, sources)
    sources.errors = {"pgha1": "etcdserver: no leader"}
    assert await actual(lab, sources, "etcd") == (True, "etcd is running on pgha1; etcdserver: no leader")
    lab.nodes["pgha1"].ages["etcd"] = 1
    assert await actual(lab, sources, "etcd") == (False, "etcd was started 1 s ago on pgha1; etcdserver: no leader")


async def test_single_member_etcd_cluster_fails(lab, sources):
    cluster_of_three(lab, sources)
    sources.members_of["pgha1"] = ["pgha1"]
    ok, words = await actual(lab, sources, "etcd")
    assert not ok
    assert words.startswith(
        "etcd on pgha1 did not read the course's configuration: its cluster includes only 1 of this"
    )


async def test_etcd_member_of_another_cluster_fails(lab, sources):
    cluster_of_three(lab, sources)
    sources.clusters["pgha1"] = "c9"
    others = (await sources.endpoint(lab.nodes["pgha2"])).cluster_id
    assert await actual(lab, sources, "etcd") == (
        False,
        f"etcd on pgha1 belongs to cluster c9, the other members to {others}",
    )
    assert failed(await run_check(lab, sources, "service", name="etcd", on=["pgha2"])) == ""
    # Of two clusters with one member each, neither is known to be the lab's.
    sources.silent = {"pgha3", "pgha4", "pgha5"}
    assert (await actual(lab, sources, "etcd"))[0]


async def test_replaced_etcd_member_passes(lab, sources):
    cluster_of_three(lab, sources)
    sources.members_of = {f"pgha{number}": ["pgha1", "pgha2", "pgha3", "pgha4"] for number in range(1, 6)}
    assert failed(await run_check(lab, sources, "service", name="etcd", on="all")) == ""
    sources.members_of["pgha1"] = ["pgha1", "pgha2", "pgha3"]
    assert (await actual(lab, sources, "etcd"))[0]
    sources.members_of["pgha1"] = ["pgha1", "pgha2"]
    assert not (await actual(lab, sources, "etcd"))[0]


@pytest.mark.parametrize(
    ("truth", "age", "holds", "words"),
    [
        ({"state": "running", "role": "primary"}, 3, True, "Patroni is running on pgha1 and answering"),
        ({"state": "running", "role": "primary"}, 2, False, "Patroni was started 2 s ago on pgha1"),
        (
            {"state": "initializing new cluster", "role": "uninitialized", "cluster_unlocked": True},
            300,
            False,
            "is not ready: initializing new cluster",
        ),
        (
            {"state": "stopped", "role": "primary", "cluster_unlocked": True},
            30,
            False,
            "the cluster has no leader yet, and PostgreSQL is stopped",
        ),
        (
            {"state": "running", "role": "primary", "cluster_unlocked": True},
            59,
            False,
            "the cluster has no leader yet, and PostgreSQL is running",
        ),
        ({"state": "running", "role": "primary", "cluster_unlocked": True}, 60, True, "and answering"),
        ({"state": "running", "role": "replica", "cluster_unlocked": True}, 3, True, "and answering"),
        ({"state": "creating replica", "role": "uninitialized"}, 11, False, "its PostgreSQL is creating replica"),
        ({"state": "creating replica", "role": "uninitialized"}, 12, True, "its PostgreSQL is creating replica"),
    ],
)
async def test_patroni_passes_after_first_loop(lab, sources, truth, age, holds, words):
    cluster_of_three(lab, sources)
    sources.patronis["pgha1"] = truth
    lab.nodes["pgha1"].ages["patroni"] = age
    ok, told = await actual(lab, sources, "patroni")
    assert ok is holds
    assert words in told


@pytest.mark.parametrize(
    ("error", "holds"),
    [
        ("PostgreSQL: FATAL: no pg_hba.conf entry for host", True),
        ("PostgreSQL: FATAL: the database system is starting up", False),
        ("PostgreSQL does not answer within 5 s", False),
    ],
)
async def test_postgresql_passes_when_it_accepts_connections(lab, sources, error, holds, monkeypatch):
    async def refused(*_):
        raise LabError(error, node="pgha1")

    cluster_of_three(lab, sources)
    assert await actual(lab, sources, "postgres") == (True, "PostgreSQL is running on pgha1 and accepting connections")
    monkeypatch.setattr(sources, "query", refused)
    ok, words = await actual(lab, sources, "postgres")
    assert ok is holds
    assert sources.asked[-1] == "pgha1: select 1"
    assert holds or words == f"PostgreSQL on pgha1 does not accept connections: {error}"


async def test_stopped_service_quotes_its_logs(lab, sources):
    assert await actual(lab, sources, "patroni") == (False, "Patroni is not running on pgha1")
    lab.nodes["pgha1"].answers["tail"] = (
        "==> pghalab 7 /var/log/patroni/patroni.log\n"
        "2026-11-25 09:31:16,794 INFO: bye\n\n"
        "==> pghalab 86400 /var/lib/postgresql/patroni.log\nold\n\n"
    )
    assert await actual(lab, sources, "patroni") == (
        False,
        "Patroni is not running on pgha1; patroni.log, 7 s ago: “bye”",
    )
    await run_check(lab, sources, "service", name="patroni", on=["pgha1"], log="/home/x/my own.log")
    assert "'/home/x/my own.log' /var/log/patroni/patroni.log" in lab.nodes["pgha1"].ran[-1]
    assert await actual(lab, sources, "postgres") == (False, "PostgreSQL is not running on pgha1")


async def test_etcd_members_with_alias_pass(lab, sources):
    cluster_of_three(lab, sources)
    for names, ours in ((["etcd1", "etcd3", "etcd5"], True), (["etcd6", "etcd3", "etcd5"], False)):
        sources.members_of["pgha1"] = names
        assert (await actual(lab, sources, "etcd"))[0] is ours


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("", ""),
        ("one\ntwo\n\n", "two"),
        (
            '{"level":"fatal","msg":"discovery failed","error":"address already in use"}\n{"level":"info","msg":"x"}',
            "discovery failed: address already in use",
        ),
        ('{"level":"info","msg":"first"}\n{"level":"warn","msg":"closing"}', "closing"),
        ('{"level":"dpanic","msg":"a"}\n{"level":"info","msg":"b"}', "a"),
        ('{"level":"error", half', '{"level":"error", half'),
        (
            "[1] 17\nnohup: failed to run command 'etcd': No such file or directory\n\n",
            "nohup: failed to run command 'etcd': No such file or directory",
        ),
        (
            "Traceback (most recent call last):\n  File x\nFileNotFoundError: [Errno 2] '/x'\nINFO: removing\n",
            "FileNotFoundError: [Errno 2] '/x'",
        ),
        ("nohup: ignoring input\nopen /pgha/config/etcd.yml: no such file", "open /pgha/config/etcd.yml: no such file"),
    ],
)
def test_find_telling_line(text, line):
    assert find_last_error(text) == line
