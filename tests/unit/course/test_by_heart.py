"""The commands to know by heart: in typed text, in steps, and in the linter."""

import pytest

from pghalab.course.by_heart import find_recallable_command, list_used_commands
from pghalab.course.captured_values import find_values
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.course import write_course

LIST = "patronictl list"
START = "sudo systemctl start patroni"
KILL = "killall -9 patroni postgres"
LISTED = (LIST, START, KILL)
STEP = "id: some\nkind: command\nnode: pgha1\ncommand: patronictl list\nno_check: it only prints\nsilent: true"
DEFINITION = "id: acme\ntitle: Ours\ncredit: Acme\n"


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("patronictl -c /pgha/config/patroni.yaml list -e | grep Leader", [LIST]),
        ("systemctl start patroni && patronictl \\\n list", [LIST, START]),
        ("sleep 8; sudo killall -9 postgres patroni", [KILL]),
        ("killall patroni postgres", []),
        ("sudo systemctl start etcd; pgrep patroni", []),
        ("echo patronictl list", []),
        ("patronictl list --help", []),
        ("", []),
    ],
)
def test_command_is_recognised_with_other_options(text, named):
    assert list_used_commands(LISTED, text) == named


@pytest.mark.parametrize(
    ("command", "listed"),
    [
        ("patronictl list | grep Leader", LIST),
        ("patronictl list <replica>", LIST),
        ("patronictl list -e", "patronictl list -e"),
        ("patronictl list; sleep 5", ""),
        ("patronictl list || true", ""),
        ("patronictl list > /tmp/members", ""),
        ("patronictl list \\\n  -f json", ""),
        ("echo | patronictl list", ""),
    ],
)
def test_step_asks_only_for_a_command_that_its_purpose_describes(tmp_path, command, listed):
    assert (
        find_recallable_command((*LISTED, "patronictl list -e"), write_course(tmp_path, STEP).step("some"), command)
        == listed
    )


@pytest.mark.parametrize("step", ["lost-all-etcd", "first-shop", "faults-2-repair"])
def test_step_for_all_nodes_setup_step_and_exercise_ask_for_nothing(step):
    assert find_recallable_command(LISTED, shipped_course().step(step), LIST) == ""


def list_problems(folder, definition, prose="Prose."):
    write_course(folder, STEP)
    lesson = folder / "01-one.md"
    lesson.write_text(lesson.read_text().replace("Prose.", prose))
    (folder / "course.yaml").write_text(DEFINITION + definition)
    return [problem.message for problem in lint(load_course(folder))]


@pytest.mark.parametrize(
    ("by_heart", "prose", "words"),
    [
        ("[patronictl list]", "Look.", "must have lines `command: purpose`"),
        ("{patronictl list: }", "Look.", "`patronictl list` needs its purpose"),
        ("{patronictl lsit: look}", "Look.", "no step of `kind: command` has `patronictl lsit`"),
        ("{patronictl list: look}", "Run `patronictl list -e`.", "the text of `some` prints `patronictl list`"),
        ("{patronictl list: look}", "```\npatronictl list\n```", "the text of `some` prints `patronictl list`"),
    ],
)
def test_lint_reports_problem(tmp_path, by_heart, prose, words):
    (problem,) = list_problems(tmp_path, f"by_heart: {by_heart}", prose)
    assert words in problem


def test_text_may_name_the_program(tmp_path):
    assert list_problems(tmp_path, "by_heart: {patronictl list: look}", "`patronictl` prints a `list`.") == []


def test_inherited_commands_are_asked_for_but_cause_no_problem(tmp_path):
    assert list_problems(tmp_path, "extends: builtin", "Run `patronictl list`.") == []
    assert load_course(tmp_path).definition.by_heart == shipped_course().definition.by_heart


@pytest.mark.parametrize("step", ["member-list", "secure-member-id"])
@pytest.mark.parametrize(
    "output",
    [
        "29111f285fc78705, started, pgha4, http://192.168.50.15:2380\nab6c7f1736bd6eb0, started, pgha5, http://",
        "| 29111f285fc78705 | started | pgha4 | http://192.168.50.15 |\n| ab6c7f1736bd6eb0 | started | pgha5 | http://",
    ],
)
def test_id_of_a_member_is_found_in_a_list_and_in_a_table(step, output):
    assert list(find_values(shipped_course().step(step), output).values()) == ["ab6c7f1736bd6eb0"]
