"""The example courses have no problems. `tests/live/test_example_courses.py` proves one on a lab."""

import tomllib

import pytest

from pghalab.course.node_files import list_node_files
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.discovery import GROUP
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from tests.support.paths import ROOT

EXAMPLES = ROOT / "examples"
PACKAGED = EXAMPLES / "acme-backup" / "src" / "acme_backup"


@pytest.mark.parametrize("folder", [EXAMPLES / "acme-rules", EXAMPLES / "logical-replication", PACKAGED])
def test_example_has_no_problems(folder):
    course = parse_course(folder)
    assert lint(course) == [] and course.own_lessons


def test_every_example_is_documented():
    manual = "".join((ROOT / "docs" / page).read_text(encoding="utf-8") for page in ("lessons.md", "drill.md"))
    assert all(f"(../examples/{folder.name})" in manual for folder in EXAMPLES.iterdir())


def test_package_names_its_course():
    project = tomllib.loads((EXAMPLES / "acme-backup" / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    assert project["entry-points"][GROUP] == {load_course(PACKAGED).definition.id: PACKAGED.name}


def test_example_has_files_for_the_nodes():
    assert list(list_node_files(EXAMPLES / "acme-rules")) == ["usr/local/bin/on-call"]
