"""Build lesson 41's cluster in stages, and verify each stage with the tools of etcd, Patroni and PostgreSQL."""

import asyncio
from dataclasses import dataclass

from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import CourseLab
from tests.support.live.own_builds import NODES, Builder, run_on
from tests.support.live.spellings import HOME, OWN_FOLDER

MAX_STAGE_SECONDS = 120
MILESTONES = ("alone-quorum", "alone-leader", "alone-replicas", "alone-shop")
CREATE_SHOP = "create role shop login password 'PASSWORD'; create database shop owner shop;"
# After SIGKILL, PostgreSQL would leave its shared memory behind.
CLEAR = f"""\
pkill -KILL -x 'patroni|etcd|pg_basebackup'
pkill -QUIT -x postgres
while pgrep -x 'patroni|etcd|postgres'; do sleep 0.05; done
rm -rf /pgha/config/* /pgha/data/etcd/* /pgha/.last-working/* /pgdata/17/* /var/log/etcd/* /var/log/patroni/*
rm -rf /etc/systemd/system/{{etcd,patroni}}.service {OWN_FOLDER} {HOME}/pgpass /tmp/pgpass*
[ -e /root/pgpass ] || cp -p {HOME}/.pgpass /root/pgpass
cp -p /root/pgpass {HOME}/.pgpass
"""


@dataclass(frozen=True)
class Stage:
    """The parts of a cluster that are running, by the lessons' node names, and the steps whose goals they reach."""

    name: str
    goals: tuple[str, ...]
    members: tuple[str, ...]
    servers: tuple[str, ...] = ()
    """The leader comes first."""


def list_stages(build):
    last_goals = MILESTONES[2:] if build.has_shop else MILESTONES[2:3]
    return [
        Stage("etcd", MILESTONES[:1], build.members),
        Stage("leader", MILESTONES[1:2], build.members, build.servers[:1]),
        Stage("cluster", last_goals, build.members, build.servers),
    ]


async def create_empty_lab(settings, engine):
    """Return a new lab on which the lesson's first step is done."""
    save_settings(settings)
    lab = CourseLab(settings, engine)
    await asyncio.to_thread(lab.pghalab, "goto", MILESTONES[0])
    return lab


async def clear_lab(runner):
    """Return the nodes and the progress to the state after the lesson's first step."""
    await asyncio.gather(*(run_on(runner, name, CLEAR, user="root") for name in NODES))
    runner.tracker.reset(MILESTONES)
    runner.progress.save()


class StageBuilder(Builder):
    """Builds the stages of a `StagedBuild`, on all nodes in parallel."""

    async def start(self, stage):
        """Start the parts that a stage adds to the one before it."""
        if not stage.servers:
            await asyncio.gather(*map(self._prepare_node, NODES))
        elif len(stage.servers) == 1:
            await self._start_patroni(stage.servers[0])
        else:
            # With dirty buffers, the spread checkpoint of pg_basebackup would take minutes.
            script = f"{CREATE_SHOP} checkpoint;" if self._build.has_shop else "checkpoint;"
            await self._run(stage.servers[0], f"{self._psql} -v ON_ERROR_STOP=1", script)
            # A replica would copy this file, and could not start if one of its own processes has the ID in it.
            await self._run(stage.servers[0], "rm -f /pgdata/17/data/.s.PGSQL.5432.lock")
            await asyncio.gather(*map(self._start_patroni, stage.servers[1:]))

    async def find_failure(self, stage, seconds=MAX_STAGE_SECONDS):
        """Wait until a stage works, and return an empty string. After the timeout, return the test that fails."""
        for name, test in self._list_tests(stage):
            give_up = f'((SECONDS < {seconds})) || {{ echo "$output"; exit 1; }}'
            script = self._fill(name, f"until output=$({{ {test}; }} 2>&1); do {give_up}; sleep 0.3; done")
            result = await self._get_node(name).run(script, user="postgres", timeout=seconds + 60)
            if result.exit_status:
                return f"on {name}, `{test}` fails: {result.stdout.strip()}"
        return ""

    @property
    def _psql(self):
        return f"psql -XAtw '{self._build.superuser_login} dbname=postgres'"

    def _fill(self, name, command):
        command = self._runner.names.adapt_command(command).replace("PASSWORD", self._runner.lab.password)
        return command.replace("ADDRESS", self._get_node(name).address)

    async def _prepare_node(self, name):
        await self._run(name, self._build.as_root, user="root")
        if name in self._build.members:
            await self._run(name, "cat > /pgha/config/etcd.yaml", self._build.etcd)
            await self._run(name, self._build.start_etcd)

    def _list_tests(self, stage):
        """Return the commands that succeed if a stage works, each with its node."""
        endpoints = ",".join(f"{name}:2379" for name in stage.members)
        tests = [("pgha4", f"etcdctl --dial-timeout 1s --command-timeout 2s --endpoints {endpoints} endpoint health")]
        if not stage.servers:
            return tests
        leader, *replicas = stage.servers
        # `/cluster` is the source of `patronictl list`, and is much cheaper to poll.
        states = ",".join(['"running"', *['"streaming"'] * len(replicas)])
        members = f"curl -sS {leader}:8008/cluster | jq -c '[.members[].state] | sort' | grep -Fx '[{states}]'"
        streams = "select count(*) from pg_stat_replication where state = 'streaming'"
        tests += [
            ("pgha4", f"curl -fsS {leader}:8008/primary && {members}"),
            (leader, f'{self._psql} -c "{streams}" | grep -x {len(replicas)}'),
            (leader, f"{self._psql} -c 'create temporary table written ()'"),
            *(("pgha4", f"curl -fsS {name}:8008/replica") for name in replicas),
        ]
        if "alone-shop" in stage.goals:
            shop = f"psql -Xw 'host={leader} user=shop dbname=shop password=PASSWORD'"
            tests.append(("pgha4", f"{shop} -c 'begin; create table written (); rollback'"))
        return tests
