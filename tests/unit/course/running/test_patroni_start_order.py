import pytest

from pghalab.course.checks.patroni_start_order import (
    MemberData,
    StartContext,
    decide_start_order,
    read_control_data,
    read_start_context,
)
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import StepEnded
from pghalab.course.parsing.lint import lint
from pghalab.course.running.run_options import RunOptions
from pghalab.course.steps import CommandStep
from pghalab.lab.types import CommandResult
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.control import CONTROL, at, none
from tests.support.fake_lab.control import SYSTEM as ID
from tests.support.fake_lab.course import starts_patroni, write_course


def primary(name, timeline, position, **more):
    return MemberData(name, "primary", timeline, position, **{"system_id": ID, **more})


def replica(name, timeline, position, **more):
    return MemberData(name, "replica", timeline, position, **{"system_id": ID, **more})


def empty(name, **more):
    return MemberData(name, "empty", **more)


def unknown(name, why=""):
    return MemberData(name, "unknown", reason=why or f"{name} is unreachable")


def ask(expected, *members, **more):
    return decide_start_order(StartContext(members, **{"initialize": ID, **more}), expected)


LATER = primary("b", 2, 900, shut_down=True)
"""b was promoted after a."""
OLD = primary("a", 1, 500)


@pytest.mark.parametrize(
    ("expected", "members", "more", "verdict", "first"),
    [
        # With a leader, any node may start.
        ("a", [OLD, LATER], {"leader": "b"}, "start", ""),
        ("a", [OLD, unknown("b")], {"leader": "c"}, "start", ""),
        # The last leader is known by its timeline.
        ("a", [OLD, LATER, replica("c", 2, 900)], {}, "first", "b"),
        ("b", [OLD, LATER, replica("c", 2, 900)], {}, "start", ""),
        # One that has everything may start as well, one that lacks something may not.
        ("c", [OLD, LATER, replica("c", 2, 900)], {}, "start", ""),
        ("c", [OLD, LATER, replica("c", 2, 899)], {}, "first", "b"),
        ("c", [OLD, LATER, replica("c", 1, 950)], {}, "first", "b"),
        # A crashed leader has written more than its control file shows.
        ("c", [primary("b", 2, 100), replica("c", 2, 900)], {}, "first", "b"),
        # Equal timelines, all in order.
        ("c", [primary("a", 1, 500, shut_down=True), replica("b", 1, 500), replica("c", 1, 560)], {}, "start", ""),
        # Without a last leader, the node with the most WAL starts first.
        ("a", [replica("a", 3, 500), replica("b", 3, 900)], {}, "first", "b"),
        ("a", [replica("a", 3, 900), replica("b", 3, 900)], {}, "start", ""),
        ("a", [replica("a", 4, 100), replica("b", 3, 900)], {}, "start", ""),
        # Its Patroni runs already and is not the leader yet.
        ("a", [OLD, primary("b", 2, 900, patroni_runs=True)], {}, "wait", "b"),
        # A server without Patroni still accepts writes, so no node has all rows.
        ("a", [replica("a", 2, 900), primary("b", 2, 900)], {}, "first", "b"),
        # Before the birth.
        ("a", [empty("a"), empty("b"), empty("c")], {"initialize": ""}, "start", ""),
        ("a", [empty("a"), unknown("b")], {"initialize": ""}, "start", ""),
        ("a", [empty("a"), empty("b")], {"initialize": "", "etcd_answers": False}, "start", ""),
        ("a", [empty("a"), unknown("b")], {"initialize": "", "etcd_answers": False}, "refuse", ""),
        # A replica without data waits for a leader, but must not become one.
        ("a", [empty("a"), LATER], {}, "first", "b"),
        ("a", [empty("a"), LATER], {"initialize": "", "etcd_answers": False}, "first", "b"),
        ("b", [empty("a"), LATER], {}, "start", ""),
        # Two of three out of reach.
        ("a", [OLD, unknown("b"), unknown("c")], {}, "refuse", ""),
        ("a", [OLD, unknown("b"), unknown("c")], {"etcd_answers": False, "initialize": ""}, "refuse", ""),
        ("a", [replica("a", 2, 900), unknown("b"), unknown("c")], {}, "refuse", ""),
        # Patroni updates the history in etcd late, so it excludes no node.
        ("b", [unknown("a"), LATER, unknown("c")], {}, "refuse", ""),
        ("a", [OLD, LATER, unknown("c")], {}, "refuse", ""),
        # A node that is unreachable cannot be started anyway.
        ("a", [unknown("a"), LATER], {}, "refuse", ""),
        # Data of another cluster counts for nothing while etcd names the cluster, and is not weighed without it.
        ("b", [primary("a", 9, 999, system_id="2"), LATER], {}, "start", ""),
        ("b", [primary("a", 9, 999, system_id="2"), LATER], {"initialize": ""}, "refuse", ""),
        ("a", [primary("a", 2, 500), LATER], {}, "refuse", ""),
    ],
)
def test_start_order(expected, members, more, verdict, first):
    decision = ask(expected, *members, **more)
    assert (decision.verdict, decision.first) == (verdict, first), decision.reason
    assert bool(decision.reason) == (verdict != "start")


def test_refusal_names_last_leader_and_unreachable_node():
    reason = ask("a", OLD, LATER).reason
    assert (
        "b was the last leader: its data is on timeline 2 at 0/384, the data on a is on timeline 1 at 0/1F4" in reason
    )
    assert "you would lose rows" in reason
    reason = ask("a", OLD, unknown("c", "c is unreachable: its container is paused")).reason
    assert reason == "Cannot determine the last leader: c is unreachable: its container is paused."


@pytest.mark.parametrize(
    ("expected", "members", "without", "verdict", "first"),
    [
        # With `without`, an unreachable node does not prevent the start; the others are compared as before.
        ("a", [OLD, unknown("c")], {"c"}, "start", ""),
        ("a", [OLD, LATER, unknown("c")], {"c"}, "first", "b"),
        ("b", [OLD, LATER, unknown("c")], {"c"}, "start", ""),
        ("a", [OLD, unknown("b"), unknown("c")], {"b", "c"}, "start", ""),
        # Every one that is unreachable has to be named.
        ("a", [OLD, unknown("b"), unknown("c")], {"c"}, "refuse", ""),
        # A reachable node counts even if it is named in `without`.
        ("a", [OLD, LATER], {"b"}, "first", "b"),
        # An unreachable node, or one without its data, cannot start.
        ("a", [unknown("a"), LATER], {"a"}, "refuse", ""),
        # Two servers that led on one timeline are still two.
        ("a", [primary("a", 2, 500), LATER, unknown("c")], {"c"}, "refuse", ""),
    ],
)
def test_unreachable_nodes_can_be_left_out(expected, members, without, verdict, first):
    decision = decide_start_order(StartContext(tuple(members), initialize=ID), expected, without)
    assert (decision.verdict, decision.first) == (verdict, first), decision.reason


@pytest.mark.parametrize(
    ("state", "minimum", "timeline", "mark", "expected"),
    [
        ("in production", "0/0", 0, "", ("primary", 2, 0x5000060, False)),
        ("shut down", "0/0", 0, "", ("primary", 2, 0x5000060, True)),
        ("shut down in recovery", "0/6000000", 3, "follows: standby.signal\n", ("replica", 3, 0x6000000, False)),
        ("in archive recovery", "0/4000000", 2, "", ("replica", 2, 0x5000060, False)),
        # A copy that was never started, and a leader that became a replica.
        ("in production", "0/0", 0, "follows: backup_label\n", ("replica", 2, 0x5000060, False)),
        ("shut down", "0/0", 0, "follows: standby.signal\n", ("replica", 2, 0x5000060, False)),
    ],
)
def test_control_data_is_read(state, minimum, timeline, mark, expected):
    text = CONTROL.format(state=state, minimum=minimum, timeline=timeline) + mark
    member = read_control_data("a", text)
    assert (member.data, member.timeline, member.position, member.shut_down) == expected
    assert member.system_id == ID


# Reading the situation from the nodes


@pytest.fixture
def stopped(lab, sources):
    for node in lab.nodes.values():
        node.processes["etcd"] = "postgres"
    at(lab, "pgha1", "shut down", 0, "0/3000060")
    at(lab, "pgha2", "shut down", 3, "0/5000060")
    at(lab, "pgha3", "shut down in recovery", 3, "0/4000000")
    sources.dcs |= {"initialize": ID, "history": '[[2, 83886176, "no recovery target specified", "2026", "pgha2"]]'}
    return lab


async def test_situation_comes_from_nodes_and_etcd(stopped, sources):
    facts = ClusterProbe(stopped, sources)
    found = await read_start_context(facts)
    await facts.aclose()
    assert [(one.name, one.data, one.timeline, one.position) for one in found.members] == [
        ("pgha1", "primary", 2, 0x3000060),
        ("pgha2", "primary", 3, 0x5000060),
        ("pgha3", "replica", 3, 0x4000000),
    ]
    assert (found.leader, found.etcd_answers, found.initialize) == ("", True, ID)


async def test_unmanaged_data_counts_as_empty(stopped, sources):
    at(stopped, "pgha1", "shut down", 0, "0/3000060", mark="")
    for initialize, data in ((ID, "primary"), ("", "empty"), ("2", "empty")):
        sources.dcs["initialize"] = initialize
        facts = ClusterProbe(stopped, sources)
        assert (await read_start_context(facts)).members[0].data == data, initialize
        await facts.aclose()


async def test_running_server_is_queried(stopped, sources):
    stopped.nodes["pgha2"].processes |= {"postgres": "postgres", "patroni": "postgres"}
    sources.rows["pgha2", "pg_is_in_recovery"] = [(ID, False, 3, 0x7000000)]
    sources.dcs["leader"] = "pgha2"
    facts = ClusterProbe(stopped, sources)
    found = await read_start_context(facts)
    await facts.aclose()
    assert found.leader == "pgha2"
    assert found.members[1] == MemberData("pgha2", "primary", 3, 0x7000000, ID, patroni_runs=True)


async def test_stopped_server_with_leader_key_does_not_lead(stopped, sources):
    sources.dcs["leader"] = "pgha1"
    facts = ClusterProbe(stopped, sources)
    assert (await read_start_context(facts)).leader == ""
    await facts.aclose()


def runner(tmp_path, lab, sources):
    def script(node, command):
        if "patroni" in command:
            node.processes |= {"patroni": "postgres", "postgres": "postgres"}
            leads = sources.dcs.setdefault("leader", node.name) == node.name
            sources.rows[node.name, "pg_is_in_recovery"] = [(ID, not leads, 3, 0x5000060)]
        return [CommandResult("exited", 0, 0.1)]

    for node in lab.nodes.values():
        node.script = script
    course = write_course(tmp_path / "lessons", *(starts_patroni(f"pgha{number}") for number in (1, 2, 3, 5)))
    return runner_on(lab, sources, tmp_path / "state", course)


async def ended(made, step, **how):
    event = [event async for event in made.run(step, RunOptions(**how))][-1]
    assert isinstance(event, StepEnded)
    return event


async def test_wrong_first_start_is_refused(tmp_path, stopped, sources):
    made = runner(tmp_path, stopped, sources)
    for command in (None, "patroni /pgha/config/patroni.yaml # mine"):
        end = await ended(made, "start-pgha1", command=command)
        assert (end.outcome, end.code, end.first) == ("refused", "order", "start-pgha2")
        assert "pgha2 was the last leader" in end.reason and "Run “Step 2” (start-pgha2) first." in end.reason
    assert not any("patroni /pgha" in command for command in stopped.nodes["pgha1"].ran)


async def test_starting_leader_is_waited_for(tmp_path, stopped, sources, monkeypatch):
    monkeypatch.setattr("pghalab.course.running.start_order_guard.RETRY_EVERY", 0.01)
    stopped.nodes["pgha2"].processes["patroni"] = "postgres"
    made = runner(tmp_path, stopped, sources)
    real = sources.keys
    looks = 0

    async def keys(node, prefix):
        nonlocal looks
        looks += 1
        if looks == 3:
            stopped.nodes["pgha2"].processes["postgres"] = "postgres"
            sources.rows["pgha2", "pg_is_in_recovery"] = [(ID, False, 4, 0x5000100)]
            sources.dcs["leader"] = "pgha2"
        return await real(node, prefix)

    monkeypatch.setattr(sources, "keys", keys)
    end = await ended(made, "start-pgha1")
    assert end.outcome == "done" and looks >= 3
    monkeypatch.setattr("pghalab.course.running.start_order_guard.LEADER_TIMEOUT_SECONDS", 0.0)
    sources.dcs.pop("leader")
    end = await ended(made, "start-pgha3")
    assert (end.code, end.first) == ("order", "") and "is not the leader yet" in end.reason


async def test_unreachable_nodes_refuse_the_start(tmp_path, stopped, sources):
    for name in ("pgha2", "pgha3"):
        stopped.nodes[name].link = "down"
        stopped.nodes[name].link_reason = "it does not answer."
    end = await ended(runner(tmp_path, stopped, sources), "start-pgha1")
    assert (end.outcome, end.code) == ("refused", "unseen")
    assert "Cannot determine the last leader: pgha2 is unreachable" in end.reason and "pghalab start" in end.reason
    assert "`pghalab run --no-optional --without pgha2 pgha3`. Rows that exist only there are lost" in end.reason
    assert end.without == ("pgha2", "pgha3")


async def test_start_without_unreachable_nodes_needs_consent(tmp_path, stopped, sources):
    stopped.nodes["pgha3"].link = "down"
    stopped.nodes["pgha3"].link_reason = "it does not answer."
    made = runner(tmp_path, stopped, sources)
    for without in ((), ("pgha1",)):
        end = await ended(made, "start-pgha2", without=without)
        assert (end.outcome, end.without) == ("refused", ("pgha3",))
    # pgha2 has newer data than pgha1, also if other nodes are left out.
    assert (await ended(made, "start-pgha1", without=("pgha3",))).first == "start-pgha2"
    assert (await ended(made, "start-pgha2", without=("pgha3",))).outcome == "done"


async def test_first_start_is_allowed(tmp_path, stopped, sources):
    none(stopped, "pgha1", "pgha2", "pgha3")
    sources.dcs.clear()
    end = await ended(runner(tmp_path, stopped, sources), "start-pgha1")
    assert end.outcome == "done"


async def test_node_of_a_second_cluster_waits_for_no_other(tmp_path, stopped, sources):
    end = await ended(runner(tmp_path, stopped, sources), "start-pgha5")
    assert end.outcome == "done"


def test_lint_requires_starts_for_patroni(tmp_path):
    block = "id: a\nkind: command\nnode: pgha1\nno_check: x\nsilent: true\nnotes: 'Asked: Why?'\ncommand: {}"
    for command, wants in (
        ("nohup patroni /pgha/config/patroni.yaml &", True),
        ('ssh pgha2 "nohup patroni /pgha/config/patroni.yaml &"', True),
        ("/opt/patroni/bin/patroni /x.yml", True),
        ("patronictl -c /pgha/config/patroni.yaml list", False),
        ("cat /pgha/config/patroni.yaml", False),
        ("pkill -f 'patroni /pgha/config/patroni.yaml'", False),
    ):
        problems = lint(write_course(tmp_path, block.format(f"|\n  {command}")))
        assert any("starts: {patroni" in problem.message for problem in problems) == wants, command
        fine = lint(write_course(tmp_path, block.format(f"|\n  {command}") + "\nstarts: {patroni: [pgha1, pgha2]}"))
        assert fine == []
    course = write_course(tmp_path, block.format("x") + "\nstarts: {patroni: pgha9}")
    assert any("unknown node `pgha9`" in problem.message for problem in lint(course))
    assert isinstance(course.step("a").kind, CommandStep) and course.step("a").kind.starts_patroni_on == ("pgha9",)


async def test_slow_node_is_asked_again(tmp_path, stopped, sources, monkeypatch):
    monkeypatch.setattr("pghalab.course.running.start_order_guard.RETRY_EVERY", 0.01)
    node = stopped.nodes["pgha2"]
    node.slow = 3
    made = runner(tmp_path, stopped, sources)
    assert (await ended(made, "start-pgha1")).first == "start-pgha2"
    assert len(node.ran) > 3
