"""The lesson screen: its keys, and the parts of a step during and after its run."""

from __future__ import annotations

import asyncio
import shutil
from dataclasses import replace

import pytest
from textual.widgets import Button, Collapsible, OptionList

from pghalab.course.diagnostics import Diagnosis
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.steps.types import EDIT
from pghalab.lab.host.paths import layout_file
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.screens.course_end import CourseEndScreen
from pghalab.screens.dialogs import Confirm, ConfirmChange, EditCommandDialog
from pghalab.screens.home import HomeScreen
from pghalab.screens.lab_menu import LabMenuScreen
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.session.layout import Layout
from pghalab.widgets.lesson.checks import ChecksView
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.question import QuorumTable
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.lesson.step_card import LIVE_LINES, StepCard
from tests.support.cluster import views
from tests.support.course.sample_steps import CONFIGURED
from tests.support.fake_lab.backend import Ran
from tests.support.fake_lab.control import SYSTEM, at
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.files import edit_patroni_yaml, put_recorded_logs
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.substitution import substitute
from tests.support.ui.console import COURSE, Console, at_step, notified, offered, opened, painted, shown, until
from tests.support.ui.lesson_layout import areas

THIRD = """\
---
id: third
title: Special steps on pgha1
minutes: 2
credit: Somebody
needs: [first, second]
---
## Create the nodes of pgha1

```yaml step
id: third-up
kind: action
action: up
checks:
  - containers: {}
notes: Let the class guess how long `up` takes.
```

## Ask pgha2

```yaml step
id: third-refused
kind: command
node: pgha1
command: psql -h pgha2
fails: true
checks:
  - output: {contains: [refused]}
```

## Ask the leader, not pgha9

```yaml step
id: third-ask
kind: command
node: "{{leader}}"
command: psql -h {{leader}}
no_check: it only shows a table
```

## Start Patroni on pgha1

```yaml step
id: third-start
kind: command
node: pgha1
command: nohup patroni /pgha/config/patroni.yaml &
starts: {patroni: pgha1}
checks:
  - process: {on: [pgha1], name: patroni}
    within: 0.5
```

## Start etcd on pgha1

```yaml step
id: third-guarded
kind: command
node: pgha1
command: nohup etcd &
guard:
  - process: {on: [pgha1], name: etcd, running: false}
    otherwise: End it first.
guard_reason: etcd runs already.
checks:
  - process: {on: [pgha1], name: etcd}
diagnoses: [node-stopped]
```
"""


@pytest.fixture
def lessons(tmp_path):
    """The course of the tests, and a third lesson."""
    folder = tmp_path / "lessons"
    shutil.copytree(COURSE, folder)
    (folder / "03-third.md").write_text(THIRD)
    return folder


def state_of(console, step):
    return console.app.session.state.steps.get(step)


async def test_enter_walks_through_a_lesson(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "first-read")
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "first-table" and isinstance(screen.focused, QuorumTable))
        assert state_of(console, "first-read") == "done"
        assert "✓ quorum: 5 of 5 agree, can still lose 2" in shown(console)
        await pilot.press("minus", "f", "f")
        assert "no quorum: 3 needed, 2 left" in shown(console)
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "first-question" and isinstance(screen.focused, OptionList))
        await pilot.press("enter", "enter")
        await until(pilot, lambda: "Choose with" in notified(console))
        await pilot.press("a")
        await until(pilot, lambda: "✗ Not quite. Three members survive one failure." in shown(console))
        assert state_of(console, "first-question") == "todo"
        await pilot.press("down", "enter")
        await until(pilot, lambda: "✓ Right. Five members have a majority of three." in shown(console))
        await pilot.press("enter")
        await until(pilot, lambda: "○ not yet  etcd is running" in shown(console))
        assert "postgres@pgha1 $ nohup etcd" in shown(console)
        await pilot.press("enter")
        await until(pilot, lambda: "r: run again" in offered(console))
        assert "✓ ok  etcd is running  pgha1-3" in shown(console)
        await pilot.press("C")
        assert f"l opens the log: {next(folder.rglob('*.log')).name}" in shown(console)
        await pilot.press("C")
        assert screen.query_one(OutputView).text == "started"
        assert screen.query_one(".after").display and not screen.query_one(".correction").display
        await pilot.press("O")
        assert screen.query_one(".correction").display and Layout.load(layout_file()).source_text
        await until(pilot, lambda: "Enter: continue" in offered(console))
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "second-edit")
        assert console.runner.ran == [Ran("second-start")]
        await pilot.press("left_square_bracket")
        assert screen.step.id == "first-read"
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))


async def test_keys_of_a_step(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "h: hint" in offered(console))
        await pilot.press("h")
        assert "Hint 1 of 3" in shown(console) and "Hint 2 of 3" not in shown(console)
        await pilot.press("o")
        assert not screen.query_one(Collapsible).collapsed
        await pilot.press("S", "n", "n")
        await until(pilot, lambda: "No check: it only shows a file" in shown(console))
        await pilot.press("e")
        await until(pilot, lambda: isinstance(console.app.screen, EditCommandDialog))
        await pilot.press("space", "minus", "n", "f5")
        await until(pilot, lambda: console.runner.ran == [Ran("second-optional", "cat /etc/hosts -n")])
        await pilot.press("S")
        await until(pilot, lambda: isinstance(console.app.screen, CourseEndScreen) and "Next steps" in shown(console))
        await pilot.press("p")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))


async def test_enter_runs_only_a_visible_command(folder, lessons):
    second = lessons / "02-second.md"
    prose = "A paragraph that takes its row of the screen.\n\n"
    second.write_text(
        substitute(second.read_text(), {"etcd runs as a background": prose * 20 + "etcd runs as a background"})
    )
    console = Console(folder, lessons=lessons)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        view = screen.step_view
        console.feed(views.nodes())
        for keys in (["2", "enter"], ["2", "z", "r"]):
            await pilot.press(*keys)
            await until(pilot, lambda: areas(screen) == ["StepView"] and screen.maximized is None)
        await until(pilot, lambda: "Enter: show the command" in offered(console))
        await pilot.press("enter")
        await until(pilot, lambda: view.is_command_visible and "Enter: run" in offered(console))
        assert console.runner.ran == []
        await pilot.press("enter")
        await until(pilot, lambda: len(console.runner.ran) == 1)


async def test_lesson_opens_while_a_lab_command_runs(folder):
    console = Console(folder)

    async def endless(backend, report):
        report("creating the nodes\n")
        await asyncio.Event().wait()

    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        assert console.app.session.task_runner.run_lab_command("Up", endless)
        await until(pilot, lambda: console.app.session.task_runner.busy)
        screen = await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "◐ Up" in shown(console) and screen.query_one("#run", Button).disabled)
        console.app.session.task_runner.stop()


async def test_running_command_is_shown_everywhere_and_stopped_once(folder):
    console = Console(folder)
    cleaned = asyncio.Event()
    cleaning = []

    async def endless(node, command):
        try:
            while True:
                yield Output("stdout", "line of a log\n" * 500)
                await asyncio.sleep(0.05)
        finally:
            cleaning.append("begun")
            await cleaned.wait()
            cleaning.append("ended")

    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.lab.nodes["pgha1"].script = endless
        await pilot.press("r")
        await until(pilot, lambda: len(screen.query_one(OutputView).text.splitlines()) == LIVE_LINES + 1)
        await pilot.press("n")
        await until(pilot, lambda: screen.step.id == "second-edit" and screen.query_one("#run", Button).disabled)
        running = "◐ Starting etcd › Start etcd on pgha1 · "
        await until(pilot, lambda: running in shown(console) and "x stops it" in shown(console))
        await pilot.press("L")
        await until(pilot, lambda: isinstance(console.app.screen, LabMenuScreen) and running in shown(console))
        await pilot.press("enter")
        await until(pilot, lambda: "is still running. Stop it first." in notified(console))
        await pilot.press("q", "p")
        await until(pilot, lambda: console.app.screen is screen and screen.step.id == "second-start")
        await pilot.press("ctrl+q")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm) and "still running" in shown(console))
        await pilot.press("n")
        await until(pilot, lambda: console.app.screen is screen)
        await pilot.press("x")
        await until(pilot, lambda: cleaning == ["begun"] and "stopping…" in shown(console))
        await pilot.press("x")
        await until(pilot, lambda: "Already stopping" in notified(console))
        await pilot.press("ctrl+q")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("y")
        await until(pilot, lambda: "Leaving: " in notified(console))
        assert cleaning == ["begun"] and console.released == 0
        cleaned.set()
        await until(pilot, lambda: console.released == 1)
    assert cleaning == ["begun", "ended"] and console.runner.closed == ["second-start"]
    assert console.lab.closed and console.app.return_code == 0


async def test_output_is_followed_until_the_reader_scrolls(folder):
    console = Console(folder)
    resume = asyncio.Event()
    end = asyncio.Event()

    async def prints(node, command):
        yield Output("stdout", "".join(f"line {number}\n" for number in range(30)))
        await resume.wait()
        yield Output("stdout", "the last line\n")
        await end.wait()
        yield CommandResult("exited", 1, 0.1)

    async with console.app.run_test(size=(80, 18)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        view = screen.query_one(StepView)
        output = screen.query_one(OutputView)
        checks = screen.query_one(ChecksView)
        console.lab.nodes["pgha1"].script = prints
        await pilot.press("r")
        # Until the output is laid out, the checks are visible without any scrolling.
        await until(pilot, lambda: "line 29" in output.text and output.size.height > 0)
        await until(pilot, lambda: view.scroll_y > 0 and 0 < checks.region.bottom <= view.content_region.bottom)
        await pilot.press("g")
        resume.set()
        await until(pilot, lambda: output.text.endswith("the last line"))
        assert view.scroll_y == 0
        end.set()
        await until(pilot, lambda: 0 < checks.region.bottom <= view.content_region.bottom)
        await pilot.press("g", "h")
        hints = view.query_one(".hints")
        await until(pilot, lambda: 0 < hints.region.bottom <= view.content_region.bottom)


async def test_failures_name_their_reason(folder):
    console = Console(folder)
    console.start_etcd("pgha1", "pgha3")
    node = console.lab.nodes["pgha1"]

    def breaks(node, command):
        raise ValueError("a fault of ours")

    def dies(node, command):
        raise LabError("the connection was lost.", node="pgha1", fix="Start the node.")

    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        node.script = breaks
        await pilot.press("r")
        await until(pilot, lambda: "internal error: ValueError: a fault of ours" in shown(console))
        node.script = dies
        await pilot.press("r")
        await until(pilot, lambda: "pgha1: the connection was lost.\nStart the node." in shown(console))
        node.script = lambda node, command: [Output("stderr", "denied [13]\n"), CommandResult("exited", 1, 0.1)]
        await pilot.press("r")
        await until(pilot, lambda: "✗ failed · the command ended with an error (status 1)" in shown(console))
        assert "✗ failed  etcd is running  passes on pgha1, pgha3" in shown(console)
        assert "     etcd is not running on pgha2; expected: running as postgres" in shown(console)
        assert "denied [13]" in screen.query_one(OutputView).text
        console.start_etcd()
        console.app.session.step_watcher.check_soon()
        await until(
            pilot, lambda: "✓ done · last run: failed · the command ended with an error (status 1)" in shown(console)
        )
        assert "✗ failed" not in shown(console) and screen.query_one(StepCard).has_class("-done")


async def test_question_waits_while_the_user_types_in_a_shell(folder):
    console = Console(folder)
    console.start_etcd()
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        # Otherwise the step would be done before the key.
        console.app.session.cluster_watcher.pause(True)
        screen = await at_step(console, pilot, "second-start")
        await pilot.press("r", "s")
        await until(
            pilot, lambda: console.lab.nodes["pgha1"].shells and "again? Press Ctrl-], then r." in shown(console)
        )
        (terminal,) = console.lab.nodes["pgha1"].shells
        await pilot.press(*"yes")
        await until(pilot, lambda: terminal.typed.endswith(b"yes"))
        assert console.app.screen is screen and console.runner.ran == [Ran("second-start")]
        await pilot.press("f12", "r")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("enter")
        await until(pilot, lambda: console.app.screen is screen)
        assert console.runner.ran == [Ran("second-start")], "No is the default"


async def test_change_of_the_configuration_is_confirmed_by_its_diff(folder):
    console = Console(folder)
    cluster_of_three(console.lab, console.sources)
    leader = console.lab.nodes["pgha1"]
    leader.answers[EDIT] = "-  max_connections: 100\n" * 50 + "+  max_connections: [200]\n"

    def applies(node, command):
        assert f"{EDIT} --force" in command
        console.sources.dcs["config"] = CONFIGURED
        return [CommandResult("exited", 0, 0.1)]

    leader.script = applies
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "second-edit")
        for key, applied in (("n", False), ("y", True)):
            await pilot.press("r")
            await until(pilot, lambda: "? Apply this change? Press r to see it." in shown(console))
            await pilot.press("enter")
            await until(pilot, lambda: isinstance(console.app.screen, ConfirmChange))
            assert "+  max_connections: [200]" in shown(console)
            dialog = console.app.screen
            await until(pilot, lambda dialog=dialog: dialog.query_one("#no").region.height)
            assert dialog.query_one(".box").region.contains_region(dialog.query_one("#no").region)
            await pilot.press(key)
            await until(pilot, lambda: not console.app.session.task_runner.busy)
            assert (state_of(console, "second-edit") == "done") is applied
            assert ("200" in console.sources.dcs["config"]) is applied


async def test_start_without_a_node_warns_of_lost_rows(folder, lessons):
    console = Console(folder, lessons=lessons)
    console.start_etcd()
    console.sources.dcs["initialize"] = SYSTEM
    at(console.lab, "pgha1", "shut down", 0, "0/5000060")
    at(console.lab, "pgha2", "shut down in recovery", 2, "0/4000000")
    console.lab.put("exited", "pgha3")

    def starts(node, command):
        node.processes["patroni"] = "postgres"
        return [CommandResult("exited", 0, 0.1)]

    console.lab.nodes["pgha1"].script = starts
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-start")
        # Enter alone does not accept the risk, and the next run asks again.
        for key in ("enter", "y"):
            await pilot.press("r")
            await until(pilot, lambda: "? Start without pgha3? Press r." in shown(console))
            await pilot.press("r")
            await until(pilot, lambda: "those rows are lost, even if pgha3 comes back" in shown(console))
            assert not console.lab.nodes["pgha1"].processes.get("patroni")
            await pilot.press(key)
        await until(pilot, lambda: "✓ done" in shown(console))
        assert console.runner.ran == [Ran("third-start"), Ran("third-start"), Ran("third-start", without=("pgha3",))]


async def test_step_selected_below_another_screen_is_not_shown(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "first-read")
        state = console.app.session.state
        assert state.shown == "first-read"
        console.app.go_home()
        await until(pilot, lambda: not state.shown)
        console.app.select_step("second-edit")
        await until(pilot, lambda: state.current_step == "second-edit")
        assert state.shown == "", "commands in other terminals do not belong to it"
        console.app.open_step("second-edit")
        await until(pilot, lambda: state.shown == "second-edit")


async def test_unreachable_node_is_no_failure(folder):
    console = Console(folder)
    console.start_etcd("pgha1", "pgha2")
    console.lab.put("paused", "pgha3")
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "? cannot be checked  etcd is running" in shown(console))
        assert "pgha3 is paused" in shown(console) and "✗" not in shown(console)


async def test_diagnosis_disappears_once_the_mistake_is_fixed(folder, lessons):
    console = Console(folder, lessons=lessons)
    console.lab.put("exited", "pgha1")
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "third-guarded")
        await pilot.press("r")
        await until(pilot, lambda: "✗ refused" in shown(console) and "Problems found in the lab" in shown(console))
        assert "pgha1 is stopped. Run `pghalab up`" in shown(console)
        assert console.app.session.task_runner.run_lab_command("Start", lambda _, report: console.lab.start(report))
        await until(pilot, lambda: "pgha1 is stopped" not in shown(console) and "refused" not in shown(console))


async def test_diagnosis_is_withdrawn_at_a_tick_before_the_next_one_has_ended(folder, tmp_path):
    checks = "checks: [{process: {on: [pgha1, pgha2], name: haproxy}, within: 600}]"
    write_course(tmp_path / "own", f"id: proxy\nkind: command\nnode: pgha1\ncommand: start\nhints: [a]\n{checks}")
    console = Console(folder, lessons=tmp_path / "own")
    processes = console.lab.nodes["pgha1"].processes

    async def diagnose_slowly(step):
        if "haproxy" in processes:
            await asyncio.Future()
        return (Diagnosis("proxy", "The first proxy is down.", "Start it."),)

    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "proxy")
        console.app.session.diagnose = diagnose_slowly
        await pilot.press("r")
        await until(pilot, lambda: (run := console.app.session.task_runner.runs.get("proxy")) and run.results)
        await pilot.press("h")
        await until(pilot, lambda: "The first proxy is down." in shown(console))
        processes["haproxy"] = "postgres"
        await until(pilot, lambda: "The first proxy is down." not in shown(console))


async def test_error_and_wrong_line_are_shown_while_the_step_waits(folder, tmp_path):
    checks = "checks: [{patroni: {on: [pgha2], role: member}, within: 600}]"
    step = f"id: join\nkind: command\nnode: pgha2\ncommand: start\n{checks}"
    write_course(tmp_path / "own", step)
    console = Console(folder, lessons=tmp_path / "own")
    cluster_of_three(console.lab, console.sources)
    console.sources.silent.add("pgha2")
    edit_patroni_yaml(console.lab, "pgha2", "etcd3:", "etcd: # [b]`x`")
    put_recorded_logs(console.lab.nodes["pgha2"], "patroni", "etcd-v2")
    async with console.app.run_test(size=(120, 50)) as pilot:
        await at_step(console, pilot, "join")
        await pilot.press("r")
        await until(pilot, lambda: "keeps logging: " in shown(console) and "- etcd: # [b]`x`" in shown(console))
        assert console.app.session.task_runner.runs["join"].active


async def test_commands_name_the_current_leader(folder, lessons):
    console = Console(folder, lessons=lessons)
    console.start_etcd()
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "third-ask")
        console.feed_leader("pgha1")
        await until(pilot, lambda: "postgres@pgha1 $ psql -h pgha1" in shown(console))
        console.sources.dcs["leader"] = "pgha2"
        console.feed(views.patroni(leader="pgha2"))
        await until(pilot, lambda: "postgres@pgha2 $ psql -h pgha2" in shown(console))
        # The console has not seen this change yet.
        console.sources.dcs["leader"] = "pgha3"
        await pilot.press("y")
        await until(pilot, lambda: console.app.clipboard == "psql -h pgha3")
        console.sources.dcs.pop("leader")
        await pilot.press("y")
        await until(pilot, lambda: "Cannot copy the command: the cluster has no leader" in notified(console))
        await pilot.press("i")
        await until(pilot, lambda: "Cannot insert the command: the cluster has no leader" in notified(console))
        assert console.app.clipboard == "psql -h pgha3"
        assert not any(node.shells for node in console.lab.nodes.values())
        assert "not pgha9" in shown(console)
        await console.lab.configure(replace(console.lab.settings, prefix="cr"))
        assert console.app.session.task_runner.run_lab_command(
            "Create nodes", lambda backend, report: backend.lab.up(report)
        )
        await until(pilot, lambda: "not cr9" in shown(console))


async def test_steps_of_a_lesson_with_needs_notes_and_an_expected_failure(folder, lessons, monkeypatch):
    console = Console(folder, lessons=lessons)
    console.lab.put("absent")

    async def taken(report, *, auto=False):
        report("looking\n")
        raise LabError("192.168.50 is taken.", fix="The next free subnet is 192.168.51.", kind="taken")

    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "third-up")
        assert "Let the class guess" not in shown(console)
        await pilot.press("N")
        await until(pilot, lambda: "Let the class guess how long up takes." in shown(console))
        with monkeypatch.context() as patch:
            patch.setattr(console.lab, "up", taken)
            await pilot.press("r")
            await until(pilot, lambda: "Press t to create the lab on the next free one" in shown(console))
        await pilot.press("t")
        await until(pilot, lambda: console.lab.acted == ["up auto"] and "✓ done" in shown(console))
        console.lab.nodes["pgha1"].script = lambda node, command: [
            Output("stderr", "connection refused\n"),
            CommandResult("exited", 2, 0.1),
        ]
        await until(pilot, lambda: not console.app.session.task_runner.busy)
        await pilot.press("n")
        await until(pilot, lambda: screen.step.id == "third-refused" and "postgres@pgha1 $ psql" in shown(console))
        await pilot.press("r")
        await until(pilot, lambda: "✓ done · the command failed, as expected" in shown(console))


async def test_enter_continues_after_a_click_on_run(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await pilot.click("#run")
        await until(pilot, lambda: "r: run again" in offered(console))
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "second-edit")
        assert not any(node.shells for node in console.lab.nodes.values())


async def test_fast_steps_leave_no_parts_behind(folder):
    console = Console(folder)
    steps = ("first-table", "first-question", "second-start", "first-read")
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        for number in range(12):
            screen.go_to(steps[number % len(steps)])
            for _ in range(4 * number):
                await asyncio.sleep(0)
        await until(pilot, lambda: screen.query_one(StepView).ready and "What is read" in shown(console))
        assert console.app.is_running and len(screen.query("StepView > LessonText")) == 1


async def test_saved_lesson_is_shown_at_the_same_step(folder, tmp_path, monkeypatch):
    """A mistake keeps the old lesson, and a step may get another id."""
    monkeypatch.setattr("pghalab.course.parsing.file_watch.INTERVAL", 0.01)
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    (lessons / "course.yaml").write_text("id: acme\ntitle: Ours\nwidgets: [quorum-table, failover]\n")
    console = Console(folder, lessons=lessons)
    first = lessons / "01-first.md"
    text = first.read_text()
    async with console.app.run_test(size=(100, 40)) as pilot:
        screen = await at_step(console, pilot, "acme/first-read")
        first.write_text(text.replace("id: first-read", "id: First Read"))
        await until(pilot, lambda: "The saved course has mistakes" in notified(console))
        assert screen.step.id == "acme/first-read"
        first.write_text(text.replace("id: first-read", "id: first-text"))
        await until(pilot, lambda: screen.step.id == screen._step_id == "acme/first-text")
        await until(pilot, lambda: console.app.session.state.shown == "acme/first-text")


async def test_enter_prepares_a_lesson_that_cannot_begin_yet(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await at_step(console, pilot, "switchover-replicas")
        await until(pilot, lambda: console.app.session.state.obstacle)
        await pilot.press("enter")
        await until(pilot, lambda: console.app.session.task_runner.lab_command == "Prepare the lesson")
        assert "switchover-replicas" not in [run.step for run in console.runner.ran]


async def test_first_failure_shows_a_table_only_on_its_key(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    cluster_of_three(console.lab, console.sources)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        console.feed(views.patroni(leader="pgha1"))
        await at_step(console, pilot, "first-cluster")
        pane = console.app.screen.query_one("#patroni")
        await until(pilot, lambda: not pane.display)
        await at_step(console, pilot, "replication-look")
        await until(pilot, lambda: pane.display)
        await at_step(console, pilot, "first-cluster")
        await until(pilot, lambda: not pane.display)
        await pilot.press("6")
        await until(pilot, lambda: pane.display)


async def test_page_names_the_new_leader_after_an_unplanned_failover(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    cluster_of_three(console.lab, console.sources)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        console.feed(views.patroni(leader="pgha1"))
        await at_step(console, pilot, "replication-look")
        await until(pilot, lambda: "List the databases of pgha2" in painted(pilot))
        console.feed(views.patroni(leader="pgha2"))
        await until(pilot, lambda: "List the databases of pgha1" in painted(pilot))
        assert "pgha2 has taken over from pgha1." in painted(pilot)


async def test_key_asks_before_it_rewinds_an_old_leader(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await at_step(console, pilot, "hba-rules-before")
        session = console.app.session
        session.state.lockout = "pgha1 cannot rejoin after the failover to pgha3"
        await pilot.press("B")
        await until(pilot, lambda: "A rewind drops" in painted(pilot))
        assert not session.task_runner.lab_command
        await pilot.press("y")
        await until(pilot, lambda: session.task_runner.lab_command == "Rewind the old leader")
