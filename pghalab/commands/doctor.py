"""`pghalab doctor` checks this machine, and with `--lab` the lab, and suggests fixes."""

from __future__ import annotations

import argparse
import asyncio

from pghalab.cluster.alerts import find_alerts
from pghalab.codec import to_json
from pghalab.commands.parser import CommandParser
from pghalab.commands.status import examine_lab
from pghalab.course.diagnostics.lab_diagnosis import to_findings, to_unchecked_finding
from pghalab.lab.doctor import all_ok, check_machine
from pghalab.lab.lab_lock import refuse_during_night
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings, default_settings, load_settings
from pghalab.lab.types import DoctorFinding, LabError
from pghalab.out import say, say_error, say_json
from pghalab.suggested_commands import NIGHT_LAB, find_program, use_lab


def add_arguments(parser: CommandParser) -> None:
    parser.describe(example="pghalab doctor --lab", exit_statuses={0: "no problems", 1: "problems were found"})
    parser.add_argument(
        "--lab", nargs="?", const="", dest="lab_to_check", metavar="NAME", help="check the lab too (default: pgha)"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace) -> int:
    """Print the result of each check."""
    name = arguments.lab_to_check or arguments.lab
    with use_lab(name, find_program(), arguments.course or ""):
        return _check(name, with_lab=arguments.lab_to_check is not None, as_json=arguments.json)


def _check(name: str, *, with_lab: bool, as_json: bool) -> int:
    if with_lab and name == NIGHT_LAB:
        refuse_during_night(name)
    try:
        settings = load_settings(name, read_only=True)
    except LabError as error:
        # The checks report an unusable state folder too.
        settings = default_settings(name)
        say_error(error)
    for notice in settings.notices:
        say_error(notice)
    findings = asyncio.run(_check_with_lab(settings) if with_lab else check_machine(settings))
    if as_json:
        say_json({"ok": all_ok(findings), "facts": to_json(findings)}, indent=2)
    else:
        print_findings(findings)
    return 0 if all_ok(findings) else 1


async def _check_with_lab(settings: LabSettings) -> list[DoctorFinding]:
    """Check the machine, then the lab for problems and common mistakes if it can be opened."""
    findings = await check_machine(settings)
    lab = LocalLab(settings, read_only=True)
    try:
        await lab.open()
        await lab.wait_for_connections()
        cluster, diagnosis = await examine_lab(lab)
        return [*findings, *to_findings(diagnosis, find_alerts(cluster))]
    except LabError as error:
        return [*findings, to_unchecked_finding(error.what)]
    finally:
        await lab.close()


def print_findings(findings: list[DoctorFinding]) -> None:
    """Print a line for each finding, and below a problem its fix."""
    width = max(len(finding.check) for finding in findings)
    for finding in findings:
        say(f"{'ok ' if finding.ok else 'NO '} {finding.check.ljust(width)}  {finding.found}")
        indent = " " * (width + 6)
        for line in finding.fix.splitlines():
            say(f"{indent}{line}")
        if finding.command:
            say(f"{indent}  {finding.command}")
