"""The questions and answers in a presenter's notes."""

from pghalab.widgets.lesson.why import find_common_questions
from tests.support.course.shipped import shipped_course


def test_only_asked_paragraphs_are_reasons():
    notes = "Say: Who knows?\n\nAsked: Why 3.5? It is\nin Debian.\nNext: etcd\n\nAsked: We have none. Use `softdog`.\n"
    assert find_common_questions(notes) == [("Why 3.5?", "It is\nin Debian."), ("We have none.", "Use `softdog`.")]


def test_every_asked_paragraph_of_the_course_is_offered():
    for step in shipped_course().steps:
        assert len(find_common_questions(step.notes)) == step.notes.count("Asked:"), step.id
