"""Every command and exercise of the two main routes at 80x24, with the shell open."""

import asyncio
import re

import pytest

from pghalab.course.by_heart import list_practised_forms
from pghalab.course.events import CheckResult
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.progress.step_status import StepStatus
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.session.steps.step_watcher import StepWatcher
from pghalab.widgets.lesson.compact_step import CompactStepView
from tests.support.cluster import views
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.projector import BashTerminal
from tests.support.terminal.lesson_screen import squeeze
from tests.support.ui.console import Console, at_step, offered, opened, painted, until
from tests.support.ui.shell_pane import area, post

SCROLLING = {"build": [], "evening": ["backup-restore"]}
"""The steps whose task does not fit beside the reason for a failure."""
REASON = 'no pg_hba.conf entry for host "192.168.50.10", user "postgres", database "postgres"'


@pytest.mark.parametrize("route", SCROLLING)
async def test_task_goals_and_reason_are_visible(folder, monkeypatch, route):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    # The lab in memory cannot answer the checks of these lessons, so the test supplies their results.
    monkeypatch.setattr(StepWatcher, "run", lambda *_: asyncio.Event().wait())
    monkeypatch.setattr(StepWatcher, "check_now", lambda *_: asyncio.sleep(0))
    console = Console(folder, lessons=LESSONS_FOLDER)
    for node in console.lab.nodes.values():
        node.opens = BashTerminal
    steps = [step for lesson in shipped_course().find_route(route) for step in lesson.steps]
    scrolling = []
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        console.feed(views.nodes(), views.etcd(), views.patroni(), views.writes(check=0))
        await at_step(console, pilot, steps[0].id)
        for step in steps:
            if step.kind.card is not None and step.kind.card.copyable:
                await fail(console, pilot, step)
                if await check_screen(console, pilot, step) > 1:
                    scrolling.append(step.id)
            finish(console, step)
    assert scrolling == SCROLLING[route]


async def fail(console, pilot, step):
    """Open a step and its shell, and type a command after which its first goal fails."""
    screen = console.app.screen
    state = console.app.state
    screen.go_to(step.id)
    await until(pilot, lambda: state.shown == step.id and screen.step_view.ready)
    screen.step_controller.enter_shell()
    await until(pilot, lambda: "Ctrl+O: whole page" in offered(console) or "Ctrl+O: more" in offered(console))
    post(console, "x\r")
    number = next(number for number, spec in enumerate(step.checks, 1) if spec.goal)
    state.statuses.update({step.id: StepStatus(results=(CheckResult("login", False, REASON, "", number=number),))})
    await until(pilot, lambda: screen.step_view.has_typed and squeeze(REASON) in squeeze(painted(console)))


async def check_screen(console, pilot, step):
    """Check the task and the goals, and return the number of screens that the task takes."""
    state = console.app.state
    compact_view = console.app.screen.query_one(CompactStepView)
    screens = [painted(console)]
    while compact_view.has_rows_below:
        await pilot.press("ctrl+o")
        await until(pilot, lambda: painted(console) != screens[-1])
        screens.append(painted(console))
    assert area(console).view.size.height >= 8, screens[0]
    for text in screens:
        for expected in (REASON, *(state.text(spec.goal) for spec in step.checks)):
            assert keep_letters(expected) in keep_letters(text), text
    for value in list_values(console, step):
        assert any(keep_letters(value) in keep_letters(text) for text in screens), f"{value}\n{screens[0]}"
    return len(screens)


def list_values(console, step):
    """Return the lines of an exercise or a command. For a command from memory, return its words in the text."""
    prose = console.app.state.text(step.prose)
    if step.kind.exercise:
        return prose.splitlines()
    command = console.app.screen.find_command()
    text = command.text
    for hidden, purpose in command.asked.items():
        named = set(re.findall(r"[\w-]+", hidden)) & set(re.findall(r"[\w-]+", prose))
        text = text.replace(hidden, "\n".join([purpose, *named]))
    return text.splitlines()


def keep_letters(text):
    """Return a text without blanks, and without the signs of Markdown and of the screen."""
    return re.sub(r"\W", "", text.lower())


def finish(console, step):
    """Save a step as a learner leaves it who has typed its command."""
    progress = console.runner.progress
    progress.set_output(step, step.expect)
    if not step.kind.is_setup:
        by_heart = shipped_course().definition.by_heart
        progress.record(step.id).by_heart = sorted(list_practised_forms(by_heart, step.kind.target.command))
    progress.mark_done(step.id)
    console.app.state.statuses.update({step.id: StepStatus("done")})
