"""The map and its strip, for states of a real cluster."""

import re
from dataclasses import replace

import pytest

from pghalab.cluster.map.drawing import MIN_MAP_COLUMNS, draw_map
from pghalab.cluster.map.strip import draw_strip
from pghalab.cluster.models import ClusterState
from pghalab.cluster.render.headline import build_headline
from pghalab.session.steps.fault_concealment import hide_causes
from tests.support.cluster import views
from tests.support.cluster.map_states import NAMES, load_state
from tests.support.cluster.map_text import to_text
from tests.support.cluster.recorded_states import moment

COLUMN = (45, 16)
PROJECTOR = (98, 20)
"""The room for the map at 120x40, and on a projector."""


def draw(cluster, size=COLUMN):
    return to_text(draw_map(cluster, *size))


def change_nodes(cluster, **changes):
    """Return a state in which some nodes, by name, have other values."""
    rows = tuple(replace(row, **changes.get(row.name, {})) for row in cluster.nodes.value)
    return replace(cluster, nodes=replace(cluster.nodes, value=rows))


@pytest.mark.parametrize("name", NAMES)
def test_picture(name, snapshot):
    cluster = load_state(name)
    assert "\n\n".join([to_text(draw_strip(cluster, 78)), draw(cluster), draw(cluster, PROJECTOR)]) == snapshot


@pytest.mark.parametrize("name", NAMES)
def test_map_fits_every_width_and_shows_no_placeholder(name):
    cluster = load_state(name)
    for width in (MIN_MAP_COLUMNS, 44, 47, 69, 70, 98, 200):
        for text in (draw(cluster, (width, 0)), draw(cluster, (width, 30)), to_text(draw_strip(cluster, width))):
            assert max(map(len, text.splitlines())) <= width and "None" not in text
    assert 2 <= len(draw_strip(cluster, 78)) <= 3


def test_machines_keep_their_places_through_a_failure():
    def find_places(name):
        lines = draw(load_state(name)).splitlines()
        return [(y, match.start()) for y, line in enumerate(lines[:7]) for match in re.finditer(r"[│╎] pgha\d", line)]

    first, *others = map(find_places, ("healthy", "copying", "crash", "split-brain", "cut-off", "frozen", "chain"))
    assert len(first) == 3 and all(places == first for places in others)


def test_arrows_are_connections_and_not_roles():
    healthy = load_state("healthy")
    assert draw(healthy).count("▲") == 2
    unconnected = change_nodes(healthy, **{name: {"source": "", "receivers": ()} for name in views.NAMES[:3]})
    assert "▲" not in draw(unconnected) and draw(unconnected).count("no source") == 2


def test_state_of_an_earlier_release_has_roles_but_no_arrows():
    text = draw(moment("two-writers"))
    assert text.count("READ-WRITE") == 2 and "pgha3    ★" in text and "▲" not in text


def test_star_is_hollow_while_the_key_cannot_be_read():
    text = draw(moment("read-only"))
    assert "☆" in text and "★" not in text and "NO QUORUM" in text and "leader " not in text


def test_chain_that_turns_back_does_not_cross_itself():
    sources = {"pgha1": "", "pgha2": "pgha3", "pgha3": "pgha1"}
    cluster = ClusterState(nodes=views.nodes()[1], patroni=views.patroni()[1])
    lines = draw(change_nodes(cluster, **{name: {"source": source} for name, source in sources.items()})).splitlines()
    assert lines[6:9] == [
        "╰──────┬─────╯ ╰──────▲─────╯ ╰────┬───▲───╯",
        "       │              ╰────────────╯   │",
        "       ╰───────────────────────────────╯",
    ]


def test_stopped_leader_of_another_cluster_keeps_its_database_and_its_cluster():
    cluster = load_state("second-site")
    view = cluster.patroni.value
    (site,) = view.others
    billing = replace(site, scope="billing", members=site.members[:1])
    cluster = replace(cluster, patroni=replace(cluster.patroni, value=replace(view, others=(billing,))))
    stopped = {"patroni": "stopped", "postgres": "stopped", "writes": None, "source": None, "managed": False}
    text = draw(change_nodes(cluster, pgha5={**stopped, "other_scope": "billing"}))
    assert "✗ stopped" in text and text.count("╰ billing ") == 2
    assert text.splitlines()[-2:] == ["key  pgha_patroni_cluster: ★ pgha2", "     billing: no leader"]


def test_machine_whose_etcd_was_stopped_is_not_called_empty():
    founding = load_state("no-majority")
    assert draw(founding, PROJECTOR).count("empty") == 3
    founded = replace(founding, etcd=load_state("healthy").etcd)
    assert draw(founded, PROJECTOR).count("etcd is stopped") == 3


def test_long_names_keep_their_numbers():
    cluster = load_state("no-majority")
    long = change_nodes(cluster, **{name: {"name": f"a-lab-with-a-long-name{name[-1]}"} for name in views.NAMES})
    for text in (draw(long), to_text(draw_strip(long, 78))):
        assert re.findall(r"a-lab\S*…(\d)", text) == list("12345")


def test_top_line_warns_of_a_stall():
    assert "! pgha2 and pgha3 are not receiving WAL" in to_text([build_headline("", load_state("cut-off"))])


def test_hidden_fault_is_not_named():
    cluster = load_state("cut-off")
    assert "firewall" in draw(cluster)
    assert "firewall" not in draw(hide_causes(cluster)) and "stalled" in draw(hide_causes(cluster))


def test_maintenance_mode_and_lag_are_shown():
    cluster = load_state("healthy")
    view = cluster.patroni.value
    members = tuple(replace(member, replay_lag=16_000_000) for member in view.members)
    text = draw(replace(cluster, patroni=replace(cluster.patroni, value=replace(view, paused=True, members=members))))
    assert text.count("lag 16 MB") == 2 and "maintenance mode" in text


def test_nothing_is_drawn_before_the_first_reading():
    assert draw(ClusterState()) == to_text(draw_strip(ClusterState(), 78)) == "reading…"


def test_only_a_known_server_hangs():
    silent = {"postgres": "no answer", "patroni": "stopped", "writes": None}
    assert "hangs" in draw(change_nodes(load_state("healthy"), pgha1=silent))
    text = draw(change_nodes(load_state("no-majority"), pgha1=silent))
    assert "no answer" in text and "hangs" not in text and "no Patroni" not in text


@pytest.mark.parametrize("name", ["crash", "split-brain"])
def test_headline_does_not_call_the_nodes_fine_while_one_lacks_patroni(name):
    (cell,) = (cell for cell in build_headline("", load_state(name)) if "nodes up" in cell.text)
    assert (cell.text, cell.tone) == ("5 of 5 nodes up, 1 without Patroni", "warn")


@pytest.mark.parametrize("name", ["no-majority", "copying", "healthy"])
def test_headline_does_not_miss_patroni_where_it_has_never_run(name):
    assert "● 5 of 5 nodes up ·" in to_text([build_headline("", load_state(name))])


def test_working_server_outside_the_cluster_is_running():
    cluster = change_nodes(load_state("healthy"), pgha4={"postgres": "running"})
    assert "running" in draw(cluster, PROJECTOR)
