"""The outline of the built-in course gives the same answers as the whole course."""

import shutil

import pytest

from pghalab.course.answers.pages import format_page
from pghalab.course.reading import outline, titles
from tests.shipped import shipped_course


def test_answers_and_their_pages_are_those_of_the_course():
    course = shipped_course()
    outlined = outline.load_outline()
    assert outlined.definition == course.definition
    assert outlined.answers == course.answers
    for answer in course.answers:
        assert format_page(outlined, answer) == format_page(course, answer)


@pytest.mark.parametrize("pattern", ["course.yaml", "answers/reinit.md", "09-*.md"])
def test_damaged_course_has_no_outline(tmp_path, monkeypatch, pattern):
    folder = shutil.copytree(titles.LESSONS_FOLDER, tmp_path / "lessons")
    monkeypatch.setattr(titles, "LESSONS_FOLDER", folder)
    monkeypatch.setattr(outline, "LESSONS_FOLDER", folder)
    assert outline.load_outline() is not None
    (path,) = folder.glob(pattern)
    path.write_text("---\nid: cut\ntitle: Cut off\nneeds: [")
    assert outline.load_outline() is None
