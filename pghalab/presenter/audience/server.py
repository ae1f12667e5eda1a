"""The web server of the audience's page: static files, changes as server-sent events, and the viewers' answers."""

from __future__ import annotations

import asyncio
import json
import logging
import socket
import time
from collections.abc import Callable, Collection
from pathlib import Path

from aiohttp import web

from pghalab.lab.types import LabError
from pghalab.presenter.audience.download import FILE_NAME, HandoutDownload
from pghalab.presenter.audience.page_state import AudiencePageState, Ballot
from pghalab.presenter.audience.secret_code_server import (
    FOLDER,
    HEADERS,
    TYPES,
    GuessRateLimiter,
    SecretCodeServer,
    is_same_code,
    is_same_origin,
    read_json,
)

_log = logging.getLogger(__name__)

MAX_VIEWERS = 300
MAX_TABS = 4
"""The most event streams that one browser may have open."""
WRITE_TIMEOUT_SECONDS = 20.0
"""Seconds after which a browser that reads nothing is disconnected."""
PING_INTERVAL = 10.0
"""Seconds between two keepalive events on an idle stream."""
MIN_UPDATE_INTERVAL_SECONDS = 0.2
"""Seconds between two updates of one browser."""
MIN_ANSWER_INTERVAL_SECONDS = 0.3
"""Seconds between two answers of one browser."""
MAX_ANSWER_BYTES = 1024
"""The maximum size of a request body."""
_FILES = {"": "index.html", **{name: name for name in ("page.css", "page.js", "map.js", "icon.svg")}}
_ALIVE = b"event: alive\ndata: 1\n\n"


class PageServer(SecretCodeServer):
    """Serves the audience's page under one secret code, with which each URL path begins."""

    def __init__(
        self,
        page: AudiencePageState,
        ballot: Ballot,
        code: str,
        guesses: GuessRateLimiter | None = None,
        old_codes: Collection[str] = (),
        redact: Callable[[str], str] = str,
    ) -> None:
        """`guesses` rate-limits requests with a wrong code.

        `old_codes` are the page's earlier codes. Browser tabs that still use one are refused, but do not count towards
        that limit. `redact` removes private data from the texts of the handout.
        """
        super().__init__(code, guesses)
        self._page = page
        self._ballot = ballot
        self._handout = HandoutDownload(redact)
        self._code = code
        self._old_codes = frozenset(old_codes)
        self._streams: dict[str, set[asyncio.Task[object]]] = {}
        """The open streams of each browser."""
        self._answered: dict[str, float] = {}
        """When each browser with a stream answered last."""
        self._files = {name: (FOLDER / file).read_bytes() for name, file in _FILES.items()}

    def has_code(self, code: str) -> bool:
        """Return whether this is the code of the page."""
        return is_same_code(code, self._code)

    def had_code(self, code: str) -> bool:
        """Return whether this is an old code."""
        return code in self._old_codes

    async def start(self, listening: socket.socket) -> None:
        """Serve on this socket."""
        routes = (
            web.get("/{code}/stream", self._stream, allow_head=False),
            web.post("/{code}/answer", self._answer),
            web.get(f"/{{code}}/{FILE_NAME}", self._download_handout, allow_head=False),
            web.get("/{code}", self._add_slash, allow_head=False),
            web.get("/{code}/{name:[a-z.]*}", self._file, allow_head=False),
        )
        await self.serve(listening, routes, MAX_ANSWER_BYTES)

    async def stop(self) -> None:
        """Disconnect everyone."""
        for stream in [stream for streams in self._streams.values() for stream in streams]:
            stream.cancel()
        await super().stop()

    # The page

    async def _add_slash(self, request: web.Request) -> web.StreamResponse:
        # The page's files are relative to its URL.
        raise web.HTTPFound(f"/{self._code}/")

    async def _file(self, request: web.Request) -> web.StreamResponse:
        name = request.match_info["name"]
        if name not in self._files:
            raise web.HTTPNotFound
        kind = TYPES[Path(_FILES[name]).suffix]
        response = web.Response(body=self._files[name], content_type=kind, charset="utf-8")
        if not name:
            self.remember_viewer(request, response)
        return response

    async def _download_handout(self, request: web.Request) -> web.StreamResponse:
        if not self._page.handout.lessons:
            return web.Response(status=404, text="There is no handout until a lesson has ended.")
        try:
            html = await self._handout.get(self._page.handout)
        except LabError as error:
            # The reason may name the presenter's folders.
            _log.warning("the handout cannot be built: %s", error)
            return web.Response(status=503, text="The lessons cannot be read. Ask the presenter.")
        disposition = f'attachment; filename="{FILE_NAME}"'
        return web.Response(body=html, content_type="text/html", headers={"Content-Disposition": disposition})

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        if self._page.viewers >= MAX_VIEWERS:
            raise web.HTTPServiceUnavailable
        viewer = self.find_viewer(request) or ""
        if viewer and len(self._streams.get(viewer, ())) >= MAX_TABS:
            raise web.HTTPTooManyRequests
        response = web.StreamResponse(headers={**HEADERS, "Content-Type": "text/event-stream; charset=utf-8"})
        await response.prepare(request)
        stream = asyncio.current_task()
        assert stream is not None
        streams = self._streams.setdefault(viewer, set())
        streams.add(stream)
        try:
            await self._send_changes(response, viewer)
        finally:
            streams.discard(stream)
            if not streams:
                self._streams.pop(viewer, None)
                self._answered.pop(viewer, None)
        return response

    async def _send_changes(self, response: web.StreamResponse, viewer: str) -> None:
        """Send changes as fast as the browser reads them: a slow one skips versions and does not delay the others."""
        seen = 0
        try:
            with self._page.viewer():
                await response.write(b"retry: 1000\n\n" + self._build_answered_event(viewer))
                while True:
                    seen, changes = self._page.changes_since(seen)
                    if not changes:
                        try:
                            async with asyncio.timeout(PING_INTERVAL):
                                await self._page.wait()
                            continue
                        except TimeoutError:
                            changes = _ALIVE
                    async with asyncio.timeout(WRITE_TIMEOUT_SECONDS):
                        await response.write(changes)
                    await asyncio.sleep(MIN_UPDATE_INTERVAL_SECONDS)
        except (OSError, TimeoutError) as error:
            _log.info("a viewer has disconnected: %r", error)

    # Answers

    def _build_answered_event(self, viewer: str) -> bytes:
        answer = self._ballot.get_viewer_answer(viewer)
        if answer is None:
            return b""
        return f"event: answered\ndata: {json.dumps({'step': self._ballot.step, 'answer': answer})}\n\n".encode()

    async def _answer(self, request: web.Request) -> web.StreamResponse:
        if request.content_type != "application/json" or not is_same_origin(request):
            raise web.HTTPForbidden
        viewer = self.find_viewer(request)
        if viewer is None or viewer not in self._streams:
            raise web.HTTPForbidden
        now = time.monotonic()
        if now - self._answered.get(viewer, -MIN_ANSWER_INTERVAL_SECONDS) < MIN_ANSWER_INTERVAL_SECONDS:
            raise web.HTTPTooManyRequests
        self._answered[viewer] = now
        match await read_json(request):
            case {"step": str(step), "answer": given}:
                if not self._ballot.step or step != self._ballot.step:
                    raise web.HTTPConflict
            case _:
                raise web.HTTPBadRequest
        if (answer := self._ballot.read(given)) is None:
            raise web.HTTPBadRequest
        if not self._ballot.add(viewer, answer):
            raise web.HTTPConflict
        return web.json_response({"answer": self._ballot.get_viewer_answer(viewer)})
