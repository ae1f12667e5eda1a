"""A route explains each term of the field before it uses the term."""

import re
from dataclasses import replace

import pytest

from pghalab.course.steps import EstimateStep, QuestionStep
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
TERMS = {
    r"Patroni(?! Training)": "watches|monitors",
    r"etcd": "small database|it stores",
    r"members?": "five",
    r"quorum": "more than half",
    r"leader key": "leader's name|names the leader",
    r"lease": "renew",
    r"ttl": "expires|lease",
    r"loop_wait": "loop that|between Patroni's checks",
    r"retry_timeout": "tries again|retries",
    r"RAFT TERM": "election",
    r"DCS": "etcd",
    r"dynamic configuration": "etcd",
    r"promot(e|es|ed|ion)": "new leader",
    r"stream(s|ing)": "(copy|copies|receives) each",
    r"lag": "behind",
    r"timelines?": "history",
    r"WAL": "write-ahead log|log of all changes",
    r"LSN": "position",
    r"failover": "(takes|took) over",
    r"switchover": "on purpose",
    r"lost rows?": "confirmed",
    r"split brain": "two servers accept writes",
    r"pg_rewind": "removes",
    r"watchdog": "restarts the machine",
    r"RPO": "lose",
    r"stanza": "name of this cluster",
    r"reset-repo1-host": "repository is here",
}
"""The pattern of each term, and of the words that explain it in the same paragraph."""


def list_texts(lessons):
    """Yield each step's id with the texts that appear together: its prose, its task, and its result.

    A title may announce a term, and a folded “Why?” explains nothing to a learner who leaves it shut.
    """
    for lesson in lessons:
        for step in lesson.steps:
            task = [*step.hints]
            result = [step.after]
            task += [text for check in step.checks for text in (check.goal, check.otherwise)]
            if not step.kind.is_setup:
                task.append(step.kind.target.command)
            if isinstance(step.kind, QuestionStep):
                task += [step.kind.text, *step.kind.choices]
                result += step.kind.explain
            if isinstance(step.kind, EstimateStep):
                task.append(step.kind.text)
                result.append(step.kind.explain)
            for texts in ([lesson.intro if step is lesson.steps[0] else "", step.prose], task, result):
                yield step.id, "\n\n".join(texts)


def find_unexplained(lessons):
    """Return the terms whose first text does not explain them, each with its step."""
    unexplained = {}
    unused = dict(TERMS)
    for step_id, text in list_texts(lessons):
        paragraphs = [" ".join(paragraph.split()) for paragraph in text.split("\n\n")]
        for term in list(unused):
            if uses := [paragraph for paragraph in paragraphs if re.search(rf"\b{term}\b", paragraph, re.IGNORECASE)]:
                meaning = unused.pop(term)
                if not any(re.search(meaning, paragraph, re.IGNORECASE) for paragraph in uses):
                    unexplained[term] = step_id
    return unexplained


@pytest.mark.parametrize("route", [*COURSE.definition.routes, pytest.param("", id="everything")])
def test_route_explains_a_term_before_it_uses_it(route):
    assert find_unexplained(COURSE.find_route(route)) == {}


def test_route_without_its_first_lesson_lacks_terms():
    assert {"etcd", "Patroni(?! Training)", "leader key"} <= find_unexplained(COURSE.find_route("evening")[1:]).keys()


def test_term_in_a_hint_before_its_explanation_is_found():
    first, *others = COURSE.find_route("evening")
    steps = (replace(first.steps[0], hints=("Compare the timelines.",)), *first.steps[1:])
    assert find_unexplained([replace(first, steps=steps), *others]) == {"timelines?": "first-cluster"}


def test_each_term_occurs_on_a_route():
    text = " ".join(text for route in COURSE.definition.routes for _, text in list_texts(COURSE.find_route(route)))
    assert [term for term in TERMS if not re.search(rf"\b{term}\b", text, re.IGNORECASE)] == []
