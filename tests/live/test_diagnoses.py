"""Common mistakes on a real lab: each is diagnosed, and its printed fix ends it without harm."""

from __future__ import annotations

import asyncio
import json
import re
import shlex
import subprocess
import time
from contextlib import aclosing, closing
from dataclasses import replace

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.reference import read_config_files
from pghalab.course.diagnostics import MISTAKES, Diagnosis
from pghalab.course.diagnostics.gate import detect_mistake
from pghalab.course.node_files import NodeFiles
from pghalab.course.running.failure_causes import diagnose_lab_once
from pghalab.course.templating import LabNames
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.types import LabError, User
from tests.support.course.shipped import shipped_course
from tests.support.live.cluster import START_ETCD, START_PATRONI, start_cluster, wait_on_node
from tests.support.live.mistakes import (
    BEFORE,
    BUBBA,
    CTL,
    EDITOR,
    END_ETCD,
    END_PATRONI,
    ETCD,
    FILES,
    FIRST,
    FIX,
    HARMFUL,
    HBA,
    IS_MEMBER,
    LATER,
    ON_CLUSTER,
    PATRONI,
    PROFILE,
    RELOAD,
    SET,
    STREAMS,
    WITHOUT_SERVICES,
    YAML,
    edit,
    in_editor,
    list_printed_commands,
    shows,
)


class MistakeTester:
    """Makes mistakes on the third node of a lab and reads the diagnoses."""

    def __init__(self, lab):
        self.lab = lab
        self.names = list(lab.nodes)
        self.third = lab.nodes[self.names[2]]
        self.reported: set[str] = set()
        """The mistakes that were diagnosed."""
        self.with_commands: set[str] = set()
        self.followed: set[str] = set()
        """The mistakes whose fix has printed commands, and those whose commands were run."""
        self.rows = 0

    def with_names(self, text):
        """Insert names and addresses of the lab into a text."""
        own = {"first": self.names[0], "third": self.third.name, "address": self.third.address}
        for word, value in own.items():
            text = text.replace(f"{{{word}}}", value)
        return text

    async def run(self, commands):
        """Run commands on the third node: as root, or as postgres after `$ `."""
        for number, part in enumerate(self.with_names(commands).split("$ ")):
            user: User = "postgres" if number else "root"
            if not part.strip("; "):
                continue
            done = await self.third.run(part.strip("; "), user=user, timeout=90)
            assert done.exit_status == 0, f"{part}: {done.stdout}{done.stderr}"

    async def run_everywhere(self, commands, *, user="postgres"):
        """Run commands on all nodes; `{n}` is the node's number, from 0."""
        texts = [commands.replace("{n}", str(n)) for n in range(len(self.names))]
        nodes = self.lab.nodes.values()
        for done in await asyncio.gather(
            *(node.run(text, user=user, timeout=60) for node, text in zip(nodes, texts, strict=True))
        ):
            assert done.exit_status == 0, f"{commands}: {done.stdout}{done.stderr}"

    async def diagnose(self, *names, of=None):
        """Return the mistakes that are detected on a node, by default the third, also those that follow from others."""
        nodes = [of or self.third]
        words = LabNames(self.lab.prefix, self.lab.subnet, self.lab.auth_method, self.lab.network)
        async with aclosing(ClusterProbe(self.lab)) as probe:
            groups = await asyncio.gather(
                *(detect_mistake(name, MISTAKES[name], probe, nodes) for name in names or MISTAKES)
            )
        return [one.describe(words, in_step=True) for group in groups for one in group]

    async def find_problems(self):
        """Return the names of the mistakes that the doctor reports as problems of the lab."""
        found = await diagnose_lab_once(self.lab)
        return {one.name for one in found.diagnoses if one.severity != "notice"}

    async def until(self, holds, what, limit=90.0):
        """Wait until a condition holds."""
        last: LabError | None = None
        until = time.monotonic() + limit
        while (began := time.monotonic()) < until:
            try:
                if await holds():
                    return
                last = None
            except LabError as error:
                last = error
            await sleep_after_attempt(began, 0.3)
        raise AssertionError(f"{what}: {last or await self.diagnose()}")

    async def wait_for(self, name, words="", *, of=None, again=""):
        """Wait for a diagnosis with these words; run the commands `again` before each attempt."""
        node = of or self.third
        words = self.with_names(words)

        found: list[Diagnosis] = []

        async def named():
            await self.run(again)
            found[:] = await self.diagnose(name, of=node)
            return any(words in one.problem and (not one.nodes or node.name in one.nodes) for one in found)

        await self.until(named, f"{name} is not reported")
        for one in found:
            print(f"{name}: {one.problem} -> {one.fix}")
            assert "{" not in one.problem + one.fix
            assert MISTAKES[name].needs or not re.search(HARMFUL, one.fix)
            if list_printed_commands(one.fix):
                self.with_commands.add(name)
        self.reported.add(name)
        return next(one for one in found if words in one.problem)

    async def follow(self, diagnosis):
        """Run the commands of a fix as they are printed, and answer their questions with yes."""
        commands = list_printed_commands(diagnosis.fix)
        assert commands, diagnosis.fix
        self.followed.add(diagnosis.name)
        for user, name, command in commands:
            node = self.lab.nodes.get(name, self.third)
            done = await node.run(f"export EDITOR={EDITOR}; {command}", user=user, timeout=90, stdin="y\n")
            assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"

    async def repair(self, diagnosis, commands):
        """Run commands, with the printed fix in the place of `FIX`."""
        before, fix, after = commands.partition(FIX)
        await self.run(before)
        if fix:
            await self.follow(diagnosis)
        await self.run(after)

    async def wait_until_gone(self, *names):
        """Wait until none of these mistakes is reported, by default no mistake at all."""

        async def quiet():
            return not await self.diagnose(*names)

        await self.until(quiet, f"{names or 'something'} is still reported")

    async def check(self, mistake, *, alone=False):
        """Make a mistake, wait for its diagnosis, undo it, and wait until it is no longer reported.

        With `alone`, the doctor must report no other problem.
        """
        await self.run(mistake.make)
        diagnosis = await self.wait_for(mistake.name, mistake.words)
        cause = mistake.cause or mistake.name

        async def only_cause():
            return await self.find_problems() <= {cause}

        if alone:
            await self.until(only_cause, f"other problems are reported beside {cause}")
        if mistake.other:
            assert await self.diagnose(*mistake.other) == []
        await self.repair(diagnosis, mistake.undo)
        if mistake.undo != LATER:
            await self.wait_until_gone(mistake.name)
        if self.rows:
            await self.add_row()

    async def add_row(self):
        """Check that the first node is still the leader, accepts writes and has all earlier rows."""
        statements = (
            "create table if not exists kept ()",
            "insert into kept default values",
            "select count(*) from kept",
        )
        command = "psql -qAt " + " ".join(f"-c '{statement}'" for statement in statements)
        done = await self.lab.nodes[self.names[0]].run(command, user="postgres", timeout=60)
        self.rows += 1
        assert done.stdout.split() == [str(self.rows)], done.stderr


@pytest.mark.nodes(3)
@pytest.mark.parametrize("alone", [False, pytest.param(True, marks=pytest.mark.soak)])
async def test_mistakes_in_a_cluster_are_diagnosed(lab, engine, alone):
    await lab.up()
    await copy_course_files(lab)
    tester = MistakeTester(lab)
    await start_cluster(lab)
    # Patroni applies a changed setting in its next cycle, by default up to 10 seconds later.
    await tester.run(f"$ {CTL} edit-config --force -q -s loop_wait=2")
    await tester.third.run(f"echo 'export ENDPOINTS=\"{tester.names[0]}:2379\"' >> {PROFILE}", user="postgres")
    await tester.wait_until_gone()
    await tester.add_row()
    for mistake in (*FILES, *ETCD):
        await tester.check(mistake, alone=alone)
    await check_unstarted_member(tester)
    await check_member_added_with_old_data(tester)
    await tester.wait_until_gone()
    for mistake in PATRONI:
        await tester.check(mistake, alone=alone)
    await tester.wait_until_gone()
    await check_archiving(tester)
    await check_read_only(tester)
    await check_tags(tester)
    await check_shell(tester)
    await check_ring(tester)
    await check_server_error(tester)
    await check_rules(tester)
    await check_paused_node(tester, engine)
    await tester.wait_until_gone()
    await tester.add_row()
    await check_lost_majority(tester)
    await tester.wait_until_gone()
    await check_stopped_cluster(tester)
    await tester.wait_until_gone()
    assert tester.reported == ON_CLUSTER
    assert tester.followed == tester.with_commands


async def test_mistakes_before_the_first_leader_are_diagnosed(make_settings):
    # The fourth is the first node without a database. The other labs use scram-sha-256.
    lab = LocalLab(replace(await make_settings(4), auth_method="md5"))
    await lab.open()
    try:
        await lab.up()
        await copy_course_files(lab)
        tester = MistakeTester(lab)
        await check_start_on_wrong_node(tester)
        await tester.run_everywhere(f"/etcdSetup.sh -y && {{ {START_ETCD} }}")
        await tester.run(IS_MEMBER)
        for mistake in FIRST:
            await tester.check(mistake)
        await wait_on_node(tester.third, "curl -sf localhost:8008/primary")
        # As after lesson 12.
        await tester.run(f"$ echo 'host all postgres samenet md5' >> {HBA}; {RELOAD}")
        await tester.follow(await tester.wait_for("writer-missing", of=lab.nodes[tester.names[3]]))
        await tester.wait_until_gone(*BEFORE - {"patroni-started-elsewhere"})
        assert tester.reported == BEFORE
        assert tester.followed == tester.with_commands
        await check_md5(tester.third)
        await check_references(lab, tester.third)
    finally:
        await lab.close()


@pytest.mark.nodes(3)
async def test_lack_of_memory_is_diagnosed(lab, engine):
    """The node is idle, and the process starts without SSH.

    Before the kernel kills a process, it evicts the code of the running programs for as long as they read it again.
    Meanwhile sshd does not answer.
    """
    await lab.up()
    tester = MistakeTester(lab)
    assert await tester.diagnose("out-of-memory") == []
    container = engine.client.containers.get(tester.third.name)
    await asyncio.to_thread(container.update, mem_limit="400m", memswap_limit="400m")
    await engine.run_in(container.id, ["bash", "-c", "choom -n 1000 -- tail /dev/zero; test $? = 137"])
    diagnosis = await tester.wait_for("out-of-memory", "since the node started (limit: 400 MB)")
    await asyncio.to_thread(subprocess.run, shlex.split(diagnosis.fix.split("`")[1]), check=True)
    await tester.wait_for("out-of-memory", "(limit: 1024 MB)")
    assert tester.reported == WITHOUT_SERVICES


async def copy_course_files(lab):
    """The fixes use the course's imitation of systemctl."""
    with closing(NodeFiles(shipped_course(), lab)) as files:
        await files.copy(LabNames.from_lab(lab))


async def check_read_only(tester):
    """The dynamic configuration makes all transactions read-only."""
    await tester.run(f"$ {SET} -p default_transaction_read_only=on")
    diagnosis = await tester.wait_for("read-only-default", of=await leader(tester))
    await tester.repair(diagnosis, FIX + shows("default_transaction_read_only", "off"))


async def check_md5(node):
    """Check that passwords use the method of the lab's settings."""
    written = (await node.run("cat /pgha/config/patroni.yaml")).stdout
    assert "password_encryption: md5" in written and "scram-sha-256" not in written

    async def ask(query):
        # Over TCP, so that pg_hba.conf requires the password in .pgpass.
        done = await node.run(f'psql -h localhost -U postgres -Atc "{query}"', user="postgres")
        assert done.exit_status == 0, done.stderr
        return set(done.stdout.split())

    assert await ask("select left(rolpassword, 3) from pg_authid where rolpassword is not null") == {"md5"}
    rules = await ask("select auth_method from pg_hba_file_rules where type like 'host%'")
    assert "md5" in rules and "scram-sha-256" not in rules
    wrong = 'PGPASSWORD=wrong PGPASSFILE=/dev/null psql -h localhost -U postgres -c "select 1"'
    assert "password authentication failed" in (await node.run(wrong, user="postgres")).stderr


async def check_references(lab, node):
    """Check that the references are what the set-up scripts write, also with aliases."""
    for option in ("-y", "-ye"):
        done = await node.run(f"{{ /etcdSetup.sh {option} && /patroniSetup.sh; }} > /dev/null", user="postgres")
        assert done.exit_status == 0, done.stderr
        async with aclosing(ClusterProbe(lab)) as probe:
            etcd, patroni = (file for file in await read_config_files(probe) if file.node is node)
        assert etcd.text and (etcd.text, patroni.text) == (etcd.scripted, patroni.scripted)


async def leader(tester):
    facts = ClusterProbe(tester.lab)
    try:
        return await facts.leader()
    finally:
        await facts.aclose()


async def check_start_on_wrong_node(tester):
    """A service is started on the third node in place of the first."""
    first = tester.lab.nodes[tester.names[0]]
    for service, start in (("etcd", START_ETCD), ("patroni", START_PATRONI)):
        name = f"{service}-started-elsewhere"
        assert await tester.diagnose(name, of=first) == []
        await tester.run(f"$ {start}")
        (found,) = await tester.diagnose(name, of=first)
        assert found.nodes == (tester.third.name,) and f"not on {first.name}" in found.problem
        tester.reported.add(name)
        await tester.run(f"pkill -f '[{service[0]}]{service[1:]} '; rm -f /var/log/{service}/*")


async def check_unstarted_member(tester):
    """A member is added and never started."""
    await tester.run("$ until etcdctl member add new --peer-urls=http://192.0.2.91:2380; do sleep 0.3; done")
    diagnosis = await tester.wait_for("etcd-unstarted", "(http://192.0.2.91:2380)")
    await tester.follow(diagnosis)
    await tester.wait_until_gone("etcd-unstarted")


async def check_member_added_with_old_data(tester):
    """A member is removed and added again, but keeps its data. That is one problem with one fix."""
    (removed,) = (mistake for mistake in ETCD if mistake.name == "etcd-removed")
    add = "etcdctl --endpoints={first}:2379 member add {third} --peer-urls=http://{address}:2380"
    await tester.run(f"{removed.make}; until {add}; do sleep 0.3; done")
    await tester.wait_for("etcd-unstarted")
    diagnoses = (await diagnose_lab_once(tester.lab)).diagnoses
    (diagnosis,) = (one for one in diagnoses if one.name.startswith("etcd-"))
    assert "member remove" not in diagnosis.fix
    await tester.repair(diagnosis, removed.undo)


async def check_ring(tester):
    """The two replicas stream from each other."""
    _, second, third = tester.lab.nodes.values()
    for node, source in ((second, third), (third, second)):
        add_tag = f"sed -i 's/^tags:/&\\n  replicatefrom: {source.name}/' {YAML}; sudo systemctl reload patroni"
        await node.run(add_tag, user="postgres")
    diagnosis = await tester.wait_for("replica-ring")
    await tester.run_everywhere(f"sed -i /replicatefrom/d {YAML}")
    await tester.repair(diagnosis, FIX + STREAMS)
    await tester.wait_until_gone()


async def check_server_error(tester):
    """The leader refuses the replicas for a reason that has no diagnosis of its own."""
    await tester.run(f"$ {BUBBA} -c 'alter role replicator noreplication'; pkill -f [w]alreceiver")
    await tester.wait_for("server-error", "permission denied to start WAL sender")
    await tester.run(f"$ {BUBBA} -c 'alter role replicator replication'; {STREAMS}")
    await tester.wait_until_gone()


async def check_rules(tester):
    """The list lacks a rule, does not reach a node, or has one with a mask that there is none of."""
    local = "local all all peer"
    here = "host all all 127.0.0.1/32 scram-sha-256"
    net = f"{tester.lab.subnet}.0/24"
    copies, app = (f"host {which} {net} scram-sha-256" for which in ("replication replicator", "all bubba"))
    own = "host replication replicator 127.0.0.1/32 scram-sha-256"

    async def rules(*listed):
        setting = shlex.quote(f"postgresql.pg_hba={json.dumps(listed)}")
        await tester.run(f"$ {CTL} edit-config --force -q -s {setting}")

    good = (local, here, own, copies, app)
    await rules(local, here, own, app)
    # An existing replication connection is not affected.
    diagnosis = await tester.wait_for("replicator-rule", again="pkill -f [w]alreceiver; true")
    await tester.repair(diagnosis, in_editor(f"s|{own}|&\\n  - {copies}|") + FIX + STREAMS)
    await tester.wait_until_gone("replicator-rule")
    await wait_on_node(tester.third, f"grep '{copies}' /pgdata/17/data/patroni.dynamic.json")
    add_list, _ = edit(YAML, f"s|^postgresql:|&\\n  pg_hba: {json.dumps(good[:-1])}|")
    await tester.run(f"{add_list}; systemctl reload patroni")
    diagnosis = await tester.wait_for("edit-ignored", f"`{app}` in the dynamic configuration")
    await tester.repair(diagnosis, f'sed -i \'s|  pg_hba: ."local|  pg_hba: ["{app}", "local|\' {YAML}' + FIX)
    await tester.wait_until_gone("edit-ignored")
    await tester.run(f"{edit(YAML, '')[1]}; systemctl reload patroni")
    await rules(*good, "host all all 10.0.0.0/99 md5")
    diagnosis = await tester.wait_for("hba-error")
    await tester.repair(diagnosis, in_editor("/99 md5/d") + FIX)
    await tester.wait_until_gone("hba-error")
    await rules(local, here, own, copies, app.replace("host", "hostssl"))
    diagnosis = await tester.wait_for("hba-no-ssl", "are active")
    assert await tester.diagnose("hba-error") == []
    await tester.repair(diagnosis, in_editor("s/hostssl/host/") + FIX)
    await tester.wait_until_gone("hba-no-ssl")
    await rules(local, here, own, copies)
    diagnosis = await tester.wait_for("application-refused", "no pg_hba.conf entry")
    await tester.repair(diagnosis, in_editor(f"s|{own}|&\\n  - {app}|") + FIX)
    await tester.wait_until_gone("application-refused")


async def check_archiving(tester):
    """The leader's archive command fails, and works again."""
    first = await leader(tester)
    new_file = f"$ {BUBBA} -c \"select pg_logical_emit_message(false, '', '')\" -c 'select pg_switch_wal()'"
    await tester.run(f"$ {CTL} edit-config --force -q --pg archive_command=/bin/false")
    await tester.wait_for("archiving-failed", "exit code 1; /bin/false", of=first, again=new_file)
    await tester.run(f"$ {CTL} edit-config --force -q --pg archive_command=/bin/true")

    async def archives():
        await tester.run(new_file)
        return not await tester.diagnose("archiving-failed", of=first)

    await tester.until(archives, "archiving still fails")


async def check_tags(tester):
    """The tags of every server forbid it to take over."""
    tag = "sed -i 's/nofailover: {}/nofailover: {}/' /pgha/config/patroni.yaml"
    await tester.run_everywhere(tag.format("false", "true"))
    diagnosis = await tester.wait_for("nofailover")
    await tester.run_everywhere(tag.format("true", "false"))
    await tester.follow(diagnosis)
    await tester.wait_until_gone("nofailover")


async def check_shell(tester):
    """A plain login as postgres has no NODELIST, and is older than the profile that it has read."""
    shell = await tester.third.shell("postgres", (80, 24))
    try:
        await tester.wait_for("nodelist-lost")
        assert await tester.diagnose("endpoints-old-shell") == []
        await tester.run(f"touch -d '+1 minute' {PROFILE}")
        await tester.wait_for("endpoints-old-shell")
        shell.write(b"NODELIST=given exec bash\n")
        await tester.wait_until_gone("nodelist-lost")
    finally:
        await shell.close()
    await tester.run(f"touch -d '-1 day' {PROFILE}")


async def check_paused_node(tester, engine):
    """A node that is paused is named."""
    container = engine.client.containers.get(tester.third.name)
    await asyncio.to_thread(engine.pause_container, str(container.id))
    try:
        (found,) = await tester.diagnose("node-stopped")
        assert found.problem == f"Not running: {tester.third.name} (paused)."
        tester.reported.add("node-stopped")
    finally:
        await asyncio.to_thread(container.unpause)
    await tester.lab.wait_for_connections()


async def check_lost_majority(tester):
    """etcd ends on two of the three nodes, and comes back."""
    first, *two = tester.lab.nodes.values()
    for node in two:
        await node.run(END_ETCD, timeout=30)
    await tester.wait_for("patroni-no-majority", "(running members: 1, needed: 2)", of=first)
    for node in two:
        await node.run(START_ETCD, user="postgres")


async def check_stopped_cluster(tester):
    """Every Patroni has ended, the leader's last: it is to be started first."""
    last = await leader(tester)
    others = [node for node in tester.lab.nodes.values() if node is not last]
    await asyncio.gather(*(node.run(END_PATRONI, timeout=60) for node in others))
    assert "last leader" not in (await tester.wait_for("patroni-ended")).fix, "it leads"
    await last.run(END_PATRONI, timeout=60)
    for node in tester.lab.nodes.values():
        (found,) = await tester.diagnose("patroni-ended", of=node)
        assert found.nodes == (node.name,) and f"first on {last.name}, which was the last leader" in found.fix
    await last.run(START_PATRONI, user="postgres")
    await wait_on_node(last, "curl -sf localhost:8008/primary")
    await asyncio.gather(*(node.run(START_PATRONI, user="postgres") for node in others))
