"""Diagnose a lab, leaving out the faults that the open lessons cause on purpose or that an exercise conceals.

The open lessons are the one with the current step, and any unfinished lesson. "The doctor" is the whole-lab diagnosis
of `pghalab doctor --lab`.

An exercise conceals its fault, so that a diagnosis does not give the solution away.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import aclosing
from typing import Final

from pghalab.course.diagnostics import (
    MISTAKES,
    Diagnosis,
    diagnose,
    dynamic_config,
    find_step_nodes,
    login_shell,
    service_errors,
)
from pghalab.course.diagnostics.base import UNKNOWN, query_nodes
from pghalab.course.diagnostics.config_drift import (
    ConfigDrift,
    DifferenceFilter,
    describe_other_drift,
    find_config_drift,
)
from pghalab.course.diagnostics.course_defined import create_mistakes
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis, diagnose_lab
from pghalab.course.diagnostics.persistence import NODE_UNREACHABLE, SERVICE_FROZEN
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.concealment import Concealment, list_concealing_exercises
from pghalab.course.progress.lesson_progress import find_unfinished_lesson, has_ended
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.running.intended_changes import create_difference_filter, list_intended_mistakes
from pghalab.text import join_words

_PROGRAM_ERRORS: Final = (*service_errors.MISTAKES, "server-not-starting", "server-error")
_SETTING_ERRORS: Final = (*dynamic_config.MISTAKES, "setting-ignored", "reload-failed")
"""Mistakes with which `patronictl edit-config` still succeeds, so that only a diagnosis reveals them."""
DIFFERENCES_AFTER_SECONDS = 15.0
"""Seconds without a change after which a waiting step shows the files that differ, even if no program logs an error."""


class Diagnostician:
    """Finds the mistakes in a lab, for the doctor or for a step."""

    def __init__(self, evaluator: StepEvaluator) -> None:
        self._evaluator = evaluator
        self._course = evaluator.course
        self._progress = evaluator.progress
        self._mistakes = {**create_mistakes(self._course.definition), **MISTAKES}

    async def diagnose_lab(self, step: Step | None = None, *, reveals: bool = False) -> LabDiagnosis:
        """Check the lab for all known mistakes. `reveals` includes what an open exercise would conceal."""
        names = self._evaluator.names
        # For a step, an intended mistake is detected too, so that its effects are left out with it.
        lessons = [lesson.id for lesson in self._list_open_lessons(None)] if step is None else []
        async with aclosing(self._evaluator.new_probe()) as probe:
            shows = self._create_filter(step, reveals=reveals)
            conceals = not reveals and self._conceals_cause(step)
            return await diagnose_lab(probe, names, lessons, shows, in_step=step is not None, conceals=conceals)

    async def diagnose_step(self, step: Step) -> tuple[Diagnosis, ...]:
        """Return why a step may have failed: the mistakes that it lists, or else those that the doctor finds."""
        listed = await self.find_listed(step)
        if any(diagnosis.name in self._mistakes and diagnosis.severity != "notice" for diagnosis in listed):
            return listed
        lab = await self.diagnose_lab(step)
        unlisted = [diagnosis for diagnosis in lab.diagnoses if diagnosis.name not in step.diagnoses]
        found = self._select_unintended(step, unlisted)
        if lab.unchecked and not found:
            # On a busy machine, the doctor can run out of time before it has read the logs.
            found = await self.find_wait_causes(step)
        return (*listed, *found, *lab.drifts)

    async def find_listed(self, step: Step) -> tuple[Diagnosis, ...]:
        """Check for the mistakes that the step lists under its key `diagnoses`, and return those that are found.

        If such a mistake is the effect of another one, that cause is returned.
        """
        diagnoses, _ = await self._find(step, step.diagnoses)
        return diagnoses

    async def find_login_faults(self, step: Step) -> tuple[Diagnosis, ...]:
        """Return the mistakes with which no command works as postgres, unless the step's lesson intends them."""
        async with aclosing(self._evaluator.new_probe()) as probe:
            diagnoses = await diagnose(list(login_shell.MISTAKES), probe, (), self._evaluator.names)
        return self._select_unintended(step, diagnoses)

    async def find_unresponsive(self, step: Step) -> tuple[Diagnosis, ...]:
        """Return the running nodes that do not answer, or else the frozen services. A repair fixes both."""
        async with aclosing(self._evaluator.new_probe()) as probe:
            running = [container.name for container in await probe.containers() if container.state == "running"]
            answers = await query_nodes([probe.lab.nodes[name] for name in running], probe.processes)
            if mute := tuple(node.name for node, answer in answers.items() if answer is UNKNOWN):
                return (Diagnosis(NODE_UNREACHABLE, f"{join_words(mute)} cannot be reached.", "", mute),)
            return self._select_unintended(step, await diagnose([SERVICE_FROZEN], probe, (), self._evaluator.names))

    async def find_wait_causes(
        self, step: Step, quiet_seconds: float = 0.0, *, is_typed: bool = False
    ) -> tuple[Diagnosis, ...]:
        """Return the programs that have exited or keep logging an error. This is cheap enough to repeat.

        If the cluster has not changed for long (`quiet_seconds`), add the notices of `find_differences`, unless an
        error already shows a file's differences. A typed `patronictl edit-config` succeeds even with a wrong setting,
        so those are checked with `is_typed`.
        """
        names = list(_PROGRAM_ERRORS)
        if is_typed and not self._conceals_cause(step):
            names += _SETTING_ERRORS
        diagnoses, drifts = await self._find(step, names)
        errors = self._select_unintended(step, [diagnosis for diagnosis in diagnoses if diagnosis.name in MISTAKES])
        if quiet_seconds >= DIFFERENCES_AFTER_SECONDS and not any(error.has_drift for error in errors):
            return errors + describe_other_drift((), drifts)
        return errors

    async def find_differences(self, step: Step) -> tuple[Diagnosis, ...]:
        """Return a notice for each configuration file that differs from its last known-good copy."""
        async with aclosing(self._evaluator.new_probe()) as probe:
            return describe_other_drift((), await find_config_drift(probe, self._create_filter(step)))

    async def _find(self, step: Step, mistakes: Sequence[str]) -> tuple[tuple[Diagnosis, ...], list[ConfigDrift]]:
        names = self._evaluator.names
        async with aclosing(self._evaluator.new_probe()) as probe:
            drifts = await find_config_drift(probe, self._create_filter(step)) if mistakes else []
            nodes = find_step_nodes(step, probe, names)
            return await diagnose(mistakes, probe, nodes, names, self._mistakes, drifts), drifts

    def _select_unintended(self, step: Step, diagnoses: Iterable[Diagnosis]) -> tuple[Diagnosis, ...]:
        lesson = self._course.lesson_of(step.id)
        intended = {*list_intended_mistakes(lesson, step)}
        intended |= {name for name, mistake in MISTAKES.items() if lesson.id in mistake.lessons}
        return tuple(diagnosis for diagnosis in diagnoses if diagnosis.has_drift or diagnosis.name not in intended)

    def _create_filter(self, step: Step | None, *, reveals: bool = False) -> DifferenceFilter:
        exercises = [] if reveals else self._list_concealing(step)
        return create_difference_filter(self._evaluator, self._list_open_lessons(step), exercises)

    def _conceals_cause(self, step: Step | None) -> bool:
        return any(concealment.cause for _, concealment in self._list_concealing(step))

    def _list_concealing(self, step: Step | None) -> list[tuple[Step, Concealment]]:
        current = self._get_current(step)
        lessons = [lesson for lesson in self._list_open_lessons(step) if not has_ended(self._progress, lesson)]
        return [
            pair for lesson in lessons for pair in list_concealing_exercises(lesson, current, self._progress.record)
        ]

    def _get_current(self, step: Step | None) -> str:
        """Return the id of `step`; if it is None, the id of the step that was last on the screen."""
        return self._progress.shown or self._progress.last if step is None else step.id

    def _list_open_lessons(self, step: Step | None) -> list[Lesson]:
        """Return the unfinished lesson, and that of the current step."""
        unfinished = find_unfinished_lesson(self._progress, self._course)
        current = self._get_current(step)
        return [
            lesson
            for lesson in self._course.lessons
            if lesson is unfinished or any(other.id == current for other in lesson.steps)
        ]
