"""`pghalab restore` restores the lab from a snapshot."""

from __future__ import annotations

import argparse

from pghalab.commands.lab_context import create_undo_policy, run_on_lab
from pghalab.commands.parser import CommandParser
from pghalab.course.journal.journal import record_lab_command
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.snapshots.store import find_newest
from pghalab.lab.types import Report
from pghalab.session.snapshots import restore_snapshot
from pghalab.session.undo import UNDO, find_undo_point, undoable


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Works even if the nodes were removed. Completed steps are reset to match, but pages you read and questions "
        "you answered stay completed. The lab is saved first, so that `--undo` can bring it back.",
        example="pghalab restore before-failover",
    )
    source = parser.add_mutually_exclusive_group()
    source.add_argument("name", nargs="?", metavar="NAME", help="snapshot to restore (default: the newest)")
    source.add_argument("--undo", action="store_true", help="bring back what pghalab last replaced")
    parser.add_no_undo()
    parser.add_force()


def run(arguments: argparse.Namespace) -> int:
    """Restore the lab and the course progress."""

    async def restore(lab: LocalLab, report: Report) -> None:
        runner = Runner.open(lab, state_dir(lab.name))
        if arguments.undo:
            name = find_undo_point(runner).name
        else:
            name = arguments.name or find_newest(await lab.snapshots(), lab.name).name
        title = UNDO if arguments.undo else f"Restore {name}"
        policy = create_undo_policy(is_enabled=not arguments.no_undo)
        async with undoable(lab, runner, title, report, policy, restores=name):
            await record_lab_command(runner.journal, title, restore_snapshot(lab, runner, name, report))

    return run_on_lab(arguments, restore, activity="Restoring the snapshot")
