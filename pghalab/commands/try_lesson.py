"""`pghalab course try LESSON` lets an author run a lesson from its start, and records its outputs in its file.

Each step is proven: its checks must fail before it and pass after it, and it must be idempotent. A try is one such run
of the lesson.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from typing import Final

from pghalab.commands.expected_outputs import write_outputs
from pghalab.commands.lab_context import create_undo_policy, open_lab_for_course, print_output
from pghalab.course.authoring.output_recorder import read_recorded_outputs
from pghalab.course.authoring.self_test import Proof, prove_steps
from pghalab.course.models import Course, Lesson
from pghalab.course.running.reporting import StepReport, TextReporter
from pghalab.course.running.runner import Runner
from pghalab.course.templating import LabNames, require_same_name_lengths
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.out import say
from pghalab.session.lab_owner import LabOwner
from pghalab.session.lesson_start import LessonStart, return_to_start
from pghalab.session.undo import undoable

TRY_LAB: Final = "pgtr"
"""The lab for tries. Its name is as long as that in the lessons, so that tables stay aligned."""
TRY_OWNER: Final = LabOwner("try", "a try")


class _TryReporter(TextReporter):
    """Prints the line of a step only after its proof, which can still fail a step that is done."""

    def on_step_end(self, report: StepReport) -> None:
        """Leave the step's line to `print_result`."""

    def print_result(self, report: StepReport) -> None:
        """Print the result of a step."""
        if not report.step.silent:
            # The output is about to be recorded, so a difference is not a finding.
            report = replace(report, comparison=None)
        super().on_step_end(report)


async def try_lesson(course: Course, lesson: Lesson, name: str) -> int:
    """Reset the lab `name` to the lesson's starting state, run the lesson, and record its outputs; raises LabError.

    The first try builds that state and saves a snapshot of it. Later tries restore the snapshot, as long as the steps
    that build the state are unchanged.
    """
    async with open_lab_for_course(name, claim=partial(_claim, course)) as lab:
        runner = Runner.open(lab, state_dir(name), course=course)
        with print_output() as report:
            start = LessonStart(TRY_OWNER.purpose, course, lesson)
            async with undoable(lab, runner, f"Try lesson {lesson.number}", report, create_undo_policy()):
                await return_to_start(lab, runner, start, report, wipe=await TRY_OWNER.may_wipe(lab))
        # New nodes may have taken another subnet.
        _require_recordable(course, lab)
        passed = await _run_until_failure(runner, lesson)
        _record(runner, lesson, passed)
    say(f"{len(passed)} of {len(lesson.steps)} steps done; look at the lab: pghalab --lab {name}")
    return 1 if len(passed) < len(lesson.steps) else 0


async def _claim(course: Course, lab: LocalLab) -> None:
    """Mark the lab as owned by `course try`, which allows a try to wipe its data.

    If `--lab` names a lab that has other data, that lab is not marked, and the lesson runs on its existing data.
    """
    _require_recordable(course, lab)
    if lab.name == TRY_LAB or await TRY_OWNER.may_wipe(lab):
        await TRY_OWNER.claim(lab)


def _require_recordable(course: Course, lab: LocalLab) -> None:
    """Raise LabError if the outputs of a lab cannot be written into the lessons."""
    try:
        require_same_name_lengths(LabNames.from_lab(lab), course.definition.node_prefix)
    except LabError as error:
        if lab.name == TRY_LAB:
            raise
        raise LabError(error.what, fix=f"Leave out `--lab` to use the lab {TRY_LAB}. {error.fix}") from error


async def _run_until_failure(runner: Runner, lesson: Lesson) -> list[StepReport]:
    """Prove the steps of a lesson, print their results, and return those before the first failure."""
    passed: list[StepReport] = []
    with _TryReporter(len(lesson.steps)) as reporter:
        async with aclosing(prove_steps(runner, lesson.steps, reporter)) as proofs:
            async for proof in proofs:
                report = replace(proof.report, faults=_list_faults(proof))
                reporter.print_result(report)
                if not report.ok:
                    break
                passed.append(report)
    return passed


def _list_faults(proof: Proof) -> tuple[str, ...]:
    """Return why a step fails the try although its run has succeeded.

    Besides the faults that the proof has found, the command may have been skipped, or may have ended otherwise than the
    lesson expects.
    """
    report = proof.report
    if not report.ok:
        return ()
    if proof.skipped and report.step.kind.target.command:
        return ("the command did not run, because the step was done on this lab before: use another lab",)
    run = report.run
    if run.node and (run.how != "exited" or bool(run.status) != report.step.kind.fails):
        fix = "correct the command"
        if run.status and "fails" in report.step.kind.keys:
            fix += ", or add `fails: true` if it has to fail"
        return (fix, *proof.faults)
    return proof.faults


def _record(runner: Runner, lesson: Lesson, passed: Sequence[StepReport]) -> None:
    """Write the outputs of the steps that have passed into the lesson, and name those that cannot be recorded."""
    # The journal also has the outputs of earlier tries.
    ran = tuple(report.step for report in passed if report.run.command)
    course = replace(runner.course, lessons=(replace(lesson, steps=ran),))
    recordings = read_recorded_outputs(course, runner.journal, runner.names, runner.lab.password)
    write_outputs(recordings, course)
    recorded = {recording.step.id for recording in recordings}
    for report in passed:
        step = report.step
        if not step.kind.target.command or step.id in recorded:
            continue
        if not report.run.command:
            reason = "its command was not needed, so it did not run"
        elif step.silent:
            continue
        elif step.only_if:
            reason = "`only_if` has left out a part of its command, or its output cannot be saved"
        else:
            reason = "its output contains a secret, or is too long"
        say(f"{lesson.path}: {step.id} not recorded: {reason}")
