"""A step's command, divided for an audience."""

import subprocess

import pytest

from pghalab.course.command_lines import break_lines, split_commands
from pghalab.course.steps import CommandStep
from pghalab.presenter.pages import is_typed
from tests.support.course.shipped import shipped_course


@pytest.mark.parametrize(
    "commands",
    [
        ["ls", "psql -c 'select 1'"],
        ["ls &&\n  pwd", "ls |\n  wc", "ls \\\n  /tmp"],
        ['psql -c "select 1,\n  2"', "# It's a comment.\nls"],
        ["ls", "for n in 1 2; do\n  echo $n\ndone\npwd"],
        ["ls", "cat <<END\none\nEND"],
        ["now=$(\n  date\n)"],
    ],
)
def test_commands_are_split_where_a_shell_shows_a_prompt(commands):
    assert split_commands("\n".join(commands)) == commands


def test_each_command_of_the_course_is_complete():
    texts = [
        step.kind.command for step in shipped_course().steps if isinstance(step.kind, CommandStep) and is_typed(step)
    ]
    parts = [part for text in texts if len(split_commands(text)) > 1 for part in split_commands(text)]
    assert parts
    for part in parts:
        result = subprocess.run(["bash", "-n"], input=part, text=True, capture_output=True, check=False)
        assert (result.returncode, result.stderr) == (0, ""), part


def test_long_command_is_broken_between_words_and_means_the_same():
    command = """printf %s/ "select a, b, c, d, e from writes where name = 'x y' order by 1" 'a b c' --last-word"""
    broken = break_lines(command, 40, 18)
    assert all(len(row) < 40 for row in (" " * 18 + broken).split("\n"))
    assert broken.count(" \\\n") == broken.count("\n") > 1
    before, after = (subprocess.check_output(["bash", "-c", text]) for text in (command, broken))
    assert before == after


def test_nested_command_is_not_broken():
    command = """echo "$(echo 'one two three four five six seven')" """
    assert break_lines(command, 30, 10) == command


def test_line_that_begins_a_here_document_is_broken_and_its_text_is_not():
    text = "a line that is much wider than the terminal, with a \\ and `quotes`"
    command = f"grep -n -e terminal -e quotes - <<'PATCH'\n{text}\nPATCH"
    broken = break_lines(command, 40, 18)
    head, _ = broken.split(f"\n{text}\n")
    assert all(len(row) < 40 for row in (" " * 18 + head).split("\n"))
    before, after = (subprocess.check_output(["bash", "-c", text]) for text in (command, broken))
    assert before == after


@pytest.mark.parametrize(
    "command",
    [
        "psql --quiet --no-align -c 'select one, two,\n  three'",
        "ssh pgha2 'cat > /tmp/a-long-name <<END\none\nEND'",
        "cat $(echo one two three four) <<END\none\nEND",
    ],
)
def test_other_commands_of_several_lines_are_not_broken(command):
    assert break_lines(command, 30, 10) == command


def test_here_document_of_lesson_12_fits_a_projector():
    command = shipped_course().step("hba-reports").kind.command
    assert all(len(row) < 100 for row in (" " * 18 + break_lines(command, 100, 18)).split("\n"))
