"""The board of a sample class, and a server for it."""

import asyncio
from contextlib import asynccontextmanager, suppress

from pghalab.classroom.board import Board, BoardRow, LessonCount, Poll, PollOption
from pghalab.classroom.board_server import BoardServer
from pghalab.classroom.screens.board import BoardApp
from pghalab.classroom.status.messages import RecentCommand, ShownGoal
from pghalab.course.audience_answers import ValueCount
from tests.support.course.shipped import shipped_course

ADDRESS = "http://192.168.1.20:8080/k7mq2xwp/"
PAGE = "http://192.168.1.20:8080/s3cr3tbd/"
CLUSTER = "● 5 of 5 nodes up · etcd 5 of 5, quorum · ★ pgha1 leads, timeline 1, 2 streaming"
GOALS = (
    ShownGoal("✓", "etcd is running on pgha1"),
    ShownGoal("✗", "etcd is running on the other members", ("On pgha3, pgha4 and pgha5, etcd is not running.",)),
)
COMMANDS = (
    RecentCommand("postgres@pgha1", "ssh pgha3 ectd --config-file /pgha/config/etcd.yaml", 127),
    RecentCommand("postgres@pgha1", "less /var/log/etcd/etcd.log", running=True),
)
ROWS = (
    BoardRow(
        7, "Team Lisbon", "class-a7", "here", "8 Start etcd", "Start the members", "3/9", 14, 3, True, 4, 2,
        "● 5 of 5 nodes up · etcd has no quorum: 2 of 5 members alive, 3 needed", "broken", 3,
        goals=GOALS, commands=COMMANDS,
    ),
    BoardRow(
        2, "Team Malmö", "class-a2", "here", "8 Start etcd", "Look at the status of the cluster", "5/9", 9, 2, True,
        1, 0, "● 5 of 5 nodes up · etcd 4 of 5, quorum", "degraded",
    ),
    BoardRow(1, "Team Oslo", "class-a1", "here", "9 Configure Patroni", "Write the file", "2/7", 1, 2, cluster=CLUSTER,
             health="healthy", failed_steps=("8 Start the members",), skipped_steps=("8 List the members",)),
    BoardRow(4, "Team Rome", "class-a4", "away", "10 The first leader", "Start Patroni on pgha1", "1/9", 0, 3,
             cluster=CLUSTER, health="healthy"),
    BoardRow(5, "Team Paris", "class-a5", "here", "9 Configure Patroni", "Write the file", "2/7", 2, 2,
             activity="moving to lesson 15"),
    BoardRow(6, "Team Bern", "class-a6"),
)  # fmt: skip
BOARD = Board(
    address=ADDRESS,
    page=PAGE,
    free=9,
    rows=ROWS,
    lessons=(
        LessonCount(8, "Start etcd", 2),
        LessonCount(9, "Configure Patroni", 2),
        LessonCount(10, "The first leader", 1),
    ),
    polls=(
        Poll(
            "quorum",
            "8 Start etcd",
            "How many members can fail?",
            12,
            (PollOption("one", 2, False), PollOption("two", 10, True)),
        ),
        Poll(
            "outage",
            "12 Failover",
            "How long is the outage?",
            3,
            estimates=(ValueCount("5 s", 2), ValueCount("30.5 s", 0), ValueCount("60 s", 1)),
        ),
    ),
)


class Class:
    """The server of a class, without labs."""

    def __init__(self):
        self.board = BOARD
        self.done = []

    async def run(self, command):
        self.done.append(command)
        return f"{command.action}: done"


@asynccontextmanager
async def served(folder):
    server = Class()
    task = asyncio.ensure_future(BoardServer(lambda: server.board, server.run).serve(folder))
    try:
        yield server
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


async def no_console(lab):
    raise AssertionError(lab)


def board_app(folder, watch=no_console):
    return BoardApp(folder, shipped_course(), watch)
