"""`pghalab course test` checks a course, and proves it on a lab of its own."""

from contextlib import asynccontextmanager
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from pghalab import cli
from pghalab.commands import course as course_command
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import CommandResult, Output
from tests.support.fake_lab.lab import FakeLab

DEFINITION = "id: acme\ntitle: Ours\ncredit: Acme\n"
LESSON = """---
id: one
title: One
---
## Start etcd

```yaml step
id: start
kind: command
node: pgha1
command: start etcd
expect: started
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.1
```
"""
NEXT = """---
id: two
title: Two
needs: [one]
---
## Read
"""


@pytest.fixture
def course(tmp_path, own_state, monkeypatch):
    """A course whose commands run on a lab in memory."""
    lab = FakeLab(name="pgct")
    lab.settings = replace(lab.settings, purpose="test")

    def start(node, command):
        node.processes["etcd"] = "postgres"
        return [Output("stdout", "started\n"), CommandResult("exited", 0, 0.1)]

    lab.nodes["pgha1"].script = start

    @asynccontextmanager
    async def opened(name):
        assert name in ("pgct", "mine")
        yield lab

    monkeypatch.setattr(course_command, "open_lab_for_course", opened)
    folder = tmp_path / "course"
    folder.mkdir()
    (folder / "course.yaml").write_text(DEFINITION)
    (folder / "01-one.md").write_text(LESSON)
    (folder / "02-two.md").write_text(NEXT)
    return folder, lab


def test_course_is_proven_on_its_own_lab(course, tmp_path, capsys):
    folder, lab = course
    report = tmp_path / "report.xml"
    assert cli.main(["course", "test", str(folder), "--junit", str(report)]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert [line for line in lines if not line.startswith("#")] == [
        "TAP version 14",
        "1..2",
        "ok 1 - acme/start: fails before, done, passes after, no change on the second run",
        "ok 2 - acme/two-read: done, no change on the second run",
    ]
    assert lab.acted == ["build", "up auto", "down volumes"]
    assert len(list(ElementTree.parse(report).iter("testcase"))) == 2


def test_prerequisites_run_before_a_single_lesson(course, capsys):
    folder, lab = course
    assert cli.main(["course", "test", str(folder), "--lesson", "two", "--keep"]) == 0
    assert "1..1" in capsys.readouterr().out and "start etcd" in lab.nodes["pgha1"].ran
    assert lab.acted == ["build", "up auto"]


def test_lesson_of_another_course_is_not_tested(course, capsys):
    folder, lab = course
    (folder / "course.yaml").write_text(f"{DEFINITION}extends: builtin\n")
    assert cli.main(["course", "test", str(folder), "--lesson", "replication"]) == 1
    assert "`replication` is a built-in lesson" in capsys.readouterr().err and lab.acted == []


def test_unexpected_output_is_a_fault(course, capsys):
    folder, _ = course
    (folder / "01-one.md").write_text(LESSON.replace("expect: started", "expect: ready"))
    assert cli.main(["course", "test", str(folder)]) == 1
    assert "# unexpected output: " in capsys.readouterr().out


def test_mistake_in_a_file_prevents_the_test(course, capsys):
    folder, lab = course
    (folder / "01-one.md").write_text(LESSON.replace("process:", "proces:"))
    assert cli.main(["course", "test", str(folder)]) == 1
    assert "01-one.md:14: unknown check `proces`" in capsys.readouterr().out and lab.acted == []


def test_lab_of_the_last_test_is_removed_first(course, monkeypatch, capsys):
    """It may have the settings of another course."""
    folder, lab = course
    (state_dir("pgct") / "settings.json").write_text("{}")

    @asynccontextmanager
    async def opened(name, notify):
        yield lab

    monkeypatch.setattr(course_command, "open_lab", opened)
    assert cli.main(["course", "test", str(folder)]) == 0
    assert lab.acted == ["down volumes", "build", "up auto", "down volumes"]
    assert not (state_dir("pgct") / "settings.json").exists()


def test_lab_with_data_is_not_used_for_a_test(course, capsys):
    folder, lab = course
    assert cli.main(["--lab", "mine", "course", "test", str(folder)]) == 1
    assert "The lab mine has data" in capsys.readouterr().err and lab.acted == []
    lab.created = ""
    assert cli.main(["--lab", "mine", "course", "test", str(folder)]) == 0


def test_steps_that_create_the_lab_are_already_done(course, capsys):
    folder, _ = course
    block = "## Create\n\n```yaml step\nid: {0}\nkind: action\naction: {0}\nchecks:\n  - {1}: {{}}\n```\n\n"
    steps = block.format("build", "image") + block.format("up", "containers")
    (folder / "01-one.md").write_text(LESSON.replace("## Start", f"{steps}## Start"))
    assert cli.main(["course", "test", str(folder)]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert "ok 1 - acme/build # SKIP already done before the test" in lines
    assert lines[-1].startswith("# 4 of 4 proven")
