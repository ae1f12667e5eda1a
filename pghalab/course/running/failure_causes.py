"""Find out why a step fails, or what is wrong with a lab.

Each cause is returned as a diagnosis.
"""

from __future__ import annotations

import asyncio
from contextlib import aclosing, suppress

from pghalab.cluster.models import ClusterState
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.sources import ProbeSources
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis, diagnose_lab
from pghalab.course.diagnostics.persistence import is_permanent, without_restart_advice
from pghalab.course.models import Course, Step
from pghalab.course.progress.lesson_progress import has_begun
from pghalab.course.run import Run
from pghalab.course.running.preconditions import find_precondition
from pghalab.course.running.runner import Runner
from pghalab.course.running.slow_machine import SLOW_ADVICE
from pghalab.course.steps import is_page
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.types import Lab, LabError
from pghalab.lab.wait import SLOW_PROBLEM
from pghalab.suggested_commands import complete_commands

UNPREPARED = "left-out"
SLOW_MACHINE = "slow-machine"


async def find_causes(runner: Runner, step_id: str) -> tuple[Diagnosis, ...]:
    """Return the likely causes of a step's failure: common mistakes, an unmet precondition, or a skipped step."""
    mistakes = await runner.diagnose(step_id)
    if any(mistake.severity != "notice" for mistake in mistakes):
        return (*mistakes, *await _find_left_out_step(runner, runner.course.step(step_id)))
    return (*await _find_missing_preparation(runner, step_id), *mistakes)


async def _find_missing_preparation(runner: Runner, step_id: str) -> tuple[Diagnosis, ...]:
    lesson = runner.course.lesson_of(step_id)
    condition = find_precondition(runner.course, lesson)
    # Once a lesson has begun, its own steps change the cluster.
    missing = ""
    if condition is not None and not has_begun(runner.progress, lesson):
        missing = await runner.find_missing(condition)
    if not missing:
        return await _find_left_out_step(runner, runner.course.step(step_id))
    fix = complete_commands(f"Press {REPAIR_KEY}, or run `pghalab goto {lesson.id}`, to prepare this lesson.")
    return (Diagnosis(UNPREPARED, f"The lesson cannot begin yet. {missing}.", fix, (), "warning"),)


async def find_causes_while_preparing(runner: Runner, run: Run) -> tuple[Diagnosis, ...]:
    """Diagnose a step that failed while pghalab was preparing the lab for a lesson.

    The advice to start the services is omitted, because that was just tried. A timeout on a slow machine is blamed on
    the machine, unless a permanent fault is found.
    """
    mistakes = tuple(map(without_restart_advice, await runner.diagnose(run.step)))
    is_late = run.how == "timeout" or (run.code == "checks" and not run.status)
    if not (is_late and await runner.lab.speed.is_slow()):
        return mistakes
    # The other mistakes only describe the work that the step has not finished.
    if lasting := tuple(filter(is_permanent, mistakes)):
        return lasting
    return (Diagnosis(SLOW_MACHINE, SLOW_PROBLEM, SLOW_ADVICE, (), "warning"),)


async def _find_left_out_step(runner: Runner, step: Step) -> tuple[Diagnosis, ...]:
    """Return a diagnosis for the first skipped step of the lesson whose effect or captured value is missing.

    A captured value is a part of a step's output that later commands use. Optional steps, steps that only read, and
    steps that break the cluster on purpose are ignored.
    """
    lesson = runner.course.lesson_of(step.id)
    for earlier in lesson.steps[: lesson.steps.index(step)]:
        if not earlier.kind.acts or earlier.optional or earlier.disrupts or runner.statuses[earlier.id].done:
            continue
        if earlier.keeps or not earlier.checks or await runner.evaluator.is_effect_gone(earlier):
            title = runner.names.adapt_text(earlier.title)
            if not is_page(earlier):
                return (
                    Diagnosis(UNPREPARED, f"The setup step “{title}” has not run.", f"Press {REPAIR_KEY} to run it."),
                )
            problem = f"Step {lesson.get_page_number(earlier)} of this lesson is not done: “{title}”."
            return (Diagnosis(UNPREPARED, problem, "Go back and run it first."),)
    return ()


class _SharedPoll(ProbeSources):
    """Judges the cluster's health from a poll that the caller has started."""

    def __init__(self, poll: asyncio.Future[ClusterState]) -> None:
        super().__init__()
        self._poll = poll

    async def cluster_state(self, lab: Lab, data_nodes: int) -> ClusterState:
        """Return the result of the caller's poll."""
        return await asyncio.shield(self._poll)


async def diagnose_lab_once(
    lab: Lab, poll: asyncio.Future[ClusterState] | None = None, course: Course | None = None
) -> LabDiagnosis:
    """Check a lab for all known mistakes, for a caller that has no `Runner` of the course.

    The saved progress shows which lessons the user is working on. If the course cannot be loaded, the lab is checked
    without it. With the caller's `poll` of the cluster, the diagnoses explain the same state that the caller shows.
    """
    sources = None if poll is None else _SharedPoll(poll)
    with suppress(LabError):  # A mistake in the course must not prevent the diagnosis.
        runner = Runner.open(lab, lab_folder(lab.name), course=course, read_only=True, sources=sources)
        return await runner.diagnose_lab()
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        return await diagnose_lab(probe, LabNames.from_lab(lab))
