"""`pghalab course try LESSON` runs a lesson from its start, as often as its author changes it."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pghalab.commands.expected_outputs import record_outputs
from pghalab.commands.lab_access import open_lab_for_course, print_streams
from pghalab.course.authoring.self_test import prove_steps
from pghalab.course.definition import to_local_id
from pghalab.course.models import Course, Lesson
from pghalab.course.running.reporting import StepReport, TextReporter, prepare
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.out import say
from pghalab.session.snapshots import restore_without_console, save_without_console

TRY_LAB: Final = "pgtr"
"""The lab for tries. Its name is as long as that in the lessons, so that tables stay aligned."""


async def try_lesson(course: Course, lesson: Lesson, name: str) -> int:
    """Run a lesson on a lab that is as before the lesson, and record its outputs; raises LabError.

    The first try prepares the lab and saves a snapshot, which later ones restore.
    """
    count = faults = 0
    async with open_lab_for_course(name) as lab:
        if not await _return_to_start(lab, course, lesson):
            return 1
        runner = Runner.open(lab, state_dir(name), course=course)
        with TextReporter(len(lesson.steps)) as reporter:
            async for proof in prove_steps(runner, lesson.steps, reporter):
                count += proof.report.ok
                faults += not proof.ok
                for fault in proof.faults if proof.report.ok else ():
                    reporter.print_line(f"    {fault}")
    if count:
        record_outputs(name, replace(course, lessons=(lesson,)))
    say(f"{count} of {len(lesson.steps)} steps done; look at the lab: pghalab --lab {name}")
    return 1 if faults or count < len(lesson.steps) else 0


async def _return_to_start(lab: LocalLab, course: Course, lesson: Lesson) -> bool:
    """Restore the snapshot from before the lesson, or prepare the lab and save one; return whether it is ready."""
    snapshot = f"try-{to_local_id(lesson.id)}"
    is_saved = any(info.name == snapshot for info in await lab.snapshots())
    if is_saved:
        streams = [restore_without_console(lab, name=snapshot)]
    else:
        streams = [] if await lab.data_created() else [lab.build(), lab.up(auto=True)]
    if await print_streams(streams):
        return False
    # A restore ends when the leader accepts writes. The lesson may need the replicas, too.
    runner = Runner.open(lab, state_dir(lab.settings.name), course=course)
    reports: list[StepReport] = []
    with TextReporter(0) as reporter:
        if not await prepare(
            runner, lesson.id, reporter, reports, reporter.print_line, report_total=reporter.total, free_subnet=True
        ):
            return False
    return is_saved or not await print_streams([save_without_console(lab, name=snapshot)])
