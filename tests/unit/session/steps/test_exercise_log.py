"""How an exercise was solved, and the commands that were typed for it."""

import json
from contextlib import asynccontextmanager

import pytest

from pghalab.course.progress.exercises import Effort, describe_effort, get_solved
from pghalab.course.progress.progress import Progress
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult
from pghalab.session.steps.exercise_log import MAX_COMMAND_CHARACTERS, MAX_COMMANDS, list_typed_commands
from tests.support.course.sample_steps import BREAK, REPAIR
from tests.support.fake_lab.backend import SessionHarness
from tests.support.session.shells import shell_tester


@pytest.fixture
def harness(tmp_path, lab, sources):
    lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 0, 0.1)]
    return SessionHarness(tmp_path / "state", lab, sources, done=["break"])


class Learner:
    """A user at the exercise, with a shell."""

    def __init__(self, tester, terminal):
        self.tester = tester
        self.terminal = terminal
        self.session = tester.session
        self.step = self.session.state.course.step("repair")

    async def type(self, *commands):
        for command in commands:
            await self.tester.type(self.terminal, command)

    async def see_repair(self):
        self.tester.harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await self.session.step_watcher.check_now("repair")
        assert self.session.state.is_done("repair")

    @property
    def solved(self):
        """As the next console reads it."""
        return get_solved(Progress.load(self.tester.harness.folder / "progress.json"), self.step)

    @property
    def commands(self):
        return [text for _, text in list_typed_commands(self.session.state, self.step)]


@asynccontextmanager
async def at_exercise(harness, cause=BREAK):
    async with shell_tester(harness, cause, REPAIR.replace("[one]", "[one, two, three]")) as tester:
        tester.session.progress_actions.open_step("repair")
        yield Learner(tester, (await tester.open("pgha2"))[1])


@pytest.mark.parametrize(("hints", "solved"), [(0, "alone"), (2, "hints"), (3, "solution")])
async def test_hints_before_the_repair_count(harness, hints, solved):
    async with at_exercise(harness) as learner:
        for shown in range(1, hints + 1):
            learner.session.progress_actions.save_hints("repair", shown)
        await learner.type("ssh pgha1 etcd")
        await learner.see_repair()
        learner.session.progress_actions.save_hints("repair", 3)
        assert learner.solved == solved


async def test_hints_during_the_step_before_count(harness):
    harness.done = []
    async with at_exercise(harness) as learner:
        learner.session.progress_actions.save_hints("repair", 3)
        assert [event async for event in harness.runner.run("break", RunOptions(command="stop etcd"))][
            -1
        ].outcome == "done"
        await learner.type("ssh pgha1 etcd")
        await learner.see_repair()
        assert learner.solved == "solution"


async def test_command_that_still_runs_counts(harness):
    async with at_exercise(harness) as learner:
        learner.terminal.begin("psql")
        await learner.tester.published.until(learner.session.command_tracker.running_command)
        await learner.see_repair()
        assert (learner.solved, learner.commands) == ("alone", ["psql"])


async def test_late_effect_of_the_solution_is_not_the_users(harness):
    async with at_exercise(harness) as learner:
        learner.session.task_runner.run_step("repair")
        await learner.session.task_runner.wait()
        await learner.type("patronictl list")
        await learner.see_repair()
        assert (learner.solved, learner.commands) == ("solution", ["patronictl list"])


async def test_solution_that_a_presentation_types_is_not_the_users(harness):
    async with at_exercise(harness) as learner:
        learner.session.command_tracker.expect("repair", learner.step.kind.target)
        await learner.type("start etcd")
        await learner.see_repair()
        assert learner.solved == "solution"


@pytest.mark.parametrize("typed", [[], ["ls", "cd /tmp"]])
async def test_nothing_is_claimed_without_a_command(harness, typed):
    async with at_exercise(harness) as learner:
        await learner.type(*typed)
        await learner.see_repair()
        assert learner.solved is None


async def test_nothing_is_claimed_without_a_fault(harness):
    harness.done = []
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with at_exercise(harness, BREAK + "\ndrill: true") as learner:
        await learner.type("ps fx")
        assert (await harness.runner.evaluate("repair")).done and learner.solved is None


async def test_solution_that_is_typed_before_the_fault_solves_nothing(harness):
    harness.done = []
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with at_exercise(harness, BREAK + "\ndrill: true") as learner:
        _, terminal = await learner.tester.open(learner.step.kind.target.node)
        await learner.tester.type(terminal, learner.step.kind.target.command)
        assert not learner.session.state.is_done("repair")


async def test_nothing_is_claimed_after_a_lab_command(harness):
    async def start_services(backend, report):
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"

    async with at_exercise(harness) as learner:
        await learner.type("ps fx")
        learner.session.task_runner.run_lab_command("Start the services", start_services)
        await learner.session.task_runner.wait()
        await learner.see_repair()
        assert learner.solved is None


async def test_progress_of_an_earlier_release_claims_nothing(harness):
    steps = {"break": {"done": True, "at": 100.0}, "repair": {"done": True, "at": 160.0, "hints": 0}}
    harness.folder.mkdir(exist_ok=True)
    (harness.folder / "progress.json").write_text(json.dumps({"version": 1, "steps": steps}))
    async with at_exercise(harness) as learner:
        await learner.type("ps fx")
        assert learner.session.state.is_done("repair")
        assert (learner.solved, learner.commands, learner.session.state.describe_completion("repair")) == (None, [], "")


async def test_last_commands_are_saved_without_secrets(harness):
    async with at_exercise(harness) as learner:
        await learner.type(*(f"echo {number}" for number in range(MAX_COMMANDS)))
        await learner.type("ps fx", "ps fx", "psql 'password=hunter2-x'", "echo " + "x" * 5000)
        assert learner.commands == [], "they are shown once the exercise is done"
        await learner.see_repair()
        await learner.type("echo later")
        *earlier, repeated, secret, long = learner.commands
        assert earlier == [f"echo {number}" for number in range(3, MAX_COMMANDS)] and repeated == "ps fx"
        assert secret.startswith("psql 'password=") and len(long) < MAX_COMMAND_CHARACTERS + 30
    assert "hunter2" not in (harness.folder / "progress.json").read_text()


@pytest.mark.parametrize(
    ("effort", "text"),
    [
        (Effort("hints", 1, 250), "done with 1 hint in 4 min 10 s"),
        (Effort("alone", 0, 59.7), "done alone in 1 min 0 s"),
        (Effort("hints", 2, None), "done with 2 hints"),
        (Effort("solution", 3, 9.0), "done with the solution"),
    ],
)
def test_effort_is_described(effort, text):
    assert describe_effort(effort) == text
