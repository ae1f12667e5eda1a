"""Run lessons on several labs side by side, and export each lesson as a recording of its own."""

import asyncio
import os
import time
from collections import Counter
from contextlib import closing

from pghalab.commands.lab_context import open_lab_for_course
from pghalab.course.events import explain
from pghalab.course.handout.recorded_maps import shows_map
from pghalab.course.journal.journal import record_cluster
from pghalab.course.recording import SETTLE_SECONDS, read_recording
from pghalab.course.running import reporting
from pghalab.course.running.runner import Runner
from pghalab.course.steps import ActionStep
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import state_dir
from pghalab.lab.image.build import NO_CACHE
from pghalab.lab.types import LabError
from tests.recorders.faults import find_faults
from tests.recorders.labs import Labs, RecordingFailed, run_pghalab
from tests.recorders.observation import wait_for_listed_states, wait_for_steady_map

LABS = int(os.environ.get("PGHALAB_RECORD_LABS", "3"))
"""Labs at the same time. On a slow machine, they lengthen the outages that each other's lessons measure."""
ATTEMPTS = 3
READING_SECONDS = 16
"""A learner reads the next page once the shop is open, so the map shows orders before each failure."""
IMAGE = "pghalab-pg17:recorded"
"""A tag of its own, so that a build without the cache does not replace the user's image."""


def get_path(folder, lesson):
    """Return the file of a lesson's own recording."""
    return folder / f"{lesson.id}.gz"


def builds_image(lesson):
    return any(isinstance(step.kind, ActionStep) and step.kind.action == "build" for step in lesson.steps)


def plan_jobs(course, lessons, seconds):
    """Return lists of lessons that share a lab, in the order in which to start them.

    The lessons of the first part build on each other, so they need a new lab and come first. The others follow, the
    longest first, so that the labs finish together. `seconds` has the earlier duration of each lesson by its id.
    """
    first_part = [lesson for lesson in lessons if lesson.part == course.lessons[0].part]
    others = sorted(
        (lesson for lesson in lessons if lesson not in first_part), key=lambda lesson: -seconds.get(lesson.id, 0.0)
    )
    return [job for job in (first_part, *([lesson] for lesson in others)) if job]


def remove_image():
    with closing(Engine.connect()) as engine:
        if engine.api.images(name=IMAGE):
            engine.api.remove_image(IMAGE)


class LessonRecorder:
    """Writes a recording for each lesson into a folder. A lesson that fails is run again whole, on a new lab."""

    def __init__(self, course, folder):
        self._course = course
        self._folder = folder
        self._labs = Labs()
        self._failures = Counter()

    async def record(self, lessons, seconds):
        """Record lessons, and return those that failed each time. `seconds` is as in `plan_jobs`."""
        image_lessons = [lesson for lesson in lessons if builds_image(lesson)]
        jobs = plan_jobs(self._course, [lesson for lesson in lessons if lesson not in image_lessons], seconds)
        try:
            await self._build_image(image_lessons)
            async with asyncio.TaskGroup() as group:
                for _ in range(LABS):
                    group.create_task(self._work(jobs))
        finally:
            remove_image()
        return [lesson for lesson in lessons if not get_path(self._folder, lesson).exists()]

    async def _build_image(self, lessons):
        """Build the image once for all labs: in its lesson, if that is to be recorded."""
        if not lessons:
            async with self._labs.reserve(image=IMAGE) as name:
                await run_pghalab(name, "build")
            return
        remove_image()
        # A cached build prints no output to show.
        os.environ[NO_CACHE] = "1"
        try:
            await self._work([lessons])
        finally:
            del os.environ[NO_CACHE]

    async def _work(self, jobs):
        """Take jobs until none is left, and replace the lab after each failure."""
        waiting = []
        while waiting or jobs:
            waiting = waiting or jobs.pop(0)
            try:
                async with self._labs.reserve(image=IMAGE) as name, open_lab_for_course(name) as lab:
                    runner = Runner.open(lab, state_dir(name), course=self._course)
                    async with record_cluster(lab, runner.journal, runner.course, runner.progress) as monitor:
                        while waiting:
                            await self._record_lesson(name, runner, monitor, waiting[0])
                            waiting = waiting[1:] or (jobs.pop(0) if jobs else [])
            except (RecordingFailed, LabError) as error:
                if not waiting:
                    raise
                lesson = waiting[0]
                self._failures[lesson.id] += 1
                print(f"Lesson {lesson.number} failed, attempt {self._failures[lesson.id]} of {ATTEMPTS}: {error}")
                if self._failures[lesson.id] == ATTEMPTS:
                    waiting = waiting[1:]

    async def _record_lesson(self, name, runner, monitor, lesson):
        """Run a lesson and export it; raises RecordingFailed."""
        if lesson.own_cluster:
            # A learner arrives with the tutorial's cluster, although the lesson needs none.
            await prepare(runner, self._course.first_failure)
        await prepare(runner, lesson)
        # The recording shows the quiet cluster before and after the lesson, too.
        await asyncio.sleep(SETTLE_SECONDS)
        started = time.monotonic()
        for step in lesson.steps:
            await run_step(runner, monitor, step)
        seconds = time.monotonic() - started
        await asyncio.sleep(SETTLE_SECONDS)
        path = get_path(self._folder, lesson)
        draft = path.with_suffix(".draft")
        part = ("--all", "--from", lesson.id, "--to", lesson.id)
        await run_pghalab(name, "journal", "export", "--format", "recording", *part, "--force", str(draft))
        if faults := find_faults(lesson, read_recording(draft)):
            raise RecordingFailed("; ".join(faults))
        draft.rename(path)
        print(f"Recorded lesson {lesson.number}, {lesson.id}, in {seconds:.0f} s on the lab {name}.")


async def prepare(runner, lesson):
    """Prepare the lab for a lesson; raises RecordingFailed."""
    # A busy machine can make a step fail. These steps are not recorded, so the next attempt continues there.
    for _ in range(ATTEMPTS):
        reports = []
        if await reporting.prepare(runner, lesson.id, reporting.SilentReporter(), reports):
            return
    raise RecordingFailed(f"cannot prepare the lab {runner.lab.name}: {describe_failure(reports)}")


async def run_step(runner, monitor, step):
    """Run a step of a prepared lesson, and wait for its map if it has one; raises RecordingFailed."""
    await wait_for_listed_states(runner, step)
    report = await reporting.run_step(runner, step, reporting.SilentReporter())
    if not report.ok:
        raise RecordingFailed(describe_failure([report]))
    if step.kind.is_setup and "writer start" in step.kind.target.command:
        await asyncio.sleep(READING_SECONDS)
    if shows_map(step):
        await wait_for_steady_map(monitor)


def describe_failure(reports):
    """Return why a step failed, or an empty string if none did."""
    for report in reports:
        if not report.ok:
            reasons = filter(None, (report.run.reason, *map(explain, report.failed_checks)))
            return f"`{report.step.id}`: {'; '.join(reasons)}"
    return ""
