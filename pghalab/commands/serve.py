"""`pghalab serve` serves the web page on which an audience follows a presentation and answers its questions.

The presentation itself runs in another pghalab process, the console, to which this server connects the audience.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import os
import signal
import socket
import sys

from pghalab.commands.parser import CommandParser
from pghalab.lab.background import run_in_background
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.settings import LabSettings, load_settings
from pghalab.lab.types import LabError
from pghalab.out import can_draw, say, say_black_on_white, supports_utf8
from pghalab.presenter.audience.address import (
    Address,
    is_loopback,
    load_address,
    new_code,
    open_socket,
    reachable_addresses,
    save_address,
)
from pghalab.presenter.audience.feed_client import FeedClient
from pghalab.presenter.audience.page_state import AudiencePageState
from pghalab.presenter.audience.redaction import AudienceRedactor, machine_names
from pghalab.presenter.audience.secret_code_server import hide_in_log
from pghalab.presenter.audience.server import PageServer
from pghalab.qr_code import draw_qr_code

_WARNING = """
This page is open to the network, without encryption. Anyone with the address can read it and answer questions, but
cannot control the lab or this machine."""


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Prints the address of the page and its QR code. The page shows each step with its text, command, output and "
        "checks, and questions to answer. It offers the handout of the lessons that have ended. "
        "Passwords, keys, your home folder and this machine's name are hidden. By "
        "default, only this machine can open the page. With `--listen`, anyone on the network who has the address can "
        "read it, and the connection is not encrypted. Press Ctrl+C to stop.",
        example="pghalab serve --listen 0.0.0.0 --port 8080",
    )
    parser.add_argument(
        "--listen",
        metavar="ADDRESS",
        default="127.0.0.1",
        help="address to listen on, 0.0.0.0 for all (default: 127.0.0.1)",
    )
    parser.add_argument(
        "--port", type=int, default=0, metavar="NUMBER", help="port (default: the last one, or any free port)"
    )
    parser.add_argument("--new-address", action="store_true", help="replace the address and block the old one")
    parser.add_argument("--until-eof", action="store_true", help=argparse.SUPPRESS)


def run(arguments: argparse.Namespace) -> int:
    """Serve the page until interrupted."""
    settings = load_settings(arguments.lab, read_only=True)
    folder = state_dir(settings.name)
    listening, address = _open_socket(arguments, load_address(folder))
    address = save_address(folder, address)
    hide_in_log(address.code)
    url = _print_address(settings.name, address, arguments.listen, with_qr_code=not arguments.until_eof)
    return asyncio.run(_serve(settings, listening, address, url, until_eof=arguments.until_eof))


def _open_socket(arguments: argparse.Namespace, last: Address | None) -> tuple[socket.socket, Address]:
    """Return a listening socket, and the page's port and access code.

    `last` has the port and code of the previous run. They are reused if possible, so that the page keeps its URL.
    """
    code = new_code() if last is None or arguments.new_address else last.code
    if not arguments.port and last is not None:
        with contextlib.suppress(LabError):
            return open_socket(arguments.listen, last.port), Address(last.port, code)
    listening = open_socket(arguments.listen, arguments.port)
    return listening, Address(listening.getsockname()[1], code)


def _print_address(lab: str, address: Address, host: str, *, with_qr_code: bool) -> str:
    """Print the page's URL for each address at which this machine can be reached, and return the first URL."""
    urls = [address.url(ip) for ip in reachable_addresses(host)]
    say(f"The audience can follow the lab {lab} at")
    for url in urls:
        say(f"  {url}")
    if not is_loopback(host):
        say(_WARNING)
    if with_qr_code and supports_utf8():
        say()
        if can_draw():
            say_black_on_white(draw_qr_code(urls[0]))
        else:
            say("\n".join(draw_qr_code(urls[0], light_on_dark=True)))
        say()
    say("Press Ctrl+C to stop. The address stays the same for twelve hours.")
    return urls[0]


async def _serve(
    settings: LabSettings, listening: socket.socket, address: Address, url: str, *, until_eof: bool
) -> int:
    stopped = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        loop.add_signal_handler(number, stopped.set)
    if until_eof:
        _stop_at_eof(loop, stopped)
    page = AudiencePageState()
    client = FeedClient(lab_folder(settings.name), page, url)
    redactor = AudienceRedactor((settings.password,), machine_names())
    server = PageServer(page, client.ballot, address.code, old_codes=address.old_codes, redact=redactor.redact)
    await server.start(listening)
    try:
        async with run_in_background(client.run(), _report(page)):
            await stopped.wait()
    finally:
        await server.stop()
    return 0


def _stop_at_eof(loop: asyncio.AbstractEventLoop, stopped: asyncio.Event) -> None:
    source = sys.stdin.fileno()

    def read() -> None:
        if not os.read(source, 4096):
            loop.remove_reader(source)
            stopped.set()

    try:
        loop.add_reader(source, read)
    except PermissionError:
        # A regular file or /dev/null cannot be watched, and is at its end.
        stopped.set()


async def _report(page: AudiencePageState) -> None:
    """Print when the console connects and disconnects."""
    connected: bool | None = None
    while True:
        if connected != (not page.notice):
            connected = not page.notice
            say("The page shows the console." if connected else "Waiting for the console.")
        await page.wait()
