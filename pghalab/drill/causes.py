"""Diagnose why the user's program recovered late, or not at all, after a failure in a drill.

The evidence is the program's TCP connections, exit status and output, and the errors in the servers' logs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from pghalab.drill.cluster import READ_ONLY
from pghalab.drill.models import PROXY_NAMES, DelayCause, RecoveryEvidence, Socket, WorkloadComparison
from pghalab.drill.remedies import list_remedies
from pghalab.failures import FAILURES
from pghalab.text import format_count, join_words

MAX_QUOTED_LINES = 5
_WAITING = ("waits-for-frozen-server", "waits-for-dead-server", "idle-connection")
_ERROR = re.compile(r"error\b|exception\b|fatal|panic", re.IGNORECASE)


def find_cause(evidence: RecoveryEvidence) -> DelayCause | None:
    """Return the cause of the delay with its remedies; None if the program has recovered without any problem."""
    work = evidence.work
    cause = _explain_passed(evidence, work) if work and work.is_back else _explain_failed(evidence)
    if cause is None:
        return None
    cause = replace(cause, remedies=list_remedies(cause.code, evidence.description, "\n".join(evidence.output)))
    if work and work.is_back and cause.code in _WAITING:
        return replace(cause, code="connections-still-wait", text=f"Your program is back, but {cause.text}")
    return cause


def _explain_passed(evidence: RecoveryEvidence, work: WorkloadComparison) -> DelayCause | None:
    cause = _explain_waiting(evidence)
    if cause is None and work.is_slow:
        cause = _explain_connecting(evidence)
    if cause is None and work.reads_only:
        cause = _explain_reading_replica(evidence)
    return cause


def _explain_failed(evidence: RecoveryEvidence) -> DelayCause:
    return (
        _explain_exit(evidence)
        or _explain_waiting(evidence)
        or _explain_read_only(evidence)
        or _explain_connecting(evidence)
        or _explain_proxy(evidence)
        or _explain_probe(evidence)
        or _cause("unknown", f"The cause is unknown. {_describe_sockets(evidence)}", _quote_all(evidence))
    )


def _explain_exit(evidence: RecoveryEvidence) -> DelayCause | None:
    if evidence.exit_status is None:
        return None
    text = f"Your program ended with status {evidence.exit_status}."
    return _cause("program-ended", text, _quote_output(evidence.output))


def _explain_reading_replica(evidence: RecoveryEvidence) -> DelayCause | None:
    addresses = {socket.address for socket in evidence.sockets if not socket.connecting}
    if evidence.via != "direct" or not addresses or evidence.leader in addresses:
        return None
    names = join_words(sorted(_name(evidence, address) for address in addresses))
    return _cause("connected-to-replica", f"Your program now reads from {names}, where a write would fail.")


def _explain_waiting(evidence: RecoveryEvidence) -> DelayCause | None:
    sockets = [socket for socket in _list_stranded(evidence) if not socket.connecting]
    if not sockets:
        return None
    name = _name(evidence, evidence.failed)
    if evidence.failure == "freeze":
        reason = "Its kernel still answers, so no TCP setting helps. Only a time limit in the program or a proxy does."
        return _cause("waits-for-frozen-server", f"{_count_waiting(sockets)} for {name}, which is frozen. {reason}")
    if sending := [socket for socket in sockets if socket.unsent]:
        reason = "By default, Linux repeats unanswered data for about 15 minutes."
        return _cause("waits-for-dead-server", f"{_count_waiting(sending)} for {name}, which has no power. {reason}")
    timers = [socket.keepalive for socket in sockets if socket.keepalive is not None]
    if len(timers) < len(sockets):
        reason = "Without keepalives, an idle connection never notices that."
    else:
        reason = f"An idle connection notices that only with a keepalive probe, due in {_format_time(max(timers))}."
    return _cause("idle-connection", f"{_count_waiting(sockets)} for {name}, which has no power. {reason}")


def _explain_read_only(evidence: RecoveryEvidence) -> DelayCause | None:
    connected = {_name(evidence, socket.address) for socket in evidence.sockets if not socket.connecting}
    for name, errors in evidence.server_errors.items():
        refusals = [line for line in errors if READ_ONLY in line]
        # The leader can have refused writes before its promotion, and the program can have left a replica since.
        has_left = evidence.via == "direct" and connected and name not in connected
        is_refusing = evidence.work is not None and name in evidence.work.refused_by
        if not is_refusing and (not refusals or name == _name(evidence, evidence.leader) or has_left):
            continue
        if evidence.via == "direct":
            text = f"Your program sent its writes to {name}, which is a read-only replica."
            return _cause("read-only-server", text, refusals[-1:])
        text = f"{PROXY_NAMES[evidence.via]} sent your program's writes to {name}, which is a read-only replica."
        return _cause("proxy-to-replica", text, refusals[-1:])
    return None


def _explain_connecting(evidence: RecoveryEvidence) -> DelayCause | None:
    if not any(socket.connecting for socket in _list_stranded(evidence)):
        return None
    text = f"Your program was still connecting to {_name(evidence, evidence.failed)}, which does not answer."
    return _cause("still-connecting", text, _quote_all(evidence))


def _explain_proxy(evidence: RecoveryEvidence) -> DelayCause | None:
    if evidence.via == "direct":
        return None
    limit = f"Its sockets do not show which server {PROXY_NAMES[evidence.via]} uses, so the cause is unknown."
    return _cause("behind-proxy", f"{_describe_sockets(evidence)} {limit}", _quote_all(evidence))


def _explain_probe(evidence: RecoveryEvidence) -> DelayCause | None:
    if not evidence.probe_error:
        return None
    text = f"The requests to your program still fail, for an unknown reason. {_describe_sockets(evidence)}"
    return _cause("probe-fails", text, _quote_all(evidence))


def _list_stranded(evidence: RecoveryEvidence) -> list[Socket]:
    """Return the program's direct connections to the old leader, if a power cut or a freeze has silenced it.

    After other failures, the old leader closes its connections or answers again.
    """
    if evidence.via != "direct" or not FAILURES[evidence.failure].is_silent:
        return []
    return [socket for socket in evidence.sockets if socket.address == evidence.failed != evidence.leader]


def _describe_sockets(evidence: RecoveryEvidence) -> str:
    counts = Counter(_name(evidence, socket.address) for socket in evidence.sockets if not socket.connecting)
    parts = [f"{format_count(count, 'connection')} to {name}" for name, count in sorted(counts.items())]
    leader = _name(evidence, evidence.leader)
    return f"The leader is {leader}, and your program has {join_words(parts) or 'no open connection'}."


def _quote_all(evidence: RecoveryEvidence) -> list[str]:
    probe = [f"probe: {evidence.probe_error}"] if evidence.probe_error else []
    servers = [f"{name}: {errors[-1]}" for name, errors in evidence.server_errors.items() if errors]
    return [*probe, *servers, *_quote_output(evidence.output)]


def _quote_output(output: Sequence[str]) -> Sequence[str]:
    """Return the last lines of the output, after the last error line if a stack trace has pushed that out."""
    last = output[-MAX_QUOTED_LINES:]
    errors = [line for line in output if _ERROR.search(line)]
    if errors and errors[-1] not in last:
        return [errors[-1], *last[1:]]
    return last


def _count_waiting(sockets: Sequence[Socket]) -> str:
    return "1 connection is still waiting" if len(sockets) == 1 else f"{len(sockets)} connections are still waiting"


def _format_time(seconds: float) -> str:
    minutes = round(seconds / 60)
    return f"{minutes} minutes" if minutes > 1 else f"{seconds:.0f} s"


def _name(evidence: RecoveryEvidence, address: str) -> str:
    return evidence.names.get(address, address)


def _cause(code: str, text: str, quotes: Sequence[str] = ()) -> DelayCause:
    return DelayCause(code, text, tuple(quotes))
