"""Whether a program has loaded its file."""

import pytest

from pghalab.cluster.config_load import parse_load
from tests.support.fake_lab.node import FakeNode

EDITED = "100 61 70 10 20"
"""The program started in second 10 of the epoch, and its file changed in second 20."""
MINUTE = "1970-01-01 00:00:"
RELOAD = " INFO: Reloading PostgreSQL configuration."


@pytest.mark.parametrize(
    ("log", "is_current"),
    [
        pytest.param(["21,000", f"31,000{RELOAD}", "32,010"], True, id="SIGHUP"),
        pytest.param(["30,980", f"31,000{RELOAD}", "41,000"], False, id="edit-config"),
        pytest.param(["11,000", f"15,000{RELOAD}", "41,000"], False, id="SIGHUP before the edit"),
        pytest.param(["41,000"], False, id="restart of PostgreSQL"),
        pytest.param(["21,000"], True, id="no more INFO lines"),
    ],
)
def test_only_sighup_loads_an_edit(log, is_current):
    output = "\n".join([EDITED, "written 30.9 30.9", *(MINUTE + line for line in log)])
    assert parse_load(FakeNode("pgha1"), output).is_current is is_current


def test_sleep_of_the_laptop_loads_nothing():
    node = FakeNode("pgha1")
    assert not parse_load(node, EDITED).is_current
    assert not parse_load(node, "100 62 5000 4999 20").is_current, "the first start is remembered"
    assert not parse_load(FakeNode("pgha1"), "100 62 5000 10 20").is_current, "/proc has its date"
    assert parse_load(node, "6100 62 5000 4999 20").is_current, "another process"


def test_stopped_program_has_loaded_nothing():
    assert parse_load(FakeNode("pgha1"), "written 30.9 30.9\n") is None
