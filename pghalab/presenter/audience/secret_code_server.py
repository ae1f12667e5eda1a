"""An aiohttp server that authorizes requests by a secret code at the start of the URL path.

It refuses all other requests, rate-limits wrong codes, caps the connections, and adds security headers, such as a
strict Content Security Policy, to every response.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import hmac
import ipaddress
import json
import logging
import resource
import secrets
import socket
import ssl
import time
import traceback
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from urllib.parse import urlsplit

from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError

from pghalab.presenter.audience.address import is_code

HTTP_LOG = logging.getLogger("pghalab.presenter.audience.http")
"""The logger for aiohttp's server."""


class MalformedRequestFilter(logging.Filter):
    """Drops reports of requests that are not HTTP, which could fill the log."""

    def filter(self, record: logging.LogRecord) -> bool:
        """Return False for a malformed request."""
        return not (record.exc_info and isinstance(record.exc_info[1], HttpProcessingError))


class SecretLogFilter(logging.Filter):
    """Redacts a secret string from every log record, also from tracebacks."""

    def __init__(self, word: str) -> None:
        super().__init__()
        self._word = word

    def filter(self, record: logging.LogRecord) -> bool:
        """Redact the secret and keep the record."""
        if self._word in (text := record.getMessage()):
            record.msg = text.replace(self._word, "…")
            record.args = None
        if record.exc_info and not record.exc_text:
            record.exc_text = "".join(traceback.format_exception(*record.exc_info)).rstrip()
        if record.exc_text:
            record.exc_text = record.exc_text.replace(self._word, "…")
        return True


def hide_in_log(word: str) -> None:
    """Redact a secret string from everything that is logged from now on."""
    for handler in logging.getLogger().handlers:
        handler.addFilter(SecretLogFilter(word))


HTTP_LOG.addFilter(MalformedRequestFilter())


MAX_WRONG_CODES = 30
"""The most wrong codes from one IP address within `WINDOW_SECONDS`. After that, new viewers from it get HTTP 429."""
WINDOW_SECONDS = 60.0
MAX_SOURCES = 10_000


class GuessRateLimiter:
    """A rate limiter that counts wrong codes by the client's IP address."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._wrong: dict[str, tuple[float, int]] = {}
        """For each source, when its window ends and how many wrong codes came in it."""

    def blocks(self, address: str) -> bool:
        """Whether the address must wait before its next attempt."""
        until, count = self._wrong.get(_source(address), (0.0, 0))
        return count >= MAX_WRONG_CODES and self._clock() < until

    def add(self, address: str) -> None:
        """Count a wrong code."""
        now = self._clock()
        source = _source(address)
        until, count = self._wrong.get(source, (0.0, 0))
        if now >= until:
            until = now + WINDOW_SECONDS
            count = 0
        if source not in self._wrong and len(self._wrong) >= MAX_SOURCES:
            self._wrong = {other: entry for other, entry in self._wrong.items() if entry[0] > now}
            if len(self._wrong) >= MAX_SOURCES:
                del self._wrong[next(iter(self._wrong))]
        self._wrong[source] = until, count + 1


def _source(address: str) -> str:
    """Return the address; for IPv6 its network, because one machine has many addresses in it."""
    try:
        parsed = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:
        return address
    return str(ipaddress.ip_network((parsed, 64), strict=False)) if parsed.version == 6 else address


MAX_FILES = 4096
"""The limit on open file descriptors that the server asks for, to have enough for all connections."""
KEEPALIVE_SECONDS = 30.0
"""Seconds for which a connection may be idle."""
COOKIE = "viewer"
POLICY = {
    "default-src": "'none'",
    "script-src": "'self'",
    "style-src": "'self'",
    "connect-src": "'self'",
    "img-src": "'self'",
    "base-uri": "'none'",
    "form-action": "'none'",
    "frame-ancestors": "'none'",
}
HEADERS = {
    "Content-Security-Policy": "; ".join(f"{name} {value}" for name, value in POLICY.items()),
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Server": "pghalab",
}
TYPES = {
    ".html": "text/html",
    ".css": "text/css",
    ".js": "text/javascript",
    ".svg": "image/svg+xml",
    ".ttf": "font/ttf",
}
"""Content types by the suffix of a file."""
FOLDER = Path(__file__).parent / "page"
_FULL = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class SecretCodeServer:
    """Serves pages under secret codes. Subclasses define the codes and the routes."""

    max_connections = 600

    def __init__(self, secret: str, guesses: GuessRateLimiter | None = None) -> None:
        """`secret` signs the cookies of browsers that have opened a page."""
        self._secret = secret.encode()
        self._guesses = guesses or GuessRateLimiter()
        self._wrong_code = (FOLDER / "wrong_code.html").read_bytes()
        self._old_code = (FOLDER / "old_code.html").read_bytes()
        self._server: asyncio.Server | None = None
        self._runner: web.AppRunner | None = None

    def has_code(self, code: str) -> bool:
        """Return whether a page has this code."""
        raise NotImplementedError

    def had_code(self, code: str) -> bool:
        """Return whether a page had this code before.

        Requests with an old code get HTTP 410, and do not count as guesses.
        """
        return False

    @property
    def viewer_cookie(self) -> str:
        """The name of the cookie that identifies a browser."""
        return COOKIE

    def find_source(self, request: web.Request) -> str:
        """Return the client's IP address."""
        return request.remote or ""

    async def serve(
        self,
        listening: socket.socket,
        routes: Iterable[web.AbstractRouteDef],
        max_size: int,
        context: ssl.SSLContext | None = None,
    ) -> None:
        """Serve on this socket, with HTTPS if there is a TLS `context`. `max_size` limits a request body, in bytes."""
        _raise_file_limit()
        application = web.Application(middlewares=[self._authorize], client_max_size=max_size)
        application.add_routes(routes)
        # No access log: it would contain the code.
        self._runner = web.AppRunner(
            application,
            access_log=None,
            logger=HTTP_LOG,
            keepalive_timeout=KEEPALIVE_SECONDS,
            handler_cancellation=True,
            shutdown_timeout=1.0,
        )
        await self._runner.setup()
        http = self._runner.server
        assert http is not None

        def accept() -> asyncio.Protocol:
            return http() if len(http.connections) < self.max_connections else _TooManyConnections()

        self._server = await asyncio.get_running_loop().create_server(accept, sock=listening, ssl=context)

    async def stop(self) -> None:
        """Disconnect everyone."""
        if self._server is not None:
            self._server.close()
        if self._runner is not None:
            await self._runner.cleanup()

    @web.middleware
    async def _authorize(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Refuse requests without a code, and add the security headers to every response."""
        response = self._refuse(request)
        if response is None:
            try:
                response = await handler(request)
            except web.HTTPException as error:
                response = web.Response(status=error.status, text=error.reason)
                if "Location" in error.headers:
                    response.headers["Location"] = error.headers["Location"]
        if not response.prepared:
            for name, value in HEADERS.items():
                response.headers.setdefault(name, value)
        return response

    def _refuse(self, request: web.Request) -> web.StreamResponse | None:
        source = self.find_source(request)
        given = read_code(request)
        if self.had_code(given):
            return web.Response(status=410, body=self._old_code, content_type="text/html", charset="utf-8")
        # Viewers with a valid cookie are not rate-limited, even if another client behind their address guesses.
        if self.find_viewer(request) is None and self._guesses.blocks(source):
            return web.Response(
                status=429, text="Too many wrong addresses. Try again in a minute.", headers={"Retry-After": "60"}
            )
        if self.has_code(given):
            return None
        # Anything else, such as a truncated URL, is a mistake and does not count as a guess.
        if is_code(given):
            self._guesses.add(source)
        return web.Response(status=403, body=self._wrong_code, content_type="text/html", charset="utf-8")

    def _sign(self, name: str) -> str:
        return name + hmac.new(self._secret, name.encode(), hashlib.sha256).hexdigest()[:32]

    def find_viewer(self, request: web.Request) -> str | None:
        """Return the viewer's ID from the signed cookie that `remember_viewer` set; None without a valid one."""
        cookie = request.cookies.get(self.viewer_cookie, "")
        name = cookie[:32]
        return name if is_same_code(cookie, self._sign(name)) else None

    def remember_viewer(self, request: web.Request, response: web.StreamResponse) -> None:
        """Give the browser a signed cookie with a random viewer ID, unless it has one."""
        if self.find_viewer(request) is None:
            viewer = self._sign(secrets.token_hex(16))
            response.set_cookie(self.viewer_cookie, viewer, httponly=True, samesite="Strict", secure=request.secure)


def read_code(request: web.Request) -> str:
    """Return the first segment of the URL path in lower case, which is the code in a valid URL."""
    return request.path.removeprefix("/").partition("/")[0].lower()


async def read_json(request: web.Request) -> object:
    """Return the request's JSON body; raises HTTPBadRequest."""
    if request.content_type != "application/json":
        raise web.HTTPBadRequest
    try:
        return json.loads(await request.text())
    except (ValueError, RecursionError) as error:
        raise web.HTTPBadRequest from error


def is_same_code(given: str, code: str) -> bool:
    """Compare two codes in constant time."""
    return hmac.compare_digest(given.encode(errors="replace"), code.encode())


def is_same_origin(request: web.Request, public_url: str = "") -> bool:
    """Return whether a request is same-origin, or has no `Origin` header. This is the check against CSRF.

    Behind a reverse proxy, the origin of `public_url` is accepted too.
    """
    origin = request.headers.get("Origin")
    if origin is None or _to_origin(origin) == _to_origin(f"{request.scheme}://{request.host}"):
        return True
    return bool(public_url) and _to_origin(origin) == _to_origin(public_url)


def _to_origin(url: str) -> tuple[str, str, int | None]:
    """Return the normalized origin of a URL: scheme, lower-case host, and explicit or default port."""
    try:
        parts = urlsplit(url)
        return parts.scheme, parts.hostname or "", parts.port or {"http": 80, "https": 443}.get(parts.scheme)
    except ValueError:
        return "", url, None


def _raise_file_limit() -> None:
    """Allow enough open files; some systems allow a process only 256."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    limit = MAX_FILES if hard == resource.RLIM_INFINITY else min(MAX_FILES, hard)
    if soft != resource.RLIM_INFINITY and soft < limit:
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))


class _TooManyConnections(asyncio.Protocol):
    """Answers HTTP 503 and closes the connection, when there are too many."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        transport.write(_FULL)
        transport.close()
