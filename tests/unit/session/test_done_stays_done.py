"""Keys, shells and checks arrive in any order, and none of them opens a finished step."""

import asyncio
import random

import pytest

from pghalab.course.running.run_options import RunOptions
from pghalab.session.events import StatesChanged
from pghalab.session.repair import find_repair
from tests.support.cluster import views
from tests.support.session.learner import learning
from tests.support.waiting import until

SEEDS = range(20)
MOVES = 80


def choose_move(learner, rng):
    """Return the name of something that happens next, and a function that does it."""
    session = learner.session
    step = learner.step
    other = rng.choice(learner.course.steps)
    command = step.kind.target.command or "ls -l"
    moves = [
        ("Enter", learner.go_on, 6),
        ("type the command", lambda: learner.send(command), 6),
        ("mistype the command", lambda: learner.terminal.ran(command, "refused\n", 1), 1),
        (f"type the command of {other.id}", lambda: learner.send(other.kind.target.command or "ls -l"), 1),
        (f"open {other.id}", lambda: learner.show(other.id), 2),
        ("go back", lambda: learner.show((learner.state.find_neighbour(step, -1) or step).id), 2),
        ("check", session.step_watcher.check_soon, 1),
        ("run", lambda: session.task_runner.run_step(step.id), 1),
        ("edit and run", lambda: session.task_runner.run_step(step.id, RunOptions(command=command)), 1),
        ("prepare", lambda: session.operations.prepare(learner.course.lesson_of(step.id).id), 1),
        ("commands hang", learner.may_run.clear, 1),
        ("commands continue", learner.may_run.set, 3),
    ]
    name, move, _ = rng.choices(moves, [weight for *_, weight in moves])[0]
    return f"{step.id}: {name}", move


@pytest.mark.parametrize("seed", SEEDS)
async def test_finished_step_is_never_opened(harness, seed):
    rng = random.Random(seed)
    moves = []
    finished = set()
    opened = set()
    async with learning(harness) as learner:

        def compare(event):
            if isinstance(event, StatesChanged):
                done = set(filter(learner.state.is_done, learner.state.statuses.states))
                opened.update(finished - done)
                finished.update(done)

        async def settle():
            learner.may_run.set()
            await learner.session.setup_steps.wait()
            await learner.session.task_runner.wait()
            await learner.wait_for_checks()

        learner.session.bus.listen(compare)
        await learner.take()
        for _ in range(MOVES):
            name, move = choose_move(learner, rng)
            moves.append(name)
            move()
            for _ in range(rng.choice((0, 3, 10, 40))):
                await asyncio.sleep(0)
            if rng.random() < 0.3:
                await settle()
            assert not opened, "\n".join(moves)
        await settle()
        assert not opened, "\n".join(moves)
        assert len(finished) > 1, "the moves have completed nothing"
        assert all(harness.runner.progress.record(step).done for step in finished)


async def test_command_that_is_judged_after_the_end_changes_nothing(harness):
    async with learning(harness) as learner:
        await learner.take("one-kill", "one-repair", "one-history")
        learner.may_run.clear()
        learner.terminal.begin("show history")
        await until(learner.session.command_tracker.running_command)
        learner.go_on()
        learner.terminal.say(b"timeline 2\r\n")
        learner.terminal.finish()
        await until(lambda: len(learner.typed) == 4)
        learner.may_run.set()
        await learner.session.setup_steps.wait()
        await learner.wait_for_checks()
        assert learner.list_open() == [] and harness.runner.find_unfinished_lesson() is None


async def test_failure_typed_after_the_end_is_put_back_again(harness):
    async with learning(harness) as learner:
        await learner.take("one-kill", "one-repair", "one-history")
        await learner.close_shop()
        await learner.type_step("one-history")
        assert harness.runner.find_unfinished_lesson() is None, "it only reads"
        await learner.type_step("one-kill")
        assert learner.list_open() == [] and harness.runner.find_unfinished_lesson().id == "one"
        await learner.close_shop()
        assert "etcd" in learner.node.processes and harness.runner.find_unfinished_lesson() is None


async def test_failed_repetition_keeps_the_output(harness):
    async with learning(harness) as learner:
        await learner.take("one-history")
        await learner.type(learner.terminal, "show history", "refused\n", 1)
        assert learner.session.task_runner.runs["one-history"].outcome == "failed"
        assert "timeline 2" in harness.runner.get_output("one-history")


async def test_exercise_is_not_done_before_its_fault(harness):
    async with learning(harness) as learner:
        await learner.take()
        learner.show("one-repair")
        await learner.session.step_watcher.check_open_step(learner.session.state.backend)
        await learner.type(learner.terminal, "ls")
        assert not learner.state.is_done("one-repair")
        # The learner causes the fault in another way, and repairs it.
        for command in ("stop etcd", "start  etcd"):
            learner.apply(command)
            await learner.session.step_watcher.check_open_step(learner.session.state.backend)
        assert learner.state.is_done("one-repair")


async def test_no_key_is_offered_to_undo_a_typed_kill(harness):
    async with learning(harness) as learner:
        await learner.take()
        learner.show("one-history")
        harness.feed(views.nodes(etcd=2), views.etcd(alive=2))
        assert find_repair(learner.state).by == "start"
        # Until its checks have answered, the step is not done.
        learner.show("one-kill")
        learner.node.hangs = True
        learner.send("stop etcd")
        await until(lambda: "one-kill" in learner.session.task_runner.runs)
        assert not learner.state.is_done("one-kill") and find_repair(learner.state).by == "lesson"
