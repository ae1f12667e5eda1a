"""Notice that Patroni has refused a restart, switchover, failover or reinit. `patronictl` often exits with 0 then."""

from __future__ import annotations

import re
import shlex

from pghalab.course.command_lines import split_commands
from pghalab.course.models import Step

_ACTION = re.compile(r"\bpatronictl(?: +-\S+(?: +\S+)??)*? +(?:restart|switchover|failover|reinit)\b")
_PLAIN_COMMAND = re.compile(r"[^\n|&;<>()`]*")
"""One line without a pipe, a redirection, a condition or a loop."""
_REFUSAL = re.compile(
    r"^(Failed: (restart for|another restart|reinitialize for)|(Switch|Fail)over failed, details:"
    r"|Error: (This cluster has no leader|No candidates found|No .* among provided members"
    r"|Member .* (is already the leader|is not the leader|does not exist)))"
)
"""The messages in Patroni's ctl.py. bash uses this pattern too, so it must be valid in POSIX."""
_STILL_RUNNING = "status unknown"
"""This message is not a refusal: Patroni has only timed out waiting for a switchover or failover."""
_NOT_PENDING = "restart conditions are not satisfied"
"""`--pending` gets this answer from a member that has just restarted, while etcd still has its old state."""

_STOP_IF_REFUSED = """\
(set -o pipefail; refusal={refusal}; {{ {command}
}} | while IFS= read -r line; do
    printf '%s\\n' "$line"
    case $line in {harmless}) ;; *) [[ $line =~ $refusal ]] && refused=1 ;; esac
    [ -z "$refused" ]
done) || exit"""
"""The loop reads all output, so that `patronictl` is not interrupted. Its status is that of its last test."""


def is_watched(step: Step, command: str) -> bool:
    """Return whether a refusal in this command fails the step.

    A command that pipes, repeats or silences `patronictl` handles a refusal itself.
    """
    if step.kind.fails or any(map(_REFUSAL.match, step.expect.splitlines())):
        return False
    actions = [part for part in map(_normalize, split_commands(command)) if _ACTION.search(part)]
    return bool(actions) and all(map(_PLAIN_COMMAND.fullmatch, actions))


def find_patronictl_refusal(step: Step, command: str, output: str) -> str:
    """Return why the step fails, in Patroni's words; empty if the output has no refusal, or the step expects it."""
    if not is_watched(step, command):
        return ""
    harmless = _list_harmless_texts(step, command)
    for line in output.splitlines():
        if _REFUSAL.match(line) and not any(text in line for text in harmless):
            return f"patronictl reports “{line.strip()}”"
    return ""


def stop_at_refusal(step: Step, command: str) -> str:
    """Wrap a script so that it exits as soon as a `patronictl` action is refused or fails, if `is_watched` is true."""
    if not is_watched(step, command):
        return command
    *earlier, last = split_commands(command.strip())
    if not any(_ACTION.search(_normalize(part)) for part in earlier):
        return command
    return "\n".join([*(_add_stop(step, part) for part in earlier), last])


def _add_stop(step: Step, command: str) -> str:
    if not _ACTION.search(_normalize(command)):
        return command
    harmless = "|".join(f"*{shlex.quote(text)}*" for text in _list_harmless_texts(step, command))
    return _STOP_IF_REFUSED.format(refusal=shlex.quote(_REFUSAL.pattern), command=command, harmless=harmless)


def _list_harmless_texts(step: Step, command: str) -> list[str]:
    """Return the substrings that make an output line harmless: it is not a refusal, or the step expects it."""
    texts = [_STILL_RUNNING]
    if "--pending" in command:
        texts.append(_NOT_PENDING)
    if step.expect:
        # It shows no refusal, or the step would not be watched.
        return texts
    for spec in step.checks:
        if spec.name == "output":
            texts += map(str, spec.params.get("contains", ()))
    return texts


def _normalize(command: str) -> str:
    """Return a command without continuation lines, comment lines and empty lines."""
    lines = (line.strip() for line in command.replace("\\\n", " ").splitlines())
    return "\n".join(line for line in lines if line and not line.startswith("#"))
