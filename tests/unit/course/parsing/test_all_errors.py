"""One run of the linter lists all independent errors, and none that only follows from another."""

import random

import pytest

from pghalab import cli
from pghalab.course.parsing.course_folder import MAX_ERRORS_PER_FILE, parse_course, parse_draft
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course

DEFINITION = """id: acme
title: Acme
credit: Acme
routes:
  short: {title: Short, lessons: [sync]}
sheet: {Look: {List the servers: sync-list}}
"""
LESSON = """---
id: sync
title: Synchronous replication
minutes: 5
end: sync-end
---
## Predict

```yaml step
id: sync-guess
kind: question
answered_by: sync-list
question:
  text: How many?
  choices:
    - {text: One, explain: It is., right: true}
    - {text: Two, explain: It is not.}
```

## List

```yaml step
id: sync-list
kind: command
node: pgha1
user: postgres
timeout: 30
command: patronictl list
expect: pgha1 leads
mark: leads
keeps: {old_leader: '(\\w+) leads'}
needed_until: sync-end
checks:
  - output: {contains: [leads]}
    within: 5
  - process: {name: patroni}
```

## End

```yaml step
id: sync-end
kind: repair
needs: sync-list
node: "{{old_leader}}"
command: patronictl resume
silent: true
hints: [Resume it.]
checks:
  - process: {on: "{{old_leader}}", name: etcd}
```
"""
ANSWER = "---\nquestion: Who leads?\nlesson: sync\nalso: [leader]\n---\n{{command sync-list}}\n"
MISTAKES = [
    ("title: Acme", "title: [Acme]", "`title` must be text"),
    ("credit: Acme", "credt: Acme", "unknown key `credt`"),
    ("title: Synchronous", "titel: Synchronous", "unknown key `titel`"),
    ("minutes: 5", "minutes: five\nneeds: [basics]", "`minutes` must be", "lesson `basics` does not exist"),
    ("explain: It is., ", "", "choice 1 (`One`) needs"),
    (", explain: It is not.", "", "choice 2 (`Two`) needs"),
    ("node: pgha1", "nodes: pgha1", "unknown key `nodes`"),
    ("user: postgres", "user: admin", "`user` must be one of"),
    ("timeout: 30", "timeout: soon", "`timeout` must be a number"),
    ("expect: pgha1 leads", "expect: [pgha1 leads]", "`expect` must be text"),
    ("within: 5", "within: long", "`within` must be"),
    ("process: {name: patroni}", "proces: {name: patroni}", "unknown check `proces`"),
    ("hints: [Resume it.]", "hints: Resume it.", "`hints` must be a list"),
    ("name: etcd", "name: etcd, colour: red", "unknown parameter `colour`"),
    ("also: [leader]", "also: leader\nseverity: bad", "`also` must be a list", "`severity` must be one of"),
]
HIDING_MISTAKES = [
    ("id: acme", "id: Acme", "lower-case words"),
    ("id: sync\n", "", "needs `id`"),
    ("title: Synchronous replication", "title: Sync: yes", "not valid YAML"),
    ("end: sync-end", "ends: sync-end", "unknown key `ends`"),
    ("## List", "# List", "begin the heading"),
    ("## List", "List", "this section has a step already"),
    ("id: sync-list\n", "", "needs an `id`"),
    ("id: sync-end\n", "", "needs an `id`"),
    ("node: pgha1", "node: {{leader}}", "in quotes"),
    ("kind: command", "kind: comand", "`kind` must be one of"),
    ("command: patronictl list", "comand: patronictl list", "unknown key `comand`"),
    ("keeps:", "keep:", "unknown key `keep`"),
    ("checks:\n  - output", "check:\n  - output", "unknown key `check`"),
    ("- output: {contains: [leads]}\n    within: 5", "- output", "write a check as"),
    ("silent: true", "silent: yes", "`silent` must be true or false"),
    ("right: true", "correct: true", "choice 1: a choice has"),
    ("question: Who", "questoin: Who", "unknown key `questoin`"),
]


def write(folder, *mistakes):
    (folder / "answers").mkdir(exist_ok=True)
    for name, text in {"course.yaml": DEFINITION, "01-sync.md": LESSON, "answers/who.md": ANSWER}.items():
        written = text
        for old, new, *_ in mistakes:
            written = written.replace(old, new, 1)
        (folder / name).write_text(written)
    return folder


def assert_reported(folder, *mistakes):
    errors = [str(problem) for problem in lint(parse_draft(write(folder, *mistakes)))]
    expected = [words for _, _, *messages in mistakes for words in messages]
    assert [words for words in expected if not any(words in error for error in errors)] == [], errors
    assert len(errors) == len(expected), errors


def test_draft_without_errors_is_the_course(tmp_path):
    assert_reported(tmp_path)
    assert parse_draft(tmp_path) == load_course(tmp_path)


@pytest.mark.parametrize("mistake", MISTAKES + HIDING_MISTAKES, ids=lambda mistake: mistake[2])
def test_mistake_has_no_follow_up(tmp_path, mistake):
    assert_reported(tmp_path, mistake)


def test_all_mistakes_are_reported_at_once(tmp_path, capsys):
    assert_reported(tmp_path, *MISTAKES)
    for command in (["lint"], ["course", "test"]):
        assert cli.main([*command, str(tmp_path)]) == 1
        assert len(capsys.readouterr().out.splitlines()) == sum(len(mistake) - 2 for mistake in MISTAKES)


def test_invalid_yaml_hides_only_its_own_block(tmp_path):
    others = [mistake for mistake in MISTAKES if mistake[0].startswith(("minutes", "hints", "name: etcd"))]
    assert_reported(tmp_path, ("text: How many?", "text: Guess: how many?", "not valid YAML"), *others)


def test_lesson_with_an_error_is_loaded_only_as_a_draft(tmp_path):
    write(tmp_path, ("user: postgres", "user: admin"))
    assert parse_course(tmp_path).lessons == () == load_course(tmp_path).lessons


def test_number_of_errors_is_limited(tmp_path):
    write(tmp_path, ("user: postgres", "\n".join(f"key{number}: 1" for number in range(5000))))
    errors = [problem.message for problem in lint(parse_draft(tmp_path)) if problem.path.name == "01-sync.md"]
    assert len(errors) == MAX_ERRORS_PER_FILE + 1 and "the rest are not listed" in errors[-1]


def test_draft_has_errors_if_the_loader_has(tmp_path):
    chance = random.Random(3)
    values = ["", "5", "true", "text", "[]", "[1]", "[a]", "{}", "{a: 1}", "[{a: 1}]", "[", "null"]
    lines = [line for line in (DEFINITION + LESSON + ANSWER).splitlines() if ":" in line]
    for _ in range(200):
        changed = chance.sample(lines, chance.randrange(1, 5))
        write(tmp_path, *((line, f"{line.partition(':')[0]}: {chance.choice(values)}") for line in changed))
        assert bool(lint(parse_draft(tmp_path))) == bool(lint(parse_course(tmp_path)))
