"""`pghalab snapshot` and `pghalab restore`, without an engine."""

import io
import sys

import pytest

from pghalab import cli
from pghalab.commands import restore, snapshot, snapshots
from tests.support.waiting import until


@pytest.fixture(autouse=True)
def no_engine(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")


@pytest.fixture
def calls(monkeypatch):
    """The options of each command that reached the lab."""
    recorded = []

    async def record(lab, report, **options):
        recorded.append(options)

    monkeypatch.setattr(snapshot, "save_without_console", record)
    monkeypatch.setattr(restore, "restore_without_console", record)
    return recorded


def test_snapshot_list_lists_and_saves_nothing(calls, monkeypatch, capsys):
    async def read_snapshots(name, notify):
        return []

    monkeypatch.setattr(snapshots, "read_snapshots", read_snapshots)
    assert cli.main(["--lab", "second", "snapshot", "list"]) == 0
    assert capsys.readouterr().out.startswith("The lab second has no snapshots.")
    assert calls == []


def test_snapshot_named_list_can_be_restored_and_removed(calls):
    assert cli.main(["restore", "list"]) == 0
    assert cli.main(["snapshot", "--remove", "list"]) == 0
    assert calls == [{"name": "list"}, {"name": "list", "remove": True}]


@pytest.mark.parametrize(
    ("command", "function", "text"),
    [
        ("snapshot", "save_without_console", "Saving the snapshot"),
        ("restore", "restore_without_console", "Restoring the snapshot"),
    ],
)
def test_silent_command_shows_its_activity(monkeypatch, command, function, text):
    out = io.StringIO()

    async def wait_for_line(lab, report, **options):
        await until(lambda: f" s: {text}\n" in out.getvalue())

    monkeypatch.setattr(sys, "stdout", out)
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(f"pghalab.commands.{command}.{function}", wait_for_line)
    assert cli.main([command]) == 0
