"""A command that the user has typed before is asked for, instead of being shown again."""

import pytest

from pghalab.course.progress.progress import Progress
from pghalab.course.run import Run
from pghalab.screens.dialogs import EditCommandDialog
from pghalab.session.events import CommandTyped
from pghalab.widgets.lesson.command import CommandView
from tests.support.fake_lab.setup_step_lesson import play_on
from tests.support.ui.console import Console, at_step, offered, until
from tests.support.ui.presentation import present
from tests.support.ui.shell_pane import entered, leave

DEFINITION = "id: own\ntitle: Ours\ncredit: Test of pghalab\nby_heart:\n  start haproxy: run the proxy\n"
STEP = """
## Step on {node}

{prose}

```yaml step
id: {node}
kind: command
node: {node}
command: {command}
silent: true
checks:
  - process: {{on: [{node}], name: haproxy}}
    within: 0.1
    goal: The proxy runs
```
"""
STEPS = [
    ("pgha1", "Begin.", "start haproxy"),
    ("pgha2", "Once more.", "start haproxy"),
    ("pgha3", "Prepare it first.", r'"cd /etc\nstart haproxy -v"'),
    ("pgha4", "A long text.\n\n" * 20, "start haproxy"),
]
ASKED = "From memory: run the proxy"


@pytest.fixture
def console(folder, tmp_path):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    (lessons / "course.yaml").write_text(DEFINITION)
    steps = "".join(STEP.format(node=node, prose=prose, command=command) for node, prose, command in STEPS)
    (lessons / "01-proxy.md").write_text(f"---\nid: proxy\ntitle: The proxy\n---\n{steps}")
    made = Console(folder, lessons=lessons)
    play_on(made.lab)
    return made


@pytest.fixture
def known(console):
    """The console of a user who has typed the command on an earlier day."""
    progress = Progress(console.folder / "progress.json")
    progress.record("own/pgha1").by_heart = ["start haproxy", "start haproxy -v"]
    progress.save()
    return console


def command(console, view=".command"):
    return str(console.app.screen.query_one(view, CommandView).content)


def ran(console):
    return [run.step for run in console.runner.ran]


async def at_page(console, pilot, node):
    screen = await at_step(console, pilot, f"own/{node}")
    view = screen.step_view
    await until(pilot, lambda: view.ready and view.step.id == f"own/{node}" and node in command(console))
    return screen


async def test_hint_key_shows_the_command_in_the_shell(known):
    async with known.app.run_test(size=(80, 24)) as pilot:
        screen = await at_page(known, pilot, "pgha2")
        await entered(known, pilot)
        await until(pilot, lambda: "F4: show the command" in offered(known))
        await pilot.press("f4")
        await until(pilot, lambda: command(known, "#task CommandView") == "start haproxy")
        assert screen.focus_manager.is_shell_focused


async def test_typed_command_is_asked_for_and_enter_shows_it_before_it_runs(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_page(console, pilot, "pgha1")
        terminal = await entered(console, pilot)
        terminal.ran("sudo start -v haproxy")
        await until(pilot, lambda: console.runner.progress.record("own/pgha1").by_heart)
        assert command(console) == "postgres@pgha1 $ start haproxy", "the step is still open, and keeps its command"
        await leave(console, pilot)
        await at_page(console, pilot, "pgha2")
        assert command(console).startswith(f"postgres@pgha2 $ {ASKED}\n") and "haproxy" not in command(console)
        await pilot.press("s")
        await until(pilot, lambda: command(console, "#task CommandView") == ASKED)
        await leave(console, pilot)
        await until(pilot, lambda: "Enter: show the command" in offered(console) and "s: type it" in offered(console))
        await pilot.press("enter")
        await until(pilot, lambda: "Enter: run" in offered(console))
        assert command(console) == "postgres@pgha2 $ start haproxy"
        assert not console.app.session.task_runner.runs.get("own/pgha2")
        await pilot.press("enter")
        await until(pilot, lambda: console.app.session.state.is_done("own/pgha2"))
        assert ran(console) == ["own/pgha2"]

        await at_page(console, pilot, "pgha3")
        assert command(console).startswith(f"postgres@pgha3 $ cd /etc\npostgres@pgha3 $ {ASKED}\n")
        # The step shows our command once the user's own has reached the goal.
        console.lab.nodes["pgha3"].processes["haproxy"] = "postgres"
        screen.action_look()
        await until(pilot, lambda: "start haproxy -v" in command(console))

        await at_page(console, pilot, "pgha4")
        await until(pilot, lambda: "Enter: show the task" in offered(console))
        await pilot.press("enter")
        await until(pilot, lambda: "Enter: show the command" in offered(console))
        assert ASKED in command(console), "the user has not read the task yet"
    saved = Progress.load(console.folder / "progress.json").record("own/pgha1")
    assert saved.by_heart == ["start haproxy", "start haproxy -v"]


async def test_command_that_pghalab_ran_or_that_failed_is_shown_again(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_page(console, pilot, "pgha1")
        terminal = await entered(console, pilot)
        terminal.ran("start haproxy", "permission denied\n", 1)
        runs = console.app.session.task_runner.runs
        await until(pilot, lambda: "own/pgha1" in runs and runs["own/pgha1"].outcome == "failed")
        await leave(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: console.app.session.state.is_done("own/pgha1"))
        await at_page(console, pilot, "pgha2")
        assert command(console) == "postgres@pgha2 $ start haproxy"


async def test_other_keys_need_no_second_press(known, monkeypatch):
    copied = []
    monkeypatch.setattr(known.app, "copy", lambda text, _: copied.append(text))
    async with known.app.run_test(size=(120, 40)) as pilot:

        async def press_at(node, key):
            await at_page(known, pilot, node)
            assert ASKED in command(known)
            await pilot.press(key)

        await press_at("pgha2", "y")
        await until(pilot, lambda: copied == ["start haproxy"])
        assert "start haproxy" in command(known)
        await press_at("pgha3", "e")
        await until(pilot, lambda: isinstance(known.app.screen, EditCommandDialog))
        await pilot.press("escape")
        await until(pilot, lambda: not isinstance(known.app.screen, EditCommandDialog))
        assert "start haproxy -v" in command(known)
        await press_at("pgha2", "r")
        await until(pilot, lambda: ran(known) == ["own/pgha2"])
        assert "start haproxy" in command(known)
        await at_page(known, pilot, "pgha4")
        assert ASKED in command(known)
        terminal = await entered(known, pilot, "i")
        await until(pilot, lambda: terminal.typed)
        assert "start haproxy" in command(known) and ran(known) == ["own/pgha2"]


async def test_enter_that_is_typed_ahead_does_not_run_a_hidden_command(known):
    async with known.app.run_test(size=(120, 40)) as pilot:
        screen = await at_page(known, pilot, "pgha1")
        screen.action_next_step()
        screen.action_continue()
        await at_page(known, pilot, "pgha2")
        assert not known.app.session.task_runner.runs


async def test_command_of_a_presentation_is_not_the_users(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_page(console, pilot, "pgha1")
        await present(console, pilot)
        console.app.session.bus.publish(CommandTyped(Run("own/pgha1", command="start haproxy", typed=True, status=0)))
        handled = []
        screen.call_later(handled.append, True)
        await until(pilot, lambda: handled)
        assert console.runner.progress.record("own/pgha1").by_heart == []
