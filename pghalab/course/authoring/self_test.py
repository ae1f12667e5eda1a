"""Test the steps of a course on a lab: their checks fail before the run and pass after it, and they are idempotent.

A `wait` step only waits for its checks to pass.

A successful step must not trigger the diagnosis of a common mistake either. `tests/live/test_diagnoses.py` tests that
real mistakes are found.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass, replace

from pghalab.course.captured_values import add_placeholder_descriptions
from pghalab.course.events import SUCCESSFUL, CheckResult, CommandStarted, StepEnded, explain
from pghalab.course.goals import list_goals
from pghalab.course.models import Lesson, Step
from pghalab.course.output_diff.compare import describe_differences
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.run import Run
from pghalab.course.running.reporting import Reporter, SilentReporter, StepReport, prepare, quote_output, run_step
from pghalab.course.running.runner import Runner
from pghalab.course.steps import ActionStep, WaitStep
from pghalab.lab.polling import poll
from pghalab.lab.speed import Deadline
from pghalab.text import one_line

REPAIR_TIMEOUT_SECONDS = 20.0
"""The retry timeout after a step, for its checks to pass and its diagnoses to clear.

A service that has just started may be too busy to answer every request.
"""
RETRY_EVERY = 1.0


@dataclass(frozen=True, slots=True)
class Proof:
    """The test result of a step."""

    report: StepReport
    confirmed: tuple[str, ...] = ()
    """What was confirmed: `fails before`, `done`, `passes after`, `no mistake`, `no change on the second run`."""
    faults: tuple[str, ...] = ()
    """What went wrong."""
    skipped: str = ""
    """Why the step could not be tested; empty if it was."""
    title: str = ""
    """The test's description in the TAP output, if it tests more than the step."""
    remarks: tuple[str, ...] = ()
    """Comments for the author, such as each goal (a labelled group of checks) before and after the step."""

    @property
    def ok(self) -> bool:
        """Whether the step passed."""
        return not self.faults


async def prove_steps(runner: Runner, steps: Sequence[Step], reporter: Reporter) -> AsyncGenerator[Proof, None]:
    """Test steps in order until one fails. Steps that are already done at the start are skipped.

    The checks of a `wait` step may pass as soon as the steps before it have ended. So they are tested for failure at
    the start of the lesson, or before the first of `steps`.
    """
    # The lab exists already, so its image and nodes do too.
    created = [step.id for step in steps if isinstance(step.kind, ActionStep)]
    already_done = {
        step for step, results in (await runner.check(created)).items() if all(result.ok for result in results)
    }
    already_done |= {step.id for step in steps if runner.statuses[step.id].done}
    early: dict[str, tuple[CheckResult, ...]] = {}
    lesson = ""
    for index, step in enumerate(steps):
        lesson_id = runner.course.lesson_of(step.id).id
        if lesson_id != lesson:
            lesson = lesson_id
            waits = [
                wait.id
                for wait in steps[index:]
                if isinstance(wait.kind, WaitStep) and runner.course.lesson_of(wait.id).id == lesson_id
            ]
            early = {step_id: await _check(runner, step_id) for step_id in waits}
        if step.id in already_done:
            proof = Proof(await run_step(runner, step, reporter), skipped="already done before the test")
        else:
            proof = await _test_step(runner, step, reporter, early.get(step.id))
        yield proof
        if not proof.report.ok:
            return


async def prove_course(runner: Runner, lessons: Sequence[Lesson]) -> AsyncGenerator[Proof, None]:
    """Test the steps of some lessons like `prove_steps`, and compare their outputs with the expected ones.

    Before each lesson, the lab is brought to that lesson's starting state.
    """
    reporter = SilentReporter()
    for lesson in lessons:
        reports: list[StepReport] = []
        if not await prepare(runner, lesson.id, reporter, reports):
            failed = next(report for report in reports if not report.ok)
            reason = f"the lab cannot be prepared: {failed.step.id} failed: {failed.run.reason}"
            first = lesson.steps[0]
            yield Proof(StepReport(first, Run(first.id)), faults=(reason,))
            return
        async for proof in prove_steps(runner, lesson.steps, reporter):
            comparison = proof.report.comparison
            wrong = describe_differences(comparison) if comparison is not None else []
            yield replace(proof, faults=(*proof.faults, *(f"unexpected output: {difference}" for difference in wrong)))
            if not proof.report.ok:
                return


async def passes(runner: Runner, step_id: str) -> bool:
    """Return whether a step's checks pass now."""
    return all(result.ok for result in await _check(runner, step_id))


async def _check(runner: Runner, step_id: str) -> tuple[CheckResult, ...]:
    return (await runner.check([step_id]))[step_id]


async def _passes_soon(runner: Runner, step_id: str) -> bool:
    return await poll(lambda: passes(runner, step_id), Deadline.fixed(REPAIR_TIMEOUT_SECONDS), RETRY_EVERY)


async def _test_step(runner: Runner, step: Step, reporter: Reporter, early: tuple[CheckResult, ...] | None) -> Proof:
    """Test a step. `early` are the results of a `wait` step at the start of its lesson."""
    confirmed: list[str] = []
    faults: list[str] = []
    has_checks = step.kind.acts and bool(step.checks)
    before: tuple[CheckResult, ...] = ()
    if has_checks:
        before = await _check(runner, step.id) if early is None else early
        if all(result.ok for result in before):
            faults.append(_describe_early_pass(step))
        else:
            confirmed.append("fails before")
    report = await run_step(runner, step, reporter)
    remarks = _describe_goals(runner, step, before, report.run.results or runner.statuses[step.id].results)
    # A `wait` step may have nothing to do any more.
    expected = SUCCESSFUL if early is not None or faults else ("done",)
    if report.outcome not in expected:
        reason = f": {report.run.reason}" if report.run.reason else ""
        wrong = "".join(f"; {explain(result)}" for result in report.failed_checks)
        return Proof(report, tuple(confirmed), (*faults, f"{report.outcome}{reason}{wrong}"), remarks=remarks)
    confirmed.append(report.outcome)
    if has_checks:
        if await _passes_soon(runner, step.id):
            confirmed.append("passes after")
        else:
            faults.append("does not pass after the run")
    if step.diagnoses:
        false_diagnoses = await _find_false_diagnoses(runner, step)
        if false_diagnoses:
            faults.append(false_diagnoses)
        else:
            confirmed.append("no mistake")
    # Configuration drift is not reported after the repair of a fault, which may leave any file that works.
    if not (step.disrupts and step.kind.exercise):
        for lead in await runner.diagnostician.find_differences(step):
            remarks += (f"difference: {lead.problem}", *lead.evidence)
    change = await _run_again(runner, step)
    if change:
        faults.append(change)
    else:
        confirmed.append("no change on the second run")
    return Proof(report, tuple(confirmed), tuple(faults), remarks=remarks)


def _describe_early_pass(step: Step) -> str:
    """Return the test failure for a step whose checks pass before it runs, with the ways to correct the step."""
    fault = "already passes before the run"
    if not step.kind.target.command:
        return fault
    fault += ", so its command never runs: check something that the command changes or prints"
    if "no_check" in step.kind.keys:
        fault += ", or replace `checks` with `no_check`"
    return fault


def _describe_goals(
    runner: Runner, step: Step, before: tuple[CheckResult, ...], after: tuple[CheckResult, ...]
) -> tuple[str, ...]:
    """Return a line for each goal: `goal: open -> reached: Another server leads`."""
    values = add_placeholder_descriptions(runner.course, runner.values)
    states = {True: "reached", False: "open"}
    pairs = zip(list_goals(step, StepStatus(results=before)), list_goals(step, StepStatus(results=after)), strict=True)
    lines = []
    for old, new in pairs:
        line = f"goal: {states[old.reached]} -> {states[new.reached]}: {runner.names.adapt_prose(new.text, values)}"
        if old.reached:
            line += " (already reached before the step)"
        lines.append(line)
    return tuple(lines)


async def _find_false_diagnoses(runner: Runner, step: Step) -> str:
    """Describe the false positives: diagnoses that persist after the step has succeeded. Empty if there are none."""
    diagnoses = await poll(
        lambda: runner.diagnostician.find_listed(step),
        Deadline.fixed(REPAIR_TIMEOUT_SECONDS),
        RETRY_EVERY,
        until=lambda diagnoses: not diagnoses,
    )
    return "; ".join(
        f"reports a mistake that was not made: {diagnosis.name}: {diagnosis.problem}" for diagnosis in diagnoses
    )


async def _run_again(runner: Runner, step: Step) -> str:
    """Test idempotence: run the finished step again, and describe what it did; empty if it did nothing."""
    change = ""
    outcome = ""
    async for event in runner.run(step.id):
        if isinstance(event, CommandStarted):
            change = f"the second run executed: {event.command}"
        elif isinstance(event, StepEnded):
            outcome = event.outcome
    if change:
        return change
    return "" if outcome == "already" else f"the second run was {outcome}"


def to_tap(number: int, proof: Proof) -> str:
    """Return the result as TAP version 14, with remarks and faults as comments; see https://testanything.org."""
    if proof.skipped:
        return f"ok {number} - {_escape(proof.report.step.id)} # SKIP {_escape(proof.skipped)}"
    title = proof.title or f"{proof.report.step.id}: {', '.join(proof.confirmed) or 'nothing was checked'}"
    lines = [f"{'ok' if proof.ok else 'not ok'} {number} - {_escape(title)}"]
    lines += [f"# {one_line(comment)}" for comment in (*proof.remarks, *proof.faults)]
    if not proof.report.ok:
        lines += [f"# {line}" for line in quote_output(proof.report)]
    return "\n".join(lines)


def _escape(text: str) -> str:
    return one_line(text).replace("\\", "\\\\").replace("#", "\\#")
