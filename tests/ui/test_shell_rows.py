"""The rows of a lesson's shell: for an editor or a pager, and for the output that the page explains."""

import pytest

from pghalab.session.shells.screen_programs import LIST_PROCESSES
from tests.support.cluster.map_states import load_state
from tests.support.fake_lab.course import write_course
from tests.support.ui.console import Console, at_step, notified, offered, opened, until
from tests.support.ui.night import read_screen, see
from tests.support.ui.shell_pane import area, drawn, entered, leave

OPEN = b"\x1b[?1049h"
CLOSE = b"\x1b[?1049l"
STEP = """id: some
kind: command
node: pgha1
command: patronictl history
checks:
  - output: {contains: [no recovery target]}
    within: 0.1
    goal: The history shows the promotions"""


@pytest.fixture
def console(folder, tmp_path):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    write_course(lessons, STEP)
    return Console(folder, lessons=lessons)


@pytest.mark.parametrize(("size", "rows"), [((80, 24), 17), ((120, 40), 24), ((200, 50), 24)])
async def test_editor_gets_rows_until_it_ends(folder, size, rows):
    console = Console(folder)
    console.lab.nodes["pgha1"].answers[LIST_PROCESSES] = "S+ 0 vi\n"
    async with console.app.run_test(size=size) as pilot:
        await at_step(console, pilot, "second-start")
        terminal = await entered(console, pilot)
        terminal.begin("patronictl edit-config")
        terminal.say(OPEN)
        await until(pilot, lambda: "Esc :wq Enter: save and quit Vim" in offered(console))
        await until(pilot, lambda: terminal.sizes[-1][1] >= rows)
        assert "Esc :q! Enter: discard" in offered(console) and "Ctrl-]: lesson" in offered(console)
        await leave(console, pilot)
        await until(pilot, lambda: "Vim" not in offered(console) and area(console).size.height < rows)
        await pilot.press("s")
        await until(pilot, lambda: "Vim" in offered(console) and area(console).size.height > rows)
        terminal.say(CLOSE)
        await until(pilot, lambda: "Vim" not in offered(console))
        if size[0] > 80:
            await until(pilot, lambda: terminal.sizes[-1][1] < rows)


@pytest.mark.parametrize(
    ("size", "watch", "rows"),
    [((80, 24), "", 13), ((120, 40), "", 12), ((200, 50), "", 17), ((120, 40), "\nwatch: patroni", 8)],
)
async def test_second_cluster_takes_rows_of_the_shell_only_if_it_is_watched(console, size, watch, rows):
    write_course(console.lessons, STEP + watch)
    async with console.app.run_test(size=size) as pilot:
        await opened(console, pilot)
        console.feed(*load_state("second-site").readings.items())
        await at_step(console, pilot, "some")
        terminal = await entered(console, pilot)
        await see(console.app, "★ …5" if size[0] == 80 else "site2: ★ pgha5")
        await until(pilot, lambda: terminal.sizes[-1][1] == rows)


async def test_unknown_program_gets_no_key(console):
    node = console.lab.nodes["pgha1"]
    node.answers[LIST_PROCESSES] = "S+ 0 emacs\n"
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "some")
        terminal = await entered(console, pilot)
        terminal.begin("vim")
        terminal.say(OPEN)
        await until(pilot, lambda: LIST_PROCESSES in node.ran and terminal.sizes[-1][1] == 24)
        assert "quit" not in offered(console)


async def test_output_in_less_counts_once_it_was_shown(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "some")
        terminal = await entered(console, pilot)
        terminal.ran("patronictl history | less", f"{OPEN.decode()}| TL | Reason |\n:{CLOSE.decode()}")
        await until(pilot, lambda: "Scroll to the end, or leave out `| less`." in notified(console))
        assert not console.app.state.is_done("some")
        terminal.ran("patronictl history | less", f"{OPEN.decode()}| 1 | no recovery target |\n:{CLOSE.decode()}")
        await until(pilot, lambda: console.app.state.is_done("some"))


async def test_explanation_does_not_repeat_the_output_of_the_shell(console):
    lesson = console.lessons / "01-one.md"
    lesson.write_text(f"{lesson.read_text()}\nTL is the timeline that ended.\n")
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "some")
        terminal = await entered(console, pilot)
        terminal.ran("patronictl history", "\n| 1 | no recovery target |\n+---+\n(1 row)\n")
        await until(pilot, lambda: "Ctrl+O: continue" in offered(console))
        await pilot.press("ctrl+o")
        await see(console.app, "TL is the timeline that ended.", "no recovery target |")
        assert read_screen(console.app).count("no recovery target |") == 1 and "no recovery target" in drawn(console)
