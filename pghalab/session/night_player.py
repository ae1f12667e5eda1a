"""The player of a night: the user in a shell, or a program on standard input."""

from __future__ import annotations

import asyncio
import sys
import time
from functools import partial

from pghalab.course.nights.night import Act, Night, NightResult, run_night_step
from pghalab.course.running.runner import Runner
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.ssh.shell import run_shell
from pghalab.lab.types import CommandResult, LabError
from pghalab.out import confirm, is_terminal, say, say_markdown
from pghalab.session.shell_commands import ShellCommand, ShellCommandParser


def choose_player(lab: LocalLab, runner: Runner, night: Night, *, quiet: bool) -> Act:
    """Return the player: the commands on standard input, or the user in a shell; raises LabError.

    With `quiet`, the output of the commands is not printed.
    """
    node = lab.nodes[runner.names.adapt_text(night.begin.kind.target.node)]

    async def read_commands(result: NightResult) -> None:
        commands = "" if result.rang_again else sys.stdin.read()
        if commands.strip():
            async for piece in node.stream(
                runner.names.adapt_text(commands), user="postgres", timeout=60.0 * night.lesson.minutes
            ):
                if not isinstance(piece, CommandResult) and not quiet:
                    say(piece.text, end="")

    if not sys.stdin.isatty():
        return read_commands
    if not is_terminal():
        raise LabError("A night needs a terminal.", todo="Or pass commands on standard input.", kind="no-terminal")
    return partial(_work_in_shell, node, runner, night)


async def _work_in_shell(node: SshNode, runner: Runner, night: Night, result: NightResult) -> None:
    """Show the alert, and open shells until the player goes to bed."""

    def note(command: ShellCommand) -> None:
        if command.command and command.command != "exit":
            result.commands.append(command)

    if result.rang_again:
        say("\n** The phone rings again: the shop is closed. **\n")
    else:
        say_markdown(runner.names.adapt_text(f"# {night.begin.title}\n\n{night.begin.prose}"))
    late = asyncio.create_task(_ring_late(runner, night, result)) if not result.rang_again else None
    while True:
        parser = ShellCommandParser(began=note, ended=lambda command: None)
        await run_shell(node, "postgres", parser)
        parser.close()
        if await asyncio.to_thread(confirm, "Go back to bed?"):
            break
    say("You fall asleep…")
    if late is not None:
        late.cancel()
        await asyncio.gather(late, return_exceptions=True)


async def _ring_late(runner: Runner, night: Night, result: NightResult) -> None:
    """Let the leader's machine die when the night's time is over, although the player still works."""
    await asyncio.sleep(max(0.0, result.began + 60 * night.lesson.minutes - time.time()))
    say(f"\r\n** Another alert: {runner.names.adapt_text(night.proof.title)}. **", end="\r\n")
    await run_night_step(runner, night.proof)
