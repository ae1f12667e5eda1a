"""Before pghalab replaces the user's data, files or progress, it saves them for `pghalab restore --undo`."""

import json
from contextlib import closing
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.image.node_programs.paths import ETCD_YAML
from pghalab.lab.types import LabError
from pghalab.session.undo import MAX_POINTS, UndoHistory
from tests.support.session.lab_user import LabUser
from tests.support.session.model_course import ROWS

ADVICE = "pghalab restore --undo\n"
NO_SPACE = LabError("The disk is full.")


@pytest.fixture
def user():
    with closing(LabUser()) as user:
        yield user


@pytest.fixture
def working(user):
    """A user who has built the cluster, saved the snapshot `clean`, and then written rows."""
    run(user, "run --lesson config")
    run(user, "snapshot clean")
    write_rows(user, "mine")
    user.lab.acted.clear()
    return user


def run(user, command):
    outcome = user.run_command(command.split())
    assert outcome.has_succeeded, outcome.output
    return outcome.output


def write_rows(user, text):
    user.lab.data.nodes["pgha1"].files[ROWS] = text


def read_rows(user):
    return user.lab.data.nodes["pgha1"].files.get(ROWS)


def list_points(user):
    return UndoHistory(user.folder).read()


@pytest.mark.parametrize("command", ["restore clean", "reset --yes config", "goto --start-over config"])
def test_operation_ends_with_its_undo(working, command):
    done = working.read_progress().done()
    assert run(working, command).endswith(ADVICE) and read_rows(working) is None
    assert "Brought back the lab before “" in run(working, "restore --undo")
    assert read_rows(working) == "mine" and working.read_progress().done() == done


def test_second_undo_is_a_redo(working):
    run(working, "restore clean")
    write_rows(working, "later")
    for expected in ("mine", "later", "mine"):
        run(working, "restore --undo")
        assert read_rows(working) == expected


def test_goto_saves_the_file_that_its_step_overwrites(user):
    run(user, "run --lesson deploy")
    files = user.lab.data.nodes["pgha1"].files
    files[ETCD_YAML] = "by hand"
    assert run(user, "goto start").endswith(ADVICE) and files[ETCD_YAML] == "solution"
    run(user, "restore --undo")
    assert user.lab.data.nodes["pgha1"].files[ETCD_YAML] == "by hand"


def test_solution_saves_the_learners_attempt(user):
    run(user, "run --lesson deploy")
    user.lab.data.nodes["pgha1"].files[ETCD_YAML] = "by hand"

    def run_solution(session):
        session.task_runner.run_step("write")

    user.use_console("write", run_solution)
    assert [point.title for point in list_points(user)] == ["Solution of Do write"]
    run(user, "restore --undo")
    assert user.lab.data.nodes["pgha1"].files[ETCD_YAML] == "by hand"


def test_last_five_are_kept_and_the_users_snapshots(working):
    for number in range(MAX_POINTS + 2):
        write_rows(working, str(number))
        run(working, "restore clean")
    points = list_points(working)
    assert set(working.lab.data.snapshots) == {"clean", *(point.name for point in points)} and len(points) == 5
    assert len(list((working.folder / "undo").iterdir())) == 1 + 5
    run(working, f"restore {points[-1].name}")
    assert read_rows(working) == "2"


def test_plain_restore_never_picks_an_undo(working):
    for _ in range(2):
        run(working, "restore")
        assert read_rows(working) is None


def test_nothing_to_undo(working):
    outcome = working.run_command(["restore", "--undo"])
    assert not outcome.has_succeeded and "There is nothing to undo" in outcome.output and not working.lab.acted


@pytest.mark.parametrize("command", ["restore clean", "restore --undo"])
@pytest.mark.parametrize("kill", range(1, 7))
def test_repeating_an_interrupted_restore_keeps_the_first_undo(working, command, kill):
    run(working, "restore clean")
    write_rows(working, "later")
    assert working.run_command(command.split(), kill).is_killed
    run(working, command)
    assert read_rows(working) == ("mine" if "--undo" in command else None)
    run(working, "restore --undo")
    assert read_rows(working) == "later"


def test_new_lab_and_ready_lab_save_nothing(user):
    assert ADVICE not in run(user, "goto outage") + run(user, "goto outage")
    assert not list_points(user) and not user.lab.data.snapshots


def test_scratch_lab_saves_nothing(working):
    working.lab.settings = replace(working.lab.settings, purpose="drill")
    assert ADVICE not in run(working, "restore clean") and not list_points(working)


def test_reset_of_the_progress_needs_no_engine(working, monkeypatch):
    done = working.read_progress().done()
    for method in ("containers", "snapshots", "snapshot", "data_purposes", "is_restoring"):
        monkeypatch.setattr(working.lab, method, AsyncMock(side_effect=LabError("No engine answers.")))
    assert run(working, "reset --all").endswith(ADVICE) and not working.read_progress().done()
    assert "Brought back the progress before “Reset progress”" in run(working, "restore --undo")
    assert working.read_progress().done() == done and read_rows(working) == "mine"


def test_resets_of_the_progress_cost_no_saved_lab(working):
    run(working, "restore clean")
    (saved,) = list_points(working)
    for _ in range(MAX_POINTS + 1):
        run(working, "reset --all")
        run(working, "restore --undo")
    run(working, f"restore {saved.name}")
    assert read_rows(working) == "mine"


def test_failed_save_stops_a_script_until_it_adds_no_undo(working, monkeypatch):
    monkeypatch.setattr(working.lab, "snapshot", AsyncMock(side_effect=NO_SPACE))
    for command in ("restore clean", "reset --yes config", "goto --start-over config"):
        outcome = working.run_command(command.split())
        assert not outcome.has_succeeded and "The disk is full" in outcome.output and "--no-undo" in outcome.output
        assert read_rows(working) == "mine" and "start" in working.read_progress().done()
    assert ADVICE not in run(working, "restore clean --no-undo") and read_rows(working) is None


@pytest.mark.parametrize(("answer", "rows"), [("y\n", None), ("\n", "mine")])
def test_failed_save_asks_on_a_terminal(working, monkeypatch, type_answer, answer, rows):
    monkeypatch.setattr(working.lab, "snapshot", AsyncMock(side_effect=NO_SPACE))
    type_answer(answer)
    output = working.run_command(["restore", "clean"]).output
    assert "Continue without an undo? [y/N]" in output and ADVICE not in output and read_rows(working) == rows


def test_deleted_snapshot_is_named_and_changes_nothing(working):
    run(working, "restore clean")
    run(working, f"snapshot --remove {list_points(working)[0].name}")
    working.lab.acted.clear()
    outcome = working.run_command(["restore", "--undo"])
    assert not outcome.has_succeeded and "its snapshot was deleted" in outcome.output and not working.lab.acted


def test_damaged_index_leaves_the_snapshots_restorable(working):
    run(working, "restore clean")
    (point,) = list_points(working)
    (working.folder / "undo/index.json").write_text("{")
    run(working, f"restore {point.name}")
    assert read_rows(working) == "mine"


def test_index_of_a_newer_release_is_left_alone(working):
    run(working, "restore clean")
    index = working.folder / "undo/index.json"
    newer = json.dumps({"version": 99, "points": []})
    index.write_text(newer)
    write_rows(working, "later")
    assert not working.run_command(["restore", "clean"]).has_succeeded
    assert index.read_text() == newer and read_rows(working) == "later"
