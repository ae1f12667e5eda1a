from __future__ import annotations

import pytest

from pghalab import suggested_commands
from pghalab.cluster.models import ClusterState, NodeHealth, Reading
from pghalab.commands.console import format_demo_command, format_exit_message
from tests.support.course.shipped import shipped_course


def cluster_with(*containers, error=None):
    nodes = tuple(NodeHealth("pgha1", state, "", "up", "running", "running", "running") for state in containers)
    return ClusterState(nodes=Reading(nodes, error, 1.0))


@pytest.mark.parametrize(
    "cluster", [ClusterState(), cluster_with("absent"), cluster_with("running", error="The engine does not answer.")]
)
def test_nodes_are_not_mentioned_unless_they_run(cluster):
    assert format_exit_message(cluster) == "To continue where you left off: pghalab"


def test_commands_name_the_program_the_lab_and_the_course():
    with suggested_commands.use_lab("mine", ".venv/bin/pghalab", "my course"):
        lines = format_exit_message(cluster_with("running", "absent", "running")).splitlines()
    assert lines[0].endswith(": .venv/bin/pghalab --lab mine --course 'my course'")
    assert lines[1] == "2 nodes are still running."
    assert lines[2].endswith(" .venv/bin/pghalab --lab mine stop") and ".venv/bin/pghalab --lab mine down" in lines[3]


def test_unfinished_presentation_is_continued_with_its_lab_course_and_options():
    course = shipped_course()
    with suggested_commands.use_lab("mine", ".venv/bin/pghalab", "my course"):
        command = format_demo_command(course, course.find_route("evening"), ["evening", "--auto"])
    assert format_exit_message(ClusterState(), command) == (
        "To continue the presentation: .venv/bin/pghalab --lab mine --course 'my course' demo evening --auto"
    )


def test_presentation_of_all_lessons_names_none():
    course = shipped_course()
    assert format_demo_command(course, course.find_route("")) == "pghalab demo"


def test_presentation_from_the_console_is_continued_with_its_lessons():
    course = shipped_course()
    assert format_demo_command(course, course.list_range(34, 35)) == "pghalab demo rewind-fails lag"
