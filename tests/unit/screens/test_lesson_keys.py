"""The effect of Enter in a lesson, and the keys that are offered."""

from dataclasses import replace
from itertools import product

import pytest

from pghalab.actions import ACTIONS
from pghalab.screens.lesson.keys import LessonPageState, ShellState, decide_enter, list_page_keys, list_shell_keys
from pghalab.widgets.keys import find_named_actions

COMMAND = LessonPageState("command", is_due=True)


@pytest.mark.parametrize(
    ("facts", "action", "label"),
    [
        ({}, "run", "run"),
        ({"kind": "wait"}, "run", "wait"),
        ({"is_from_memory": True}, "reveal", "show the command"),
        ({"is_command_visible": False}, "scroll to command", "show the command"),
        ({"is_command_visible": False, "is_from_memory": True}, "scroll to command", "show the task"),
        ({"has_failed_setup": True}, "show failure", "show why"),
        ({"is_due": False}, "continue", "continue"),
        ({"is_due": False, "has_unseen_rows": True}, "scroll", "continue"),
    ],
)
def test_enter_does_what_its_label_says(facts, action, label):
    page = replace(COMMAND, **facts)
    assert decide_enter(page) == action
    assert list_page_keys(page)[0] == f"{{lesson.onward}}: {label}"


def test_enter_runs_nothing_from_another_pane():
    assert decide_enter(replace(COMMAND, area="shell")) == "nothing"
    assert decide_enter(replace(COMMAND, area="live", is_visible=False)) == "show page"


@pytest.mark.parametrize("fact", ["is_busy", "is_read_only", "is_running"])
def test_run_is_not_offered_while_it_would_be_refused(fact):
    assert not any(": run" in key for key in list_page_keys(replace(COMMAND, **{fact: True})))


def test_shell_offers_only_keys_that_it_does_not_get():
    for is_due, is_from_memory, is_visible, *facts in product((False, True), repeat=7):
        page = LessonPageState(
            "command", "shell", is_visible, is_due=is_due, is_from_memory=is_from_memory, is_optional=True
        )
        shell = ShellState(*facts)
        names = find_named_actions(" ".join(list_shell_keys(page, shell)))
        assert "shell.leave" in names
        assert all(name == "shell.leave" or ACTIONS[name].priority for name in names)
        assert shell.is_ready or "typing.go-on" not in names
