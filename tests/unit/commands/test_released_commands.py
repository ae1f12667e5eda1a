"""The command lines of the released manual that need no lab have their documented effect."""

import io
import json
import re
from contextlib import chdir, redirect_stdout

import pytest

from pghalab import cli
from tests.released_commands import User
from tests.support.course.shipped import shipped_course


class InProcessUser(User):
    """A user whose commands run in the process of the test, unless they are watched."""

    def run(self, *words, status=0, stdin="", cwd=""):
        with chdir(self.folder / cwd), redirect_stdout(io.StringIO()) as printed:
            try:
                returned = cli.main(list(words))
            except SystemExit as end:
                returned = end.code
        assert returned == status, f"{' '.join(words)}: status {returned}\n{printed.getvalue()}"
        return printed.getvalue()


@pytest.fixture
def user(request, tmp_path, own_state):
    return InProcessUser(request.node.name, tmp_path)


def test_author_begins_a_course(user, tmp_path):
    user.type("pghalab course new ./acme")
    user.type("pghalab course [options] [new|try|test] [FOLDER|LESSON]", "", "new", "third")
    for name in ("acme", "third"):
        assert f"id: {name}\n" in (tmp_path / name / "course.yaml").read_text()
    assert re.search(r"\* +builtin", user.type("pghalab course"))
    assert user.type("pghalab lint ./acme").startswith("1 lesson, 2 steps, no problems")

    (lesson,) = (tmp_path / "acme").glob("*.md")
    right = lesson.read_text()
    lesson.write_text(right.replace("kind: command", "kind: comand", 1))
    problem = rf"{lesson.name}:\d+: .*comand"
    assert re.search(problem, user.type("pghalab lint", cwd="acme", status=1))
    assert re.search(problem, user.type("pghalab lint [options] [FOLDER]", "", "acme", status=1))
    with user.watch("pghalab lint ./acme --watch") as wait_for:
        wait_for(problem)
        lesson.write_text(right)
        wait_for("no problems")
    user.check_all_typed()


def test_user_reads_and_exports_without_a_lab(user, tmp_path):
    assert user.type("pghalab --version").startswith("pghalab ")
    printed = user.type("pghalab --help")
    assert all(f" {command} " in printed for command in ("up", "status", "doctor", "demo", "ask"))
    assert "settings.toml" in user.type("pghalab keys")
    nights = ("gitlab", "password", "wrong-data", "old-leader", "power-cut", "full-disk")
    for printed in (user.type("pghalab night"), user.type("pghalab night [options] [NAME]", "--json")):
        assert all(night in printed for night in nights)

    question = "Why does pg_wal fill the disk"
    assert question in user.type('pghalab ask "pg_wal fills the disk"').splitlines()[0]
    assert question in user.type("pghalab ask NAME", "wal-full").splitlines()[0]
    printed = user.type("pghalab ask [options] [QUESTION...]", "--json", "pg_wal fills the disk")
    assert json.loads(printed)["answers"][0]["question"].startswith(question)

    assert re.match(r"TIME +MIN +LESSON\n9:00 +\d+ +8 ", user.type("pghalab class plan --lesson 8"))
    planned = re.findall(r"(?m)^\d+:\d+ +\d+ +(\d+) ", user.type("pghalab class plan 7-15 18 --start 9:00"))
    assert planned == [*map(str, range(7, 16)), "18"]
    assert "<html" in user.type("pghalab handout [options] [LESSON...]", "", "2")
    for options in (
        "--notes --start 13:30 --output instructor.html",
        "--output handout.html",
        "--output participants.html",
    ):
        user.type(f"pghalab handout 7-15 {options}")
        assert "etcd --config-file" in (tmp_path / options.split()[-1]).read_text()

    user.type("pghalab export --real cluster --hosts db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13")
    assert (tmp_path / "cluster/README.md").exists()
    for number in (1, 2, 3):
        assert f"10.0.0.1{number}:5432" in (tmp_path / f"cluster/db{number}/patroni.yaml").read_text()
    hosts = "db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.23"
    user.type("pghalab export --real FOLDER --force --hosts …", "cluster", hosts)
    assert "10.0.0.23:5432" in (tmp_path / "cluster/db3/patroni.yaml").read_text()
    user.check_all_typed()


def test_user_opens_answers_by_name(user):
    for line in user.list_assigned_lines():
        answer = shipped_course().find_answer(line.removeprefix("pghalab ask "))
        printed = user.type(line)
        assert printed.startswith(f"**{answer.question}**") and "only the closest answer" not in printed
    assert len(user.typed) > 40
