"""Records what a real lab answers to everything that the checks of the course ask of it.

`python -m tests.support.fake_lab.record --lab NAME "about this moment" > tests/recordings/lab-MOMENT.json`
"""

from __future__ import annotations

import argparse
import asyncio
import json
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from pghalab.cluster.etcd_ids import TOKEN, compute_member_id
from pghalab.cluster.models import EtcdEndpoint, EtcdMember
from pghalab.course.checks.sources import ProbeSources
from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings
from pghalab.lab.types import CommandOutput, Node
from tests.support.fake_lab.recording import PASSWORD, fingerprint

MAX_OUTPUT_CHARACTERS = 4000
"""Longest recorded output, in characters."""
MAX_ROWS = 40
"""Most recorded rows of a query."""
TIMED_OUT = CommandOutput(124, "", "", 0.0)


class RecordingNode:
    """A node that records the answers to its commands."""

    def __init__(self, node):
        self._node = node
        self.commands = {}

    def __getattr__(self, name):
        return getattr(self._node, name)

    async def run(self, command, **options):
        # A command that never ends counts as failed. Without a recorded answer, it would succeed in the fake lab.
        self.commands.setdefault(command, TIMED_OUT)
        self.commands[command] = result = await self._node.run(command, **options)
        return result


class RecordingLab:
    """A lab of recording nodes."""

    def __init__(self, lab):
        self._lab = lab
        self.nodes = {name: RecordingNode(node) for name, node in lab.nodes.items()}

    def __getattr__(self, name):
        return getattr(self._lab, name)


class RecordingSources(ProbeSources):
    """The real sources, which record their answers."""

    def __init__(self) -> None:
        super().__init__()
        self.endpoints: dict[str, EtcdEndpoint] = {}
        self.member_lists: dict[str, Sequence[EtcdMember]] = {}
        self.healths: dict[str, bool] = {}
        self.dcs: Mapping[str, str] = {}
        self.own: dict[str, dict[str, str]] = {}
        self.patronis: dict[str, Mapping[str, Any]] = {}
        self.rows: list[tuple[str, str, str, Sequence[tuple[Any, ...]]]] = []
        self.logins: list[tuple[str, str, str, str, bool, bool, str]] = []

    async def endpoint(self, node: Node) -> EtcdEndpoint:
        self.endpoints[node.name] = found = await super().endpoint(node)
        return found

    async def members(self, node: Node) -> Sequence[EtcdMember]:
        self.member_lists[node.name] = found = await super().members(node)
        return found

    async def health(self, node: Node) -> bool:
        self.healths[node.name] = found = await super().health(node)
        return found

    async def keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        found = await super().keys(node, prefix)
        self.dcs = {key.removeprefix(prefix): value for key, value in found.items()}
        return found

    async def local_keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        found = await super().local_keys(node, prefix)
        self.own.setdefault(node.name, {}).update(found)
        return found

    async def patroni(self, node: Node) -> Mapping[str, Any]:
        self.patronis[node.name] = found = await super().patroni(node)
        return found

    async def query(self, lab: Any, node: Node, sql: str, database: str) -> Sequence[tuple[Any, ...]]:
        found = await super().query(lab, node, sql, database)
        self.rows.append((node.name, database, sql, found[:MAX_ROWS]))
        return found

    async def login(
        self, lab: Any, *, via: Node, to: Node, user: str, database: str, password: str
    ) -> tuple[bool, str]:
        accepted, said = await super().login(lab, via=via, to=to, user=user, database=database, password=password)
        right = password == lab.password
        self.logins.append((via.name, to.name, user, database, right, accepted, said))
        return accepted, said


async def look(local: LocalLab, about: str) -> str:
    """Evaluate every check of the course, and return the answers as JSON with the lessons' node names."""
    lab = RecordingLab(local)
    sources = RecordingSources()
    with tempfile.TemporaryDirectory() as folder:
        # Read-only: the checks alone decide which steps are done, and no check writes a row.
        progress = Progress.load(Path(folder) / "progress.json", read_only=True)
        course = load_course()
        runner = Runner(course, lab, progress, Journal(Path(folder), read_only=True), sources)
        results = await runner.check(step.id for step in course.steps)
    found = {
        "about": about,
        "versions": await local.image_versions(),
        "steps": {step: "done" if own and all(one.ok for one in own) else "todo" for step, own in results.items()},
        "asked": {step: fingerprint(course, step) for step in results},
        "commands": {
            name: {
                command: [
                    result.exit_status,
                    result.stdout[:MAX_OUTPUT_CHARACTERS],
                    result.stderr[:MAX_OUTPUT_CHARACTERS],
                ]
                for command, result in sorted(node.commands.items())
            }
            for name, node in lab.nodes.items()
        },
        "endpoints": {name: asdict(one) for name, one in sorted(sources.endpoints.items())},
        "members": {name: list(map(asdict, found)) for name, found in sorted(sources.member_lists.items())},
        "health": dict(sorted(sources.healths.items())),
        "dcs": dict(sorted(sources.dcs.items())),
        "own_keys": {name: dict(sorted(keys.items())) for name, keys in sorted(sources.own.items())},
        "patroni": dict(sorted(sources.patronis.items())),
        "rows": sorted(sources.rows, key=lambda row: row[:3]),
        "logins": sorted(sources.logins),
    }
    text = json.dumps(found, indent=1)
    # The ids of etcd's first members follow from their addresses.
    ids = [
        (compute_member_id(f"http://{address}:2380", TOKEN), compute_member_id(f"http://{theirs}:2380", TOKEN))
        for address in (node.address for node in local.nodes.values())
        if (theirs := address.replace(local.subnet, "192.168.50"))
    ]
    for ours, theirs in (*ids, (local.password, PASSWORD), (local.prefix, "pgha"), (local.subnet, "192.168.50")):
        text = text.replace(ours, theirs)
    return text


async def recorded(lab_name: str, about: str) -> str:
    """Record the answers of a lab without changing it."""
    local = LocalLab(load_settings(lab_name, read_only=True), read_only=True)
    await local.open()
    try:
        await local.wait_for_connections()
        return await look(local, about)
    finally:
        await local.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--lab", required=True)
    parser.add_argument("about")
    arguments = parser.parse_args()
    sys.stdout.write(asyncio.run(recorded(arguments.lab, arguments.about)) + "\n")


if __name__ == "__main__":
    main()
