"""The tutorial, typed in a real terminal from the first screen on, with a learner's mistakes."""

import asyncio
from itertools import cycle

import pytest

from pghalab.course.command_lines import split_commands
from pghalab.course.journal import Journal
from pghalab.course.parsing.lint import LAST_BUILDING_LESSON
from pghalab.course.running.runner import Runner
from pghalab.course.steps import ActionStep, QuestionStep
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from tests.support.live.shown_diagnoses import assert_no_mistake_was_shown
from tests.support.live.subjects import ATTEMPTS, COURSE
from tests.support.terminal.lesson_screen import is_done_in_shell
from tests.support.terminal.shell_learner import ENTER, ShellLearner

PAGES = [page for lesson in COURSE.lessons[:LAST_BUILDING_LESSON] for page in lesson.pages]
NEED_VARIABLES = ("etcd-yaml-pgha1", "etcd-yaml-rest", "etcd-start-rest", "etcd-status")
LINE_BY_LINE = "line by line"
AHEAD = "typed ahead"
RESTARTED = "after a restart"


async def test_tutorial_is_typed(make_settings):
    ways = {page.id: way for page, way in zip(PAGES, cycle((LINE_BY_LINE, AHEAD)), strict=False)}
    ways |= dict.fromkeys((*NEED_VARIABLES, "replicas-pgha3"), RESTARTED)
    ways["deploy-versions"] = AHEAD
    await type_tutorial(await make_settings(5), (80, 24), ways, ATTEMPTS)


@pytest.mark.soak
@pytest.mark.parametrize("way", [LINE_BY_LINE, AHEAD, RESTARTED])
async def test_every_command_is_typed(make_settings, way):
    await type_tutorial(await make_settings(5), (120, 40), {page.id: way for page in PAGES}, {})


async def type_tutorial(settings, size, ways, attempts):
    save_settings(settings)
    lab = LocalLab(settings)
    await lab.open()
    learner = ShellLearner(settings.name, size)
    try:
        await asyncio.to_thread(learner.choose_route, "Build it yourself")
        await asyncio.to_thread(learner.until, lambda screen: PAGES[0].title in screen, "the first page")
        for page in PAGES:
            print(page.id, ways[page.id], flush=True)
            await take(learner, lab, page, ways[page.id], attempts.get(page.id, {}))
    finally:
        learner.close()
        await lab.close()
    check_journal(Journal(state_dir(settings.name) / "journal"), attempts)
    assert_no_mistake_was_shown([step for step, attempt in attempts.items() if "mistake" in attempt])


async def take(learner, lab, page, way, attempt):
    """Go on to a page, and do it."""
    runner = Runner.open(lab, state_dir(lab.name), course=COURSE, read_only=True)

    async def fill(command):
        return (await runner.fetch_target(page, runner.names.adapt_command(command.rstrip("\n")))).command

    if not page.kind.target.command:
        await asyncio.to_thread(read_page, learner, page, runner.names.adapt_text(page.title))
        return
    who = (await runner.fetch_target(page)).who
    command = await fill(attempt.get("solution", page.kind.to_shell_command(page.kind.target.command)))
    mistake = attempt.get("mistake", "")
    if isinstance(mistake, list):
        mistake = page.kind.to_shell_command(page.kind.target.command).replace(*mistake)
    attempt = {**attempt, "mistake": await fill(mistake), "undo": await fill(attempt.get("undo", ""))}
    await asyncio.to_thread(type_page, learner, page, way, who, command, attempt, runner.names)


def read_page(learner, page, title):
    """Do a page without a command."""
    if page is not PAGES[0]:
        learner.go_on_to(page)
    learner.until(lambda screen: title in screen, f"the title of “{page.id}”")
    if isinstance(page.kind, QuestionStep):
        learner.until(lambda screen: "skip the question" in screen, "the question")
        learner.press("abcd"[page.kind.right])
        learner.wait_until_done(page)
    elif page.id == "image-build":
        # The test's image exists, and the console notices that by itself.
        learner.wait_until_done(page)
    elif isinstance(page.kind, ActionStep):
        learner.until(lambda screen: "Enter: run" in screen, "the step")
        learner.press(ENTER)
        learner.wait_until_done(page)


def type_page(learner, page, way, who, command, attempt, names):
    learner.go_on_to(page)
    if way == RESTARTED:
        learner.restart()
        learner.press("s")
    if attempt["mistake"]:
        assert learner.wait_for_prompt(who)
        type_lines(learner, attempt["mistake"])
        learner.find_text(names.adapt_text(attempt["names"]))
        learner.read(f"mistake-{page.id}")
        assert not learner.is_done(page), learner.screen
        if attempt.get("interrupt"):
            learner.press("\x03")
        learner.wait_for_prompt()
        type_lines(learner, attempt["undo"])
    if way == LINE_BY_LINE:
        learner.wait_for_prompt(who)
        learner.read(page.id)
        type_lines(learner, command)
    else:
        learner.press(command.replace("\n", ENTER) + ENTER)
    learner.wait_until_done(page)
    assert learner.wait_for_prompt() == who, learner.screen
    learner.until(is_done_in_shell, "the line below the shell")


def type_lines(learner, text):
    """Type each command at a prompt of its own."""
    for command in filter(None, split_commands(text)):
        learner.wait_for_prompt()
        for line in command.split("\n"):
            learner.type_line(line)


def check_journal(journal, attempts):
    """Check that pghalab has run none of the commands, and that they have printed what the lessons show."""
    entries = list(journal.entries())
    commands = {page.id for page in PAGES if page.kind.target.command}
    started = [entry for entry in entries if entry["event"] == "CommandStarted" and entry["step"] in commands]
    assert {entry["step"] for entry in started} == commands
    assert [entry["step"] for entry in started if not entry.get("typed")] == []
    compared = {entry["step"]: entry for entry in entries if entry["event"] == "Compared"}
    assert [entry for step, entry in compared.items() if not entry["fits"] and step not in attempts] == []
