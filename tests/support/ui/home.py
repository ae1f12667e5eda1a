"""Read the list on the home screen, and move its cursor."""

from pghalab.widgets.home_list import HomeList
from tests.support.ui.console import until


def list_lines(console):
    """Return the lines of the home screen, without the cursor, the empty ones and the padding."""
    options = console.app.screen.query_one(HomeList).options
    return [" ".join(str(option.prompt)[3:].split()) for option in options if not option.disabled]


def continue_label(console):
    return list_lines(console)[0]


async def select(console, pilot, title):
    """Move the cursor to the first line with this text."""
    await until(pilot, lambda: any(title in line for line in list_lines(console)))
    at = next(index for index, line in enumerate(list_lines(console)) if title in line)
    await pilot.press("g", *["j"] * at)
