"""A setting is in effect only with its signs."""

import json
from unittest.mock import AsyncMock

import pytest

from pghalab.cluster import etcd
from pghalab.cluster.patroni import PREFIX
from pghalab.play.settings import Settings, fetch_settings
from tests.support.fake_lab.lab import FakeLab

CONFIG = {"synchronous_mode": True, "failsafe_mode": "on", "ttl": 20}
SIGNS = {
    "config": CONFIG,
    "sync": {"leader": "pgha1", "sync_standby": "pgha2"},
    "failsafe": {"pgha1": "", "pgha2": "", "pgha3": ""},
    "applied": CONFIG,
    "lease": 18,
}


@pytest.mark.parametrize(
    ("change", "pending"),
    [
        ({}, set()),
        ({"applied": {}}, {"synchronous", "failsafe", "ttl"}),
        ({"sync": {"leader": "pgha1"}}, {"synchronous"}),
        ({"failsafe": {"pgha1": ""}}, {"failsafe"}),
        ({"lease": 27}, {"ttl"}),
        ({"lease": None}, {"ttl"}),
    ],
)
async def test_missing_sign_leaves_a_setting_pending(monkeypatch, change, pending):
    signs = SIGNS | change
    lab = FakeLab()
    for name, node in lab.nodes.items():
        node.answers["patroni.dynamic.json"] = json.dumps(signs["applied"] if name == "pgha3" else CONFIG)
    keys = {f"{PREFIX}{key}": json.dumps(signs[key]) for key in ("config", "sync", "failsafe")}
    monkeypatch.setattr(etcd, "get_prefix", AsyncMock(return_value=keys))
    monkeypatch.setattr(etcd, "fetch_lease_ttl", AsyncMock(return_value=signs["lease"]))
    assert await fetch_settings(lab) == (Settings(True, True, 20), pending)
