import pytest

from pghalab import cli
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from tests.support.fake_lab.course import write_course

COMMAND = "id: a\nkind: command\nnode: pgha1\ncommand: ls\n"


def test_course_has_no_problems():
    assert [str(problem) for problem in lint(load_course())] == []


@pytest.mark.parametrize(
    ("step", "words"),
    [
        (COMMAND, "needs `checks`, or `no_check`"),
        (COMMAND.replace("pgha1", "pgha9") + "no_check: x", ":16: unknown node `pgha9`"),
        (COMMAND.replace("ls", '"ls {{leadr}}"') + "no_check: x", ":17: unknown placeholder `{{leadr}}`; did you mean"),
        (COMMAND.replace("ls", "sleep 9 & wait") + "no_check: x", "`wait` also waits for servers"),
        (COMMAND + "no_check: x\ntimeout: 99999", "`timeout` must be at most"),
        (COMMAND + "no_check: x\nguard_reason: y", "must be used together"),
        (COMMAND + "no_check: x\ncorrection: y", "`correction` and `errata` must be used together"),
        (COMMAND + "no_check: x\nguard_reason: y\nguard: [{containers: {}}]", "needs `otherwise`"),
        (COMMAND + "no_check: x\nchecks: [{containers: {}}]", "both `checks` and `no_check`"),
        (COMMAND + "checks: [{etc: {}}]", "unknown check `etc`"),
        (COMMAND + "checks: [{process: {on: [pgha1]}}]", "needs `name`"),
        (COMMAND + "checks: [{process: {name: etcd, on: [pgha7]}}]", "unknown node `pgha7`"),
        (COMMAND + "checks: [{process: {name: etcd, on: some}}]", "unknown node `some`"),
        (COMMAND + "checks: [{process: {name: etcd, running: 1}}]", "`running` must be true or false"),
        (COMMAND + "checks: [{process: {name: etcd, colour: red}}]", "unknown parameter `colour`"),
        (COMMAND + "checks: [{path: {path: /x, type: pipe}}]", "`type` must be one of file, directory"),
        (COMMAND + "checks: [{output: {matches: '('}}]", "not a valid regular expression"),
        (COMMAND + "checks:\n  - containers: {}\n    within: 9999", "`within` must be at most"),
        (COMMAND + "no_check: x", "needs `expect` (`pghalab lint --record` writes it) or `silent: true`"),
        (COMMAND + "no_check: x\nsilent: true\nexpect: a", "has both `expect` and `silent`"),
        (COMMAND + "no_check: x\nsilent: true\nmatch: [free order]", "has `match` but no `expect`"),
        (COMMAND + "no_check: x\nexpect: a\nmatch: [typed number]", "`match`: no value has the type `number`"),
        (COMMAND + "checks: [{containers: {}, goal: '{{leader}} leads'}]", "`goal` must not contain `{{leader}}`"),
        (COMMAND + "checks: [{containers: {}, goal: '{{old}} is dead'}]", "`goal`: unknown placeholder `{{old}}`"),
        (COMMAND + "no_check: x\npage: false", "`page: false` needs a step of `kind: lab` without text"),
        (COMMAND.replace("ls", "sed -i s/a/b/ f") + "no_check: x", "show the lines in a `diff` block before"),
        (COMMAND + "no_check: x\nexpect: a\nmark: b", "`mark`: the expected output does not contain `b`"),
        (COMMAND + "no_check: x\nonly_if: [{containers: {}, for: rm}]", "no command of the step contains `rm`"),
        (COMMAND + "no_check: x\nonly_if: [{etc: {}}]", "unknown check `etc`"),
        ("id: a\nkind: action\naction: up\nonly_if: [{containers: {}}]", "`only_if` is not allowed in a step of kind"),
        ("id: a\nkind: action\naction: up", "needs `checks`"),
        ("id: a\nkind: read\nchecks: [{containers: {}}]", "`checks` is not allowed"),
    ],
)
def test_lint_reports_problem(tmp_path, step, words):
    problems = [str(problem) for problem in lint(write_course(tmp_path, step))]
    assert any(words in problem for problem in problems), problems


def test_only_built_in_steps_need_a_goal(tmp_path, monkeypatch):
    course = write_course(tmp_path, COMMAND + "checks: [{containers: {}}]")
    assert not any("`goal`" in problem.message for problem in lint(course))
    monkeypatch.setattr("pghalab.course.parsing.lint.LESSONS_FOLDER", course.lessons[0].path.parent)
    assert any("step `a` needs a `goal`" in problem.message for problem in lint(course))


def test_placeholders_of_other_programs_stay(tmp_path):
    course = write_course(
        tmp_path, COMMAND.replace("ls", '"echo {{ inventory_hostname }}"') + "no_check: x\nsilent: true"
    )
    assert [one.message for one in lint(course) if "notes" not in one.message] == []
    assert course.steps[0].kind.command == "echo {{ inventory_hostname }}"


def test_aliases_are_unique(tmp_path):
    first, *others = (f"id: {name}\naliases: {alias}\nkind: read" for name, alias in ("ab", "bz", "cz"))
    problems = [problem.message for problem in lint(write_course(tmp_path, first, *others))]
    assert "`aliases`: `b` is the id of a step" in problems
    assert "`aliases`: `z` is already an alias of step `b`" in problems


def test_needed_lessons_come_first(tmp_path):
    write_course(tmp_path, "id: a\nkind: read")
    path = tmp_path / "01-one.md"
    path.write_text(path.read_text().replace("minutes: 5", "minutes: 5\nneeds: [two, one]"), encoding="utf-8")
    words = [problem.message for problem in lint(load_course(tmp_path)) if "`notes`" not in problem.message]
    assert words == ["`needs`: lesson `two` does not exist", "`needs`: lesson `one` must come before this one"]


READ = "id: {}\nkind: read\n"
NOTED = READ + "notes: |\n  Say: a word.\n\n  Asked: Why? Because.\n"


@pytest.mark.parametrize(("kind", "count"), [("command", 1), ("lab", 0)])
def test_shown_command_must_not_hide_a_refusal(tmp_path, kind, count):
    step = f"id: switch\nkind: {kind}\nnode: pgha1\ncommand: patronictl switchover | grep Success\nno_check: a test"
    messages = [problem.message for problem in lint(write_course(tmp_path, step))]
    assert sum("hides the reason for a failure" in message for message in messages) == count


def test_lessons_need_presenter_notes(tmp_path):
    names = "abcdef"
    for name, steps, words in (
        ("none", [READ.format("a")], ["step `a` needs `notes`, because it opens the lesson"]),
        ("short", [NOTED.format("a"), READ.format("b")], []),
        ("asked", [READ.format("a") + "notes: Say something."], ["the lesson's `notes` need a paragraph"]),
        ("few", [NOTED.format(one) for one in "ab"] + [READ.format(one) for one in "cdef"], ["found 2"]),
        ("long", [NOTED.format(one) for one in "abc"] + [READ.format(one) for one in "def"], []),
        ("late", [READ.format("a"), *(NOTED.format(one) for one in names[1:])], ["step `a` needs `notes`"]),
    ):
        said = [problem.message for problem in lint(write_course(tmp_path / name, *steps))]
        assert len(said) == len(words), said
        assert all(word in message for word, message in zip(words, said, strict=True)), said


def test_lint_command_prints_file_and_line(tmp_path, capsys):
    write_course(tmp_path, COMMAND)
    assert cli.main(["lint", str(tmp_path)]) == 1
    assert capsys.readouterr().out.startswith(f"{tmp_path / '01-one.md'}:14: ")
    assert cli.main(["lint"]) == 0


def test_pattern_needs_a_description(tmp_path):
    for params, wrong in (
        ("{matches: '^a+$'}", True),
        ("{matches: '^a+$', words: some letters}", False),
        ("{words: some letters}", True),
        ("{contains: [a]}", False),
    ):
        course = write_course(tmp_path, f"id: a\nkind: command\nnode: pgha1\ncommand: x\nchecks:\n  - output: {params}")
        said = [problem.message for problem in lint(course)]
        assert any("`matches` and `words` must be used together" in message for message in said) is wrong, params


@pytest.mark.parametrize(("text", "is_reported"), [("", False), ("Prose.", True), ("After.", True)])
def test_only_a_setup_step_without_text_can_be_no_page(tmp_path, text, is_reported):
    write_course(tmp_path, "id: a\nkind: lab\nnode: pgha1\ncommand: ls\nexpect: x\nno_check: x\npage: false")
    path = tmp_path / "01-one.md"
    lines = [line for line in path.read_text().splitlines() if line == text or line not in ("Prose.", "After.")]
    path.write_text("\n".join(lines), encoding="utf-8")
    assert any("`page: false`" in problem.message for problem in lint(load_course(tmp_path))) == is_reported
