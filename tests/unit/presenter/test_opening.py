"""The title page, and the preparation behind it."""

import asyncio

import pytest

from pghalab.lab.types import CommandResult
from pghalab.presenter.opening import MAX_LISTED_LESSONS, build_title_page
from pghalab.presenter.playlist import create_playlist
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.talk import talk

READY = "✓ The lab is ready for lesson 4."
SAVED = ["snapshot for undo", "snapshot before crash"]


async def test_lab_is_prepared_and_saved_behind_the_title_page(talk_harness):
    async with talk(talk_harness, "intro", "crash", titled=True) as tester:
        assert tester.is_at("title") and tester.notes.readiness.startswith("◐")
        await tester.until(lambda: tester.notes.readiness == READY)
        assert "haproxy" in talk_harness.lab.nodes["pgha1"].processes and talk_harness.lab.acted == SAVED
        tester.advance(600.0)
        assert (tester.notes.phase, tester.notes.elapsed, tester.notes.next_step) == ("title", 0.0, "hello")
        tester.presentation.press("next")
        assert tester.presentation.position.step.id == "hello" and tester.is_at("text") and tester.notes.elapsed == 0.0
        tester.presentation.press("next")
        assert tester.presentation.position.step.id == "predict" and tester.is_at("text"), (
            "the audience waits for nothing"
        )
        assert tester.notes.readiness == "" and talk_harness.lab.acted == SAVED


async def test_slow_list_of_snapshots_causes_no_second_snapshot(talk_harness, monkeypatch):
    saved = asyncio.Event()
    listings = []

    async def list_slowly():
        listed = tuple(talk_harness.lab.kept)
        if asyncio.current_task().get_name() == "reading the snapshots":
            await saved.wait()
            listings.append(listed)
        return listed

    monkeypatch.setattr(talk_harness.lab, "snapshots", list_slowly)
    async with talk(talk_harness, "crash", titled=True) as tester:
        await tester.until(lambda: tester.notes.readiness == READY)
        saved.set()
        await tester.until(lambda: listings)
        await tester.go_to("kill", "ready")
        assert talk_harness.lab.acted == SAVED


async def test_lesson_without_a_command_does_not_wait_for_the_lab(talk_harness):
    node = talk_harness.lab.nodes["pgha1"]
    script = node.script
    released = asyncio.Event()

    async def slowly(node, command):
        await released.wait()
        for piece in script(node, command):
            yield piece

    node.script = slowly
    async with talk(talk_harness, "intro", "crash", titled=True) as tester:
        tester.presentation.press("next")
        assert tester.presentation.position.step.id == "hello" and tester.is_at("text")
        tester.presentation.press("next")
        assert tester.is_at("preparing")
        released.set()
        await tester.wait_for("text", "predict")
        assert [ran.step for ran in talk_harness.runner.ran] == ["install"]


async def test_failed_preparation_is_reported_and_repeated(talk_harness):
    node = talk_harness.lab.nodes["pgha1"]
    script = node.script
    node.script = lambda node, command: [CommandResult("exited", 1, 0.1)]
    async with talk(talk_harness, "intro", "crash", titled=True) as tester:
        await tester.until(lambda: tester.notes.readiness.startswith("✗"))
        assert tester.is_at("title") and "Prepare the lab: failed" in tester.notes.warnings[0]
        node.script = script
        tester.presentation.press("repair")
        await tester.until(lambda: tester.notes.readiness == READY)
        (warning,) = tester.notes.warnings
        assert tester.is_at("title") and "failed" not in warning and warning.endswith("To undo this, press `u`.")


async def test_only_a_new_talk_waits_on_the_title_page(talk_harness):
    async with talk(talk_harness, "crash", titled=True) as tester:
        await tester.go_to("explain")
    async with talk(talk_harness, "crash", titled=True) as tester:
        await tester.wait_for("text", "explain")
        assert tester.projector.confirmation is None
        tester.presentation.press("restart")
        assert tester.is_at("title")


@pytest.mark.parametrize("options", [{"titled": True, "auto": True}, {"titled": True, "loop": True}, {}])
async def test_unattended_talk_and_the_console_have_no_title_page(talk_harness, options):
    async with talk(talk_harness, "crash", **options) as tester:
        await tester.wait_for("text", "predict")


def test_title_page_has_the_lessons_and_the_credit():
    course = shipped_course()
    page = build_title_page(create_playlist(course, ["1", "15"]), str)
    assert page.lessons == ("Welcome", "Failover: the leader dies")
    assert len(page.credits) == 1 and "Jorge Torralba, postgressolutions.com" in page.credits[0]
    whole = build_title_page(create_playlist(course, []), str)
    assert whole.lessons[MAX_LISTED_LESSONS - 1 :] == (f"and {len(course.find_route('')) - 11} more lessons",)
