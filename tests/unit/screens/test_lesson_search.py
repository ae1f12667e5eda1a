"""The search for lessons in the command palette."""

from __future__ import annotations

import pytest

from pghalab.screens.lesson_search import find_steps
from tests.shipped import shipped_course


@pytest.mark.parametrize(
    ("query", "lesson"), [("backup", "backup"), ("max_conn", "maintenance"), ("Find fault", "faults")]
)
def test_lesson_is_found_by_words(query, lesson):
    course = shipped_course()
    found = [course.lesson_of(step.id).id for _, _, step, _ in find_steps(course, query)]
    assert lesson in found


def test_word_is_found_only_at_its_beginning():
    titles = [title for _, title, _, _ in find_steps(shipped_course(), "fault")]
    assert titles and not any("default" in title for title in titles)


def test_found_text_shows_the_word_but_no_solution():
    course = shipped_course()
    by_text = [(step, text) for score, _, step, text in find_steps(course, "pg_hba") if score < 0.9]
    assert by_text and all("pg_hba" in text and not step.kind.exercise for step, text in by_text)
