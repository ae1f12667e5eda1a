"""Decide whether a shell has the environment variables that a step's command needs."""

from __future__ import annotations

import re

from pghalab.course.models import Step
from pghalab.session.shells.open_shells import Shell
from pghalab.session.state import SessionState

PROFILE = "~/.profile"
_KEEPS_ENVIRONMENT = re.compile(r"sudo (?:.* )?-E\b")


def needs_root_environment(step: Step) -> bool:
    """Return whether a step needs the variable NODELIST, which only root's login shell has.

    Such a step uses the variable in its command. If a script reads it, the step has `nodelist-lost` in `diagnoses`, its
    list of the common mistakes to check for if it fails.
    """
    return "$NODELIST" in step.kind.target.command or "nodelist-lost" in step.diagnoses


def has_variables(state: SessionState, shell: Shell, step: Step) -> bool:
    """Return whether a shell of the step's node and user has the variables that the step's command uses.

    ENDPOINTS is set in `~/.profile`, so the shell must have read that file after a step last changed it.
    """
    if needs_root_environment(step) and not _has_root_environment(shell):
        return False
    return "$ENDPOINTS" not in step.kind.target.command or shell.profile_read_at >= _find_profile_change(state)


def _has_root_environment(shell: Shell) -> bool:
    return shell.user == "root" and all(map(_KEEPS_ENVIRONMENT.match, shell.enclosing_commands))


def _find_profile_change(state: SessionState) -> float:
    """Return when a step last wrote to `~/.profile`, as `time.time`; 0 if none has."""
    records = [state.get_record(step.id) for step in state.course.steps if PROFILE in step.kind.target.command]
    return max((record.at for record in records), default=0.0)
