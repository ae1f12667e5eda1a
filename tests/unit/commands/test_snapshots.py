"""`pghalab snapshot` and `pghalab restore`, without an engine."""

import io
import sys

import pytest

from pghalab import cli
from pghalab.commands import restore, snapshots
from pghalab.lab.local_lab import LocalLab
from tests.support.waiting import until


@pytest.fixture(autouse=True)
def no_engine(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")


@pytest.fixture
def calls(monkeypatch):
    """The commands that reached the lab."""
    recorded = []

    async def save(lab, name, report, *, remove, place):
        recorded.append(("remove" if remove else "save", name))

    async def restore_snapshot(lab, runner, name, report):
        recorded.append(("restore", name))

    monkeypatch.setattr(LocalLab, "snapshot", save)
    monkeypatch.setattr(restore, "restore_snapshot", restore_snapshot)
    return recorded


def test_snapshot_list_lists_and_saves_nothing(calls, monkeypatch, capsys):
    async def read_snapshots(name):
        return []

    monkeypatch.setattr(snapshots, "_read_snapshots", read_snapshots)
    assert cli.main(["--lab", "second", "snapshot", "list"]) == 0
    assert capsys.readouterr().out.startswith("The lab second has no snapshots.")
    assert calls == []


def test_snapshot_named_list_can_be_restored_and_removed(calls):
    assert cli.main(["restore", "list"]) == 0
    assert cli.main(["snapshot", "--remove", "list"]) == 0
    assert calls == [("restore", "list"), ("remove", "list")]


@pytest.mark.parametrize(
    ("command", "function", "text"),
    [
        ("snapshot", "pghalab.lab.local_lab.LocalLab.snapshot", "Saving the snapshot"),
        ("restore", "pghalab.commands.restore.restore_snapshot", "Restoring the snapshot"),
    ],
)
def test_silent_command_shows_its_activity(monkeypatch, command, function, text):
    out = io.StringIO()

    async def wait_for_line(*arguments, **options):
        await until(lambda: f" s: {text}\n" in out.getvalue())

    monkeypatch.setattr(sys, "stdout", out)
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(function, wait_for_line)
    assert cli.main([command, "mine"]) == 0
