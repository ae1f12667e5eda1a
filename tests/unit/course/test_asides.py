"""The keys of a step that only presentations and handouts use."""

from dataclasses import replace

from pghalab.course.asides import SplitText, split_text
from pghalab.course.parsing.lint import lint
from tests.support.course.sample_steps import QUESTION, START
from tests.support.fake_lab.course import write_course


def test_only_whole_paragraphs_are_side_remarks(tmp_path):
    (step,) = write_course(tmp_path, f"{START}\nasides: [At work, After]").steps
    code = "```\nfirst\n\nAt work, in code\n```"
    text = split_text(replace(step, prose=f"At\nwork, it differs.\n\n{code}\n\n- At work, in a list"))
    assert text.asides == ("At work, it differs.", "After.")
    assert (text.prose, text.after) == (f"{code}\n\n- At work, in a list", "")


def test_paragraph_for_the_console_is_a_side_remark(tmp_path):
    (step,) = write_course(tmp_path, f"{START}\nconsole_only: Prose").steps
    assert split_text(step) == SplitText("", "After.", ("Prose.",))


def test_unknown_paragraph_and_earlier_evidence_are_reported(tmp_path):
    keys = ("`asides", "`answered", "`console")
    first = f"{START}\nasides: [Prose, Gone]\nconsole_only: Press"
    course = write_course(tmp_path, first, f"{QUESTION}\nanswered_by: start")
    messages = [problem.message for problem in lint(course) if problem.message.startswith(keys)]
    assert sorted(messages) == [
        "`answered_by`: the lesson has no later page `start` that runs something",
        "`asides`: no paragraph of the step begins with “Gone”",
        "`console_only`: no paragraph of the step begins with “Press”",
    ]
