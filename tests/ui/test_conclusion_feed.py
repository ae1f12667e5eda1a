"""The audience's page keeps the answer to a prediction, and shows the conclusion and the rules."""

import json

from pghalab.presenter.audience.entries import RECAP
from pghalab.presenter.audience.feed import PageFeed
from pghalab.presenter.audience.page_state import AudiencePageState
from tests.support.fake_lab.experiment_lesson import ANSWER, RULE, URL, WITHHELD
from tests.support.ui.presentation import presentation


def read_stream(feed):
    """Return all that a new viewer receives."""
    feed.update()
    page = AudiencePageState()
    for entry in feed._entries.values():
        page.set_entry(entry)
    return page.changes_since(0)[1].decode()


async def test_page_gets_the_answer_with_the_experiment(create_experiment_console):
    async with presentation(create_experiment_console()) as tester:
        feed = PageFeed(tester.presentation.session)
        feed.follow(tester.presentation.status)
        await tester.wait_for("text", "own/predict")
        assert tester.presentation.notes.does.startswith("next step"), "there are no votes to show"
        await tester.press("pagedown")
        await tester.wait_for("ready", "own/measure")
        assert json.dumps(WITHHELD) in read_stream(feed)
        assert ANSWER not in read_stream(feed) and feed._entries["own/predict"].question.right is None
        await tester.press("pagedown")
        await tester.wait_for("result", "own/measure")
        assert RULE not in read_stream(feed)
        (prediction,) = feed._entries["own/measure"].predictions
        assert (prediction.question.right, prediction.explanation) == (1, ANSWER)
        assert feed._entries["own/predict"].question.right == 1
        await tester.press("pagedown")
        await tester.wait_for("text", "own/crash-at-work")
        assert all(text in read_stream(feed) for text in (RULE, URL, "27.2 s outage"))
        await tester.press("pagedown")
        await tester.wait_for("recap")
        feed.update()
        assert feed._status.current == RECAP and RULE in feed._entries[RECAP].text
        status = tester.presentation.notes
        assert (status.title, status.notes) == ("What to remember", f"A crash: {RULE}")
