"""Settings and fixtures for all tests."""

import gc
import os
import signal
from functools import cache
from pathlib import Path

import pytest

from pghalab.course.reading import course_folder
from pghalab.course.reading.selection import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.lab.host.environment import prepare_grpc

QUICK = {("tests", name) for name in ("unit", "ui", "ssh", "programs", "pages")}
"""Folders whose tests start no lab."""
MAX_NAME_CHARACTERS = 200
MAX_LABS = 3
"""With more labs at once, two cores are so busy that the leases of Patroni expire."""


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


def pytest_collection_finish():
    """Collect garbage less often. It took a sixth of the processor time of the UI tests."""
    gc.freeze()
    gc.set_threshold(100_000)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish():
    """Collect garbage once. pytest collects five times, and xdist interrupts a process that takes 5 s to exit."""
    gc.collect()
    gc.freeze()


def pytest_xdist_auto_num_workers(config):
    """Return the number of processes: one a core for live tests, two for others.

    With more, labs wait for each other's disk and engine, and exceed their time limits.
    """
    if os.environ.get("PYTEST_XDIST_AUTO_NUM_WORKERS"):
        return None
    cores = os.cpu_count() or 1
    without_live = any(Path(path).parts[-2:] == ("tests", "live") for path in config.getoption("ignore") or ())
    quick = without_live or all(Path(word.split("::")[0]).parts[:2] in QUICK for word in config.args)
    return 2 * cores if quick else min(MAX_LABS, max(2, cores))


def pytest_make_parametrize_id(val):
    """Shorten the names of tests with long texts, which each process would send around."""
    if not isinstance(val, (str, bytes)) or len(val) <= MAX_NAME_CHARACTERS:
        return None
    return f"{val[:MAX_NAME_CHARACTERS]!r}... {len(val)}"


@pytest.fixture(autouse=True, scope="session")
def _shipped_courses_are_parsed_once():
    """Parse the built-in lessons and nights once in a process. Otherwise each command and console does it again."""
    parse = course_folder._parse_folder
    parse_once = cache(parse)

    def parse_folder(folder, validate):
        if folder in (LESSONS_FOLDER, NIGHTS_FOLDER):
            return parse_once(folder, validate)
        return parse(folder, validate)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(course_folder, "_parse_folder", parse_folder)
        yield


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
def own_state(tmp_path, monkeypatch):
    """Use an own state folder, and ignore the user's terminal settings."""
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("TEXTUAL_ANIMATIONS", "none")
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.delenv("TEXTUAL_THEME", raising=False)
