"""Random work on a lab keeps the invariants of `LabModel`. `make soak` runs the model longer, with new seeds."""

import pytest

from tests.support.session.lab_model import LabModel
from tests.support.state_machines import run_model, soak_model

SEED = 1
EXAMPLES = 25


def test_random_work_keeps_its_invariants():
    run_model(LabModel, SEED, EXAMPLES)


@pytest.fixture
def model(monkeypatch):
    monkeypatch.setattr("tests.support.session.lab_model.note", print)
    model = LabModel()
    yield model
    model.teardown()


def test_kill_after_a_cleanup_step_skips_no_setup(model):
    """The kill comes before the lesson's steps are reopened."""
    model.begin("kill")
    model.goto("alone", 6)
    model.goto("revive", None)
    assert "shop" in model.lab.data.nodes["pgha1"].programs


def test_interrupted_undo_is_completed_and_then_taken_back(model):
    model.begin("outage")
    model.run_to("revive", None)
    model.restore(["restore", "--undo"], 4, False)
    model.user.run_command(["restore", "--undo"])
    assert "revive" not in model.user.read_progress().done()
    model.user.run_command(["restore", "--undo"])
    assert "revive" in model.user.read_progress().done()


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_much_random_work_keeps_its_invariants():
    soak_model(LabModel, EXAMPLES)
