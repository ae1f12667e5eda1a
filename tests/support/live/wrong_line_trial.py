"""Make one wrong line on a real lab, read what pghalab prints, and do only what it advises."""

import asyncio
import io
import re
import time
from contextlib import suppress
from dataclasses import dataclass

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import judge_health
from pghalab.cluster.patroni import PREFIX
from pghalab.commands.status import examine_lab
from pghalab.course.config_files.reference import PATHS, SAVED_FOLDER
from pghalab.course.config_files.setup_scripts import render_etcd_yaml, render_patroni_yaml
from pghalab.course.diagnostics.config_drift import FILE_DIFFERS
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from pghalab.course.running.diagnostician import DIFFERENCES_AFTER_SECONDS
from pghalab.course.running.reporting import TextReporter, run_step
from pghalab.lab.polling import sleep_after_attempt
from pghalab.redact import MARK
from tests.support.course.wrong_lines import WrongLine, list_wrong_lines

RENDER = {"etcd": render_etcd_yaml, "patroni": render_patroni_yaml}
ETCD_STEPS = ("etcd-start-pgha1", "etcd-start-pgha2", "etcd-start-pgha3", "etcd-start-fourth", "etcd-start-own")
PATRONI_STEPS = ("leader-start", "leader-roles", "replicas-pgha2-start", "replicas-pgha3")
HARM_SECONDS = 45
"""A cluster that is not healthy by then was harmed. A leader's key expires after 30 s."""
RECOVERY_SECONDS = 150
WIPE_PATRONI = f"""while pkill -9 -x 'patroni|postgres|pg_basebackup|initdb'; do sleep 0.1; done
rm -rf /pgdata/*/data* /var/log/patroni/* {SAVED_FOLDER}
[ ! -e /pgha/config/patroni.yaml ] || /patroniSetup.sh"""
WIPE_ETCD = """while pkill -9 -x etcd; do sleep 0.1; done
rm -rf /pgha/data/etcd/* /pgha/data/etcd?* ~/*.etcd /var/log/etcd/*
set -a; . /etc/pghalab/node.env; /etcdSetup.sh -y"""


@dataclass(frozen=True)
class Case:
    program: str
    node: int
    is_first_start: bool
    mistake: WrongLine

    @property
    def creates_cluster(self):
        return self.is_first_start and (self.program == "etcd" or self.node == 0)

    def __str__(self):
        moment = "first start" if self.is_first_start else "restart"
        return f"{self.program} on node {self.node + 1}, {moment}: {self.mistake}"


def list_mistakes(lab, program, node):
    nodes = list(lab.nodes.values())
    return list_wrong_lines(RENDER[program](lab, nodes[node]), RENDER[program](lab, nodes[0 if node else 1]))


class Reader(TextReporter):
    """Reads the output of `run`, and stops waiting once it shows a problem with a line."""

    def __init__(self):
        self.printed = io.StringIO()
        self.has_seen_problem = False
        self.limit = asyncio.timeout(None)
        super().__init__(0, self.printed)

    def show_wait(self, status):
        super().show_wait(status)
        for cause in status.causes:
            self.has_seen_problem |= cause.name != FILE_DIFFERS
            if cause.has_drift:
                patience = 0 if self.has_seen_problem else HARM_SECONDS - DIFFERENCES_AFTER_SECONDS
                self.limit.reschedule(asyncio.get_running_loop().time() + patience)


class WrongLineTrial:
    def __init__(self, runner):
        self.runner = runner
        self.lab = runner.lab
        self.nodes = list(self.lab.nodes.values())

    async def try_case(self, case):
        """Return what pghalab has printed about a mistake, once its advice has worked; nothing if it is harmless."""
        node = self.nodes[case.node]
        path = PATHS[case.program]
        right = RENDER[case.program](self.lab, node)
        wrong = case.mistake.apply(right)
        if not case.creates_cluster:
            await self.finish()
        if case.is_first_start:
            await self.wipe_for(case)
        await self.run(node, f"cat > {path}", wrong)
        if not case.is_first_start:
            await self.run(node, f"sudo systemctl restart {case.program}; true")
        began = time.monotonic()
        printed = await self.build() or await self.ask_doctor()
        if not printed:
            await self.undo(case, right)
            return ""
        print(f"after {time.monotonic() - began:.0f} s:\n{printed}", flush=True)
        assert self.lab.password not in printed
        assert path in printed, "no line is named"
        advice = printed[printed.rindex(f"{path}, ") :]
        if case.mistake.wrong is None:
            assert case.mistake.key[-1] in advice.splitlines()[1]
        else:
            assert advice.startswith(f"{path}, line {case.mistake.number}\n")
        await self.run(node, f"cat > {path}", self.correct(wrong, advice))
        if re.search("Then press `B`|run this as postgres", advice):
            await self.follow(advice)
        else:
            # A line that is not known to be the cause is shown without a fix.
            await self.undo(case, right)
        if case.creates_cluster:
            # The advice may create the cluster again, and these steps wait for it.
            self.runner.tracker.reset(PATRONI_STEPS)
        await self.finish()
        return printed

    def correct(self, text, advice):
        """Return a file with the one change that is printed."""
        number = re.match(r"\S+, (?:(?:after )?line (\d+)|at the top)", advice)[1] or 0
        own = re.search(r"^ *- (.*?) +yours$", advice, re.MULTILINE)
        expected = re.search(r"^ *\+ (.*?) +the lesson's$", advice, re.MULTILINE)[1]
        expected = expected.replace(MARK, f"'{self.lab.password}'")
        lines = text.splitlines()
        if own is None:
            lines.insert(int(number), expected)
        elif "…" in expected:
            old, new = (version.removesuffix(",…").rpartition("…,")[2] for version in (own[1], expected))
            lines[int(number) - 1] = lines[int(number) - 1].replace(old, new)
        else:
            lines[int(number) - 1] = expected
        return "\n".join(lines) + "\n"

    async def follow(self, advice):
        if "Then press `B`" in advice:
            await self.runner.start_services(print)
            return
        block = re.search(r"^( *)\S.*run this as postgres on (\S+):\n((?:\1  .*\n)+)", f"{advice}\n", re.MULTILINE)
        for command in block[3].splitlines():
            await self.run(self.lab.nodes[block[2]], command)

    async def build(self, *, is_patient=False):
        """Run the missing steps of the tutorial, and return the output of the one that goes wrong."""
        for step_id in (*ETCD_STEPS, *PATRONI_STEPS):
            if self.runner.statuses[step_id].done:
                continue
            reader = Reader()
            reporter = TextReporter(0, reader.printed) if is_patient else reader
            with suppress(TimeoutError):
                async with reader.limit:
                    await run_step(self.runner, self.runner.course.step(step_id), reporter)
            if not self.runner.statuses[step_id].done:
                return reader.printed.getvalue()
        return ""

    async def ask_doctor(self, seconds=HARM_SECONDS):
        """Return the doctor's findings as soon as a mistake has a line, or at the limit; nothing if all is well."""
        until = time.monotonic() + seconds
        while True:
            began = time.monotonic()
            cluster, diagnosis = await examine_lab(self.lab)
            findings = to_findings(diagnosis, find_alerts(cluster))
            if judge_health(cluster) == "healthy" and all(finding.ok for finding in findings):
                return ""
            if began > until or any(mistake.has_drift for mistake in diagnosis.diagnoses):
                return "\n".join(f"{finding.found}\n{finding.fix}" for finding in findings)
            await sleep_after_attempt(began, 2)

    async def finish(self):
        problem = await self.build(is_patient=True) or await self.ask_doctor(RECOVERY_SECONDS)
        assert not problem, problem
        assert await self.runner.find_missing("replicas") == ""

    async def undo(self, case, right):
        if case.is_first_start:
            await self.wipe_for(case)
        elif "data_dir" in case.mistake.key:
            await self.wipe("patroni")
        else:
            restart = f"cat > {PATHS[case.program]}; sudo systemctl restart {case.program}"
            await self.run(self.nodes[case.node], restart, right)

    async def wipe_for(self, case):
        """Go back to before the start of a case. For a replica, the other servers can stay."""
        node = self.nodes[case.node]
        if case.creates_cluster or (await node.run("curl -sf localhost:8008/primary")).exit_status == 0:
            await self.wipe(case.program)
        else:
            await self.run(node, f"{WIPE_PATRONI}\netcdctl del {PREFIX}members/{node.name}")
            self.runner.tracker.reset(["replicas-pgha2-start"])

    async def wipe(self, program):
        """Go back to before a program's first start."""
        command = WIPE_PATRONI if program == "patroni" else f"{WIPE_PATRONI}\n{WIPE_ETCD}"
        await asyncio.gather(*(self.run(node, command) for node in self.nodes))
        self.runner.tracker.reset(PATRONI_STEPS)
        if program == "etcd":
            self.runner.tracker.reset(ETCD_STEPS)
        elif self.runner.statuses[ETCD_STEPS[-1]].done:
            await self.run(self.nodes[0], "etcdctl del --prefix /")

    async def run(self, node, command, text=None):
        done = await node.run(command, user="postgres", timeout=120, stdin=text)
        assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"
