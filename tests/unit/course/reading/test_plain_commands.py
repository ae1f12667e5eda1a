"""The difference between a plain command and a script."""

import pytest

from pghalab.course.reading.lint import FIRST_PLAIN_LESSON
from pghalab.course.reading.plain_commands import LAB_PROGRAMS, find_script_parts
from tests.paths import ROOT
from tests.shipped import shipped_course


@pytest.mark.parametrize(
    "command",
    [
        "sudo systemctl start patroni",
        "pkill -9 -x 'patroni|postgres'",
        "psql -c \"select 1; select 2\" -c 'select $(1)'",
        "pg_dump -t writes |\n  psql -h pgha2",
        "pgbackrest --stanza=pgha \\\n  --type=xid \\\n  --target=1 \\\n  restore",
        "cat > /etc/x.conf <<END\nfor a | b\nwhile\n1\n2\nEND",
    ],
)
def test_plain_command_passes(command):
    assert list(find_script_parts(command)) == []


@pytest.mark.parametrize(
    ("command", "part"),
    [
        ("a\nb\nc; d", "more than 3"),
        ("until a; do b; done", "`until`"),
        ("a > /dev/null", "/dev/null"),
        ("echo \"it's $(date) o'clock\"", "inside another"),
        ("pgrep patroni || patroni", "`||`"),
        ("writer start", "program of the lab"),
        ("ssh pgha2 'pkill patroni'", "`ssh`"),
        ("a | sed s/a/b/", "a pipe"),
        ("a | grep b | tail", "a pipe"),
    ],
)
def test_script_is_named_by_its_part(command, part):
    assert any(part in words for words in find_script_parts(command))


def test_solution_may_have_more_commands():
    assert list(find_script_parts("a\nb\nc\nd", is_solution=True)) == []


def test_only_a_solution_may_start_its_test():
    assert list(find_script_parts("orders test", is_solution=True)) == []
    assert list(find_script_parts("orders test")) == ["`orders`, a program of the lab"]
    assert list(find_script_parts("orders cut", is_solution=True)) == ["`orders`, a program of the lab"]


def test_every_program_of_the_lab_is_listed():
    programs = {path.name for path in (ROOT / "pghalab/image/rootfs/usr/local/bin").iterdir() if path.is_file()}
    also_on_real_machines = {"alerts", "failover-report", "journalctl", "systemctl"}
    assert programs - also_on_real_machines == set(LAB_PROGRAMS)


def test_later_lessons_show_no_script():
    steps = [step for lesson in shipped_course().lessons[FIRST_PLAIN_LESSON - 1 :] for step in lesson.steps]
    for step in steps:
        if not step.kind.stage_work:
            assert not list(find_script_parts(step.kind.target.command, is_solution=step.kind.exercise)), step.id
