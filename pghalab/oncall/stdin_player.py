"""Play a night without a screen: the player's commands come from standard input."""

from __future__ import annotations

import asyncio
import sys
from concurrent.futures import Future
from contextlib import aclosing, closing
from threading import Thread

from pghalab.course.running.runner import Runner
from pghalab.lab.types import Output
from pghalab.oncall.attempt import NightAttempt
from pghalab.out import OutputPrinter


async def run_standard_input(runner: Runner, attempt: NightAttempt, *, to_stderr: bool) -> None:
    """Run the commands on standard input, and print their output; raises LabError."""
    if attempt.rang_again:
        return
    commands = await _read_standard_input()
    if not commands.strip():
        return
    adapt = runner.names.adapt_text
    node = runner.lab.nodes[adapt(attempt.night.begin.kind.target.node)]
    with closing(OutputPrinter()) as printer:
        async with aclosing(node.stream(adapt(commands), user="postgres")) as pieces:
            async for piece in pieces:
                if isinstance(piece, Output):
                    printer.add(piece.text, "stderr" if to_stderr else "stdout")


async def _read_standard_input() -> str:
    """Read standard input until EOF in a thread, so that signals and the night's deadline still work."""
    text: Future[str] = Future()
    text.set_running_or_notify_cancel()

    def read() -> None:
        try:
            # Unbuffered, because Python cannot exit while a thread holds the lock of the buffer of `sys.stdin`.
            with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as source:
                text.set_result(source.readall().decode(errors="replace"))
        except OSError as error:
            text.set_exception(error)

    # A thread of the event loop would keep the program alive until the input ends.
    Thread(target=read, daemon=True).start()
    return await asyncio.wrap_future(text)
