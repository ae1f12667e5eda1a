"""The linter warns of probable mistakes, and its errors name the fix."""

import pytest

from pghalab import cli
from pghalab.course.parsing.course_folder import parse_course, parse_draft
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.lint_warnings import find_warnings
from pghalab.course.parsing.loader import load_course
from tests.support.paths import ROOT

LESSON = """---
id: one
title: A lesson
---
Intro.

## List

Prose.

```yaml step
id: list
kind: command
node: pgha1
command: psql -h pgha1
expect: pgha1 leads
keeps: {winner: '(\\w+) leads'}
checks:
  - output: {contains: [leads]}
  - process: {on: pgha2, name: etcd}
```
"""


def write(folder, old, new):
    assert old in LESSON
    (folder / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\n")
    (folder / "01-one.md").write_text(LESSON.replace(old, new))
    return folder


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (
            "-h pgha1",
            "-h {{primary}}",
            ":15: warning: unknown placeholder `{{primary}}`, which is not replaced; known are `{{leader}}`",
        ),
        ("-h pgha1", "-h {{Leader}}", ":15: warning: unknown placeholder `{{Leader}}`"),
        ("-h pgha1", "-h {{replica-2}}", ":15: warning: unknown placeholder `{{replica-2}}`"),
        ("-h pgha1", "-h {{winner}}", ":15: warning: `{{winner}}` has no value until the step `list` has run"),
        ("node: pgha1", 'node: "{{primary}}"', ":14: warning: unknown placeholder `{{primary}}`"),
        ("Prose.", "Ask {{primary}} or {{winner}}.", ":12: warning: unknown placeholder `{{primary}}`"),
        ("Intro.", "Ask {{primary}}.", ":1: warning: unknown placeholder `{{primary}}`"),
        (
            "id: list",
            "id: list\ndiagnoses: [etcd-waits]",
            ":13: warning: the unknown diagnosis `etcd-waits` is ignored",
        ),
        ("id: one", "id: one\ncauses: [pause]", ":1: warning: the unknown diagnosis `pause` is ignored"),
        ("expect: pgha1 leads", "expect: x", ":16: warning: the output of `list` is not recorded yet"),
    ],
)
def test_warning_keeps_the_lesson_and_the_exit_status(tmp_path, capsys, old, new, words):
    write(tmp_path, old, new)
    if new == "expect: x":
        path = tmp_path / "01-one.md"
        path.write_text(path.read_text().replace("keeps:", "# keeps:"))
    assert cli.main(["lint", str(tmp_path)]) == 0
    warning, summary = capsys.readouterr().out.splitlines()
    assert words in warning and summary.endswith("1 warning")
    assert len(load_course(tmp_path).lessons) == 1


def test_misspelt_placeholder_is_only_an_error(tmp_path):
    course = parse_draft(write(tmp_path, "-h pgha1", "-h {{leadr}}"))
    assert len(lint(course)) == 1 and find_warnings(course) == []


def test_shipped_courses_have_no_warnings():
    examples = [path.parent for path in (ROOT / "examples").rglob("course.yaml")]
    for folder in (LESSONS_FOLDER, NIGHTS_FOLDER, *examples):
        assert find_warnings(parse_course(folder)) == []


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("on: pgha2", 'on: "{{leader}}"', "unknown node `{{leader}}`; did you mean `leader`?"),
        ("on: pgha2", 'on: "{{replica}}"', "did you mean `replicas`?"),
        ("on: pgha2", "on: winner", "did you mean `{{winner}}`?"),
        ("on: pgha2", "on: [leader]", "write `on: leader`"),
        ("node: pgha1", "node: leader", "unknown node `leader`; did you mean `{{leader}}`?"),
        ("node: pgha1", "node: pgha1\nstarts: pgha1", "`starts` must be a mapping with `patroni`"),
        (
            LESSON[LESSON.index("kind:") :],
            "kind: question\nquestion: Why?\n```",
            "`question` must be a mapping with `text` and a list `choices`",
        ),
    ],
)
def test_error_names_the_fix(tmp_path, old, new, words):
    (error,) = lint(parse_draft(write(tmp_path, old, new)))
    assert words in error.message


@pytest.mark.parametrize("place", ["Intro.", "Prose."])
def test_image_gets_a_warning_unless_it_is_code(tmp_path, place):
    (warning,) = find_warnings(parse_course(write(tmp_path, place, "See ![logo](logo.png), not `![a](b.png)`.")))
    assert "the image `logo.png` is not shown" in warning.message
