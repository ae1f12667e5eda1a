"""The commands of an exported journal, pasted into the shells of a new lab, build the same cluster."""

from __future__ import annotations

import asyncio
import json
import re
from dataclasses import dataclass, replace

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.steps import AS_POSTGRES
from pghalab.course.templating import has_member_placeholder
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.asciicast import require_asciicast
from tests.support.live.course_lab import CourseLab
from tests.support.live.shells import ShellTester
from tests.support.waiting import until

ETCD = "patroni-config"
"""The lesson before which etcd runs, and no database."""
WHOLE = "replication"
"""The lesson before which the cluster is complete."""
END = "looking-back"
"""The last lesson of the tutorial. By then an election has chosen the leader."""
_BLOCK = re.compile(r"^As `(\w+)` on `([\w ]+)`, at [\d:]+:\n\n(`{3,})sh\n(.*?)\n\3$", re.MULTILINE | re.DOTALL)
PATRONICTL = "patronictl -c /pgha/config/patroni.yaml"
RULES = "select type, database, user_name, address, auth_method from pg_hba_file_rules order by rule_number"


@dataclass(frozen=True)
class Cluster:
    """The properties in which two clusters have to agree."""

    members: frozenset[tuple[str, str, str]]
    config: str
    rules: dict[str, str]
    etcd: tuple[str, ...]

    @property
    def whoever_leads(self):
        """The same without the names of the members."""
        roles = frozenset(("", role, state) for _, role, state in self.members)
        return replace(self, members=roles)


async def said(lab, node, command):
    result = await lab.nodes[node].run(command, user="postgres", timeout=60)
    assert result.exit_status == 0, result.stderr
    return result.stdout


async def cluster(settings, place):
    """Return the cluster of a lab when its replicas stream, or before that lesson only its etcd members."""
    lab = LocalLab(settings)
    await lab.open()
    try:
        await lab.wait_for_connections()
        first, *_ = names = settings.node_names[:3]
        listed = await said(lab, first, "etcdctl member list -w json")
        etcd = tuple(sorted(" ".join((one["name"], *one["peerURLs"])) for one in json.loads(listed)["members"]))
        if place == ETCD:
            return Cluster(frozenset(), "", {}, etcd)
        async with asyncio.timeout(120):
            while True:
                rows = json.loads(await said(lab, first, f"{PATRONICTL} list -f json"))
                members = frozenset((row["Member"], row["Role"], row["State"]) for row in rows)
                if sorted(state for _, _, state in members) == ["running", "streaming", "streaming"]:
                    break
                await asyncio.sleep(0.5)
        rules = {name: await said(lab, name, f'psql -XAtc "{RULES}"') for name in names}
        return Cluster(members, await said(lab, first, f"{PATRONICTL} show-config"), rules, etcd)
    finally:
        await lab.close()


async def pasted(tester, node, user, command):
    """Paste a command into a new shell of the right user, and wait for its end."""
    shell = await tester.open(node, "root")
    if user == "postgres":
        await tester.go(shell, AS_POSTGRES, f"postgres@{node}")
    before = len(tester.typed())
    shell.write(b"\x1b[200~" + command.encode() + b"\x1b[201~\r")
    try:
        await until(lambda: len(tester.typed()) > before, 120)
        await until(lambda: bool(tester.who(shell)), 120)
    except TimeoutError:
        shown = tester.drawn[shell.number][-1500:].decode(errors="replace")
        raise AssertionError(f"not over as {user} on {node}: {command}\n{shown}") from None
    await shell.close()


STARTS_ETCD = ("etcd-start-pgha1", "etcd-start-pgha2", "etcd-start-pgha3", "etcd-start-fourth", "etcd-start-rest")
"""`goto` runs these steps side by side, so the journal has them in any order. Their goals need each other."""
BUILDS_ETCD = {"etcd-endpoints", "etcd-yaml-pgha1", "etcd-yaml-rest", "etcd-write-pgha5", *STARTS_ETCD}
"""The steps without which there is no etcd cluster."""


@pytest.mark.soak
@pytest.mark.parametrize("place", [ETCD, WHOLE, END])
async def test_pasted_journal_builds_the_same_cluster(make_settings, engine, place):
    settings = await make_settings(5)
    save_settings(settings)
    driven = CourseLab(settings, engine)
    driven.pghalab("goto", place)
    before = await cluster(settings, place)
    runbook = driven.pghalab("journal", "export")
    assert AS_POSTGRES in runbook
    require_asciicast(driven.pghalab("journal", "export", "--format", "cast"))
    exported = json.loads(driven.pghalab("journal", "export", "--format", "json"))
    acts = [entry for entry in exported["told"] if entry["what"] == "act" and entry["node"]]
    assert all(settings.password not in text for text in (runbook, json.dumps(acts)))
    blocks = [(user, node, command) for user, node, _, command in _BLOCK.findall(runbook)]
    assert [command for *_, command in blocks] == [act["command"] for act in acts]
    assert {act["step"] for act in acts} >= BUILDS_ETCD

    driven.pghalab("down", "-f", "--yes")
    driven.pghalab("up")
    session = Session(SessionState(settings.name))
    tester = ShellTester(session, settings, engine)
    await session.open()
    try:
        await until(lambda: all(node.link == "up" for node in tester.backend.lab.nodes.values()), 60)
        unstarted = set(STARTS_ETCD)
        for (user, node, command), act in zip(blocks, acts, strict=True):
            step = load_course().step(act["step"])
            if has_member_placeholder(step.kind.target.node, step.kind.target.command):
                # Another member may have won this election. The runbook tells the reader to replace the name.
                now = await tester.backend.runner.fetch_target(step)
                node = now.node
                command = now.command.strip("\n")
            session.progress_actions.open_step(step.id)
            for each in settings.node_names if node == "every node" else (node,):
                await pasted(tester, each, user, command)
            unstarted.discard(step.id)
            if step.id not in STARTS_ETCD:
                await checked(tester, step.id)
            elif not unstarted:
                for start in STARTS_ETCD:
                    session.progress_actions.open_step(start)
                    await checked(tester, start)
    finally:
        await session.close()
    after = await cluster(settings, place)
    if place == END:
        before = before.whoever_leads
        after = after.whoever_leads
    assert after == before


async def checked(tester, step):
    """Wait until the checks of the step pass here, too."""
    state = tester.session.state
    if not load_course().step(step).checks:
        return
    try:
        await until(lambda: state.is_done(step), 120)
    except TimeoutError:
        shown = {number: drawn[-1500:].decode(errors="replace") for number, drawn in tester.drawn.items()}
        results = state.statuses[step].results
        raise AssertionError(f"{step}: {results}; typed: {tester.typed()[-6:]}; shown: {shown}") from None
