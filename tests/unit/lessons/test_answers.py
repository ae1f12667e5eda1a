"""The built-in answers are complete, proven and current in the manual."""

import re
import subprocess
from itertools import takewhile

import pytest

from pghalab.course.answers.pages import TESTED_ON, format_page, list_commands
from pghalab.course.parsing.builtin_answer_lint import ONLY_IF, RESULT
from tests import answer_reference
from tests.support.course.messages import RECORDING, find_lines, list_messages, read_outputs
from tests.support.course.shipped import shipped_course
from tests.support.live.answers.instructions import (
    SHARED_PAGE,
    count_shared_checks,
    is_as_expected,
    read_instructions,
    read_shared_checks,
)
from tests.support.paths import ROOT

COURSE = shipped_course()
PROCEDURES = [answer for answer in COURSE.answers if answer.is_procedure]
CLOSING_STEPS = [step for step in COURSE.steps if step.title == "On your own cluster"]


def test_each_question_of_the_course_has_an_answer():
    assert COURSE.definition.questions.keys() - {answer.question for answer in COURSE.answers} == set()


def test_closing_section_shows_an_explanation_or_has_its_own_precautions():
    assert len(CLOSING_STEPS) == 25
    for step in CLOSING_STEPS:
        assert not any(COURSE.find_answer(name).is_procedure for name in step.answers), step.id
        assert len(step.prose.split()) > 50, step.id


def test_closing_section_never_points_to_its_own_lesson():
    for step in CLOSING_STEPS:
        own = rf"\b(?:[Ll]essons?\s+{COURSE.lesson_of(step.id).number}|[Tt]he\s+lesson)\b"
        assert not re.search(own, step.prose), step.id


def test_lessons_name_only_answers_that_exist():
    texts = [text for step in COURSE.steps for text in (step.prose, step.after)]
    names = {name for text in texts for name in re.findall(r"`pghalab\s+ask\s+([\w-]+)`", text)}
    assert names and [name for name in names if not COURSE.find_answer(name)] == []


def test_each_placeholder_is_used():
    used = {name for answer in COURSE.answers for name in answer.placeholders}
    assert COURSE.definition.placeholders.keys() == used


def test_each_block_names_its_machine():
    for answer in COURSE.answers:
        assert all(instruction.place for instruction in read_instructions(answer.text)), answer.id


def test_each_check_of_a_procedure_says_what_it_must_print():
    for answer in PROCEDURES:
        checks = [one for one in read_instructions(answer.text) if one.heading in (ONLY_IF, RESULT)]
        assert checks and all(check.expectation for check in checks), answer.id


def test_only_procedures_name_what_they_were_tested_on():
    assert [answer for answer in COURSE.answers if TESTED_ON in format_page(COURSE, answer)] == PROCEDURES


def test_each_procedure_that_rewrites_the_rules_compares_them_first():
    (comparison,) = list_commands(COURSE.find_answer("hba-differs"))
    rewrites = re.compile(
        r"patronictl (?:reload|restart|switchover|edit-config$)|systemctl (?:reboot|\w*start patroni)"
    )
    names = [answer.id for answer in PROCEDURES if any(map(rewrites.search, list_commands(answer)))]
    assert len(names) == 7
    for name in names:
        answer = COURSE.find_answer(name)
        shared = [check.commands for check in read_shared_checks(answer.text, COURSE.find_answer(SHARED_PAGE).text)]
        assert comparison in takewhile(lambda block: not rewrites.search(block), shared + list_commands(answer)), name


@pytest.mark.parametrize(
    ("name", "risks"),
    [
        ("passwords", ["pg_hba.conf"]),
        ("maintenance-mode", ["pg_hba.conf"]),
        ("restart", ["pg_hba.conf", "slots"]),
        ("stop-and-start", ["pg_hba.conf", "slots", "unlogged"]),
        ("patch", ["pg_hba.conf", "slots", "unlogged"]),
        ("switchover", ["pg_hba.conf", "slots", "unlogged"]),
    ],
)
def test_planned_procedure_names_its_risks_before_its_first_command(name, risks):
    text = COURSE.find_answer(name).text
    introduction = text.partition("```")[0]
    assert [risk for risk in risks if risk not in introduction] == []
    assert count_shared_checks(text) >= len(risks)


def test_takeover_checklist_is_short_and_names_each_bad_answer():
    text = COURSE.find_answer("inherited").text
    # In the handout, about 100 lines fill three quarters of two pages.
    assert len(text.splitlines()) <= 110
    assert all("Bad" in introduction for introduction in text.split("```")[:-1:2])


def test_each_procedure_has_its_test():
    source = (ROOT / "tests/live/test_procedures.py").read_text(encoding="utf-8")
    tested = re.findall(r"(?m)^(?:async )?def test_(\w+)\(", source)
    assert [one.id for one in PROCEDURES if one.id.replace("-", "_") not in tested] == []


@pytest.mark.parametrize(
    ("expectation", "printed", "is_met"),
    [
        ("`active`", "inactive", False),
        ("`Success`", "", False),
        ("nothing", "a rule", False),
        ("`is healthy`, and no `unhealthy`", "a is healthy\nb is unhealthy", False),
        ("each replica as `streaming`", "db2 streaming\ndb3 running", False),
        ("each replica as `streaming`", "db2 streaming\ndb3 streaming", True),
        ("a `Leader`, but not `db1` as `Leader`", "db1 Leader\ndb2 Replica", False),
        ("a `Leader`, but not `db1` as `Leader`", "db1 Replica\ndb2 Leader", True),
        ("`db1` as `Replica` or `Standby`", "db1 Sync Standby", True),
        ("at least three lines with `is healthy`", "a is healthy\nb is healthy", False),
        ("only one line, with `db1`", "db1\ndb2", False),
    ],
)
def test_live_reader_judges_an_output_as_the_page_says(expectation, printed, is_met):
    assert is_as_expected(expectation, printed) == is_met


def test_no_way_of_asking_stands_twice():
    phrases = [phrase for answer in COURSE.answers for phrase in (answer.question, *answer.also, *answer.messages)]
    phrases += [phrase for entries in COURSE.definition.index.values() for phrase in entries]
    assert [phrase for phrase in phrases if phrases.count(phrase) > 1] == []


def test_each_message_is_in_a_real_output_or_log():
    lines = find_lines(list_messages(COURSE), f"{read_outputs(COURSE)}\n{RECORDING.read_text(encoding='utf-8')}")
    assert [message for message, line in lines.items() if not line] == []


def test_commands_are_complete():
    commands = "\n".join(block for answer in COURSE.answers for block in list_commands(answer))
    parsed = subprocess.run(["bash", "-n"], input=commands, capture_output=True, text=True)
    assert (parsed.returncode, parsed.stderr) == (0, "")


def test_manual_has_all_answers():
    current = answer_reference.PAGE.read_text(encoding="utf-8") == answer_reference.to_markdown()
    assert current, (
        "docs/reference/answers.md is out of date. Write it again: .venv/bin/python -m tests.answer_reference"
    )
