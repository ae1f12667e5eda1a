"""Checks, diagnoses, files, nodes and packages that a course defines without Python."""

import base64
import io
import tarfile
from contextlib import aclosing

import pytest

from pghalab.course.authoring.output_recorder import RecordedOutput, update_lessons
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.definition import CourseDefinition, read_definition
from pghalab.course.diagnostics import diagnose
from pghalab.course.diagnostics.course_defined import create_mistakes
from pghalab.course.node_files import NodeFiles, list_node_files, pack_files
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lab_settings import fit_settings
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.templating import LabNames
from pghalab.course.yaml_lines import LessonError, parse_yaml
from pghalab.lab.image.build import add_packages
from pghalab.lab.settings import default_settings, load_settings, save_settings
from pghalab.lab.types import CommandOutput, LinkChanged
from tests.support.course.checks import failed, run_check
from tests.support.fake_lab.backend import runner_on

DEFINITION = """id: acme
title: Ours
credit: Acme
nodes: 2
node_prefix: db
packages: [pgbadger]
diagnoses:
  old-backup:
    if: {command: {on: [db1, db2], command: "test -e /backup/old"}}
    problem: The last backup of {nodes} is old. {Really}
    fix: "Run `backup --on {nodes}`."
"""
LESSON = """---
id: one
title: On db1
---
## Look at db2

```yaml step
id: look
kind: command
node: db2
command: psql -h db1 -Atc "select 1"
expect: "1"
checks:
  - command: {on: db2, command: test -e /x, words: there is an x}
diagnoses: [old-backup]
```
"""


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "course.yaml").write_text(DEFINITION)
    (tmp_path / "01-one.md").write_text(LESSON)
    return tmp_path


async def test_command_check(lab, sources):
    node = lab.nodes["pgha2"]
    node.answers = {"count pgha2 192.168.50.11": "3 rows\n", "broken": CommandOutput(2, "no\nway\n", "", 0.0)}
    how = {"on": "pgha2", "command": "count {{node}} {{address}}"}
    (result,) = await run_check(lab, sources, "command", how, prints="3 rows", words="three rows")
    assert (result.ok, result.check, result.actual) == (True, "three rows", "printed `3 rows`")
    assert failed(await run_check(lab, sources, "command", how, prints="4")) == "the check printed `3 rows`, not `4`"
    assert failed(await run_check(lab, sources, "command", on="pgha2", command="broken")) == (
        "the check fails with `no way`"
    )


def test_nodes_have_names_of_their_own(folder):
    course = load_course(folder)
    assert course.problems == () and lint(course) == []
    step = course.steps[0]
    assert (step.title, step.kind.node, step.kind.command) == (
        "Look at pgha2",
        "pgha2",
        'psql -h pgha1 -Atc "select 1"',
    )
    (folder / "01-one.md").write_text(LESSON.replace("node: db2", "node: db3"))
    assert "unknown node `db3`" in str(load_course(folder).problems[0])


async def test_diagnosis_from_the_definition(folder, lab, sources):
    lab.nodes["pgha1"].answers = {"test -e": CommandOutput(1, "", "", 0.0)}
    probe = ClusterProbe(lab, sources)
    mistakes = create_mistakes(load_course(folder).definition)
    (found,) = await diagnose(["old-backup"], probe, list(lab.nodes.values()), LabNames(), mistakes)
    await probe.aclose()
    assert (found.problem, found.fix) == ("The last backup of pgha2 is old. {Really}", "Run `backup --on pgha2`.")


@pytest.mark.parametrize(
    ("checks", "problem"),
    [
        ("[{command: {command: one}}, {command: {command: two}}]", "Found on pgha2."),
        ("[{command: {command: one}}, {containers: {}}]", "Found on pgha1 and pgha2."),
        ("[{command: {command: two}}, {command: {on: pgha1, command: two}}]", None),
        ("{containers: {}}", "Found on pgha1, pgha2, pgha3, pgha4 and pgha5."),
    ],
)
async def test_diagnosis_needs_all_of_its_checks(checks, problem, tmp_path, lab, sources):
    """Two nodes have one, one of them has two."""
    missing = CommandOutput(1, "", "", 0.0)
    for number, node in enumerate(lab.nodes.values(), 1):
        node.answers = {"one": "" if number <= 2 else missing, "two": "" if number == 2 else missing}
    text = f"id: a\ntitle: A\ndiagnoses:\n  x:\n    if: {checks}\n    problem: Found on {{nodes}}.\n    fix: Fix.\n"
    (tmp_path / "course.yaml").write_text(text)
    mistakes = create_mistakes(read_definition(tmp_path / "course.yaml"))
    probe = ClusterProbe(lab, sources)
    found = await diagnose(["x"], probe, list(lab.nodes.values()), LabNames(), mistakes)
    await probe.aclose()
    assert [one.problem for one in found] == ([problem] if problem else [])


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("old-backup", "paused", "pghalab has a diagnosis `paused` already"),
        ("{command:", "{comand:", "the diagnosis `old-backup`: unknown check `comand`"),
        ("    fix:", "    fixx:", "needs `if`, `problem` and `fix`, and nothing else"),
        ("    fix:", "    fixx:", "course.yaml:8:"),
        ("{command: {on: [db1, db2]", "{wait: 1, command: {on: [db1, db2]", "`if` must be a check, or a list of"),
        ("nodes: 2", "nodes: 2\ndata_nodes: 3", ":5: `data_nodes` must be at most `nodes`, which is 2"),
        ("on: [db1, db2]", "on: db3", ":8: the diagnosis `old-backup`: check `command`: `on`: unknown node `db3`"),
        ('old"}}', 'old", timeout: 60}}', "check `command`: `timeout` must be more than 0 and at most 30; found 60"),
        ("title: Ours", "title: Ours: one", "put a text with a colon in quotes"),
        ("nodes: 2", "nodes: 99", "`nodes` must be a whole number from 1 to 50"),
        ("[pgbadger]", "[--allow-all]", "`--allow-all` is not the name of a Debian package"),
        ("node_prefix: db", "node_prefix: db1", "`node_prefix` must be lower-case letters"),
    ],
)
def test_mistake_in_the_definition_is_reported(folder, old, new, words):
    (folder / "course.yaml").write_text(DEFINITION.replace(old, new))
    assert words in "\n".join(map(str, lint(parse_course(folder))))


async def test_files_are_copied_to_each_node(folder, lab):
    script = folder / "files" / "usr" / "local" / "bin" / "report"
    script.parent.mkdir(parents=True)
    script.write_bytes(b"#!/bin/sh\r\nssh pgha1 uptime\r\n")
    (folder / "files" / "logo").write_bytes(b"\xff\r\n")
    (folder / "files" / "secret").symlink_to("/etc/passwd")
    for name in (".DS_Store", "logo~", ".report.swp"):
        (folder / "files" / name).write_text("left by a program")
    assert list(list_node_files(folder)) == ["logo", "usr/local/bin/report"]
    packed = pack_files(list_node_files(folder), LabNames(prefix="db"))
    with tarfile.open(fileobj=io.BytesIO(base64.b64decode(packed))) as archive:
        assert archive.extractfile("usr/local/bin/report").read() == b"#!/bin/sh\nssh db1 uptime\n"
        assert archive.extractfile("logo").read() == b"\xff\r\n"
        assert [entry.mode for entry in archive] == [0o644, 0o755]
    files = NodeFiles(load_course(folder), lab)
    lab.nodes["pgha2"].link = "connecting"
    for _ in range(2):
        await files.copy(LabNames())
    assert [len(node.ran) for node in lab.nodes.values()] == [1, 0, 1, 1, 1]
    lab.nodes["pgha2"].link = "up"
    lab.tell(LinkChanged("pgha1", "down", "restarted"))
    await files.copy(LabNames())
    assert [len(node.ran) for node in lab.nodes.values()] == [2, 1, 1, 1, 1]


async def test_failed_copy_is_retried_by_the_next_step_but_not_by_checks(folder, lab, sources, tmp_path):
    (folder / "files").mkdir()
    (folder / "files" / "motd").write_text("hello")
    node = lab.nodes["pgha1"]
    node.answers = {"tar -x": CommandOutput(2, "", "tar: motd: No space left on device", 0.0)}
    course = load_course(folder)
    runner = runner_on(lab, sources, tmp_path / "state", course)
    step_id = course.steps[0].id

    def count_copies():
        return sum("tar -x" in command for command in node.ran)

    for _ in range(2):
        await runner.check([step_id])
    assert count_copies() == 1
    node.answers = {}
    for _ in range(2):
        assert [event async for event in runner.run(step_id)]
    assert count_copies() == 2


def test_new_lab_has_the_nodes_of_the_course(folder, own_state):
    course = load_course(folder).definition
    settings = fit_settings(default_settings("ours"), course)
    assert (settings.node_names, settings.image) == (("db1", "db2"), "pghalab-pg17-acme:latest")
    save_settings(settings)
    assert load_settings("ours") == settings and load_settings("ours").packages == ("pgbadger",)
    assert "install -y -q --no-install-recommends pgbadger " in add_packages(settings.packages)
    (notice,) = fit_settings(load_settings("ours"), CourseDefinition()).notices
    assert notice.startswith("This lab has 2 nodes, but the course needs 5."), "the built-in course"
    assert fit_settings(builtin := default_settings("pgha"), CourseDefinition()) == builtin
    save_settings(default_settings("pgha"))
    stored = load_settings("pgha")
    kept = fit_settings(stored, course)
    assert kept == stored and "lacks packages of the course: pgbadger" in kept.notices[0]


def test_recorded_output_has_the_names_of_the_course(folder):
    course = load_course(folder)
    recorded = RecordedOutput(course.steps[0], folder / "01-one.md", "pgha2 answers")
    update_lessons([recorded], course.definition.node_prefix)
    assert "  db2 answers\n" in (folder / "01-one.md").read_text()
    assert load_course(folder).steps[0].expect == "pgha2 answers"


def test_new_cluster_makes_runs_of_other_courses_outdated(tmp_path):
    """What was read still counts."""
    progress = Progress(tmp_path / "progress.json")
    for step in ("own", "acme/ran", "acme/read"):
        progress.mark_done(step)
    progress.record("acme/read").read = True
    progress.reset_to((), "", {}, keep=["own"])
    assert progress.done() == ("own", "acme/read")


async def test_course_decides_which_nodes_have_data(folder, lab, sources, tmp_path):
    (folder / "course.yaml").write_text(DEFINITION + "data_nodes: 1\n")
    runner = runner_on(lab, sources, tmp_path / "state", load_course(folder))
    async with aclosing(runner.evaluator.new_probe()) as probe:
        assert [node.name for node in probe.data_nodes()] == ["pgha1"]


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("title: a\n\tid: b\n", 2, "indented with a tab"),
        ("a:\n    b: 1\n\tc: 2\n", 3, "indented with a tab"),
        ("a:\n  b: 1\n \tc: 2\n", 3, "indented with a tab"),
        ("ü: é\nb:\n\t- c\n", 3, "indented with a tab"),
        ("a: |\n  b\n\tc\n", 3, "indented with a tab"),
        ("a: |\n  b\n  \tc\nd: x: y\n", 4, "colon in quotes"),
    ],
)
def test_tab_is_named_if_it_is_the_mistake(text, line, words):
    with pytest.raises(LessonError, match=words) as caught:
        parse_yaml(text, 1)
    assert caught.value.line == line
