"""docs/lessons.md shows a valid lesson, and lists every check; docs/diagnoses.md lists every diagnosis."""

import re

import pytest

from pghalab.course.checks import CHECKS
from pghalab.course.reading.lint import lint
from pghalab.course.reading.loader import load_course
from tests import diagnosis_reference
from tests.paths import ROOT

PAGE = ROOT / "docs/lessons.md"


@pytest.mark.parametrize("page", [PAGE, PAGE.with_name("lab-for-authors.md"), PAGE.with_name("nights.md")])
def test_example_has_no_problems(tmp_path, page):
    example = re.search(r"^````markdown\n(.*?)^````$", page.read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE)
    (tmp_path / "01-example.md").write_text(example[1], encoding="utf-8")
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\n", encoding="utf-8")
    course = load_course(tmp_path)
    assert lint(course) == [] and len(course.own_lessons) == 1


def test_every_check_is_listed():
    rows = dict(re.findall(r"^\| `(\w+)` \| .* \|(.*)\|$", PAGE.read_text(encoding="utf-8"), re.MULTILINE))
    for name, check in CHECKS.items():
        assert set(check.params) <= set(re.findall(r"`(\w+)`", rows[name])), name
        required = {param for param, spec in check.params.items() if spec.required}
        assert required == set(re.findall(r"\*\*`(\w+)`\*\*", rows[name])), name


def test_every_diagnosis_is_listed():
    current = diagnosis_reference.PAGE.read_text(encoding="utf-8") == diagnosis_reference.to_markdown()
    assert current, "docs/diagnoses.md is out of date. Write it again: .venv/bin/python -m tests.diagnosis_reference"
