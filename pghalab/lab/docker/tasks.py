"""Run long Docker API calls, such as an image build, in threads that can be cancelled."""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Callable
from typing import Any

from pghalab.lab.types import Report, ReportText

log = logging.getLogger(__name__)

CANCEL_TIMEOUT_SECONDS = 10.0
"""Seconds to wait for a cancelled task before its thread is abandoned."""


class Cancelled(Exception):
    """Raised inside a blocking task that was cancelled."""


class Cancellation:
    """A cancellation token, with which the event loop stops a blocking task in another thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._cancelled = False
        self._callbacks: list[Callable[[], None]] = []

    @property
    def cancelled(self) -> bool:
        """Whether the task was cancelled."""
        return self._cancelled

    def check(self) -> None:
        """Raise `Cancelled` if the task was cancelled."""
        if self._cancelled:
            raise Cancelled

    def on_cancel(self, end: Callable[[], None]) -> None:
        """Call `end`, which must not block, when the task is cancelled, or now if it already was."""
        with self._lock:
            if not self._cancelled:
                self._callbacks.append(end)
                return
        self._call(end)

    def cancel(self) -> None:
        """Cancel the task."""
        with self._lock:
            if self._cancelled:
                return
            self._cancelled = True
            callbacks = list(self._callbacks)
        for end in callbacks:
            self._call(end)

    @staticmethod
    def _call(end: Callable[[], None]) -> None:
        try:
            end()
        except Exception:
            log.info("cancelling a task failed", exc_info=True)


async def run_in_thread(work: Callable[[Report, Cancellation], None], report: ReportText) -> None:
    """Run `work` in a thread. It gets a callback for lines of progress, and a `Cancellation`.

    The text of each such line is passed on to `report`, which is called in the event loop. Exceptions of `work` and of
    `report` are raised to the caller. If the caller is cancelled, `work` is cancelled too, and gets
    `CANCEL_TIMEOUT_SECONDS` to end.
    """
    loop = asyncio.get_running_loop()
    items: asyncio.Queue[str | BaseException | None] = asyncio.Queue()
    thread_ended = asyncio.Event()
    cancel = Cancellation()

    def put(item: str | BaseException | None) -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(items.put_nowait, item)

    def run() -> None:
        try:
            work(lambda line: put(str(line)), cancel)
        except BaseException as error:
            if cancel.cancelled:
                log.info("a cancelled task ended: %r", error)
            put(error)
        else:
            put(None)
        finally:
            if not loop.is_closed():
                loop.call_soon_threadsafe(thread_ended.set)

    threading.Thread(target=run, name="long-work", daemon=True).start()
    ended = False
    try:
        while not ended:
            item = await items.get()
            ended = not isinstance(item, str)
            if isinstance(item, BaseException):
                raise item
            if item is not None:
                report(item)
    finally:
        if not ended:
            cancel.cancel()
        try:
            await asyncio.wait_for(thread_ended.wait(), CANCEL_TIMEOUT_SECONDS)
        except TimeoutError:
            log.warning("a cancelled task did not end within %s s", CANCEL_TIMEOUT_SECONDS)


def open_client(cancel: Cancellation) -> Any:
    """Return a new Docker API client, whose running requests are aborted when `cancel` is cancelled.

    It has no timeout, because a step of a build can be silent for minutes.
    """
    import docker
    from docker.types import CancellableStream

    options: dict[str, Any] = {"timeout": None}
    client = docker.from_env(**options).api

    def follow(response: Any, *_: Any, **__: Any) -> None:
        cancel.on_cancel(CancellableStream(iter(()), response).close)

    client.hooks["response"].append(follow)
    return client
