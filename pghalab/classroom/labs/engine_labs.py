"""The labs of a class on this machine's container engine.

Each class on the engine has a letter, its group, which is part of its labs' names, as in `class-a1`.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Callable, Sequence
from contextlib import closing
from string import ascii_lowercase

from pghalab.classroom.labs.clones import MAX_ATTEMPTS, create_labs, open_lab, restore_lab
from pghalab.classroom.labs.disk_guard import pause_large_labs
from pghalab.classroom.labs.lesson_snapshots import prepare_lesson
from pghalab.classroom.models import FIRST_GROUP, Classroom, find_group
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.create import find_outdated
from pghalab.lab.deploy.planning import by_number, survey_engine
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import lab_folder, state_dir, state_root
from pghalab.lab.snapshots.store import SnapshotInfo, find_unfinished_restore, list_finished, unused_name
from pghalab.lab.types import LabError, Report
from pghalab.session.snapshots import read_position

log = logging.getLogger(__name__)

BEFORE_MOVE = "before-move"
"""The name of the snapshot that is saved before a move. A number follows if the name is taken."""
BEFORE_RETURN = "before-return"
"""The name of the snapshot that is saved before a move is undone. A number follows if the name is taken."""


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

    async def move(self, lab: str, to: SnapshotInfo, report: Report, *, save_as: str = BEFORE_MOVE) -> None:
        """Restore the snapshot `to`, which may belong to another lab, after saving the present state as `save_as`.

        Copies of other labs' snapshots are removed, except the restored one. Of the automatically saved states, only
        the newest are kept.
        """
        async with open_lab(lab) as opened:
            volumes = await (await opened.engine()).volumes()
            states = {container.state for container in await opened.containers()}
            # An interrupted restore left nothing to save: its lab was saved before.
            if not find_unfinished_restore(volumes, lab) and states != {"absent"}:
                if "paused" in states:
                    await opened.start(report)
                name = unused_name(save_as, list_finished(volumes, lab))
                await opened.snapshot(name, report, place=read_position(opened), automatic=True)
            restored = await restore_lab(opened, to, report)
            for snapshot in await opened.snapshots():
                if snapshot.origin and snapshot.name != restored:
                    await opened.snapshot(snapshot.name, report, remove=True)

    async def move_back(self, lab: str, moved: float, report: Report) -> None:
        """Restore the state from before the last move; the present state is saved first.

        `moved` is the time when that move began. If it was interrupted and retried, it has saved several snapshots, and
        the first of them is restored.
        """
        async with open_lab(lab) as opened:
            saved = [snapshot for snapshot in await opened.snapshots() if _is_from_before_move(snapshot)]
        if not saved:
            raise LabError(f"The lab {lab} was not moved yet, so it has no earlier state.", kind="not-found")
        first = next((snapshot for snapshot in saved if snapshot.made >= moved), saved[-1])
        await self.move(lab, first, report, save_as=BEFORE_RETURN)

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


def _is_from_before_move(snapshot: SnapshotInfo) -> bool:
    # A participant can use the name, too, and a lesson can have the id `move`.
    return snapshot.name.startswith(BEFORE_MOVE) and snapshot.automatic and not snapshot.before


async def _start_services(lab: str, report: Report) -> None:
    """Start etcd and Patroni in a lab whose nodes had stopped; raises LabError."""
    course = await asyncio.to_thread(load_course)
    async with open_lab(lab, link=True) as opened:
        runner = Runner.open(opened, state_dir(lab), course=course)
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
