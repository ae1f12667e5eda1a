from dataclasses import replace

import pytest

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.diagnostics import MISTAKES
from pghalab.course.diagnostics.base import Detection, Failure, MistakeType, Symptom
from pghalab.course.diagnostics.causes import find_possible_causes, find_unexplained, select_causes


async def no_symptoms(_):
    return []


PORT = MistakeType(Failure.PATRONI, no_symptoms, "", "", explains=("server",))
SERVER = MistakeType(Failure.PATRONI, no_symptoms, "", "", explains=("outage",))
OUTAGE = MistakeType(Failure.PATRONI, no_symptoms, "", "", severity="critical")
TYPES = {"port": PORT, "server": SERVER, "outage": OUTAGE}


def detect(name, *nodes):
    return Detection(name, TYPES[name], Symptom(nodes), TYPES[name].severity)


def select(*detections):
    return [(one.name, one.nodes, one.severity) for one in select_causes(detections)]


def test_effects_are_left_out_and_pass_on_their_severity():
    found = detect("outage"), detect("server", "pgha2"), detect("port", "pgha2")
    assert select(*found) == [("port", ("pgha2",), "critical")]
    assert select(*found[1:]) == [("port", ("pgha2",), "warning")]


def test_a_cause_explains_its_own_nodes_only():
    assert select(detect("server", "pgha2", "pgha3"), detect("port", "pgha3")) == [
        ("server", ("pgha2",), "warning"),
        ("port", ("pgha3",), "warning"),
    ]
    both = detect("port", "pgha2"), detect("port", "pgha3")
    assert find_unexplained("server", ("pgha2", "pgha3"), both) is None
    assert find_unexplained("server", ("pgha2",), [detect("port")]) is None, "a problem of the whole cluster"


def test_a_symptom_can_have_fewer_effects():
    port = detect("port", "pgha2")
    port = replace(port, symptom=replace(port.symptom, explains=()))
    assert len(select(detect("server", "pgha2"), port)) == 2


def test_possible_causes_are_found_through_other_mistakes():
    assert find_possible_causes({"outage"}, TYPES) == {"port", "server"}
    assert find_possible_causes({"port"}, TYPES) == set()


@pytest.mark.parametrize("name", MISTAKES)
def test_no_mistake_explains_itself(name):
    """Two mistakes that explain each other would both be left out."""
    effects = set(MISTAKES[name].explains)
    checked = set()
    while effects - checked:
        effect = min(effects - checked)
        checked.add(effect)
        if effect in MISTAKES:
            effects.update(MISTAKES[effect].explains)
    assert name not in effects


@pytest.mark.parametrize("name", MISTAKES)
def test_each_effect_is_a_kind_of_alert_or_a_mistake(name):
    effects = MISTAKES[name].explains
    assert [effect for effect in effects if not isinstance(effect, AlertKind) and effect not in MISTAKES] == []
