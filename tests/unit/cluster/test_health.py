"""The five answers, and what the top line and the alerts make of them."""

from dataclasses import fields, replace

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import assess_cluster, judge_health
from pghalab.cluster.map.legend import draw_etcd
from pghalab.cluster.map.machines import list_machine_rows
from pghalab.cluster.models import Connectivity, FailoverObstacle, OtherCluster, Reading, Receiver, build_etcd_view
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.story.situation import explain_situation
from pghalab.cluster.tables import format_cell
from tests.support.cluster import views
from tests.support.cluster.recorded_states import Moment, listed

HEALTHY = Moment(views.nodes()[1], views.etcd()[1], views.patroni()[1])
REPLICAS = "pgha2 pgha3"


def with_nodes(names, cluster=HEALTHY, **changes):
    rows = tuple(replace(row, **changes) if row.name in names else row for row in cluster.nodes.value)
    return replace(cluster, nodes=replace(cluster.nodes, value=rows))


def with_view(cluster=HEALTHY, **changes):
    return replace(cluster, patroni=replace(cluster.patroni, value=replace(cluster.patroni.value, **changes)))


def with_members(names, cluster=HEALTHY, **changes):
    members = cluster.patroni.value.members
    return with_view(cluster, members=tuple(replace(one, **changes) if one.name in names else one for one in members))


def with_etcd(view):
    return replace(HEALTHY, etcd=replace(HEALTHY.etcd, value=view))


def list_questions(cluster, answer):
    assessment = assess_cluster(cluster)
    return " ".join(field.name for field in fields(assessment) if getattr(assessment, field.name).answer == answer)


CHAIN = with_nodes("pgha3", source="pgha2")
STANDBY = with_view(
    with_members("pgha1", with_nodes("pgha1", writes=False), role="Standby Leader"), standby_source="db"
)
SURVIVOR = build_etcd_view([HEALTHY.etcd.value.endpoints[0], *views.etcd(alive=1)[1].value.endpoints[1:]], listed(1))
FORCED = with_etcd(replace(SURVIVOR, configured=views.NAMES))
ALONE = Moment(views.nodes(patroni=1)[1], HEALTHY.etcd, views.patroni(streaming=0)[1])


@pytest.mark.parametrize(
    "cluster",
    [
        HEALTHY,
        CHAIN,
        with_nodes("pgha2", has_pre_promote=True),
        with_nodes("pgha2", with_nodes("pgha1", receivers=(Receiver("pgha2"),)), source="alias"),
        with_nodes("pgha1", STANDBY, source="db"),
        with_members("pgha2", with_nodes("pgha2", replay_hold="the replay is paused"), nofailover=True),
        with_members("pgha3", failover_obstacle=FailoverObstacle.NOT_SYNCHRONOUS),
        with_etcd(replace(SURVIVOR, configured=("pgha1",))),
        replace(ALONE, data_nodes=1),
    ],
)
def test_working_cluster_has_five_yeses_and_no_alert(cluster):
    assert list_questions(cluster, "yes") == "writes replicas failover etcd nodes"
    assert (judge_health(cluster), cluster.troubles()) == ("healthy", [])


@pytest.mark.parametrize(
    ("cluster", "questions", "alert", "top_line"),
    [
        (with_nodes("pgha2", CHAIN, source="pgha3"), "replicas failover", "copy from each other", "0 streaming"),
        (with_nodes("pgha2", CHAIN, stalled=True), "replicas failover", "nothing arrives", "pgha2 and pgha3 are not"),
        (with_nodes("pgha2", source=""), "replicas", "it has no source", "pgha2 is not receiving WAL"),
        (STANDBY, "writes", "pgha1 receives nothing from db", "pgha1 receives nothing from db"),
        (with_nodes("pgha1", client_access=Connectivity("limited", "why")), "writes", "why", "cannot use pgha1"),
        (with_nodes("pgha3", client_access=Connectivity("closed", "why")), "failover", "why", "cannot use pgha3"),
        (
            with_nodes(REPLICAS, api_access=Connectivity("closed", "why")),
            "failover",
            "why",
            "REST API of pgha2 and pgha3",
        ),
        (with_members(REPLICAS, nofailover=True), "failover", "tag nofailover", "no replica may take over"),
        (
            with_members(REPLICAS, failover_obstacle=FailoverObstacle.LAGGING),
            "failover",
            "pgha2 lags",
            "no replica can take over",
        ),
        (
            with_nodes("pgha3", replication_access=Connectivity("closed", "why")),
            "failover",
            "why",
            "failover is at risk",
        ),
        (
            with_nodes(REPLICAS, patroni_logins=Connectivity("closed", "why")),
            "failover",
            "pgha2 and pgha3",
            "is at risk",
        ),
        (with_nodes("pgha4", etcd_access=Connectivity("closed", "why")), "etcd", "why", "etcd on pgha4 unreachable"),
        (with_view(paused=True), "failover", "no automatic failover", "maintenance mode"),
        (ALONE, "failover", "has no replica", "0 streaming"),
        (FORCED, "etcd", "no member on pgha2, pgha3, pgha4 and pgha5", "4 removed"),
        (with_nodes("pgha1", archive_problem="why"), "nodes", "why", "pgha1 cannot archive"),
        (with_nodes("pgha3", full=True), "writes", "max_connections", "pgha3 is refusing connections"),
    ],
)
def test_each_no_degrades_the_cluster(cluster, questions, alert, top_line):
    assert (judge_health(cluster), list_questions(cluster, "no")) == ("degraded", questions)
    assert alert in cluster.troubles()[0].text
    assert top_line in cluster.headline()


@pytest.mark.parametrize(
    "cluster",
    [
        with_nodes("pgha1", client_access=None),
        with_nodes("pgha1", client_access=Connectivity("unknown")),
        with_nodes("pgha1", source=None),
        with_nodes("pgha1", writes=None, etcd="no answer", patroni="no answer", postgres="no answer"),
        with_nodes("pgha2", source=None),
        with_nodes(REPLICAS, has_pre_promote=True),
        with_nodes("pgha2", api_access=Connectivity("unknown")),
        with_nodes("pgha1", patroni_logins=Connectivity("unknown")),
        with_nodes("pgha4", etcd_access=Connectivity("unknown")),
        with_nodes("pgha5", ssh="connecting"),
        with_view(STANDBY, standby_source=""),
        with_etcd(replace(HEALTHY.etcd.value, configured=())),
        with_etcd(replace(HEALTHY.etcd.value, configured=("pgha1", "elsewhere"))),
    ],
)
def test_missing_sign_is_neither_health_nor_a_fault(cluster):
    assert judge_health(cluster) == "unknown"
    assert {alert.kind for alert in cluster.troubles()} == {"unseen"}


def test_delay_of_all_replicas_is_a_notice():
    cluster = with_nodes(REPLICAS, replay_hold="recovery_min_apply_delay = 8h")
    (alert,) = cluster.troubles()
    assert (judge_health(cluster), alert.severity) == ("healthy", "notice")
    assert alert.text.endswith("recovery_min_apply_delay = 8h")


def test_rejected_rewind_is_a_notice():
    cluster = with_nodes("pgha1", rewind_logins=Connectivity("closed", "why"))
    (alert,) = cluster.troubles()
    assert (judge_health(cluster), alert.text) == ("healthy", "pg_rewind on pgha1 cannot log in after a failover: why")


def test_first_leader_without_replicas_has_a_calm_top_line():
    assert "!" not in ALONE.headline()


def test_removed_members_of_etcd_are_marked_as_failed():
    assert "● ✗ ✗ ✗ ✗" in "".join(map(format_cell, draw_etcd(FORCED)))


def test_silent_nodes_are_neither_down_nor_empty():
    silent = with_nodes(views.NAMES, ssh="down", etcd="unknown", patroni="unknown", postgres="unknown", writes=None)
    cluster = Moment(silent.nodes, Reading(None, None, 0.0), Reading(None, None, 0.0))
    assert judge_health(cluster) == "unknown"
    assert [alert.text for alert in cluster.troubles()] == ["the state is unknown: the nodes do not answer in time"]
    assert "in the course" not in " ".join(cluster.tables())
    assert judge_health(with_nodes("pgha5", cluster, ssh="up")) == "unknown"


def test_map_has_the_servers_of_the_course():
    cluster = with_nodes("pgha3", replace(HEALTHY, data_nodes=2), patroni="none", postgres="none")
    assert [[machine.name for machine in row] for row in list_machine_rows(cluster)] == [["pgha1", "pgha2"]]


@pytest.mark.parametrize("scope", ["${SCOPE}", "{}", "{"])
def test_scope_of_another_cluster_is_quoted_as_it_is(scope):
    *members, stray = HEALTHY.patroni.value.members
    cluster = with_view(members=tuple(members), others=(OtherCluster(scope, "7", (stray,)),))
    assert cluster.troubles()[0].text == f"Patroni on pgha3 belongs to another cluster, {scope}"


@pytest.mark.parametrize(("managed", "severity"), [(False, "notice"), (None, "warning")])
def test_replicas_that_were_never_built_raise_no_alarm(managed, severity):
    cluster = with_nodes(REPLICAS, ALONE, managed=managed, system_id="")
    failover = assess_cluster(cluster).failover
    assert (failover.answer, [alert.severity for alert in failover.alerts]) == ("no", [severity])
    assert judge_health(cluster) == "degraded"


def test_primary_whose_commits_hang_is_not_a_second_writer():
    cluster = with_nodes("pgha1", with_nodes("pgha2", writes=True), sync_wait="pgha3", patroni="stopped")
    texts = [
        find_alerts(cluster)[0].text,
        explain_situation(cluster).text,
        "".join(map(format_cell, build_headline("", cluster))),
    ]
    assert all("commits on pgha1 hang" in text and "accept writes" not in text.lower() for text in texts)
    assert judge_health(cluster) == "broken"


def test_stopped_etcd_is_named_while_patroni_waits_for_it():
    cluster = with_nodes("pgha1", with_nodes(views.NAMES, etcd="stopped", member=True), patroni="no answer")
    cluster = replace(cluster, etcd=Reading(None, None, 0.0))
    assert [alert.text for alert in assess_cluster(cluster).etcd.alerts] == ["etcd is not running"]
