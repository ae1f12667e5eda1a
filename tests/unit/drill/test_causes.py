"""Explain a failed row from its evidence."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pghalab.drill.causes import find_cause
from pghalab.drill.models import Rate, RecoveryEvidence, Socket, WorkloadComparison

NAMES = {"a": "pgha1", "b": "pgha2", "c": "pgha3"}
DOWN = RecoveryEvidence("power-cut", "direct", None, "a", "c", NAMES, (), None, ("last line",), {})
IDLE = Socket("a", connecting=False, unsent=0, keepalive=None)
SENDING = replace(IDLE, unsent=42)
AT_LEADER = replace(IDLE, address="c")
REFUSAL = "ERROR:  cannot execute INSERT in a read-only transaction"
BACK, READING = (WorkloadComparison((Rate(work, 5, 5, is_back=True),)) for work in ("writes", "answers"))
LEFT_REPLICA = {"server_errors": {"pgha2": [REFUSAL]}, "sockets": [AT_LEADER]}


@pytest.mark.parametrize(
    ("changes", "code", "text"),
    [
        ({"sockets": [SENDING, SENDING]}, "waits-for-dead-server", "2 connections are still waiting for pgha1"),
        ({"sockets": [IDLE]}, "idle-connection", "never notices"),
        ({"sockets": [replace(IDLE, keepalive=7020)]}, "idle-connection", "in 117 minutes"),
        ({"sockets": [IDLE], "failure": "freeze"}, "waits-for-frozen-server", "1 connection is still waiting"),
        ({"sockets": [replace(IDLE, connecting=True)]}, "still-connecting", "pgha1"),
        ({"server_errors": {"pgha2": [REFUSAL]}}, "read-only-server", "pgha2"),
        ({"server_errors": {"pgha2": [REFUSAL]}, "via": "pgbouncer"}, "proxy-to-replica", "PgBouncer"),
        ({"exit_status": 0}, "program-ended", "status 0"),
        ({"work": READING, "sockets": [replace(IDLE, address="b")]}, "connected-to-replica", "reads from pgha2"),
        ({"work": replace(BACK, answer_time=2.3), "sockets": [replace(IDLE, connecting=True)]}, "still-connecting", ""),
        ({"work": replace(BACK, refused_by=("pgha2",)), **LEFT_REPLICA}, "read-only-server", "pgha2"),
        ({"via": "haproxy", "sockets": [IDLE]}, "behind-proxy", "HAProxy"),
        ({"work": BACK, "sockets": [SENDING, AT_LEADER]}, "connections-still-wait", "back, but 1 connection"),
        ({"probe_error": "HTTP status 500"}, "probe-fails", "no open connection"),
        ({"failure": "crash", "sockets": [IDLE]}, "unknown", "1 connection to pgha1"),
        ({"server_errors": {"pgha3": [REFUSAL]}}, "unknown", "The leader is pgha3"),
        (LEFT_REPLICA, "unknown", "1 connection to pgha3"),
    ],
)
def test_cause_follows_from_the_evidence(changes, code, text):
    cause = find_cause(replace(DOWN, **changes))
    assert cause is not None
    assert cause.code == code
    assert text in cause.text


@pytest.mark.parametrize(
    "changes",
    [
        {"sockets": [AT_LEADER], "server_errors": {"pgha2": [REFUSAL]}},
        {"sockets": [IDLE], "failure": "switchover"},
        {"sockets": [IDLE], "failure": "freeze", "leader": "a"},
        {"sockets": [replace(IDLE, connecting=True)]},
    ],
)
def test_recovered_program_has_no_cause(changes):
    assert find_cause(replace(DOWN, work=BACK, **changes)) is None


def test_unknown_cause_has_quotes_but_no_remedy():
    cause = find_cause(replace(DOWN, server_errors={"pgha2": ["FATAL:  too many clients"]}))
    assert cause is not None
    assert (cause.quotes, cause.remedies) == (("pgha2: FATAL:  too many clients", "last line"), ())


def test_error_above_a_long_stack_is_quoted():
    output = ["error: terminating connection", *(f"  at line {number}" for number in range(9))]
    assert find_cause(replace(DOWN, exit_status=1, output=output)).quotes[0] == output[0]


@pytest.mark.parametrize(("failure", "setting"), [("power-cut", "tcp_user_timeout"), ("freeze", "deadline")])
def test_remedies_depend_on_the_failure(failure, setting):
    cause = find_cause(replace(DOWN, failure=failure, sockets=[SENDING], description="/lib/psycopg_binary/pq.so"))
    assert cause is not None
    assert setting in dict(cause.remedies)["psycopg"]
