"""`pghalab course try LESSON` runs a lesson from its start, as often as its author changes it."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pghalab.commands.expected_outputs import record_outputs
from pghalab.commands.lab_access import open_lab_for_course, print_output
from pghalab.course.authoring.self_test import prove_steps
from pghalab.course.models import Course, Lesson
from pghalab.course.running.reporting import TextReporter
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.out import say
from pghalab.session.lab_owner import LabOwner
from pghalab.session.lesson_start import LessonStart, return_to_start

TRY_LAB: Final = "pgtr"
"""The lab for tries. Its name is as long as that in the lessons, so that tables stay aligned."""
TRY_OWNER: Final = LabOwner("try", "a try", earlier_lab=TRY_LAB)


async def _claim(lab: LocalLab) -> None:
    """Claim the lab, unless the author has named one with other data. The lesson then runs on that data."""
    if lab.name == TRY_LAB or await TRY_OWNER.may_wipe(lab):
        await TRY_OWNER.claim(lab)


async def try_lesson(course: Course, lesson: Lesson, name: str) -> int:
    """Run a lesson on a lab that is as before the lesson, and record its outputs; raises LabError.

    The first try prepares the lab and saves a snapshot, which later ones restore until the steps before it change.
    """
    count = faults = 0
    async with open_lab_for_course(name, claim=_claim) as lab:
        runner = Runner.open(lab, state_dir(name), course=course)
        with print_output() as report:
            start = LessonStart(TRY_OWNER.purpose, course, lesson)
            await return_to_start(lab, runner, start, report, wipe=await TRY_OWNER.may_wipe(lab))
        with TextReporter(len(lesson.steps)) as reporter:
            async for proof in prove_steps(runner, lesson.steps, reporter):
                if not proof.ok:
                    faults += 1
                if proof.report.ok:
                    count += 1
                    for fault in proof.faults:
                        reporter.print_line(f"    {fault}")
    if count:
        record_outputs(name, replace(course, lessons=(lesson,)))
    say(f"{count} of {len(lesson.steps)} steps done; look at the lab: pghalab --lab {name}")
    return 1 if faults or count < len(lesson.steps) else 0
