"""Preparing the lab for a lesson."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab import cli
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import find_unfinished_lesson, has_begun
from pghalab.course.running import preparation, wait_notice
from pghalab.course.running.preconditions import find_building_steps, find_precondition
from pghalab.course.running.preparation import Preparation
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult
from tests.support.course.lesson_files import write_lesson
from tests.support.course.preparation import READ, prepare, starts, starts_etcd
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import LESSON, starts_patroni, write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.paths import ROOT
from tests.support.virtual_time import on_virtual_clock, read_clock
from tests.support.waiting import until

COURSE = shipped_course()


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    """The cluster in memory does not recover."""
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)


@pytest.fixture
def lab():
    lab = FakeLab()
    for node in lab.nodes.values():
        node.script = starts_etcd
    return lab


def open_runner(tmp_path, lab, *steps):
    return runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", *steps))


async def test_nodes_of_another_release_run_no_step_until_they_are_started_again(tmp_path, lab):
    runner = open_runner(tmp_path, lab, starts_patroni("pgha1"))
    lab.states["pgha2"] = replace(lab.container("pgha2", "running"), outdated=True)
    result = await run_step(runner, runner.course.step("start-pgha1"), SilentReporter(), RunOptions())
    assert result.run.outcome == "refused" and "pgha2: created by another" in result.run.reason
    await runner.revive_nodes(lambda line: None)
    assert lab.outdated_notice == ""


def test_lessons_that_build_the_cluster():
    steps = find_building_steps(COURSE, COURSE.lesson_of("failover-kill"))
    lessons = {COURSE.lesson_of(step.id).id for step in steps}
    assert {"image", "deploy", "etcd-start", "leader", "replicas", "pg-hba"} <= lessons
    assert not {"folders", "switchover", "failover"} & lessons
    assert all(step.kind.acts and not step.optional and not step.disrupts for step in steps)
    assert steps == sorted(steps, key=COURSE.steps.index)


def test_lesson_without_a_condition_begins_like_the_next_one(tmp_path):
    """Courses of earlier releases name only the lessons that they need."""
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Rules\ncredit: Acme\nextends: builtin\n")
    text = LESSON.format(id="rules", steps=f"\n## Step\n\n```yaml step\n{starts('pgha1')}\n```\n")
    (tmp_path / "01-rules.md").write_text(text.replace("credit:", "needs: [replication]\ncredit:"))
    course = load_course(tmp_path)
    assert find_precondition(course, course.lesson_of("acme/pgha1")) == "cluster"
    assert find_precondition(COURSE, COURSE.lessons[0]) is None


async def test_only_missing_steps_run(tmp_path, lab):
    runner = open_runner(tmp_path, lab, READ, starts("pgha1"), starts("pgha2"), starts("pgha3"))
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    ready, ran, lines = await prepare(runner, "pgha3")
    assert (ready, ran, lines) == (True, ["pgha1", "pgha2"], ["2 steps are missing before “Step 4”"])
    assert "start etcd" not in lab.nodes["pgha1"].ran and "etcd" not in lab.nodes["pgha3"].processes
    assert await prepare(runner, "pgha3") == (True, [], [])


async def test_failed_step_ends_the_preparation(tmp_path, lab):
    runner = open_runner(tmp_path, lab, starts("pgha1"), starts("pgha2"), starts("pgha3"))
    lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    assert (await prepare(runner, "pgha3"))[:2] == (False, ["pgha1"])


async def test_independent_steps_run_at_the_same_time(tmp_path, lab):
    both = "\nneeds: pgha1"
    runner = open_runner(
        tmp_path, lab, starts("pgha1"), starts("pgha2") + both, starts("pgha3") + both, starts("pgha4"), READ
    )
    meet = asyncio.Barrier(2)
    order = []

    async def run(step, again):
        if step.id in ("pgha2", "pgha3"):
            await meet.wait()
        order.append(step.id)
        return True

    async with asyncio.timeout(10):
        await Preparation(runner, "a", run, print).prepare()
    assert (order[0], {*order[1:3]}, order[3]) == ("pgha1", {"pgha2", "pgha3"}, "pgha4")


SHOWS = starts("pgha1").replace("  - process", "  - output: {contains: [x]}\n  - process")


async def test_missing_output_alone_does_not_count(tmp_path, lab):
    runner = open_runner(tmp_path, lab, SHOWS, READ)
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    assert (await prepare(runner, "a"))[:2] == (True, [])
    del lab.nodes["pgha1"].processes["etcd"]
    assert (await prepare(runner, "a"))[:2] == (False, ["pgha1"])


def lesson(name, *steps, head=""):
    blocks = "".join(f"\n## Step {step[4:9]}\n\n```yaml step\n{step}\n```\n" for step in steps)
    return LESSON.format(id=name, steps=blocks).replace("credit:", f"{head}credit:")


@pytest.fixture
def two_lessons(tmp_path):
    """Two lessons; the first one puts everything back with its last step."""
    folder = tmp_path / "lessons"
    folder.mkdir()
    end = starts("pgha2")
    write_lesson(folder / "01-one.md", lesson("one", starts("pgha1"), end, head="end: pgha2\n"))
    (folder / "02-two.md").write_text(lesson("two", starts("pgha3")))
    return folder


async def test_unfinished_lesson_is_ended_first(tmp_path, lab, two_lessons):
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    assert find_unfinished_lesson(runner.progress, runner.course) is None
    await run_step(runner, runner.course.step("pgha1"), SilentReporter())
    assert find_unfinished_lesson(runner.progress, runner.course).id == "one"
    refused = await run_step(runner, runner.course.step("pgha3"), SilentReporter())
    assert refused.outcome == "refused" and "Lesson 1 is unfinished" in refused.run.reason
    ready, ran, lines = await prepare(runner, "two")
    assert (ready, ran) == (True, ["pgha2"]) and "Lesson 1, “A lesson”, is unfinished." in lines[0]
    assert find_unfinished_lesson(runner.progress, runner.course) is None
    # A lesson that has ended can only begin again.
    assert runner.statuses["pgha1"].done
    await run_step(runner, runner.course.step("pgha1"), SilentReporter(), RunOptions(again=True))
    assert not runner.statuses["pgha2"].done and runner.find_unfinished_lesson().id == "one"


@pytest.mark.parametrize(("data", "steps"), [("", []), ("2026-01-01T00:00:00+00:00", ["pgha2"])])
async def test_unfinished_lesson_ends_with_the_data_of_its_cluster(tmp_path, lab, two_lessons, data, steps):
    (two_lessons / "02-two.md").write_text(lesson("two", starts("pgha3"), head="begins_with: image\n"))
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    await run_step(runner, runner.course.step("pgha1"), SilentReporter())
    runner.progress.set_cluster("key:first", "")
    lab.states = {name: lab.container(name, "absent") for name in lab.nodes}
    lab.created = data
    _, ran, _ = await prepare(runner, "two")
    assert ran == steps and runner.statuses["pgha1"].done == bool(data)


async def test_no_lesson_is_unfinished_while_its_cluster_is_gone(tmp_path, lab, two_lessons):
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    await run_step(runner, runner.course.step("pgha1"), SilentReporter())
    runner.progress.set_cluster("key:first", "")
    before = lab.states, lab.created
    lab.states = {name: lab.container(name, "absent") for name in lab.nodes}
    lab.created = ""
    await runner.recognise_cluster()
    assert runner.find_unfinished_lesson() is None and await runner.find_refusal("pgha3") == ""
    assert not has_begun(runner.progress, runner.course.lesson_of("pgha1")), "so the console offers to prepare it"
    # It was only another engine.
    lab.states, lab.created = before
    await runner.recognise_cluster()
    assert runner.find_unfinished_lesson().id == "one" and runner.statuses["pgha1"].done


async def test_interrupted_lesson_continues_on_the_cluster_that_it_changed(tmp_path, lab, two_lessons):
    path = two_lessons / "01-one.md"
    path.write_text(path.read_text().replace("end: pgha2\n", "end: pgha2\nbegins_with: cluster\n"))
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    assert not (await prepare(runner, "one"))[0]
    await run_step(runner, runner.course.step("pgha1"), SilentReporter())
    assert await prepare(runner, "one") == (True, [], [])


async def test_left_out_step_of_an_ended_lesson_keeps_the_others(tmp_path, lab, two_lessons):
    path = two_lessons / "01-one.md"
    left_out = f"## Left out\n\n```yaml step\n{starts('pgha4')}\n```\n"
    path.write_text(path.read_text().replace("## ", f"{left_out}\n## ", 1))
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    for step in ("pgha1", "pgha2", "pgha4"):
        assert (await run_step(runner, runner.course.step(step), SilentReporter())).ok
    assert all(runner.statuses[step].done for step in ("pgha1", "pgha2", "pgha4"))
    assert runner.find_unfinished_lesson().id == "one" and "pgha2" not in runner.progress.done()
    assert (await prepare(runner, "two"))[:2] == (True, ["pgha2"])
    assert lab.nodes["pgha2"].ran.count("start etcd") == 2 and runner.find_unfinished_lesson() is None


async def test_last_step_of_another_course_runs_only_on_request(tmp_path, lab, two_lessons):
    """It may delete the only copy of the newest rows."""
    (two_lessons / "course.yaml").write_text("id: acme\ntitle: Two sites\ncredit: Acme\n")
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(two_lessons))
    await run_step(runner, runner.course.step("acme/pgha1"), SilentReporter())
    ready, ran, lines = await prepare(runner, "acme/two")
    assert (ready, ran) == (False, []) and "It may delete data" in lines[0]
    assert (await prepare(runner, "acme/two", ends_any=True))[:2] == (True, ["acme/pgha2"])


async def test_healthy_cluster_needs_no_step(tmp_path, lab, sources):
    """After the state folder was lost, the cluster itself shows that it is ready."""
    cluster_of_three(lab, sources)
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    assert await prepare(runner, "pg-hba") == (True, [], [])
    del sources.patronis["pgha3"]
    assert await runner.find_missing("cluster")


async def test_servers_that_a_lesson_has_killed_are_started(tmp_path, lab, sources, monkeypatch):
    """A presentation of lesson 15 can end before the killed server is started again."""
    cluster_of_three(lab, sources)
    killed = sources.patronis.pop("pgha3")
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    assert await runner.find_missing("cluster")

    async def start(report, without, faults):
        sources.patronis["pgha3"] = killed
        return True

    monkeypatch.setattr(runner, "start_services", start)
    assert await prepare(runner, "pg-hba") == (True, [], [])


def test_goto_command_reports_where_it_stopped(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")
    assert cli.main(["goto", "quorum"]) == 0
    assert "ready in" in capsys.readouterr().out
    assert cli.main(["goto", "deploy"]) == 1
    assert "stopped" in capsys.readouterr().out


async def test_restarted_lab_does_not_wait_for_what_was_never_built(tmp_path, lab, monkeypatch):
    runner = open_runner(tmp_path, lab, starts("pgha1"), READ)
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 3600.0)
    monkeypatch.setattr(preparation, "find_building_steps", lambda course, lesson: list(course.steps[:1]))
    monkeypatch.setattr(preparation, "find_precondition", lambda course, lesson: "etcd")
    monkeypatch.setattr(runner, "start_services", AsyncMock(return_value=True))

    async def find_missing(condition):
        return "" if runner.statuses["pgha1"].done else "no configuration"

    monkeypatch.setattr(runner, "find_missing", find_missing)
    async with asyncio.timeout(30):
        ready, ran, _ = await prepare(runner, "a")
    assert (ready, ran) == (True, ["pgha1"])


async def test_interrupted_creation_of_the_cluster_is_repeated(tmp_path, lab, sources, monkeypatch):
    """Patroni was killed during initdb. Its key in etcd would let all members wait for ever."""
    course = write_course(tmp_path / "lessons", starts("pgha1"), starts("pgha2"), READ)
    runner = runner_on(lab, sources, tmp_path / "state", course)
    for step in course.steps[:2]:
        assert (await run_step(runner, step, SilentReporter())).ok
    del lab.nodes["pgha1"].processes["etcd"]
    lab.nodes["pgha1"].answers["trying to bootstrap"] = "removed an incomplete database\n"
    monkeypatch.setattr(preparation, "find_building_steps", lambda course, lesson: list(course.steps[:2]))
    monkeypatch.setattr(preparation, "find_precondition", lambda course, lesson: "cluster")
    ready, ran, lines = await prepare(runner, "a")
    assert (ready, ran[0]) == (False, "pgha1"), "the step whose effect is lost"
    assert "pgha1: removed an incomplete database" in lines


@pytest.fixture
def own_course(tmp_path):
    """A course whose second lesson needs the first one. A step of the first one only prints."""
    folder = tmp_path / "lessons"
    folder.mkdir()
    (folder / "course.yaml").write_text("id: acme\ntitle: Rules\ncredit: Acme\n")
    shows = SHOWS.replace("id: pgha1", "id: shows")
    write_lesson(folder / "01-one.md", lesson("one", starts("pgha1"), shows, starts("pgha2")))
    (folder / "02-two.md").write_text(lesson("two", starts("pgha3"), head="needs: [one]\n"))
    return folder


async def test_own_lesson_can_need_an_own_lesson(tmp_path, lab, own_course):
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(own_course))
    assert (await prepare(runner, "acme/two"))[:2] == (True, ["acme/pgha1", "acme/pgha2"])
    assert await prepare(runner, "acme/two") == (True, [], [])


async def test_condition_does_not_replace_the_own_lessons_in_needs(tmp_path, lab, own_course):
    """A condition describes the built-in cluster, and knows nothing of what an own lesson adds to it."""
    (own_course / "03-three.md").write_text(lesson("three", starts("pgha4"), head="begins_with: nodes\n"))
    runner = runner_on(lab, FakeSources(), tmp_path / "state", parse_course(own_course))
    assert not await runner.find_missing("nodes")
    assert (await prepare(runner, "acme/two"))[:2] == (True, ["acme/pgha1", "acme/pgha2"])


async def test_running_cluster_does_not_wait_for_the_next_building_lesson(tmp_path, lab, sources, monkeypatch):
    """The logins of lesson 12 do not appear by waiting, although all servers were started."""
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 3600.0)
    cluster_of_three(lab, sources)
    sources.logins["pgha4", "pgha1"] = (False, "no pg_hba.conf entry")
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    for step in find_building_steps(COURSE, COURSE.lesson_of("hba-proof")):
        runner.tracker.mark_done(step.id)

    async def run(step, again):
        sources.logins["pgha4", "pgha1"] = (True, "")
        return True

    async with asyncio.timeout(30):
        await Preparation(runner, "switchover", run, print).prepare()
    assert not await runner.find_missing("cluster")


@on_virtual_clock
async def test_own_lesson_waits_for_the_restarted_servers(tmp_path, lab, sources, monkeypatch):
    """Its course may have changed the cluster, so no precondition describes it."""
    course = load_course(ROOT / "examples/acme-rules")
    cluster_of_three(lab, sources)
    runner = runner_on(lab, sources, tmp_path / "state", course)
    for step in find_building_steps(course, course.lesson_of("acme-rules/report")):
        runner.tracker.mark_done(step.id)
    monkeypatch.setattr(runner, "start_services", AsyncMock(return_value=True))
    lab.nodes["pgha2"].ages["patroni"] = 0
    streaming = sources.patronis["pgha2"]
    sources.patronis["pgha2"] = {**streaming, "state": "starting"}
    began = read_clock()
    asyncio.get_running_loop().call_later(20, sources.patronis.update, {"pgha2": streaming})
    assert await prepare(runner, "acme-rules/on-call") == (True, [], ["Waiting for Patroni on pgha2"])
    assert 20 <= read_clock() - began < 25


async def test_exercise_stays_done_if_the_step_before_it_ends_later(tmp_path, lab):
    exercise = starts("pgha3").replace("kind: command", "kind: repair") + "\nhints: [Start it.]\nneeds: pgha1"
    runner = open_runner(tmp_path, lab, starts("pgha1"), starts("pgha2"), exercise, READ)
    solved = asyncio.Event()

    async def run(step, again):
        if step.id == "pgha2":
            await solved.wait()
        report = await run_step(runner, step, SilentReporter(), RunOptions(concurrent=True))
        if step.id == "pgha3":
            solved.set()
        return report.ok

    await Preparation(runner, "a", run, print).prepare()
    assert runner.statuses["pgha3"].done


@pytest.mark.parametrize("incomplete", ["", "removed an incomplete database\n"])
async def test_step_is_not_repeated_because_its_node_does_not_answer(tmp_path, lab, monkeypatch, incomplete):
    runner = open_runner(tmp_path, lab, starts("pgha2"), starts("pgha3"), READ)
    building = list(runner.course.steps[:2])
    for step in building:
        assert (await run_step(runner, step, SilentReporter())).ok
    lab.nodes["pgha2"].link = "down"
    lab.nodes["pgha2"].link_reason = "it does not answer"
    del lab.nodes["pgha3"].processes["etcd"]
    lab.nodes["pgha1"].answers["trying to bootstrap"] = incomplete
    monkeypatch.setattr(preparation, "find_building_steps", lambda course, lesson: building)
    monkeypatch.setattr(preparation, "find_precondition", lambda course, lesson: "cluster")
    assert (await prepare(runner, "a"))[:2] == (False, ["pgha3"])
    assert runner.statuses["pgha2"].done


async def test_step_that_outlasts_another_is_reported(tmp_path, lab, monkeypatch):
    monkeypatch.setattr(wait_notice, "NOTICE_AFTER_SECONDS", 0.0)
    runner = open_runner(tmp_path, lab, starts("pgha1"), starts("pgha2"), starts("pgha3") + "\nneeds: pgha1", READ)
    lines = []

    async def run(step, again):
        if step.id == "pgha2":
            await until(lambda: lines[-1] == "Waiting for “Step 2”")
        return True

    await Preparation(runner, "a", run, lines.append).prepare()
    assert "Waiting for “Step 2”" in lines


async def test_reported_wait_does_not_count_as_a_start(tmp_path, lab, monkeypatch):
    monkeypatch.setattr(wait_notice, "NOTICE_AFTER_SECONDS", 0.0)
    lines = []
    assert not await open_runner(tmp_path, lab, READ).start_services(lines.append)
    assert "Checking whether Patroni has stopped on a node" in lines
