"""A finished page shows its result and its explanation, and gets the rows that it needs."""

import pytest

from pghalab.cluster.models import Reading, WriterStatus
from pghalab.course.progress.step_status import StepStatus
from pghalab.lab.types import CommandResult, Output
from pghalab.screens.lesson.layout import MIN_CLUSTER_ROWS
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.story import StoryView
from tests.support.cluster.stories import find_state, list_updates, play_failure
from tests.support.course.lesson_files import write_lesson
from tests.support.ui.console import Console, at_step, painted, until
from tests.support.ui.shell_pane import area, entered, leave

LESSON = """\
---
id: one
title: Starting etcd
credit: The tests
---
## Stop it

```yaml step
id: one-stop
kind: command
drill: true
node: pgha1
command: stop etcd
checks:
  - process: {on: [pgha5], name: patroni, running: false}
    goal: Patroni has stopped
```

## Start it

{text}

```yaml step
id: one-start
kind: command
node: pgha1
command: start etcd
expect: started
checks:
  - process: {on: [pgha1], name: etcd}
    goal: The first member is up
    within: 60
```

That is why.

## Close the shop

```yaml step
id: one-close
kind: command
node: pgha4
command: writer stop
checks:
  - job: {on: [pgha4], command: writer run --name writer, running: false}
    goal: The shop is closed
  - output: {contains: [started]}
```
"""
DETAILS = ("▶ Run", "✓ done · ", "output as expected", "opens the log", "What a healthy lab prints")
SIZE = (120, 40)


@pytest.fixture
def make_console(folder, tmp_path):
    def make(paragraphs=0, printed="started"):
        def start_etcd(node, command):
            console.start_etcd()
            return [Output("stdout", f"{printed}\n"), CommandResult("exited", 0, 0.2)]

        lessons = tmp_path / "lessons"
        lessons.mkdir()
        write_lesson(lessons / "01-one.md", LESSON.replace("{text}", "A paragraph.\n\n" * paragraphs))
        console = Console(folder, lessons=lessons)
        console.done = ["one-stop"]
        console.lab.nodes["pgha1"].script = start_etcd
        return console

    return make


def list_details(console):
    return [text for text in DETAILS if text in painted(console)]


async def run_to_end(console, pilot):
    await at_step(console, pilot, "one-start")
    await pilot.press("r")
    await until(pilot, lambda: "r: run again" in painted(console) and "That is why." in painted(console))


async def test_details_of_a_finished_step_appear_on_request(make_console):
    console = make_console()
    async with console.app.run_test(size=SIZE) as pilot:
        await run_to_end(console, pilot)
        assert "started" in painted(console) and not list_details(console)
        await pilot.press("C")
        await until(pilot, lambda: list_details(console) == list(DETAILS))
        await pilot.press("C")
        await until(pilot, lambda: not list_details(console))
        await pilot.press("o")
        await until(pilot, lambda: list_details(console) == ["What a healthy lab prints"])


async def test_finished_step_shows_that_its_output_differs(make_console):
    console = make_console(printed="half started")
    async with console.app.run_test(size=SIZE) as pilot:
        await run_to_end(console, pilot)
        await until(pilot, lambda: "≠" in painted(console))


async def test_done_step_has_no_open_goal_while_its_command_is_still_checked(make_console):
    console = make_console()
    async with console.app.run_test(size=SIZE) as pilot:
        screen = await at_step(console, pilot, "one-start")
        terminal = await entered(console, pilot)
        terminal.ran("start etcd", "started\n")
        await until(pilot, lambda: "etcd is not running on pgha1" in painted(console))
        console.app.state.statuses.update({"one-start": StepStatus("done")})
        screen.show_state()
        await until(pilot, lambda: "✓ done" in painted(console))
        assert console.app.session.task_runner.runs["one-start"].awaits_effect
        assert "✓ The first member is up" in painted(console)
        assert "checking" not in painted(console) and "is not running" not in painted(console)


async def test_page_takes_rows_from_the_shell_only_while_that_lacks_the_focus(make_console):
    console = make_console(paragraphs=11)
    async with console.app.run_test(size=SIZE) as pilot:
        screen = await at_step(console, pilot, "one-start")
        terminal = await entered(console, pilot)
        terminal.say(b"the first row" + b"\r\n" * 9 + b"$ the last row")
        usual = area(console).region
        await leave(console, pilot)
        await until(pilot, lambda: area(console).size.height < usual.height and not screen.step_view.max_scroll_y)
        assert "$ the last row" in painted(console)
        await pilot.press("s")
        await until(pilot, lambda: area(console).region == usual and "the first row" in painted(console))


@pytest.mark.parametrize("size", [SIZE, (200, 50)], ids=str)
async def test_shell_does_not_move_while_the_learner_is_typing(make_console, monkeypatch, size):
    """The page and the story never move it. Only the members do, if they outgrow their reserve."""
    monkeypatch.setattr(PaneColumn, "member_rows", MIN_CLUSTER_ROWS)
    console = make_console(paragraphs=30)
    async with console.app.run_test(size=size) as pilot:
        screen = await at_step(console, pilot, "one-start")
        terminal = await entered(console, pilot)
        regions = {area(console).region}
        screen.screen_layout_refresh_signal.subscribe(screen, lambda _: regions.add(area(console).region))
        # The screen's timer can update it after any layout.
        screen.screen_layout_refresh_signal.subscribe(
            screen, lambda _: screen.display_controller.update(), immediate=True
        )
        await pilot.press(*"start")
        console.feed(*list_updates(find_state("crash", "waiting")))
        await until(pilot, lambda: "are waiting" in painted(console))
        console.feed(*list_updates(play_failure("crash")[-1]))
        console.start_etcd()
        terminal.ran("start etcd", "started\n")
        await until(pilot, lambda: "That is why." in painted(console))
        await pilot.press(*"ls")
        assert len(regions) == 1


async def test_story_gives_its_rows_to_the_page_once_it_is_over(make_console):
    console = make_console(paragraphs=30)

    def is_story_shown():
        return any(story.is_on_screen for story in console.app.screen.query(StoryView))

    async with console.app.run_test(size=SIZE) as pilot:
        screen = await at_step(console, pilot, "one-start")
        await entered(console, pilot)
        await leave(console, pilot)
        console.feed(*list_updates(find_state("crash", "waiting")))
        await until(pilot, lambda: "are waiting" in painted(console))
        rows = screen.step_view.size.height
        console.feed(*list_updates(play_failure("crash")[-1]))
        await until(pilot, lambda: screen.step_view.size.height > rows and not is_story_shown())
        await pilot.press("0")
        await until(pilot, is_story_shown)


async def test_shop_is_not_down_once_a_step_has_closed_it(make_console):
    console = make_console()
    async with console.app.run_test(size=SIZE) as pilot:
        await at_step(console, pilot, "one-close")
        console.feed(*list_updates(play_failure("crash")[-1]))
        console.feed(("writes", Reading((WriterStatus("writer", True, 1000.0, 20, silent=70.0),), None, 0.0)))
        await until(pilot, lambda: "down 70 s" in painted(console))
        await pilot.press("r")
        await until(pilot, lambda: "✓ The shop is closed" in painted(console) and "down" not in painted(console))
        assert "not using it" not in painted(console)
