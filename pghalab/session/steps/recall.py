"""Ask the user to type a command from memory once they have typed it before, instead of showing it again.

The course lists these commands under `by_heart`, each with its purpose, which is shown instead of the command.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from pghalab.course.by_heart import can_recall, find_recallable_command, list_practised_forms
from pghalab.course.command_lines import split_commands
from pghalab.course.models import Step
from pghalab.course.run import Run
from pghalab.session.state import SessionState
from pghalab.session.steps.step_command import StepCommand


def save_typed(state: SessionState, step: Step, run: Run) -> None:
    """Save which `by_heart` commands the user has typed at a step. A command that has failed does not count."""
    if state.backend is None or state.read_only or not run.succeeded:
        return
    progress = state.backend.runner.progress
    record = progress.record(step.id)
    record.by_heart = sorted({*record.by_heart, *list_practised_forms(state.course.definition.by_heart, run.command)})
    progress.save()


def hide_known_commands(state: SessionState, step: Step, command: StepCommand) -> StepCommand:
    """Return a step's command with `asked` set to its parts that the user has already typed at another step.

    Typing them at this step does not count, or the command would vanish after an attempt on the wrong node.
    """
    if state.recorded or state.is_done(step.id):
        return command
    by_heart = state.course.definition.by_heart
    asked = {}
    for part in split_commands(command.text):
        listed = find_recallable_command(by_heart, step, part)
        if listed and can_recall(listed, part, _list_typed_elsewhere(state, step)):
            asked[part] = by_heart[listed]
    # One purpose cannot stand for two different commands.
    uses = Counter(asked.values())
    return replace(command, asked={part: purpose for part, purpose in asked.items() if uses[purpose] == 1})


def _list_typed_elsewhere(state: SessionState, step: Step) -> set[str]:
    others = [other.id for other in state.course.steps if other.id != step.id]
    return {typed for other in others for typed in state.get_record(other).by_heart}
