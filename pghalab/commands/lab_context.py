"""Open a lab for a command, and run the command until it ends or a signal arrives."""

from __future__ import annotations

import argparse
import asyncio
import signal
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, contextmanager, nullcontext, suppress
from dataclasses import replace
from typing import Any

from pghalab.course.journal import Journal
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.parsing.discovery import read_chosen_definition
from pghalab.course.parsing.lab_settings import fit_settings
from pghalab.course.running.activity import ActivityBar
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.lab_lock import COURSE, LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings, load_settings, validate_settings
from pghalab.lab.types import LabError, ProgressLine, Report, ReportLine, StallReason
from pghalab.out import OutputPrinter, say, say_error
from pghalab.session.undo import UndoPolicy

Claim = Callable[[LocalLab], Awaitable[None]]
_SETTINGS = ("nodes", "prefix", "network", "subnet", "image", "password", "auth_method", "open_network")
"""The settings of a lab that options of `build` and `up` change."""


def run_until_signal(work: Coroutine[Any, Any, int]) -> int:
    """Run a coroutine and return its exit status; a signal cancels it, so that its commands on the nodes stop too."""
    signals: list[int] = []

    async def run() -> int:
        task = asyncio.ensure_future(work)

        def cancel(number: int) -> None:
            # A second cancellation would interrupt the clean-up.
            if not signals:
                signals.append(number)
                task.cancel()

        for number in (signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, cancel, number)
        return await task

    try:
        return asyncio.run(run())
    except asyncio.CancelledError:
        say_error("Stopped.")
        return 128 + signals[0] if signals else 1


@asynccontextmanager
async def open_lab(
    name: str,
    *,
    read_only: bool = False,
    force: bool = False,
    link: bool = False,
    creates: bool = False,
    notify: Callable[[str], object] = say_error,
    claim: Claim | None = None,
) -> AsyncGenerator[LocalLab, None]:
    """Open a lab until the context exits; raises LabError.

    `notify` gets the lab's notices, which are messages for the user such as that a damaged file was repaired. Notices
    that arise while the lab is open are passed on at the end.

    With `link`, SSH connections to its running nodes are opened. With `creates`, the lab may be new, and then needs the
    settings of the chosen course. `read_only` and `force` are as in `LocalLab`. `claim` is an ownership check that runs
    before anything changes the lab, and can raise LabError to refuse it.
    """
    settings = load_settings(name, read_only=read_only)
    try:
        if (definition := read_chosen_definition()) is not None:
            settings = fit_settings(settings, definition)
    except LabError as error:
        if creates and settings.origin == "defaults":
            raise
        notify(str(error))
    lab = LocalLab(settings, read_only=read_only, force=force)
    try:
        if claim is not None:
            await claim(lab)
        await lab.open(link=link)
        if link:
            await lab.wait_for_connections()
        printed = lab.notices
        for notice in printed:
            notify(notice)
        yield lab
        # Some files are read when a node connects, or a command changes the lab.
        for notice in lab.notices:
            if notice not in printed:
                notify(notice)
    finally:
        await lab.close()


@asynccontextmanager
async def open_lab_for_course(name: str, doing: str = "", claim: Claim | None = None) -> AsyncGenerator[LocalLab, None]:
    """Lock and open a lab until the context exits, and connect to its running nodes; raises LabError.

    `doing` describes the activity to other processes that find the lab locked; the default is that of `pghalab run`.
    `claim` is as in `open_lab`.
    """
    doing = doing or COURSE
    with LabLock(name, doing=doing):
        # Even with --force, other commands cannot remove or restart the nodes meanwhile.
        async with open_lab(name, link=True, creates=True, claim=claim) as lab, lab.changing(doing):
            yield lab


@asynccontextmanager
async def open_lab_with_activity(name: str) -> AsyncGenerator[LocalLab, None]:
    """Open a lab like `open_lab_for_course`, and show `Connecting to the nodes` while that takes time."""
    async with AsyncExitStack() as stack:
        with ActivityBar(activity="Connecting to the nodes") as bar:
            async with bar.show_activity():
                lab = await stack.enter_async_context(open_lab_for_course(name))
        yield lab


@asynccontextmanager
async def stop_afterwards(lab: LocalLab, *, only_on_error: bool = False) -> AsyncGenerator[None, None]:
    """Stop the nodes when the context exits, in whatever way; raises LabError."""
    try:
        yield
    except BaseException:
        # The first error is the one to report.
        with suppress(LabError):
            await lab.stop()
        raise
    if not only_on_error:
        await lab.stop()


def run_on_lab(
    arguments: argparse.Namespace,
    action: Callable[[LocalLab, Report], Awaitable[None]],
    *,
    title: str = "",
    activity: str = "",
    changes: bool = True,
    creates: bool = False,
) -> int:
    """Run an action on the lab, print its output and return the exit status; a signal cancels it gracefully.

    `action` is an async function that gets the open lab and a callback for its output. With a `title`, it is recorded
    in the lab's journal, the persistent log of commands and their results. An `activity` is shown while the action
    prints nothing. An action that `changes` the lab is refused while a console controls the lab, unless it is forced.
    `creates` is as in `open_lab`.
    """
    force = changes and arguments.force

    async def run() -> int:
        async with open_lab(arguments.lab, force=force, creates=creates) as lab:
            await lab.configure(with_options(lab.settings, arguments))
            bar = ActivityBar(activity=activity)
            with print_output(bar) as report:
                async with bar.show_activity() if activity else nullcontext():
                    command = action(lab, report)
                    folder = lab_folder(arguments.lab) / "journal"
                    if title:
                        await record_lab_command(Journal(folder), title, command)
                    else:
                        await command
        return 0

    if force or not changes:
        return run_until_signal(run())
    fix = "Close that console, wait until it is done, or add `--force`."
    with LabLock(arguments.lab, doing="changes it", fix=fix):
        return run_until_signal(run())


@contextmanager
def print_output(bar: ActivityBar | None = None, *, bar_only: bool = False) -> Iterator[Report]:
    """Yield a function that prints the output of lab commands, on a terminal above a progress bar."""
    with bar or ActivityBar() as shown, closing(OutputPrinter()) as printer:

        def report(line: ReportLine) -> None:
            shown.wait.report(line)
            if isinstance(line, ProgressLine):
                shown.set_progress(line.number, line.of, line.words)
            text = str(line)
            if text and bar_only and isinstance(line, StallReason):
                say_error(text, end="")
            elif text and not bar_only:
                shown.note_output()
                printer.add(text)

        yield report


def with_options(settings: LabSettings, arguments: argparse.Namespace) -> LabSettings:
    """Return the lab's settings, overridden by the options on the command line."""
    changed = {name: value for name in _SETTINGS if (value := getattr(arguments, name, None)) is not None}
    return validate_settings(replace(settings, **changed)) if changed else settings


async def may_delete(arguments: argparse.Namespace, question: str) -> bool:
    """Whether data may be deleted: with `--yes`, or if the user agrees; raises LabError if it cannot ask."""
    if arguments.yes or await confirm(question):
        return True
    say("Nothing was removed.")
    return False


async def confirm(question: str) -> bool:
    """Ask a question and return whether the answer is yes; raises LabError if the input is not a terminal."""
    if not _can_ask():
        raise LabError("Cannot ask for confirmation without a terminal.", fix="Add `--yes` to confirm.")
    # Standard output may be a pipe, in which the user would not see the question.
    say_error(f"{question} [y/N] ", end="")
    # A blocking read would keep Ctrl+C from cancelling the command.
    has_answer = asyncio.Event()
    loop = asyncio.get_running_loop()
    loop.add_reader(sys.stdin, has_answer.set)
    try:
        await has_answer.wait()
    finally:
        loop.remove_reader(sys.stdin)
    return sys.stdin.readline().strip().lower() in ("y", "yes")


def _can_ask() -> bool:
    return sys.stdin is not None and sys.stdin.isatty()


def create_undo_policy(*, is_enabled: bool = True) -> UndoPolicy:
    """Return the policy of a command, which asks on the terminal if the lab cannot be saved."""
    return UndoPolicy(confirm=confirm if _can_ask() else None, is_enabled=is_enabled)
