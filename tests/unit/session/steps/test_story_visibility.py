"""Each way by which Patroni's decisions could give away a fault or an answer."""

import time
from dataclasses import replace
from pathlib import Path

import pytest

import pghalab
from pghalab.cluster.models import ClusterEvent
from pghalab.course.journal.reader import read_journal, read_recent_events
from pghalab.course.progress.step_status import StepStatus, StepStatuses
from pghalab.session.events import QuestionHidden, QuestionShown
from pghalab.session.state import SessionState
from pghalab.session.steps.fault_concealment import hide_causes
from pghalab.session.steps.story_visibility import is_story_secret
from pghalab.suggested_commands import NIGHT_LAB
from tests.support.cluster.stories import find_state, list_updates, play_failure
from tests.support.course.sample_steps import ASKS, READ
from tests.support.course.shipped import shipped_course
from tests.support.session.lifecycle import opened
from tests.support.session.page_feed import following
from tests.support.session.status_reporter import reporting

DECISION = ClusterEvent(
    round(time.time()), "decision", "gave it away", False, "pgha1", "gave it away", decision="no-etcd"
)


@pytest.mark.parametrize(
    ("shown", "done", "is_secret"),
    [
        ("first-estimate", [], True),
        ("first-kill", [], False),
        ("faults-1-repair", ["faults-1"], True),
        ("faults-1-repair", ["faults-1", "faults-1-repair"], False),
        ("why-night", [], True),
        ("why-logs", ["why-night", "why-question"], True),
        ("why-collect", ["why-night"], True),
        ("why-collect", ["why-night", "why-question"], False),
    ],
)
def test_shipped_lessons_keep_their_secrets(shown, done, is_secret):
    state = SessionState("pgha")
    state.course = shipped_course()
    state.shown = shown
    state.use_statuses(StepStatuses(state.course))
    state.statuses.update({step: StepStatus("done") for step in done})
    assert is_story_secret(state) is is_secret


def test_exercise_hides_the_countdown_that_only_the_log_has_started():
    cluster = next(state for state in play_failure("cut-etcd-and-replicas") if state.patroni.value.lease_left)
    hidden = hide_causes(cluster)
    assert hidden.patroni.value.lease_left is None
    assert "DCS" in repr(cluster) and "DCS" not in repr(hidden)


async def test_open_question_hides_decisions_at_once(harness):
    async with opened(harness, READ, ASKS) as (session, _):
        actions = session.progress_actions
        actions.open_step("read")
        harness.feed(("event", DECISION))
        assert session.state.cluster.events == (DECISION,)
        published = []
        session.bus.listen(published.append)
        actions.open_step("asks")
        assert session.state.cluster.events == ()
        harness.feed(("event", replace(DECISION, node="pgha2")))
        assert DECISION.text not in repr(published)
        actions.answer("asks", 1)
        assert len(session.state.cluster.events) == 2
        # A presenter, and the instructor of a class, can ask a question that is done.
        session.bus.publish(QuestionShown("asks", "How many?", (), 0.0))
        assert session.state.cluster.events == ()
        session.bus.publish(QuestionHidden("asks"))
        assert session.state.cluster.events
        actions.set_presented_question("asks")
        assert session.state.cluster.events == ()


async def test_audience_board_and_exports_get_no_decision(harness):
    async with opened(harness, READ) as (session, _), following(session, harness) as page:
        harness.feed(("event", DECISION), *list_updates(find_state("crash", "waiting")))
        await page.until(lambda: "expires in" in repr(page.page))
        journal = harness.runner.journal
        assert DECISION in read_recent_events(journal)
        for output in (
            page.page,
            page.entries,
            reporting(session).build_status(),
            read_journal(journal, shipped_course()).entries,
        ):
            assert DECISION.text not in repr(output) and "are waiting" not in repr(output)


def test_nights_have_no_view_of_the_story():
    package = Path(pghalab.__file__).parent
    for path in [*package.glob("oncall/*.py"), *package.glob("screens/oncall/*.py")]:
        for name in (".story", "live_pane", "cluster_watcher", "record_cluster"):
            assert name not in path.read_text(), path


def test_presented_night_has_no_story():
    assert is_story_secret(SessionState(NIGHT_LAB))
    assert not is_story_secret(SessionState("pgha"))
