"""Open, read and leave the shells beside a lesson."""

from textual import events
from textual.keys import _character_to_key

from pghalab.screens.lesson.shells import ShellArea
from pghalab.widgets.shell.shell_pane import Tab
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.ui.console import until

READY = b"\x1b[?2004h"
"""bash reads its line and accepts bracketed pastes."""
LEAVE = "ctrl+right_square_bracket"
GO_ON = "ctrl+o"


def area(console):
    return console.app.screen.query_one(ShellArea)


def drawn(console):
    """Return the text of the terminal in front."""
    view = area(console).view
    return "\n".join(view.render_line(y).text for y in range(view.content_size.height)) if view is not None else ""


async def entered(console, pilot, key="s"):
    """Press a key that opens the first shell, and return its terminal."""
    await pilot.press(key)
    await until(pilot, lambda: any(tab.shell.state == "open" for tab in area(console).query(Tab)))
    (terminal,) = [one for node in console.lab.nodes.values() for one in node.shells]
    terminal.prompt()
    terminal.say(READY)
    await until(pilot, lambda: any(view.accepts_pastes for view in area(console).query(TerminalView)))
    return terminal


async def leave(console, pilot):
    await pilot.press(LEAVE)
    await until(pilot, lambda: not area(console).has_focus_within)


def post(console, text):
    """Post keys at once, as a terminal does with what was typed while the console was busy."""
    for character in text:
        key = "enter" if character == "\r" else _character_to_key(character)
        console.app.post_message(events.Key(key, character))


async def open_shell(console, pilot, node="pgha1"):
    await pilot.press("s")
    await wait_for_prompt(console, pilot, node)
    return console.lab.nodes[node].shells[-1]


async def wait_for_prompt(console, pilot, node):
    def is_ready():
        shell = area(console).shell
        return shell is not None and shell.location == (node, "postgres") and shell.is_idle

    await until(pilot, lambda: is_ready() and console.app.focused is area(console).view)
