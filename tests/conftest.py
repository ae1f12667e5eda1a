"""Settings and fixtures for all tests."""

import gc
import logging
import os
import signal
from pathlib import Path

import pytest

from pghalab.lab.host.environment import prepare_grpc
from pghalab.lab.host.ipc import create_socket_folder
from tests.support.course.shipped import cache_shipped_courses
from tests.support.live.limits import MAX_LABS
from tests.support.paths import ROOT

LIVE = ROOT / "tests" / "live"
MAX_NAME_CHARACTERS = 200

# Without this, a failed assertion in these helpers would not show its values.
pytest.register_assert_rewrite(
    "tests.support.cluster.failover_report",
    "tests.support.course.asciicast",
    "tests.support.course.checks",
    "tests.support.live.container_shell",
    "tests.support.live.shells",
    "tests.support.session",
)


def pytest_configure():
    """Undo settings that tests would inherit from the program that started pytest, and set what gRPC needs."""
    # A shell lets its background processes ignore SIGINT.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # With this variable, programs that a test starts would look for the configuration of `make mutants`.
    if os.environ.get("MUTANT_UNDER_TEST") == "stats":
        del os.environ["MUTANT_UNDER_TEST"]
    prepare_grpc()
    # CI may have a dumb terminal, on which the console refuses to start.
    os.environ["TERM"] = "xterm-256color"


def pytest_sessionstart():
    """Avoid the work that would take most of the processor time."""
    gc.set_threshold(100_000)
    cache_shipped_courses()


def pytest_collection_finish():
    """Exclude the tests and their modules from garbage collection."""
    gc.freeze()


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish():
    """Collect garbage once. pytest collects five times, and xdist interrupts a process that takes 5 s to exit."""
    gc.collect()
    gc.freeze()


def pytest_xdist_auto_num_workers(config):
    """Return the number of processes: one for each core, and without live tests one more, because some tests wait.

    With more, labs wait for each other's disk and engine, and exceed their time limits.
    """
    if os.environ.get("PYTEST_XDIST_AUTO_NUM_WORKERS"):
        return None
    cores = os.cpu_count() or 1
    paths = [Path(word.split("::")[0]).absolute() for word in config.args]
    has_live_tests = any(path.is_relative_to(LIVE) or LIVE.is_relative_to(path) for path in paths)
    return min(MAX_LABS, max(2, cores)) if has_live_tests else cores + 1


def pytest_make_parametrize_id(val):
    """Shorten the names of tests with long texts, which each process would send around."""
    if not isinstance(val, (str, bytes)) or len(val) <= MAX_NAME_CHARACTERS:
        return None
    return f"{val[:MAX_NAME_CHARACTERS]!r}... {len(val)}"


@pytest.fixture(autouse=True)
def _waits_are_not_reported(monkeypatch):
    """Keep the lines of a preparation independent of the machine's speed."""
    monkeypatch.setattr("pghalab.course.running.wait_notice.NOTICE_AFTER_SECONDS", 3600.0)


@pytest.fixture(autouse=True)
def _log_files_are_closed():
    """Close the log files that a test has opened. Otherwise each later record would be written to all of them."""
    root = logging.getLogger()
    level = root.level
    earlier = list(root.handlers)
    yield
    root.setLevel(level)
    for handler in list(root.handlers):
        if isinstance(handler, logging.FileHandler) and handler not in earlier:
            root.removeHandler(handler)
            handler.close()


@pytest.fixture
def no_engine(monkeypatch):
    """Hide the container engine and the labs of this machine."""
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere/docker.sock")


@pytest.fixture
def no_garbage():
    """Collect the garbage of earlier tests, for a test that expects no log record or no warning.

    asyncio reports an unfinished task when it is collected, which can be many tests later.
    """
    gc.collect()


@pytest.fixture
def socket_folder():
    """A folder for Unix sockets. On macOS, their paths are limited to 104 bytes, and `tmp_path` is too long."""
    with create_socket_folder() as folder:
        yield Path(folder)


@pytest.fixture
def own_state(tmp_path, monkeypatch):
    """Use an own state folder, and ignore the user's terminal settings."""
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("TEXTUAL_ANIMATIONS", "none")
    monkeypatch.delenv("TERM_PROGRAM", raising=False)
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.delenv("TEXTUAL_THEME", raising=False)
