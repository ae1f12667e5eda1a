import pytest

from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.loader import load_course
from pghalab.course.parsing.titles import read_titles
from pghalab.course.steps import QuestionStep, ReadStep
from tests.support.course.lesson_files import define_course, write_lesson
from tests.support.course.shipped import shipped_course

GOOD = """---
id: one
title: A lesson
minutes: 5
credit: Somebody
needs: []
---
Intro with a fence:

```
## not a heading
```

## First

Prose.

```yaml step
id: one-start
kind: command
node: pgha1
command: |
  echo 1
  echo 2
checks:
  - process: {on: [pgha1], name: etcd, running: false}
    within: 3
  - containers: {}
```

Read this later.

## Only prose

Nothing to run.
"""


def write(folder, text, name="01-one.md"):
    path = folder / name
    write_lesson(path, text)
    return path


def test_lesson_is_loaded(tmp_path):
    write(tmp_path, GOOD)
    course = load_course(tmp_path)
    assert course.problems == ()
    (lesson,) = course.lessons
    assert (lesson.id, lesson.number, lesson.minutes) == ("one", 1, 5)
    assert "## not a heading" in lesson.intro
    first, second = lesson.steps
    assert (first.title, first.prose, first.after) == ("First", "Prose.", "Read this later.")
    assert first.kind.target.command == "echo 1\necho 2"
    assert [check.name for check in first.checks] == ["process", "containers"]
    assert first.checks[0].params == {"on": ["pgha1"], "name": "etcd", "running": False}
    assert (first.checks[0].within, first.checks[0].line) == (3.0, 26)
    assert first.checks[1].params == {}
    assert (second.kind, second.id) == (ReadStep(), "one-only-prose")


def test_lesson_links_to_the_manual(tmp_path):
    write(tmp_path, GOOD.replace("minutes: 5", "manual: https://example.org/ha.html#QUORUM"))
    (lesson,) = load_course(tmp_path).lessons
    assert lesson.manual == "https://example.org/ha.html#QUORUM"


@pytest.mark.parametrize(
    ("old", "new", "line", "words"),
    [
        ("id: one\n", "id: one\nid: two\n", 3, "duplicate key"),
        ("needs: []", "sneeze: 1", 6, "unknown key `sneeze`"),
        ("minutes: 5", "manual: javascript:alert(1)", 4, "`manual` must be one URL that begins with `https://`"),
        ("minutes: 5", "manual: https://", 4, "`manual` must be one URL"),
        ("minutes: 5", "manual: https://example.org/a b", 4, "`manual` must be one URL"),
        ("minutes: 5", 'manual: "https://example.org/\\e"', 4, "`manual` must be one URL"),
        ("minutes: 5", "manual: [https://example.org]", 4, "`manual` must be one URL"),
        ("minutes: 5", "minutes: soon", 4, "`minutes`"),
        ("minutes: 5", "minutes: 601", 4, "`minutes` must be a whole number from 1 to 600"),
        ("minutes: 5", "part: mend", 4, "`part` must be one of build, break, run, diagnose, migrate; found `mend`"),
        ("minutes: 5", "part: [build]", 4, "`part` must be one of"),
        ("kind: command", "kind: command\npause: 2.5", 21, "`pause` must be a whole number"),
        ("kind: command", "kind: command\npause: true", 21, "`pause` must be a whole number"),
        ("kind: command", "kind: command\npause: 0", 21, "`pause` must be a whole number of seconds from 1 to 600"),
        ("kind: command", "kind: command\npause: 601", 21, "`pause` must be a whole number of seconds from 1 to 600"),
        ("kind: command", "kind: command\nwatch: logs", 21, "unknown pane `logs`; known are map, nodes, writes"),
        ("kind: command", "kind: magic", 20, "`kind` must be one of"),
        ("node: pgha1\n", "nodes: pgha1\n", 21, "unknown key `nodes`"),
        ("node: pgha1\n", "", 20, "needs `node`"),
        ("id: one-start", "id: One Start", 19, "lower-case words"),
        ("    within: 3", "    within: soon", 26, "`within`"),
        ("  - containers: {}", "  - containers", 28, "write a check"),
        ("  - containers: {}", "  - a: {}\n    b: {}", 28, "one name"),
        ("kind: command", "kind: command\nquestion: {}", 21, "is not allowed"),
        ("checks:", "match: [typed nmber]\nchecks:", 25, "`match`: `typed nmber`: unknown type `nmber`"),
        ("kind: command", "kind: [", 20, "not valid YAML"),
        ("---\nIntro", "Intro", 1, "not closed"),
        ("```\n\nRead", "\nRead", 18, "not closed"),
        ("node: pgha1\n", "node: pgha1\n\x1b[31m\n", 22, "control characters are not allowed"),
    ],
)
def test_invalid_lesson_is_reported_with_line(tmp_path, old, new, line, words):
    assert old in GOOD
    path = write(tmp_path, GOOD.replace(old, new, 1))
    course = load_course(tmp_path)
    assert course.lessons == ()
    (problem,) = course.problems
    assert words in problem.message
    assert abs(problem.line - line) <= (3 if "valid YAML" in words or words == "not closed" else 0), str(problem)
    assert str(problem).startswith(f"{path}:{problem.line}: ")


@pytest.mark.parametrize(
    ("row", "words"),
    [
        ("node: {{leader}}", "put a text that starts with { or [ in quotes"),
        ('node: "pgha1', "this quote is not closed"),
        ("node:pgha1", "with a space after the colon"),
        ('node: "pgha" 1', "put the whole text in quotes"),
        ("node: [pgha1", "close the list with ]"),
    ],
)
def test_mistake_in_yaml_names_its_line_and_fix(row, words, tmp_path):
    write(tmp_path, GOOD.replace("node: pgha1", row))
    (problem,) = load_course(tmp_path).problems
    assert problem.line == 21 and words in problem.message, str(problem)


@pytest.mark.parametrize("rest", ["", "hints: [one]\n"])
def test_table_of_psql_needs_an_indentation_indicator(rest, tmp_path):
    """Its first line begins with a space, which YAML takes for the indentation."""
    table = " name \n------\n one\n(1 row)"
    expected = "".join(f"  {line}\n" for line in table.splitlines())
    write(tmp_path, GOOD.replace("checks:", f"expect: |\n{expected}{rest}checks:"))
    (problem,) = load_course(tmp_path).problems
    assert "write `|2`" in problem.message
    write(tmp_path, GOOD.replace("checks:", f"expect: |2\n{expected}{rest}checks:"))
    course = load_course(tmp_path)
    assert course.problems == ()
    assert course.steps[0].expect == table and course.steps[0].kind.target.command == "echo 1\necho 2"


TWO_STEPS = """---
id: two
title: Two steps
credit: Somebody
---
## One

```yaml step
id: two-one
kind: wait
checks: [containers: {}]
```

## Two

```yaml step
id: two-two
kind: wait
checks: [containers: {}]
```
"""


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("\n", "\r\n"),
        ("\n", "\r"),
        ("---\nid: two\n", "\ufeff---\nid: two\n"),
        (" ", "\u00a0"),
        ("## Two", "##Two"),
        ("## Two", "##\tTwo"),
        ("## Two", "  ## Two ##"),
        ("```yaml step", "```yml step"),
        ("```yaml step", " ``` YAML\tStep"),
        ("id: ", "id:\t"),
    ],
)
def test_other_spelling_of_a_lesson_is_read(tmp_path, old, new):
    write(tmp_path, TWO_STEPS.replace(old, new))
    course = load_course(tmp_path)
    assert course.problems == ()
    assert [(step.id, step.title, step.kind.name) for step in course.steps] == [
        ("two-one", "One", "wait"),
        ("two-two", "Two", "wait"),
    ]


def test_lesson_in_utf_16_is_refused(tmp_path):
    (define_course(tmp_path) / "01-two.md").write_bytes(TWO_STEPS.encode("utf-16"))
    (problem,) = load_course(tmp_path).problems
    assert problem.path.name == "01-two.md" and "not UTF-8" in problem.message


@pytest.mark.parametrize(
    ("old", "new", "line", "words"),
    [
        ("## One", "One", 8, "this step has no heading"),
        ("## Two", "Two", 16, "this section has a step already"),
        ("## Two", "### Two", 16, "this section has a step already"),
        ("## Two", "# Two", 14, "begin the heading of a step with `##`: `## Two`"),
        ("## Two", "##", 14, "this heading has no text"),
        ("kind: wait\nchecks: [containers: {}]\n```\n\n", "kind: “wait”\n```\n\n", 10, "use straight ones"),
        ("```yaml step\nid: two-two", "```yaml steps\nid: two-two", 17, "this step is not read"),
        ("```yaml step\nid: two-two", "```yaml\nid: two-two", 17, "this step is not read"),
        ("```yaml step\nid: two-two", "```\nID: two-two", 17, "this step is not read"),
        (
            "containers: {}]\n```\n\n## Two",
            "containers: {}]\n\n## Two",
            8,
            "not closed before the next one",
        ),
        ("```yaml step\nid: two-two", "``yaml step\nid: two-two", 20, "this code fence is not closed"),
        ("```yaml step\nid: two-two", "\t```yaml step\nid: two-two", 20, "this code fence is not closed"),
    ],
)
def test_step_that_would_be_lost_is_reported(tmp_path, old, new, line, words):
    assert old in TWO_STEPS
    write(tmp_path, TWO_STEPS.replace(old, new))
    (problem,) = load_course(tmp_path).problems
    assert (problem.line, words in problem.message) == (line, True), str(problem)


def test_files_are_read_in_the_order_of_their_numbers(tmp_path):
    for number, name in enumerate(("1-a.md", "2-b.MD", "10-c.md")):
        write(tmp_path, GOOD.replace("one", f"lesson{number}"), name)
    assert [lesson.number for lesson in load_course(tmp_path).lessons] == [1, 2, 10]


def test_lesson_file_with_another_name_is_reported(tmp_path):
    write(tmp_path, GOOD)
    write(tmp_path, "# About these lessons\n", "README.md")
    write(tmp_path, GOOD, "02-two.md~")
    for name in ("02-two.md.txt", "02_two.md", "two.md"):
        write(tmp_path, GOOD, name)
    problems = load_course(tmp_path).problems
    assert [problem.path.name for problem in problems] == ["02-two.md.txt", "02_two.md", "two.md"]


def test_lessons_are_grouped_by_part(tmp_path):
    write(tmp_path, GOOD)
    assert [heading for heading, _ in load_course(tmp_path).parts] == [""]
    write(tmp_path, "---\nid: two\ntitle: Two\npart: run\nminutes: 7\ncredit: Somebody\n---\n## Two\n", "02-two.md")
    write(tmp_path, "---\nid: three\ntitle: Three\npart: build\ncredit: Somebody\n---\n## Three\n", "03-three.md")
    parts = [(heading, [lesson.id for lesson in lessons]) for heading, lessons in load_course(tmp_path).parts]
    assert parts == [("Build it", ["one", "three"]), ("Run it", ["two"])]


@pytest.mark.parametrize("data", [b"", b"\xff\xfe\x00", b"---\n", b"---\n- 1\n---\n## x\n", b"\x00" * 50])
def test_damaged_lesson_is_left_out(tmp_path, data):
    write(tmp_path, GOOD, "02-good.md")
    (tmp_path / "01-bad.md").write_bytes(data)
    course = load_course(tmp_path)
    assert [lesson.id for lesson in course.lessons] == ["one"]
    assert [problem.path.name for problem in course.problems] == ["01-bad.md"]


def test_duplicate_step_id_is_reported(tmp_path):
    write(tmp_path, GOOD)
    write(tmp_path, GOOD.replace("id: one\n", "id: two\n"), "02-two.md")
    course = load_course(tmp_path)
    assert [lesson.id for lesson in course.lessons] == ["one"]
    assert "`one-start` is already used in 01-one.md, line 1" in course.problems[0].message


def test_faulty_lesson_is_left_out(tmp_path):
    bad = write(tmp_path, GOOD.replace("containers: {}", "containrs: {}"))
    rest = GOOD.replace("id: one", "id: two").replace("needs: []", "needs: [one]")
    write(tmp_path, rest, "02-two.md")
    course = load_course(tmp_path)
    assert [lesson.id for lesson in course.lessons] == ["two"]
    (problem,) = course.problems
    assert str(problem).startswith(f"{bad}:28: unknown check `containrs`")
    assert len(parse_course(tmp_path).lessons) == 2


@pytest.mark.parametrize(
    "step",
    [
        "timeout: " + "9" * 400,
        "timeout: .nan",
        "checks: [{output: {matches: '('}}]",
        "checks:\n  - containers: {}\n    within: .nan",
        "checks:\n  - containers: {}\n    within: " + "9" * 400,
    ],
    ids=["long timeout", "timeout nan", "no expression", "within nan", "long within"],
)
def test_extreme_values_are_reported(tmp_path, step):
    start = GOOD.index("checks:")
    write(tmp_path, GOOD[:start] + step + "\n" + GOOD[GOOD.index("```\n\nRead") :])
    course = load_course(tmp_path)
    assert course.lessons == ()
    assert course.problems[0].line >= 19


def test_question_needs_one_correct_choice(tmp_path):
    question = """id: q
kind: question
question:
  text: Which?
  choices:
    - {text: A, explain: No., right: true}
    - {text: B, explain: Yes., right: %s}"""
    body = GOOD.replace(GOOD[GOOD.index("id: one-start") : GOOD.index("```\n\nRead")], question + "\n")
    write(tmp_path, body % "false")
    assert load_course(tmp_path).lessons[0].steps[0].kind == QuestionStep("Which?", ("A", "B"), 0, ("No.", "Yes."))
    write(tmp_path, body % "true")
    assert "one of them correct; found 2, 2 correct" in load_course(tmp_path).problems[0].message
    more = "\n    - {text: C, explain: No.}" * 3
    path = write(tmp_path, body.replace("\n```\n\nRead", f"{more}\n```\n\nRead") % "false")
    (problem,) = load_course(tmp_path).problems
    assert str(problem) == f"{path}:21: a question needs 2 to 4 choices, one of them correct; found 5, 1 correct"


def test_missing_lesson_folder_is_reported(tmp_path):
    assert "cannot be read" in load_course(tmp_path / "none").problems[0].message


def test_titles_match_the_course():
    listed = [(one.id, one.number, one.title, one.minutes, one.optional) for one in read_titles().teaching_order]
    read = [(one.id, one.number, one.title, one.minutes, one.optional) for one in shipped_course().teaching_order]
    assert listed == read and len(listed) >= 17


def test_first_screen_has_the_routes_of_the_course():
    routes = shipped_course().definition.routes
    assert routes
    assert read_titles().definition.routes == routes
