"""A text can name a lesson by its id, and gets its number."""

import pytest

from pghalab.course.parsing.course_folder import parse_draft
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.parsing.reference_lint import find_bare_numbers

LESSON = """---
id: one
title: A lesson
remember: Read lesson {{number:two}}.
---
See lessons {{number:clients}} and {{ number: first-failure }}.

## Start

Prose.

```yaml step
id: start
kind: command
node: pgha1
command: etcd
silent: true
checks:
  - {process: {on: pgha1, name: etcd}, otherwise: Finish lesson {{number:two}} first.}
hints:
  - Remember lesson {{number:lag}}.
```
"""
SECOND = "---\ntitle: Another\n'id': \"two\"  # quoted\n---\nIntro.\n\n## Read\n\nProse.\n"
ANSWER = "---\nquestion: Why?\n---\nSee lesson {{number:two}}.\n"


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\nhide: [lag]\n")
    (tmp_path / "01-one.md").write_text(LESSON)
    (tmp_path / "02-other-name.md").write_text(SECOND)
    (tmp_path / "answers").mkdir()
    (tmp_path / "answers" / "why.md").write_text(ANSWER)
    return tmp_path


def test_references_become_numbers_in_prose_yaml_and_answers(folder):
    course = load_course(folder)
    assert not lint(course)
    lesson, second = course.own_lessons
    assert (lesson.number, second.number) == (43, 44), "as in release 0.9.0"
    assert lesson.intro == "See lessons 22 and 0."
    assert lesson.remember == "Read lesson 44."
    assert lesson.steps[0].checks[0].otherwise == "Finish lesson 44 first."
    assert lesson.steps[0].hints == ("Remember lesson 35.",)
    assert course.find_answer("why").text == "See lesson 44."


def test_references_follow_a_move(folder):
    (folder / "02-other-name.md").rename(folder / "07-other-name.md")
    assert load_course(folder).own_lessons[0].remember == "Read lesson 49."


def test_unknown_id_is_reported_at_its_line_and_the_lesson_still_opens(folder):
    (folder / "01-one.md").write_text(LESSON.replace("number:clients", "number:client"))
    (folder / "answers" / "why.md").write_text(ANSWER.replace("two", "44"))
    in_lesson, in_answer = lint(parse_draft(folder))
    assert (in_lesson.path.name, in_lesson.line) == ("01-one.md", 6)
    assert "no lesson with the id `client`" in in_lesson.message and "similar: clients" in in_lesson.message
    assert (in_answer.path.name, in_answer.line) == ("why.md", 4)
    assert load_course(folder).own_lessons[0].intro == "See lessons client and 0."


def test_invalid_lesson_causes_no_errors_in_references_to_it(folder):
    (folder / "02-other-name.md").write_text(SECOND.replace("title: Another", "title: [Another"))
    assert {problem.path.name for problem in lint(parse_draft(folder))} == {"02-other-name.md"}


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        ("See lesson 22.", [1]),
        ("Lesson\n  22 shows it.", [2]),
        ("lessons {{number:lag}} and 22", [1]),
        ("lesson {{number:clients}} has 22 steps", []),
    ],
)
def test_bare_number_is_found(text, lines):
    message = "write `{{number:clients}}` instead of the lesson number 22"
    assert list(find_bare_numbers(text, {"clients": 22})) == [(line, message) for line in lines]


def test_author_may_write_a_bare_number(folder):
    (folder / "01-one.md").write_text(LESSON.replace("Prose.", "See lesson 22."))
    assert not lint(parse_draft(folder))
