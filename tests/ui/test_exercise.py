"""An exercise on the lesson screen: its command is the solution, and appears only on request."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest
from textual.widgets import Button

from pghalab.classroom.screens.participant import PARTICIPANT
from pghalab.course.running.repair import find_repair_step
from pghalab.lab.types import CommandResult
from pghalab.screens.dialogs import Confirm
from pghalab.screens.home import HomeScreen
from pghalab.session.repair import find_repair
from pghalab.widgets.lesson.why import WhyView
from tests.support.cluster import views
from tests.support.fake_lab.backend import Ran
from tests.support.fake_lab.exercise_lesson import EXERCISE_LESSON
from tests.support.ui.console import at_step, notified, offered, opened, painted, shown, until
from tests.support.ui.shell_pane import entered, leave

TASK = "Solve this yourself."
SOLUTION = "etcd --config-file"


async def test_solution_appears_with_the_last_hint(exercise_console):
    async with exercise_console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(exercise_console, pilot, "third-repair")
        await until(pilot, lambda: "0 of 1 pass" in shown(exercise_console))
        assert TASK in shown(exercise_console) and SOLUTION not in shown(exercise_console)
        assert "etcd is running" not in shown(exercise_console), "the check would name the fault"
        assert "The member is still missing." in shown(exercise_console)
        assert [str(one.id) for one in screen.step_view.query(Button) if one.display] == ["run", "stop"]
        assert "r: solution" in offered(exercise_console)
        await pilot.press("t", "y", "h", "h")
        assert "Hint 2 of 3" in shown(exercise_console) and SOLUTION not in shown(exercise_console)
        assert screen.hint_controller._diagnosis is None, "it would name the fault"
        await pilot.press("h")
        assert SOLUTION in shown(exercise_console) and TASK not in shown(exercise_console)
        assert "etcd is running" in shown(exercise_console)
        await until(pilot, lambda: screen.step_view.diagnosed)


async def test_solution_runs_after_a_question(exercise_console):
    async with exercise_console.app.run_test(size=(120, 40)) as pilot:
        await at_step(exercise_console, pilot, "third-repair")
        await until(pilot, lambda: "0 of 1 pass" in shown(exercise_console))
        for answer, runs in (("n", []), ("y", [Ran("third-repair")])):
            await pilot.press("r")
            await until(pilot, lambda: isinstance(exercise_console.app.screen, Confirm))
            assert "Show and run the solution?" in shown(exercise_console)
            await pilot.press(answer)
            await until(pilot, lambda: not isinstance(exercise_console.app.screen, Confirm))
            assert exercise_console.runner.ran == runs
        await until(pilot, lambda: "r: run again" in offered(exercise_console))
        assert SOLUTION in shown(exercise_console) and "✓ done with the solution" in shown(exercise_console)
        assert "Ours" not in shown(exercise_console), "nothing was typed"


async def test_solution_waits_for_its_fault(exercise_console):
    exercise_console.start_etcd("pgha1")
    async with exercise_console.app.run_test(size=(120, 40)) as pilot:
        await at_step(exercise_console, pilot, "third-repair")
        await pilot.press("r")
        await until(pilot, lambda: isinstance(exercise_console.app.screen, Confirm) or notified(exercise_console))
        assert "Do the step “Break it” first." in notified(exercise_console)
        assert exercise_console.runner.ran == [] and not exercise_console.app.session.state.is_done("third-repair")


async def test_checks_do_not_name_the_fault_before_its_repair(exercise_console):
    exercise_console.start_etcd("pgha1")
    exercise_console.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 0, 0.1)]
    async with exercise_console.app.run_test(size=(120, 40)) as pilot:
        await at_step(exercise_console, pilot, "third-break")
        await pilot.press("r")
        await until(pilot, lambda: "✗ failed" in shown(exercise_console) and "0 of 1 pass" in shown(exercise_console))
        text = shown(exercise_console).partition("✗ failed")[2].partition("[2] Nodes")[0]
        assert "etcd" not in text
        page = exercise_console.app.page_feed
        page.update()
        assert page._built["third-break"].checks == ()


@pytest.mark.parametrize("runs_solution", [False, True])
async def test_own_commands_stand_beside_the_solution(exercise_console, runs_solution):
    exercise_console.done = ["third-break"]
    async with exercise_console.app.run_test(size=(120, 40)) as pilot:
        await at_step(exercise_console, pilot, "third-repair")
        await pilot.press("h")
        terminal = await entered(exercise_console, pilot)
        terminal.ran("echo [bold]mine\u202e", "", 0)
        await until(pilot, lambda: exercise_console.runner.progress.record("third-repair").commands)
        await leave(exercise_console, pilot)
        assert "Yours" not in shown(exercise_console)
        if runs_solution:
            await pilot.press("r", "y")
        else:
            exercise_console.start_etcd("pgha1")
            exercise_console.app.session.step_watcher.check_soon()
        title = "✓ done with the solution" if runs_solution else r"✓ done with 1 hint in \d"
        await until(pilot, lambda: re.search(title, shown(exercise_console)))
        ours = f"Ours\npostgres@pgha1 $ nohup {SOLUTION}"
        yours = "Yours\npostgres@pgha1 $ echo [bold]mine\n"
        text = shown(exercise_console)
        assert (text.index(yours) < text.index(ours)) is runs_solution, "the status follows the command that ran last"


async def test_stopped_lab_offers_to_continue_the_unfinished_lesson(exercise_console, tmp_path):
    end = "```yaml step\nid: third-end\nkind: lab\nnode: pgha1\ncommand: heal\nsilent: true\nno_check: A test.\n```\n"
    text = EXERCISE_LESSON.replace("credit:", "end: third-end\ncredit:").replace(
        "drill:", "needed_until: third-repair\ndrill:"
    )
    (tmp_path / "lessons/03-third.md").write_text(f"{text}\n## End\n\n{end}")
    exercise_console.done = ["third-break"]
    words = "The lab is stopped. Press B to continue your lesson."
    async with exercise_console.app.run_test(size=(80, 24)) as pilot:
        await opened(exercise_console, pilot)
        state = exercise_console.app.session.state
        exercise_console.feed(views.nodes(containers=0, etcd=0, patroni=0))
        await until(pilot, lambda: words in shown(exercise_console))
        assert find_repair_step(state.backend.runner).id == "third-repair", "no step of the lesson was open"
        await at_step(exercise_console, pilot, "third-repair")
        await until(pilot, lambda: words in shown(exercise_console))
        # The nodes run again, but none of their services does.
        _, reading = views.nodes(etcd=0, patroni=0)
        rows = tuple(replace(row, member=True) for row in reading.value)
        exercise_console.feed(("nodes", replace(reading, value=rows)))
        await until(pilot, lambda: state.cluster.nodes.value == rows)
        assert find_repair(state).by == "continue"


async def test_stopped_lab_names_its_key_during_an_exercise(exercise_console):
    exercise_console.done = ["third-break"]
    words = "The lab is stopped. Press B to start what has stopped."
    async with exercise_console.app.run_test(size=(80, 24)) as pilot:
        await at_step(exercise_console, pilot, "third-repair")
        assert exercise_console.app.session.state.in_exercise
        exercise_console.feed(views.nodes(containers=0, etcd=0, patroni=0))
        await until(pilot, lambda: words in shown(exercise_console))
        await pilot.press("escape")
        await until(
            pilot, lambda: isinstance(exercise_console.app.screen, HomeScreen) and words in shown(exercise_console)
        )
        exercise_console.feed(views.nodes(containers=4))
        await until(pilot, lambda: "Press B" not in shown(exercise_console))


async def test_small_terminal_shows_the_task_above_the_shell(exercise_console):
    async with exercise_console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(exercise_console, pilot, "third-break")
        compact_view = screen.query_one("#task")
        assert not compact_view.display
        await pilot.press("s")
        await until(pilot, lambda: compact_view.display and "▌pkill -x etcd" in painted(exercise_console))
        screen.go_to("third-repair")
        await until(
            pilot,
            lambda: "A member is missing" in painted(exercise_console) and "pkill" not in painted(exercise_console),
        )
        assert compact_view.display and SOLUTION not in shown(exercise_console)


async def test_why_is_offered_when_the_exercise_is_solved(exercise_console):
    exercise_console.done = ["third-break"]
    async with exercise_console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(exercise_console, pilot, "third-break")
        await pilot.press("W")
        await until(pilot, lambda: "appears when the exercise is solved" in notified(exercise_console))
        assert "What broke?" not in shown(exercise_console)
        await pilot.press("n")
        await until(pilot, lambda: TASK in shown(exercise_console))
        assert "▶ Why?" not in shown(exercise_console)
        exercise_console.start_etcd("pgha1")
        exercise_console.app.session.step_watcher.check_soon()
        await until(pilot, lambda: "▶ Why? (W) Does it return by itself?" in shown(exercise_console))
        assert "Not without systemd." not in shown(exercise_console)
        await pilot.click(WhyView, offset=(3, 0))
        await until(pilot, lambda: "Not without systemd." in shown(exercise_console))
        assert "only for the presenter" not in shown(exercise_console)
        await pilot.press("enter")
        await until(pilot, lambda: screen.step.id == "third-read" and "Is that all?" in shown(exercise_console))
        await pilot.press("W")
        await until(pilot, lambda: "For now." in shown(exercise_console))
    assert PARTICIPANT.allows("lesson.why")
