"""The answers of an author's own course: how they are read, and what the linter refuses."""

from contextlib import closing

import pytest

from pghalab.course.answers.pages import format_page, list_commands
from pghalab.course.journal.sheet import format_sheet
from pghalab.course.parsing.file_watch import FileWatch
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.search import CourseSearch

DEFINITION = "id: acme\ntitle: Acme\ncredit: Acme\nnode_prefix: db\nanswer_names: {/srv/acme: DATA_DIR}\n"
LESSON = """---
id: rules
title: Our rules
---
## Check the rules

```yaml step
id: check
kind: command
node: db1
command: |
  psql -h db2 -c "table rules" | grep audit
  du -s /srv/acme
expect: audit
no_check: It only prints.
```

## On your own cluster

```yaml step
id: own
kind: read
answers: audit
```
"""
FRONT = "question: Is the audit on?\nlesson: rules\n"
TEXT = '1. It must print a row:\n   {{command check: psql … "table rules"}}\n   {{command check: du}}'


def load(folder, text=TEXT, front=FRONT, definition=DEFINITION):
    (folder / "answers").mkdir(exist_ok=True)
    (folder / "course.yaml").write_text(definition)
    (folder / "01-rules.md").write_text(LESSON)
    (folder / "answers/audit.md").write_text(f"---\n{front}---\n\n{text}\n", encoding="utf-8")
    return load_course(folder)


def test_answer_has_the_commands_of_its_step_without_the_labs_values(tmp_path):
    course = load(tmp_path)
    (answer,) = course.answers
    assert lint(course) == []
    assert list_commands(answer) == ['psql -h SERVER2 -c "table rules"\ndu -s DATA_DIR']
    assert format_page(course, answer).endswith("your own values. Practise: lesson 1, Our rules.")


def test_step_shows_the_same_answer(tmp_path):
    course = load(tmp_path)
    assert course.step("acme/own").prose == f"**Is the audit on?**\n\n{course.answers[0].text}"


def test_answer_can_name_a_node_itself(tmp_path):
    (answer,) = load(tmp_path, front=f"{FRONT}names: {{db2: REPLICA}}\n").answers
    assert "psql -h REPLICA" in answer.text


def test_name_does_not_replace_the_end_of_a_longer_word(tmp_path):
    (answer,) = load(tmp_path, front=f"{FRONT}names: {{les: END, table: WORD}}\n").answers
    assert '"WORD rules"' in answer.text


@pytest.mark.parametrize("message", ["… audit is off", "audit is off …", "… audit … off …"])
def test_message_may_begin_or_end_with_a_gap(tmp_path, message):
    with closing(CourseSearch(load(tmp_path, front=f"{FRONT}messages: [{message}, …]\n"))) as search:
        assert search.search("ERROR: the audit is off today").is_exact
        assert not search.search("ERROR: the audit is on today").is_exact


def test_declared_placeholder_is_explained(tmp_path):
    course = load(tmp_path, definition=f"{DEFINITION}placeholders: {{DATA_DIR: our data, UNUSED: nothing}}\n")
    page = format_page(course, course.answers[0])
    assert "- `DATA_DIR`: our data" in page and "UNUSED" not in page


def test_answer_without_a_lesson_says_so(tmp_path):
    course = load(tmp_path, "Read the manual.", "question: Why?\n")
    assert format_page(course, course.answers[0]) == "The course does not practise this.\n\nRead the manual."


@pytest.mark.parametrize(
    ("text", "line", "message"),
    [
        ("{{command nowhere}}", 6, "the course has no step `nowhere`"),
        ("{{command own}}", 6, "the step `own` has no command"),
        ("Run:\n{{command check: ls}}", 7, "no line of the step `check` begins with `ls`"),
        ("{{command check: du … -h}}", 6, "does not contain `-h`"),
        ("Run:\n\n```sh\nrm -r /srv\n```", 9, "no step runs `rm -r /srv`"),
        ("Run:\n\n    vacuumdb --all", 8, "no step runs `vacuumdb --all`"),
        ("Run `psql -c vacuum`.", 6, "no step runs `psql -c vacuum`"),
        ("Log in to db2.", 6, "`db2` exists only in the lab"),
    ],
)
def test_mistake_in_the_text_is_reported(tmp_path, text, line, message):
    (problem,) = lint(load(tmp_path, text))
    assert (problem.path.name, problem.line) == ("audit.md", line) and message in problem.message


@pytest.mark.parametrize(
    ("front", "message"),
    [
        ("lesson: rules\n", "needs `question`"),
        (f"{FRONT}also: [\n", "not valid YAML"),
        (f"{FRONT}mesages: [a]\n", "unknown key `mesages` in the front matter; similar: messages"),
        (f"{FRONT}also: [404]\n", "`also` must have only texts"),
        (f"{FRONT}names: audit\n", "`names` must be a mapping"),
        (f"{FRONT}severity: grave\n", "`severity` must be one of critical, error, warning, normal"),
        ("question: Why?\nlesson: nowhere\n", "no lesson and no step `nowhere`"),
        (f"{FRONT}tested_by: {{vacuumdb: test.sh}}\n", "no command that begins with `vacuumdb`"),
    ],
)
def test_mistake_in_the_front_matter_is_reported(tmp_path, front, message):
    (problem,) = lint(load(tmp_path, front=front))
    assert message in problem.message


@pytest.mark.parametrize(
    ("text", "more"),
    [
        ("Run `du -s DIRECTORY`.", ""),
        ("```sh\nvacuumdb --all\n```", "tested_by: {vacuumdb: test.sh}\n"),
        ("Set `audit: on`.\n\n```yaml\naudit: on\n```", ""),
    ],
)
def test_proven_command_and_setting_are_accepted(tmp_path, text, more):
    assert lint(load(tmp_path, text, FRONT + more)) == []


def test_step_with_an_unknown_answer_is_reported(tmp_path):
    load(tmp_path)
    # Before pghalab had answers, an author may have kept solutions there.
    (tmp_path / "answers/audit.md").write_text("# Solutions\n")
    (problem,) = lint(load_course(tmp_path))
    assert problem.path.name == "01-rules.md" and "no answer `audit`" in problem.message


def test_file_from_windows_is_read(tmp_path):
    expected = load(tmp_path).answers[0].text
    path = tmp_path / "answers/audit.md"
    text = path.read_text(encoding="utf-8").replace("question:", "Question:")
    path.unlink()
    path.with_name("Audit.MD").write_text(text, encoding="utf-8-sig", newline="\r\n")
    assert load_course(tmp_path).find_answer("audit").text == expected


def test_saved_answer_is_noticed(tmp_path):
    load(tmp_path)
    watch = FileWatch(tmp_path)
    load(tmp_path, "Other text.")
    assert [watch.has_changed(), watch.has_changed()] == [False, True]


def test_extending_course_keeps_the_answers_and_commands_of_its_lessons(tmp_path):
    more = "extends: builtin\nhide: [lag]\nsheet: {Look: {Is the <audit> on?: 'check: du'}}\n"
    course = load(tmp_path, definition=DEFINITION + more)
    assert lint(course) == []
    assert course.find_answer("rewind") and course.find_answer("audit") and not course.find_answer("wal-full")
    sheet = format_sheet(course, course.lessons)
    assert "Is the &lt;audit&gt; on?" in sheet and "When did the leader" in sheet and "Which slot" not in sheet
    assert "Configure HAProxy" in sheet


def test_sheet_drops_the_answers_of_a_hidden_lesson(tmp_path):
    course = load(tmp_path, definition=f"{DEFINITION}extends: builtin\nhide: [hanging]\n")
    assert lint(course) == [] and "a leader that hangs" not in format_sheet(course, course.lessons)


def test_sheet_with_an_unknown_answer_is_reported(tmp_path):
    (problem,) = lint(load(tmp_path, definition=f"{DEFINITION}sheet: {{Look: {{Why?: ask nothing}}}}\n"))
    assert problem.message == "`sheet`: the course has no answer `nothing` with a `lesson`"


def test_outage_pattern_without_a_number_is_reported(tmp_path):
    failures = "failures: {A crash: {measured_by: check, setting: ttl, outage: 'gap (.+)'}}\n"
    (problem,) = lint(load(tmp_path, definition=DEFINITION + failures))
    assert problem.message == "`failures`: `outage` finds no number in the `expect` of a step `check`"


def test_sheet_with_an_unknown_step_is_reported(tmp_path):
    (problem,) = lint(load(tmp_path, definition=f"{DEFINITION}sheet: {{Look: {{Why?: nowhere}}}}\n"))
    assert problem.message == "`sheet`: the course has no step `nowhere`"


def test_course_without_answers_finds_its_steps(tmp_path):
    (tmp_path / "course.yaml").write_text(f"{DEFINITION}questions: {{Is the audit on?: check}}\n")
    (tmp_path / "01-rules.md").write_text(LESSON.replace("answers: audit\n", ""))
    with closing(CourseSearch(load_course(tmp_path))) as search:
        results = search.search("audit")
    assert not results.answers and (results.steps[0].title, results.steps[0].step.id) == (
        "Is the audit on?",
        "acme/check",
    )
