"""The command that a step shows."""

from __future__ import annotations

import pytest

from pghalab.session.state import SessionState
from pghalab.session.steps.step_command import find_command
from tests.support.fake_lab.course import write_course

STEP = """id: some
kind: command
node: "{{{{leader}}}}"
command: {}
no_check: it only prints"""


@pytest.mark.parametrize(
    ("command", "shown"),
    [
        ("mkdir -p /pgha/{config,data/{etcd,postgres}}", "mkdir -p /pgha/{config,data/{etcd,postgres}}"),
        ("psql -h {{replica}}", "psql -h <replica>"),
        ("docker inspect -f {{.State.Status}} pgha1", "docker inspect -f {{.State.Status}} pgha1"),
    ],
)
def test_only_placeholders_are_replaced(tmp_path, command, shown):
    state = SessionState("pgha")
    state.course = write_course(tmp_path, STEP.format(f"'{command}'"))
    found = find_command(state, state.course.step("some"), None, None)
    assert (found.who, found.text) == ("postgres@<leader>", shown)
