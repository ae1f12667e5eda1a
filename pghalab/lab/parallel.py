"""Run one command on several nodes at the same time."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import aclosing

from pghalab.lab.types import CommandResult, CommandStream, HowEnded, LabError, Node, Output, User

MAX_BUFFERED_CHUNKS = 256
"""Output chunks that are buffered for a node while an earlier node's output is yielded. A full buffer blocks it."""
_ABNORMAL_ENDS: tuple[HowEnded, ...] = ("lost", "timeout", "stopped")
"""Results other than an exit, the most severe first."""

_Piece = Output | CommandResult | Exception


async def run_on_all(nodes: Sequence[Node], command: str, *, user: User, timeout: float) -> CommandStream:
    """Run a shell command on several nodes at once and yield their output node by node, then one `CommandResult`.

    Each node's output begins with a line `--- pgha1`, and ends with another such line, which gives the reason, if the
    command failed. If the command ended abnormally on any node, for example by a timeout, the result reports that.
    Otherwise it has the first nonzero exit status, or 0. Its duration is that of the slowest node. If a node cannot run
    the command, the others still do; its LabError is raised at the end. Closing the generator stops the command on all
    nodes.
    """
    queues: dict[str, asyncio.Queue[_Piece]] = {node.name: asyncio.Queue(MAX_BUFFERED_CHUNKS) for node in nodes}
    tasks = [asyncio.create_task(_feed(node, command, user, timeout, queues[node.name])) for node in nodes]
    results: list[CommandResult] = []
    errors: list[LabError] = []
    try:
        for name, queue in queues.items():
            text = f"--- {name}\n"
            yield Output("stdout", text)
            while isinstance(piece := await queue.get(), Output):
                text = piece.text
                yield piece
            newline = "" if text.endswith("\n") else "\n"
            if isinstance(piece, CommandResult):
                results.append(piece)
                failure = _describe_failure(piece)
            elif isinstance(piece, LabError):
                errors.append(piece)
                failure = f" could not run the command: {piece.what}"
            else:
                raise piece
            if failure:
                yield Output("stderr", f"{newline}--- {name}{failure}\n")
            elif newline:
                yield Output("stdout", newline)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    if errors:
        raise errors[0]
    yield _combine_results(results)


async def _feed(node: Node, command: str, user: User, timeout: float, queue: asyncio.Queue[_Piece]) -> None:
    """Put the output of a node's command into the queue, then its result or exception."""
    last: _Piece = LabError("the command ended without a result.", node=node.name)
    try:
        async with aclosing(node.stream(command, user=user, timeout=timeout)) as pieces:
            async for piece in pieces:
                if isinstance(piece, Output):
                    await queue.put(piece)
                else:
                    last = piece
    except Exception as error:
        # `run_on_all` raises it when it reads the queue.
        last = error
    await queue.put(last)


def _describe_failure(result: CommandResult) -> str:
    if result.how != "exited":
        return {"lost": " lost the connection", "timeout": " timed out", "stopped": " was stopped"}[result.how]
    return f" exited with status {result.exit_status}" if result.exit_status else ""


def _combine_results(results: Sequence[CommandResult]) -> CommandResult:
    seconds = max((result.seconds for result in results), default=0.0)
    for how in _ABNORMAL_ENDS:
        if any(result.how == how for result in results):
            return CommandResult(how, None, seconds)
    exit_status = next((result.exit_status for result in results if result.exit_status), 0)
    return CommandResult("exited", exit_status, seconds)
