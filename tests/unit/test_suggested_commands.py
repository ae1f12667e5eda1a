"""Recommended commands name the lab and can be pasted into any shell."""

from __future__ import annotations

import sys

from pghalab import suggested_commands
from pghalab.course.templating import LabNames
from pghalab.lab.doctor import DoctorFinding
from pghalab.lab.types import LabError


def test_default_lab_is_not_named():
    assert str(LabError("No nodes.", fix="Create them: pghalab up")) == "No nodes.\nCreate them: pghalab up"


def test_advice_names_another_lab():
    with suggested_commands.use_lab("show"):
        error = LabError("No nodes.", fix="Create them: pghalab up -n 3, or `pghalab down`; pghalab did not make it.")
        assert error.fix == (
            "Create them: pghalab --lab show up -n 3, or `pghalab --lab show down`; pghalab did not make it."
        )
        assert LabError("", fix=error.fix).fix == error.fix, "an error that is raised again"
        assert DoctorFinding("image", False, "none", "Build it.", "pghalab build").command == "pghalab --lab show build"
        assert LabNames().adapt_text("`pghalab stop` stops it") == "`pghalab --lab show stop` stops it"
        assert suggested_commands.complete_commands("pghalab --lab other restore x") == "pghalab --lab other restore x"
    assert suggested_commands.complete_commands("pghalab up") == "pghalab up"


def test_advice_names_only_the_lab_and_the_course_that_a_command_uses():
    with suggested_commands.use_lab("show", course="./acme"):
        assert suggested_commands.complete_commands("pghalab goto 8") == "pghalab --lab show --course ./acme goto 8"
        assert suggested_commands.complete_commands("pghalab snapshots") == "pghalab --lab show snapshots"
        assert suggested_commands.complete_commands("pghalab play") == "pghalab play"


def test_program_outside_the_path_is_named_by_its_path(monkeypatch, tmp_path):
    folder = tmp_path / ".venv/bin"
    folder.mkdir(parents=True)
    (folder / "pghalab").touch(mode=0o755)
    monkeypatch.setattr(sys, "executable", str(folder / "python"))
    monkeypatch.setenv("PATH", "/usr/bin")
    assert suggested_commands.find_program() == str(folder / "pghalab")
    monkeypatch.chdir("/")
    assert suggested_commands.find_program() == str(folder / "pghalab")
    monkeypatch.chdir(tmp_path)
    assert suggested_commands.find_program() == ".venv/bin/pghalab"
    with suggested_commands.use_lab("show", suggested_commands.find_program()):
        assert (
            suggested_commands.complete_commands(suggested_commands.complete_commands("pghalab up"))
            == ".venv/bin/pghalab --lab show up"
        )
        assert suggested_commands.add_lab_option("pghalab up") == "pghalab --lab show up", "lessons keep the short name"
    monkeypatch.setenv("PATH", str(folder))
    assert suggested_commands.find_program() == "pghalab"


def test_program_is_found_from_a_deleted_folder(monkeypatch, tmp_path):
    (tmp_path / "pghalab").touch()
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    monkeypatch.setenv("PATH", "/nonexistent")
    (tmp_path / "gone").mkdir()
    monkeypatch.chdir(tmp_path / "gone")
    (tmp_path / "gone").rmdir()
    assert suggested_commands.find_program() == str(tmp_path / "pghalab")
