"""Every diagram of the built-in course is whole and aligned in the console and on the projector."""

import asyncio
from dataclasses import replace

import pytest

from pghalab.course.diagrams import MAX_COLUMNS, MAX_ROWS, find_diagrams
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.templating import LabNames
from pghalab.presenter.position import Page
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.session.steps.step_watcher import StepWatcher
from pghalab.widgets.lesson.compact_text import CompactText
from tests.support.cluster import views
from tests.support.course.diagrams import PREFIXES, fence, list_course_diagrams, shows_diagram
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.shop_lesson import write_shop
from tests.support.ui.console import Console, at_step, opened, painted, until
from tests.support.ui.presentation import present

INNER = MAX_COLUMNS - 2
LARGEST = [f"╭{'─' * INNER}╮", *(f"│{f' row {row}':{INNER}}│" for row in range(MAX_ROWS - 2)), f"╰{'─' * INNER}╯"]
PARAGRAPHS = "\n\n".join(f"Paragraph {number}." for number in range(4))
LESSON = f"""\
---
id: picture
title: A picture
minutes: 2
credit: Test of pghalab
---
## Look

{PARAGRAPHS}

{fence(*LARGEST)}

{PARAGRAPHS} See the map.

```yaml step
id: look
kind: read
watch: map
```
"""


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch):
    """The lab in memory cannot answer the checks of the built-in lessons."""
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    monkeypatch.setattr(StepWatcher, "run", lambda *_: asyncio.Event().wait())
    monkeypatch.setattr(StepWatcher, "check_now", lambda *_: asyncio.sleep(0))


def adapt(diagram, prefix):
    (adapted,) = find_diagrams(LabNames(prefix).adapt_text(fence(*diagram.rows)))
    return adapted.rows


async def scroll_to_diagram(pilot, rows):
    """Wait until the console shows a diagram whole."""

    def is_shown():
        for block in pilot.app.screen.step_view.query(".-diagram"):
            if block.code == "\n".join(rows).rstrip():
                block.scroll_visible(animate=False, immediate=True)
        return shows_diagram(painted(pilot), rows)

    await until(pilot, is_shown)


async def turn_to_diagram(tester, step, phase, rows):
    """Turn the pages of a step on the projector until one has the whole diagram."""
    projector = tester.screen.projector
    # As an earlier page, the step is shown without being run.
    page = Page(0, step, phase)
    tester.presentation.position = replace(tester.presentation.position, pages=(page,), earlier=page)
    tester.presentation.tick()
    projector.draw()

    def is_shown():
        if shows_diagram(tester.text, rows):
            return True
        if projector._is_drawn(tester.presentation.slide) and not projector.next_page():
            projector.page.turn(-projector.page.pages)
        return False

    await tester.until(is_shown)


@pytest.mark.parametrize("prefix", PREFIXES)
async def test_diagrams_of_the_course_are_whole_at_80x24(folder, prefix):
    places = list(list_course_diagrams())
    if prefix != "pgha":
        places = [place for place in places if adapt(place.diagram, prefix) != place.diagram.rows]
    done = [place.step.id for place in places if place.is_after]
    console = Console(folder, lessons=LESSONS_FOLDER, lab=FakeLab(prefix=prefix), done=done)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        console.feed(views.nodes(), views.etcd(), views.patroni())
        for place in places:
            await at_step(console, pilot, place.step.id)
            await scroll_to_diagram(pilot, adapt(place.diagram, prefix))
        # At the start of a lesson, the finished steps would cause the offer to go back.
        tester = await present(console, pilot, start=console.app.session.state.course.steps[1])
        for place in places:
            phase = "result" if place.is_after else "text"
            await turn_to_diagram(tester, place.step, phase, adapt(place.diagram, prefix))


async def test_largest_diagram_is_whole_at_every_width(folder, tmp_path):
    console = Console(folder, lessons=write_shop(tmp_path / "course", LESSON))
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "look")
        console.feed(views.nodes(), views.etcd(), views.patroni())
        for width, has_column in ((80, False), (100, False), (114, False), (115, True), (160, True), (200, True)):
            await pilot.resize_terminal(width, 24)
            await scroll_to_diagram(pilot, LARGEST)
            await until(pilot, lambda: "[0] Map ─" in painted(pilot))
            assert screen.query_one("#live").display is has_column


async def test_next_rows_begin_with_a_diagram_that_was_cut_off(folder, tmp_path):
    console = Console(folder, lessons=write_shop(tmp_path / "course", LESSON))
    async with console.app.run_test(size=(80, 20)) as pilot:
        screen = await at_step(console, pilot, "look")
        console.feed(views.nodes(), views.etcd(), views.patroni())
        await until(pilot, lambda: "[0] Map ─" in painted(pilot) and "row 0" in painted(pilot))
        assert screen.step_view.show_next_rows()
        await until(pilot, lambda: shows_diagram(painted(pilot), LARGEST))


@pytest.mark.parametrize("size", [(80, 24), (100, 28)], ids=str)
async def test_projector_shows_a_diagram_whole_or_not_at_all(folder, tmp_path, size):
    console = Console(folder, lessons=write_shop(tmp_path / "course", LESSON))
    async with console.app.run_test(size=size) as pilot:
        tester = await present(console, pilot)
        await tester.wait_for_text("Paragraph 0.", "leader key")
        await tester.until(lambda: tester.screen.projector.page.pages > 1 and "row 0" not in tester.text)
        pages = [tester.text]
        while tester.screen.projector.next_page():
            await pilot.pause()
            pages.append(tester.text)
    assert any(shows_diagram(page, LARGEST) for page in pages)
    assert all(shows_diagram(page, LARGEST) or "│ row" not in page for page in pages)
    assert "See the map." in pages[-1]


def test_task_has_a_diagram_whole_or_not_at_all():
    prose = f"Before.\n\n{fence(*LARGEST)}\n\nAfter."
    text = CompactText("", prose, None, 80)
    assert text.min_rows == 2
    assert [row.plain for row in text.draw_prose(MAX_ROWS + 2)] == ["Before.", *LARGEST, "After."]
    assert [row.plain for row in text.draw_prose(MAX_ROWS + 1)] == ["Before.", "After."]
    assert [row.plain for row in CompactText("", prose, None, 52).draw_prose(40)] == ["Before.", "", "After.", ""]
