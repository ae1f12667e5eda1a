"""Find the command to show for a lesson's step, and its node and user, so that all screens agree."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pghalab.course.models import Step
from pghalab.course.steps import LabStep
from pghalab.course.templating import PLACEHOLDERS, fill_placeholders, find_placeholders
from pghalab.lab.types import User
from pghalab.session.live_run import LiveRun, describe_typed_command
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.session.state import SessionState
from pghalab.session.steps.setup_steps import list_due_setup_steps


@dataclass(frozen=True, slots=True)
class StepCommand:
    """A command, and where it runs or ran.

    All fields are empty for a step that manages the lab's containers, such as creating them. They are also empty for a
    setup step, a script that runs between two visible steps.
    """

    who: str = ""
    """`postgres@pgha1`, `root on every node`."""
    text: str = ""
    unknown: str = ""
    """Why a placeholder (leader, replica, or a value from an earlier output) is unknown; empty if none is."""
    asked: Mapping[str, str] = field(default_factory=dict)
    """The commands in `text` that the user is to type from memory, each with the purpose to show in its place."""


def find_command(state: SessionState, step: Step, run: LiveRun | None, running: ShellCommand | None) -> StepCommand:
    """Return the command that a step has run, or the one that it would run now.

    A later failover does not change the node names in the command of a finished step. `run` is the step's last run, and
    `running` is the step's command if that is running in a shell now.
    """
    if step.kind.is_setup:
        return StepCommand()
    if running is not None:
        return StepCommand(*describe_typed_command(step, running))
    if run is not None and run.who and run.is_own:
        return StepCommand(run.who, run.command)
    if state.is_done(step.id):
        record = state.get_record(step.id)
        if record.ran:
            return StepCommand(record.ran_by, record.ran)
    target = state.get_target(step)
    if not target.command:
        return StepCommand()
    placeholders = (*PLACEHOLDERS, *state.course.capturing_steps)
    unknown = sorted(find_placeholders(target.node, target.command).intersection(placeholders))
    setup_steps = list_due_setup_steps(state, state.course.lesson_of(step.id), step) if unknown else []
    coming = {name for work in setup_steps for name in work.keeps}
    if unknown and coming.issuperset(unknown) and find_placeholders(target.command).isdisjoint(unknown):
        # A setup step before this page chooses the node. Its name, such as `crashed_leader`, is true only after the
        # step.
        return StepCommand(target.user, step.kind.to_shell_command(target.command))
    # As manual pages write them: `<leader>`.
    names = {name: f"<{name}>" for name in unknown}
    who = fill_placeholders(target.who, names)
    text = fill_placeholders(step.kind.to_shell_command(target.command), names)
    return StepCommand(who, text, "; ".join(map(state.explain_unknown, unknown)))


def find_shell_location(
    state: SessionState, step: Step, run: LiveRun | None, running: ShellCommand | None
) -> tuple[str, User] | None:
    """Return the node and user of a step's shell; None if the step has no single node, or if that is unknown.

    Once the command has run, they stay those of its run: a failover that it causes must not move the shell.
    """
    has_run = running is not None or state.is_done(step.id) or (run is not None and run.outcome is None)
    who = find_command(state, step, run, running).who if has_run else state.get_target(step).who
    user, _, node = who.partition("@")
    if isinstance(step.kind, LabStep) and step.kind.shell:
        user = "postgres"
        node = state.text(step.kind.shell)
    if state.backend is None or node not in state.backend.lab.nodes:
        return None
    return node, "root" if user == "root" else "postgres"
