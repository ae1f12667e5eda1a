"""Exit an app cleanly on a signal, even if its terminal was closed."""

from __future__ import annotations

import asyncio
import logging
import os
import signal
import termios
from collections.abc import Callable
from typing import Any

from textual.app import App

TERMINAL_POLL_SECONDS = 5.0
"""Seconds between two checks whether the terminal still exists."""
log = logging.getLogger(__name__)


def has_terminal() -> bool:
    """Return whether the terminal in which the program was started still exists."""
    try:
        termios.tcgetattr(0)
    except termios.error:
        return False
    return True


def listen(app: App[Any], leave: Callable[[int], object]) -> None:
    """Call `leave` with the exit status on SIGTERM and SIGHUP, and when the terminal is closed without a signal."""

    def signalled(number: signal.Signals) -> None:
        log.info("leaving on %s", number.name)
        leave(128 + number)

    def check_terminal() -> None:
        if not has_terminal():
            signalled(signal.SIGHUP)

    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGHUP):
        loop.add_signal_handler(number, signalled, number)
    if not app.is_web:
        app.set_interval(TERMINAL_POLL_SECONDS, check_terminal)


def exit_if_terminal_closed(app: App[Any], code: int) -> None:
    """End the program at once if its terminal is closed: restoring that terminal would block forever."""
    if not app.is_web and not has_terminal():
        logging.shutdown()
        os._exit(code)


def crash_from_thread(app: App[Any], error: Exception) -> None:
    """End an app with the error of another thread, as if one of its handlers had raised it."""

    def crash() -> None:
        raise error

    app.call_later(crash)
