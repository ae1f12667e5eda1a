"""A step shows why it fails without waiting, but not what its lesson has caused or hides."""

import asyncio
import io
from dataclasses import replace

import pytest

from pghalab.course.config_files.reference import SAVED_PATHS
from pghalab.course.events import ChecksEvaluated
from pghalab.course.running import reference_update, step_execution
from pghalab.course.running.reporting import SilentReporter, TextReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.image.node_programs.paths import PATRONI_YAML
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.files import edit_patroni_yaml, put_recorded_logs
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.virtual_time import on_virtual_clock
from tests.support.waiting import until

START = """id: start
kind: command
node: pgha2
command: start
checks:
  - patroni: {on: [pgha2], role: member}
    within: 600"""


@pytest.fixture
def node(lab, sources, monkeypatch):
    monkeypatch.setattr(step_execution, "CHECK_EXIT_EVERY", 0.0)
    cluster_of_three(lab, sources)
    return lab.nodes["pgha2"]


@pytest.fixture
def make(tmp_path, lab, sources, node):
    def make(step=None, **front):
        course = shipped_course() if step is None else write_course(tmp_path / "lessons", step)
        if front:
            course = replace(course, lessons=(replace(course.lessons[0], **front),))
        return runner_on(lab, sources, tmp_path / "state", course)

    return make


async def test_step_ends_when_its_program_has_exited(make, node):
    del node.processes["patroni"]
    put_recorded_logs(node, "patroni", "data-dir")
    runner = make(START)
    report = await run_step(runner, runner.course.step("start"), SilentReporter())
    assert report.run.reason == "Patroni on pgha2 exited after 1 s: KeyError: 'data_dir'"


async def test_step_ends_when_its_starting_program_is_killed(make, node):
    node.ages["patroni"] = 0
    runner = make(START.replace("patroni: {on: [pgha2], role: member}", "service: {on: [pgha2], name: patroni}"))
    async for event in runner.run("start", RunOptions(again=True)):
        if isinstance(event, ChecksEvaluated):
            node.processes.pop("patroni", None)
    assert event.outcome == "failed" and "Patroni is not running on pgha2" in event.reason


@pytest.mark.parametrize(("start", "age", "words"), [("etcd-v2", 0, "404 page"), ("data-dir", 900, "KeyError")])
@on_virtual_clock
async def test_error_or_earlier_exit_is_shown_while_the_step_waits(make, lab, sources, node, start, age, words):
    sources.silent.add("pgha2")
    if age:
        del node.processes["patroni"]
    edit_patroni_yaml(lab, "pgha2", "etcd3:", "etcd:")
    put_recorded_logs(node, "patroni", start, age)
    runner = make(START)
    printed = io.StringIO()
    running = asyncio.create_task(run_step(runner, runner.course.step("start"), TextReporter(1, printed)))
    await until(lambda: words in printed.getvalue() and "+ etcd3:" in printed.getvalue())
    sources.silent.clear()
    node.processes["patroni"] = "postgres"
    assert (await running).ok


@pytest.mark.parametrize(
    ("keys", "causes", "expected"),
    [
        ("", None, ["patroni-ended"]),
        ("drill: true", None, []),
        ("drill: true", ("patroni-ended",), []),
        ("drill: true", ("etcd-ended",), ["patroni-ended"]),
        ("drill: true\ndiagnoses: [patroni-ended]", None, ["patroni-ended"]),
    ],
)
async def test_step_gets_the_doctors_diagnosis_without_what_its_lesson_causes(make, node, keys, causes, expected):
    del node.processes["patroni"]
    runner = make(f"{START}\n{keys}", causes=causes)
    assert [diagnosis.name for diagnosis in await runner.diagnose("start")] == expected


async def test_hand_written_file_is_not_compared_with_that_of_the_script(make, lab):
    edit_patroni_yaml(lab, "pgha3", "INFO", "DEBUG")
    runner = make()
    runner.show_step("replicas-start-own")
    assert not (await runner.diagnose_lab(reveals=True)).drifts
    runner.progress.mark_done("replicas-pgha3")
    assert (await runner.diagnose_lab()).drifts


async def test_exercise_hides_the_difference_until_its_last_hint(make, lab):
    exercise = "faults-3-repair"
    edit_patroni_yaml(lab, "pgha3", "pgha3:8008", "pgha3:8009")
    runner = make()
    runner.show_step(exercise)
    assert not (await runner.diagnose_lab()).drifts
    assert (await runner.diagnose_lab(reveals=True)).drifts
    runner.progress.record(exercise).hints = len(runner.course.step(exercise).hints)
    assert (await runner.diagnose_lab()).drifts


@pytest.mark.parametrize(("end", "differs"), [("start", False), ("", True)])
async def test_change_that_the_lesson_asks_for_is_no_difference(make, lab, end, differs):
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    runner = make(f"{START}\n  - yaml: {{path: {PATRONI_YAML}, values: {{log.level: DEBUG}}}}", end=end)
    assert bool(await runner.diagnose("start")) is differs


@pytest.mark.parametrize(
    ("keys", "changed_at", "health", "is_saved"),
    [
        ("", 900, "healthy", True),
        ("", 999.5, "healthy", False),
        ("", 900, "degraded", False),
        ("drill: true", 900, "healthy", False),
    ],
)
async def test_file_becomes_the_reference_only_if_it_was_read_and_works(
    make, lab, node, monkeypatch, keys, changed_at, health, is_saved
):
    monkeypatch.setattr(reference_update, "judge_health", lambda cluster: health)
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    node.answers["/proc/uptime"] = f"100 2 1000 1000 {changed_at}\n"
    assert (await make(f"{START}\n{keys}").evaluate("start")).done
    assert any(f"cat > {SAVED_PATHS['patroni']}" in command for command in node.ran) is is_saved


async def test_reload_in_the_command_does_not_make_a_file_the_reference(make, lab, node, monkeypatch):
    monkeypatch.setattr(reference_update, "judge_health", lambda cluster: "healthy")
    edit_patroni_yaml(lab, "pgha2", "data_dir", "data-dir")
    node.answers["/proc/uptime"] = "100 2 1000 1000 999.5\n"
    runner = make(START.replace("command: start", "command: ssh pgha3 sudo systemctl reload patroni"))
    assert (await runner.evaluate("start")).done
    assert not any(f"cat > {SAVED_PATHS['patroni']}" in command for command in node.ran)


async def test_change_that_the_lesson_asks_for_on_another_node_is_a_difference(make, lab):
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    check = f"yaml: {{on: [pgha4], path: {PATRONI_YAML}, values: {{log.level: DEBUG}}}}"
    assert await make(f"{START}\n  - {check}", end="start").diagnose("start")
