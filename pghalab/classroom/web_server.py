"""The web server of a class: the page to join, the participants' consoles, and the instructor's board.

Every URL path begins with a secret code: that for joining, of a participant, or of the board. In a class on several
machines, the first machine has another code to control the others.

The board's code is exchanged for a cookie, and the board is then served at `/board/`, which is safe to project.
"""

from __future__ import annotations

import asyncio
import gzip
import hashlib
import json
import logging
import re
import secrets
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from html import escape
from pathlib import Path
from urllib.parse import quote

import textual_serve
from aiohttp import WSMsgType, web

from pghalab.classroom.address import machine_address
from pghalab.classroom.board_server import BoardCommand, answer_command, watch_changes
from pghalab.classroom.consoles.browser_view import WRITE_TIMEOUT_SECONDS, BrowserView, read_size
from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.models import Participant
from pghalab.classroom.service import ClassService
from pghalab.codec import to_json
from pghalab.lab.types import LabError
from pghalab.presenter.audience.address import is_loopback
from pghalab.presenter.audience.secret_code_server import (
    FOLDER,
    HEADERS,
    POLICY,
    TYPES,
    SecretCodeServer,
    is_same_code,
    is_same_origin,
    read_code,
    read_json,
)

log = logging.getLogger(__name__)

MAX_REQUEST_BYTES = 20_000
"""The maximum size of a request body."""
MAX_MESSAGE_BYTES = 2_000_000
"""The maximum size of a WebSocket message to a console, which limits the text that can be pasted."""
HEARTBEAT_SECONDS = 15.0
"""Seconds between two WebSocket pings."""
BOARD_PATH = "board"
"""The start of the board's URL paths, in place of its code."""
CLASS_FULL = (
    "The class is full. Ask the instructor for a place, or for your personal address if you have joined before."
)

_PAGE = Path(__file__).parent / "page"
_SHIPPED = Path(str(textual_serve.__path__[0])) / "static"
_TERMINAL_FILES = {
    "textual.js": _SHIPPED / "js" / "textual.js",
    "xterm.css": _SHIPPED / "css" / "xterm.css",
    "mono.ttf": _SHIPPED / "fonts" / "RobotoMono-VariableFont_wght.ttf",
    "mono-italic.ttf": _SHIPPED / "fonts" / "RobotoMono-Italic-VariableFont_wght.ttf",
}
"""xterm.js, and its font."""
_NONCE = b"{nonce}"
"""The placeholder in a page for the CSP nonce, which allows xterm.js to add its styles."""


class ClassServer(SecretCodeServer):
    """Serves a class."""

    max_connections = 2000
    """A browser opens up to seven while it loads the page."""

    def __init__(self, service: ClassService, consoles: ParticipantConsoles) -> None:
        # A cookie that was signed with the board's code would let a participant guess that code offline.
        super().__init__(secrets.token_hex())
        codes = service.classroom.board_code + service.classroom.join_code
        self._board_token = hashlib.sha256(codes.encode()).hexdigest()
        """The value of the board's cookie, which stays valid after a restart of the server."""
        self._service = service
        self.consoles = consoles
        self._connections: set[asyncio.Task[object]] = set()
        self._views: set[BrowserView] = set()
        self._joined: dict[tuple[str, str], str] = {}
        """The participant's code by browser and name, which makes joining idempotent if the form is sent twice."""
        self._files = {
            file.name: file.read_bytes() for file in (FOLDER / "icon.svg", *_PAGE.iterdir()) if file.suffix in TYPES
        }
        self._terminal_files = _compress_terminal_files()

    async def start(self, listening: socket.socket, context: ssl.SSLContext | None = None) -> None:
        """Serve on this socket, with HTTPS if there is a TLS `context`."""
        routes = (
            web.get("/{code}", self._add_slash, allow_head=False),
            web.get("/{code}/", self._index, allow_head=False),
            web.post("/{code}/join", self._join),
            web.get("/{code}/terminal", self._terminal, allow_head=False),
            web.get("/{code}/download/{key:[a-zA-Z0-9_-]+}", self._download, allow_head=False),
            web.get("/{code}/runbook", self._runbook, allow_head=False),
            web.get("/{code}/watch", self._watch, allow_head=False),
            web.get("/{code}/events", self._events, allow_head=False),
            web.post("/{code}/order", self._handle_command),
            web.get("/{code}/{name:[a-z.-]+}", self._file, allow_head=False),
        )
        await self.serve(listening, routes, MAX_REQUEST_BYTES, context)

    async def stop(self) -> None:
        """Disconnect everyone, after the browsers have got the last messages. The consoles continue."""
        with suppress(TimeoutError):
            await asyncio.wait_for(asyncio.gather(*(view.flush() for view in self._views)), WRITE_TIMEOUT_SECONDS)
        for connection in self._connections:
            connection.cancel()
        await super().stop()

    # Access

    def has_code(self, code: str) -> bool:
        """Return whether the class, a participant or the board has this code."""
        # Every code is compared, so the time does not show which one matched.
        return any([is_same_code(code, expected) for expected in self._service.classroom.codes])

    def find_source(self, request: web.Request) -> str:
        """Return the browser's IP address, from `X-Forwarded-For` behind a reverse proxy on this machine."""
        source = request.remote or ""
        forwarded = request.headers.get("X-Forwarded-For", "").rpartition(",")[2].strip()
        with suppress(ValueError):
            if forwarded and self._service.classroom.public_url and is_loopback(source):
                return forwarded
        return source

    def _refuse(self, request: web.Request) -> web.StreamResponse | None:
        if read_code(request) != BOARD_PATH:
            return super()._refuse(request)
        if self._is_from_board(request):
            return None
        return web.Response(status=403, body=self._files["no_cookie.html"], content_type="text/html")

    @property
    def viewer_cookie(self) -> str:
        """The name of the cookie that identifies a browser."""
        return self._name_cookie("viewer")

    def _name_cookie(self, kind: str) -> str:
        """Return the name of a cookie of this class.

        All ports of a host share their cookies, and an HTTP server cannot replace a cookie that is marked `Secure`. A
        fixed name would lock the browser out of `pghalab serve`, and out of a later class with `--http`.
        """
        return f"{kind}-{self._service.classroom.started}"

    def _exchange_board_code(self, request: web.Request, page: str) -> web.StreamResponse:
        """Return the board's cookie with a redirect to a page of the board, so that no tab keeps the code."""
        response = web.Response(status=303, headers={"Location": f"../{BOARD_PATH}/{page}"})
        is_https = request.secure or self._service.classroom.public_url.startswith("https:")
        # Browsers withhold a `Strict` cookie after a link from another site, such as the first machine's board.
        response.set_cookie(
            self._name_cookie("board"), self._board_token, httponly=True, samesite="Lax", secure=is_https
        )
        return response

    def _is_from_board(self, request: web.Request) -> bool:
        """Whether a request is for a path of the board, and has its cookie."""
        cookie = request.cookies.get(self._name_cookie("board"), "")
        return read_code(request) == BOARD_PATH and is_same_code(cookie, self._board_token)

    def _find_participant(self, request: web.Request) -> Participant:
        """Return the participant whose code is in the URL; raises HTTPNotFound."""
        participant = self._service.classroom.find(read_code(request))
        if participant is None:
            raise web.HTTPNotFound
        return participant

    def _is_from_first_machine(self, request: web.Request) -> bool:
        """Whether a request comes from the first machine of the class."""
        code = self._service.classroom.machine_code
        return bool(code) and is_same_code(read_code(request), code)

    def _require_board(self, request: web.Request) -> None:
        if not self._is_from_board(request):
            raise web.HTTPNotFound

    def _require_same_origin(self, request: web.Request) -> None:
        """Refuse cross-origin requests with HTTP 403, to prevent CSRF."""
        if not is_same_origin(request, self._service.classroom.public_url):
            raise web.HTTPForbidden

    # Pages

    async def _add_slash(self, request: web.Request) -> web.StreamResponse:
        # The pages' files are relative to their URL.
        raise web.HTTPFound(f"{read_code(request)}/")

    async def _index(self, request: web.Request) -> web.StreamResponse:
        code = read_code(request)
        classroom = self._service.classroom
        if is_same_code(code, classroom.board_code):
            return self._exchange_board_code(request, "")
        if self._is_from_board(request):
            response = _html(request, self._files["board.html"])
        elif machine := classroom.find_machine(code):
            raise web.HTTPFound(machine_address(classroom, machine, code))
        else:
            joins = is_same_code(code, classroom.join_code)
            response = _html(request, self._fill_page("join.html" if joins else "console.html"))
        self.remember_viewer(request, response)
        return response

    def _fill_page(self, page: str) -> bytes:
        """Return an HTML page with the course's title and a localStorage key filled in.

        Under that key, the browser remembers which place it has taken.
        """
        # Not the join code, which a personal URL must not reveal.
        place_key = f"place in the class of {self._service.classroom.started}"
        filled = self._files[page].replace(b"{place-key}", place_key.encode())
        return filled.replace(b"{title}", escape(self._service.title).encode())

    async def _file(self, request: web.Request) -> web.StreamResponse:
        name = request.match_info["name"]
        kind = TYPES.get(Path(name).suffix, "")
        if name in self._terminal_files:
            # Every browser unpacks gzip. These files are large, and stay the same until pghalab is updated.
            headers = {"Content-Encoding": "gzip", "Cache-Control": "private, max-age=3600"}
            return web.Response(body=self._terminal_files[name], content_type=kind, headers=headers)
        if name not in self._files or kind == "text/html":
            raise web.HTTPNotFound
        return web.Response(body=self._files[name], content_type=kind, charset="utf-8")

    async def _join(self, request: web.Request) -> web.StreamResponse:
        if self._is_from_first_machine(request):
            return await self._join_from_machine(request)
        self._require_same_origin(request)
        viewer = self.find_viewer(request)
        if viewer is None or not is_same_code(read_code(request), self._service.classroom.join_code):
            raise web.HTTPForbidden
        match await read_json(request):
            case {"name": str(name)}:
                pass
            case _:
                raise web.HTTPBadRequest
        code = self._joined.get((viewer, name), "")
        if self._service.classroom.find(code) is None and self._service.classroom.find_machine(code) is None:
            try:
                participant = await self._service.join(name)
            except LabError as error:
                return web.json_response({"problem": error.what}, status=400)
            if participant is None:
                return web.json_response({"problem": CLASS_FULL}, status=409)
            code = participant.code
            self._joined[viewer, name] = code
        return web.json_response({"code": code})

    async def _join_from_machine(self, request: web.Request) -> web.StreamResponse:
        """Give a place on this machine to a participant whom the first machine forwards."""
        match await read_json(request):
            case {"name": str(name)}:
                return web.json_response({"answer": to_json(await self._service.join(name))})
            case _:
                raise web.HTTPBadRequest

    async def _runbook(self, request: web.Request) -> web.StreamResponse:
        participant = self._find_participant(request)
        try:
            text = await self._service.build_handout(participant)
        except LabError as error:
            return web.Response(text=str(error), status=404 if error.kind == "not-found" else 503)
        return web.Response(
            text=text, content_type="text/html", headers={"Content-Disposition": _attachment("pghalab-runbook.html")}
        )

    async def _download(self, request: web.Request) -> web.StreamResponse:
        """Stream a file that a console offers for download. The URL has a one-time key that identifies the file."""
        console = self.consoles.find(self._find_participant(request).lab)
        key = request.match_info["key"]
        try:
            file = await console.downloads.get_download_metadata(key)
        except KeyError as error:
            raise web.HTTPNotFound from error
        response = web.StreamResponse(headers={**HEADERS, "Content-Disposition": _attachment(file.file_name)})
        response.content_type = "application/octet-stream"
        await response.prepare(request)
        async for part in console.downloads.download(key):
            await response.write(part)
        return response

    # Consoles

    async def _watch(self, request: web.Request) -> web.StreamResponse:
        """Return the page that shows a participant's console to the instructor."""
        classroom = self._service.classroom
        number = request.query.get("number", "")
        if is_same_code(read_code(request), classroom.board_code):
            return self._exchange_board_code(request, f"watch?number={quote(number)}")
        self._require_board(request)
        if number.isdecimal() and (machine := classroom.find_machine(number=int(number))):
            raise web.HTTPFound(f"{machine_address(classroom, machine, classroom.board_code)}watch?number={number}")
        return _html(request, self._fill_page("console.html"))

    def _find_watched(self, request: web.Request) -> Participant:
        number = request.query.get("number", "")
        for participant in self._service.classroom.participants:
            if str(participant.number) == number:
                return participant
        raise web.HTTPNotFound

    async def _terminal(self, request: web.Request) -> web.StreamResponse:
        """Connect a browser's terminal to a console."""
        self._require_same_origin(request)
        watches = self._is_from_board(request)
        participant = self._find_watched(request) if watches else self._find_participant(request)
        size = read_size(request.query.get("width"), request.query.get("height"))
        if size is None:
            raise web.HTTPBadRequest
        console = self.consoles.find(participant.lab)
        browser = web.WebSocketResponse(heartbeat=HEARTBEAT_SECONDS, compress=False, max_msg_size=MAX_MESSAGE_BYTES)
        await browser.prepare(request)

        def set_help(needed: bool) -> None:
            if not watches:
                self._service.set_help(participant, needed=needed)

        view = BrowserView(browser, size, console, request.query.get("tab", ""), set_help)
        if not watches and request.query.get("returns") and view.is_replaced:
            view.send("moved")
            await view.send_output()
            return browser
        connection = asyncio.current_task()
        assert connection is not None
        self._connections.add(connection)
        self._views.add(view)
        view.send("name", participant.name)
        view.send("help", bool(participant.help_since))
        sending = asyncio.create_task(view.send_output(), name=f"output of {participant.lab}")
        console.attach(view, read_only=watches)
        try:
            if not watches:
                await console.open()
            async for message in browser:
                if message.type is WSMsgType.TEXT and not await view.receive(message.data):
                    break
        except OSError as error:
            log.warning("the console of %s cannot start: %s", participant.lab, error)
        finally:
            console.detach(view)
            self._views.discard(view)
            sending.cancel()
            self._connections.discard(connection)
        await browser.close()
        return browser

    # The board

    async def _events(self, request: web.Request) -> web.StreamResponse:
        is_machine = self._is_from_first_machine(request)
        if not is_machine:
            self._require_board(request)
        response = web.StreamResponse(headers={**HEADERS, "Content-Type": "text/event-stream; charset=utf-8"})
        await response.prepare(request)
        connection = asyncio.current_task()
        assert connection is not None
        self._connections.add(connection)
        read = self._read_machine if is_machine else self._read_board

        async def send(event: object) -> None:
            async with asyncio.timeout(WRITE_TIMEOUT_SECONDS):
                await response.write(f"data: {json.dumps(event)}\n\n".encode())

        try:
            async for event in watch_changes(read):
                await send(event)
        except asyncio.CancelledError:
            # The server stops. The last event says whether the class has ended.
            with suppress(OSError, TimeoutError):
                await send(read())
                await response.write_eof()
            raise
        except (OSError, TimeoutError) as error:
            log.info("a board has disconnected: %r", error)
        finally:
            self._connections.discard(connection)
        return response

    def _read_board(self) -> object:
        return {**to_json(self._service.build_board()), "course": self._service.list_lessons()}

    def _read_machine(self) -> object:
        """Return the state of this machine's labs, for the first machine of the class."""
        return to_json(self._service.read_state())

    async def _handle_command(self, request: web.Request) -> web.StreamResponse:
        is_machine = self._is_from_first_machine(request)
        if not is_machine:
            self._require_board(request)
            self._require_same_origin(request)

        async def run(command: BoardCommand) -> str:
            # `pghalab class` checks first whether more labs fit, and removes the labs at the end.
            if not is_machine and command.action in ("add", "end"):
                raise ValueError(f"the page cannot use {command.action!r}")
            return await self._service.run_command(command)

        try:
            return web.json_response({"answer": await answer_command(run, await read_json(request))})
        except ValueError as error:
            raise web.HTTPBadRequest from error


def _html(request: web.Request, page: bytes) -> web.Response:
    nonce = secrets.token_urlsafe(16)
    host = request.host if re.fullmatch(r"[\w.:\[\]-]+", request.host) else ""
    policy = {
        **POLICY,
        "font-src": "'self'",
        # Without WebGL, xterm.js draws with elements, and adds styles for them.
        "style-src": f"'self' 'nonce-{nonce}'",
        "style-src-attr": "'unsafe-inline'",
        # Older versions of Safari do not count WebSockets as 'self'.
        "connect-src": f"'self' ws://{host} wss://{host}" if host else "'self'",
    }
    headers = {"Content-Security-Policy": "; ".join(f"{name} {value}" for name, value in policy.items())}
    body = page.replace(_NONCE, nonce.encode())
    return web.Response(body=body, content_type="text/html", charset="utf-8", headers=headers)


@cache
def _compress_terminal_files() -> Mapping[str, bytes]:
    return {name: gzip.compress(file.read_bytes(), mtime=0) for name, file in _TERMINAL_FILES.items()}


def _attachment(name: str) -> str:
    return f"attachment; filename*=UTF-8''{quote(Path(name).name, safe='')}"
