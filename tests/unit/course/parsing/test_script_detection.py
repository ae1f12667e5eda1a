"""The difference between a plain command and a script."""

import pytest

from pghalab.course.parsing.lint import may_use_ssh
from pghalab.course.parsing.script_detection import LAB_PROGRAMS, find_script_parts
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT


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


@pytest.mark.parametrize(
    ("command", "parts"),
    [
        ('ssh pgha2 "nohup etcd > log 2>&1 &"', []),
        ('for n in pgha4 pgha5; do ssh $n "pkill -x etcd"; done', []),
        ("for n in pgha4 pgha5; do\n  ssh $n hostname\ndone", []),
        ('ssh pgha2 "pgrep etcd || etcd"', ["`||`"]),
        ('for n in pgha4; do ssh $n "while pgrep etcd; do sleep 1; done"; done', ["`while`"]),
        ("for n in pgha4; do ssh pgha2 ssh $n hostname; done", ["`ssh`"]),
        ("for n in $(cat nodes); do hostname; done", ["a command inside another one", "`for`"]),
    ],
)
def test_tutorial_may_reach_other_nodes_with_plain_commands(command, parts):
    found = list(find_script_parts(command, allows_ssh=True))
    assert [part for part in found if part in ("`||`", "`while`", "`ssh`", "`for`") or "inside" in part] == parts
    assert bool(found) == bool(parts)


def test_no_lesson_shows_a_script():
    for lesson in shipped_course().lessons:
        allows_ssh = may_use_ssh(lesson)
        for step in lesson.steps:
            parts = find_script_parts(step.kind.target.command, is_solution=step.kind.exercise, allows_ssh=allows_ssh)
            assert step.kind.is_setup or not list(parts), step.id
