"""Fixtures of the tests in a real browser.

Chromium drops its requests whenever this machine gets or loses an address, also those to 127.0.0.1. Every lab and every
build of the image causes that, so `tests/run.py` runs these tests alone.
"""

import pytest


@pytest.fixture(autouse=True)
def alone(no_engine, own_state):
    """Run every test without an engine and with its own state folder."""
