"""Only the user's own work counts as their progress, and only their work moves their place."""

from pghalab.course.progress.course_progress import exclude_prepared_steps, lesson_state
from pghalab.course.running.preparation import find_building_steps
from pghalab.course.running.reporting import SilentReporter, run_steps
from pghalab.course.steps import ActionStep
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.setup_step_lesson import LESSON, play_on
from tests.support.session.learner import learning
from tests.support.session.setup_steps import opened
from tests.support.waiting import until


def list_own(state):
    return [step for step, word in state.steps.items() if word == "done"]


async def prepare(session, place):
    assert session.operations.prepare(place)
    await session.task_runner.wait()
    assert not session.task_runner.lab_outcome()[1], session.task_runner.lab_output.lines


async def test_prepared_steps_are_done_but_do_not_count(harness):
    async with learning(harness) as learner:
        # This one is found done, and does not run.
        learner.node.processes["pgbouncer"] = "postgres"
        await prepare(learner.session, "one-history")
        assert learner.list_open() == ["one-history", "one-close"] and list_own(learner.state) == []
        assert learner.state.describe_completion("one-kill") == "done by pghalab, to prepare the lab"
        learner.show("one-repair")
        await learner.session.step_watcher.check_now("one-repair")
        assert list_own(learner.state) == []
        reopened = runner_on(harness.lab, harness.sources, harness.folder, learner.course)
        assert reopened.statuses.prepared == {"one-open", "one-kill", "one-repair"}
        await learner.type_step("one-kill")
        assert list_own(learner.state) == ["one-open", "one-kill"], "with the setup steps of its lesson"


async def test_lesson_counts_if_the_next_preparation_has_ended_it(harness):
    async with learning(harness) as learner:
        await learner.take("one-kill", "one-repair", "one-history")
        await prepare(learner.session, "two")
        assert learner.state.statuses.prepared == {"one-close"} and "one-close" in list_own(learner.state)


async def test_steps_of_run_count_also_after_a_preparation(harness):
    async with learning(harness) as learner:
        await prepare(learner.session, "one-repair")
        lesson = learner.course.lessons[0]
        await run_steps(harness.runner, lesson.steps, SilentReporter(), [])
        assert not learner.state.statuses.prepared and lesson_state(lesson, learner.state.steps)[0] == "done"


async def test_own_step_counts_after_a_preparation_has_repeated_it(harness):
    play_on(harness.lab)
    async with opened(harness, LESSON) as (session, _, _):
        for step in ("choose", "start"):
            session.task_runner.run_step(step)
            await session.task_runner.wait()
        harness.lab.nodes["pgha2"].processes.clear()
        assert session.operations.prepare("solve")
        await until(lambda: session.task_runner.question)
        session.task_runner.confirm(True)
        await session.task_runner.wait()
        assert [run.step for run in harness.runner.ran].count("start") == 2
        assert list_own(session.state) == ["choose", "start"]


async def test_snapshot_knows_the_prepared_steps(harness):
    async with learning(harness) as learner:
        session = learner.session
        await prepare(session, "one-repair")
        await learner.type_step("one-repair")
        assert session.operations.save_snapshot("later")
        await session.task_runner.wait()
        assert session.operations.reset_progress()
        await session.task_runner.wait()
        assert session.operations.restore("later")
        await session.task_runner.wait()
        assert learner.state.is_done("one-kill") and list_own(learner.state) == ["one-open", "one-repair"]


def test_lesson_that_creates_the_nodes_can_be_finished_after_a_preparation():
    course = shipped_course()
    built = find_building_steps(course, course.first_failure)
    lesson = course.lesson_of(built[1].id)
    assert isinstance(built[1].kind, ActionStep)
    states = dict.fromkeys((step.id for step in (*built, *lesson.steps)), "done")
    own = exclude_prepared_steps(course, states, {step.id for step in built} - {"deploy-versions"})
    assert [step for step, word in own.items() if word == "done"] == ["deploy-up", "deploy-versions"]


async def test_place_moves_to_another_lesson_only_with_work(harness):
    async with learning(harness) as learner:
        state = learner.state
        actions = learner.session.progress_actions
        learner.show("two-history")
        assert state.place == "" and state.find_return_position("two-history") is None
        await learner.take("one-kill", "one-repair")
        learner.show("one-history")
        learner.show("two-look-back")
        actions.mark_read("two-look-back")
        actions.move_on("two-look-back", "two-history")
        learner.show("two-history")
        await learner.type(learner.terminal, "ls")
        assert (
            state.place == state.next_step()[1].id == state.find_return_position("two-history")[1].id == "one-history"
        )
        state.shown = ""
        assert state.current_step == "two-history", "a menu acts on the step that it covers"
        await learner.type_step("two-history")
        assert state.place == "two-history" and state.find_return_position("two-begin") is None


async def test_preparation_keeps_the_place_in_its_lesson(harness):
    async with learning(harness) as learner:
        learner.show("one-kill")
        await prepare(learner.session, "one")
        assert learner.state.place == "one-kill"
