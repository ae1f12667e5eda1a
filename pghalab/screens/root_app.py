"""The base class of all Textual apps of pghalab."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

from textual import on
from textual.app import App
from textual.filter import LineFilter
from textual.worker import Worker, WorkerFailed, WorkerState

from pghalab.lab.host.internal_error import INTERNAL_ERROR_STATUS, log_internal_error, print_internal_error
from pghalab.lab.types import LabError
from pghalab.widgets.text import CONTROL_CHARACTER_FILTER

log = logging.getLogger(__name__)


class RootApp(App[int]):
    """An app that logs its errors, prints no control characters, and schedules tasks alike on all Python versions."""

    _crash: BaseException | None = None
    """The first unhandled error. Later ones are usually its consequences."""

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Add the filter that removes control characters."""
        return [*super().get_line_filters(), CONTROL_CHARACTER_FILTER]

    def on_load(self) -> None:
        """Turn off eager tasks, which Textual uses with Python 3.12 and newer.

        An eager task can end before `create_task` returns. `NodePoller`, which polls the cluster's nodes in tasks,
        would then store a finished poll as pending, and never poll that node again.
        """
        asyncio.get_running_loop().set_task_factory(None)

    def on_mount(self) -> None:
        """Repaint when the suspended process resumes (SIGCONT), because Textual leaves the screen empty."""
        self.app_resume_signal.subscribe(self, lambda _: self.refresh())

    @property
    def return_code(self) -> int | None:
        """The exit status; None while the app is running."""
        return super().return_code if self._crash is None else INTERNAL_ERROR_STATUS

    async def run_async(self, *args: Any, **kwargs: Any) -> Any:
        """Run the app. After a crash, print its error on the restored terminal."""
        result = await super().run_async(*args, **kwargs)
        if self._crash is not None:
            print_internal_error(self._crash)
        return result

    def _handle_exception(self, error: Exception) -> None:
        """Log the unhandled error of a handler, timer or worker. Textual has no public hook for it."""
        cause = error.error if isinstance(error, WorkerFailed) else error
        log_internal_error(cause)
        if self._crash is None:
            self._crash = cause
        super()._handle_exception(error)

    def _fatal_error(self) -> None:
        """End without Textual's traceback, whose local variables can contain passwords."""
        self.panic()

    @contextmanager
    def suspend(self) -> Iterator[None]:
        """Release the terminal during a `with` block, and take it back even if the block raises."""
        with ExitStack() as suspension:
            suspension.enter_context(super().suspend())
            try:
                yield
            finally:
                # Textual resumes only if it sees no exception. An app that is ending must not take the terminal back.
                if self.is_running:
                    suspension.close()

    @on(Worker.StateChanged)
    def worker_changed(self, event: Worker.StateChanged) -> None:
        """Log a worker's error and show it."""
        error = event.worker.error
        if event.state is WorkerState.ERROR and error is not None:
            log.error("%s failed", event.worker.name, exc_info=error)
            text = str(error) if isinstance(error, LabError) else f"{type(error).__name__}: {error}; more in the log."
            self.notify(text, severity="error", markup=False)
