"""An exercise on the lesson screen: its command is the solution, and appears only on request."""

from __future__ import annotations

import re
import shutil
from dataclasses import replace

import pytest
from textual.widgets import Button

from pghalab.classroom.screens.participant import PARTICIPANT
from pghalab.lab.types import CommandResult
from pghalab.screens.dialogs import Confirm
from pghalab.screens.home import HomeScreen
from pghalab.session.repair import find_repair, find_step_to_continue
from pghalab.widgets.lesson.why import WhyView
from tests.support.cluster import views
from tests.support.fake_lab.backend import Ran
from tests.support.ui.console import COURSE, Console, at_step, notified, offered, opened, painted, shown, until
from tests.ui.test_shell_pane import entered, leave

LESSON = """\
---
id: third
title: An exercise
minutes: 2
credit: Somebody
---
## Break it

```yaml step
id: third-break
kind: command
drill: true
node: pgha1
command: pkill -x etcd
silent: true
checks:
  - process: {on: [pgha1], name: etcd, running: false}
notes: "Asked: What broke? A process."
```

## A member is missing

```yaml step
id: third-repair
kind: repair
node: pgha1
command: nohup etcd --config-file /pgha/config/etcd.yaml &
silent: true
checks:
  - process: {on: [pgha1], name: etcd}
    otherwise: The member is still missing.
diagnoses: [etcd-ended]
hints: [one nudge, another place, the solution]
notes: |
  Say: only for the presenter.

  Asked: Does it return by itself? Not without systemd.
```

The process had ended.

## Look back

```yaml step
id: third-read
kind: read
notes: "Asked: Is that all? For now."
```
"""
TASK = "Solve this yourself."
SOLUTION = "etcd --config-file"


@pytest.fixture
def console(folder, tmp_path):
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    (lessons / "03-third.md").write_text(LESSON)
    return Console(folder, lessons=lessons)


async def test_solution_appears_with_the_last_hint(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "third-repair")
        await until(pilot, lambda: "0 of 1 pass" in shown(console))
        assert TASK in shown(console) and SOLUTION not in shown(console)
        assert "etcd is running" not in shown(console), "the check would name the fault"
        assert "The member is still missing." in shown(console)
        assert [str(one.id) for one in screen.step_view.query(Button) if one.display] == ["run", "stop"]
        assert "r: solution" in offered(console)
        await pilot.press("t", "y", "h", "h")
        assert "Hint 2 of 3" in shown(console) and SOLUTION not in shown(console)
        assert screen.hint_controller._diagnosis is None, "it would name the fault"
        await pilot.press("h")
        assert SOLUTION in shown(console) and TASK not in shown(console)
        assert "etcd is running" in shown(console)
        await until(pilot, lambda: screen.step_view.diagnosed)


async def test_solution_runs_after_a_question(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-repair")
        await until(pilot, lambda: "0 of 1 pass" in shown(console))
        for answer, runs in (("n", []), ("y", [Ran("third-repair")])):
            await pilot.press("r")
            await until(pilot, lambda: isinstance(console.app.screen, Confirm))
            assert "Show and run the solution?" in shown(console)
            await pilot.press(answer)
            await until(pilot, lambda: not isinstance(console.app.screen, Confirm))
            assert console.runner.ran == runs
        await until(pilot, lambda: "✓ done · 0." in shown(console))
        assert SOLUTION in shown(console) and "✓ done with the solution" in shown(console)
        assert "Ours" not in shown(console), "nothing was typed"


async def test_solution_waits_for_its_fault(console):
    console.start_etcd("pgha1")
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-repair")
        await pilot.press("r")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm) or notified(console))
        assert "Do the step “Break it” first." in notified(console)
        assert console.runner.ran == [] and not console.app.session.state.is_done("third-repair")


async def test_checks_do_not_name_the_fault_before_its_repair(console):
    console.start_etcd("pgha1")
    console.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 0, 0.1)]
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-break")
        await pilot.press("r")
        await until(pilot, lambda: "✗ failed" in shown(console) and "0 of 1 pass" in shown(console))
        text = shown(console).partition("✗ failed")[2].partition("[2] Nodes")[0]
        assert "etcd" not in text
        page = console.app.page_feed
        page.update()
        assert page._built["third-break"].checks == ()


@pytest.mark.parametrize("runs_solution", [False, True])
async def test_own_commands_stand_beside_the_solution(console, runs_solution):
    console.done = ["third-break"]
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-repair")
        await pilot.press("h")
        terminal = await entered(console, pilot)
        terminal.ran("echo [bold]mine\u202e", "", 0)
        await until(pilot, lambda: console.runner.progress.record("third-repair").commands)
        await leave(console, pilot)
        assert "Yours" not in shown(console)
        if runs_solution:
            await pilot.press("r", "y")
        else:
            console.start_etcd("pgha1")
            console.app.session.step_watcher.check_soon()
        title = "✓ done with the solution" if runs_solution else r"✓ done with 1 hint in \d"
        await until(pilot, lambda: re.search(title, shown(console)))
        ours = f"Ours\npostgres@pgha1 $ nohup {SOLUTION}"
        yours = "Yours\npostgres@pgha1 $ echo [bold]mine\n"
        text = shown(console)
        assert (text.index(yours) < text.index(ours)) is runs_solution, "the status follows the command that ran last"


async def test_stopped_lab_offers_to_continue_the_unfinished_lesson(console, tmp_path):
    end = "```yaml step\nid: third-end\nkind: lab\nnode: pgha1\ncommand: heal\nsilent: true\nno_check: A test.\n```\n"
    text = LESSON.replace("credit:", "end: third-end\ncredit:").replace("drill:", "needed_until: third-repair\ndrill:")
    (tmp_path / "lessons/03-third.md").write_text(f"{text}\n## End\n\n{end}")
    console.done = ["third-break"]
    words = "The lab is stopped. Press B to continue your lesson."
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        state = console.app.session.state
        console.feed(views.nodes(containers=0, etcd=0, patroni=0))
        await until(pilot, lambda: words in shown(console))
        assert find_step_to_continue(state).id == "third-repair", "no step of the lesson was open"
        await at_step(console, pilot, "third-repair")
        await until(pilot, lambda: words in shown(console))
        # The nodes run again, but none of their services does.
        _, reading = views.nodes(etcd=0, patroni=0)
        rows = tuple(replace(row, member=True) for row in reading.value)
        console.feed(("nodes", replace(reading, value=rows)))
        await until(pilot, lambda: state.cluster.nodes.value == rows)
        assert find_repair(state).by == "continue"


async def test_stopped_lab_names_its_key_during_an_exercise(console):
    console.done = ["third-break"]
    words = "The lab is stopped. Press B to start what has stopped."
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "third-repair")
        assert console.app.session.state.in_exercise
        console.feed(views.nodes(containers=0, etcd=0, patroni=0))
        await until(pilot, lambda: words in shown(console))
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen) and words in shown(console))
        console.feed(views.nodes(containers=4))
        await until(pilot, lambda: "Press B" not in shown(console))


async def test_small_terminal_shows_the_task_above_the_shell(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "third-break")
        task = screen.query_one("#task")
        assert not task.display
        await pilot.press("s")
        await until(pilot, lambda: task.display and "▌pkill -x etcd" in painted(console))
        screen.go_to("third-repair")
        await until(pilot, lambda: "A member is missing" in painted(console) and "pkill" not in painted(console))
        assert task.display and SOLUTION not in shown(console)


async def test_why_is_offered_when_the_exercise_is_solved(console):
    console.done = ["third-break"]
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "third-break")
        await pilot.press("W")
        await until(pilot, lambda: "appears when the exercise is solved" in notified(console))
        assert "What broke?" not in shown(console)
        await pilot.press("n")
        await until(pilot, lambda: TASK in shown(console))
        assert "▶ Why?" not in shown(console)
        console.start_etcd("pgha1")
        console.app.session.step_watcher.check_soon()
        await until(pilot, lambda: "▶ Why? (W) Does it return by itself?" in shown(console))
        assert "Not without systemd." not in shown(console)
        await pilot.click(WhyView, offset=(3, 0))
        await until(pilot, lambda: "Not without systemd." in shown(console))
        assert "only for the presenter" not in shown(console)
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "third-read" and "Is that all?" in shown(console))
        await pilot.press("W")
        await until(pilot, lambda: "For now." in shown(console))
    assert PARTICIPANT.allows("lesson.why")
