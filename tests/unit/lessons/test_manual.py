"""The pages for authors show valid lessons, and docs/reference/course-format.md lists every check and diagnosis."""

import re
import textwrap

import pytest

from pghalab.course.checks import CHECKS
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.oncall.night import list_nights
from tests import diagnosis_reference
from tests.support.course.manual_examples import EXAMPLES, GUIDE, PAGE, write_night_course


@pytest.mark.parametrize("number", range(2), ids=["lesson", "repair"])
def test_example_has_no_problems(tmp_path, number):
    assert len(EXAMPLES) == 3
    (tmp_path / "01-example.md").write_text(EXAMPLES[number], encoding="utf-8")
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\n", encoding="utf-8")
    course = load_course(tmp_path)
    assert lint(course) == [] and len(course.own_lessons) == 1


def test_question_has_no_problems(tmp_path):
    section = GUIDE.read_text(encoding="utf-8").partition("### A question")[2]
    (tmp_path / "01-example.md").write_text(EXAMPLES[0] + section.split("````")[1].removeprefix("markdown"))
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\n", encoding="utf-8")
    course = load_course(tmp_path)
    assert lint(course) == [] and course.steps[-1].kind.name == "question"


def test_answer_has_no_problems(tmp_path):
    manual = GUIDE.read_text(encoding="utf-8")
    example = re.search(r"(?m)^    ---\n    question:.*\n(?:(?:    .*)?\n)+", manual)[0]
    (tmp_path / "answers").mkdir()
    (tmp_path / "answers/rebuild.md").write_text(textwrap.dedent(example), encoding="utf-8")
    (tmp_path / "01-example.md").write_text(EXAMPLES[0], encoding="utf-8")
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\n", encoding="utf-8")
    course = load_course(tmp_path)
    assert lint(course) == [] and "patronictl reinit CLUSTER REPLICA" in course.find_answer("rebuild").text


def test_night_is_a_complete_course(tmp_path):
    course = load_course(write_night_course(tmp_path / "acme"))
    (night,) = list_nights(course)
    assert lint(course) == [] and night.lesson.marks and night.lesson.still_broken and len(night.solution.hints) == 3


def test_every_check_is_listed():
    rows = dict(re.findall(r"^\| `(\w+)` \| .* \|(.*)\|$", PAGE.read_text(encoding="utf-8"), re.MULTILINE))
    for name, check in CHECKS.items():
        assert set(check.params) <= set(re.findall(r"`(\w+)`", rows[name])), name
        required = {param for param, spec in check.params.items() if spec.required}
        assert required == set(re.findall(r"\*\*`(\w+)`\*\*", rows[name])), name


def test_every_diagnosis_is_listed():
    current = diagnosis_reference.PAGE.read_text(encoding="utf-8") == diagnosis_reference.to_markdown()
    assert current, "The list is out of date. Write it again: .venv/bin/python -m tests.diagnosis_reference"
