"""End the process of a test that pytest-timeout could not stop.

pytest-timeout raises an exception, so that the fixtures can still remove their labs. But it does so only once, a task
in the background can swallow it, and the teardown of a failed test has no limit at all. In these cases, this plugin
prints all stacks and exits. xdist then names the test.
"""

import faulthandler
import os
import sys

import pytest

MAX_GRACE_SECONDS = 600
STDERR = pytest.StashKey[int]()
GRACE_SECONDS = pytest.StashKey[float]()


def pytest_configure(config):
    # While a test runs, the original descriptor is captured.
    config.stash[STDERR] = os.dup(sys.__stderr__.fileno())


def pytest_unconfigure(config):
    faulthandler.cancel_dump_traceback_later()
    os.close(config.stash[STDERR])


def pytest_timeout_set_timer(item, settings):
    item.stash[GRACE_SECONDS] = min(settings.timeout, MAX_GRACE_SECONDS)
    exit_after(item, settings.timeout + item.stash[GRACE_SECONDS])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item):
    # pytest cancels the timer when a test fails.
    if GRACE_SECONDS in item.stash:
        exit_after(item, item.stash[GRACE_SECONDS])


def pytest_runtest_logfinish():
    faulthandler.cancel_dump_traceback_later()


def exit_after(item, seconds):
    faulthandler.dump_traceback_later(seconds, exit=True, file=item.config.stash[STDERR])
