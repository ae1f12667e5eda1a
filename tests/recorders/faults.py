"""Find what makes the recording of a lesson unfit to ship."""

from itertools import pairwise

from pghalab.course.output_diff.compare import compare_step
from pghalab.course.output_diff.models import summarize
from pghalab.course.recording import command_pattern
from tests.recorders.observation import list_member_states


def find_faults(lesson, recorded):
    """Describe each step of a lesson that is missing, does not fit the lesson, or did not run in its turn."""
    steps = [step for step in lesson.steps if step.kind.acts]
    faults = [f"`{step.id}` {fault}" for step in steps if (fault := _find_fault(step, recorded))]
    runs = [recorded.steps[step.id] for step in steps if step.id in recorded.steps]
    faults += [
        f"`{run.step}` ran before `{before.step}` had ended" for before, run in pairwise(runs) if run.at < before.ended
    ]
    return faults


def _find_fault(step, recorded):
    run = recorded.steps.get(step.id)
    if run is None:
        return "is missing"
    if step.kind.target.command and not command_pattern(step, recorded.names).fullmatch(run.command):
        return "did not run its command"
    if step.checks and not (run.results and all(result.ok for result in run.results)):
        return "has not passed its checks"
    # A learner's output may have any state, but the text describes the one in `expect`.
    expected = list_member_states(step.expect)
    if expected and (listed := list_member_states(run.output)) != expected:
        return f"lists the members as {', '.join(listed)}"
    comparison = compare_step(step, run.output, recorded.names) if run.command else None
    return "" if comparison is None or comparison.fits else f"has an unexpected output: {summarize(comparison)}"
