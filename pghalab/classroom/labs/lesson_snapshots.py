"""Snapshots of labs at the start of lessons, from which the labs of a class are cloned.

To prepare a lesson means to run the steps before it and take that snapshot. This happens in a separate lab, such as
`class-lesson-failover`, whose nodes exist only meanwhile. That lab's progress file remains: a clone takes over the
outputs of the steps that are done. All lessons that begin with the complete cluster, as the user has it after building
it, share the snapshot of the first one.
"""

from __future__ import annotations

import asyncio
import fcntl
import logging
import re
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from hashlib import sha256

from pghalab.classroom.labs.clones import MAX_ATTEMPTS, create_labs, open_lab
from pghalab.classroom.models import FIRST_GROUP
from pghalab.classroom.store import class_folder
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import create_folder, state_dir
from pghalab.lab.lab_lock import COURSE
from pghalab.lab.snapshots.store import SnapshotInfo, list_finished
from pghalab.lab.types import LabError, ProgressLine, Report, ReportLine, report_nothing
from pghalab.session.lesson_start import LessonStart, return_to_start

log = logging.getLogger(__name__)

MAX_NAME_CHARACTERS = 31
"""The most characters in the name of a lab."""
POLL_SECONDS = 0.5
"""Seconds between two attempts to take the lock, while another lesson is being prepared."""


async def prepare_lesson(lesson: str, report: Report, group: str = FIRST_GROUP) -> SnapshotInfo:
    """Return a snapshot of a lab at the start of a lesson, building it if necessary; raises LabError.

    `group` is the letter in the names of the class's labs, such as `a` in `class-a1`. The first call runs everything
    before the lesson, which takes minutes. It begins with the nearest prepared lesson before this one. After an
    interruption, the next call continues.
    """
    course = load_course()
    shared = find_snapshot_lesson(course, lesson)
    prepared = await _read_prepared(course, group)
    if shared not in prepared:
        number = next(candidate.number for candidate in course.lessons if candidate.id == lesson)
        activity = f"Preparing lesson {number}"
        report(f"{activity}\n")
        async with _lock_preparation():
            # Another process may have prepared it meanwhile.
            prepared = await _read_prepared(course, group)
            if shared not in prepared:
                await _prepare(course, find_lesson(course, shared), prepared, activity, report, group)
                prepared = await _read_prepared(course, group)
    return _begin_at(prepared[shared], course, lesson)


async def _prepare(
    course: Course, lesson: Lesson, prepared: Mapping[str, SnapshotInfo], activity: str, report: Report, group: str
) -> None:
    """Run everything before a lesson in a separate lab, and save its snapshot; raises LabError."""
    name = name_lab(lesson.id, group)
    start = LessonStart("lesson", course, lesson)
    await build_nodes_image(name, course, report)
    async with open_lab(name, course.definition, doing=COURSE) as lab:
        if any(start.is_outdated(snapshot.name) for snapshot in await lab.snapshots()):
            # The changed steps must run again, but a clone keeps what was done in this lab.
            (state_dir(name) / "progress.json").unlink(missing_ok=True)
            await lab.down(volumes=True)
    # `create_labs` reports that a lab is ready, but this one only has its nodes then.
    await create_labs([name], find_earlier_snapshot(course, lesson.id, prepared), report_nothing)
    async with open_lab(name, course.definition, doing=COURSE, link=True) as lab:
        runner = Runner.open(lab, state_dir(name), course=course)
        for attempt in range(1, MAX_ATTEMPTS + 1):
            try:
                await return_to_start(lab, runner, start, _report_progress(activity, report))
                break
            except LabError as error:
                log.warning("attempt %d of %d: %s", attempt, MAX_ATTEMPTS, error)
                if attempt == MAX_ATTEMPTS:
                    raise LabError(f"{activity} failed: {error}", kind=error.kind) from error
        await lab.down()
        await lab.rmvolumes()


@asynccontextmanager
async def _lock_preparation() -> AsyncGenerator[None, None]:
    """Wait until no other lesson is being prepared, also by `pghalab class prepare`; raises LabError."""
    with (create_folder(class_folder()) / "prepare.lock").open("a", encoding="ascii") as file:
        while True:
            try:
                # The system releases the lock if the process is killed.
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                await asyncio.sleep(POLL_SECONDS)
        yield


def find_snapshot_lesson(course: Course, lesson_id: str) -> str:
    """Return the id of the lesson whose snapshot is used for `lesson_id`.

    Lessons that begin with the complete cluster use that of the first such lesson. Any other lesson has its own
    snapshot.
    """
    complete = [lesson.id for lesson in course.lessons if lesson.begins_with in ("cluster", "free")]
    return complete[0] if lesson_id in complete else lesson_id


def _begin_at(snapshot: SnapshotInfo, course: Course, lesson_id: str) -> SnapshotInfo:
    """Return a copy of a snapshot's metadata in which the position in the course is the start of this lesson."""
    first = next(lesson.steps[0].id for lesson in course.lessons if lesson.id == lesson_id)
    return replace(snapshot, place=replace(snapshot.place, before=lesson_id, last=first))


def name_lab(lesson: str, group: str = FIRST_GROUP) -> str:
    """Return the name of the lab in which a lesson is prepared."""
    prefix = "class-lesson-" if group == FIRST_GROUP else f"class-{group}-lesson-"
    if len(prefix + lesson) <= MAX_NAME_CHARACTERS and re.fullmatch(r"[a-z0-9-]+", lesson):
        return prefix + lesson
    # The ids of other courses' lessons contain a slash.
    return prefix + sha256(lesson.encode()).hexdigest()[:16]


def find_earlier_snapshot(course: Course, lesson_id: str, prepared: Mapping[str, SnapshotInfo]) -> SnapshotInfo | None:
    """Return the snapshot of the nearest earlier lesson that was prepared; None if there is none."""
    ids = [lesson.id for lesson in course.lessons]
    for earlier in reversed(ids[: ids.index(lesson_id)]):
        if earlier in prepared:
            return prepared[earlier]
    return None


async def _read_prepared(course: Course, group: str) -> dict[str, SnapshotInfo]:
    """Return the snapshots of the lessons that a class has prepared, by the lesson's id."""
    with closing(await asyncio.to_thread(Engine.connect)) as engine:
        volumes = await engine.volumes()
    prepared = {}
    for lesson in course.lessons:
        if saved := list_finished(volumes, name_lab(lesson.id, group)):
            name = LessonStart("lesson", course, lesson).snapshot
            if name in saved:
                prepared[lesson.id] = saved[name]
    return prepared


async def build_nodes_image(name: str, course: Course, report: Report) -> str:
    """Build the image of a lab if it is missing or belongs to another release, and return its name; raises LabError."""
    async with open_lab(name, course.definition, doing=COURSE) as lab:
        if await lab.image_versions() is None:
            await lab.build(_report_progress("Building the image", report))
        return lab.settings.image


def _report_progress(activity: str, report: Report) -> Report:
    """Return a callback that drops all output but progress lines, and reports those as `ACTIVITY: 2 of 5, …`."""

    def report_line(line: ReportLine) -> None:
        if isinstance(line, ProgressLine):
            report(f"{activity}: {line.number} of {line.of}, {line.words}\n")

    return report_line
