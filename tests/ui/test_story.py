"""The story of a failure: the widget, and its place on each screen."""

import pytest
from textual import events
from textual.app import App

from pghalab.cluster.models import ClusterEvent
from pghalab.screens.history import HistoryScreen
from pghalab.widgets.live_pane import EventsPane
from pghalab.widgets.story import StoryView
from tests.support.cluster.stories import find_state, list_updates, play_failure
from tests.support.ui.console import at_step, opened, until
from tests.support.ui.presentation import kill_leader, presentation
from tests.support.ui.screen_text import lines, text


class StoryApp(App):
    CSS = "StoryView { height: 5; }"

    def compose(self):
        yield StoryView()


async def test_story_keeps_the_newest_in_view_and_scrolls_by_whole_entries(monkeypatch):
    first, *_, last = play_failure("crash")
    since = first.nodes.at
    own = [ClusterEvent(since, "action", "crashed pgha1", True, node="you", evidence="$ pkill [bold]x")]
    app = StoryApp()
    async with app.run_test(size=(80, 5)) as pilot:
        story = app.query_one(StoryView)
        story.show(find_state("crash", "waiting"), since=since, own=own)
        await until(pilot, lambda: "you" in text(app))
        assert [line.rstrip() for line in lines(app)] == [
            " 0 s  you   crashed pgha1",
            "      $ pkill [bold]x",
            " 1 s  pgha2 and pgha3 waited, as pgha1's key was still valid. (inferred)",
            '      "no action. I am (pgha3), a secondary, and following a leader (pgha1)"',
            "now   pgha2 and pgha3 are waiting for pgha1's key to expire. (inferred)",
        ]
        story.show(last, since=since, own=own)
        await until(pilot, lambda: "now   pgha2 is the leader" in text(app))
        while "you" not in (before := text(app)):
            assert lines(app)[0][2:4] == " s"
            story.post_message(events.MouseScrollUp(story, 0, 0, 0, 0, 0, False, False, False))
            await until(pilot, lambda before=before: text(app) != before)
        story.scroll_lines(100)
        await until(pilot, lambda: "now   pgha2 is the leader" in text(app))
        monkeypatch.setattr(story, "refresh", lambda **_: pytest.fail("an unchanged story was repainted"))
        story.show(last, since=since, own=own)
        monkeypatch.undo()


@pytest.mark.parametrize("size", [(80, 24), (120, 40)], ids=str)
async def test_lesson_and_cluster_view_tell_a_failure_until_a_question_opens(crash, size):
    app = crash.app
    async with app.run_test(size=size) as pilot:
        screen = await at_step(crash, pilot, "kill")
        crash.feed(*list_updates(find_state("crash", "waiting")))
        await until(pilot, lambda: "are waiting" in text(app) and '"no action.' in text(app))
        await pilot.press("escape", "v")
        await until(pilot, lambda: app.screen is not screen and "are waiting" in text(app))
        screen = await at_step(crash, pilot, "kill")
        app.session.cluster_watcher.pause(True)
        screen.go_to("predict")
        await until(pilot, lambda: "A moment." in text(app))
        assert "are waiting" not in text(app) and "no action" not in text(app)


async def test_exercise_has_no_story_in_the_lesson_the_events_or_the_history(exercise_console):
    app = exercise_console.app
    exercise_console.done = ["third-break"]
    async with app.run_test(size=(200, 50)) as pilot:
        await at_step(exercise_console, pilot, "third-repair")
        exercise_console.feed(*list_updates(find_state("cut-etcd-and-replicas", "behind")))
        await pilot.press("7")
        await until(pilot, lambda: "no longer holds" in text(app))
        assert "WAL" not in text(app) and "DCS" not in text(app)
        await pilot.press("m")
        await until(pilot, lambda: isinstance(app.screen, HistoryScreen) and "moment" in text(app))
        shown = app.screen.query_one(EventsPane).cluster.events
        assert shown and not any(event.decision for event in shown)


@pytest.mark.parametrize("size", [(80, 24), (100, 28)], ids=str)
async def test_projector_has_the_story_below_the_boxes(crash, size):
    async with presentation(crash, size) as tester:
        await kill_leader(tester)
        crash.feed(*list_updates(find_state("crash", "waiting")))
        await tester.wait_for_text("killall patroni", "╭", "are waiting", '"no action.')


async def test_long_story_leaves_the_tables_their_rows(crash):
    async with crash.app.run_test(size=(120, 40)) as pilot:
        await opened(crash, pilot)
        crash.feed(*list_updates(play_failure("crash-two-sync")[-1]))
        await pilot.press("v")
        await until(pilot, lambda: "is the leader, and" in text(crash.app))
        assert "[6] Patroni" in text(crash.app)
