"""Which commands a step asks for."""

from types import SimpleNamespace

import pytest

from pghalab.course.progress.progress import Progress
from pghalab.course.run import Run
from pghalab.session.state import SessionState
from pghalab.session.steps.recall import hide_known_commands, save_typed
from pghalab.session.steps.step_command import StepCommand
from tests.support.course.shipped import shipped_course

START = "sudo systemctl start patroni"
RESTART = "patronictl restart pgha_patroni_cluster"
BY_ROLE = f"{RESTART} --role replica --force"
BY_NAME = f"{RESTART} pgha3 --force"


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
    return list(hide_known_commands(state, step, StepCommand("postgres@pgha1", step.kind.target.command)).asked)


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


def list_asked_after(state, typed, command):
    save_typed(state, state.course.step("hba-proof"), Run(command=typed, typed=True, status=0))
    return list(
        hide_known_commands(state, state.course.step("week-replicas"), StepCommand("postgres@pgha1", command)).asked
    )


@pytest.mark.parametrize(
    ("typed", "command", "is_from_memory"),
    [
        (f"{RESTART} pgha2 --force", BY_ROLE, False),
        (f"{RESTART} --force; patronictl list --role replica", BY_ROLE, False),
        (f"{RESTART} --role=replica", BY_ROLE, False),
        (f"{RESTART} --force --role=replica", BY_ROLE, True),
        (BY_ROLE, f"{BY_ROLE} --pending", False),
        (BY_ROLE, BY_NAME, False),
        (f"{BY_ROLE} > /tmp/restart 2>&1", BY_NAME, False),
        (f"{RESTART} pgha2 --force", BY_NAME, True),
        (f"{RESTART} pgha2 --force", f"{RESTART} <replica> --force", True),
        ("patronictl list", "patronictl -c /pgha/config/patroni.yaml list", False),
        ("patronictl -c /pgha/config/patroni.yaml list", "patronictl -c /pgha/config/patroni.yaml list", True),
        ("patronictl -c /pgha/config/patroni.yaml list", "patronictl list", True),
        ("killall -9 patroni postgres", "killall -9 patroni postgres etcd", False),
        ("pgbackrest info", "pgbackrest info | grep status", False),
    ],
)
def test_command_with_a_new_form_is_shown(state, typed, command, is_from_memory):
    assert bool(list_asked_after(state, typed, command)) == is_from_memory


def test_different_commands_with_one_purpose_are_shown(state):
    both = f"{BY_ROLE}\n{BY_NAME}"
    assert list_asked_after(state, both, f"{both}\n{START}") == [START]


def test_values_are_not_saved(state):
    list_asked_after(state, "patronictl edit-config shop -s password=secret", START)
    saved = state.backend.runner.progress.record("hba-proof").by_heart
    assert saved == ["patronictl edit-config", "patronictl edit-config -s", "patronictl edit-config <1>"]
