"""A lab in memory for talks."""

import pytest

from tests.support.fake_lab.backend import Bench
from tests.support.fake_lab.talk import obey_commands


@pytest.fixture
def hall(tmp_path, lab, sources, monkeypatch):
    """A bench whose nodes run the commands of the course in `tests.support.fake_lab.talk`."""
    obey_commands(lab, monkeypatch)
    return Bench(tmp_path / "state", lab, sources)
