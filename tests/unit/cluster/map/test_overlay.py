"""The map with a selection, and with the failures that the user has caused."""

import re

import pytest

from pghalab.cluster.map.drawing import lay_out_map
from pghalab.cluster.map.overlay import Overlay
from pghalab.cluster.models import ClusterState
from tests.support.cluster import views
from tests.support.cluster.map_states import NAMES, load_state
from tests.support.cluster.map_text import to_text

SIZES = [(58, 10), (76, 13), (110, 16)]


@pytest.mark.parametrize("size", SIZES)
def test_every_state_has_the_same_height(size):
    for cluster in (ClusterState(), *map(load_state, NAMES)):
        assert len(lay_out_map(cluster, *size, Overlay("pgha1", {"pgha2": "frozen"})).lines) == size[1]


@pytest.mark.parametrize("name", NAMES)
def test_labels_hide_no_arrow_and_no_word(name):
    def list_facts(overlay):
        return re.findall(r"[\w▲▼△✗★●]+", to_text(lay_out_map(load_state(name), *SIZES[0], overlay).lines))

    assert list_facts(Overlay("pgha1", dict.fromkeys(views.NAMES, "#" * 20))) == list_facts(Overlay())


@pytest.mark.parametrize("node", views.NAMES)
def test_only_the_selected_node_is_heavy_and_has_its_label(node):
    layout = lay_out_map(load_state("healthy"), *SIZES[1], Overlay(node, {node: "no etcd link"}))
    rows = list(enumerate(to_text(layout.lines).splitlines()))
    for text in ("┃", "no etcd link"):
        assert {layout.find_node(match.start(), y) for y, row in rows for match in re.finditer(text, row)} == {node}
