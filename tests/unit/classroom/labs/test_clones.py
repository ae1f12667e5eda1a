"""The labs of a class on an engine in memory: created together, continued after interruptions, moved and removed."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.classroom.labs import clones, disk_guard
from pghalab.classroom.labs.capacity import NODE_LIMITS, Capacity, Resource
from pghalab.classroom.labs.engine_labs import EngineLabs
from pghalab.course.parsing.discovery import use_course
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.node_pool import NodePool
from pghalab.lab.settings import default_settings, load_settings
from pghalab.lab.snapshots.store import CLASS_MOVE, CoursePosition, restore_volume
from pghalab.lab.types import LabError
from pghalab.session import lesson_restart
from pghalab.session.undo import MAX_POINTS, UndoHistory
from tests.support.fake_lab.clone_source import SOURCE, nodes
from tests.support.paths import ROOT

DONE = ("leader-start", "replicas-pgha2-start")
EARLY = ("etcd-yaml-rest",)
NAMES = ("class-a1", "class-a2")


async def take_snapshot(settings, name, done=DONE):
    lab = LocalLab(settings)
    await lab.open(link=False)
    await lab.snapshot(name, place=CoursePosition("", done[-1], done))
    snapshot = next(each for each in await lab.snapshots() if each.name == name)
    await lab.close()
    return snapshot


@pytest.fixture
async def snapshot(disk):
    return await take_snapshot(SOURCE, "lesson-12")


@pytest.fixture
def movable(monkeypatch):
    """The nodes in memory have no ssh, so a restored lab counts as ready."""
    monkeypatch.setattr(NodePool, "start", lambda pool: None)
    monkeypatch.setattr(LocalLab, "wait_for_connections", AsyncMock())
    monkeypatch.setattr(lesson_restart, "is_past_start", AsyncMock(return_value=False))
    monkeypatch.setattr(lesson_restart, "prepare_lab", AsyncMock())


def at_start(snapshot, lesson="switchover"):
    return replace(snapshot, place=replace(snapshot.place, before=lesson))


def read_progress(lab):
    return Progress.load(lab_folder(lab) / "progress.json").done()


async def test_labs_are_clones_with_addresses_and_limits_of_their_own(docker, snapshot):
    ready = []
    await clones.create_labs(NAMES, snapshot, lambda _: None, ready.append)
    assert sorted(ready) == list(NAMES)
    settings = [load_settings(name) for name in NAMES]
    assert [(each.prefix, each.password, each.limits) for each in settings] == [("pgha", "secret", NODE_LIMITS)] * 2
    assert len({each.subnet for each in (SOURCE, *settings)}) == 3
    assert nodes(docker, "class-a2").keys() == {f"class-a2-{number}" for number in range(1, 6)}
    assert [set(read_progress(name)) for name in NAMES] == [set(DONE)] * 2


async def test_labs_have_the_nodes_of_their_course(docker, disk):
    with use_course(str(ROOT / "examples" / "logical-replication")):
        await clones.create_labs(NAMES[:2], None, lambda _: None)
    for name in NAMES[:2]:
        settings = load_settings(name)
        assert settings.node_names == ("srv1", "srv2")
        assert set(nodes(docker, name)) == {f"{name}-1", f"{name}-2"}


async def test_repeated_creation_changes_nothing(docker, disk, snapshot):
    await clones.create_labs(NAMES, snapshot, lambda _: None)
    before = {name: nodes(docker, name) for name in NAMES}
    copies = disk.ran["CLONE"]
    await clones.create_labs(NAMES, snapshot, lambda _: None)
    assert {name: nodes(docker, name) for name in NAMES} == before
    assert disk.ran["CLONE"] == copies


@pytest.mark.parametrize("script", ["CLONE", "MEASURE", "COPY_BACK", "START"])
async def test_interrupted_creation_continues(docker, disk, snapshot, script):
    disk.fails = script
    with pytest.raises(LabError):
        await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    disk.fails = ""
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    assert len(nodes(docker, NAMES[0])) == 5 and set(read_progress(NAMES[0])) == set(DONE)
    assert restore_volume(NAMES[0]) not in docker.vols
    assert {name for name in docker.vols if "snapshot" in name and NAMES[0] in name} == {
        "pghalab.class-a1.snapshot.lesson-12",
        "pghalab.class-a1.snapshot.lesson-12.about",
    }


async def test_one_failed_lab_does_not_stop_the_others(docker, snapshot):
    docker.add("class-a1-3")
    with pytest.raises(LabError, match="class-a1-3 is in use"):
        await clones.create_labs(NAMES, snapshot, lambda _: None)
    assert len(nodes(docker, "class-a2")) == 5


async def test_move_can_be_undone(docker, disk, snapshot, movable):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    # Another source may have another password, to which the data is tied.
    later = await take_snapshot(SOURCE, "lesson-15", (*DONE, "hba-proof"))
    disk.password = "other"
    later = replace(
        later, settings={**later.settings, "pghalab.password": ""} | {"pghalab.password": fingerprint("other")}
    )
    await EngineLabs().move(NAMES[0], at_start(later), lambda _: None)
    assert load_settings(NAMES[0]).password == "other"
    assert "hba-proof" in read_progress(NAMES[0])
    assert sorted(saved.undo or name for name, saved in (await read_snapshots(NAMES[0])).items()) == [
        CLASS_MOVE,
        "lesson-15",
    ]

    disk.password = "secret"
    for _ in range(2):
        await EngineLabs().move_back(NAMES[0], 0.0, lambda _: None)
        assert load_settings(NAMES[0]).password == "secret"
        assert set(read_progress(NAMES[0])) == set(DONE)


async def test_moved_participant_keeps_finished_steps_of_other_lessons(docker, snapshot, movable):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    saved = Progress.load(lab_folder(NAMES[0]) / "progress.json")
    for step in ("hba-proof", "failover-kill", "lost-crash"):
        saved.mark_done(step)
    saved.record("lost-crash").ran = "psql"
    saved.save()
    later = await take_snapshot(SOURCE, "lesson-15")
    later = replace(later, place=replace(later.place, before="failover"))
    await EngineLabs().move(NAMES[0], later, lambda _: None)
    # The lesson of the move begins again, and so does the unfinished one.
    assert set(read_progress(NAMES[0])) == {*DONE, "hba-proof"}
    await EngineLabs().move_back(NAMES[0], 0.0, lambda _: None)
    assert set(read_progress(NAMES[0])) == {*DONE, "hba-proof", "failover-kill", "lost-crash"}


def finish_steps(lab, *steps):
    progress = Progress.load(state_dir(lab) / "progress.json")
    for step in steps:
        progress.mark_done(step)
    progress.save()


async def take_lesson_start(lesson, done):
    snapshot = await take_snapshot(SOURCE, lesson, done)
    return replace(snapshot, place=replace(snapshot.place, before=lesson, prepared=done))


async def test_lab_of_the_instructor_forgets_its_deleted_cluster(disk, monkeypatch):
    monkeypatch.setattr(clones, "measure_capacity", lambda info: Capacity((Resource("memory", 1.0, 1.0),)))
    finish_steps("teacher", *DONE, "failover-kill", "quorum-writer-stop")
    assert await clones.create_instructor_lab("teacher", await take_lesson_start("etcd-start", EARLY), print)
    assert read_progress("teacher") == EARLY


async def test_move_to_an_earlier_lesson_opens_the_building_steps_until_the_class_returns(snapshot, movable):
    lab = NAMES[0]
    await clones.create_labs([lab], snapshot, print)
    finished_lesson = {"failover-kill", "quorum-writer-stop"}
    replication = {step.id for step in load_course().lesson_of("replication-create").steps if step.added}
    own = {*DONE, "leader-list", "replication-create", *replication, *finished_lesson}
    finish_steps(lab, *own)
    early = await take_lesson_start("etcd-start", EARLY)
    for _ in range(2):
        await EngineLabs().move(lab, early, print)
        assert set(read_progress(lab)) == {*EARLY, *finished_lesson}
    await EngineLabs().move(lab, await take_lesson_start("member", (*EARLY, *DONE)), print)
    progress = Progress.load(lab_folder(lab) / "progress.json")
    assert set(progress.done()) - set(progress.prepared()) == own


async def test_move_that_leaves_the_data_leaves_the_progress(disk, snapshot):
    await clones.create_labs(NAMES[:1], await take_lesson_start("etcd-start", EARLY), print)
    disk.fails = "MEASURE"
    async with clones.open_lab(NAMES[0]) as lab:
        with pytest.raises(LabError):
            await clones.restore_lab(lab, snapshot, print)
    assert read_progress(NAMES[0]) == EARLY


async def test_moves_keep_the_newest_states_and_the_participants_snapshots(docker, snapshot, movable):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    await take_snapshot(load_settings(NAMES[0]), "mine")
    for _ in range(MAX_POINTS + 3):
        await EngineLabs().move(NAMES[0], at_start(snapshot), lambda _: None)
    kept = await read_snapshots(NAMES[0])
    assert len(kept) == MAX_POINTS + 2 and kept.keys() >= {"mine", "lesson-12"}


async def test_interrupted_move_does_not_hide_the_earlier_state(docker, snapshot, movable):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    await EngineLabs().move(NAMES[0], at_start(snapshot), lambda _: None)
    moved = time.time()
    for _ in range(2):
        await EngineLabs().move(NAMES[0], at_start(snapshot), lambda _: None)
    history = UndoHistory(lab_folder(NAMES[0]))
    _, first_attempt, _ = history.read()
    await EngineLabs().move_back(NAMES[0], moved, lambda _: None)
    assert history.read()[0].restores == first_attempt.name


async def test_lab_whose_subnet_was_taken_gets_another(docker, disk, snapshot):
    disk.fails = "CLONE"
    with pytest.raises(LabError):
        await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    planned = load_settings(NAMES[0])
    disk.fails = ""
    docker.deploy(replace(default_settings("another"), subnet=planned.subnet))
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    assert load_settings(NAMES[0]).subnet != planned.subnet and nodes(docker, NAMES[0])


def fingerprint(password):
    from pghalab.lab.deploy import recorded_settings

    return recorded_settings.fingerprint(SOURCE.name, password)


async def read_snapshots(name):
    lab = LocalLab(load_settings(name))
    await lab.open(link=False)
    found = {each.name: each for each in await lab.snapshots()}
    await lab.close()
    return found


async def test_removed_lab_leaves_nothing(docker, snapshot):
    before = set(docker.held), set(docker.vols), set(docker.nets)
    await clones.create_labs(NAMES, snapshot, lambda _: None)
    for name in NAMES:
        await EngineLabs().remove(name, lambda _: None)
    assert (set(docker.held), set(docker.vols), set(docker.nets)) == before


async def test_paused_lab_is_resumed(docker, snapshot):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    await EngineLabs().pause(NAMES[0])
    assert {docker.held[each].state for each in nodes(docker, NAMES[0]).values()} == {"paused"}
    await EngineLabs().resume(NAMES[0], lambda _: None)
    assert {docker.held[each].state for each in nodes(docker, NAMES[0]).values()} == {"running"}


async def test_services_start_only_in_a_lab_that_had_stopped(docker, snapshot, monkeypatch):
    """What a lesson has stopped on purpose stays stopped during a pause."""
    started = []

    async def start(runner, report):
        started.append(runner.lab.name)
        if len(started) < clones.MAX_ATTEMPTS:
            raise LabError("etcd does not answer.")

    async def connected(lab):
        pass

    monkeypatch.setattr(Runner, "start_services", start)
    monkeypatch.setattr(NodePool, "start", lambda pool: None)
    monkeypatch.setattr(LocalLab, "wait_for_connections", connected)
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    await EngineLabs().pause(NAMES[0])
    await EngineLabs().resume(NAMES[0], lambda _: None)
    assert started == []
    for each in nodes(docker, NAMES[0]).values():
        docker.held[each].state = "exited"
    await EngineLabs().resume(NAMES[0], lambda _: None)
    assert started == [NAMES[0]] * clones.MAX_ATTEMPTS
    assert {docker.held[each].state for each in nodes(docker, NAMES[0]).values()} == {"running"}


async def test_change_waits_for_the_console_of_a_killed_server(docker, snapshot, monkeypatch):
    await clones.create_labs(NAMES[:1], snapshot, lambda _: None)
    with LabLock(NAMES[0]):
        resuming = asyncio.ensure_future(EngineLabs().resume(NAMES[0], lambda _: None))
        done, _ = await asyncio.wait({resuming}, timeout=0.05)
        assert not done
    await resuming
    monkeypatch.setattr(clones, "CONSOLE_SECONDS", 0)
    with LabLock(NAMES[0]), pytest.raises(LabError, match="Another console controls the lab"):
        await EngineLabs().resume(NAMES[0], lambda _: None)


async def test_large_lab_is_paused_when_the_disk_is_full(docker, disk, monkeypatch):
    engine = docker.engine()
    disk.size = disk_guard.MAX_LAB_BYTES
    monkeypatch.setattr(disk_guard.disk_space, "measure_engine_disk", lambda info: 1000)
    assert await disk_guard.pause_large_labs(engine, ["pgha"]) == {}
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "1")
    assert await disk_guard.pause_large_labs(engine, NAMES) == {}, "the lab is not of the class"
    assert await disk_guard.pause_large_labs(engine, ["pgha"]) == {"pgha": 5 * disk_guard.MAX_LAB_BYTES}
    assert {one.state for one in docker.held.values()} == {"paused"}


async def test_node_that_cannot_be_measured_does_not_stop_the_check(docker, disk):
    disk.size = "du: not found"
    engine = docker.engine()
    assert set((await disk_guard.measure_labs(engine, await engine.containers())).values()) == {0}
