"""A look at another lesson, and at earlier pages."""

from tests.support.cluster import views
from tests.support.fake_lab.talk import talk

UNFINISHED = "Lesson 4, “Crash”, is unfinished."


def record_lab(talk_harness):
    return list(talk_harness.lab.acted), list(talk_harness.runner.ran), dict(talk_harness.lab.nodes["pgha1"].processes)


async def test_look_changes_nothing_and_returns_to_the_place(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("kill", "result")
        before = record_lab(talk_harness)
        remaining = tester.notes.remaining
        tester.presentation.jump("switch")
        assert tester.notes.remaining == remaining
        assert tester.presentation.position.step.id == "why" and tester.notes.detour == "lesson 4, step 2"
        tester.presentation.press("next")
        assert tester.is_at("text") and not tester.presentation.player.is_busy, "a command waits for its key"
        tester.presentation.jump("crash")
        assert (tester.presentation.position.step.id, tester.presentation.position.phase, tester.notes.detour) == (
            "kill",
            "result",
            "",
        )
        assert record_lab(talk_harness) == before and [
            lesson.id for lesson in tester.presentation.position.playlist.lessons
        ] == ["crash"]
        tester.presentation.press("back")
        assert tester.notes.looking == "kill", "the pages of the detour are not part of the talk"


async def test_talk_that_ends_during_a_detour_continues_at_its_place(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("explain")
        tester.presentation.jump("switch")
        tester.presentation.press("next")
    async with talk(talk_harness, "crash") as tester:
        await tester.wait_for("text", "explain")


async def test_end_of_an_earlier_lesson_returns_to_the_place(talk_harness):
    async with talk(talk_harness, "intro", "switch", "crash") as tester:
        await tester.go_to("explain")
        tester.presentation.jump("intro")
        tester.presentation.press("next")
        assert tester.presentation.position.step.id == "explain" and tester.presentation.position.suspension is None


async def test_step_of_a_detour_asks_before_it_ends_the_lesson(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("explain")
        before = record_lab(talk_harness)
        tester.presentation.jump("switch")
        tester.presentation.press("next")
        tester.presentation.press("next")
        await tester.answer(UNFINISHED, yes=False)
        assert tester.presentation.position.step.id == "unswitch" and record_lab(talk_harness) == before
        tester.presentation.jump("switch")
        tester.presentation.press("next")
        tester.presentation.press("next")
        await tester.answer(UNFINISHED, yes=True)
        await tester.wait_for("ready", "move")
        assert "pgbouncer" not in talk_harness.lab.nodes["pgha1"].processes and not tester.session.state.is_done("kill")
        assert tester.presentation.position.suspension is None


async def test_jump_ahead_prepares_the_lab_at_its_first_command(talk_harness):
    async with talk(talk_harness, "build", "crash") as tester:
        await tester.wait_for("text", "plan")
        tester.presentation.jump("crash")
        tester.presentation.press("next")
        assert talk_harness.runner.ran == []
        tester.presentation.press("next")
        await tester.wait_for("ready", "kill")
        assert [ran.step for ran in talk_harness.runner.ran] == ["install"]


async def test_earlier_page_has_its_cluster_and_its_notes(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.wait_for("text", "predict")
        talk_harness.feed(views.nodes(), views.etcd(), views.patroni(leader="pgha1"))
        await tester.go_to("kill", "ready")
        tester.presentation.press("next")
        await tester.wait_for("result")
        talk_harness.feed(views.patroni(leader="pgha2", streaming=1))
        await tester.go_to("explain")
        talk_harness.feed(views.patroni(leader="pgha3"))
        pages = []
        for _ in range(3):
            tester.presentation.press("back")
            leader = tester.presentation.slide.find_cluster().cluster.patroni.value.leader
            assert tester.presentation.slide.state.text("{{leader}}") == leader
            pages.append((tester.notes.at, leader, [goal.reached for goal in tester.notes.goals]))
        assert pages == [(2, "pgha2", [True]), (2, "pgha1", [False]), (1, "pgha1", [])]
        assert (tester.notes.title, tester.notes.notes) == ("Read predict", "Say: predict.")
        tester.presentation.press("cluster")
        assert tester.presentation.slide.find_cluster().cluster.patroni.value.leader == "pgha3", "the panes are live"


async def test_page_of_another_presentation_has_no_cluster(talk_harness):
    async with talk(talk_harness, "crash") as tester:
        await tester.go_to("explain")
    async with talk(talk_harness, "crash") as tester:
        await tester.wait_for("text", "explain")
        tester.presentation.press("back")
        assert tester.presentation.slide.find_cluster() is None
