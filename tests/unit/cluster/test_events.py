"""Events for the changes between polls."""

from dataclasses import replace

import pytest

from pghalab.cluster import events
from pghalab.cluster.models import EtcdEndpoint, EtcdView, NodeHealth, PatroniMember, PatroniView

NODES = ("pgha1", "pgha2", "pgha3")
SERVING = dict.fromkeys(NODES, "running")


def etcd(up, *, leader="1", quorum=True, foreign="", reachable=NODES):
    rows = tuple(
        EtcdEndpoint(
            name,
            f"{name}:2379",
            name[-1] if name[-1] in up else None,
            is_leader=name[-1] == leader,
            refused=name[-1] not in up,
            cluster_id="bb" if name[-1] in foreign else "aa",
        )
        for name in NODES
    )
    return events.etcd_facts(EtcdView(rows, 3, len(up), leaderless=not quorum, cluster_id="aa"), reachable)


def waiting(up):
    rows = tuple(EtcdEndpoint(name, f"{name}:2379", waits=name[-1] in up) for name in NODES)
    return events.etcd_facts(EtcdView(rows, 3, len(up), leaderless=True), NODES)


def patroni(*states, timeline=1, leader="pgha1", answers=True, **servers):
    rows = (
        PatroniMember(name, name, "Replica", state, timeline, answers=answers)
        for name, state in zip(NODES, states, strict=False)
    )
    return events.patroni_facts(PatroniView("s", "7", leader, tuple(rows)), SERVING | servers)


def server(name, writes, postgres="running", container="running", **more):
    return NodeHealth(name, container, "192.168.50.10", "up", "running", "running", postgres, writes, **more)


def servers(*rows):
    return events.write_acceptance_facts(rows)


def writing(numbers):
    return servers(*(server(name, name[-1] in numbers) for name in NODES))


def changes(first, *polls):
    confirmed = previous = first
    found = []
    for facts in polls:
        new = events.confirm_changes(confirmed, previous, facts)
        found += [f"{'' if event.good else '! '}{event.text}" for event in events.detect_changes(confirmed, new, 1.0)]
        confirmed = new
        previous = facts
    return found


LEADER = {name: events.leader_facts(name) for name in (*NODES, None)}
SILENT = ["! etcd on pgha2 does not answer", "! etcd on pgha3 does not answer"]
LOST = "! etcd lost its quorum: 1 of 3 members alive, 2 needed"
AGAIN = ["etcd on pgha2 answers", "etcd on pgha3 answers", "etcd has a quorum again: 3 of 3 members alive, 2 needed"]
ONE = servers(server("pgha1", True), server("pgha2", False))
TWO = servers(server("pgha1", True), server("pgha2", True))


@pytest.mark.parametrize(
    ("polls", "expected"),
    [
        pytest.param([{}, etcd("123") | LEADER["pgha1"] | patroni("running")], [], id="first poll"),
        pytest.param(
            [LEADER["pgha1"], LEADER[None], LEADER["pgha3"]],
            ["! pgha1 no longer holds the leader key: the cluster has no leader", "leader changed: pgha1 -> pgha3"],
            id="switchover",
        ),
        pytest.param(
            [LEADER["pgha1"], LEADER[None], LEADER["pgha1"]],
            ["! pgha1 no longer holds the leader key: the cluster has no leader", "pgha1 holds the leader key"],
            id="same leader again",
        ),
        pytest.param(
            [etcd("123"), etcd("12"), etcd("12"), etcd("123")],
            ["! etcd on pgha3 does not answer", "etcd on pgha3 answers"],
            id="member silent twice",
        ),
        pytest.param([etcd("123"), etcd("12"), etcd("123"), etcd("12"), etcd("123")], [], id="single timeouts"),
        pytest.param(
            [etcd("123"), *2 * [etcd("1", quorum=False)], etcd("123")], [*SILENT, LOST, *AGAIN], id="quorum lost"
        ),
        pytest.param(
            [waiting("1"), etcd("12")],
            ["etcd on pgha1 answers", "etcd on pgha2 answers", "etcd has a quorum: 2 of 3 members alive, 2 needed"],
            id="first quorum",
        ),
        pytest.param([{}, etcd("", quorum=False), etcd("123")], [], id="silent only at the start"),
        pytest.param(
            [etcd("123"), *2 * [waiting("1")], etcd("123")],
            ["etcd on pgha1 is running and waiting for a majority", LOST, *SILENT, "etcd on pgha1 answers", *AGAIN],
            id="members restarted",
        ),
        pytest.param(
            [etcd("123"), etcd("123", foreign="3")], ["! etcd on pgha3 belongs to another cluster"], id="other cluster"
        ),
        pytest.param([etcd("123"), etcd("123", leader="2")], ["etcd leader changed: pgha1 -> pgha2"], id="etcd leader"),
        pytest.param([etcd("123"), *2 * [etcd("1", reachable=["pgha1"])]], [], id="members unreachable"),
        pytest.param(
            [
                patroni("running"),
                patroni("running", "running"),
                patroni("running", "streaming"),
                patroni("running", "running"),
                patroni("running"),
            ],
            [
                "pgha2 joined the cluster: running",
                "pgha2 is streaming",
                "! pgha2: streaming -> running",
                "! pgha2 left the cluster: its key in etcd is gone",
            ],
            id="replica",
        ),
        pytest.param(
            [patroni("running", "streaming"), patroni("running", "running", leader="pgha2")],
            ["pgha1 is a replica but not streaming yet"],
            id="promotion",
        ),
        pytest.param(
            [patroni("running"), patroni("running", timeline=2), patroni("running", timeline=1, answers=False)],
            ["timeline 1 -> 2"],
            id="timeline, not from an old key",
        ),
        pytest.param(
            [
                patroni("running", "streaming", "starting"),
                patroni("running", "streaming", "starting", pgha2="stopped", pgha3="stopped"),
                patroni("running", "streaming", "starting", pgha2="unknown"),
                patroni("running", "streaming", "starting"),
            ],
            ["! pgha2: streaming -> stopped", "pgha2 is streaming"],
            id="crash before Patroni notices",
        ),
        pytest.param(
            [ONE, TWO, servers(server("pgha1", False), server("pgha2", True))],
            [
                "pgha2 accepts writes",
                "! two servers accept writes: pgha1 and pgha2",
                "! pgha1 no longer accepts writes: it is read-only",
                "pgha1 and pgha2 no longer both accept writes",
            ],
            id="two writers",
        ),
        pytest.param(
            [TWO, servers(server("pgha1", True), server("pgha2", None, "unknown"))], [], id="unreachable writer"
        ),
        pytest.param(
            [writing("1"), writing("123"), writing("1")],
            [
                "pgha2 accepts writes",
                "pgha3 accepts writes",
                "! 3 servers accept writes: pgha1 and pgha2 and pgha3",
                "! pgha2 no longer accepts writes: it is read-only",
                "! pgha3 no longer accepts writes: it is read-only",
                "pgha1 and pgha2 and pgha3 no longer all accept writes",
            ],
            id="three writers",
        ),
        pytest.param(
            [ONE, servers(server("pgha1", True, sync_wait="x")), ONE],
            ["! writes on pgha1 are waiting for a synchronous standby", "writes on pgha1 are no longer waiting"],
            id="waiting writes",
        ),
        pytest.param(
            [ONE, servers(server("pgha1", True, full=True)), ONE],
            [
                "! PostgreSQL on pgha1 refuses connections: max_connections is reached",
                "PostgreSQL on pgha1 accepts connections again",
            ],
            id="connections",
        ),
    ],
)
def test_changes_become_events(polls, expected):
    assert changes(*polls) == expected


@pytest.mark.parametrize(
    ("row", "reason"),
    [
        (server("pgha1", False), "it is read-only"),
        (server("pgha1", None, "stopped"), "its PostgreSQL has stopped"),
        (server("pgha1", None, "no answer"), "its PostgreSQL does not answer"),
        (server("pgha1", None, "unknown", "paused"), "its node is down"),
        (server("pgha1", None, "unknown"), ""),
        (server("pgha1", None, "unknown", "unknown"), ""),
    ],
)
def test_server_that_no_longer_accepts_writes(row, reason):
    expected = [f"! pgha1 no longer accepts writes: {reason}", "pgha1 accepts writes"] if reason else []
    assert changes(ONE, servers(row, server("pgha2", False)), ONE) == expected


@pytest.mark.parametrize(
    "state", ["initializing new cluster", "starting", "creating replica", "stopping", "restarting"]
)
def test_transitional_state_is_no_failure(state):
    assert not any(text.startswith("!") for text in changes(patroni("running", "starting"), patroni("running", state)))
    assert changes(patroni("running", state), patroni("running", "start failed")) == [
        f"! pgha2: {state} -> start failed"
    ]


def test_node_goes_down_and_up():
    up = NodeHealth("pgha1", "running", "192.168.50.10", "up", "running", "running", "running")
    paused = replace(up, container="paused", ssh="down")
    was, now, silent = (events.node_facts([row]) for row in (up, paused, replace(up, ssh="down")))
    assert changes(was, now, was) == ["! pgha1 is down (paused)", "pgha1 is up"]
    assert changes(was, silent, was, events.node_facts([replace(up, ssh="connecting")])) == []
    assert changes(was, silent, silent) == ["! pgha1 is down (no SSH connection)"]


def test_configuration_change_names_the_settings():
    old = {"ttl": 30, "postgresql": {"parameters": {"work_mem": "4MB"}, "pg_hba": ["a"]}}
    new = {"ttl": 20, "postgresql": {"parameters": {"work_mem": "4MB"}, "pg_hba": ["a", "b"]}}
    (event,) = events.detect_config_changes(old, new, 1.0)
    assert event.text == "configuration changed: postgresql.pg_hba, ttl"
    assert events.detect_config_changes({}, new, 1.0) == events.detect_config_changes(new, new, 1.0) == ()


def test_majority_without_a_leader_did_not_lose_its_quorum():
    alone = etcd("123", leader="", quorum=False)
    assert changes(etcd("123"), alone, alone) == [
        "! etcd lost its leader: 3 of 3 members alive, but none is the leader"
    ]


@pytest.mark.parametrize("postgres", ["running", "unknown"])
def test_late_answer_of_the_old_leader_makes_no_second_writer(postgres):
    late = servers(server("pgha2", True), server("pgha3", None, postgres))
    takeover = ["! pgha3 no longer reports that it accepts writes", "pgha2 accepts writes"]
    assert changes(writing("3"), late, late, writing("2")) == takeover
    assert changes(writing("3"), late, writing("23"))[-1] == "! two servers accept writes: pgha2 and pgha3"


def test_old_writer_ends_before_the_new_one_begins():
    assert changes(writing("3"), writing("2")) == [
        "! pgha3 no longer accepts writes: it is read-only",
        "pgha2 accepts writes",
    ]


@pytest.mark.parametrize("state", ["stopping", "restarting", "starting"])
def test_leader_that_stops_is_no_good_news(state):
    assert changes(patroni("running"), patroni(state)) == [f"! pgha1: running -> {state}"]
