"""Queries, logins and the role of a PostgreSQL server."""

import asyncio
import os
from contextlib import aclosing
from unittest.mock import ANY

import pytest

from pghalab.cluster import postgres
from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning
from pghalab.cluster.server_role import ServerRole, find_archive_problem, find_sync_wait
from pghalab.lab.host.environment import find_interfering
from pghalab.lab.types import LabError
from tests.support.fake_lab.lab import lab_of
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.pgserver import pg_server
from tests.support.fake_lab.servers import closing_server, port_of, silent_server
from tests.support.waiting import until


def _lab(port):
    return lab_of(FakeNode("pgha1", ports={5432: port}))


async def test_role_queries_share_a_connection():
    async with pg_server() as server:
        lab = _lab(server.port)
        assert await postgres.fetch_role(lab, "pgha1") == ServerRole(True, "7512", access_version=ANY)
        server.in_recovery = True
        for _ in range(3):
            assert await postgres.fetch_role(lab, "pgha1") == ServerRole(False, "7512", access_version=ANY)
        assert len(server.startups) == 1
        server.hang_up()
        assert not (await postgres.fetch_role(lab, "pgha1")).writes
        assert len(server.startups) == 2
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_no_login_is_guessed_on_a_node_that_is_too_slow():
    async with pg_server() as server:
        lab = _lab(server.port)
        lab.nodes["pgha1"].slow = 1
        with pytest.raises(NoAnswer, match="login for PostgreSQL could not be read"):
            await postgres.fetch_role(lab, "pgha1")
        assert not server.startups
        assert (await postgres.fetch_role(lab, "pgha1")).writes
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_another_monitor_does_not_close_a_connection_that_is_in_use():
    async with pg_server() as server:
        lab = _lab(server.port)
        await postgres.fetch_role(lab, "pgha1")
        server.may_answer.clear()
        asking = asyncio.create_task(postgres.fetch_role(lab, "pgha1", timeout=30))
        await until(lambda: len(server.queries) == 2)
        await postgres.close_connection(lab.nodes["pgha1"])
        server.may_answer.set()
        assert (await asking).writes
        assert len(server.startups) == 1
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_role_names_the_setting_that_commits_wait_for():
    async with pg_server() as server:
        lab = _lab(server.port)
        server.standby_names = "x"
        server.full = True
        role = await postgres.fetch_role(lab, "pgha1")
        assert (role.sync_wait, role.full) == ("synchronous_standby_names = 'x', set by ALTER SYSTEM", True)
        server.in_recovery = True
        assert (await postgres.fetch_role(lab, "pgha1")).sync_wait == "", "a replica has no commits"
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_role_has_the_read_only_default():
    async with pg_server() as server:
        lab = _lab(server.port)
        server.read_only = True
        assert await postgres.fetch_role(lab, "pgha1") == ServerRole(
            True, "7512", read_only_default=True, access_version=ANY
        )
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_role_names_the_last_archived_file_while_archiving_fails():
    async with pg_server() as server:
        lab = _lab(server.port)
        for failed in (None, 999.0):
            server.archive_failed = failed
            assert (await postgres.fetch_role(lab, "pgha1")).archive_problem == ""
        server.archive_failed = 1001.0
        problem = (await postgres.fetch_role(lab, "pgha1")).archive_problem
        assert problem.startswith("every attempt since 1970-01-01 ")
        await postgres.close_connection(lab.nodes["pgha1"])


def test_archiving_that_never_worked():
    assert find_archive_problem(True, None, None) == "", "no file was complete yet"
    assert find_archive_problem(True, None, 5.0) == "every attempt has failed"
    assert find_archive_problem(False, None, None) == "archive_command is empty"


@pytest.mark.parametrize(
    ("names", "streaming", "waits"),
    [
        ("", 0, False),
        ("x", 0, True),
        ("x, y", 1, False),
        ("ANY 2 (a, b)", 1, True),
        ("2 (a, b)", 2, False),
        ("first 1 (*)", 1, False),
        ("*", 0, True),
    ],
)
def test_number_of_standbys_that_commits_wait_for(names, streaming, waits):
    assert bool(find_sync_wait(names, "/pgdata/17/data/postgresql.conf", streaming)) is waits


async def test_refused_login_stopped_server_and_timeout_differ():
    async with pg_server() as server:
        server.refusal = 'no pg_hba.conf entry for host "127.0.0.1"'
        with pytest.raises(postgres.LoginRefused, match="no pg_hba"):
            await postgres.fetch_role(_lab(server.port), "pgha1")
        login = await postgres.try_login(
            _lab(server.port), via="pgha1", to="pgha1", user="a", database="b", password="c"
        )
        assert login == (False, 'FATAL:  no pg_hba.conf entry for host "127.0.0.1"')
    with pytest.raises(ServiceNotRunning):
        await postgres.fetch_role(lab_of(FakeNode("pgha1")), "pgha1")
    with silent_server() as port, pytest.raises(NoAnswer, match="does not answer within"):
        await postgres.fetch_role(_lab(port), "pgha1", timeout=0.3)


async def test_user_database_and_application_name():
    async with pg_server() as server:
        lab = _lab(server.port)
        await postgres.fetch_role(lab, "pgha1")
        await postgres.query(lab, "pgha1", "select pg_is_in_recovery()")
        await postgres.query(lab, "pgha1", "select pg_is_in_recovery()", database="foobar")
        login = await postgres.try_login(lab, via="pgha1", to="pgha1", user="a", database="b", password="c")
        assert login == (True, "")
        asked = [(one["user"], one["database"], one["application_name"]) for one in server.startups]
        assert asked == [
            ("postgres", "postgres", "pghalab"),
            ("postgres", "postgres", "pghalab"),
            ("postgres", "foobar", "pghalab"),
            ("a", "b", "pghalab"),
        ]
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_queries_share_a_connection_to_each_database():
    async with pg_server() as server, aclosing(postgres.SharedConnections(lock_timeout=60)) as connections:
        lab = _lab(server.port)
        asked = [
            connections.query(lab, "pgha1", "select 1", database=name) for name in ("postgres", "postgres", "shop")
        ]
        assert await asyncio.gather(*asked) == [[(False,)]] * 3
        assert sorted(one["database"] for one in server.startups) == ["postgres", "shop"]
        server.hang_up()
        assert await connections.query(lab, "pgha1", "select 1") == [(False,)], "as after a restart of the server"


async def test_blocked_query_does_not_delay_others(monkeypatch):
    async with pg_server() as server, aclosing(postgres.SharedConnections()) as connections:
        lab = _lab(server.port)
        answer = server._answer
        monkeypatch.setattr(server, "_answer", lambda query: b"" if query == "blocked" else answer(query))
        blocked = asyncio.create_task(connections.query(lab, "pgha1", "blocked"))
        async with asyncio.timeout(2):
            while "blocked" not in server.queries:
                await asyncio.sleep(0.01)
            assert await connections.query(lab, "pgha1", "select 1") == [(False,)]
        assert not blocked.done()
        blocked.cancel()
        await asyncio.wait([blocked])


async def test_timeout_names_the_node(monkeypatch):
    monkeypatch.setattr(postgres, "MIN_CONNECT_TIMEOUT_SECONDS", 0.0)
    with silent_server() as port:
        lab = _lab(port)
        with pytest.raises(NoAnswer, match=r"^pgha1: PostgreSQL does not answer within 0\.3 s$") as caught:
            await postgres.fetch_role(lab, "pgha1", timeout=0.3)
        assert caught.value.node == "pgha1"
        with pytest.raises(NoAnswer, match=r"does not answer within 0\.2 s") as caught:
            await postgres.probe(lab.nodes["pgha1"], timeout=0.2)
        assert caught.value.node == "pgha1"
    node = lab.nodes["pgha1"]
    node.link = "down"
    node.link_reason = "its container is paused."
    with pytest.raises(NodeUnreachable, match=r"its container is paused\.") as gone:
        await postgres.fetch_role(lab, "pgha1")
    assert gone.value.node == "pgha1"


async def test_connection_closed_during_a_query(monkeypatch):
    async with pg_server() as server:
        lab = _lab(server.port)

        def hangs_up(query):
            server.hang_up()
            return b""

        monkeypatch.setattr(server, "_answer", hangs_up)
        with pytest.raises(NoAnswer, match=r"^pgha1: PostgreSQL ended the connection: .+") as caught:
            await postgres.fetch_role(lab, "pgha1")
        assert caught.value.node == "pgha1"
        with pytest.raises(LabError, match=r"^pgha1: PostgreSQL: .+"):
            await postgres.query(lab, "pgha1", "select 1")


async def test_frozen_server_is_given_up_in_time(monkeypatch):
    async with pg_server() as server, asyncio.timeout(10):  # psycopg alone needs 5 s more for each timeout
        lab = _lab(server.port)
        assert (await postgres.fetch_role(lab, "pgha1")).writes
        with monkeypatch.context() as silence:
            silence.setattr(server, "_answer", lambda query: b"")
            with pytest.raises(NoAnswer, match=r"PostgreSQL did not answer the query within 0\.2 s") as caught:
                await postgres.query(lab, "pgha1", "select 1", timeout=0.2)
            assert caught.value.node == "pgha1"
            # Over the open connection, then over a new one.
            for _ in range(2):
                with pytest.raises(NoAnswer, match=r"PostgreSQL does not answer within 0\.2 s") as caught:
                    await postgres.fetch_role(lab, "pgha1", timeout=0.2)
                assert caught.value.node == "pgha1"
        assert (await postgres.fetch_role(lab, "pgha1")).writes, "an abandoned query does not block the next one"
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_login_to_another_node():
    node = FakeNode("pgha1")
    lab = lab_of(node, FakeNode("pgha2"))
    with pytest.raises(ServiceNotRunning, match="PostgreSQL is not running on pgha2"):
        await postgres.try_login(lab, via="pgha1", to="pgha2", user="a", database="b", password="c")
    assert node.connected == [("pgha2", 5432)]
    node.failures[5432] = "No route to host"
    with pytest.raises(NoAnswer) as caught:
        await postgres.try_login(lab, via="pgha1", to="pgha2", user="a", database="b", password="c")
    assert (caught.value.what, caught.value.node) == ("PostgreSQL gave no answer: No route to host", "pgha2")


async def test_probe_needs_no_login():
    answers = await closing_server(b"N")
    hangs_up = await closing_server()
    await postgres.probe(FakeNode("pgha1", ports={5432: port_of(answers)}))
    node = FakeNode("pgha1", ports={5432: port_of(hangs_up)})
    with pytest.raises(NoAnswer, match=r"(it closed the connection|Connection reset)"):
        await postgres.probe(node)
    node.failures[5432] = "No route to host"
    with pytest.raises(NoAnswer, match="No route to host"):
        await postgres.probe(node)
    with pytest.raises(ServiceNotRunning):
        await postgres.probe(FakeNode("pgha1"))
    answers.close()
    hangs_up.close()


HOSTILE = {
    "PGSERVICE": "nowhere", "PGSERVICEFILE": "/nowhere", "PGSYSCONFDIR": "/nowhere", "PGHOST": "192.0.2.1",
    "PGHOSTADDR": "192.0.2.1", "PGPORT": "1", "PGUSER": "nobody", "PGDATABASE": "nothing", "PGPASSWORD": "wrong",
    "PGPASSFILE": "/nowhere", "PGOPTIONS": "-c search_path=nowhere", "PGAPPNAME": "another", "PGTZ": "Nowhere/Else",
    "PGDATESTYLE": "nonsense", "PGGEQO": "perhaps", "PGCLIENTENCODING": "nonsense", "PGSSLMODE": "verify-full",
    "PGSSLNEGOTIATION": "direct", "PGSSLROOTCERT": "/nowhere", "PGREQUIREAUTH": "gss", "PGCHANNELBINDING": "require",
    "PGGSSENCMODE": "require", "PGTARGETSESSIONATTRS": "standby", "PGLOADBALANCEHOSTS": "nonsense",
    "PGMINPROTOCOLVERSION": "3.2", "PGMAXPROTOCOLVERSION": "3.2", "PGCONNECT_TIMEOUT": "nonsense",
    "PGREQUIREPEER": "nobody", "PGREQUIRESSL": "1", "PSYCOPG_IMPL": "nonsense",
}  # fmt: skip


async def test_variables_of_libpq_change_nothing(monkeypatch):
    async with pg_server() as server:
        for variables in ({}, HOSTILE | {"PGHALAB_MARK": "kept"}):
            for name, value in variables.items():
                monkeypatch.setenv(name, value)
            for name in find_interfering(os.environ):
                monkeypatch.delenv(name)
            lab = _lab(server.port)
            await postgres.fetch_role(lab, "pgha1")
            await postgres.close_connection(lab.nodes["pgha1"])
        calm, hostile = server.startups
        assert calm == hostile and hostile["user"] == "postgres"
    assert os.environ["PGHALAB_MARK"] == "kept"
