"""The advice for missing rights names the topmost folder that bars the way, and its command helps."""

import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from pghalab.course.progress.progress import Progress
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import LabError

IS_ROOT = os.geteuid() == 0
USER = 65534 if IS_ROOT else os.geteuid()
"""A user whom missing rights stop."""


@pytest.fixture
def state(monkeypatch):
    """A state folder that other users can reach, unlike `tmp_path`."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        monkeypatch.setenv("PGHALAB_STATE_DIR", f"{folder}/state")
        yield Path(folder, "state")


@contextlib.contextmanager
def as_user():
    if not IS_ROOT:
        yield
        return
    os.setresuid(USER, USER, 0)
    try:
        yield
    finally:
        os.setresuid(0, 0, 0)


def add_step():
    """Return the completed steps after another one, or the advice."""
    try:
        with as_user():
            progress = Progress.load(state_dir("pgha") / "progress.json")
            progress.mark_done("b")
            progress.save()
            return [*progress.notices, *progress.done()]
    except LabError as error:
        return error.fix


@pytest.mark.skipif(IS_ROOT and not hasattr(os, "setresuid"), reason="root cannot become another user here")
@pytest.mark.parametrize("barred", ["", "labs", "labs/pgha"])
def test_advised_command_opens_the_way(state, barred):
    file = state / "labs/pgha/progress.json"
    file.parent.mkdir(parents=True)
    file.write_text('{"version": 1, "steps": {"a": {"done": true}}}')
    folder = state / barred
    if IS_ROOT:
        subprocess.run(["chown", "-R", str(USER), state], check=True)
        subprocess.run(["chown", "-R", "0", folder], check=True)
    folder.chmod(0o700 if IS_ROOT else 0)
    advice = add_step()
    command = re.search(r"(?:sudo )?(ch(?:own|mod) .*)", advice)
    assert command is not None and command[1].endswith(f" {folder}"), advice
    subprocess.run(command[1].split(), check=True)
    assert add_step() == ["a", "b"]
