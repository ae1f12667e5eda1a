"""Lessons that are prepared for a class, on an engine in memory. The steps before them run only in real labs."""

from __future__ import annotations

import asyncio
import errno
from unittest.mock import AsyncMock

import pytest

from pghalab import cli
from pghalab.classroom import handouts
from pghalab.classroom.labs import clones as labs_module
from pghalab.classroom.labs import lesson_snapshots
from pghalab.classroom.labs.capacity import Capacity, Resource
from pghalab.classroom.labs.clones import create_instructor_lab, create_labs
from pghalab.classroom.labs.engine_labs import EngineLabs, choose_group, list_class_labs
from pghalab.classroom.labs.lesson_snapshots import name_lab, prepare_lesson
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.store import class_folder, load_classroom, save_classroom
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import Answered
from pghalab.lab.docker.resources import RELEASE_LABEL
from pghalab.lab.host.paths import lab_folder, require_name
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.node_pool import NodePool
from pghalab.lab.settings import NodeLimits, load_settings
from pghalab.lab.snapshots.store import list_finished
from pghalab.lab.types import LabError, ProgressLine
from pghalab.session import lesson_restart, lesson_start
from tests.support.fake_lab.clone_source import nodes
from tests.support.reported import collect_text


@pytest.fixture
def ran(monkeypatch, disk):
    """The lessons whose prerequisites were run, after a list that is not empty if they fail."""
    fails: list[str] = []
    found: list[object] = [fails]

    async def run(runner, lesson, report):
        found.append(lesson)
        report(ProgressLine("1/2  Start etcd\n", 1, 2, "Start etcd"))
        if fails:
            raise LabError("It does not start.", kind="reported")

    async def connected(lab):
        pass

    monkeypatch.setattr(lesson_start, "prepare_lab", run)
    monkeypatch.setattr(lesson_restart, "prepare_lab", AsyncMock())
    monkeypatch.setattr(NodePool, "start", lambda pool: None)
    monkeypatch.setattr(LocalLab, "wait_for_connections", connected)
    return found


async def test_lesson_is_prepared_once_and_is_the_start_of_later_ones(docker, disk, ran):
    said = []
    lab = "class-lesson-etcd-start"
    snapshot = await prepare_lesson("etcd-start", collect_text(said))
    assert (snapshot.name[:-9], snapshot.lab) == ("lesson-etcd-start", lab)
    assert "Preparing lesson 8: 1 of 2, Start etcd\n" in said
    assert not any("is ready" in line for line in said), "only the labs of participants are ever ready"
    assert not nodes(docker, lab), "its nodes are removed"
    assert await prepare_lesson("etcd-start", collect_text(said)) == snapshot
    assert ran[1:] == ["etcd-start"]
    disk.password = load_settings(lab).password
    later = await prepare_lesson("failover", collect_text(said))
    assert (later.name[:-9], later.lab) == ("lesson-replication", "class-lesson-replication")
    shared = await prepare_lesson("backup", collect_text(said))
    assert (shared.name, shared.made) == (later.name, later.made), "it begins with the same cluster"
    assert [(one.before, one.place.last) for one in (later, shared)] == [
        ("failover", "failover-question"),
        ("backup", "backup-config"),
    ]

    labs = EngineLabs()
    await labs.create(["class-a1"], snapshot, collect_text(said), collect_text(said))
    assert said[-1] == "class-a1" and nodes(docker, "class-a1")
    with pytest.raises(LabError, match="no state from before a move"):
        await labs.move_back("class-a1", 0.0, collect_text(said))
    await labs.move("class-a1", later, collect_text(said))
    await labs.move_back("class-a1", 0.0, collect_text(said))
    assert await labs.find_stopped(["class-a1", "class-a2"]) == {"class-a2"}
    for container in docker.held.values():
        container.labels[RELEASE_LABEL] = "0.9.0+000000000000"
    assert await labs.find_stopped(["class-a1"]) == {"class-a1"}, "its nodes are recreated when it is started"

    everything = await list_class_labs(None)
    assert everything == ["class-a1", "class-lesson-etcd-start", "class-lesson-replication"]
    for name in everything:
        await labs.remove(name, collect_text(said))
        assert not lab_folder(name).exists()
    assert await list_class_labs(None) == []


async def test_failed_preparation_names_the_step_and_continues(docker, ran):
    ran[0].append("fails")
    with pytest.raises(LabError, match=r"Preparing lesson 8 failed: It does not start\."):
        await prepare_lesson("etcd-start", lambda _: None)
    assert ran[1:] == ["etcd-start"] * 3
    ran[0].clear()
    assert (await prepare_lesson("etcd-start", lambda _: None)).name.startswith("lesson-etcd-start-")


async def test_changed_lesson_is_prepared_again(docker, ran, monkeypatch):
    await prepare_lesson("etcd-start", lambda _: None)
    monkeypatch.setattr(lesson_start, "find_building_steps", lambda course, lesson: [])
    snapshot = await prepare_lesson("etcd-start", lambda _: None)
    assert ran[1:] == ["etcd-start"] * 2
    assert list(list_finished(await docker.engine().volumes(), snapshot.lab)) == [snapshot.name]


def test_lessons_are_prepared_before_the_class(docker, disk, ran, capsys):
    """The class that starts later uses them. Without one, `class stop` deletes them."""
    assert cli.main(["class", "prepare", "8"]) == 0
    disk.password = load_settings("class-lesson-etcd-start").password
    assert cli.main(["class", "prepare", "8", "15"]) == 0
    printed = capsys.readouterr().out
    assert "Lesson 15 is prepared." in printed and ran[1:] == ["etcd-start", "replication"]
    assert asyncio.run(choose_group()) == "a" and load_classroom() is None
    assert asyncio.run(prepare_lesson("failover", print)).lab == "class-lesson-replication"
    assert len(ran) == 3
    assert cli.main(["class", "stop", "--yes"]) == 0
    assert "The labs are deleted." in capsys.readouterr().out and asyncio.run(list_class_labs(None)) == []


async def test_prepared_lesson_is_ready_while_another_one_is_prepared(docker, ran):
    await prepare_lesson("etcd-start", lambda _: None)
    async with lesson_snapshots._lock_preparation():
        await prepare_lesson("etcd-start", lambda _: None)
        waiting = asyncio.ensure_future(prepare_lesson("etcd-config", lambda _: None))
        done, _ = await asyncio.wait({waiting}, timeout=0.05)
        assert not done
    await waiting
    assert ran[1:] == ["etcd-start", "etcd-config"]


async def test_lab_of_the_instructor_is_a_copy_without_limits(docker, disk, ran, monkeypatch):
    free = 0.0
    monkeypatch.setattr(labs_module, "measure_capacity", lambda info: Capacity((Resource("memory", free, 1.0),)))
    snapshot = await prepare_lesson("etcd-start", lambda _: None)
    disk.password = load_settings("class-lesson-etcd-start").password
    assert not await create_instructor_lab("pgha", snapshot, lambda _: None), "it has data"
    with pytest.raises(LabError, match="does not fit beside the class"):
        await create_instructor_lab("teacher", snapshot, lambda _: None)
    free = 1.0
    assert await create_instructor_lab("teacher", snapshot, lambda _: None)
    settings = load_settings("teacher")
    assert nodes(docker, "teacher") and (settings.limits, settings.prefix) == (NodeLimits(), "pgha")
    assert not await create_instructor_lab("teacher", snapshot, lambda _: None)


def test_end_of_the_class_removes_every_lab(docker, capsys):
    participants = tuple(Participant(number, f"class-a{number}", "code", "Ada") for number in (1, 2))
    save_classroom(Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board"))
    asyncio.run(create_labs(["class-a1", "class-a2"], None, lambda _: None))
    Journal(lab_folder("class-a1") / "journal").append(Answered("quorum-five", 0, False))
    assert cli.main(["class", "stop", "--yes"]) == 0
    assert "its labs are deleted" in capsys.readouterr().out
    assert load_classroom() is None and not nodes(docker, "class-a1") and not lab_folder("class-a2").exists()
    assert nodes(docker, "pgha"), "other labs remain"
    (handout,) = class_folder().glob("handouts-*/01 Ada.html")
    assert "PostgreSQL high availability" in handout.read_text()
    assert cli.main(["class", "stop", "--yes"]) == 0
    assert "There is no class." in capsys.readouterr().out


def test_class_of_another_state_folder_is_not_touched(docker, capsys, monkeypatch, tmp_path):
    asyncio.run(create_labs(["class-a1"], None, lambda _: None))
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "second"))
    assert cli.main(["class", "stop", "--yes"]) == 0
    printed = capsys.readouterr().out
    assert "There is no class." in printed and "another state folder: class-a1" in printed
    assert asyncio.run(choose_group()) == "b"
    participants = (Participant(1, "class-b1", "code"),)
    save_classroom(Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board", group="b"))
    asyncio.run(create_labs(["class-b1"], None, lambda _: None))
    assert cli.main(["class", "stop", "--yes"]) == 0
    assert nodes(docker, "class-a1") and not nodes(docker, "class-b1")


def test_class_ends_after_its_course_has_gone(docker, capsys, tmp_path):
    """A class that began with an earlier release uses the author's folder."""
    participants = (Participant(1, "class-a1", "code", "Ada"),)
    gone = str(tmp_path / "gone")
    save_classroom(Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board", course=gone))
    asyncio.run(create_labs(["class-a1"], None, lambda _: None))
    assert cli.main(["class", "stop", "--yes"]) == 1
    assert "The handout of Ada was not saved." in capsys.readouterr().err
    assert cli.main(["class", "stop", "--yes", "--force"]) == 0
    assert load_classroom() is None and not nodes(docker, "class-a1")


def test_labs_remain_if_a_handout_cannot_be_saved(docker, capsys, monkeypatch):
    def full(path, text):
        raise OSError(errno.ENOSPC, "No space left on device", str(path))

    participants = tuple(
        Participant(number, f"class-a{number}", "code", name) for number, name in ((1, "Ada"), (2, ""))
    )
    save_classroom(Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board"))
    asyncio.run(create_labs(["class-a1", "class-a2"], None, lambda _: None))
    Journal(lab_folder("class-a1") / "journal").append(Answered("quorum-five", 0, False))
    monkeypatch.setattr(handouts, "write_atomic", full)
    assert cli.main(["class", "stop", "--yes"]) == 1
    printed = capsys.readouterr().err
    assert "The handout of Ada was not saved." in printed and "The labs remain, because not everything" in printed
    assert load_classroom() is not None and nodes(docker, "class-a1")
    assert cli.main(["class", "stop", "--yes", "--force"]) == 0
    assert load_classroom() is None and not nodes(docker, "class-a1")


@pytest.mark.parametrize("lesson", ["etcd-start", "acme/rules", "a-lesson-with-a-very-long-name"])
def test_every_lesson_has_a_valid_lab(lesson):
    require_name(name_lab(lesson))
