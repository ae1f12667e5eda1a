"""One plan restarts a lesson: its cleanup step, else a snapshot, else a new cluster."""

from contextlib import closing
from unittest.mock import AsyncMock

import pytest

from pghalab.image.node_programs.paths import ETCD_YAML, SWAP_STATE
from pghalab.lab.types import LabError
from tests.support.session.lab_user import LabUser
from tests.support.session.model_course import ROWS


@pytest.fixture
def user():
    """A user who has built the cluster, and has rows in it."""
    with closing(LabUser()) as user:
        assert user.run_command(["run", "--lesson", "config"]).has_succeeded
        user.lab.data.nodes["pgha1"].files[ROWS] = "mine"
        yield user


def run(user, command):
    outcome = user.run_command(command.split())
    assert outcome.has_succeeded, outcome.output
    return outcome.output


def has_rows(user):
    return ROWS in user.lab.data.nodes["pgha1"].files


def begin_outage(user):
    """Do the lesson's first steps in the console, which saves the lesson's snapshot."""

    def run_step(session):
        session.task_runner.run_step(session.state.shown)

    for step in ("open", "kill"):
        user.use_console(step, run_step)
    assert "kill" in user.read_progress().done() and "before-outage" in user.lab.data.snapshots
    user.lab.acted.clear()


def test_cleanup_step_comes_first(user):
    begin_outage(user)
    assert "The step “Do close” reverts the changes of lesson 3" in run(user, "reset --yes outage")
    assert "restore" not in user.lab.acted and set(user.read_progress().done()) == {"up", "write", "start"}


def test_snapshot_follows_a_cleanup_step_that_fails(user, monkeypatch):
    begin_outage(user)
    monkeypatch.setattr(user.lab.nodes["pgha1"], "obey", lambda command: None)
    assert "That did not work. Instead, pghalab restores the lab as it was at" in run(user, "reset --yes outage")
    assert has_rows(user) and "shop" not in user.lab.data.nodes["pgha1"].programs


def test_new_cluster_follows_a_snapshot_that_fails(user, monkeypatch):
    begin_outage(user)
    monkeypatch.setattr(user.lab, "restore", AsyncMock(side_effect=LabError("The snapshot is damaged.")))
    output = run(user, "goto --start-over outage")
    assert "The snapshot is damaged.\nThat did not work. Instead, pghalab builds a new cluster" in output
    assert not has_rows(user) and "before-outage" in user.lab.data.snapshots


def test_slow_machine_gets_no_new_cluster(user, monkeypatch):
    begin_outage(user)
    monkeypatch.setattr(user.lab, "restore", AsyncMock(side_effect=LabError("No answer in time.", kind="timeout")))
    assert not user.run_command(["goto", "--start-over", "outage"]).has_succeeded and has_rows(user)


def test_plan_says_which_lessons_begin_again(user):
    run(user, "run --lesson outage")
    run(user, "run --lesson tool")
    output = run(user, "reset --yes config")
    assert "builds a new cluster for lesson 2" in output and "Lesson 5 begins again too, and the others stay" in output
    done = set(user.read_progress().done())
    assert done.isdisjoint({"write", "start", "install"}) and done >= {"up", "kill", "close"}


@pytest.mark.parametrize(("answer", "is_restarted"), [("y\n", True), ("\n", False), ("no\n", False)])
def test_reset_asks_first(user, type_answer, answer, is_restarted):
    type_answer(answer)
    outcome = user.run_command(["reset", "config"])
    assert "Restart lesson 2? pghalab builds a new cluster" in outcome.output
    assert outcome.has_succeeded == is_restarted != has_rows(user)


def test_reset_without_a_terminal_needs_yes(user):
    outcome = user.run_command(["reset", "config"])
    assert not outcome.has_succeeded and "--yes" in outcome.output and has_rows(user)


@pytest.mark.parametrize("damage", ["reset --all", "remove the state"])
def test_cluster_in_place_is_read_from_the_nodes(user, damage):
    run(user, "run --lesson alone --to own-write")
    if damage == "reset --all":
        run(user, damage)
    else:
        del user.lab.data.nodes["pgha1"].files[SWAP_STATE]
    run(user, "goto outage")
    for node in user.lab.data.nodes.values():
        assert not node.has_own_cluster and node.aside[ETCD_YAML] == "own-solution"
