"""Warnings for the presenter: a text that names another leader."""

from dataclasses import replace

import pytest

from pghalab.course.templating import LabNames
from pghalab.presenter.warnings import find_named_leader, find_text_mismatches
from tests.support.course.shipped import shipped_course

NODES = tuple(f"pgha{number}" for number in range(1, 6))


@pytest.fixture(scope="module")
def course():
    return shipped_course()


def warned(course, step, leader):
    return find_text_mismatches(
        "the next step", course.step(step), leader=leader, nodes=NODES, text=LabNames().adapt_text
    )


def test_leader_that_differs_from_the_text_is_a_warning(course):
    assert warned(course, "leader-list", "pgha3") == (
        "The leader is pgha3, but the text of the next step names pgha1.",
    )
    assert warned(course, "leader-list", "pgha1") == ()
    assert warned(course, "leader-list", None) == (), "a missing leader is reported by the cluster's alerts"


def test_warning_uses_the_names_of_the_lab(course):
    text = LabNames(prefix="cr").adapt_text
    nodes = tuple(text(name) for name in NODES)
    said = find_text_mismatches("it", course.step("leader-list"), leader="cr2", nodes=nodes, text=text)
    assert said == ("The leader is cr2, but the text of it names cr1.",)


@pytest.mark.parametrize(
    ("prose", "named"),
    [
        ("pgha2 leads now.", "pgha2"),
        ("A first sentence. There pgha2 leads, and others follow.", "pgha2"),
        ("If pgha2 leads already, there is nothing to switch.", ""),
        ("It is right as long as pgha2 leads.", ""),
        ("Now {{leader}} leads, and not pgha2 leads.", ""),
        ("whoever leads, it leads.", ""),
        ("pgha9 leads.", ""),
    ],
)
def test_sentences_that_name_the_leader(course, prose, named):
    step = replace(course.step("back-lessons"), prose=prose)
    assert find_named_leader(step, NODES, str) == named
