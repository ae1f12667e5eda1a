"""The verdict of one failure, with a cluster and a program that follow a timetable in simulated time."""

import asyncio
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from pghalab.drill import recovery, startup, supervisor, trial
from pghalab.drill.commits import CommitLog
from pghalab.drill.models import ConnectionTarget, DrillResult, Limits, Plan, Probe, Socket
from pghalab.drill.report_notes import list_notes
from pghalab.drill.supervisor import DrillContext
from pghalab.drill.trial import Trial
from pghalab.drill.verdict import list_faults
from pghalab.lab.types import LabError

NEVER = float("inf")
NODES = [SimpleNamespace(name=f"pgha{number}", address=f"10.0.0.{number}") for number in (1, 2, 3)]
PROBE = Probe("http://localhost/")


class World(CommitLog):
    """The log, the cluster and the program in one. Each pause of the trial lets half a second pass."""

    name = "shop"
    nodes = NODES
    first = NODES[0]
    cycle = 50.0

    def __init__(self, *, cluster=25.0, program=27.0, pause=0.5, ends=NEVER, begins=0.0, behind=0, **faults):
        super().__init__()
        self.time = 0.0
        self.failed = NEVER
        self.wrote = -NEVER
        self.back = {"cluster": cluster, "program": program}
        self.pause = pause
        self.ends = ends
        self.begins = begins
        self.behind = behind
        self.faults = faults
        """What stays wrong after the failure."""
        self.errors = {}
        self.sessions = 1
        self.replication = "synchronous"
        self.requests = 0

    def is_down(self, who):
        return self.failed < self.time < self.failed + self.back[who]

    def has(self, fault):
        return self.time > self.failed and self.faults.get(fault)

    def tick(self):
        self.time += 0.5
        has_failed_over = self.time > self.failed
        node = "pgha3" if has_failed_over else "pgha1"
        timeline = 2 if has_failed_over else 1
        # The beats stay before the fork, as they do in synchronous mode.
        if not self.is_down("cluster"):
            self.add(node, f"beat {self.time} {timeline} {int(2 * self.time) if self.has('no_replica') else 0}")
        if self.time > self.begins and not self.is_down("program") and self.time >= self.wrote + self.pause:
            self.wrote = self.time
            for changes in self.list_commits():
                self.add(node, f"commit {self.time} {timeline} {int(2 * self.time)} {changes}")

    def list_commits(self):
        return ["1:insert" if self.has("no_orders") else "1:insert 2:insert"]

    async def fail(self, cluster):
        self.failed = self.time
        self.add("pgha3", f"fork 0 1 {int(2 * self.time) + 1 - self.behind}")

    def now(self):
        return self.time

    def node(self, name):
        return next(node for node in NODES if node.name == name)

    async def start(self, target, title):
        pass

    async def stop(self):
        pass

    async def restart(self):
        self.ends = NEVER

    async def describe(self):
        return "shop"

    async def fetch_exit_status(self):
        return 3 if self.time > self.ends else None

    async def read_output(self):
        return ["its last words"]

    async def list_sockets(self):
        return [Socket(NODES[0].address, False, 80, None)] if self.is_down("program") else []

    async def probe(self, probe):
        self.requests += 1
        return "HTTP status 500" if self.is_down("program") or (self.has("flaky") and self.requests % 3 == 0) else ""

    async def read_errors(self, clients, since):
        return self.errors

    async def read_replication(self):
        return self.replication

    async def count_sessions(self, server, at, failed_at):
        assert (server, at) == ("pgha1", self.failed)
        return self.sessions

    async def list_refusing(self, clients, since, leader):
        return ["pgha2"] if self.has("refused") else []


@pytest.fixture
def prepare(monkeypatch):
    def prepare(world, **plan):
        async def tick(seconds):
            world.tick()
            for _ in range(5):
                await asyncio.sleep(0)

        async def follow(seconds):
            until = world.time + seconds
            while world.time < until:
                await asyncio.sleep(0)

        async def fetch_table_names(leader):
            return {1: "queue", 2: "orders"}

        for module in (trial, startup, recovery):
            monkeypatch.setattr(module, "asyncio", SimpleNamespace(sleep=tick))
        monkeypatch.setattr(supervisor, "asyncio", SimpleNamespace(**{**vars(asyncio), "sleep": follow}))
        monkeypatch.setattr(supervisor, "fetch_table_names", fetch_table_names)
        monkeypatch.setattr(startup, "lock_out", lambda cluster: nullcontext())
        monkeypatch.setattr(trial, "TRIGGERS", {"power-cut": world.fail})
        target = ConnectionTarget(tuple(node.address for node in NODES), 5432, "drill", "drill", "secret")
        world.tick()
        return DrillContext(Plan(**plan), world, world, target, ())

    return prepare


@pytest.fixture
def run(prepare):
    def run(world, *, has_program=True, **options):
        return Trial(prepare(world, **options), world if has_program else None, "power-cut").run()

    return run


async def test_program_that_follows_the_cluster_has_no_cause(run):
    outcome = await run(World())
    assert (outcome.cluster_outage, outcome.program_outage, outcome.lost) == (25, 27, 0)
    assert outcome.leader == "pgha3" and outcome.cause is None


@pytest.mark.parametrize(("limit", "waited"), [(None, 85), (10, 40), (120, 120)])
async def test_hanging_program_is_not_back(run, limit, waited):
    outcome = await run(World(program=NEVER), limits=Limits(outage=limit))
    assert outcome.program_outage is None and outcome.cause.code == "waits-for-dead-server"
    assert outcome.waited == pytest.approx(waited, abs=1)


async def test_late_program_is_examined_while_it_waits(run):
    outcome = await run(World(program=70))
    assert outcome.program_outage == 70 and outcome.cause.code == "waits-for-dead-server"


async def test_program_that_ends_is_not_waited_for(run):
    outcome = await run(World(program=NEVER, ends=25))
    assert outcome.program_outage is None and outcome.cause.code == "program-ended" and outcome.waited < 40


async def test_slow_program_gets_time_for_its_second_write(run):
    outcome = await run(World(program=39, pause=20), limits=Limits(outage=45))
    assert outcome.work.is_back and outcome.program_outage < 45 < outcome.waited


async def test_loss_is_unknown_without_a_leader(run):
    outcome = await run(World(cluster=NEVER, program=NEVER))
    assert (outcome.cluster_outage, outcome.program_outage, outcome.lost, outcome.leader) == (None, None, None, "")


@pytest.mark.parametrize("replication", ["synchronous", "asynchronous"])
@pytest.mark.parametrize(("behind", "sessions", "counts"), [(1, 1, (0, 1)), (3, 8, (0, 3)), (6, 2, (4, 2))])
async def test_one_commit_of_each_session_was_in_flight(run, replication, behind, sessions, counts):
    world = World(behind=behind)
    world.sessions = sessions
    world.replication = replication
    outcome = await run(world)
    assert (outcome.lost, outcome.unconfirmed, outcome.replication) == (*counts, replication)


@pytest.mark.parametrize("has_program", [True, False])
async def test_lost_heartbeats_are_counted(run, has_program):
    world = World(behind=3)
    world.has = lambda fault: fault == "no_replica"
    outcome = await run(world, has_program=has_program)
    assert (outcome.lost, outcome.unconfirmed, outcome.lost_heartbeats) == (2, 1, 2)


async def test_probe_measures_answers(run):
    outcome = await run(World(program=30), probe=PROBE)
    assert outcome.program_outage == pytest.approx(30, abs=1) and outcome.work.is_back


@pytest.mark.parametrize(
    ("fault", "sentence"),
    [("no_orders", "writes to orders have stopped"), ("refused", "refused by pgha2"), ("flaky", "probe still fails")],
)
async def test_program_that_is_only_partly_back_fails(run, fault, sentence):
    outcome = await run(World(**{fault: True}), probe=PROBE)
    assert outcome.program_outage == pytest.approx(27, abs=1)
    assert sentence in " ".join(list_faults(outcome, DrillResult.begin(Plan(), "shop")))


async def test_restarts_are_counted(run):
    outcome = await run(World(ends=25), restarts=True)
    assert outcome.restarts == 1 and outcome.work.is_back


@pytest.mark.parametrize(
    ("world", "problem", "hint"),
    [
        ({"begins": 100}, "has not written to its database within 90 s", "--start-timeout"),
        ({"begins": NEVER, "ends": 1}, "ended with status 3 before the failure", "three hosts"),
        ({"pause": 100, "begins": 1}, "has written to its database, but then not again for 90 s", "once a minute"),
    ],
)
async def test_program_that_does_not_work_is_not_tested(run, world, problem, hint):
    with pytest.raises(LabError, match=f"Not tested: shop {problem}.\nIts last output:\n  its last words") as raised:
        await run(World(**world))
    assert hint in raised.value.fix


async def test_slow_start_can_be_allowed(run):
    assert (await run(World(begins=100), start_timeout=120)).work.is_back


async def test_late_report_of_an_earlier_commit_is_not_the_start(run):
    world = World(begins=100)

    async def start(target, title):
        world.add("pgha1", "commit 0 1 0 1:insert")

    world.start = start
    assert (await run(world, start_timeout=120)).work.is_back


async def test_probe_has_to_fail_without_the_database(prepare):
    world = World()
    with pytest.raises(LabError, match="does not use the database, or your program hides the error"):
        await startup.check_probe(prepare(world, probe=PROBE), world)
    world.failed = world.time + 5
    await startup.check_probe(prepare(world, probe=PROBE), world)


async def test_refused_program_is_given_up_early(run):
    world = World(begins=NEVER)
    world.errors = {"pgha1": ["FATAL:  password authentication failed"]}
    with pytest.raises(LabError, match="pgha1: FATAL:  password"):
        await run(world)
    assert world.time < 20


class SlowFailure(World):
    """Causing the failure takes 15 s."""

    async def fail(self, cluster):
        for _ in range(30):
            self.tick()
        await super().fail(cluster)


class SlowSockets(World):
    """Listing the sockets takes 15 s."""

    async def list_sockets(self):
        for _ in range(30):
            self.tick()
        return await super().list_sockets()


async def test_time_for_causing_the_failure_does_not_count_against_the_limit(run):
    outcome = await run(SlowFailure(program=50), limits=Limits(outage=55))
    assert outcome.program_outage == 50


async def test_reported_wait_is_the_time_without_writes(run):
    outcome = await run(SlowSockets(program=80), limits=Limits(outage=70))
    assert outcome.program_outage is None and outcome.waited == pytest.approx(70, abs=1)


class Changing(World):
    """The program makes other commits after the failure."""

    def __init__(self, before, after, **options):
        super().__init__(**options)
        self.before = before
        self.after = after

    def list_commits(self):
        return self.after if self.time > self.failed else self.before


@pytest.mark.parametrize(
    ("stopped", "pause", "name"),
    [
        ("1:update", 0.5, "updates of"),
        ("1:update", 20, "updates of"),
        ("1:delete", 0.5, "deletes from"),
        ("1:insert", 0.5, "inserts into"),
    ],
)
async def test_stopped_operation_fails_although_its_table_is_written(run, stopped, pause, name):
    commits = {"1:insert", "1:update", "1:delete"}
    outcome = await run(Changing(commits, commits - {stopped}, pause=pause))
    assert list_faults(outcome, DrillResult.begin(Plan(), "shop"))[1:] == [f"Its {name} queue have stopped."]


@pytest.mark.parametrize("after", [["1:insert", "1:update"], ["1:update", "1:update"]], ids=["queue", "upsert"])
async def test_correct_program_with_several_operations_passes(run, after):
    outcome = await run(Changing(["1:insert", "1:update"], after))
    assert outcome.work.is_back and not outcome.work.is_slow


async def test_rare_operation_is_listed_instead_of_compared(run):
    world = World()
    world.list_commits = lambda: ["1:delete" if world.time in (3, 12, 15) else "1:insert"]
    outcome = await run(world)
    assert outcome.work.is_back
    result = replace(DrillResult.begin(Plan(), "shop"), outcomes=(outcome,))
    assert "Too rare to be compared separately: deletes from queue." in list_notes(result)


class Waiting(Changing):
    """Some of four workers return, and the program has a connection to the old leader for some seconds."""

    def __init__(self, workers, *, seconds=NEVER, connecting=False, retries=False):
        super().__init__(["1:insert"] * 4, ["1:insert"] * workers)
        self.seconds = seconds
        self.connecting = connecting
        self.retries = retries

    async def list_sockets(self):
        if self.time > self.failed + self.seconds:
            return []
        port = int(self.time / 2) if self.retries else 1
        return [Socket(NODES[0].address, self.connecting, 80, None, port)]


@pytest.mark.parametrize(("connecting", "code"), [(False, "waits-for-dead-server"), (True, "still-connecting")])
async def test_fallen_rate_with_a_waiting_connection_fails_at_the_limit(run, connecting, code):
    outcome = await run(Waiting(2, connecting=connecting))
    faults = " ".join(list_faults(outcome, DrillResult.begin(Plan(), "shop")))
    assert "only partly back. Its writes to queue fell from 8 to 4 a second." in faults
    assert outcome.cause.code == code and outcome.waited > 85


@pytest.mark.parametrize("options", [{"seconds": 60}, {"retries": True}])
async def test_fallen_rate_passes_if_the_connections_time_out(run, options):
    outcome = await run(Waiting(2, **options))
    assert outcome.work.is_back and outcome.work.is_slow


async def test_full_rate_passes_despite_a_waiting_connection(run):
    outcome = await run(Waiting(4))
    assert outcome.work.is_back and outcome.cause.code == "connections-still-wait"
