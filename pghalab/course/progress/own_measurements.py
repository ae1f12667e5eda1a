"""Tell the learner's own measurements from those of steps that pghalab ran to prepare or repair the lab.

A measuring step prints the outage and the lost rows of a failure, or the value that an estimate asks for. Its
experiment consists of the commands that cause the failure and end it, and of the measuring step itself.
"""

from __future__ import annotations

from itertools import takewhile

from pghalab.course.figures import Figures
from pghalab.course.models import Course, Step
from pghalab.course.progress.progress import Progress
from pghalab.course.step_lookup import find_measuring_steps
from pghalab.course.steps import EstimateStep


def list_experiments(course: Course) -> dict[str, list[str]]:
    """Return the ids of the steps of each experiment, by the id of its measuring step."""
    measuring = {step.id for step in find_measuring_steps(course).values()}
    measuring |= {step.kind.measured_by for step in course.steps if isinstance(step.kind, EstimateStep)}
    experiments = {}
    for step in course.steps:
        if step.id in measuring:
            commands = _list_commands_before(course, step, measuring)
            experiments[step.id] = [*(command.id for command in commands), step.id]
    return experiments


def _list_commands_before(course: Course, step: Step, measuring: set[str]) -> list[Step]:
    """Return the commands since the lesson's previous measurement. If one causes a failure, they begin with it."""
    steps = course.lesson_of(step.id).steps
    earlier = takewhile(lambda other: other.id not in measuring, reversed(steps[: steps.index(step)]))
    commands = [other for other in earlier if other.kind.acts and (other.disrupts or not other.kind.is_setup)]
    commands.reverse()
    first = next((index for index, command in enumerate(commands) if _causes_failure(command)), 0)
    return commands[first:]


def _causes_failure(step: Step) -> bool:
    # A disruption that starts Patroni ends the previous failure.
    return step.disrupts and not step.kind.starts_patroni_on


def keep_own_measurement(progress: Progress, experiment: list[str]) -> None:
    """Keep the result of an experiment's measuring step as the learner's, unless pghalab ran one of its steps."""
    record = progress.record(experiment[-1])
    if any(other.prepared or other.ran_unattended for other in map(progress.record, experiment)):
        record.ran_unattended = True
    elif record.output is not None:
        record.own_output = record.output
        record.own_outage = record.outage
        record.own_lost = record.lost


def get_own_measurement(progress: Progress, step_id: str) -> tuple[Figures, str | None]:
    """Return the figures and the output of the learner's own last run of a step; no output if there was none."""
    record = progress.record(step_id)
    if record.own_output is not None:
        return Figures(record.own_outage, record.own_lost), record.own_output
    if record.done and not record.prepared and not record.ran_unattended:
        return Figures(record.outage, record.lost), record.output
    return Figures(), None
