"""`pghalab night` plays an incident: an alert, a shell, and no list of steps."""

from __future__ import annotations

import argparse
import asyncio
import random
import sys
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from pghalab.advice import NIGHT_LAB, use_lab
from pghalab.commands.console import console, require_terminal
from pghalab.commands.lab_access import open_lab_for_course, print_streams, run_quietly, run_until_signal
from pghalab.course.nights.night import Act, Night, NightResult, format_timeline, list_nights, play, run_night_step
from pghalab.course.nights.results import has_results_file, read_results, save_results
from pghalab.course.reading.loader import load_course
from pghalab.course.reading.selection import NIGHTS_FOLDER, find_chosen_course, use_course
from pghalab.course.running.reporting import SilentReporter, StepReport, prepare
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import NIGHT
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.ssh.shell import run_shell
from pghalab.lab.types import CommandResult, LabError
from pghalab.out import confirm, is_terminal, say, say_json, say_markdown, say_table
from pghalab.presenter.playlist import Playlist
from pghalab.session.shell_commands import ShellCommand, ShellCommandParser
from pghalab.session.snapshots import restore_without_console, save_without_console

if TYPE_CHECKING:
    from pghalab.presenter.screens.app import PresentingApp


SUBNET = "192.168.90"
SHORT = 5
"""Minutes of a night that `random` may draw."""


def night(arguments: argparse.Namespace) -> int:
    """List the nights, or play one."""
    with use_course(None if find_chosen_course() else str(NIGHTS_FOLDER)):
        nights = {night.name: night for night in list_nights(load_course())}
        if arguments.name is None:
            return _list(nights, as_json=arguments.json)
        if arguments.name == "random":
            arguments.name = random.choice([name for name, night in nights.items() if night.lesson.minutes <= SHORT])
        if arguments.name not in nights:
            raise LabError(f"There is no night `{arguments.name}`.", todo=f"Nights: {', '.join(nights)}")
        with use_lab(NIGHT_LAB):
            night = nights[arguments.name]
            return _present(night) if arguments.present else run_until_signal(_play(night, arguments))


def _list(nights: dict[str, Night], *, as_json: bool) -> int:
    results = read_results()
    rows = [
        {"night": name, "title": night.lesson.title, "minutes": night.lesson.minutes, "best": results.get(name, "")}
        for name, night in nights.items()
    ]
    if as_json:
        say_json(rows, indent=2)
    else:
        say_table(
            [
                ("NIGHT", "ALERT", "YOUR BEST RESULT"),
                *((str(r["night"]), str(r["title"]), str(r["best"])) for r in rows),
            ]
        )
    return 0


@asynccontextmanager
async def _open_lab() -> AsyncGenerator[tuple[LocalLab, Runner]]:
    """Open the lab of the nights; raises LabError."""
    async with open_lab_for_course(NIGHT_LAB, NIGHT) as lab:
        if await lab.data_created() and not has_results_file():
            raise LabError(
                f"The lab {NIGHT_LAB} has data that is not from a night.", todo="Remove it: `pghalab down -f`"
            )
        if not has_results_file():
            # The first subnets are for the user's own labs.
            await lab.configure(replace(lab.settings, subnet=SUBNET))
        save_results(read_results())
        yield lab, Runner.open(lab, state_dir(NIGHT_LAB), course=load_course())


async def _stop_lab() -> int:
    """Stop the nodes, which need memory."""
    async with _open_lab() as (lab, _):
        await run_quietly(lab.stop())
    return 0


async def _play(night: Night, arguments: argparse.Namespace) -> int:
    async with _open_lab() as (lab, runner):
        if arguments.prove:
            faults = await _prove(lab, runner, night)
            await run_quietly(lab.stop())
            return 1 if faults else 0
        if not await _return_to_evening(lab, runner, night):
            return 1
        result = await play(runner, night, _choose_player(lab, runner, night, arguments))
        if result.safe:
            # Nights are no race, so the first good result stays.
            save_results({night.name: result.summary} | read_results())
        if arguments.json:
            say_json(
                {
                    "night": night.name, "safe": result.safe, "summary": result.summary,
                    "rang_again": result.rang_again, "report": result.report.splitlines(),
                },
                indent=2,
            )  # fmt: skip
        else:
            _print_debrief(runner, night, result)
        await run_quietly(lab.stop())
    return 0 if result.safe else 1


def _present(night: Night) -> int:
    """Show a night to an audience, from its alert on; raises LabError."""

    async def prepare() -> int:
        async with _open_lab() as (lab, runner):
            return 0 if await _return_to_evening(lab, runner, night) else 1

    def present(app: PresentingApp) -> None:
        course = app.session.state.course
        assert course is not None
        app.present(Playlist(course, (night.lesson,)), start=night.begin, alone=True)

    require_terminal()
    status = run_until_signal(prepare()) or console(NIGHT_LAB, present)
    run_until_signal(_stop_lab())
    return status


async def _prove(lab: LocalLab, runner: Runner, night: Night) -> int:
    """Test a night, and return the number of faults."""
    say("TAP version 14")
    say("1..2")
    faults = 0
    async for ok, text in prove_night(lab, runner, night):
        say(f"{'ok' if ok else 'not ok'} - {text}")
        faults += not ok
    return faults


async def prove_night(lab: LocalLab, runner: Runner, night: Night) -> AsyncGenerator[tuple[bool, str], None]:
    """Test a night on a lab of its own: who does nothing loses orders, and the written solution loses none."""

    async def do_nothing(result: NightResult) -> None:
        return

    async def solve(result: NightResult) -> None:
        if not result.rang_again:
            await run_night_step(runner, night.solution)

    for act, expected, words in ((do_nothing, False, "doing nothing loses"), (solve, True, "the solution wins")):
        if not await _return_to_evening(lab, runner, night):
            yield False, f"{night.name}: the evening cannot be prepared"
            return
        result = await play(runner, night, act)
        yield result.safe is expected, f"{night.name}: {words}: {result.summary}"


async def _return_to_evening(lab: LocalLab, runner: Runner, night: Night) -> bool:
    """Restore the snapshot of the evening, or build the cluster and save one; return whether it is ready."""
    snapshots = [snapshot.name for snapshot in await lab.snapshots()]
    if night.snapshot in snapshots:
        _say_progress("It is getting dark…")
        await run_quietly(restore_without_console(lab, name=night.snapshot))
        return True
    _say_progress("The first time, the shop has to be built. That takes about two minutes.")
    if await lab.image_versions() is None and await print_streams([lab.build()]):
        return False
    # What an earlier night has changed must not be part of this one.
    await run_quietly(lab.down())
    await run_quietly(lab.rmvolumes())
    await run_quietly(lab.up(auto=True))
    await lab.wait_for_connections()
    reports: list[StepReport] = []
    messages: list[str] = []
    if not await prepare(runner, night.lesson.id, SilentReporter(), reports, messages.append, free_subnet=True):
        say("\n".join([*messages, *(report.run.reason for report in reports if not report.ok)]))
        return False
    evening = await run_night_step(runner, night.prepare)
    if not evening.ok:
        say(f"{evening.run.output}{evening.run.reason}")
        return False
    for name in filter(night.is_outdated, snapshots):
        await run_quietly(save_without_console(lab, name=name, remove=True))
    await run_quietly(save_without_console(lab, name=night.snapshot))
    return True


def _say_progress(text: str) -> None:
    if is_terminal():
        say(text)


def _choose_player(lab: LocalLab, runner: Runner, night: Night, arguments: argparse.Namespace) -> Act:
    """Return who plays: the commands on standard input, or the user in a shell."""
    node = lab.nodes[runner.names.adapt_text(night.begin.kind.target.node)]

    async def read_commands(result: NightResult) -> None:
        commands = "" if result.rang_again else sys.stdin.read()
        if commands.strip():
            async for piece in node.stream(
                runner.names.adapt_text(commands), user="postgres", timeout=60.0 * night.lesson.minutes
            ):
                if not isinstance(piece, CommandResult) and not arguments.json:
                    say(piece.text, end="")

    async def work(result: NightResult) -> None:
        await _work_in_shell(lab, runner, night, result)

    if not sys.stdin.isatty():
        return read_commands
    if not is_terminal():
        raise LabError("A night needs a terminal.", todo="Or pass commands on standard input.", kind="no-terminal")
    return work


async def _work_in_shell(lab: LocalLab, runner: Runner, night: Night, result: NightResult) -> None:
    """Show the alert, and open shells until the player goes to bed."""

    def note(command: ShellCommand) -> None:
        if command.command and command.command != "exit":
            result.commands.append(command)

    node = lab.nodes[runner.names.adapt_text(night.begin.kind.target.node)]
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


def _print_debrief(runner: Runner, night: Night, result: NightResult) -> None:
    say()
    say(result.report)
    if result.commands:
        say("\nYour night:")
        for line in format_timeline(night, result, runner.names.adapt_text):
            say(line)
    say()
    say_markdown(runner.names.adapt_text(night.debrief.prose))
    say(f"\nAgain: pghalab night {night.name}")
