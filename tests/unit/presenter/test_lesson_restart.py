"""The offer to restart a lesson when the lab is past the start of a lesson."""

import pytest

from pghalab.course.progress.lesson_progress import uses_nodes
from pghalab.session.lesson_restart import is_past_start
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.fake_lab.talk import talk

PAST_BUILD = "The lab is past the start of lesson 2"


async def rehearse(talk_harness):
    async with talk(talk_harness, "build", titled=True) as tester:
        await tester.go_to("install", "result")
    talk_harness.lab.acted.clear()


async def test_nothing_changes_without_a_yes(talk_harness):
    await rehearse(talk_harness)
    async with talk(talk_harness, "intro", "build", titled=True) as tester:
        await tester.until(lambda: tester.projector.confirmation)
        assert tester.is_at("title") and tester.notes.does == "answer no"
        tester.presentation.confirmations.press("back")
        tester.presentation.confirmations.press("next")
        await tester.until(lambda: tester.notes.readiness.startswith("✓"))
        assert talk_harness.lab.acted == [] and tester.session.state.is_done("install")


async def test_lab_is_saved_and_then_restored(talk_harness):
    await rehearse(talk_harness)
    async with talk(talk_harness, "build", titled=True) as tester:
        await tester.answer(PAST_BUILD, yes=True)
        await tester.until(lambda: tester.notes.readiness.startswith("✓"))
        assert talk_harness.lab.acted == ["snapshot for undo", "restore before-build"]
        assert not tester.session.state.is_done("install")
        assert any("To undo this, press `u`." in warning for warning in tester.notes.warnings)
        tester.presentation.press("undo")
        await tester.answer("the lab before", yes=True)
        await tester.until(lambda: tester.session.state.is_done("install"))
        assert talk_harness.lab.acted[2:4] == ["snapshot for undo", f"restore {talk_harness.lab.kept[1].name}"]


async def test_new_nodes_keep_all_snapshots(talk_harness, monkeypatch):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    await talk_harness.lab.snapshot("mine")
    await rehearse(talk_harness)
    async with talk(talk_harness, "build", titled=True) as tester:
        await tester.answer(PAST_BUILD, yes=True)
        await tester.until(lambda: "remove data" in talk_harness.lab.acted)
        assert talk_harness.lab.acted[:2] == ["snapshot for undo", "remove data"]
        assert talk_harness.lab.kept[0].name == "mine"


async def test_unfinished_lesson_is_put_back(talk_harness):
    async with talk(talk_harness, "crash", titled=True) as tester:
        await tester.go_to("explain")
        tester.presentation.press("restart")
        await tester.answer("past the start of lesson 4", yes=True)
        await tester.until(lambda: tester.notes.readiness.startswith("✓"))
        assert "pgbouncer" not in talk_harness.lab.nodes["pgha1"].processes and not tester.session.state.is_done("kill")
        assert "snapshot for undo" in talk_harness.lab.acted


@pytest.mark.parametrize("options", [{"auto": True}, {"loop": True}])
async def test_unattended_talk_asks_nothing(talk_harness, options):
    await rehearse(talk_harness)
    async with talk(talk_harness, "build", titled=True, **options) as tester:
        await tester.wait_for("text", "plan")


async def test_jump_backwards_offers_to_go_back(talk_harness):
    async with talk(talk_harness, "build", "switch", titled=True) as tester:
        await tester.go_to("why")
        tester.presentation.jump("build")
        await tester.answer(PAST_BUILD, yes=True)
        await tester.until(lambda: "restore before-build" in talk_harness.lab.acted)
        await tester.wait_for("text", "plan")
        assert tester.presentation.position.suspension is None


async def test_built_cluster_is_found_without_any_progress(lab, sources, tmp_path):
    course = shipped_course()
    runner = runner_on(lab, sources, tmp_path, course)
    etcd_start = course.lessons[7]
    assert not await is_past_start(runner, etcd_start)
    cluster_of_three(lab, sources)
    assert await is_past_start(runner, etcd_start)
    assert not await is_past_start(runner, course.lessons[14]), "lesson 15 begins with that cluster"


def test_image_is_no_reason_to_go_back():
    assert next(filter(uses_nodes, shipped_course().lessons)).id == "deploy"
