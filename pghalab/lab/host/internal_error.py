"""Report an error in pghalab itself, in the same way for commands and for full-screen apps."""

from __future__ import annotations

import logging

from pghalab import out
from pghalab.lab.host.paths import log_file
from pghalab.lab.types import LabError

INTERNAL_ERROR_STATUS = 70


def log_internal_error(error: BaseException) -> None:
    """Write an error and its traceback to the log."""
    logging.getLogger(__name__).error("internal error", exc_info=error)


def print_internal_error(error: BaseException) -> None:
    """Print the first line of an error, and the path of the log."""
    try:
        details = f"; details are in the log: {log_file()}"
    except LabError:
        details = ""
    summary = str(error).splitlines()[0] if str(error) else ""
    out.say_error(f"pghalab: {type(error).__name__}: {summary}{details}")


def report_internal_error(error: BaseException) -> int:
    """Log and print an error, and return the exit status."""
    log_internal_error(error)
    print_internal_error(error)
    return INTERNAL_ERROR_STATUS
