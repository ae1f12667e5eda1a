"""A course that was written for an earlier release still finds the built-in commands and steps that it names."""

import pytest

from pghalab.course.answers.commands import UnknownCommand, find_command, read_former_commands
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from tests.support.course.shipped import shipped_course

LESSON = """---
id: rules
title: Our rules
---
## Check the rules

```yaml step
id: check
needs: [replication-stat]
kind: command
node: pgha1
command: psql -c "table rules"
expect: audit
no_check: It only prints.
```
"""
ANSWER = """---
question: Which version of etcd is installed?
lesson: rules
---

1. Print it:
   {{command deploy-versions: etcd --version |}}
"""


@pytest.fixture(scope="module")
def course(tmp_path_factory):
    folder = tmp_path_factory.mktemp("acme")
    (folder / "answers").mkdir()
    (folder / "course.yaml").write_text("id: acme\ntitle: Acme\ncredit: Acme\nextends: builtin\n")
    (folder / "01-rules.md").write_text(LESSON)
    (folder / "answers/versions.md").write_text(ANSWER)
    return load_course(folder)


def test_course_with_former_commands_and_step_ids_has_no_problems(course):
    assert [str(problem) for problem in lint(course)] == []
    assert "etcd --version | head -n 1" in course.answers[-1].text


def test_each_former_command_is_found_by_its_first_line(course):
    for name, text in read_former_commands().items():
        first_line = text.splitlines()[0]
        _, command = find_command(course, f"{name}: {first_line}")
        assert command.startswith(first_line), name


def test_removed_step_keeps_its_own_command(course):
    step, command = find_command(course, "etcd-log")
    assert command == read_former_commands()["etcd-log"].strip()
    assert command != step.kind.target.command.strip()


def test_built_in_answers_may_use_only_current_commands():
    with pytest.raises(UnknownCommand):
        find_command(shipped_course(), "deploy-versions: etcd --version |")
