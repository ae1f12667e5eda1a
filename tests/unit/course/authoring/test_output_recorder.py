import pytest

from pghalab import cli
from pghalab.cluster.etcd_ids import compute_member_id
from pghalab.course.authoring import output_recorder
from pghalab.course.events import CommandStarted, StepEnded
from pghalab.course.journal import Journal
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import default_settings, save_settings
from tests.support.fake_lab.course import write_course


@pytest.mark.parametrize(
    ("one", "other", "again"),
    [
        ("at 2026-11-23T02:34:03.460914+00:00 0/5428038", "at 2026-11-25T12:00:00.1+00:00 1/A", False),
        ("target 0xc0003e6000 pid=17", "target 0xc00012 pid=9", False),
        ("member ab6c7f1736bd6eb0", "member fe182c95da186234", False),
        ("postgres 17.11", "postgres 17.12", True),
        ("| TL | 1 |", "| TL | 2 |", True),
    ],
)
def test_changing_values_are_not_recorded_again(tmp_path, one, other, again):
    step = write_course(tmp_path, f"{STEP.partition('expect')[0]}expect: '{one}'\nno_check: x").step("look")
    found = output_recorder.RecordedOutput(step, tmp_path / "01-one.md", other)
    assert bool(output_recorder.update_lessons([found])) is again
    assert bool(output_recorder.find_outdated_outputs([found])) is (again and "postgres" not in one)


def test_output_gets_the_names_of_the_lessons():
    ids = [compute_member_id(f"http://192.168.60.{10 + number}:2380", "pgha-token") for number in range(5)]
    # Recorded from etcd 3.5 with the course's addresses and token.
    ours = ["c96171b99f7cfa68", "4ec2b2668990565b", "cebc84bd6d4d9d4b", "29111f285fc78706", "ab6c7f1736bd6eb0"]
    listed = "\n".join(
        f"{one}, started, rcrd{number}, http://192.168.60.{9 + number}:2380, , false"
        for number, one in sorted(enumerate(ids, 1), key=lambda pair: int(pair[1], 16))
    )
    assert output_recorder.to_lesson_output(f"of rcrd1 and rcrd12:\n{listed}", LabNames("rcrd", "192.168.60")) == (
        "of pgha1 and pgha12:\n"
        + "\n".join(
            f"{one}, started, pgha{number}, http://192.168.50.{9 + number}:2380, , false"
            for number, one in sorted(enumerate(ours, 1), key=lambda pair: int(pair[1], 16))
        )
    )


STEP = """id: look
kind: command
node: pgha1
command: |
  cat {{leader}} on pgha1
expect: |2
  pgha1 has 3

    rows
diagnoses: [etcd-member-owner, data-owner]
notes: "Asked: Why? Because."
checks:
  - path: {path: /x}"""


@pytest.fixture
def course(tmp_path):
    return write_course(tmp_path / "lessons", STEP, STEP.replace("id: look", "id: other"))


def ran(journal, step, command, text, outcome="done"):
    with journal.log(step) as log:
        log.write(text)
        journal.append(CommandStarted(step, "rcrd1", "postgres", command, log.path))
    journal.append(StepEnded(step, outcome, 0.1))


def test_last_successful_run_is_recorded(course, tmp_path):
    journal = Journal(tmp_path / "journal")
    names = LabNames("rcrd", "192.168.60")
    own = "cat rcrd2 on rcrd1"
    ran(journal, "look", own, "rcrd1 has 4\n")
    ran(journal, "look", own, "rcrd1 failed\n", "failed")
    ran(journal, "look", "cat rcrd2 on rcrd1; echo mine", "mine\n")
    ran(journal, "other", own, "it is secret\n")
    ran(journal, "other", own, "PGPASSWORD=abc\n")
    ran(journal, "gone", own, "x\n")
    found = output_recorder.read_recorded_outputs(course, journal, names, "secret")
    assert [(one.step.id, one.text) for one in found] == [("look", "pgha1 has 4")]
    ran(journal, "look", own, "rcrd1 has 5\n")
    assert [one.text for one in output_recorder.read_recorded_outputs(course, journal, names, "secret")] == [
        "pgha1 has 5"
    ]
    problems = output_recorder.find_outdated_outputs(found)
    assert [problem.line for problem in problems] == 2 * [course.step("look").line]
    assert "of `look` does not match the real one: expected `pgha1 has 3`, printed `pgha1 has 4`" in problems[0].message
    assert "missing: `rows`" in problems[1].message


def test_recording_changes_only_one_block(course, tmp_path):
    path = course.lessons[0].path
    before = path.read_text(encoding="utf-8")
    step = course.step("other")
    text = "  pgha1 has 3\n\n\trows, a lot"
    assert output_recorder.update_lessons([output_recorder.RecordedOutput(step, path, text)]) != []
    assert parse_course(path.parent).step("other").expect == text
    after = path.read_text(encoding="utf-8")
    assert after.replace("    pgha1 has 3\n\n  \trows, a lot\n", "  pgha1 has 3\n\n    rows\n") == before
    assert (
        output_recorder.update_lessons(
            [output_recorder.RecordedOutput(parse_course(path.parent).step("other"), path, text)]
        )
        == []
    )


def test_recorded_output_keeps_the_system_id(tmp_path):
    step = STEP.replace("pgha1 has 3", "Cluster: (7711189186669076972)")
    path = write_course(tmp_path, step).lessons[0].path
    other = "Cluster: (7712057954033313072)\n\n  rows 2"
    (written,) = output_recorder.update_lessons(
        [output_recorder.RecordedOutput(parse_course(tmp_path).step("look"), path, other)]
    )
    assert written.text == "Cluster: (7711189186669076972)\n\n  rows 2"
    assert parse_course(tmp_path).step("look").expect == written.text


@pytest.mark.usefixtures("no_garbage")
def test_lint_command_compares_and_records(course, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    folder = str(course.lessons[0].path.parent)

    def lint(flag):
        return cli.main(["--lab", "rcrd", "lint", flag, folder])

    assert lint("--against-lab") == 1
    assert "No step of the course has run" in capsys.readouterr().err
    assert not (tmp_path / "state").exists()
    save_settings(default_settings("rcrd"))
    journal = Journal(state_dir("rcrd") / "journal")
    ran(journal, "look", "cat rcrd1 on rcrd1", "rcrd1 has 4\nlines\n")
    assert lint("--against-lab") == 1
    assert "of `look` does not match the real one" in capsys.readouterr().out
    assert lint("--record") == 0
    printed = capsys.readouterr().out
    assert "look updated" in printed
    assert "expected `pgha1 has 3`, printed `pgha1 has 4`" in printed
    assert "possible rule: - typed number" in printed
    assert lint("--against-lab") == 0
    assert "1 outputs match" in capsys.readouterr().out
    assert lint("--record") == 0
    assert "0 of 1 outputs updated" in capsys.readouterr().out


def test_lint_command_records_the_network_of_the_lessons(course, own_state):
    path = course.lessons[0].path
    settings = default_settings("rcrd")
    save_settings(settings)
    ran(Journal(state_dir("rcrd") / "journal"), "look", "cat rcrd1 on rcrd1", f"rcrd1 is in {settings.network}\n")
    assert cli.main(["--lab", "rcrd", "lint", "--record", str(path.parent)]) == 0
    assert "pgha1 is in pghanet" in path.read_text()


@pytest.mark.parametrize("by_option", [True, False])
def test_lint_command_records_the_chosen_course(course, monkeypatch, capsys, own_state, by_option):
    folder = course.lessons[0].path.parent
    (folder / "course.yaml").write_text("id: acme\ntitle: Ours\n")
    save_settings(default_settings("rcrd"))
    ran(Journal(state_dir("rcrd") / "journal"), "acme/look", "cat rcrd1 on rcrd1", "rcrd1 has 4\n")
    if not by_option:
        monkeypatch.setenv("PGHALAB_COURSE", str(folder))
    options = ["--course", str(folder)] if by_option else []
    lint = ["--lab", "rcrd", *options, "lint"]
    assert [cli.main([*lint, flag]) for flag in ("--against-lab", "--record", "--against-lab")] == [1, 0, 0]
    assert "pgha1 has 4" in course.lessons[0].path.read_text()
    capsys.readouterr()
    assert cli.main([*lint, "builtin"]) == 0
    assert not capsys.readouterr().out.startswith("1 lesson,"), "the named course comes first"


def test_missing_expected_output_is_inserted(tmp_path):
    step = "id: look\nkind: command\nnode: pgha1\ncommand: ls\ntimeout: 9\nno_check: x\nhints: [a]\nnotes: 'Asked: ?'"
    course = write_course(tmp_path, step)
    assert [problem.message for problem in lint(course)] == [
        "step `look` needs `expect` (`pghalab lint --record` writes it) or `silent: true`"
    ]
    path = course.lessons[0].path
    output_recorder.update_lessons([output_recorder.RecordedOutput(course.step("look"), path, "a\n  b")])
    written = load_course(tmp_path)
    assert written.step("look").expect == "a\n  b"
    assert "timeout: 9\nexpect: |2\n  a\n    b\nno_check: x" in path.read_text(encoding="utf-8")
    assert lint(written) == []


def test_silent_step_is_reported_but_not_recorded(tmp_path):
    course = write_course(tmp_path, "id: look\nkind: command\nnode: pgha1\ncommand: ls\nsilent: true\nno_check: x")
    found = [output_recorder.RecordedOutput(course.step("look"), course.lessons[0].path, "a")]
    assert output_recorder.update_lessons(found) == []
    assert "unexpected: `a`" in output_recorder.find_outdated_outputs(found)[0].message


def test_edit_step_is_recorded(tmp_path):
    course = write_course(tmp_path / "lessons", "id: look\nkind: edit\nedit: {ttl: 20}\nchecks: [{containers: {}}]")
    journal = Journal(tmp_path / "journal")
    names = LabNames("rcrd", "192.168.60")
    shown = course.step("look").kind.target.command
    ran(journal, "look", shown, "not applied\n")
    assert output_recorder.read_recorded_outputs(course, journal, names, "") == []
    ran(journal, "look", course.step("look").kind.to_shell_command(shown), "Configuration changed\n")
    assert [one.text for one in output_recorder.read_recorded_outputs(course, journal, names, "")] == [
        "Configuration changed"
    ]
