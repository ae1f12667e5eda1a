"""Tables, headline and alerts, partly for recorded states of a real cluster."""

from dataclasses import replace

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.events import etcd_facts
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.models import (
    ClusterState,
    EtcdEndpoint,
    EtcdMember,
    EtcdView,
    NodeHealth,
    OtherCluster,
    PatroniMember,
    PatroniView,
    Reading,
    build_etcd_view,
)
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.render.etcd import build_etcd_table
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.nodes import build_node_table
from pghalab.cluster.render.patroni import build_patroni_table
from pghalab.cluster.tables import fit_line, format_cell, format_table, state_cell
from tests.support.cluster.recorded_states import listed, moment


def _reading(value, error=None):
    return Reading(value, error, 0.0)


def test_two_writers_come_first():
    seen = moment("two-writers")
    assert seen.headline().startswith("lab pgha · ✗ 2 SERVERS ACCEPT WRITES: pgha2, pgha3 · ")
    gravest = seen.troubles()[0]
    assert (gravest.kind, gravest.severity, gravest.nodes) == ("writers", "critical", ("pgha2", "pgha3"))
    assert gravest.text == "two servers accept writes: pgha2 and pgha3; Patroni is not running on pgha2"
    assert len(seen.troubles()) == 1
    assert seen.tables()[0] == "✗ 2 SERVERS ACCEPT WRITES: pgha2, pgha3"
    assert seen.row("pgha2").endswith("○ stopped ✗ read-write")
    assert seen.row("pgha3").endswith("★ leader ✗ read-write")
    assert seen.row("pgha1").endswith("● leader ● replica ● read-only")
    assert seen.row("pgha4").endswith("● member – –")
    assert ("two servers accept writes: pgha2 and pgha3", False) in [(one.text, one.good) for one in seen.events]


def test_cluster_without_quorum_has_no_leader():
    seen = moment("read-only")
    assert "★" not in "".join([seen.headline(), *seen.tables()])
    assert seen.headline() == (
        "lab pgha · ✗ no server accepts writes · ● 5 of 5 nodes up · etcd 2 of 5, NO QUORUM · ? leader unknown"
    )
    assert [one.text for one in seen.troubles()] == ["etcd has no quorum: 2 of 5 members alive, 3 needed"]
    assert "◐ no leader ● replica ● read-only" in seen.row("pgha1")
    assert any("? pgha2 held the leader key" in line for line in seen.tables())
    assert seen.row("pgha1", 2).endswith("not streaming")
    assert "● running" not in seen.row("pgha1", 2)


@pytest.mark.parametrize(
    ("name", "severity", "words"),
    [
        ("silent-leader", "warning", "the leader pgha2 accepts writes, but its Patroni is not running; {expiry}"),
        (
            "frozen-leader",
            "critical",
            "pgha3 holds the leader key but does not answer; {expiry}; pgha3 is down (paused)",
        ),
    ],
)
def test_silent_leader_is_reported_with_the_rest_of_its_lease(name, severity, words):
    seen = moment(name)
    view = seen.patroni.value
    assert view is not None and view.lease_left is not None
    expiry = f"the key expires within {view.lease_left} s"
    assert seen.headline().endswith(f"! the key of {view.leader} expires in {view.lease_left} s")
    (trouble,) = seen.troubles()
    assert (trouble.text, trouble.severity) == (words.format(expiry=expiry), severity)
    row = seen.row(str(view.leader), 2)
    assert "! Leader ! no answer" in row and "holds the leader key" in row
    # Above the table, because a narrow pane has no room for the last column.
    assert f"the leader key expires within {view.lease_left} s" in format_table(build_patroni_table(seen))[0]
    assert "★" not in "".join([seen.headline(), *format_table(build_patroni_table(seen))])


def _node(name, **changes):
    return replace(NodeHealth(name, "running", "192.168.50.10", "up", "running", "running", "running"), **changes)


def test_writable_server_of_another_cluster_is_no_second_writer():
    rows = (
        _node("pgha1", writes=True, system_id="7"),
        _node("pgha2", writes=True, system_id="8"),
        _node("pgha3", writes=False, system_id="7"),
    )
    assert find_writable_servers(rows) == ["pgha1"]
    (trouble,) = find_alerts(ClusterState(nodes=_reading(rows)))
    assert (trouble.severity, trouble.text) == ("warning", "pgha2 accepts writes in a separate cluster")
    unknown = (*rows[:1], _node("pgha2", writes=True), *rows[2:])
    assert find_writable_servers(unknown) == ["pgha1", "pgha2"], "one whose identifier is not known counts"


def test_no_writer_is_reported_only_if_every_server_was_asked():
    view = _reading(PatroniView("s", "7", "pgha1", (PatroniMember("pgha1", "pgha1", "Leader", "running", 1),)))
    heard = (_node("pgha1", writes=False), _node("pgha2", postgres="stopped"), _node("pgha4", postgres="none"))
    assert "no-writer" in [one.kind for one in find_alerts(ClusterState(nodes=_reading(heard), patroni=view))]
    rows = (heard[0], _node("pgha2", postgres="unknown"), heard[2])
    assert "no-writer" not in [one.kind for one in find_alerts(ClusterState(nodes=_reading(rows), patroni=view))]


def _texts(*rows):
    seen = _reading(rows)
    found = "\n".join(f"{one.severity}: {one.text}" for one in find_alerts(ClusterState(nodes=seen)))
    pane = "\n".join(format_table(build_node_table(ClusterState(nodes=seen))))
    return found, "".join(map(format_cell, build_headline("pgha", ClusterState(nodes=seen)))), pane


def test_waiting_commits_and_used_up_connections_are_critical():
    setting = "synchronous_standby_names = 'x', set by ALTER SYSTEM"
    found, line, pane = _texts(_node("pgha1", writes=True, sync_wait=setting))
    assert found == f"critical: writes on pgha1 are waiting for a synchronous standby: {setting}"
    assert (
        "✗ writes on pgha1 are waiting for a standby" in line and "✗ writes wait" in pane and "read-write" not in pane
    )
    found, line, pane = _texts(_node("pgha1", writes=True, full=True))
    assert found == "critical: PostgreSQL on pgha1 refuses connections: max_connections is reached"
    assert "✗ pgha1 is refusing connections" in line and "✗ full" in pane


def test_wrong_address_names_the_command_that_fixes_it():
    node = _node("pgha2", address="192.168.50.3", own_address="192.168.50.11")
    found, _, pane = _texts(node)
    assert "has the address 192.168.50.3 instead of 192.168.50.11: run `pghalab up`" in found
    assert "✗ 192.168.50.3" in pane
    assert "is not connected to the lab's network" in _texts(replace(node, address="", ssh="down"))[0]
    assert _texts(replace(node, address="192.168.50.11"))[0] == ""


def test_etcd_alarm_keeps_the_members_alive():
    rows = [_member(f"pgha{n}", errors="memberID:1 alarm:NOSPACE ", is_leader=n == 1) for n in (1, 2, 3)]
    view = build_etcd_view(rows, listed(3))
    assert (view.alive, view.alarms, view.has_quorum) == (3, ("NOSPACE",), True)
    assert "rejects writes: NOSPACE" in _etcd(view)
    (trouble,) = find_alerts(ClusterState(etcd=_reading(view)))
    assert (
        trouble.severity == "critical" and "etcdctl defrag" in trouble.text and "etcdctl alarm disarm" in trouble.text
    )


def test_unstarted_member_names_the_command_that_removes_it():
    rows = [_member(f"pgha{n}", is_leader=n == 1) for n in (1, 2, 3)]
    new = EtcdMember("8e9e", "", ("http://192.168.50.13:2380",), ())
    (trouble,) = find_alerts(ClusterState(etcd=_reading(build_etcd_view(rows, (*listed(3), new)))))
    assert "8e9e (http://192.168.50.13:2380) was added but never started" in trouble.text
    assert "`etcdctl member remove 8e9e`" in trouble.text
    lost = find_alerts(ClusterState(etcd=_reading(build_etcd_view(rows[:1], (*listed(1), new)))))
    assert [one.kind for one in lost] == ["quorum", "etcd-unstarted"]
    assert "member remove" not in lost[1].text, "without a quorum no member can be removed"


def test_leader_of_a_standby_cluster_may_be_read_only():
    leader = replace(LEADER, role="Standby Leader", state="streaming", writes=False)
    shown = _patroni(leader, REPLICA)
    assert "★ Standby Leader" in shown and "read-only" not in shown
    view = _reading(PatroniView("s", "7", "pgha1", (leader, REPLICA)))
    nodes = _reading((_node("pgha1", writes=False),))
    assert assess_cluster(ClusterState(nodes=nodes, patroni=view)).alerts == []
    line = "".join(map(format_cell, build_headline("pgha", ClusterState(nodes=nodes, patroni=view))))
    assert "★ standby leader pgha1" in line


def test_unreadable_leader_key_is_not_absent():
    view = PatroniView("s", "7", None, (replace(LEADER, role="Primary"), REPLICA))
    shown = "\n".join(
        format_table(
            build_patroni_table(
                ClusterState(patroni=_reading(view, "cannot read Patroni's keys in etcd: user name is empty"))
            )
        )
    )
    assert "without the leader key" not in shown and "✗ Primary" not in shown and "NO LEADER" not in shown


def _patroni(*members, leader="pgha1", error=None):
    return "\n".join(
        format_table(build_patroni_table(ClusterState(patroni=_reading(PatroniView("s", "7", leader, members), error))))
    )


LEADER = PatroniMember("pgha1", "pgha1", "Leader", "running", 1, writes=True)
REPLICA = PatroniMember("pgha2", "pgha2", "Replica", "streaming", 1, writes=False)


def test_read_only_holder_of_the_key_is_no_leader():
    assert "★ Leader" in _patroni(LEADER)
    shown = _patroni(replace(LEADER, writes=False))
    assert "★" not in shown and "● Replica" in shown and "holds the leader key but is read-only" in shown


def test_outdated_key_makes_no_leader():
    shown = _patroni(LEADER, REPLICA, error="etcd is not running on any node")
    assert "★" not in shown and "☆ Primary" in shown and "pgha1 held the leader key" in shown
    assert "? unknown" in _patroni(replace(LEADER, writes=None), error="etcd is not running on any node")


def test_writable_server_without_the_key_is_marked():
    shown = _patroni(LEADER, replace(REPLICA, writes=True, state="running"))
    assert "✗ Primary" in shown and "is a primary without the leader key" in shown


@pytest.mark.parametrize(
    ("member", "words"),
    [
        (replace(REPLICA, state="streaming"), "● streaming"),
        (replace(REPLICA, state="running"), "◐ running"),
        (replace(REPLICA, state="in archive recovery"), "◐ in archive recovery"),
        (replace(REPLICA, state="start failed"), "✗ start failed"),
        (LEADER, "● running"),
        (replace(LEADER, state="initializing new cluster", writes=None), "◐ initializing new cluster"),
    ],
)
def test_replica_states(member, words):
    assert words in _patroni(member)
    assert state_cell(member.state).tone == "ok" or member.state != "streaming"
    kinds = [
        one.kind
        for one in find_alerts(ClusterState(patroni=_reading(PatroniView("s", "7", "pgha1", (LEADER, member)))))
    ]
    assert ("replica" in kinds) == (member.name == "pgha2" and member.state != "streaming")


def _member(node, **changes):
    return replace(
        EtcdEndpoint(node, f"{node}:2379", node[-1], "3.5.16", 1, False, False, 2, 3, 3, cluster_id="aa"), **changes
    )


def _silent(node):
    return EtcdEndpoint(node, f"{node}:2379", errors="no answer")


def _waiting(node):
    return EtcdEndpoint(
        node, f"{node}:2379", errors="is waiting for a majority of the members", cluster_id="aa", waits=True
    )


def _etcd(view):
    return "\n".join(format_table(build_etcd_table(ClusterState(etcd=_reading(view)))))


def test_members_waiting_for_a_majority():
    rows = (_waiting("pgha1"), *(EtcdEndpoint(f"pgha{n}", f"pgha{n}:2379") for n in (2, 3, 4, 5)))
    view = build_etcd_view(rows, listed(5))
    assert (view.waits, view.alive, view.has_quorum) == (True, 1, False)
    assert "members 5, majority 3, alive 1, ◐ waiting for a majority, 1 of 3" in _etcd(view)
    line = "".join(
        map(format_cell, build_headline("pgha", ClusterState(nodes=_reading((_node("pgha1"),)), etcd=_reading(view))))
    )
    assert "◐ etcd is waiting for a majority, 1 of 3" in line and "NO QUORUM" not in line
    (trouble,) = find_alerts(ClusterState(etcd=_reading(view)))
    assert (trouble.kind, trouble.severity) == ("etcd-waits", "warning")
    assert (
        format_table(build_node_table(ClusterState(nodes=_reading((_node("pgha1", etcd="waiting"),)))))[1].count(
            "◐ waiting"
        )
        == 1
    )
    three = build_etcd_view((*map(_waiting, ("pgha1", "pgha2", "pgha3")), *rows[3:]), listed(5))
    assert "◐ has a majority but no leader yet" in _etcd(three)


def test_refused_member_is_stopped():
    view = EtcdView((_member("pgha1"), EtcdEndpoint("pgha2", "pgha2:2379", errors="x", refused=True)), 2, 1)
    assert "○ stopped" in _etcd(view) and "no answer" not in _etcd(view)


def test_member_of_another_cluster_is_marked():
    rows = (_member("pgha1"), _member("pgha2", is_leader=True), _member("pgha3", cluster_id="bb", is_leader=True))
    view = build_etcd_view(rows, listed(3))
    assert (view.cluster_id, view.alive, view.has_quorum) == ("aa", 2, True)
    assert "✗ in another cluster: pgha3" in _etcd(view)
    assert _etcd(view).count("● true") == 1 and "✗ other cluster" in _etcd(view)
    assert find_alerts(ClusterState(etcd=_reading(view)))[0].text == "etcd on pgha3 belongs to another cluster"


def test_outdated_leader_does_not_hide_a_lost_quorum():
    gone = (EtcdEndpoint(f"pgha{n}", f"pgha{n}:2379") for n in (3, 4, 5))
    rows = (_member("pgha1", errors="etcdserver: no leader"), _member("pgha2", is_leader=True), *gone)
    view = build_etcd_view(rows, listed(5))
    assert (view.alive, view.leaderless, view.has_quorum) == (2, True, False)
    assert "alive 2, ✗ NO QUORUM, 1 more needed" in _etcd(view)


def test_majority_before_its_first_election_has_no_leader():
    gone = (EtcdEndpoint(f"pgha{n}", f"pgha{n}:2379", refused=True) for n in (4, 5))
    rows = (*(_member(f"pgha{n}", errors="etcdserver: no leader") for n in (1, 2, 3)), *gone)
    view = build_etcd_view(rows, listed(5))
    assert "alive 3, ✗ NO LEADER" in _etcd(view)
    assert find_alerts(ClusterState(etcd=_reading(view)))[0].text == "etcd has no leader: 3 of 5 members alive"


def test_quorum_of_unreachable_members_is_unknown():
    two = (_member("pgha1"), _member("pgha2", is_leader=True))

    def five(*, refused):
        others = (EtcdEndpoint(f"pgha{n}", f"pgha{n}:2379", refused=refused) for n in (3, 4, 5))
        return build_etcd_view((*two, *others), listed(5))

    view = five(refused=False)
    assert (view.unsure, view.has_quorum) == (True, False)
    assert "? quorum unknown" in _etcd(view) and "NO QUORUM" not in _etcd(view)
    assert [(one.kind, one.severity) for one in find_alerts(ClusterState(etcd=_reading(view)))] == [
        ("etcd-unheard", "warning")
    ]
    assert ("quorum", "") not in etcd_facts(view, [row.node for row in view.endpoints])
    # Refused, they do not run.
    gone = five(refused=True)
    assert not gone.unsure and "✗ NO QUORUM" in _etcd(gone)
    assert find_alerts(ClusterState(etcd=_reading(gone)))[0].kind == "quorum"


def test_columns_are_aligned_and_empty_ones_hidden():
    rows = tuple(_node(f"a-much-longer-prefix{n}", container="paused" if n == 2 else "running") for n in (1, 2, 10))
    lines = format_table(build_node_table(ClusterState(nodes=_reading(rows))))
    starts = {line.index("192.168.50.10") for line in lines[1:]}
    assert starts == {lines[0].index("Address")}
    assert "Note" not in _patroni(LEADER, REPLICA)


@pytest.mark.parametrize("role", ["Sync Standby", "Quorum Standby"])
def test_synchronous_standby_is_marked(role):
    assert f"◆ {role}" in _patroni(LEADER, replace(REPLICA, role=role))


def test_initializing_cluster_is_no_failure():
    begins = replace(LEADER, state="initializing new cluster", writes=None)
    view = _reading(PatroniView("s", "", None, (begins,)))
    shown = "\n".join(format_table(build_patroni_table(ClusterState(patroni=view))))
    line = "".join(
        map(format_cell, build_headline("pgha", ClusterState(nodes=_reading((_node("pgha1"),)), patroni=view)))
    )
    assert "s (initializing)" in shown and line.endswith("◐ cluster is initializing")
    assert "✗" not in shown + line and "leader key" not in shown
    assert find_alerts(ClusterState(patroni=view)) == ()


def test_top_line_names_the_second_cluster_first():
    seen = moment("second-cluster")
    assert "leader pgha1" in seen.headline()
    assert "★ shop: leader pgha4, 1 streaming" in "".join(map(format_cell, fit_line(build_headline("pgha", seen), 90)))


def test_top_line_does_not_deny_the_writes_that_it_reports():
    seen = moment("two-writers")
    rows = tuple(
        replace(row, refusal="pg_hba.conf rejects the clients") if row.writes else row for row in seen.nodes.value
    )
    headline = replace(seen, nodes=replace(seen.nodes, value=rows)).headline()
    assert "2 SERVERS ACCEPT WRITES" in headline and "new clients cannot write to pgha2 and pgha3" in headline
    assert "refuses writes" not in headline


def test_second_cluster_is_shown_as_such_and_is_no_problem():
    seen = moment("second-cluster")
    assert assess_cluster(seen).alerts == []
    assert seen.row("pgha1").endswith("● member ★ leader ● read-write")
    assert seen.row("pgha4").endswith("● member ★ shop leader ● read-write")
    assert seen.row("pgha5").endswith("● member ● shop replica ● read-only")
    pane = format_table(build_patroni_table(seen))
    assert [line.split()[0] for line in pane] == [
        "pgha_patroni_cluster",
        "Member",
        "pgha1",
        "pgha2",
        "pgha3",
        "shop,",
        "pgha4",
        "pgha5",
    ]
    assert "★ Leader" in pane[6] and "● streaming" in pane[7]


def _alerts(**readings):
    return [
        alert.text for alert in find_alerts(ClusterState(**{name: _reading(one) for name, one in readings.items()}))
    ]


STOPPED = {"etcd": "stopped", "patroni": "stopped", "postgres": "stopped"}
VIEW = PatroniView(
    "s",
    "7",
    "pgha1",
    (
        PatroniMember("pgha1", "pgha1", "Leader", "running", 1, writes=True),
        PatroniMember("pgha2", "pgha2", "Replica", "streaming", 1, writes=False),
        PatroniMember("pgha3", "pgha3", "Replica", "streaming", 1, writes=False),
    ),
)
SERVERS = (_node("pgha1", writes=True), _node("pgha2", writes=False), _node("pgha3", writes=False))


def test_cluster_that_was_not_started_again_has_one_alert():
    rows = tuple(_node(f"pgha{n}", member=True, managed=n < 4, **STOPPED) for n in range(1, 6))
    assert _alerts(nodes=rows) == ["etcd and Patroni are not running"]
    headline = "".join(map(format_cell, build_headline("pgha", ClusterState(nodes=_reading(rows)))))
    assert headline == (
        "lab pgha · ✗ no server accepts writes · ! 5 of 5 nodes up, 3 without Patroni · ✗ etcd is not running"
    )
    assert _alerts(nodes=tuple(replace(row, managed=False) for row in rows)) == ["etcd is not running"]
    assert _alerts(nodes=tuple(replace(row, managed=False, member=False) for row in rows)) == [], "it never ran"


def test_stopped_patroni_is_the_reason_for_a_missing_leader():
    rows = tuple(_node(f"pgha{n}", patroni="stopped", postgres="stopped", managed=True) for n in (1, 2, 3))
    assert _alerts(nodes=rows, patroni=replace(VIEW, leader=None, members=())) == [
        "the cluster has no leader; Patroni is not running on pgha1, pgha2 and pgha3"
    ]


def test_stopped_patroni_on_a_replica_names_the_node():
    silent = replace(VIEW, members=(*VIEW.members[:2], replace(VIEW.members[2], answers=False)))
    rows = (*SERVERS[:2], replace(SERVERS[2], patroni="stopped"))
    assert _alerts(nodes=rows, patroni=silent) == ["Patroni is not running on pgha3"]
    # Its key in etcd has expired.
    expired = replace(VIEW, members=VIEW.members[:2])
    assert _alerts(nodes=(*rows[:2], replace(rows[2], managed=True)), patroni=expired) == [
        "Patroni is not running on pgha3"
    ]


def test_stopped_node_explains_its_missing_services():
    rows = (*SERVERS[:2], _node("pgha3", container="exited", ssh="down", **dict.fromkeys(STOPPED, "unknown")))
    etcd = build_etcd_view([_member("pgha1", is_leader=True), _member("pgha2"), _silent("pgha3")], listed(3))
    patroni = replace(VIEW, members=(*VIEW.members[:2], replace(VIEW.members[2], answers=False)))
    assert _alerts(nodes=rows, etcd=etcd, patroni=patroni) == ["pgha3 is down (exited)"]
    lost = build_etcd_view(
        [_member("pgha1", errors="etcdserver: no leader"), *map(_silent, ("pgha2", "pgha3"))], listed(3)
    )
    down = tuple(replace(rows[2], name=name) for name in ("pgha2", "pgha3"))
    assert _alerts(nodes=(rows[0], *down), etcd=lost, patroni=patroni) == [
        "etcd has no quorum: 1 of 3 members alive, 2 needed; pgha2 and pgha3 are down (exited)"
    ]


def test_firewall_rule_explains_replicas_that_do_not_stream():
    cut = tuple(replace(member, state="running") for member in VIEW.members)
    assert _alerts(nodes=SERVERS, patroni=replace(VIEW, members=cut)) == [
        "pgha2 is running but not streaming",
        "pgha3 is running but not streaming",
    ]
    rule = "OUTPUT -p tcp --sport 5432 -j DROP"
    assert _alerts(nodes=(replace(SERVERS[0], firewall=rule), *SERVERS[1:]), patroni=replace(VIEW, members=cut)) == [
        f"a firewall rule on pgha1 blocks packets: {rule}"
    ]


def test_server_of_the_cluster_with_another_scope_is_reported():
    own = replace(VIEW, members=VIEW.members[:2])
    other = OtherCluster("shop", "8", (PatroniMember("x", "pgha3", "Leader", "running", 1, writes=True),))
    rows = (*SERVERS[:2], _node("pgha3", writes=True, system_id="8"))
    rows = (replace(rows[0], system_id="7"), *rows[1:])
    assert _alerts(nodes=rows, patroni=replace(own, others=(other,))) == [
        "Patroni on pgha3 belongs to another cluster, shop"
    ]


def test_narrow_pane_shows_every_service():
    pane = format_table(build_node_table(moment("second-cluster"), 36))
    assert pane[0].split() == ["Node", "etcd", "Patroni", "PostgreSQL"]
    assert " ".join(pane[1].split()) == "pgha1 ● ★ leader read-write"
    assert " ".join(pane[4].split()) == "pgha4 ● ★ shop read-write"
    assert max(map(len, pane)) <= 36
    assert " ★ shop  " in format_table(build_node_table(moment("second-cluster"), 45))[4]


def test_missing_etcd_member_is_named():
    rows = [_member("pgha1", is_leader=True, cluster_id="a"), _member("pgha2", cluster_id="a"), _silent("pgha3")]
    assert _alerts(etcd=build_etcd_view(rows, listed(3))) == ["etcd on pgha3 does not answer: 2 of 3 members alive"]
    stopped = [*rows[:2], replace(rows[2], refused=True)]
    assert _alerts(etcd=build_etcd_view(stopped, listed(3))) == ["etcd is not running on pgha3: 2 of 3 members alive"]
    foreign = [*rows[:2], _member("pgha3", cluster_id="b")]
    assert _alerts(etcd=build_etcd_view(foreign, listed(3))) == ["etcd on pgha3 belongs to another cluster"]


def test_primary_with_a_read_only_default_is_not_said_to_accept_writes():
    old = replace(SERVERS[0], writes=True, patroni="stopped", read_only_default=True)
    rows = (old, replace(SERVERS[1], writes=True), SERVERS[2])
    cluster = ClusterState(nodes=_reading(rows))
    warning = "! 2 primaries, pgha1 is read-only by default"
    assert "".join(map(format_cell, build_headline("", cluster))).startswith(warning)
    above, _, first, second, _ = format_table(build_node_table(cluster))
    assert above == warning and first.endswith("! read-only") and second.endswith("● read-write")
    assert _alerts(nodes=rows)[0] == (
        "pgha1 and pgha2 are primaries; pgha1 is read-only by default; Patroni is not running on pgha1"
    )


def test_nodes_that_were_not_reached_yet_are_not_counted_as_down():
    cluster = ClusterState(nodes=_reading(tuple(replace(row, ssh="connecting") for row in SERVERS)))
    assert "".join(map(format_cell, build_headline("", cluster))) == "◐ connecting to the nodes"
