"""Put a lab into the state in which a lesson starts, with a snapshot as a cache.

Without that snapshot, the lab is prepared, and the result is saved.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from hashlib import sha256

from pghalab.course.definition import to_local_id
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.diagnostics.persistence import STOPS_CLUSTER, STOPS_LEADER, select_obstacle
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.node_files import list_course_files
from pghalab.course.running.preconditions import find_building_steps, find_precondition
from pghalab.course.running.preparation import StepFailedError
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import DIAGNOSE_AFTER_SECONDS, WaitWatcher
from pghalab.lab.deploy import lifecycle
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.snapshots import scripts
from pghalab.lab.snapshots.restore import wait_on_nodes
from pghalab.lab.snapshots.store import NO_POSITION, SnapshotInfo
from pghalab.lab.speed import Deadline
from pghalab.lab.types import LabError, ProgressLine, Report, ReportLine, report_nothing
from pghalab.session.lab_tasks import NumberedStepRunner, prepare_lab
from pghalab.session.snapshots import read_position, restore_snapshot

REPLICA_SECONDS = 60.0
"""Longest wait for the replicas of a restored lab."""
_MAX_STEM_CHARACTERS = 32
"""With the hash, this is the longest name of a snapshot."""


@dataclass(frozen=True)
class LessonStart:
    """The state of a lab at the start of a lesson."""

    purpose: str
    """The kind of use, such as `drill` or `night`. It is the first word in the snapshot's name."""
    course: Course
    lesson: Lesson
    then: Step | None = None
    """A step that runs after the preparation, so that the snapshot has its result."""
    shared: bool = False
    """All lessons with the same prerequisite lessons (`needs`) share one snapshot for this purpose."""

    @property
    def stem(self) -> str:
        """The first part of the snapshot's name, before the hash."""
        parts = ("after", *self.lesson.needs) if self.shared else (self.lesson.id,)
        return "-".join((self.purpose, *map(to_local_id, parts)))

    @cached_property
    def snapshot(self) -> str:
        """The snapshot's name. It has a hash of the commands and files that build the state, but not of any prose."""
        course = self.course
        lesson = self.lesson
        steps = [*find_building_steps(course, lesson), *filter(None, [self.then])]
        files = list_course_files(course)
        content = (
            lesson.needs if self.shared else lesson.id,
            find_precondition(course, lesson),
            [(step.id, step.kind.target.who, step.kind.target.command) for step in steps],
            [(name, sha256(path.read_bytes()).hexdigest()) for name, path in files.items()],
        )
        return f"{self.stem[:_MAX_STEM_CHARACTERS]}-{sha256(repr(content).encode()).hexdigest()[:8]}"

    def is_outdated(self, snapshot: str) -> bool:
        """Return whether a snapshot's name belongs to this state, but has another hash."""
        has_hash = re.fullmatch(rf"{re.escape(self.stem[:_MAX_STEM_CHARACTERS])}-[0-9a-f]{{8}}", snapshot) is not None
        return has_hash and snapshot != self.snapshot


async def return_to_start(
    lab: LocalLab, runner: Runner, start: LessonStart, report: Report = report_nothing, *, wipe: bool = False
) -> None:
    """Restore the snapshot of a lesson's start, or prepare the lab and save one; raises LabError.

    With `wipe`, the lab's data is disposable, and the preparation begins with new nodes. Set it only for a lab that is
    reserved for a command which replaces the data at every start (a `LabOwner`). Without `wipe`, the preparation runs
    on the existing data.
    """
    snapshots = {snapshot.name: snapshot for snapshot in await lab.snapshots()}
    created = await lab.data_created()
    if start.snapshot in snapshots:
        await restore_cached_start(lab, runner, start, report)
        await wait_for_replicas(lab, snapshots[start.snapshot], report)
        # The step of `then` may have broken the cluster on purpose.
        if start.then is None:
            await _prepare(runner, start.lesson, report)
        return
    is_disposable = wipe or not created
    for name in filter(start.is_outdated, snapshots):
        if not is_disposable:
            raise LabError(
                f"The steps or files before this lesson have changed since snapshot {name}. To run them again, the "
                f"lab {lab.name} needs new nodes, but it has your data.",
                fix="Use another lab, or delete this one: pghalab down -f",
            )
        report(f"The steps or files before this lesson have changed since snapshot {name}.\n")
        if not snapshots[name].belongs_to_user:
            await lab.snapshot(name, report, remove=True)
    if start.then is None:
        if is_disposable:
            await _create_nodes(lab, runner, report, has_data=bool(created))
        await _prepare(runner, start.lesson, report)
    else:
        # The cluster takes longer than the step, so all starts with such a step build it only once.
        await return_to_start(lab, runner, replace(start, then=None, shared=True), report, wipe=wipe)
        report(ProgressLine(f"{start.then.title}\n", 0, 1, runner.names.adapt_text(start.then.title)))
        result = await run_step(runner, start.then, SilentReporter(), RunOptions(again=True))
        if not result.ok:
            raise LabError(f"The step {start.then.id} failed: {result.run.reason}\n{result.run.output}".strip())
    before = "" if start.then or start.shared else start.lesson.id
    await lab.snapshot(start.snapshot, report, place=read_position(lab, before))


@contextmanager
def explain_failed_start(subject: str, again: str) -> Iterator[None]:
    """Add advice on what to do next to a LabError of `return_to_start`, unless the error already has some.

    `subject` completes "The lab for …", and `again` is the sentence that tells the user how to retry.
    """
    try:
        yield
    except LabError as error:
        if error.fix:
            raise
        fix = f"{again} A busy machine can be too slow. If it fails again, run: pghalab doctor"
        raise LabError(
            f"The lab for {subject} could not be prepared. {error.what}", node=error.node, fix=fix
        ) from error


async def _prepare(runner: Runner, lesson: Lesson, report: Report) -> None:
    """Prepare the lab for a lesson, and save it as the position; raises LabError, with the cause if one is found."""
    try:
        await prepare_lab(runner, lesson.id, report)
    except StepFailedError as error:
        cause = select_obstacle(await runner.diagnose_lab())
        if cause is None or cause.problem in error.what:
            raise
        raise StepFailedError(f"{error.what} {cause.problem}") from error
    runner.set_last_step(lesson.steps[0].id)
    runner.progress.save()


async def restore_cached_start(lab: LocalLab, runner: Runner, start: LessonStart, report: Report) -> None:
    """Restore the snapshot of a start, and report the cause if the restore makes no progress; raises LabError."""
    # The fault that `then` causes is for the user to find, so report only what keeps the cluster from having a leader.
    effects = STOPS_LEADER if start.then else STOPS_CLUSTER

    async def find_causes(quiet_seconds: float) -> list[Diagnosis] | None:
        if quiet_seconds < DIAGNOSE_AFTER_SECONDS:
            return []
        cause = select_obstacle(await runner.diagnose_lab(), effects)
        return None if cause is None else [cause]

    def note(line: ReportLine) -> None:
        watcher.note_output([line.words if isinstance(line, ProgressLine) else str(line)])
        report(line)

    watcher = WaitWatcher(runner.evaluator, NumberedStepRunner(runner, report).show_wait, find_causes, lambda: False)
    async with watcher.watch(ends_at_stall=False):
        restoring = restore_snapshot(lab, runner, start.snapshot, note)
        await record_lab_command(runner.journal, f"Restore {start.snapshot}", restoring)


async def wait_for_replicas(lab: LocalLab, snapshot: SnapshotInfo, report: Report) -> None:
    """Wait until PostgreSQL runs on the nodes of a restored snapshot. A restore only waits for the leader."""
    report(ProgressLine("", 1, 1, "waiting for the replicas"))
    engine = await lab.engine()
    nodes = await lifecycle.fetch_nodes(engine, lab.settings)
    members = {name: nodes[name] for name in snapshot.patroni if name in nodes}
    if late := await wait_on_nodes(engine, members, scripts.HEALTHY, Deadline(REPLICA_SECONDS, lab.speed)):
        report(f"PostgreSQL is not running yet on {lifecycle.join_names(late)}\n")


async def _create_nodes(lab: LocalLab, runner: Runner, report: Report, *, has_data: bool) -> None:
    """Give the lab new nodes without data. Its snapshots stay."""
    if await lab.image_versions() is None:
        await lab.build(report)
    if has_data:
        await lab.down(report)
        await lab.rmvolumes(report)
    runner.tracker.reset_to(NO_POSITION)
    await lab.up(report, auto=True)
