"""Fixtures of the unit tests."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from pghalab.course.journal import Journal
from tests.support.cluster.monitored_lab import MonitoredLab
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.sources import FakeSources


@pytest.fixture
def lab() -> FakeLab:
    """A lab of five nodes."""
    return FakeLab()


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    """An empty journal."""
    return Journal(tmp_path / "labs" / "pgha" / "journal")


@pytest.fixture
def sources() -> FakeSources:
    """The answers of the cluster's services."""
    return FakeSources()


@pytest.fixture(autouse=True, scope="session")
def _users_state_is_hidden(tmp_path_factory):
    """Keep the tests without a state folder of their own from the user's settings and log."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PGHALAB_STATE_DIR", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture(autouse=True)
def alone(no_engine: None) -> None:
    """Run every test without an engine."""


@pytest.fixture
def type_answer(monkeypatch):
    """Make standard input a terminal, and return a function that types on it."""
    keyboard, terminal = os.openpty()
    with os.fdopen(terminal) as stdin, os.fdopen(keyboard, "wb", buffering=0) as keys:
        monkeypatch.setattr(sys, "stdin", stdin)
        yield lambda text: keys.write(text.encode())


@pytest.fixture
def monitored(monkeypatch: pytest.MonkeyPatch) -> MonitoredLab:
    """A lab of three nodes with a monitor."""
    return MonitoredLab(monkeypatch)


@pytest.fixture
def harness_with_shells(tmp_path, lab, sources, monkeypatch):
    """A harness whose nodes have shells that run commands."""
    made = SessionHarness(tmp_path / "state", lab, sources)

    def obeys(line):
        if "start etcd" in line:
            lab.nodes["pgha1"].processes["etcd"] = "postgres"
        return "1\n2\n" if "echo" in line else ""

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    for node in lab.nodes.values():
        node.opens = BashTerminal
    return made


@pytest.fixture
def harness(tmp_path, lab, sources):
    """A harness for sessions on the lab in memory."""
    return SessionHarness(tmp_path / "state", lab, sources)
