"""The addresses, directories, logs and logins of a node's services."""

import pytest

from pghalab.cluster import http, postgres
from pghalab.image.node_programs.discovery import Login, is_same_path, parse_services
from tests.support.fake_lab.lab import lab_of
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.pgserver import pg_server
from tests.support.fake_lab.servers import http_server
from tests.support.fake_lab.services import MARK, format_services

ADDRESS = "192.168.50.10"
SERVER = {
    "postgres": "486 20\ncwd /pgdata/17/data\n2 /tmp/out",
    "postmaster.pid": "486\n/pgdata/17//data/\n1798697577\n5433\n.\n0.0.0.0\n  1234   0\nready   \n",
    "current_logfiles": "stderr log/monday.log\n",
}
ADMIN = "postgresql: {authentication: {superuser: {username: admin, password: own}}}"


def find(sections=None, **options):
    return parse_services(format_services(sections, **options))


@pytest.mark.parametrize(
    ("addresses", "host"),
    [([ADDRESS], ADDRESS), ([ADDRESS, "127.0.0.1"], "localhost"), (["0.0.0.0"], "localhost"), (["::"], "localhost")],
)
def test_service_is_reached_where_it_listens(addresses, host):
    etcd = find(listening=[(address, 2379) for address in addresses]).etcd
    assert (list(etcd.addresses), etcd.local_host) == (addresses, host)


@pytest.mark.parametrize(
    ("path", "is_same"),
    [("/pgdata/17/data/", True), ("//pgdata//17/./data", True), ("/pgdata/17/data2", False), ("", False)],
)
def test_paths_are_compared_as_paths(path, is_same):
    assert is_same_path(path, "/pgdata/17/data") is is_same


def test_running_server_has_its_own_port_socket_and_logs():
    services = find(SERVER)
    assert (services.postgres.pid, services.postgres.port, services.socket_dir) == (486, 5433, "/pgdata/17/data")
    assert services.postgres.logs == ("/pgdata/17/data/log/monday.log", "/tmp/out")


@pytest.mark.parametrize(
    ("process", "first_logs"),
    [
        ("7 9\ncwd /\n1 /a/out\n2 /a/out\n5 /b/patroni.log", ("/b/patroni.log", "/a/out")),
        ("7 9\ncwd /\n2 /var/log/journal/patroni.service.log", ("/var/log/journal/patroni.service.log",)),
        ("7 9\ncwd /\n5 /b/patroni.log.1", ("/b/patroni.log",)),
        ("7 9\ncwd /", ()),
        ("", ("/edited/patroni.log", "/var/log/patroni/patroni.out")),
    ],
)
def test_open_logs_count_before_the_configured_ones(process, first_logs):
    assert find({"patroni": process, "patroni.yaml": "log: {dir: /edited//}"}).patroni.logs[:2] == first_logs


@pytest.mark.parametrize("text", ["", "[", "- a", "postgresql: 1", "postgresql: {authentication: [1]}\nlog: a"])
def test_invalid_file_leaves_the_login_of_the_lab(text):
    services = find({"patroni.yaml": text, "etcd.yaml": text})
    assert services.list_logins("lab") == [Login("localhost", 5432, "postgres", "lab")]


def test_login_of_patroni_comes_first():
    sections = {**SERVER, "patroni.yaml": ADMIN}
    assert find(sections).list_logins("lab")[0] == Login("localhost", 5433, "admin", "own")
    sections["patroni.dynamic.json"] = '{"postgresql": {"use_unix_socket": true}}'
    assert find(sections).list_logins("lab")[0] == Login("/pgdata/17/data", 5433, "admin", "own")
    assert "own" not in repr(find(sections)) + find(sections).list_logins("lab")[0].psql_command


def test_incomplete_output_is_an_error():
    with pytest.raises(ValueError, match="incomplete"):
        parse_services("\0etcd\n1 2\n")


async def test_service_without_loopback_answers():
    class WithoutLoopback(FakeNode):
        async def _connect(self, host, port):
            if host != self.address:
                raise ConnectionRefusedError
            return await super()._connect(host, port)

    with http_server({"/health": (200, b"{}")}) as port:
        reply = await http.get(WithoutLoopback("pgha1", ports={2379: port}), 2379, "/health", service="etcd")
    assert reply.status == 200


async def test_refused_login_is_followed_by_the_socket():
    async with pg_server() as server:
        node = FakeNode("pgha1", ports={5433: server.port})
        node.answers[MARK] = format_services({**SERVER, "patroni.yaml": ADMIN})
        server.refusal = 'no pg_hba.conf entry for host "127.0.0.1"'
        with pytest.raises(postgres.LoginRefused):
            await postgres.query(lab_of(node), "pgha1", "select 1")
    assert [host for host, _ in node.connected[:2]] == ["localhost", "/pgdata/17/data"]
    assert {startup["user"] for startup in server.startups} == {"admin"}


@pytest.mark.parametrize(("listen", "port"), [("0.0.0.0:5433", 5433), ("0.0.0.0:5432", 5432), ("0.0.0.0", 5432)])
def test_server_on_another_port_than_patronis_gets_no_login(listen, port):
    services = find({**SERVER, "patroni.yaml": f"postgresql: {{listen: '{listen}'}}"})
    assert {login.port for login in services.list_logins("secret")} == {port}
