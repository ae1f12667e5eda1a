"""Put the lab of the nights into the initial state of one night.

The initial state is the cluster as it is before the night's alert.
"""

from __future__ import annotations

from pghalab.course.progress.lesson_progress import has_begun
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import Report
from pghalab.oncall.night import Night, list_nights
from pghalab.session.lab_owner import REMOVE_ADVICE, LabOwner
from pghalab.session.lesson_start import LessonStart, explain_failed_start, return_to_start
from pghalab.session.overall_progress import PARTS_AFTER_BUILD, PARTS_AFTER_RESTORE, OverallProgress

NIGHT_OWNER = LabOwner("night", "a night", REMOVE_ADVICE, subnet="192.168.90")
FIRST_START = "This is the first start of this night, so its lab has to be built. That takes some minutes."


def find_initial_state(runner: Runner, night: Night) -> LessonStart:
    """Return a description of a night's initial state: the start of its lesson, followed by its step `prepare`."""
    return LessonStart(NIGHT_OWNER.purpose, runner.course, night.lesson, then=night.prepare)


async def has_initial_snapshot(lab: LocalLab, runner: Runner, night: Night) -> bool:
    """Return whether the lab has a snapshot of a night's initial state; raises LabError."""
    return find_initial_state(runner, night).snapshot in [snapshot.name for snapshot in await lab.snapshots()]


async def restore_initial_state(
    lab: LocalLab, runner: Runner, night: Night, report: Report = lambda _: None, *, wipe: bool = False
) -> None:
    """Restore the snapshot of a night's initial state, or prepare the lab and save one; raises LabError.

    The lab's existing cluster is reused, unless `wipe` is set or a night has changed it. In those cases, its data is
    deleted.
    """
    played = any(has_begun(runner.progress, other.lesson) for other in list_nights(runner.course))
    has_snapshot = await has_initial_snapshot(lab, runner, night)
    progress = OverallProgress(report, PARTS_AFTER_RESTORE if has_snapshot else PARTS_AFTER_BUILD)
    with explain_failed_start("this night", "Start the night again."):
        await return_to_start(lab, runner, find_initial_state(runner, night), progress.report, wipe=wipe or played)
