"""What `B` does, and how a finished step or lesson begins again."""

from __future__ import annotations

import shutil

import pytest

from pghalab.lab.types import CommandResult
from pghalab.screens.dialogs import Confirm
from tests.support.cluster import views
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.backend import Ran
from tests.support.ui.console import COURSE, Console, alerts, at_step, notified, offered, opened, shown, until

LESSON = """\
---
id: {id}
title: A test of {id}
minutes: 2
credit: Somebody
end: {id}-end
---
## Stop etcd

```yaml step
id: {id}-stop
kind: command
node: pgha1
command: pkill -x etcd
silent: true
checks:
  - process: {{on: [pgha1], name: etcd, running: false}}
```

## Put everything back

```yaml step
id: {id}-end
kind: command
node: pgha1
command: etcd --config-file /pgha/config/etcd.yaml
silent: true
checks:
  - process: {{on: [pgha1], name: etcd}}
```
"""


@pytest.fixture
def console(folder, tmp_path):
    """A console with two lessons that put back what they have changed."""
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    for number, name in enumerate(("third", "fourth"), 3):
        write_lesson(lessons / f"{number:02}-{name}.md", LESSON.format(id=name))
    console = Console(folder, lessons=lessons)
    console.start_etcd()

    def run(node, command):
        if "pkill" in command:
            console.end_etcd("pgha1")
        else:
            console.start_etcd("pgha1")
        return [CommandResult("exited", 0, 0.1)]

    console.lab.nodes["pgha1"].script = run
    return console


async def asks(console, pilot):
    await until(pilot, lambda: isinstance(console.app.screen, Confirm))
    return shown(console)


async def test_key_starts_what_has_stopped(folder):
    console = Console(folder)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await pilot.press("B")
        await until(pilot, lambda: "Nothing needs a repair: no node or service has stopped." in notified(console))
        console.lab.put("exited")
        console.feed(views.nodes(containers=0, etcd=0, patroni=0), views.etcd(alive=0))
        await until(pilot, lambda: "Press B to start what has stopped." in shown(console))
        await pilot.press("B")
        await until(pilot, lambda: console.lab.acted == ["start"])


async def test_lesson_is_prepared_after_a_question(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "third-stop")
        await pilot.press("r")
        await until(pilot, lambda: "✓ done" in shown(console))
        screen.go_to("first-read")
        await until(pilot, lambda: "What is read" in shown(console))
        screen.go_to("fourth-stop")
        words = "! The lesson “A test of third” is unfinished. Press B to prepare this lesson."
        await until(pilot, lambda: words in alerts(console))
        assert "Your place is “A test of third”, step 1. Press M to return there." in shown(console)
        assert console.app.session.state.steps["fourth-stop"] == "todo", "it was the other lesson that stopped etcd"
        # The step would be refused, so its key asks the same question.
        for key, answer in (("r", "n"), ("B", "y")):
            await pilot.press(key)
            assert "“Put everything back”" in await asks(console, pilot)
            await pilot.press(answer)
            await until(pilot, lambda: console.app.screen is screen)
        await until(pilot, lambda: "Prepare the lesson: done" in notified(console) and "Press B" not in alerts(console))
        assert console.runner.ran == [Ran("third-stop"), Ran("third-end", free_subnet=True)]


async def test_finished_step_runs_again_after_a_question(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "✓ done" in shown(console) and "r: run again" in offered(console))
        console.end_etcd("pgha2")
        await pilot.press("r")
        question = await asks(console, pilot)
        assert "Done at " in question and "but now: etcd is not running on pgha2" in question
        await pilot.press("y")
        await until(pilot, lambda: console.runner.ran == [Ran("second-start", again=True)])


async def test_step_that_was_left_out_makes_the_last_one_due_again(console):
    console.done = ["third-end"]
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-stop")
        await pilot.press("r")
        state = console.app.session.state
        await until(pilot, lambda: state.is_done("third-stop"))
        assert state.is_done("third-end") and state.is_due("third-end")


async def test_ended_lesson_begins_again(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "third-stop")
        for step in ("third-stop", "third-end"):
            await until(pilot, lambda step=step: screen.step.id == step and "○ to do" in shown(console))
            await pilot.press("r")
            await until(pilot, lambda step=step: console.app.session.state.is_done(step))
            await pilot.press("n")
        await pilot.press("p")
        await until(pilot, lambda: screen.step.id == "third-end" and not console.app.session.task_runner.busy)
        await pilot.press("r")
        assert "This lesson has ended, and its changes are reverted." in await asks(console, pilot)
        await pilot.press("y")
        await until(pilot, lambda: screen.step.id == "third-stop" and "○ to do" in shown(console))
        assert console.runner.ran == [Ran("third-stop"), Ran("third-end")]


async def test_banner_is_whole_in_a_small_terminal(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "first-read")
        console.feed(views.nodes(etcd=2), views.etcd(alive=2))
        await until(pilot, lambda: "2 of 5 members alive, 3 needed. Press B" in alerts(console))
        await pilot.resize_terminal(80, 24)
        await until(pilot, lambda: console.app.screen.query_one("#alerts").size.height == 2)
        assert "2 of 5 members alive, 3 needed. Press B" in alerts(console)


async def test_problem_of_an_unfinished_lesson_is_not_offered_for_repair(console, monkeypatch):
    """Lesson 23 drops a table on purpose, in a step that is not a disruption."""
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-stop")
        state = console.app.session.state
        monkeypatch.setattr(state, "critical_problems", lambda: ["the shop cannot write"])
        await until(pilot, lambda: "Press D for details, or B to repair it." in alerts(console))
        await pilot.press("r")
        await until(pilot, lambda: state.is_done("third-stop") and "Press D for details." in alerts(console))
