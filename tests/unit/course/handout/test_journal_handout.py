"""The handout: the lessons that were done, with the user's own commands, outputs and answers."""

from __future__ import annotations

import re
from dataclasses import replace
from html import escape

import pytest

from pghalab.classroom.handouts import to_class_handout
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.store import save_answers
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.estimates import EstimateOutcome
from pghalab.course.handout.journal_handout import to_handout
from pghalab.course.journal.journal import Answered, Estimated
from pghalab.course.journal.runbook import to_markdown
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.markdown import parse_line, parse_markdown, to_html
from tests.support.course.journal_entries import COURSE, HOSTILE, OWN, START, ran, select, typed

QUESTION = next(step for step in COURSE.steps if isinstance(step.kind, QuestionStep) and step.kind.right)
ESTIMATE = next(step for step in COURSE.steps if isinstance(step.kind, EstimateStep) and step.kind.unit == "seconds")


def handout(journal, **how):
    return "".join(to_handout(select(journal, **how)))


def to_line(markdown):
    return "".join(map(to_html, parse_line(markdown)))


def words(html):
    """The text that a browser shows."""
    return " ".join(re.sub("<[^>]*>", " ", html).split())


def test_handout_has_the_lesson_with_own_commands_and_outputs(journal):
    ran(journal, START.id, "nohup etcd &", "[1] 17\n")
    text = handout(journal)
    lesson = COURSE.lesson_of(START.id)
    assert re.findall('<h2 id="(.*)">', text) == [lesson.id], "only lessons that were begun"
    assert "postgres on pgha1" in text and '<pre class="command">nohup etcd &amp;</pre>\n<pre>[1] 17</pre>' in text
    assert len(re.findall("<h3>", text)) == len(lesson.steps)
    assert text.count("<strong>Not run.") == sum(step.kind.acts for step in lesson.steps) - 1


def test_lessons_that_were_only_begun_have_no_placeholders(journal):
    for step in COURSE.steps:
        if step.kind.acts:
            typed(journal, step.id, "ls")
    text = handout(journal)
    assert '<pre class="command">ls</pre>' not in text and not re.search(r"\{\{\s*[a-z_]+\s*\}\}", text)
    assert "patronictl switchover --candidate &lt;replica&gt; --force" in text


def test_first_page_has_the_outages_of_switchover_and_failover(journal):
    for step, seconds in (("switchover-measure", 6.4), ("failover-measure", 25.7)):
        ran(journal, step, "writer report --wait", f"lost rows       0\nlongest gap     {seconds} s, pgha1 to pgha2\n")
        typed(journal, step, "ls")
    first = words(handout(journal).partition('<ul class="contents">')[0])
    assert "A planned switchover 14 6.4 s 0 rows" in first and "The leader crashes 15 25.7 s 0 rows" in first


def test_first_answer_is_marked_because_the_class_counts_it(journal):
    journal.append(Answered(QUESTION.id, 0, False))
    journal.append(Answered(QUESTION.id, QUESTION.kind.right, True))
    votes = (1, *[0] * (len(QUESTION.kind.choices) - 1))
    text = "".join(to_handout(select(journal), [AudienceAnswers(QUESTION.id, votes)]))
    assert "(your first answer, 1 in the class)" in text and "(your last answer, 0 in the class)" in text


def test_steps_that_prepared_the_lab_are_left_out(journal):
    ran(journal, START.id, "etcd")
    other = next(step for step in COURSE.steps if step.kind.target.command and COURSE.lesson_of(step.id).number == 5)
    ran(journal, other.id, "prepared", prepares=True)
    text = handout(journal)
    assert "prepared" not in text and text.count("<h2 id=") == 1


def test_first_page_has_the_name_and_the_measured_numbers(journal):
    journal.append(Estimated(ESTIMATE.id, 5.0))
    measuring = COURSE.step(ESTIMATE.kind.measured_by)
    ran(journal, measuring.id, "measure", measuring.expect)
    text = "".join(to_handout(select(journal), name="Ada <b>"))
    first = words(text.partition('<ul class="contents">')[0])
    assert "Ada &lt;b&gt;" in first and "What you measured You said It was" in first and "5 s" in first


def test_failed_attempts_are_left_out_once_the_step_is_done(journal):
    ran(journal, START.id, "etdc", outcome="failed", status=127)
    assert "etdc" in handout(journal) and "Not done: it is not so." in words(handout(journal))
    ran(journal, START.id, "etcd")
    ran(journal, START.id, "etcd again", outcome="failed", status=1)
    text = handout(journal)
    assert '<pre class="command">etcd</pre>' in text and "etdc" not in text and "Not done" not in text


def test_questions_have_both_answers_and_their_explanations(journal):
    journal.append(Answered(QUESTION.id, 0, False))
    text = handout(journal)
    assert f"<li>{to_line(QUESTION.kind.choices[0])} <strong>(your answer)</strong></li>" in text
    assert f") {to_line(QUESTION.kind.choices[QUESTION.kind.right])}</strong>" in text
    assert all(to_line(explanation) in text for explanation in QUESTION.kind.explain)


def test_answer_to_a_prediction_follows_its_experiment(journal):
    asked = COURSE.step("switchover-question")
    journal.append(Answered(asked.id, 0, False))
    before, after = handout(journal).split(f"{COURSE.step(asked.kind.answered_by).title}</h3>")
    explanation = to_line(asked.kind.explain[asked.kind.right])
    assert "(your prediction)" in before and explanation not in before and explanation in after
    runbook = "".join(to_markdown(select(journal)))
    assert "Predicted “" in runbook and "wrong" not in runbook


@pytest.mark.parametrize("prepares", [False, True])
def test_lesson_ends_with_its_conclusion_and_only_own_figures(journal, prepares):
    journal.append(Answered("switchover-question", 0, False))
    ran(journal, "switchover-measure", "writer report", "lost rows 0\nlongest gap 6.4 s\n", prepares=prepares)
    (block,) = re.findall("<aside>(.*)</aside>", handout(journal), re.DOTALL)
    assert "Remember" in block and f'href="{COURSE.lesson_of("switchover-measure").manual}"' in block
    assert ("6.4 s outage, 0 rows lost" in block) is not prepares


def test_estimates_stand_beside_the_measured_value(journal):
    journal.append(Estimated(ESTIMATE.id, 5.0))
    assert "You said 5 s. It was not measured." in words(handout(journal))
    measuring = COURSE.step(ESTIMATE.kind.measured_by)
    ran(journal, measuring.id, "measure", measuring.expect)
    expected = EstimateOutcome(ESTIMATE.id, ESTIMATE.kind, 5.0).describe()
    text = words(handout(journal))
    assert "You said 5 s. It was " in text and expected not in text


def test_texts_stay_texts_and_secrets_are_removed(journal):
    ran(journal, START.id, f"echo '</pre><script>alert(1)</script>' {OWN}", HOSTILE + f"\npassword: {OWN}\n")
    text = handout(journal)
    assert "<script" not in text and "\x1b" not in text and OWN not in text
    assert "&lt;/script&gt;" in text


def test_html_keeps_only_known_elements():
    text = 'a <b>x</b> ![i](http://a/b.png) [bad](javascript:alert(1)) [good](https://example.org/?a=1&b="2)'
    html = "".join(map(to_html, parse_markdown(text)))
    assert "<b>" not in html and "<img" not in html and "javascript:" not in re.sub(r"\[bad\].*?\)\)", "", html)
    assert re.findall("<a [^>]*>", html) == ['<a href="https://example.org/?a=1&amp;b=%222">']


def test_only_whole_addresses_become_links():
    (block,) = parse_markdown("~~Old~~: README.md, https://example.org/a and postgres@pgha1.")
    assert to_html(block) == (
        '<p><s>Old</s>: README.md, <a href="https://example.org/a">https://example.org/a</a> and postgres@pgha1.</p>'
    )


def test_list_continues_after_a_block_of_code():
    text = "1. one\n\n```\ncode\n```\n\n2. two<br>lines <b>bold</b>\n3. three"
    html = "".join(map(to_html, parse_markdown(text)))
    assert html.count("<ol>") == 1 and '<ol start="2">' in html and "two<br>lines &lt;b&gt;bold" in html


@pytest.mark.parametrize("text", ["replace <node> with *yours*", "<node>\nis *yours*", "<table> is *yours*"])
def test_word_in_angle_brackets_stays_text(text):
    html = "".join(map(to_html, parse_markdown(f"{text} <!-- a -->\n\n<!-- b\n\nc -->")))
    assert html == "<p>" + escape(text).replace("\n", " ").replace("*yours*", "<em>yours</em>") + " </p>"


def test_deeply_nested_emphasis_keeps_its_words():
    html = "".join(map(to_html, parse_markdown("*a **b " * 3000 + "c" + "** d*" * 3000)))
    assert html.count("a ") == html.count(" d") == 3000


def test_votes_and_estimates_of_the_class_are_added(journal):
    journal.append(Answered(QUESTION.id, 0, False))
    journal.append(Estimated(ESTIMATE.id, 5.0))
    votes = tuple(range(3, 3 + len(QUESTION.kind.choices)))
    known = [AudienceAnswers(QUESTION.id, votes), AudienceAnswers(ESTIMATE.id, (), (5.0, 5.0, 60.0), 30.5)]
    text = "".join(to_handout(select(journal), known))
    assert re.findall(r"<li>.*\((.*)\)</strong></li>", text)[0] == "your answer, 3 in the class"
    assert "The class estimated: 5 s ×2, 30.5 s, as measured , 60 s." in words(text)


@pytest.mark.usefixtures("own_state")
def test_answers_belong_to_the_labs_of_the_class_and_to_its_time(journal):
    journal.append(Answered(QUESTION.id, 0, False))
    export = select(journal)
    participants = (Participant(1, "class-a1", "code"),)
    answers = (AudienceAnswers(QUESTION.id, (7,) * len(QUESTION.kind.choices)),)
    at = export.entries[0].at
    for started, lab, expected in (
        (at - 10, export.lab, True),
        (at + 10, export.lab, False),
        (at + 10, "class-a1", True),
    ):
        classroom = Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board", started=started)
        save_answers(classroom, answers, started + 20)
        text = "".join(to_class_handout(replace(export, lab=lab)))
        assert ("7 in the class" in text) is expected
