"""The first route, taken in a real terminal with only the six keys that the help shows first."""

import asyncio
import re
from itertools import takewhile

import pytest

from pghalab.course.command_lines import split_commands
from pghalab.course.running.runner import Runner
from pghalab.course.steps import EVERY_NODE, QuestionStep, is_page
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from tests.support.live.subjects import COURSE
from tests.support.terminal.lesson_screen import is_typing, read_keys
from tests.support.terminal.shell_learner import ENTER, LEAVE, ShellLearner

HINT = "\x1bOS"
"""F4."""
PAGES = [page for lesson in COURSE.find_route("build") for page in lesson.pages]


@pytest.mark.soak
async def test_first_route_needs_six_keys(make_settings):
    settings = await make_settings(5)
    save_settings(settings)
    lab = LocalLab(settings)
    await lab.open()
    learner = ShellLearner(settings.name, (160, 40))
    try:
        await asyncio.to_thread(learner.choose_route, "Build it yourself")
        await asyncio.to_thread(learner.until, lambda screen: PAGES[0].title in screen, "the first page")
        for page in PAGES:
            if page is not PAGES[0]:
                await asyncio.to_thread(learner.go_on_to, page)
            await take(learner, lab, page)
            await asyncio.to_thread(learner.until, has_one_shell_for_each_place, "no second tab of a node and user")
            print(page.id, *list_shells(learner.screen), flush=True)
    finally:
        learner.close()
        await lab.close()


async def take(learner, lab, page):
    card = page.kind.card
    if isinstance(page.kind, QuestionStep):
        await asyncio.to_thread(answer, learner, page)
    elif card is not None and card.copyable and page.kind.target.node != EVERY_NODE:
        # The setup steps before the page can determine its node.
        steps = COURSE.lesson_of(page.id).steps
        for setup in takewhile(lambda step: not is_page(step), reversed(steps[: steps.index(page)])):
            await asyncio.to_thread(learner.wait_until_done, setup)
        runner = Runner.open(lab, state_dir(lab.name), course=COURSE, read_only=True)
        solution = page.kind.to_shell_command(page.kind.target.command)
        target = await runner.fetch_target(page, runner.names.adapt_command(solution.rstrip("\n")))
        await asyncio.to_thread(type_command, learner, page, target.who, target.command)
    elif card is not None:
        await asyncio.to_thread(run, learner, page)


def answer(learner, page):
    learner.until(lambda screen: "skip the question" in screen, "the question")
    learner.press("abcd"[page.kind.right])
    learner.wait_until_done(page)


def type_command(learner, page, who, command):
    learner.wait_for_prompt(who)
    if page.kind.exercise:
        learner.press(HINT)
        learner.until(lambda screen: "Hint 1 of" in screen and is_typing(screen), "a hint above the shell")
    for part in filter(None, split_commands(command)):
        learner.wait_for_prompt()
        for line in part.split("\n"):
            learner.type_line(line)
    learner.wait_until_done(page)
    learner.wait_for_prompt()


def run(learner, page):
    if is_typing(learner.screen):
        learner.press(LEAVE)
    learner.until(lambda screen: "Enter: run" in read_keys(screen) or learner.is_done(page), "the key that runs it")
    if not learner.is_done(page):
        learner.press(ENTER)
    learner.wait_until_done(page)


def list_shells(screen):
    """Return the user and node of each tab."""
    return [place for tabs in re.findall(r"(?m)^[━─] .*@.* \+ ", screen) for place in re.findall(r"\w+@\w+", tabs)]


def has_one_shell_for_each_place(screen):
    places = list_shells(screen)
    return len(places) == len(set(places))
