"""`pghalab night` plays an incident: an alert, a shell, and no list of steps."""

from __future__ import annotations

import argparse
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING

from pghalab.advice import NIGHT_LAB, use_lab
from pghalab.commands.console import console, require_terminal
from pghalab.commands.course_access import open_course
from pghalab.commands.lab_access import open_lab_for_course, print_output, run_until_signal
from pghalab.course.authoring.proof_printer import ProofPrinter
from pghalab.course.nights.night import (
    Night,
    NightResult,
    draw_night,
    format_timeline,
    list_nights,
    play,
)
from pghalab.course.nights.proof import list_proven_steps, prove_night
from pghalab.course.nights.results import read_results, save_results
from pghalab.course.reading.loader import load_course
from pghalab.course.reading.selection import NIGHTS_FOLDER, find_chosen_course, use_course
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import NIGHT
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.out import is_terminal, say, say_json, say_markdown, say_table
from pghalab.presenter.playlist import Playlist
from pghalab.session.night_lab import claim_lab, find_evening, return_to_evening
from pghalab.session.night_player import choose_player

if TYPE_CHECKING:
    from pghalab.presenter.screens.app import PresentingApp


def night(arguments: argparse.Namespace) -> int:
    """List the nights, or play one."""
    with use_course(None if find_chosen_course() else str(NIGHTS_FOLDER)):
        nights = {night.name: night for night in list_nights(open_course())}
        if arguments.name is None:
            return _list(nights, as_json=arguments.json)
        if arguments.name == "random" and nights:
            arguments.name = draw_night(list(nights.values())).name
        if arguments.name not in nights:
            todo = f"Nights: {', '.join(nights)}" if nights else "This course has no nights."
            raise LabError(f"There is no night `{arguments.name}`.", todo=todo)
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
async def _open_lab(*, keep_running: bool = False) -> AsyncGenerator[tuple[LocalLab, Runner]]:
    """Open the lab of the nights, and stop it at the exit, because its nodes need memory; raises LabError."""
    async with open_lab_for_course(NIGHT_LAB, NIGHT) as lab:
        await claim_lab(lab)
        try:
            yield lab, Runner.open(lab, state_dir(NIGHT_LAB), course=load_course())
            if keep_running:
                return
        except BaseException:
            # The first error is the one to report.
            with suppress(LabError):
                await lab.stop()
            raise
        await lab.stop()


async def _prepare(lab: LocalLab, runner: Runner, night: Night) -> None:
    """Return to the evening of a night. Only a terminal shows the progress."""
    if is_terminal():
        is_saved = find_evening(runner, night).snapshot in [snapshot.name for snapshot in await lab.snapshots()]
        first = "The first time, the shop has to be built. That takes about two minutes."
        say("It is getting dark…" if is_saved else first)
    with print_output(bar_only=True) as report:
        # A shell on this lab leaves no trace in the progress.
        await return_to_evening(lab, runner, night, report, wipe=True)


async def _play(night: Night, arguments: argparse.Namespace) -> int:
    async with _open_lab() as (lab, runner):
        if arguments.prove:
            printer = ProofPrinter(len(list_proven_steps(night)))
            await printer.print_proofs(prove_night(runner, night, partial(_prepare, lab, runner, night)))
            return printer.finish()
        await _prepare(lab, runner, night)
        result = await play(runner, night, choose_player(lab, runner, night, quiet=arguments.json))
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
    return 0 if result.safe else 1


def _present(night: Night) -> int:
    """Show a night to an audience, from its alert on; raises LabError."""

    async def prepare() -> int:
        async with _open_lab(keep_running=True) as (lab, runner):
            await _prepare(lab, runner, night)
        return 0

    async def stop() -> int:
        async with _open_lab():
            return 0

    def present(app: PresentingApp) -> None:
        course = app.session.state.course
        assert course is not None
        app.present(Playlist(course, (night.lesson,)), start=night.begin, alone=True)

    require_terminal()
    if status := run_until_signal(prepare()):
        return status
    try:
        return console(NIGHT_LAB, present)
    finally:
        run_until_signal(stop())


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
