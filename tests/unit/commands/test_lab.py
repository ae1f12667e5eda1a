"""Commands that delete data ask first, unless `--yes` is given or there is no terminal."""

import io
import sys

import pytest

from pghalab import cli
from pghalab.commands import down, rmvolumes


@pytest.fixture
def ran(monkeypatch):
    """The commands that reached the lab."""
    found = []

    def run_on_lab(arguments, action, **options):
        found.append(arguments.command)
        return 0

    for module in (down, rmvolumes):
        monkeypatch.setattr(module, "run_on_lab", run_on_lab)
    return found


@pytest.mark.parametrize("command", [["down", "-f"], ["rmvolumes"]])
@pytest.mark.parametrize(("answer", "deletes"), [("y\n", True), ("\n", False), ("n\n", False), ("\x04", False)])
def test_deletion_on_a_terminal_is_confirmed_although_the_output_is_piped(
    ran, type_answer, capsys, command, answer, deletes
):
    type_answer(answer)
    assert cli.main(command) == (0 if deletes else 1)
    assert bool(ran) == deletes
    assert "of the lab pgha? [y/N]" in capsys.readouterr().err


@pytest.mark.parametrize("command", [["down", "-f", "--yes"], ["rmvolumes", "--yes"], ["down"]])
def test_confirmed_and_harmless_commands_do_not_ask(ran, type_answer, capsys, command):
    type_answer("")
    assert cli.main(command) == 0
    assert ran and capsys.readouterr() == ("", "")


@pytest.mark.parametrize("command", [["down", "-f"], ["rmvolumes"]])
def test_nothing_is_deleted_without_a_terminal_or_yes(ran, monkeypatch, capsys, command):
    monkeypatch.setattr(sys, "stdin", io.StringIO("y\n"))
    assert cli.main(command) == 1
    assert not ran and "--yes" in capsys.readouterr().err
    assert cli.main([*command, "--yes"]) == 0 and ran
