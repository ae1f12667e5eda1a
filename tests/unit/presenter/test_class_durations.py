"""The time that a participant of a class needs beyond that of a talk."""

import json

import pytest

from pghalab.course.parsing.step_durations import plan_times
from pghalab.presenter.class_durations import plan_class_times
from tests.support.course.sample_steps import ASKS, BREAK, READ, REPAIR, START
from tests.support.fake_lab.course import write_course


def list_added_seconds(folder, *steps):
    (lesson,) = write_course(folder, *steps).lessons
    talk = plan_times(lesson)
    return pytest.approx([seconds - talk[step] for step, seconds in plan_class_times(lesson).items()])


def writes(name, *lines):
    command = "\n".join(("cat > file <<'END'", *lines, "END"))
    return REPAIR.replace("id: repair", f"id: {name}").replace("start etcd", json.dumps(command))


def test_only_typing_and_exercises_add_time(tmp_path):
    setup = BREAK.replace("kind: command", "kind: lab")
    assert list_added_seconds(tmp_path, READ, ASKS, setup, START, REPAIR) == [0, 0, 0, 5, 125]


def test_stage_of_a_file_counts_only_its_new_lines(tmp_path):
    first = ("restapi:", "  listen: all")
    second = (*first, "", "# The database", "postgresql:", "  listen: all", "  data_dir: /data")
    assert list_added_seconds(tmp_path, writes("first", *first), writes("second", *second)) == [189, 219]
