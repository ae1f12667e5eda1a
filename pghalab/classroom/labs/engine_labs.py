"""The labs of a class on this machine's container engine.

Each class on the engine has a letter, its group, which is part of its labs' names, as in `class-a1`.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing
from string import ascii_lowercase

from pghalab.classroom.labs.clones import MAX_ATTEMPTS, adopt_snapshot, create_labs, open_lab, open_runner
from pghalab.classroom.labs.disk_guard import pause_large_labs
from pghalab.classroom.labs.lesson_snapshots import prepare_lesson
from pghalab.classroom.models import FIRST_GROUP, Classroom, find_group
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.create import find_outdated
from pghalab.lab.deploy.planning import by_number, survey_engine
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import lab_folder, state_root
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.snapshots.store import CLASS_MOVE, SnapshotInfo
from pghalab.lab.types import LabError, Report
from pghalab.session.lesson_restart import RestartPlan, restart_lesson
from pghalab.session.lesson_start import wait_for_replicas
from pghalab.session.snapshots import restore_snapshot, restore_undo_point
from pghalab.session.undo import UNDO, UndoPolicy, open_history, undoable

log = logging.getLogger(__name__)

_UNDO_POLICY = UndoPolicy("The instructor can undo this on the board.")


class EngineLabs:
    """Creates, changes and removes the labs; every method raises LabError, and can be retried if interrupted."""

    def __init__(self, group: str = FIRST_GROUP) -> None:
        """`group` is the letter of the class."""
        self._group = group

    async def prepare(self, lesson: str, report: Report) -> SnapshotInfo:
        """Return a snapshot of a lab at the start of a lesson."""
        return await prepare_lesson(lesson, report, self._group)

    async def create(
        self, names: Sequence[str], snapshot: SnapshotInfo, report: Report, on_ready: Callable[[str], object]
    ) -> None:
        """Create the missing labs, and call `on_ready` with the name of each that is ready."""
        await create_labs(names, snapshot, report, on_ready)

    async def move(self, lab: str, to: SnapshotInfo, report: Report) -> None:
        """Restart a lesson from the snapshot `to`, which belongs to another lab, after saving an undo point."""
        async with open_lab(lab, link=True) as opened:
            runner = await open_runner(opened)
            async with undoable(opened, runner, CLASS_MOVE, report, _UNDO_POLICY):
                # A clone with another password removes the nodes.
                await runner.save_undo("both")
                copy = await adopt_snapshot(opened, runner, to, report)
                plan = RestartPlan(find_lesson(runner.course, to.before), None, copy)
                await record_lab_command(runner.journal, plan.title, restart_lesson(opened, runner, plan, report))
            await _remove_other_clones(opened, copy, report)

    async def move_back(self, lab: str, moved: float, report: Report) -> None:
        """Undo the last move, even if the participant has saved later undo points.

        `moved` is the time when that move began. If it was interrupted and retried, it has saved several snapshots, and
        the first of them is restored.
        """
        async with open_lab(lab) as opened:
            saved = [snapshot for snapshot in await opened.snapshots() if snapshot.undo == CLASS_MOVE]
            if not saved:
                raise LabError(f"The lab {lab} has no state from before a move.", kind="not-found")
            first = next((snapshot for snapshot in saved if snapshot.made >= moved), saved[-1])
            runner = await open_runner(opened)
            point = open_history(runner).find(first.name)
            async with undoable(opened, runner, UNDO, report, _UNDO_POLICY, restores=first.name):
                await runner.save_undo("both")
                copy = await adopt_snapshot(opened, runner, first, report)
                if point is None:
                    command: Awaitable[object] = restore_snapshot(opened, runner, copy.name, report)
                else:
                    command = restore_undo_point(opened, runner, point, report, copy.name)
                await record_lab_command(runner.journal, UNDO, command)
            await wait_for_replicas(opened, copy, report)
            await _remove_other_clones(opened, copy, report)

    async def pause(self, lab: str) -> None:
        """Pause the nodes of a lab: its programs stop at once and continue with `resume`."""
        async with open_lab(lab) as opened, opened.changing("is pausing the nodes"):
            engine = await opened.engine()
            nodes = await lifecycle.fetch_nodes(engine, opened.settings)
            await lifecycle.run_all(
                engine.call(f"Pausing {name}", engine.pause_container, container.id)
                for name, container in nodes.items()
                if container.state == "running"
            )

    async def resume(self, lab: str, report: Report) -> None:
        """Resume the nodes of a lab. If some had stopped or are recreated, start them with etcd and Patroni."""
        async with open_lab(lab) as opened:
            # What a lesson has stopped on purpose must not start after a mere pause.
            had_stopped = any(
                container.outdated or container.state not in ("running", "paused")
                for container in await opened.containers()
            )
            await opened.start(report)
        if had_stopped:
            await _start_services(lab, report)

    async def find_stopped(self, names: Sequence[str]) -> set[str]:
        """Return the labs in which no node runs, or a node is paused or of another release."""
        with closing(await asyncio.to_thread(Engine.connect)) as engine:
            containers = (await survey_engine(engine)).containers
        lab_states = {name: {container.state for container in containers if container.lab == name} for name in names}
        stopped = {name for name, states in lab_states.items() if "running" not in states or "paused" in states}
        return stopped | {name for name in names if find_outdated(by_number(containers, name))}

    async def pause_large(self, names: Sequence[str]) -> set[str]:
        """If the disk is almost full, pause the labs that take too much of it, and return their names."""
        with closing(await asyncio.to_thread(Engine.connect)) as engine:
            return set(await pause_large_labs(engine, names))

    async def remove(self, lab: str, report: Report) -> None:
        """Remove the lab with its snapshots, progress and journal."""
        async with open_lab(lab) as opened:
            await opened.down(report, volumes=True)
        await asyncio.to_thread(shutil.rmtree, lab_folder(lab), ignore_errors=True)


async def _remove_other_clones(lab: LocalLab, kept: SnapshotInfo, report: Report) -> None:
    for snapshot in await lab.snapshots():
        if snapshot.origin and snapshot.name != kept.name:
            await lab.snapshot(snapshot.name, report, remove=True)


async def _start_services(lab: str, report: Report) -> None:
    """Start etcd and Patroni in a lab whose nodes had stopped; raises LabError."""
    async with open_lab(lab, link=True) as opened:
        runner = await open_runner(opened)
        for attempt in range(1, MAX_ATTEMPTS + 1):
            try:
                await runner.start_services(report)
                return
            except LabError as error:
                log.warning("%s, attempt %d of %d: %s", lab, attempt, MAX_ATTEMPTS, error)
                if attempt == MAX_ATTEMPTS:
                    raise


async def list_class_labs(classroom: Classroom | None) -> list[str]:
    """Return the labs of the class, and the leftover labs of earlier classes that used this state folder."""
    names = {participant.lab for participant in classroom.participants} if classroom is not None else set()
    return _sort(names | await asyncio.to_thread(_list_folders))


async def list_other_labs() -> list[str]:
    """Return the labs of classes with other state folders on this engine; raises LabError."""
    with closing(await asyncio.to_thread(Engine.connect)) as engine:
        survey = await survey_engine(engine)
    names = {container.lab or "" for container in survey.containers}
    names |= {network.lab or "" for network in survey.networks} | {volume.lab or "" for volume in survey.volumes}
    own_labs = await asyncio.to_thread(_list_folders)
    return _sort({lab for lab in names if find_group(lab) and lab not in own_labs})


async def choose_group() -> str:
    """Return the first letter that no class with another state folder uses; raises LabError.

    A letter that this state folder already uses is preferred, so that lesson snapshots that were prepared before the
    class are found.
    """
    taken = {find_group(lab) for lab in await list_other_labs()}
    existing = {find_group(lab) for lab in await asyncio.to_thread(_list_folders)}
    letters: list[str] = [*sorted(existing), *ascii_lowercase]
    free = next((letter for letter in letters if letter not in taken), None)
    if free is None:
        raise LabError(f"There are {len(taken)} classes on this machine.", fix="End one of them.", kind="taken")
    return free


def _list_folders() -> set[str]:
    """Return the labs of classes that have a folder here.

    A lab's folder is created before the lab, and deleted after it.
    """
    folder = state_root() / "labs"
    return {path.name for path in folder.iterdir() if find_group(path.name)} if folder.is_dir() else set()


def _sort(names: set[str]) -> list[str]:
    return sorted(names, key=lambda name: (len(name), name))
