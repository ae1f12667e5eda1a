"""Fixtures of the tests in a real browser.

Chromium drops its requests whenever this machine gets or loses an address, also those to 127.0.0.1. Every lab and every
build of the image causes that, so `tests/run.py` runs these tests alone.
"""

import pytest

from pghalab.presenter.audience.address import open_socket
from pghalab.presenter.audience.page_state import AudiencePageState, Ballot
from pghalab.presenter.audience.server import PageServer


@pytest.fixture(autouse=True)
def alone(no_engine, own_state):
    """Run every test without an engine and with its own state folder."""


@pytest.fixture
async def served():
    """The page's content, its ballot and its address."""
    content = AudiencePageState()
    ballot = Ballot()
    page_server = PageServer(content, ballot, "abcd2345")
    listening = open_socket("127.0.0.1", 0)
    await page_server.start(listening)
    yield content, ballot, f"http://127.0.0.1:{listening.getsockname()[1]}/abcd2345/"
    await page_server.stop()
