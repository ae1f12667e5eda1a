"""Patroni's keys in etcd, combined with the status of each node."""

import json
import math
import time
from typing import Any

import pytest

from pghalab.cluster import etcd, patroni
from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.http import NoAnswer, ServiceNotRunning
from pghalab.cluster.models import ClusterState, Reading
from pghalab.cluster.patroni import (
    PREFIX,
    PatroniDcsReader,
    accepts_writes,
    build_view,
    has_postgres_answer,
    parse_dcs,
)
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.lab.types import LabError
from tests.support.fake_lab.lab import FakeLab
from tests.support.paths import RECORDINGS

RECORDED = json.loads((RECORDINGS / "cluster-streaming.json").read_text())


def test_recorded_keys_are_parsed():
    dcs = parse_dcs(RECORDED["dcs"])
    assert dcs.leader == RECORDED["dcs"][PREFIX + "leader"]
    assert dcs.initialize == RECORDED["dcs"][PREFIX + "initialize"]
    assert [member.name for member in dcs.members] == ["ct1", "ct2", "ct3"]
    assert {member.replication_state for member in dcs.members if member.name != dcs.leader} == {"streaming"}
    assert all(member.host == member.name and member.port == 5432 for member in dcs.members)
    assert dcs.config["ttl"] == 30
    assert {dcs.role(member.name) for member in dcs.members} == {"Leader", "Replica"}
    assert not dcs.paused


def test_initialize_is_empty_during_the_bootstrap():
    assert parse_dcs({PREFIX + "initialize": ""}).initialize == ""


def test_keys_of_other_clusters_are_ignored():
    assert parse_dcs({"/pgha/other/leader": "x"}).leader is None


@pytest.mark.parametrize("value", ["{", "[]", "null", '{"conn_url": "postgres://[bad", "timeline": "x"}'])
def test_invalid_values_count_as_missing(value):
    dcs = parse_dcs({PREFIX + key: value for key in ("members/a", "config", "sync")})
    assert [(member.name, member.host, member.timeline) for member in dcs.members] == [("a", "", None)]


@pytest.mark.parametrize(
    ("mode", "role"), [(True, "Sync Standby"), ("quorum", "Quorum Standby"), (False, "Replica"), (None, "Replica")]
)
def test_role_of_synchronous_standbys(mode, role):
    dcs = parse_dcs(
        {
            PREFIX + "leader": "a",
            PREFIX + "config": json.dumps({"synchronous_mode": mode}),
            PREFIX + "sync": json.dumps({"leader": "a", "sync_standby": "b,c"}),
        }
    )
    assert (dcs.role("a"), dcs.role("b"), dcs.role("d")) == ("Leader", role, "Replica")


@pytest.mark.parametrize(
    ("tags", "shown", "nofailover"),
    [
        ({"nofailover": True}, "nofailover: true", True),
        ({"failover_priority": 0, "clonefrom": True}, "failover_priority: 0, clonefrom: true", True),
        ({"failover_priority": 2}, "failover_priority: 2", False),
        ({}, "", False),
        ("x", "", False),
    ],
)
def test_tags_of_replicas(tags, shown, nofailover):
    members = {"a": {}, "b": {"tags": tags}, "c": {"tags": tags}}
    keys = {PREFIX + "leader": "a", PREFIX + "initialize": "7"}
    keys |= {f"{PREFIX}members/{name}": json.dumps(value) for name, value in members.items()}
    view = build_view(parse_dcs(keys), {})
    assert [member.tags for member in view.members] == ["", shown, shown]
    alerts = find_alerts(ClusterState(patroni=Reading(view, None, 0.0)))
    texts = [alert.text for alert in alerts if alert.kind == "nofailover"]
    assert texts == (["no replica may take over: tag nofailover on b and c"] if nofailover else [])


def test_standby_cluster_and_maintenance_mode():
    dcs = parse_dcs(
        {
            PREFIX + "leader": "a",
            PREFIX + "config": json.dumps({"pause": True, "standby_cluster": {"host": "elsewhere"}}),
        }
    )
    assert dcs.role("a") == "Standby Leader"
    assert dcs.paused


@pytest.mark.parametrize(
    ("word", "waits"), [("true", True), ("True", True), ("on", True), ("yes", True), ("no", False)]
)
def test_pending_restart(word, waits):
    dcs = parse_dcs({PREFIX + "members/pgha1": json.dumps({"pending_restart": word})})
    assert [member.pending_restart for member in dcs.members] == [waits]


RECORDED = json.loads((RECORDINGS / "cluster-streaming.json").read_text())
DCS = parse_dcs(RECORDED["dcs"])
TRUTHS: dict[str, dict[str, Any]] = {
    name: answer for name, answer in RECORDED["patroni"].items() if "error" not in answer
}


def test_view_matches_patronis_own_member_list():
    view = patroni.build_view(DCS, TRUTHS)
    told = {member["name"]: member for member in RECORDED["cluster"]["members"]}
    assert view.system_id == DCS.initialize
    assert [member.name for member in view.members] == sorted(told)
    for member in view.members:
        other = told[member.name]
        assert member.role.lower().replace(" ", "_") == other["role"]
        assert (member.state, member.host, member.timeline) == (other["state"], other["host"], other["timeline"])
        assert (member.receive_lag, member.replay_lag) == (other.get("receive_lag"), other.get("replay_lag"))
        assert member.answers


def test_keys_alone_give_the_same_rows_without_answers():
    view = patroni.build_view(DCS, {})
    both = patroni.build_view(DCS, TRUTHS)
    assert [(m.name, m.role, m.state, m.timeline) for m in view.members] == [
        (m.name, m.role, m.state, m.timeline) for m in both.members
    ]
    assert not any(member.answers for member in view.members)


def test_leader_of_a_standby_cluster_does_not_accept_writes():
    truth = {"role": "standby_leader", "state": "running", "replication_state": "streaming", "xlog": {}}
    assert accepts_writes(truth) is False
    assert accepts_writes({**truth, "role": "primary"}) is True
    assert accepts_writes({"role": "primary", "state": "unknown"}) is None, "Patroni itself does not know"


def test_lag_is_relative_to_the_leaders_own_position():
    leader = DCS.leader or ""
    replica = next(name for name in TRUTHS if name != leader)
    position = TRUTHS[leader]["xlog"]["location"]
    behind = {**TRUTHS[replica], "xlog": {"received_location": position - 1000, "replayed_location": position - 3000}}
    ahead = {**TRUTHS[replica], "xlog": {"received_location": position + 5, "replayed_location": position}}
    for truth, lags in ((behind, (1000, 3000)), (ahead, (0, 0))):
        view = patroni.build_view(DCS, {**TRUTHS, replica: truth})
        row = next(member for member in view.members if member.name == replica)
        assert (row.receive_lag, row.replay_lag) == lags


def test_status_without_postgresql_falls_back_to_the_key():
    replica = next(name for name in TRUTHS if name != DCS.leader)
    keys = dict(RECORDED["dcs"])
    keys[f"{PREFIX}members/{replica}"] = json.dumps(
        {"conn_url": f"postgres://{replica}:5432/postgres", "state": "running", "role": "replica"}
    )
    truth = {"state": "unknown", "role": "replica", "patroni": {"name": replica}}
    row = next(m for m in patroni.build_view(parse_dcs(keys), {**TRUTHS, replica: truth}).members if m.name == replica)
    assert (row.state, row.timeline, row.receive_lsn, row.replay_lag, row.answers) == (
        "running",
        None,
        None,
        None,
        True,
    )
    assert not has_postgres_answer(truth)


def test_crash_shows_before_the_key_changes():
    leader = DCS.leader or ""
    view = patroni.build_view(DCS, {**TRUTHS, leader: {"state": "crashed", "role": "primary"}})
    row = next(member for member in view.members if member.name == leader)
    assert (row.role, row.state, row.timeline) == ("Leader", "crashed", None)


def test_no_leader_without_keys():
    view = patroni.build_view(None, TRUTHS)
    assert view.leader is None
    assert {member.role for member in view.members} == {"Primary", "Replica"}
    assert view.system_id == DCS.initialize


def test_unusual_port_is_part_of_the_host():
    keys = {f"{PREFIX}members/a": json.dumps({"conn_url": "postgres://a:5433/postgres", "state": "running"})}
    assert patroni.build_view(parse_dcs(keys), {}).members[0].host == "a:5433"


def test_recorded_restart_after_a_crash():
    recorded = json.loads((RECORDINGS / "cluster-postgres-starting.json").read_text())
    truths = {name: answer for name, answer in recorded["patroni"].items() if "error" not in answer}
    rows = {member.name: member for member in patroni.build_view(parse_dcs(recorded["dcs"]), truths).members}
    assert (rows["ct1"].state, rows["ct1"].timeline, rows["ct1"].replay_lag) == ("starting", None, None)
    assert (rows["ct2"].role, rows["ct2"].state, rows["ct2"].timeline) == ("Leader", "running", 4)
    assert (rows["ct3"].state, rows["ct3"].replay_lag) == ("streaming", 0)
    assert [has_postgres_answer(truths[name]) for name in sorted(truths)] == [False, True, True]


KEYS = {PREFIX + "leader": "pgha1", PREFIX + "members/pgha1": "{}", PREFIX + "initialize": "7"}
TRUTH = {"state": "running", "role": "primary", "timeline": 4, "xlog": {"location": 9}}


class Asked:
    """Patroni's keys, with answers and a clock that the test sets."""

    def __init__(self, monkeypatch):
        lab = FakeLab(3)
        self.now = 100.0
        self.services = ServiceTracker(lab.nodes)
        self.keys = PatroniDcsReader(lab.nodes, self.services, WriteRoleTracker(lab, self.services))
        self.truths = {}
        self.leases = {}
        self.asked = []
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        monkeypatch.setattr(patroni, "fetch_status", self._status)
        monkeypatch.setattr(etcd, "fetch_lease_ttl", self._lease)

    async def _status(self, node):
        found = self.truths.get(node.name, ServiceNotRunning(f"Patroni is not running on {node.name}"))
        if isinstance(found, LabError):
            raise found
        return found

    async def _lease(self, node, key):
        assert key == PREFIX + "leader"
        self.asked.append(node.name)
        found = self.leases.get(node.name)
        if isinstance(found, LabError):
            self.now += etcd.TIMEOUT_SECONDS
            raise found
        return found

    def left(self):
        value = self.keys.reading(None).value
        assert value is not None
        return value.lease_left


@pytest.fixture
def asked(monkeypatch):
    made = Asked(monkeypatch)
    made.keys.update_keys(KEYS)
    for name in ("pgha1", "pgha2", "pgha3"):
        made.services.mark_answered("etcd", name)
    return made


async def test_lease_comes_from_the_first_member_that_answers(asked):
    asked.services.mark_failed("etcd", "pgha1", ServiceNotRunning("x"))
    asked.leases = {"pgha2": NoAnswer("x"), "pgha3": 17}
    assert await asked.keys.update_lease()
    assert asked.asked == ["pgha2", "pgha3"]
    assert asked.left() == 17
    asked.now += 4.5
    assert asked.left() == math.ceil(12.5)
    asked.now += 100
    assert asked.left() == 0


async def test_lease_is_requested_rarely(asked):
    asked.leases = {"pgha1": 20}
    assert await asked.keys.update_lease()
    asked.now += patroni.LEASE_EVERY - 0.1
    assert not await asked.keys.update_lease()
    asked.now += 0.1
    asked.leases = {"pgha1": None}
    assert await asked.keys.update_lease()
    assert asked.asked == ["pgha1", "pgha1"]
    assert asked.left() is None, "the key has no lease"


async def test_lease_is_unknown_without_an_answer(asked):
    asked.leases = dict.fromkeys(("pgha1", "pgha2", "pgha3"), NoAnswer("x"))
    assert not await asked.keys.update_lease()
    assert asked.asked == ["pgha1", "pgha2", "pgha3"]
    assert asked.left() is None


async def test_lease_is_dropped_when_the_leader_answers(asked):
    asked.leases = {"pgha1": 20}
    assert await asked.keys.update_lease()
    asked.truths = {"pgha1": dict(TRUTH)}
    assert await asked.keys.poll("pgha1")
    assert not asked.keys.is_leader_silent() and asked.left() is None
    assert not await asked.keys.update_lease()
    # Silent once more, it is asked at once.
    asked.keys.forget("pgha1")
    assert asked.keys.is_leader_silent() and asked.left() is None
    assert await asked.keys.update_lease()
    assert asked.left() == 20


async def test_new_leader_has_its_own_lease(asked):
    asked.leases = {"pgha1": 20}
    assert await asked.keys.update_lease()
    asked.keys.update_keys(KEYS)
    assert asked.left() == 20
    asked.keys.update_keys(KEYS | {PREFIX + "leader": "pgha2"})
    assert asked.left() is None
    assert await asked.keys.update_lease(), "and is asked for at once"


async def test_status_survives_one_timeout(asked):
    asked.truths = {"pgha1": dict(TRUTH)}
    assert await asked.keys.poll("pgha1")
    asked.truths = {"pgha1": NoAnswer("x")}
    assert not await asked.keys.poll("pgha1")
    assert not asked.keys.is_leader_silent()
    assert not await asked.keys.poll("pgha1")
    assert asked.keys.is_leader_silent()
    asked.truths = {"pgha1": dict(TRUTH)}
    await asked.keys.poll("pgha1")
    asked.truths = {}
    assert not await asked.keys.poll("pgha1")
    assert asked.keys.is_leader_silent()


def test_lost_keys_keep_their_age(asked):
    asked.now = 110.0
    asked.keys.mark_lost(LabError("gone"))
    asked.now = 130.0
    asked.keys.mark_lost(LabError("gone still"))
    lost = asked.keys.reading("why")
    assert (lost.error, lost.taken_at) == ("why", 110.0)
    assert lost.value is not None and lost.value.leader == "pgha1"
    assert not asked.keys.is_leader_silent(), "the leader key was never read"
    asked.keys.update_keys(KEYS)
    assert asked.keys.error is None and asked.keys.reading(None).taken_at == 130.0


def test_cluster_is_initializing_until_its_first_leader_is_due(monkeypatch):
    asked = Asked(monkeypatch)
    for system_id in ("", "7"):
        asked.keys.update_keys({PREFIX + "initialize": system_id})
    assert asked.keys.reading(None).value.system_id == ""
    asked.now += patroni.MAX_BOOTSTRAP_END_SECONDS
    assert asked.keys.reading(None).value.system_id == "7"


def test_members_of_another_scope_form_a_cluster_of_their_own():
    def status(scope, name, role, **more):
        return {"state": "running", "role": role, "patroni": {"scope": scope, "name": name}, "xlog": {}, **more}

    statuses = {
        "pgha1": status(patroni.SCOPE, "pgha1", "primary"),
        "pgha4": status("site2", "a", "standby_leader", database_system_identifier="7"),
        "pgha5": status("site2", "b", "replica", replication_state="streaming", pause=True),
    }
    view = build_view(parse_dcs(KEYS), statuses)
    assert [member.name for member in view.members] == ["pgha1"]
    (site,) = view.others
    assert (site.scope, site.system_id, site.paused) == ("site2", "7", True)
    assert [(one.name, one.host, one.role, one.state, one.writes) for one in site.members] == [
        ("a", "pgha4", "Standby Leader", "running", False),
        ("b", "pgha5", "Replica", "streaming", False),
    ]
    assert build_view(None, statuses).others == view.others, "its keys can be in another etcd"


@pytest.mark.parametrize(
    ("config", "status", "obstacle"),
    [
        ({}, {}, ""),
        ({}, {"watchdog_failed": True}, "cannot use its required watchdog"),
        ({"synchronous_mode": True}, {}, "is not a synchronous standby"),
        ({"synchronous_mode": 1}, {}, "is not a synchronous standby"),
        ({"synchronous_mode": "quorum"}, {}, "is not a synchronous standby"),
        ({"synchronous_mode": True, "standby_cluster": {"host": "x"}}, {}, ""),
        ({"maximum_lag_on_failover": 100}, {}, ""),
        ({"maximum_lag_on_failover": 99}, {}, "lags by more than maximum_lag_on_failover"),
    ],
)
def test_rules_of_the_election(config, status, obstacle):
    values = {"config": config, "status": {"optime": 1000}, "sync": {"leader": "a"}, "members/b": {}}
    keys = {PREFIX + key: json.dumps(value) for key, value in values.items()}
    replica = {"xlog": {"received_location": 900, "replayed_location": 1}, **status}
    view = build_view(parse_dcs({**keys, PREFIX + "leader": "a"}), {"a": {"xlog": {"location": 2000}}, "b": replica})
    assert view.members[0].failover_obstacle == obstacle


@pytest.mark.parametrize(
    ("quorum", "tags", "status", "is_elected"),
    [
        (1, {}, {"xlog": {}}, True),
        (1, {}, {"xlog": {}, "watchdog_failed": True}, False),
        (1, {"nofailover": True}, {"xlog": {}}, False),
        (1, {}, {"state": "stopped"}, False),
        (0, {}, {"xlog": {}, "watchdog_failed": True}, True),
    ],
)
def test_candidate_needs_the_votes_of_the_quorum(quorum, tags, status, is_elected):
    sync = {"leader": "a", "sync_standby": "b,c", "quorum": quorum}
    values = {"config": {"synchronous_mode": "quorum"}, "sync": sync, "members/b": {}, "members/c": {"tags": tags}}
    keys = {PREFIX + key: json.dumps(value) for key, value in values.items()}
    view = build_view(parse_dcs({**keys, PREFIX + "leader": "a"}), {"b": {"xlog": {}}, "c": status})
    assert view.members[0].failover_obstacle == ("" if is_elected else "would get too few votes for the quorum")


@pytest.mark.parametrize(
    ("tags", "forbids"),
    [
        ({}, False),
        ({"nofailover": "false"}, True),
        ({"failover_priority": "-1"}, True),
        ({"failover_priority": 0, "nofailover": False}, False),
    ],
)
def test_tags_count_as_in_patroni(tags, forbids):
    assert patroni.forbids_failover(tags) is forbids
