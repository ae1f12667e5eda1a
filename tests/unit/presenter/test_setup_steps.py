"""Setup steps in a presentation: a line of progress on the next page."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from pghalab.lab.types import CommandResult, Output
from pghalab.presenter.pages import is_report_only_setup_step
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.setup_step_lesson import play_on
from tests.support.fake_lab.shop_lesson import SHOP, write_shop
from tests.support.session.lifecycle import PublishedEvents
from tests.support.session.page_feed import connected, serve_page
from tests.support.session.presentation import PresentationTester
from tests.support.substitution import substitute


@pytest.fixture
def harness(tmp_path, lab, sources, monkeypatch):
    def obeys(line):
        if "start haproxy" in line:
            lab.nodes["pgha2"].processes["haproxy"] = "postgres"
        return ""

    play_on(lab)
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    for node in lab.nodes.values():
        node.opens = BashTerminal
    write_shop(tmp_path / "lessons", substitute(SHOP, {"## Kill it\n": "## Kill it\n\nWatch the map.\n"}))
    return SessionHarness(tmp_path / "state", lab, sources)


@asynccontextmanager
async def presentation(harness, **options):
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=harness.folder.parent / "lessons")
    published = PublishedEvents(session)
    await session.open()
    await published.until(lambda: harness.opened)
    tester = PresentationTester(harness, session, published, **options)
    tester.presentation.open()
    try:
        await tester.wait_for("text")
        yield tester
    finally:
        tester.presentation.close()
        await session.close()


def has_shop(harness):
    return "pgbouncer" in harness.lab.nodes["pgha4"].processes


async def test_one_key_shows_the_next_page_and_runs_its_setup_steps(harness):
    async with presentation(harness) as tester:
        assert tester.notes.next_title == "Kill it"
        tester.presentation.press("next")
        assert (
            tester.presentation.position.page_step.id == "kill"
            and tester.presentation.slide.describe_setup_step() == "◐ Open the shop…"
        )
        await tester.wait_for("ready", "kill")
        assert has_shop(harness) and tester.notes.command.who == "postgres@pgha2"
        tester.advance(600)
        assert tester.is_at("ready") and not tester.shell.entered, "the command waits for a key"
        tester.presentation.press("back")
        assert tester.presentation.position.earlier.step.title == "Begin"


async def test_setup_step_that_was_only_opened_waits_for_a_key(harness):
    async with presentation(harness) as tester:
        tester.presentation.press("skip")
        tester.advance(600)
        assert (
            tester.presentation.position.page_step.id == "kill"
            and tester.presentation.slide.describe_setup_step() == "○ First: Open the shop"
        )
        assert not tester.presentation.player.is_busy
    async with presentation(harness) as tester:
        assert tester.presentation.position.is_continued and tester.presentation.position.step.id == "open"
        assert not tester.presentation.player.is_busy and not has_shop(harness)
        tester.presentation.press("next")
        await tester.wait_for("text", "kill")
        assert has_shop(harness)


async def test_failed_setup_step_keeps_the_page_and_can_run_again(harness):
    async with presentation(harness) as tester:
        harness.lab.nodes["pgha4"].script = lambda *_: [Output("stderr", "no room\n"), CommandResult("exited", 0, 0.1)]
        tester.presentation.press("next")
        await tester.wait_for("failed", "open")
        assert (
            tester.presentation.position.page_step.id == "kill"
            and tester.presentation.slide.describe_setup_step() == "◇ Open the shop: not done"
        )
        assert "The shop is closed." in tester.notes.warnings[0]
        play_on(harness.lab)
        tester.presentation.press("again")
        await tester.wait_for("text", "kill")
        assert has_shop(harness)


async def test_automatic_presentation_runs_all_setup_steps(harness):
    async with presentation(harness, auto=True, typing_speed=TypingSpeed(20.0, 0.0)) as tester:
        await tester.until(lambda: tester.is_at("ended"), times=5)
        assert [command.step for command in tester.notes.commands] == ["open", "fill", "kill", "close"]
        assert not has_shop(harness)


async def test_audience_page_has_a_line_and_no_entry_for_a_setup_step(harness):
    async with presentation(harness) as tester:
        serve_page(tester.session).follow(tester.presentation.status)
        async with connected(harness) as page:
            tester.presentation.press("skip")
            await page.until(lambda: page.page.get("setup_progress") == "○ First: Open the shop" and page.entry("kill"))
            assert page.page["current"] == "kill"
            tester.presentation.press("next")
            await tester.wait_for("text", "kill")
            await page.until(lambda: not page.page["setup_progress"] and page.entry("kill", where="postgres@pgha2"))
            assert not {"open", "fill"} & page.entries.keys()


@pytest.mark.parametrize(
    ("step", "expected"),
    [("failover-measure", True), ("lost-count", True), ("sites-takeover", False), ("clients-dead", False)],
)
def test_only_a_setup_step_that_breaks_nothing_runs_without_a_key(step, expected):
    assert is_report_only_setup_step(shipped_course().step(step)) is expected
