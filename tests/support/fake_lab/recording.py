"""The answers of a real lab at one moment, recorded by `tests.support.fake_lab.record`."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from typing import Any

from pghalab.cluster.models import EtcdEndpoint, EtcdMember
from pghalab.course.checks.probe import parse_processes
from pghalab.course.models import Course, StepState
from pghalab.lab.types import CommandOutput
from tests.support.paths import RECORDINGS

PASSWORD = "secret"
"""The replacement for the lab's password."""
SERVICES = ("etcd", "patroni", "postgres")
_OF_THE_LOOK = ("sshd-session", "ps")
"""Programs that run only because of the recording."""


@dataclass(frozen=True)
class Line:
    """A line of ps, without its pid and its age."""

    program: str
    user: str
    args: str


@dataclass(frozen=True)
class Login:
    """A login from one node to another."""

    via: str
    to: str
    user: str
    database: str
    right: bool
    """Whether it used the lab's password."""


def fingerprint(course: Course, step_id: str) -> str:
    """Return a hash of the checks of a step."""
    checks = [[spec.name, spec.params] for spec in course.step(step_id).checks]
    # The recording was made when later steps could decide, too.
    asked = json.dumps([[checks] if checks else [], []], sort_keys=True, default=str)
    return sha256(asked.encode()).hexdigest()[:12]


@dataclass(frozen=True)
class Recording:
    """All answers to the checks of the course. The nodes are called pgha1 to pgha5."""

    versions: Mapping[str, str]
    steps: Mapping[str, StepState]
    """The state of each step, evaluated without stored progress."""
    asked: Mapping[str, str]
    """The fingerprint of each step."""
    commands: Mapping[str, Mapping[str, CommandOutput]]
    """By node and command."""
    lines: Mapping[str, tuple[Line, ...]]
    """The processes of each node."""
    endpoints: Mapping[str, EtcdEndpoint]
    members: Mapping[str, tuple[EtcdMember, ...]]
    dcs: Mapping[str, str]
    """Patroni's keys without their prefix."""
    local_keys: Mapping[str, Mapping[str, str]]
    """The keys of each etcd member that are not Patroni's."""
    patroni: Mapping[str, Mapping[str, Any]]
    rows: Mapping[tuple[str, str, str], Sequence[tuple[Any, ...]]]
    """By node, database and query."""
    logins: Mapping[Login, tuple[bool, str]]

    def lines_of(self, program: str) -> tuple[Line, ...]:
        """Return the processes of a program on the first node that ran it."""
        found = ([line for line in lines if line.program == program] for lines in self.lines.values())
        return next((tuple(lines) for lines in found if lines), ())

    def processes(self, node: str) -> dict[str, str]:
        """Return the services of a node, each with its user."""
        return {line.program: line.user for line in self.lines[node] if line.program in SERVICES}


@cache
def recording(name: str) -> Recording:
    """Read `tests/recordings/lab-NAME.json`."""
    kept = json.loads((RECORDINGS / f"lab-{name}.json").read_text())
    commands = {
        node: {command: CommandOutput(status, out, err, 0.0) for command, (status, out, err) in answers.items()}
        for node, answers in kept["commands"].items()
    }
    return Recording(
        versions=kept["versions"],
        steps=kept["steps"],
        asked=kept["asked"],
        commands=commands,
        lines={node: _lines(answers) for node, answers in commands.items()},
        endpoints={node: EtcdEndpoint(**one) for node, one in kept["endpoints"].items()},
        members={node: tuple(map(_member, found)) for node, found in kept["members"].items()},
        dcs=kept["dcs"],
        local_keys=kept["own_keys"],
        patroni=kept["patroni"],
        rows={(node, database, sql): list(map(tuple, rows)) for node, database, sql, rows in kept["rows"]},
        logins={Login(*given): (accepted, said) for *given, accepted, said in kept["logins"]},
    )


def _member(kept: dict[str, Any]) -> EtcdMember:
    return EtcdMember(
        kept["member_id"], kept["name"], tuple(kept["peer_urls"]), tuple(kept["client_urls"]), kept["is_learner"]
    )


def _lines(answers: Mapping[str, CommandOutput]) -> tuple[Line, ...]:
    (listing,) = [result.stdout for command, result in answers.items() if command.startswith("ps ")]
    found = []
    for line in listing.splitlines()[1:]:
        _, _, user, args = line.split(None, 3)
        for process in parse_processes(f"\n{line}"):
            if process.name not in _OF_THE_LOOK:
                found.append(Line(process.name, user, args))
    return tuple(found)
