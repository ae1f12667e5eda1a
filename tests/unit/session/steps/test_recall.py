"""Which commands a step asks for."""

from types import SimpleNamespace

import pytest

from pghalab.course.progress.progress import Progress
from pghalab.course.run import Run
from pghalab.session.state import SessionState
from pghalab.session.steps.recall import ask_for_known, save_typed
from pghalab.session.steps.step_command import StepCommand
from tests.shipped import shipped_course

START = "sudo systemctl start patroni"


@pytest.fixture
def state(tmp_path):
    """The state after the command was typed in one lesson."""
    state = SessionState("pgha")
    state.course = shipped_course()
    state.backend = SimpleNamespace(
        runner=SimpleNamespace(progress=Progress(tmp_path / "progress.json")), recorded=None
    )
    save_typed(state, state.course.step("two-return"), Run(command=START, typed=True, status=0))
    return state


def list_asked(state, step_id):
    step = state.course.step(step_id)
    return list(ask_for_known(state, step, StepCommand("postgres@pgha1", step.kind.target.command)).asked)


def test_order_of_the_lessons_does_not_matter(state):
    assert list_asked(state, "failover-return") == list_asked(state, "hang-return") == [START]
    assert list_asked(state, "two-return") == list_asked(state, "two-stop") == []


def test_typed_command_outlasts_its_cluster_but_not_a_reset(state):
    progress = state.backend.runner.progress
    progress.mark_done("two-return")
    progress.reset_to((), "", {})
    assert list_asked(state, "failover-return") == [START]
    progress.forget_all()
    assert list_asked(state, "failover-return") == []


def test_replay_shows_every_command(state):
    state.backend.recorded = SimpleNamespace(title="The course")
    assert list_asked(state, "failover-return") == []


@pytest.mark.parametrize(
    ("typed", "step_id", "is_asked"),
    [
        ("patronictl restart pgha_patroni_cluster pgha2 --force", "switchover-replicas", False),
        ("patronictl restart pgha_patroni_cluster; patronictl list --role replica", "switchover-replicas", False),
        # The step's text names `--force`.
        ("patronictl restart pgha_patroni_cluster --role=replica", "switchover-replicas", True),
        ("patronictl list", "replicas-list-final", False),
        ("patronictl -c /pgha/config/patroni.yaml list", "replicas-list-final", True),
        ("pgbackrest info", "backup-daily", True),
    ],
)
def test_command_with_a_new_option_is_shown(state, typed, step_id, is_asked):
    save_typed(state, state.course.step("hba-proof"), Run(command=typed, typed=True, status=0))
    assert bool(list_asked(state, step_id)) == is_asked
