"""The content of the audience's page, from the session to `pghalab serve`."""

import asyncio
import json

import pytest

from pghalab.cluster.map.drawing import draw_map
from pghalab.cluster.models import ClusterState
from pghalab.course.running.run_options import RunOptions
from pghalab.course.step_lookup import find_lessons
from pghalab.presenter.audience.feed import PageFeed
from pghalab.presenter.audience.feed_client import FeedClient
from pghalab.presenter.audience.page_map import SMALL_COLUMNS, build_map
from pghalab.presenter.audience.page_state import AudiencePageState
from pghalab.presenter.audience.redaction import AudienceRedactor
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.status import LEFT_OUT, GoalStatus
from pghalab.session.events import QuestionHidden, QuestionShown, VotesCounted
from tests.support.cluster import views
from tests.support.course.sample_steps import ASKS, PRINTS, READ, START
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.talk import talk
from tests.support.session.lifecycle import opened
from tests.support.session.page_feed import connected, following, serve_page
from tests.support.session.presentation import presentation
from tests.support.session.shells import shell_tester
from tests.support.waiting import until


async def test_step_is_an_entry_with_command_output_and_checks(harness):
    async with opened(harness, START) as (session, _), following(session, harness) as page:
        session.progress_actions.open_step("start")
        await page.until(lambda: page.entry("start", command="start etcd", where="postgres@pgha1", output=""))
        assert page.entries["start"]["text"].endswith("Prose.")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        assert session.task_runner.run_step("start", RunOptions(again=True))
        await page.until(lambda: page.entry("start", status="done") and page.entries["start"]["checks"])
        assert {check["result"] for check in page.entries["start"]["checks"]} == {"holds"}
        assert page.page["current"] == "start"
        session.task_runner.runs["start"].command = "start etcd as it ran"
        session.bus.notice("the leader has changed")
        await page.until(lambda: page.entry("start", command="start etcd as it ran", where="postgres@pgha1"))


async def test_entry_has_side_remarks_and_the_quorum_table_but_no_text_for_the_console(harness):
    table = f"{READ}\nwidget: quorum-table\nasides: Prose"
    setup = START.replace("kind: command", "kind: lab") + "\nconsole_only: [Prose, After]"
    async with opened(harness, table, setup) as (session, _), following(session, harness) as page:
        session.progress_actions.open_step("read")
        await page.until(lambda: page.entry("read"))
        assert "Prose." in page.entries["read"]["text"] and "| 5 | 3 | 2 |" in page.entries["read"]["text"]
        session.progress_actions.open_step("start")
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        assert session.task_runner.run_step("start", RunOptions(again=True))
        await page.until(lambda: page.entry("start", status="done"))
        assert page.entry("start", text="", action="", explanation="")


def observe(writes):
    """Return a cluster with a writer before, during or after a failover."""
    return ClusterState(**dict([views.nodes(), views.etcd(), views.patroni(), views.writes(writes)]))


def read_lines(lines):
    return ["".join(cell.text for cell in line) for line in lines]


async def test_page_has_the_map_of_the_console_and_an_alarm_while_the_shop_is_down(harness):
    async with opened(harness, START) as (session, _):
        feed = PageFeed(session)
        session.state.cluster = cluster = observe(2)
        status = feed._build_status()
        assert (
            status.map.small == draw_map(cluster, SMALL_COLUMNS) and "471 rows lost" in read_lines(status.map.large)[0]
        )
        assert "pgha1: leader" in status.map.description and "key ★ pgha1" in status.map.description
        assert "the shop is writing to pgha2" in status.cluster and not status.alarm
        assert "nodes up" not in status.cluster, "the map shows that"
        session.state.cluster = observe(2)
        assert feed._build_status() == status, "a quiet cluster sends nothing"
        session.state.cluster = observe(1)
        status = feed._build_status()
        assert status.alarm and status.cluster.startswith("✗ the shop cannot write: down")


def test_map_covers_private_names_and_keeps_its_columns():
    cluster = observe(2)
    covered = build_map(cluster, AudienceRedactor((), {"pgha3": "(this machine)"}))
    assert "pgha3" not in repr(covered)
    expected = [line.replace("pgha3", "•••••") for line in read_lines(draw_map(cluster, SMALL_COLUMNS))]
    assert read_lines(covered.small) == expected


async def test_goal_replaces_the_checks_and_is_reached_by_this_run_only(harness_with_shells):
    harness = harness_with_shells
    goal = "pgha1 has its etcd"
    async with presentation(harness, f"{START}\n    goal: {goal}") as tester:
        serve_page(tester.session).follow(tester.presentation.status)
        async with connected(harness) as page:
            await tester.wait_for("text")
            await page.until(lambda: page.entry("start", checks=[{"text": goal, "result": "pending"}]))
            await tester.run_command()
            await tester.wait_for("result")
            await page.until(lambda: page.entry("start", checks=[{"text": goal, "result": "holds"}]))
            assert tester.notes.goals == (GoalStatus(goal, reached=True),)
            tester.presentation.press("restart")
            await tester.answer("past the start", yes=False)
            await tester.wait_for("text")
            await page.until(lambda: page.entry("start", checks=[{"text": goal, "result": "pending"}]))


async def test_page_follows_the_title_page_and_marks_a_command_that_did_not_run(harness_with_shells):
    harness_with_shells.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness_with_shells, START, titled=True) as tester:
        serve_page(tester.session).follow(tester.presentation.status)
        async with connected(harness_with_shells) as page:
            await page.until(lambda: page.entry("_title"))
            assert page.entries["_title"]["text"].startswith("- A lesson\n\nFollows ")
            assert page.page["current"] == "_title" and "start" not in page.entries
            tester.presentation.press("next")
            await tester.wait_for("text")
            tester.presentation.press("next")
            await page.until(lambda: page.entry("start", status=LEFT_OUT, output=""))


async def test_entry_is_headed_by_the_lessons_title_and_marks_a_solution(harness_with_shells):
    exercise = START.replace("kind: command", "kind: repair") + "\nhints: [Start it.]"
    async with presentation(harness_with_shells, exercise) as tester:
        serve_page(tester.session).follow(tester.presentation.status)
        step = tester.presentation.position.step.id
        async with connected(harness_with_shells) as page:
            await page.until(lambda: page.entry(step, lesson="A lesson", command="", is_solution=False))
            await tester.run_command()
            await tester.wait_for("result")
            await page.until(lambda: page.entry(step, is_solution=True))


async def test_server_that_starts_later_shows_earlier_steps(harness):
    async with opened(harness, ASKS, START) as (session, _):
        serve_page(session)
        for step in ("asks", "start"):
            session.progress_actions.open_step(step)
            session.bus.notice("something happened")
        async with connected(harness) as page:
            await page.until(lambda: len(page.entries) == 2)
            assert page.page["current"] == "start"


async def test_output_of_a_typed_command_arrives_without_secrets(harness):
    async with shell_tester(harness, PRINTS) as tester, following(tester.session, harness) as page:
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        terminal.begin("etcdctl member list")
        terminal.say(b"first\r\npassword=hunter2222\r\n")
        await page.until(lambda: page.entry("prints", status="running") and page.entries["prints"]["output"])
        assert page.entries["prints"]["output"] == "first\npassword=(removed)"
        terminal.finish()


async def test_running_command_names_the_leader_of_its_start(harness):
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with (
        shell_tester(harness, PRINTS.replace("member list", "--leader {{leader}}")) as tester,
        following(tester.session, harness) as page,
    ):
        session = tester.session
        session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        for leader in ("pgha2", "pgha3"):
            harness.feed_leader(leader)
            if leader == "pgha2":
                terminal.begin("etcdctl --leader pgha2")
                await tester.published.until(session.command_tracker.running_command)
        terminal.say(b"switching\r\n")
        await page.until(lambda: page.entry("prints", command="etcdctl --leader pgha2", output="switching"))
        terminal.finish()


async def test_other_commands_of_the_presenter_are_not_shown(harness):
    async with shell_tester(harness, PRINTS) as tester, connected(harness) as page:
        feed = serve_page(tester.session)
        tester.session.progress_actions.open_step("prints")
        _, terminal = await tester.open()
        terminal.begin("cat diary")
        terminal.say(b"dear diary\r\n")
        await page.until(lambda: page.entry("prints"))
        await tester.published.until(tester.session.command_tracker.running_command)
        feed.update()
        assert "diary" not in json.dumps(page.entries) + str(feed._entries)
        terminal.finish()


async def test_votes_are_hidden_until_the_question_is_answered(harness):
    async with opened(harness, ASKS) as (session, published), following(session, harness) as page:
        session.bus.publish(QuestionShown("asks", "How many?", ("one", "two"), 5.0))
        await page.until(lambda: page.entry("asks") and page.entries["asks"]["question"]["open"])
        page.send({"votes": {"step": "early", "counts": [9, 9]}})
        page.send({"votes": {"step": "asks", "counts": [1, 2]}})
        page.send({"viewers": 3})
        page.send({"address": "http://127.0.0.1:1/abcd2345/"})
        await published.until(lambda: session.state.viewers == 3 and session.state.page_address)
        assert session.state.participants == 0
        assert [event.counts for event in published.events if isinstance(event, VotesCounted)] == [(1, 2)]
        assert page.entries["asks"]["question"]["votes"] == []
        session.bus.publish(QuestionHidden("asks"))
        session.progress_actions.answer("asks", 1)
        await page.until(lambda: page.entries["asks"]["question"]["votes"] == [1, 2])
        assert page.entries["asks"]["question"]["right"] == 1 and page.entries["asks"]["explanation"] == "Yes."


async def test_failure_in_a_presentation_is_not_shown(harness_with_shells, monkeypatch):
    harness = harness_with_shells
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: "permission denied\n"))
    async with presentation(harness, START) as tester:
        feed = serve_page(tester.session)
        feed.follow(tester.presentation.status)
        async with connected(harness) as page:
            await tester.wait_for("text")
            # etcd does not start, so the check fails.
            await tester.run_command()
            await tester.wait_for("failed")
            await tester.published.until(lambda: tester.session.task_runner.runs["start"].outcome == "failed")
            feed.update()
            assert [result.ok for result in tester.session.state.statuses["start"].results] == [False]
            await page.until(lambda: page.entry("start", output="permission denied", status=""))
            assert [check["result"] for check in page.entries["start"]["checks"]] == ["pending"]
            assert "not running" not in json.dumps(page.entries["start"])
            feed.follow(None)
            await page.until(lambda: page.entry("start", status="failed"))
            assert [check["result"] for check in page.entries["start"]["checks"]] == ["fails"]


async def test_explanation_follows_the_result_of_a_presented_step(harness_with_shells):
    harness = harness_with_shells
    harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
    async with presentation(harness, START) as tester:
        feed = serve_page(tester.session)
        feed.follow(tester.presentation.status)
        async with connected(harness) as page:
            await tester.wait_for("text")
            await page.until(lambda: page.entry("start", explanation=""))
            tester.presentation.press("next")
            await tester.wait_for("result")
            await page.until(lambda: page.entry("start", explanation="After."))


async def test_handout_is_offered_once_the_last_answer_of_its_lesson_is_shown(harness_with_shells):
    harness = harness_with_shells
    async with presentation(harness, READ, ASKS) as tester:
        feed = serve_page(tester.session)
        feed.follow(tester.presentation.status)
        async with connected(harness) as page:
            await tester.wait_for("text")
            await tester.go_to("asks")
            await page.until(lambda: page.entry("asks"))
            assert feed._handout.lessons == ()
            await tester.go_to("asks", "result")
            await page.until(lambda: page.handout)
        async with connected(harness) as late:
            await late.until(lambda: late.handout)
        folder = tester.session.state.course.lessons[0].path.parent
        assert late.handout == page.handout == {"course_folder": str(folder), "lessons": ["one"], "has_optional": True}


async def test_late_server_gets_the_lessons_in_the_order_of_the_talk(talk_harness, monkeypatch):
    def reverse(course, names):
        return Playlist(course, find_lessons(course, names)[::-1])

    monkeypatch.setattr("tests.support.session.presentation.create_playlist", reverse)
    async with talk(talk_harness, "intro", "build") as tester:
        serve_page(tester.session).follow(tester.presentation.status)
        await tester.wait_for("text")
        await tester.go_to("hello")
        async with connected(talk_harness) as page:
            await page.until(lambda: page.handout and page.entry("hello") and page.entry("install"))
        assert page.handout["lessons"] == ["build", "intro"]
        assert page.entries["install"]["position"] < page.entries["hello"]["position"]


async def test_votes_of_two_servers_count_together(harness):
    async with (
        opened(harness, ASKS) as (session, published),
        following(session, harness) as first,
        connected(harness) as second,
    ):
        session.bus.publish(QuestionShown("asks", "How many?", ("one", "two"), 5.0))
        for page, counts in ((first, [1, 2]), (second, [3, 0])):
            await page.until(lambda page=page: page.entry("asks"))
            page.send({"votes": {"step": "asks", "counts": counts}})
        await published.until(lambda: VotesCounted("asks", (4, 2)) in published.events)


async def test_address_of_a_stopped_server_is_forgotten(harness):
    async with opened(harness, START) as (session, published), following(session, harness) as first:
        first.send({"address": "http://127.0.0.1:1/abcd2345/"})
        await published.until(lambda: session.state.page_address)
        async with connected(harness) as second:
            second.send({"address": "http://127.0.0.1:2/abcd2345/"})
            await published.until(lambda: ":2/" in session.state.page_address)
        await published.until(lambda: ":1/" in session.state.page_address)


@pytest.mark.parametrize(
    "message", [{"do": "next"}, {"viewers": -1}, {"votes": {"step": "x", "counts": ["1"]}}, {"address": "x" * 1000}]
)
async def test_unexpected_messages_end_the_connection(harness, message):
    async with opened(harness, START) as (session, _), following(session, harness) as page:
        page.send(message)
        async with asyncio.timeout(5):
            while await page.reader.readline():
                pass


async def test_failed_update_ends_the_connection(harness, monkeypatch, caplog):
    def fails():
        raise RuntimeError("a fault of ours")

    async with opened(harness, START) as (session, _):
        feed = serve_page(session)
        async with connected(harness) as page:
            await page.until(lambda: page.page)
            monkeypatch.setattr(feed, "update", fails)
            async with asyncio.timeout(5):
                while await page.reader.readline():
                    pass
    assert "a fault of ours" in caplog.text


async def test_client_keeps_the_page_and_reports_to_the_console(harness):
    page = AudiencePageState()
    client = FeedClient(harness.folder, page, "http://127.0.0.1:1/abcd2345/")
    running = asyncio.ensure_future(client.run())
    try:
        async with opened(harness, START) as (session, published):
            serve_page(session)
            session.progress_actions.open_step("start")
            await published.until(lambda: b'"step": "start"' in page.changes_since(0)[1])
            with page.viewer():
                await published.until(lambda: session.state.viewers == 1)
            assert session.state.page_address == "http://127.0.0.1:1/abcd2345/"
        await until(lambda: page.notice)
    finally:
        running.cancel()
