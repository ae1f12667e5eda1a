"""Create and restore the labs of a class. Each is a clone of one snapshot, so that all are ready soon.

Every function can be retried after an interruption, and resumes where it stopped.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Sequence
from dataclasses import replace

from pghalab.classroom.labs.capacity import PARALLEL, choose_limits, measure_capacity
from pghalab.course.definition import CourseDefinition
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.parsing.discovery import read_chosen_definition
from pghalab.course.parsing.lab_settings import fit_settings
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.lesson_progress import forget_cluster
from pghalab.course.progress.migration import load_progress, migrate_position
from pghalab.course.running.runner import Runner
from pghalab.course.templating import LabNames, use_lesson_names
from pghalab.lab.deploy import lifecycle, planning, subnets
from pghalab.lab.deploy.planning import EngineSurvey
from pghalab.lab.deploy.recorded_settings import SUBNET
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings, NodeLimits, default_settings, load_settings, save_settings
from pghalab.lab.snapshots.clone import is_restorable
from pghalab.lab.snapshots.store import SnapshotInfo, find, find_unfinished_restore
from pghalab.lab.types import LabError, Report, ReportLine
from pghalab.session.lesson_restart import restore_lesson_start
from pghalab.session.lesson_start import wait_for_replicas
from pghalab.session.snapshots import restore_snapshot
from pghalab.suggested_commands import DEFAULT_LAB

log = logging.getLogger(__name__)

CONSOLE_SECONDS = 10.0
"""The timeout for a console to release the lab's lock. The consoles of a killed server need a moment to exit."""
MAX_ATTEMPTS = 3
"""On a machine that is busy with other labs, a step or a start may time out. A retry resumes where it stopped."""


async def create_labs(
    names: Sequence[str],
    snapshot: SnapshotInfo | None,
    report: Report,
    on_ready: Callable[[str], object] = lambda _: None,
    *,
    limits: NodeLimits | None = None,
) -> None:
    """Create the missing labs, as clones of a snapshot or without data; raises LabError after all were tried.

    `on_ready` is called with the name of each lab that is ready. The resource `limits` apply to each node; by default,
    they are the standard limits for participants' labs.
    """
    with contextlib.closing(await asyncio.to_thread(Engine.connect)) as engine:
        survey = await planning.survey_engine(engine)
        info = await engine.info()
    course = await asyncio.to_thread(read_chosen_definition)
    stored = [fit_settings(settings, course) if course else settings for settings in map(load_settings, names)]
    for settings in plan_labs(stored, survey, limits or choose_limits(info)):
        save_settings(settings)
    slots = asyncio.Semaphore(PARALLEL)
    ready = 0

    async def create(name: str) -> None:
        nonlocal ready
        try:
            async with slots, open_lab(name) as lab:
                await _create(lab, snapshot)
        except LabError as error:
            raise LabError(f"Lab {name}: {error.what}", node=error.node, fix=error.fix, kind=error.kind) from error
        ready += 1
        report(f"{name} is ready ({ready} of {len(names)})\n")
        on_ready(name)

    await lifecycle.run_all(create(name) for name in names)


async def create_instructor_lab(name: str, snapshot: SnapshotInfo, report: Report) -> bool:
    """Create the lab in which the instructor presents, unless it has nodes or data; raises LabError.

    Return whether it was created. Its nodes have no resource limits.
    """
    with contextlib.closing(await asyncio.to_thread(Engine.connect)) as engine:
        if (await planning.survey_engine(engine)).has_data(name):
            return False
        capacity = measure_capacity(await engine.info())
    if not capacity.labs:
        raise LabError(f"It does not fit beside the class. {capacity.scarcest}")
    course = await asyncio.to_thread(load_course)
    async with open_lab(name):
        # Its user has deleted the earlier cluster. A participant keeps the finished lessons in a new lab.
        progress = load_progress(lab_folder(name), course)
        forget_cluster(progress, course)
        progress.save()
    await create_labs([name], snapshot, report, limits=NodeLimits())
    return True


def plan_labs(stored: Iterable[LabSettings], survey: EngineSurvey, limits: NodeLimits) -> list[LabSettings]:
    """Return the settings for these labs, each with a free subnet; raises LabError.

    A lab that already has data keeps its stored settings.
    """
    planned: list[LabSettings] = []
    for settings in stored:
        # Another lab may have taken the subnet of one whose creation was interrupted.
        if settings.origin == "file" and survey.has_data(settings.name):
            planned.append(settings)
            continue
        others = [subnets.hold_subnet(other.subnet, f"lab {other.name}") for other in planned]
        holders = (*survey.holders(settings.name), *others)
        free = settings.subnet
        if subnets.find_conflict(settings, holders):
            free = subnets.find_free_subnet(settings, holders) or ""
        if not free:
            raise LabError(f"There is no free subnet for lab {settings.name}.", kind="taken")
        containers = default_settings(settings.name).prefix
        # The nodes are named as in the lessons, which can have names of their own.
        prefix = settings.prefix if settings.prefix != containers else default_settings(DEFAULT_LAB).prefix
        planned.append(replace(settings, prefix=prefix, containers=containers, subnet=free, limits=limits))
    return planned


async def _create(lab: LocalLab, snapshot: SnapshotInfo | None) -> None:
    def report(line: ReportLine) -> None:
        log.info("%s: %s", lab.name, str(line).strip())

    volumes = await (await lab.engine()).volumes()
    if interrupted := find_unfinished_restore(volumes, lab.name):
        # It may be the participant's own snapshot.
        await restore_lab(lab, find(volumes, lab.name, interrupted), report)
    elif snapshot is None or all(container.state != "absent" for container in await lab.containers()):
        await lab.up(report)
    else:
        await restore_lab(lab, snapshot, report)


async def restore_lab(lab: LocalLab, snapshot: SnapshotInfo, report: Report) -> None:
    """Restore a snapshot in `lab`, which may be that of another lab, and wait for its replicas."""
    runner = await open_runner(lab)
    copy = await adopt_snapshot(lab, runner, snapshot, report)
    lesson = next((lesson for lesson in runner.course.lessons if lesson.id == snapshot.before), None)
    if lesson is None or snapshot.lab == lab.name:
        command: Awaitable[object] = restore_snapshot(lab, runner, copy.name, report)
    else:
        command = restore_lesson_start(lab, runner, lesson, copy, report)
    await record_lab_command(runner.journal, f"Restore {copy.name}", command)
    # A restore ends when the leader accepts writes. Steps of the course need the replicas, too.
    await wait_for_replicas(lab, copy, report)


async def open_runner(lab: LocalLab) -> Runner:
    """Return a runner with the progress of a lab whose console is closed."""
    # Loading the course would interrupt the terminals that the server of a class serves.
    return Runner.open(lab, state_dir(lab.name), course=await asyncio.to_thread(load_course))


async def adopt_snapshot(lab: LocalLab, runner: Runner, source: SnapshotInfo, report: Report) -> SnapshotInfo:
    """Return a snapshot that `lab` can restore, which is a clone unless `source` fits already.

    From another lab, the runner also gets the outputs of the commands that built it. Texts that its user has read and
    questions that they answered do not count as done.
    """
    copy = source if is_restorable(lab.settings, source) else await lab.clone(source, report)
    if source.lab == lab.name:
        return copy
    course = runner.course
    place = migrate_position(source.place, course)
    steps = filter(None, map(course.find_step, place.done or ()))
    done = tuple(step.id for step in steps if step.checks and course.lesson_of(step.id).id != place.before)
    names = LabNames.from_lab(lab)
    source_names = replace(names, subnet=source.settings.get(SUBNET, names.subnet), network=source.network)
    source_progress = load_progress(lab_folder(source.lab), course, read_only=True)
    runner.progress.adopt(done, source_progress, lambda text: names.adapt_text(use_lesson_names(text, source_names)))
    return replace(copy, place=replace(place, done=done))


@contextlib.asynccontextmanager
async def open_lab(
    name: str, course: CourseDefinition | None = None, *, doing: str = "changes it for the class", link: bool = False
) -> AsyncGenerator[LocalLab, None]:
    """Lock and open a lab until the context exits. With `link`, also connect to its nodes over ssh.

    A new lab gets the nodes that `course` defines. `doing` describes the lock's holder to other processes. Raises
    LabError, also if a console controls the lab.
    """
    lock = LabLock(name, doing=doing)
    deadline = time.monotonic() + CONSOLE_SECONDS
    while await asyncio.to_thread(lock.acquire) is not None:
        if time.monotonic() > deadline:
            await asyncio.to_thread(lock.__enter__)
            break
        await asyncio.sleep(0.2)
    try:
        settings = load_settings(name)
        lab = LocalLab(fit_settings(settings, course) if course is not None else settings)
        try:
            await lab.open(link=link)
            if link:
                await lab.wait_for_connections()
            yield lab
        finally:
            await lab.close()
    finally:
        await asyncio.to_thread(lock.release)
