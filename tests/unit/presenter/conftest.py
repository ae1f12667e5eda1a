"""A lab in memory for talks."""

import pytest

from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.talk import obey_commands


@pytest.fixture
def talk_harness(tmp_path, lab, sources, monkeypatch):
    """A harness whose nodes run the commands of the course in `tests.support.fake_lab.talk`."""
    obey_commands(lab, monkeypatch)
    return SessionHarness(tmp_path / "state", lab, sources)
