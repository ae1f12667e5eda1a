"""`pghalab play`: its lab, its errors and its exit statuses."""

from types import SimpleNamespace

import pytest

from pghalab import cli
from pghalab.commands import console, play, play_launcher
from pghalab.lab.lab_lock import WHAT_IF, LabLock
from pghalab.lab.types import LabError
from pghalab.screens.next_app import OpenPlayground


@pytest.fixture
def app(own_state, monkeypatch):
    """The app as it is after it has closed."""
    closed = SimpleNamespace(error=None, return_code=0)
    for module in (play, play_launcher):
        monkeypatch.setattr(module, "run_play_screen", lambda: closed)
    for module in (play, console):
        monkeypatch.setattr(module, "require_terminal", lambda: None)
    return closed


def test_play_needs_a_terminal(own_state, capsys):
    assert cli.main(["play"]) == 1
    assert "needs a terminal" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("code", "error", "status"), [(0, None, 0), (130, None, 130), (0, LabError("No."), 1), (70, LabError("No."), 70)]
)
def test_exit_status(app, code, error, status):
    app.return_code = code
    app.error = error
    assert cli.main(["play", "--lab", "mine"]) == status


async def test_second_play_names_the_first(own_state, no_engine):
    with LabLock("pgif", doing=WHAT_IF), pytest.raises(LabError, match="is already open"):
        async with play_launcher.open_play_lab():
            pass


async def test_missing_engine_is_reported_and_leaves_no_lock(own_state, no_engine):
    with pytest.raises(LabError) as raised:
        async with play_launcher.open_play_lab():
            pass
    assert raised.value.kind == "no-engine"
    assert LabLock("pgif").holder() is None


def test_console_returns_with_the_error(app, monkeypatch):
    app.error = LabError("etcd does not start.")
    opened = []

    def open_console(lab, *, notice, **options):
        opened.append((lab, notice))
        return SimpleNamespace(run=lambda: None, next_app=OpenPlayground(), return_code=143 if notice else 0)

    monkeypatch.setattr("pghalab.app.PghalabApp", open_console)
    assert cli.main(["--lab", "mine"]) == 143
    assert opened == [("mine", ""), ("mine", "etcd does not start.")]
