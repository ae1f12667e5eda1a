"""Write the log file."""

from __future__ import annotations

import errno
import logging
import logging.handlers
import os
import stat
import threading
from io import TextIOWrapper
from pathlib import Path

from pghalab.lab.host.files import unusable_file
from pghalab.lab.host.paths import LOG_NAME, create_folder, log_file, state_root
from pghalab.redact import Secrets

MAX_RECORD_CHARACTERS = 20_000
"""Longest log record, in characters."""


def setup_logging(*, read_only: bool = False) -> None:
    """Write all log records to the log file and none to the terminal; raises LabError.

    `read_only` is for commands that change nothing: only errors are written, and the file is not created before the
    first one.
    """
    root = logging.getLogger()
    path = state_root() / LOG_NAME if read_only else log_file()
    if any(getattr(handler, "baseFilename", None) == str(path.absolute()) for handler in root.handlers):
        return
    try:
        handler = _LogHandler(path, maxBytes=2_000_000, backupCount=2, encoding="utf-8", delay=read_only)
    except OSError as error:
        raise unusable_file(path, error) from error
    handler.setFormatter(_Formatter("%(asctime)s %(process)d %(levelname)s %(name)s: %(message)s"))
    handler.setLevel(logging.ERROR if read_only else logging.INFO)
    root.addHandler(handler)
    root.setLevel(logging.INFO)
    logging.captureWarnings(True)
    threading.excepthook = _log_thread


class _LogHandler(logging.handlers.RotatingFileHandler):
    """A log file that only its owner can read, and that ignores write errors such as a full disk.

    With `delay` the file and its folder are created with the first record.
    """

    def _open(self) -> TextIOWrapper:
        create_folder(Path(self.baseFilename).parent)
        # Only a regular file: opening a pipe would block.
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NONBLOCK | os.O_CLOEXEC
        handle = os.open(self.baseFilename, flags, 0o600)
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            os.close(handle)
            raise OSError(errno.EINVAL, "it is not a regular file")
        os.fchmod(handle, 0o600)
        return os.fdopen(handle, "a", encoding="utf-8", errors="backslashreplace")

    def handleError(self, record: logging.LogRecord) -> None:
        """Ignore the error and drop the record."""


class _Formatter(logging.Formatter):
    """Remove secrets from log records, and cut long records."""

    def format(self, record: logging.LogRecord) -> str:
        text = super().format(record)
        if len(text) > MAX_RECORD_CHARACTERS:
            text = f"{text[:MAX_RECORD_CHARACTERS]}… ({len(text)} characters)"
        return Secrets().redact(text)


def _log_thread(failed: threading.ExceptHookArgs) -> None:
    """Log the exception of a thread, instead of printing it over the screen."""
    if failed.exc_type is not SystemExit:
        information = (failed.exc_type, failed.exc_value or failed.exc_type(), failed.exc_traceback)
        logging.getLogger(__name__).error("a thread failed", exc_info=information)
