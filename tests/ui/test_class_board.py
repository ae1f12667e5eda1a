"""The board of a class in the terminal, connected to its server."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest
from rich.cells import cell_len
from textual.events import Key
from textual.widgets import Input

from pghalab.classroom.address import SELF_SIGNED_NOTE
from pghalab.classroom.board import BoardRow
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.models import MAX_PARTICIPANTS
from pghalab.classroom.screens.board import ENDED, NOT_RUNNING
from pghalab.classroom.screens.board_widgets import Columns, render_row, render_work
from pghalab.classroom.status.messages import RecentCommand, ShownGoal
from pghalab.lab.host import json_lines
from tests.support.course.shipped import shipped_course
from tests.support.ui.class_board import ADDRESS, BOARD, PAGE, ROWS, board_app, served
from tests.support.ui.console import painted, until
from tests.support.ui.console import shown as shown_on


@pytest.fixture
def folder(tmp_path, own_state, monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)
    return tmp_path / "class"


def shown(app):
    class Shown:
        pass

    found = Shown()
    found.app = app
    options = app.screen.query("#participants")
    rows = [str(option.prompt) for option in options.first().options] if options else []
    return "\n".join([shown_on(found), *rows])


async def test_unexpected_error_of_an_action_is_logged(folder, monkeypatch, caplog):
    app = board_app(folder)
    monkeypatch.setattr(app, "suspend", lambda: 1 / 0)
    async with served(folder), app.run_test() as pilot:
        await until(pilot, lambda: "Team Lisbon" in shown(app))
        await app.screen.run_action("watch")
        await until(pilot, lambda: "ZeroDivisionError" in caplog.text)


async def test_board_lists_participants_and_runs_commands(folder):
    app = board_app(folder)
    async with served(folder) as server, app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "Team Lisbon" in shown(app))
        for text in (ADDRESS, "6 participants, 9 free places", "asked for help 3 min ago", "etcd has no quorum"):
            assert text in shown(app), text
        await pilot.press("down", "h")
        await until(pilot, lambda: server.done == [BoardCommand("helped", (2,))])
        # The selection follows the participant, not the line.
        server.board = replace(BOARD, rows=(BoardRow(9, "New", "class-a9", waiting=0), *ROWS))
        await until(pilot, lambda: "New" in shown(app))
        await pilot.press("p", "y")
        await until(pilot, lambda: server.done[-1] == BoardCommand("pause", (2,)))
        await pilot.press("m")
        await until(pilot, lambda: bool(app.screen.query(Input)))
        await pilot.press(*"Lunch", "enter")
        await until(pilot, lambda: server.done[-1] == BoardCommand("notice", (), "Lunch"))
        await pilot.press("a")
        await until(pilot, lambda: "Move all participants" in shown_on_app(app))
        await pilot.press("1", "enter")
        await until(pilot, lambda: "Move all participants to the start of lesson 1 Welcome?" in shown_on_app(app))
        await pilot.press("enter", "a")
        await until(pilot, lambda: "of which lesson?" in shown_on_app(app))
        assert server.done[-1].action == "notice", "No is the default"
        await pilot.press("1", "enter", "y")
        first = shipped_course().lessons[0].id
        await until(pilot, lambda: server.done[-1] == BoardCommand("lesson", (), first))
        await pilot.press("x")
        await until(pilot, lambda: "Remove Team Malmö from the class?" in shown_on_app(app))
        await pilot.press("enter", "x", "y")
        await until(pilot, lambda: server.done[-1] == BoardCommand("remove", (2,)))
        await pilot.press("enter")
        await until(pilot, lambda: "diagnose: done" in shown_on_app(app))
        await pilot.press("escape", "v")
        await until(pilot, lambda: "How many members can fail?" in shown_on_app(app))


def shown_on_app(app):
    return "\n".join(str(part.content) for part in app.screen.query("Static"))


async def test_projected_address_says_what_the_browser_will_ask(folder):
    app = board_app(folder)
    async with served(folder) as server, app.run_test(size=(80, 24)) as pilot:
        server.board = replace(BOARD, address_note=SELF_SIGNED_NOTE, free=8)
        await until(pilot, lambda: "8 free places" in shown(app))
        await pilot.press("c")
        await until(pilot, lambda: SELF_SIGNED_NOTE in shown_on_app(app))
        note = app.screen.query_one("#note")
        await until(pilot, lambda: note.region.height > 3)
        assert app.screen.region.contains_region(note.region)


@pytest.mark.parametrize(("key", "secret"), [("b", PAGE), ("C", "address: done")])
async def test_secret_address_is_shown_only_after_a_question(folder, key, secret):
    app = board_app(folder)
    async with served(folder), app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "Team Lisbon" in shown(app))
        for answer, expected in (("enter", ADDRESS), ("y", secret)):
            assert secret not in shown(app)
            await pilot.press(key)
            await until(pilot, lambda: "Do not project it." in shown_on_app(app))
            await pilot.press(answer)
            await until(pilot, lambda expected=expected: expected in shown_on_app(app))


@pytest.mark.parametrize(("key", "numbers"), [("p", (7,)), ("P", ())])
async def test_pause_warns_first_and_resume_does_not(folder, key, numbers):
    app = board_app(folder)
    async with served(folder) as server, app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "Team Lisbon" in shown(app))
        for answer in ("enter", "y"):
            await pilot.press(key)
            await until(pilot, lambda: "closes their shells" in shown_on_app(app))
            await pilot.press(answer)
        server.board = replace(BOARD, rows=tuple(replace(row, paused=True) for row in ROWS))
        await until(pilot, lambda: "paused" in shown(app))
        await pilot.press(key)
        await until(pilot, lambda: server.done == [BoardCommand("pause", numbers), BoardCommand("resume", numbers)])


async def test_ended_class_is_not_started_again(folder):
    app = board_app(folder)
    async with app.run_test(size=(80, 24)) as pilot:
        async with served(folder) as server:
            await until(pilot, lambda: "Team Lisbon" in shown(app))
            # The server ends before the next update.
            server.board = replace(BOARD, ended=True)
        await until(pilot, lambda: ENDED in shown(app))


async def test_board_reports_a_server_that_is_not_running(folder):
    app = board_app(folder)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: NOT_RUNNING in shown(app))
        async with served(folder):
            await until(pilot, lambda: NOT_RUNNING not in shown(app) and "Team Lisbon" in shown(app))
        await until(pilot, lambda: NOT_RUNNING in shown(app))
        assert "Team Lisbon" in shown(app)


async def test_board_that_closes_ignores_its_server(folder):
    app = board_app(folder)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: NOT_RUNNING in shown(app))
        board = app.screen
        await app._shutdown()
        board._receive(None)


@pytest.mark.parametrize("size", [(80, 24), (120, 40), (200, 50)], ids=str)
def test_board(folder, snap_compare, size):
    app = board_app(folder)
    tasks = []

    async def serve():
        async with served(folder):
            await asyncio.Event().wait()

    async def run(pilot):
        tasks.append(asyncio.create_task(serve()))
        await until(pilot, lambda: "Team Lisbon" in shown(app))

    assert snap_compare(app, terminal_size=size, run_before=run)


def test_columns_are_aligned_for_any_name():
    rows = [replace(ROWS[2], name=name) for name in ("Team Oslo", "山田太郎" * 5, "Team Malmö\x1b[31m", "x" * 80)]
    columns = Columns.fit(rows, 78)
    lines = [render_row(row, columns) for row in rows]
    assert {line.cell_length for line in lines} == {78}
    assert len({cell_len(line.plain.partition("9 Write")[0]) for line in lines}) == 1


def test_activity_is_complete_if_there_is_room():
    columns = Columns.fit(ROWS, 118)
    assert any("moving to lesson 15" in render_row(row, columns).plain for row in ROWS)


@pytest.mark.parametrize(("keys", "confirmation", "numbers"), [("a15", ["y"], ()), ("l715", [], (7,))])
async def test_list_of_lessons_takes_numbers(folder, keys, confirmation, numbers):
    app = board_app(folder)
    async with served(folder) as server, app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "Team Lisbon" in shown(app))
        # A busy machine reads several keys at once.
        for key in keys:
            app.post_message(Key(key, key))
        await until(pilot, lambda: "15  Failover" in painted(pilot) and "Enter selects" in painted(pilot))
        await pilot.press("enter", *confirmation)
        await until(pilot, lambda: server.done)
        assert server.done == [BoardCommand("lesson", numbers, "failover")]


STUCK = replace(
    ROWS[0],
    goals=(
        ShownGoal("✓", "The file has the name of pgha4"),
        ShownGoal("○", "It listens on pgha4's address", ("listen-peer-urls is wrong; " * 30 + "the end.",)),
        ShownGoal("!", "The token must stay."),
    ),
    commands=(RecentCommand("root@pgha4", "cat first"), RecentCommand("root@pgha4", "echo [bold]x\x1b[31m", 1)),
)


async def test_small_board_keeps_the_list_the_open_goals_and_the_last_command(folder):
    app = board_app(folder)
    async with served(folder) as server, app.run_test(size=(80, 24)) as pilot:
        server.board = replace(BOARD, rows=(STUCK, *ROWS[1:]))
        await until(pilot, lambda: "root@pgha4$ echo [bold]x · exit status 1" in painted(pilot))
        for text in ("Team Bern", "○ It listens", "listen-peer-urls is wrong", "! The token must stay."):
            assert text in painted(pilot), text
        await pilot.press("enter")
        await until(pilot, lambda: "diagnose: done" in painted(pilot) and "✓ The file has" in painted(pilot))
        await pilot.press("end")
        await until(pilot, lambda: all(text in painted(pilot) for text in ("the end.", "cat first", "closes this")))


@pytest.mark.parametrize("height", range(20))
def test_goals_and_commands_fit_their_rows(height):
    lines = render_work(STUCK, 78, height)
    assert len(lines) <= height and all(line.cell_length <= 78 for line in lines)


async def test_board_of_the_largest_class_reaches_the_terminal(folder):
    app = board_app(folder)
    commands = (RecentCommand("root@pgha4", "x" * 300),) * 5
    rows = tuple(replace(STUCK, number=number, commands=commands) for number in range(1, MAX_PARTICIPANTS + 1))
    async with served(folder) as server:
        server.board = replace(BOARD, rows=rows)
        async with app.run_test() as pilot:
            await until(pilot, lambda: "200 participants" in shown(app))
