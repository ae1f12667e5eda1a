"""`make record`: which lessons share a lab, what a failure repeats, and how lessons are joined."""

import json
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace

import pytest

from pghalab.course.recording import SHIPPED, read_recording, serialize_run, write_recording
from tests.recorders import lessons as lessons_module
from tests.recorders.course import list_recordable, replace_lessons
from tests.recorders.faults import find_faults
from tests.recorders.joining import join_lessons, read_lessons, without_hosts
from tests.recorders.labs import Labs, RecordingFailed
from tests.recorders.lessons import ATTEMPTS, LessonRecorder, get_path, plan_jobs
from tests.support.course.shipped import shipped_course, shipped_recording

COURSE = shipped_course()
LESSONS = {lesson.id: lesson for lesson in COURSE.lessons}


@pytest.fixture(scope="module")
def shipped():
    return shipped_recording()


@pytest.fixture(scope="module")
def parts():
    return read_lessons(SHIPPED, COURSE)


def test_first_part_shares_a_lab_and_the_longest_lesson_follows():
    chosen = [LESSONS[name] for name in ("leader", "failover", "backup", "lag")]
    jobs = plan_jobs(COURSE, chosen, {"backup": 10.0, "lag": 20.0})
    assert [[lesson.id for lesson in job] for job in jobs] == [["leader", "failover"], ["lag"], ["backup"]]


@pytest.mark.parametrize(("failures", "failed"), [(1, []), (ATTEMPTS, ["failover"])])
async def test_failed_lesson_is_repeated_on_a_new_lab(failures, failed, tmp_path, monkeypatch):
    names = iter(range(100))
    attempts = []
    removed = []

    @asynccontextmanager
    async def reserve(self, **changes):
        name = f"lab{next(names)}"
        try:
            yield name
        finally:
            removed.append(name)

    @asynccontextmanager
    async def open_nothing(*_):
        yield None

    async def run_nothing(*_):
        pass

    async def record_lesson(self, name, runner, monitor, lesson):
        attempts.append((lesson.id, name))
        if lesson.id == "failover" and [tried for tried, _ in attempts].count("failover") <= failures:
            raise RecordingFailed("a step failed")
        get_path(tmp_path, lesson).touch()

    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(Labs, "reserve", reserve)
    monkeypatch.setattr(LessonRecorder, "_record_lesson", record_lesson)
    monkeypatch.setattr(lessons_module, "open_lab_for_course", open_nothing)
    monkeypatch.setattr(lessons_module, "record_cluster", open_nothing)
    monkeypatch.setattr(lessons_module, "run_pghalab", run_nothing)
    monkeypatch.setattr(lessons_module, "remove_image", lambda: None)
    monkeypatch.setattr(
        lessons_module.Runner,
        "open",
        lambda *_, **__: SimpleNamespace(journal=None, progress=None, course=shipped_course()),
    )
    chosen = [LESSONS[name] for name in ("switchover", "failover", "member")]
    assert [lesson.id for lesson in await LessonRecorder(COURSE, tmp_path).record(chosen, {})] == failed
    labs = [name for lesson, name in attempts if lesson == "failover"]
    assert len(set(labs)) == len(labs) == min(failures + 1, ATTEMPTS)
    assert [lesson for lesson, _ in attempts if lesson != "failover"] == ["switchover", "member"]
    assert {name for _, name in attempts} <= set(removed)


def test_steps_out_of_order_are_a_fault(shipped):
    early = replace(shipped.steps["first-measure"], at=shipped.steps["first-kill"].at - 60)
    mixed = replace(shipped, steps={**shipped.steps, "first-measure": early})
    assert find_faults(LESSONS["first-failure"], mixed) == ["`first-measure` ran before `first-kill` had ended"]


def test_member_that_is_not_streaming_yet_is_a_fault(shipped):
    run = shipped.steps["failover-list"]
    early = replace(run, output=run.output.replace("streaming", "running  "))
    mixed = replace(shipped, steps={**shipped.steps, run.step: early})
    assert find_faults(LESSONS["failover"], mixed) == ["`failover-list` lists the members as running, running"]


def test_lesson_has_only_its_own_writers(parts, tmp_path):
    lesson = parts["failover"]
    # Without the first command, the shop is older than the lesson.
    late = tmp_path / "late.gz"
    late.write_bytes(join_lessons(lesson.head, [replace(lesson, runs=lesson.runs[1:])]))

    def has_writers(history):
        return any(entry["seen"]["value"] for entry in history if entry.get("source") == "writes" and entry["seen"])

    assert has_writers(lesson.history)
    assert not has_writers(read_lessons(late, COURSE)["failover"].history[:20])


def describe_clusters(recorded, lesson):
    """Return what Patroni reported before and after each step of a lesson."""
    runs = [recorded.steps[step.id] for step in lesson.steps if step.kind.acts]
    return [recorded.timeline.at(at).patroni.value for run in runs for at in (run.at - 0.0005, run.ended + 0.0005)]


def test_unchanged_lesson_is_replaced_whole_and_the_others_stay(shipped, parts, tmp_path):
    old = parts["lag"]
    head = replace(old.head, made=old.head.made + 86_400, versions=replace(old.head.versions, pghalab="99.0"))
    longer = [*old.runs[:-1], replace(old.runs[-1], ended=old.runs[-1].ended + 100, reason="recorded again")]
    new = tmp_path / "lag.gz"
    result = tmp_path / "course.gz"
    new.write_bytes(join_lessons(head, [replace(old, runs=longer)]))
    result.write_bytes(replace_lessons(COURSE, SHIPPED, {"lag": new}))
    updated = read_recording(result)
    assert updated.steps[longer[-1].step].reason == "recorded again"
    assert updated.head.versions.pghalab == shipped.head.versions.pghalab, "most of it is from the earlier release"
    assert [fault for lesson in list_recordable(COURSE) for fault in find_faults(lesson, updated)] == []
    for name in ("rewind-fails", "lag", "application"):
        assert describe_clusters(updated, LESSONS[name]) == describe_clusters(shipped, LESSONS[name]), name


def test_lesson_does_not_inherit_a_source_that_it_has_not_read(parts, tmp_path):
    bare = tmp_path / "bare.gz"
    joined = tmp_path / "joined.gz"
    bare.write_bytes(write_recording(parts["lag"].head, [json.dumps(serialize_run(parts["lag"].runs[0])).encode()]))
    joined.write_bytes(join_lessons(parts["lag"].head, [parts["backup"], read_lessons(bare, COURSE)["lag"]]))
    recorded = read_recording(joined)
    *_, before, first = recorded.steps.values()
    assert recorded.timeline.at(before.ended).patroni.value is not None
    assert recorded.timeline.at(first.at).patroni.value is None


def test_hosts_of_packages_are_removed():
    line = b"Get:1 http://packages.example/debian, http://pgha1:2379"
    assert without_hosts(line) == b"Get:1 http://mirror/debian, http://pgha1:2379"
