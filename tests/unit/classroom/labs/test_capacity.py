"""How many labs of a class fit, from the figures of the engine and this machine."""

from dataclasses import replace

import pytest

from pghalab.classroom.labs import capacity
from pghalab.classroom.labs.capacity import GIB, NODE_LIMITS, choose_limits, estimate_capacity, measure_capacity
from pghalab.lab.host import disk_space

MACHINE = {"MemTotal": 64 * GIB, "NCPU": 16}


@pytest.fixture(autouse=True)
def reserve(monkeypatch):
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "3")


@pytest.mark.parametrize(
    ("memory", "disk", "scarcest"),
    [(60 * GIB, 900 * GIB, "memory"), (60 * GIB, 20 * GIB, "disk"), (600 * GIB, 900 * GIB, "memory")],
)
def test_scarcest_resource_limits_the_labs(memory, disk, scarcest):
    found = estimate_capacity(MACHINE, free_memory=memory, free_disk=disk)
    assert found.scarcest.name == scarcest
    assert found.labs == found.scarcest.labs == min(each.labs for each in found.resources)


def test_processors_limit_a_small_machine():
    found = estimate_capacity({**MACHINE, "NCPU": 1}, free_memory=None, free_disk=None)
    assert [each.name for each in found.resources] == ["memory", "processors"]
    assert (found.labs, found.scarcest.name) == (5, "processors")


def test_full_machine_has_room_for_no_lab():
    assert estimate_capacity(MACHINE, free_memory=GIB // 2, free_disk=GIB).labs == 0


def test_figures_are_named():
    found = estimate_capacity(MACHINE, free_memory=9 * GIB, free_disk=18 * GIB)
    assert str(found.resources[-1]) == "disk: 15.0 GiB for 7 labs, each 2 GiB"


def test_only_a_local_engine_is_measured(monkeypatch):
    monkeypatch.setattr(capacity, "read_free_memory", lambda: 9 * GIB)
    monkeypatch.setattr(disk_space, "measure_engine_disk", lambda info: None)
    assert measure_capacity(MACHINE) == estimate_capacity(MACHINE, free_memory=None, free_disk=None)
    monkeypatch.setattr(disk_space, "measure_engine_disk", lambda info: 18 * GIB)
    assert measure_capacity(MACHINE) == estimate_capacity(MACHINE, free_memory=9 * GIB, free_disk=18 * GIB)


def test_engine_without_the_limit_of_processors_is_usable():
    assert choose_limits({"CpuCfsQuota": True}) == choose_limits({}) == NODE_LIMITS
    assert choose_limits({"CpuCfsQuota": False}) == replace(NODE_LIMITS, processors=0.0)
