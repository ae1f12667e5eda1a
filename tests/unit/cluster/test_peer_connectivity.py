"""Health tries the logins of Patroni and the addresses of etcd, with the values that are in use."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from pghalab.cluster import login, patroni, postgres
from pghalab.cluster.etcd import EtcdMemberReader
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.models import EtcdMember
from pghalab.cluster.patroni import PREFIX, PatroniDcsReader
from pghalab.cluster.peer_connectivity import PeerConnectivityProbe
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.server_role import ServerRole
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import CommandOutput
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.services import MARK, format_services

SERVERS = ("pgha1", "pgha2", "pgha3")
STARTED_WITH_FILE = "100 2 1000 1000 900"
EDITED_LATER = "100 2 1000 1000 1000"
RELOADED = f"{EDITED_LATER}\nwritten 1001 1001"
SOURCE = "primary_conninfo = 'user=replicator passfile=/p sslmode=require'\npgha1:5432:*:replicator:se\\:cret\n"


class Cluster:
    """Three members, of which pgha1 leads."""

    def __init__(self, monkeypatch):
        self.lab = FakeLab()
        self.passwords = {"postgres": "se:cret", "replicator": "se:cret"}
        self.config = {"postgresql": {"use_pg_rewind": True}, "failsafe_mode": False}
        self.attempts = []
        self.listening = [("0.0.0.0", 5432)]
        monkeypatch.setattr(login, "attempt", self._log_in)
        monkeypatch.setattr(postgres, "probe", AsyncMock())
        monkeypatch.setattr(postgres, "fetch_role", self._fetch_role)
        monkeypatch.setattr(patroni, "fetch_status", AsyncMock(return_value={}))
        services = ServiceTracker(self.lab.nodes)
        self._roles = WriteRoleTracker(self.lab, services)
        self._members = PatroniDcsReader(self.lab.nodes, services, self._roles)
        self.configs = MemberConfigReader(self.lab.nodes)
        self.etcd = Mock(EtcdMemberReader)
        self.etcd.get_working_member.return_value = None
        self.probe = PeerConnectivityProbe(self.lab.nodes, self._roles, self._members, self.configs, self.etcd)
        for name in SERVERS:
            self.write_file(name, STARTED_WITH_FILE)

    def write_file(self, name, loaded, **passwords):
        users = {"superuser": "postgres", "replication": "replicator", "rewind": "postgres"}
        accounts = {key: {"username": user, "password": passwords.get(key, "se:cret")} for key, user in users.items()}
        text = json.dumps({"etcd3": {"host": "pgha1"}, "postgresql": {"authentication": accounts}})
        source = "" if name == "pgha1" else SOURCE
        output = (
            format_services({"patroni.yaml": text, "postgres": "7 9"}, listening=self.listening)
            + f"--- loaded\n{loaded}\n--- source\n{source}"
        )
        self.lab.nodes[name].answers[MARK] = output

    async def poll(self):
        """Return the state of each member's logins."""
        keys = {f"members/{name}": json.dumps({"conn_url": f"postgres://{name}/"}) for name in SERVERS}
        keys |= {"initialize": "7", "leader": "pgha1", "config": json.dumps(self.config)}
        self._members.update_keys({PREFIX + key: value for key, value in keys.items()})
        for reader in (self._members, self._roles, self.configs, self.probe):
            for name in SERVERS:
                await reader.poll(name)
        return " ".join(
            access.state if access else "untried" for access in map(self.probe.get_login_connectivity, SERVERS)
        )

    async def _fetch_role(self, lab, name, **options):
        return ServerRole(name == "pgha1", "7", access_version=str(self.passwords))

    async def _log_in(self, client, target):
        self.attempts.append(target)
        if target.sends_password and target.password != self.passwords[target.user]:
            return login.LoginResult("rejected", f'password authentication failed for user "{target.user}"')
        return login.LoginResult("admitted")


@pytest.fixture
def cluster(monkeypatch):
    return Cluster(monkeypatch)


@pytest.mark.parametrize("role", ["postgres", "replicator"])
async def test_logins_are_repeated_only_when_a_role_changes(cluster, role):
    assert await cluster.poll() == await cluster.poll() == "open open open"
    assert len(cluster.attempts) == 13
    cluster.passwords[role] = "rotated"
    assert await cluster.poll() == "closed closed closed"


@pytest.mark.parametrize("account", ["superuser", "replication"])
@pytest.mark.parametrize(
    ("loaded", "state"), [(STARTED_WITH_FILE, "closed"), (RELOADED, "closed"), (EDITED_LATER, "untried")]
)
async def test_file_counts_once_patroni_has_read_it(cluster, account, loaded, state):
    cluster.write_file("pgha1", loaded, **{account: "rotated"})
    assert await cluster.poll() == f"{state} open open"


async def test_failed_login_stays_until_the_corrected_file_is_loaded(cluster):
    cluster.write_file("pgha1", STARTED_WITH_FILE, replication="wrong")
    assert await cluster.poll() == "closed open open"
    cluster.write_file("pgha1", EDITED_LATER)
    assert await cluster.poll() == "closed open open"
    assert cluster.configs.get("pgha1").has_unloaded_edit
    cluster.write_file("pgha1", RELOADED)
    assert await cluster.poll() == "open open open"


async def test_replica_uses_its_password_file_until_the_reload(cluster):
    cluster.passwords["replicator"] = "rotated"
    cluster.write_file("pgha1", RELOADED, replication="rotated")
    cluster.write_file("pgha2", EDITED_LATER, replication="rotated")
    assert await cluster.poll() == "open closed closed"


async def test_own_server_is_not_tried_before_its_address_is_known(cluster):
    cluster.listening = []
    cluster.write_file("pgha2", STARTED_WITH_FILE)
    assert await cluster.poll() == "open unknown open"
    cluster.listening = [("192.168.50.11", 5432)]
    cluster.write_file("pgha2", STARTED_WITH_FILE)
    assert await cluster.poll() == "open open open"
    assert cluster.attempts[-1].host == "192.168.50.11"


async def test_rewind_is_tried_only_if_it_is_enabled(cluster):
    cluster.write_file("pgha1", RELOADED, rewind="wrong")
    assert await cluster.poll() == "open open open"
    assert cluster.probe.get_rewind_connectivity("pgha1").state == "closed"
    cluster.config = {}
    await cluster.poll()
    assert cluster.probe.get_rewind_connectivity("pgha1") is None


@pytest.mark.parametrize(("message", "state"), [("timeout expired", "unknown"), ("Connection refused", "closed")])
async def test_late_login_is_not_a_failed_one(cluster, monkeypatch, message, state):
    monkeypatch.setattr(login, "attempt", AsyncMock(return_value=login.LoginResult("unreachable", message)))
    assert await cluster.poll() == f"{state} {state} {state}"


async def test_password_is_in_no_command_and_no_text(cluster):
    await cluster.poll()
    commands = " ".join(map(login.build_command, cluster.attempts))
    assert "sslmode=" in commands
    assert "cret" not in f"{commands} {cluster.configs.get('pgha2')}"


@pytest.mark.parametrize(("status", "state"), [(411, "open"), (401, "closed"), (403, "closed"), (0, "unknown")])
async def test_members_must_admit_the_leader_in_failsafe_mode(cluster, status, state):
    cluster.config["failsafe_mode"] = True
    cluster.lab.nodes["pgha1"].answers["curl"] = f"1 {status} 192.168.50.11"
    assert await cluster.poll() == f"{state} open open"


@pytest.mark.parametrize(
    ("scheme", "exit_status", "printed", "state"),
    [
        ("http", 0, "1 200 192.168.50.10", "open"),
        ("http", 0, "1 200 127.0.0.1", "closed"),
        ("http", 0, "1 404 192.168.50.10", "closed"),
        ("http", 7, "0 000 ", "closed"),
        ("http", 28, "0 000 ", "closed"),
        ("http", 28, "1 000 192.168.50.10", "unknown"),
        ("http", 56, "1 000 192.168.50.10", "closed"),
        ("https", 56, "1 000 192.168.50.10", "open"),
        ("https", 35, "1 000 192.168.50.10", "closed"),
    ],
)
async def test_advertised_url_must_lead_to_the_member(cluster, scheme, exit_status, printed, state):
    urls = (f"{scheme}://pgha1:2379",)
    cluster.etcd.get_working_member.return_value = EtcdMember("a", "pgha1", urls, urls)
    for node in cluster.lab.nodes.values():
        node.answers["curl"] = CommandOutput(exit_status, printed, "", 0.0)
    await cluster.poll()
    assert cluster.probe.get_etcd_connectivity("pgha1").state == state


async def test_outdated_member_list_raises_no_alarm(cluster):
    def list_member(url):
        cluster.etcd.get_working_member.return_value = EtcdMember("a", "pgha1", (url,), (url,))

    list_member("http://pgha1:2380")
    cluster.etcd.invalidate_member_list.side_effect = lambda: list_member("https://pgha1:2380")
    for node in cluster.lab.nodes.values():
        node.answers["curl"] = CommandOutput(56, "1 000 192.168.50.10", "", 0.0)
    await cluster.poll()
    assert cluster.probe.get_etcd_connectivity("pgha1").state == "unknown"
