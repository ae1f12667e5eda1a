"""The lab in which nights are played."""

from __future__ import annotations

from dataclasses import replace

from pghalab.course.progress.lesson_progress import has_begun
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError, Report
from pghalab.night.night import Night, list_nights
from pghalab.night.results import has_results_file, read_results, save_results
from pghalab.session.lesson_start import LessonStart, explain_failed_start, return_to_start
from pghalab.session.overall_progress import PARTS_AFTER_BUILD, PARTS_AFTER_RESTORE, OverallProgress

SUBNET = "192.168.90"
"""The first subnets are for the user's own labs."""
FIRST_START = "This is the first start of this night, so its lab has to be built. That takes some minutes."


async def claim_lab(lab: LocalLab) -> None:
    """Mark the lab that all nights share as theirs; raises LabError if it has other data."""
    if not has_results_file():
        if await lab.data_created():
            raise LabError(
                f"The lab {lab.name} has data that is not from a night.", todo="Remove it: `pghalab down -f`"
            )
        await lab.configure(replace(lab.settings, subnet=SUBNET))
    save_results(read_results())


def find_evening(runner: Runner, night: Night) -> LessonStart:
    """Return the state of the lab before the alert."""
    return LessonStart("night", runner.course, night.lesson, then=night.prepare)


async def has_evening(lab: LocalLab, runner: Runner, night: Night) -> bool:
    """Return whether the lab has a snapshot of a night's evening; raises LabError."""
    return find_evening(runner, night).snapshot in [snapshot.name for snapshot in await lab.snapshots()]


async def return_to_evening(
    lab: LocalLab, runner: Runner, night: Night, report: Report = lambda _: None, *, wipe: bool = False
) -> None:
    """Restore the snapshot of a night's evening, or prepare the lab and save one; raises LabError.

    The preparation uses the lab's cluster, unless `wipe` is set or a night has changed it. Then its data is deleted.
    """
    played = any(has_begun(runner.progress, other.lesson) for other in list_nights(runner.course))
    has_snapshot = await has_evening(lab, runner, night)
    progress = OverallProgress(report, PARTS_AFTER_RESTORE if has_snapshot else PARTS_AFTER_BUILD)
    with explain_failed_start("this night", "Start the night again."):
        await return_to_start(lab, runner, find_evening(runner, night), progress.report, wipe=wipe or played)
