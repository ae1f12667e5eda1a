"""Connections to the members from other nodes."""

import json
import time
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster import connectivity, http, login, patroni, postgres
from pghalab.cluster.connectivity import ConnectivityProbe
from pghalab.cluster.hba import HbaRule
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.patroni import PREFIX, PatroniDcsReader
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.server_role import ServerRole
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import CommandOutput
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.services import MARK, format_services


def failure(message):
    line = f'psql: error: connection to server at "pgha1" (192.168.50.10), port 5432 failed: {message}\n'
    return CommandOutput(2, line, "", 0.0)


ADMITTED = "admitted\n"
REFUSED = failure("Connection refused")
NO_RULE = failure('FATAL:  no pg_hba.conf entry for host "192.168.50.13", user "bubba", database "postgres"')
LEADER = ServerRole(True, "7", rules=(HbaRule("host", ["all"], ["app"], "all", None, "md5"),))
ONLY_LOCAL = replace(LEADER, rules=(HbaRule("local", ["all"], ["all"], None, None, "peer"),))


class Logins:
    """A leader on pgha1, which pgha4 and pgha2 try."""

    def __init__(self, monkeypatch):
        self.lab = FakeLab()
        self.local_probe = AsyncMock()
        self._fetch_role = AsyncMock()
        monkeypatch.setattr(postgres, "probe", self.local_probe)
        monkeypatch.setattr(postgres, "fetch_role", self._fetch_role)
        monkeypatch.setattr(patroni, "fetch_status", AsyncMock(return_value={}))
        services = ServiceTracker(self.lab.nodes)
        self._roles = WriteRoleTracker(self.lab, services)
        members = PatroniDcsReader(self.lab.nodes, services, self._roles)
        members.update_keys({PREFIX + "initialize": "7", PREFIX + "members/pgha1": "{}"})
        self._members = members
        self._configs = MemberConfigReader(self.lab.nodes)
        self._probe = ConnectivityProbe(self.lab, 3, self._roles, members, self._configs)

    async def poll(self, role, from_application, from_server=ADMITTED):
        self._fetch_role.return_value = role
        self.lab.nodes["pgha4"].answers["psql"] = from_application
        self.lab.nodes["pgha2"].answers["psql"] = from_server
        await self._roles.poll("pgha1")
        await self._probe.poll("pgha1")
        return self._probe.clients.get("pgha1").state

    async def poll_replication(self, host, answer):
        """Make pgha1 a replica that announces this host."""
        keys = {"initialize": "7", "members/pgha1": f'{{"conn_url": "postgres://{host}/"}}', "members/pgha2": "{}"}
        self._members.update_keys({PREFIX + key: value for key, value in keys.items()})
        config = "{etcd3: {host: a}, postgresql: {authentication: {replication: {username: copier}}}}"
        self.lab.nodes["pgha1"].answers[MARK] = format_services({"patroni.yaml": config})
        await self._configs.poll("pgha1")
        await self._members.poll("pgha2")
        await self.poll(replace(LEADER, writes=False), ADMITTED, answer)
        return self._probe.replication.get("pgha1").state


@pytest.fixture
def logins(monkeypatch):
    return Logins(monkeypatch)


@pytest.mark.parametrize(
    ("role", "answers", "state"),
    [
        (LEADER, [ADMITTED], "open"),
        (ONLY_LOCAL, [ADMITTED], "open"),
        (ONLY_LOCAL, [NO_RULE], "closed"),
        (LEADER, [NO_RULE], "limited"),
        (replace(LEADER, writes=False, read_only_default=True), [ADMITTED], "closed"),
        (replace(LEADER, application_role="shop"), [NO_RULE], "limited"),
        (replace(LEADER, application_role="shop"), [failure("fe_sendauth: no password supplied")], "open"),
        (LEADER, [REFUSED, REFUSED], "closed"),
        (LEADER, [REFUSED, ADMITTED], "limited"),
        (LEADER, [REFUSED, ""], "unknown"),
        (LEADER, ["", ""], "unknown"),
        (LEADER, [failure("FATAL:  the database system is shutting down")] * 2, "unknown"),
    ],
)
async def test_login_decides(logins, role, answers, state):
    assert await logins.poll(role, *answers) == state


@pytest.mark.parametrize(
    ("host", "answer", "state"),
    [
        ("pgha1", failure("fe_sendauth: no password supplied"), "open"),
        ("pgha1", NO_RULE, "closed"),
        ("pgha1", REFUSED, "closed"),
        ("pgha1", "", "unknown"),
        ("127.0.0.1", ADMITTED, "closed"),
    ],
)
async def test_others_must_be_able_to_follow_a_replica(logins, host, answer, state):
    assert await logins.poll_replication(host, answer) == state


async def test_server_that_is_slow_on_its_own_node_does_not_keep_clients_out(logins):
    logins.local_probe.side_effect = [None, http.NoAnswer("slow"), http.NoAnswer("slow")]
    assert await logins.poll(LEADER, failure("timeout expired"), failure("timeout expired")) == "unknown"


async def test_rejected_login_is_repeated_rarely_but_at_once_after_a_reload(logins, monkeypatch):
    start = time.monotonic()
    for second in range(120):
        monkeypatch.setattr(time, "monotonic", lambda second=second: start + second)
        await logins.poll(LEADER, NO_RULE)
    assert len(logins.lab.nodes["pgha4"].ran) == 2
    assert await logins.poll(replace(LEADER, access_version="reloaded"), ADMITTED) == "open"


@pytest.mark.parametrize(
    ("data_nodes", "clients"), [(1, ["pgha2"]), (2, ["pgha3", "pgha2"]), (3, ["pgha4", "pgha2"]), (5, ["pgha2"])]
)
def test_clients_follow_the_course(data_nodes, clients):
    assert [node.name for node in login.list_clients(FakeLab().nodes, data_nodes, "pgha1")] == clients


def reply_of(name):
    return http.HttpReply(200, json.dumps({"patroni": {"name": name}}).encode())


@pytest.mark.parametrize(
    ("reply", "state"),
    [
        (reply_of("pgha2"), "open"),
        (reply_of("pgha1"), "closed"),
        (http.HttpReply(404, b"not found"), "closed"),
        (http.ServiceNotRunning("refused"), "closed"),
        (http.TimedOut("slow"), "unknown"),
    ],
)
async def test_announced_address_must_lead_to_the_member(monkeypatch, reply, state):
    monkeypatch.setattr(http, "get", AsyncMock(side_effect=[reply]))
    result = await connectivity.try_api(FakeLab().nodes["pgha1"], "pgha2", "http://127.0.0.1:8008/patroni")
    assert result.state == state


@pytest.mark.parametrize(("error", "state"), [(None, "open"), (http.ServiceNotRunning("refused"), "closed")])
async def test_server_without_an_application_gets_no_login(logins, error, state):
    async def probe(node, *, timeout=0.0, host=""):
        if host and error:
            raise error

    logins.local_probe.side_effect = probe
    assert await logins.poll(replace(ONLY_LOCAL, application_role=""), NO_RULE) == state
    assert not any(node.ran for node in logins.lab.nodes.values())


async def test_server_with_unknown_roles_gets_no_login(logins):
    logins._fetch_role.side_effect = postgres.LoginRefused("no pg_hba.conf entry")
    logins._roles.update_from_patroni("pgha1", True, "7", time.monotonic())
    assert await logins.poll(None, NO_RULE) == "unknown"
    assert not logins.lab.nodes["pgha4"].ran
