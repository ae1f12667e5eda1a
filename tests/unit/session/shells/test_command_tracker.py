"""Mistakes in typed commands, and typed commands that complete a step."""

import pytest

from pghalab.session.events import NoticePosted
from tests.support.course.patronictl_refusals import NEVER_PASSES, NO_CANDIDATE, SWITCHOVER
from tests.support.course.sample_steps import PRINTS, START
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.session.shells import shell_tester
from tests.support.substitution import substitute


@pytest.mark.parametrize(("node", "user"), [("pgha1", "postgres"), ("pgha2", "root")])
async def test_command_typed_on_wrong_node_is_reported(harness, node, user):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        _, wrong = await tester.open(node, user)
        await tester.type(wrong, "ls", "")
        assert await tester.session.diagnose("prints") == ()
        await tester.type(wrong, " etcdctl   member list", "refused\n", 1)
        (found,) = await tester.session.diagnose("prints")
        assert found.problem == f"Your command ran as {user} on {node}; this step needs postgres on pgha2."
        assert found.fix == "Run it as postgres on pgha2."
        _, right = await tester.open("pgha2", "postgres")
        await tester.type(right, "etcdctl member list", "refused\n", 1)
        assert await tester.session.diagnose("prints") == (), "it was typed where it belongs"


async def test_patronictl_without_configuration_is_reported(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        _, shell = await tester.open("pgha2", "postgres")
        refused = "Error: Can not find suitable configuration of distributed configuration store\n"
        await tester.type(shell, "patronictl pause --wait", refused, 1)
        (found,) = await tester.session.diagnose("prints")
        assert found.fix == "Run: patronictl -c /pgha/config/patroni.yaml pause --wait"
        await tester.type(shell, "patronictl -c /wrong.yaml list", refused, 1)
        assert await tester.session.diagnose("prints") == ()


async def test_systemctl_is_reported(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        _, shell = await tester.open("pgha2", "postgres")
        published = []
        tester.session.bus.listen(published.append)
        await tester.type(shell, "systemctl start patroni", "ERROR:systemctl:Unit patroni.service not found.\n", 5)
        (found,) = await tester.session.diagnose("prints")
        assert found.problem == "pgha2 has no service for Patroni."
        assert NoticePosted(f"{found.problem} {found.fix}", "warning") in published


async def test_wrong_node_gets_no_advice_to_start_the_service_there(harness):
    step = substitute(START, {"command: start etcd": "command: sudo systemctl start etcd"})
    async with shell_tester(harness, step) as tester:
        tester.session.progress_actions.open_step("start")
        _, shell = await tester.open("pgha2", "postgres")
        published = []
        tester.session.bus.listen(published.append)
        await tester.type(shell, "sudo systemctl start etcd", "Unit etcd.service not found.\n", 5)
        assert [found.name for found in await tester.session.diagnose("start")] == ["typed-elsewhere"]
        assert not [event for event in published if isinstance(event, NoticePosted)]


async def test_wrong_node_does_not_matter_once_the_step_is_done(harness):
    step = substitute(START, {"command: start etcd": "command: |\n  cd /tmp\n  start etcd"})
    async with shell_tester(harness, step) as tester:
        tester.session.progress_actions.open_step("start")
        _, terminal = await tester.open("pgha2", "root")
        await tester.type(terminal, "start etcd", "")
        (found,) = await tester.session.diagnose("start")
        assert found.name == "typed-elsewhere"
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.type(terminal, "start etcd", "")
        assert tester.session.state.steps["start"] == "done"
        assert await tester.session.diagnose("start") == (), "the effect counts, not the terminal"


async def test_command_with_another_replica_counts(harness, lab, sources):
    cluster_of_three(lab, sources)
    step = substitute(PRINTS, {"etcdctl member list": 'psql -h {{replica}} -c "select 1"', "pgha2": "pgha1"})
    async with shell_tester(harness, step) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open("pgha1")
        await tester.type(terminal, 'psql -h {{replica}} -c "select 1"', "could not translate host name\n", 2)
        before = dict(tester.session.state.steps)
        await tester.type(terminal, 'psql -h pgha3 -c "select 1" # the other one', "pgha1 started\n")
        assert (before["prints"], tester.session.state.steps["prints"]) == ("todo", "done")
        assert await tester.session.diagnose("prints") == ()


CRASH = """id: crash
kind: command
drill: true
node: pgha1
command: measure a crash
checks:
  - output: {contains: [lost rows]}
  - process: {on: [pgha1], name: etcd}"""


async def test_crash_by_hand_completes_only_the_step_on_the_screen(harness):
    """The next step measures the same crash with other settings, so it must not be skipped."""
    processes = harness.lab.nodes["pgha1"].processes
    processes["etcd"] = "postgres"
    async with shell_tester(harness, CRASH, CRASH.replace("id: crash", "id: again")) as tester:
        steps = tester.session.state.steps
        tester.session.progress_actions.open_step("crash")
        _, terminal = await tester.open("pgha1")
        await tester.type(terminal, "ls")
        assert not tester.session.state.is_done("crash"), "nothing has failed yet"
        terminal.begin("pkill etcd")
        del processes["etcd"]
        tester.session.step_watcher.check_soon()
        await tester.published.until(lambda: not tester.session.state.statuses["crash"].results[-1].ok)
        processes["etcd"] = "postgres"
        await tester.published.until(lambda: tester.session.state.is_done("crash"))
        tester.session.progress_actions.open_step("again")
        await tester.type(terminal, "ls")
        await tester.session.step_watcher.check_now("again")
        assert not tester.session.state.is_done("again") and steps["again"] == "todo"


async def test_output_of_all_lines_is_kept_if_one_is_a_loop(harness):
    """bash stores a loop of several lines as one line."""
    lines = "|\n  etcdctl version\n  for n in 1 2; do\n    sleep $n\n  done\n  etcdctl member list"
    async with shell_tester(harness, substitute(PRINTS, {"etcdctl member list": lines})) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open("pgha2", "postgres")
        await tester.type(terminal, "etcdctl version", "3.5\n")
        await tester.type(terminal, "for n in 1 2; do   sleep $n; done", "")
        await tester.type(terminal, "etcdctl member list", "pgha1 started\n")
        assert tester.session.state.backend.runner.get_output("prints").split() == ["3.5", "pgha1", "started"]


async def test_command_with_a_continued_line_is_the_own_one(harness):
    """bash stores it without the backslash."""
    lines = "|\n  etcdctl \\\n    member list"
    async with shell_tester(harness, substitute(PRINTS, {"etcdctl member list": lines})) as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open("pgha2", "postgres")
        await tester.type(terminal, "etcdctl   member list", "pgha1 started\n")
        assert tester.session.task_runner.runs["prints"].is_own


@pytest.mark.parametrize(
    ("command", "is_compared"), [("etcdctl member list | grep pgha1", True), ("etcdctl member list", False)]
)
async def test_only_the_steps_own_command_can_print_unexpected_output(harness, command, is_compared):
    """A user who types from memory leaves out the filter, and is still right."""
    step = substitute(PRINTS, {"command: etcdctl member list": "command: etcdctl member list | grep pgha1"})
    async with shell_tester(harness, f"{step}\nexpect: pgha1 started") as tester:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open("pgha2", "postgres")
        await tester.type(terminal, command, "pgha1 started\npgha2 started\n")
        assert tester.session.state.is_done("prints")
        assert (tester.session.task_runner.runs["prints"].comparison is not None) == is_compared


async def test_output_that_looks_like_an_echo_completes_the_step(harness):
    async with shell_tester(harness, PRINTS) as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open("pgha2", "postgres")
        shell.write(b"etcdctl member list\rpg")
        await tester.type(terminal, "etcdctl member list", "pgha1 started\n")
        assert tester.session.state.is_done("prints")
        assert harness.runner.progress.record("prints").output == "pgha1 started\n"


async def test_echo_of_keys_typed_ahead_is_not_reported_as_a_difference(harness):
    async with shell_tester(harness, f"{PRINTS}\nexpect: pgha1 started") as tester:
        tester.session.progress_actions.open_step("prints")
        shell, terminal = await tester.open("pgha2", "postgres")
        shell.write(b"etcdctl member list\rls")
        await tester.type(terminal, "etcdctl member list", "pgha1 lsstarted\n")
        assert tester.session.state.is_done("prints")
        assert tester.session.task_runner.runs["prints"].comparison is None


@pytest.mark.parametrize(("kind", "names"), [("command", ["typo"]), ("repair\nhints: [Think.]", [])])
async def test_typo_is_pointed_at_unless_that_gives_an_exercise_away(harness, kind, names):
    async with shell_tester(harness, substitute(PRINTS, {"kind: command": f"kind: {kind}"})) as tester:
        tester.session.progress_actions.open_step("prints")
        _, shell = await tester.open("pgha2", "postgres")
        await tester.type(shell, "etcdctl membr list", "Error: unknown command\n", 1)
        assert [diagnosis.name for diagnosis in await tester.session.diagnose("prints")] == names


SWITCHES = f"id: switch\nkind: command\nnode: pgha1\ncommand: {SWITCHOVER}\n{NEVER_PASSES}"


@pytest.mark.parametrize("typed", [SWITCHOVER, "patronictl switchover"])
async def test_typed_refusal_is_the_reason_at_once(harness, typed):
    async with shell_tester(harness, SWITCHES) as tester:
        tester.session.progress_actions.open_step("switch")
        _, terminal = await tester.open("pgha1")
        published = []
        tester.session.bus.listen(published.append)
        await tester.type(terminal, typed, f"{NO_CANDIDATE}\n")
        run = tester.session.task_runner.runs["switch"]
        assert run.outcome == "failed" and NO_CANDIDATE in run.reason
        found, *_ = await tester.session.diagnose("switch")
        assert NO_CANDIDATE in found.problem
        assert NoticePosted(f"{found.problem} {found.fix}", "warning") in published
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await tester.type(terminal, typed, "")
        assert tester.session.state.is_done("switch")
