"""Send the board to terminals, and accept commands from them.

A terminal connects to the socket in the class's folder. It receives `{"board": …}` after each change, and sends
commands such as `{"do": {"action": "notice", "text": "Lunch"}, "id": 1}`. The answer to that is
`{"answer": TEXT, "id": 1}`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal, TypeVar

from pghalab.classroom.board import Board
from pghalab.codec import from_json, to_json
from pghalab.lab.background import run_in_background
from pghalab.lab.host.json_lines import JsonLines, keep_connected, serve_clients
from pghalab.lab.types import LabError

MAX_CLIENTS = 8
MAX_TEXT_CHARACTERS = 10_000
"""The most characters of a string, and items of a list, that are accepted in a message."""
MAX_BOARD_BYTES = 16 * 1024**2
"""The longest message that is accepted. It has the goals and commands of all participants."""
UPDATE_INTERVAL = 0.5
"""Seconds between two checks whether the board has changed."""
PING_SECONDS = 15.0
"""Seconds without a change after which the board is sent again, so that the connection stays open."""
T = TypeVar("T")
_log = logging.getLogger(__name__)

Action = Literal[
    "notice",
    "helped",
    "lesson",
    "restore",
    "pause",
    "resume",
    "reset",
    "remove",
    "diagnose",
    "add",
    "question",
    "end",
    "address",
]
"""What the instructor can do.

- `notice`: send a message; `helped`: take the participant off the list of those who need help.
- `lesson`: move the lab to the start of a lesson, and keep its state as a snapshot; `restore`: go back to that state.
- `pause`, `resume`: the lab and its console; `reset`: return the lab to the start of its current lesson.
- `remove`: delete the lab; `diagnose`: list its problems; `add`: create more labs for participants.
- `question`: hide the right answer to a question while it is presented; without a text, show it.
- `end`: close all consoles and stop the server.
- `address`: return the personal URL of one participant, which opens their lab in any browser.
"""


@dataclass(frozen=True, slots=True)
class BoardCommand:
    """A command of the instructor."""

    action: Action
    participants: tuple[int, ...] = ()
    """The numbers of the participants whom the command concerns; empty for all."""
    text: str = ""
    """The message, the lesson, the step of the question, or the number of labs to add."""


RunCommand = Callable[[BoardCommand], Awaitable[str]]
"""Runs a command and returns the answer for the instructor; raises LabError."""


async def answer_command(run: RunCommand, data: Any) -> str:
    """Run a command from a terminal or a browser, and return the answer; raises ValueError for an invalid one."""
    command: BoardCommand = from_json(BoardCommand, data, MAX_TEXT_CHARACTERS)
    try:
        return await run(command)
    except LabError as error:
        return str(error)


async def watch_changes(read: Callable[[], T]) -> AsyncIterator[T]:
    """Poll `read`, and yield its value at once, after each change, and every `PING_SECONDS` as a keepalive."""
    last: T | None = None
    waited = 0.0
    while True:
        value = read()
        if value != last or waited >= PING_SECONDS:
            last = value
            waited = 0.0
            yield value
        await asyncio.sleep(UPDATE_INTERVAL)
        waited += UPDATE_INTERVAL


class BoardServer:
    """Serves the board to terminals of the same user."""

    def __init__(self, build: Callable[[], Board], run: RunCommand) -> None:
        self._build = build
        self._run = run
        self._client_count = 0

    async def serve(self, folder: Path) -> None:
        """Accept connections at the socket in this folder until cancelled; raises OSError."""
        await serve_clients(folder, self._serve_client)

    async def _serve_client(self, client: JsonLines) -> None:
        if self._client_count >= MAX_CLIENTS:
            raise ValueError(f"at most {MAX_CLIENTS} terminals can show the board")
        self._client_count += 1
        tasks = {asyncio.ensure_future(self._keep_updated(client))}
        try:
            async for message in client:
                match message:
                    case {"do": dict(data), "id": int(number)}:
                        task = asyncio.ensure_future(self._answer(client, data, number))
                        tasks.add(task)
                        task.add_done_callback(tasks.discard)
                    case _:
                        raise ValueError("unexpected message from a terminal with the board")
        finally:
            self._client_count -= 1
            for task in tuple(tasks):
                task.cancel()
            # If the server stops, the last board says whether the class has ended.
            client.send({"board": to_json(self._build())})

    async def _keep_updated(self, client: JsonLines) -> None:
        async for board in watch_changes(self._build):
            client.send({"board": to_json(board)})

    async def _answer(self, client: JsonLines, data: dict[str, Any], number: int) -> None:
        try:
            answer = await answer_command(self._run, data)
        except ValueError as error:
            answer = f"This is not a command for the class: {error}"
        except Exception as error:
            _log.exception("a command of the instructor failed")
            answer = f"{type(error).__name__}: {error}; more in the log."
        client.send({"answer": answer, "id": number})


class BoardClient:
    """A terminal's connection to the board, which reconnects when needed."""

    def __init__(self, folder: Path, on_board: Callable[[Board | None], object]) -> None:
        """`on_board` is called with each change of the board, and with None while the server is not running."""
        self._folder = folder
        self._on_board = on_board
        self._server: JsonLines | None = None
        self._answers: dict[int, asyncio.Future[str]] = {}
        self._last_id = 0

    async def run(self) -> None:
        """Follow the board until cancelled."""
        await keep_connected(self._folder, self._follow, lambda: self._on_board(None), max_line_bytes=MAX_BOARD_BYTES)

    async def _follow(self, server: JsonLines) -> None:
        self._server = server
        try:
            async for message in server:
                match message:
                    case {"board": dict(data)}:
                        self._on_board(from_json(Board, data, MAX_TEXT_CHARACTERS))
                    case {"answer": str(answer), "id": int(number)} if number in self._answers:
                        self._answers.pop(number).set_result(answer)
                    case _:
                        raise ValueError("unexpected message from the server of the class")
        finally:
            self._server = None
            for waiting in self._answers.values():
                waiting.set_exception(_server_error())
            self._answers.clear()

    async def do(self, command: BoardCommand) -> str:
        """Run a command and return the answer; raises LabError if the server is not running."""
        self._last_id += 1
        number = self._last_id
        if self._server is None or not self._server.send({"do": to_json(command), "id": number}):
            raise _server_error()
        answer: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._answers[number] = answer
        return await asyncio.shield(answer)


def _server_error() -> LabError:
    return LabError("The server of the class is not running.", fix="Start it again: pghalab class")


async def read_board(folder: Path) -> Board | None:
    """Return the current board; None if the server is not running."""
    boards: asyncio.Queue[Board | None] = asyncio.Queue()
    async with run_in_background(BoardClient(folder, boards.put_nowait).run()):
        return await boards.get()
