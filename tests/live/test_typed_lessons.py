"""The lessons after the tutorial, typed in the console: first with a mistake, and each exercise in a second way."""

import asyncio

import pytest

from pghalab.course.events import explain
from pghalab.course.parsing.lint import LAST_BUILDING_LESSON
from pghalab.course.running.runner import Runner
from pghalab.course.steps.base import EVERY_NODE
from pghalab.lab.host.paths import state_dir
from tests.support.live.shown_diagnoses import assert_no_mistake_was_shown
from tests.support.live.subjects import ATTEMPTS, COURSE
from tests.support.paths import ROOT
from tests.support.terminal.typist import Typist

LESSONS = COURSE.lessons[LAST_BUILDING_LESSON:]
NAMED_WITHIN = 60


@pytest.mark.soak
@pytest.mark.parametrize("lesson", sorted(LESSONS, key=lambda lesson: -lesson.minutes), ids=lambda lesson: lesson.id)
async def test_lesson_is_typed(cluster, lesson):
    await type_lesson(cluster, lesson, ATTEMPTS)


@pytest.mark.soak
async def test_correct_evening_shows_no_mistake(cluster):
    for lesson in COURSE.find_route("evening"):
        # The last hint of an exercise would ask for a diagnosis.
        solutions = {step.id: {"solution": step.kind.target.command} for step in lesson.steps if step.kind.exercise}
        await type_lesson(cluster, lesson, solutions)
    assert_no_mistake_was_shown()


async def type_lesson(lab, lesson, attempts):
    lab.pghalab("goto", lesson.id)
    async with lab.open_runner() as opened:
        typist = Typist(lab.name, opened.names, 120, 40, {"PYTHONPATH": str(ROOT)})
        try:
            await asyncio.to_thread(typist.open)
            for step in lesson.steps:
                print(step.id, flush=True)
                await take(typist, opened.lab, lab.name, step, attempts.get(step.id, {}))
        finally:
            typist.close()
    assert not typist.differs, "\n".join(f"{step}:\n{shown}" for step, shown in typist.differs.items())


async def take(typist, lab, name, step, attempt):
    if attempt:
        await asyncio.to_thread(typist.begin, step)
    # The console saves the values that the steps keep.
    runner = Runner.open(lab, state_dir(name), course=COURSE, read_only=True)

    async def fill(command):
        return (await runner.fetch_target(step, runner.names.adapt_command(command.rstrip("\n")))).command

    if attempt:
        target = await runner.fetch_target(step)
        # A step on every node opens the shell of the first one.
        node = lab.settings.node_names[0] if target.node == EVERY_NODE else target.node
        await asyncio.to_thread(typist.open_shell, f"{target.user}@{node}")
    if mistake := attempt.get("mistake"):
        if isinstance(mistake, list):
            mistake = step.kind.target.command.replace(*mistake)
        printed = await asyncio.to_thread(typist.attempt, await fill(mistake))
        async with asyncio.timeout(NAMED_WITHIN):
            while not contains(findings := f"{printed}\n{await list_findings(runner, step)}", attempt["names"]):
                print(findings)
                await asyncio.sleep(2)
        assert not typist.is_done(step), typist.screen
    if undo := attempt.get("undo"):
        await asyncio.to_thread(typist.attempt, await fill(undo))
    if solution := attempt.get("solution"):
        answers = [(question, await fill(answer)) for question, answer in attempt.get("answers", {}).items()]
        await asyncio.to_thread(typist.attempt, await fill(solution), answers)
        await asyncio.to_thread(typist.finish, step)
    else:
        target = step.kind.target
        await asyncio.to_thread(typist.do, step, f"{target.user}@{runner.names.adapt_text(target.node)}")
        if isinstance(attempt.get("mistake"), list):
            # A part of the command may have worked already, and prints something else now.
            typist.differs.pop(step.id, None)


def contains(screen, text):
    """Return whether a screen has a text, also if a terminal has wrapped it."""
    return "".join(text.split()) in "".join(screen.split())


async def list_findings(runner, step):
    results = (await runner.check([step.id]))[step.id]
    return "\n".join(explain(result) for result in results if not result.ok)
