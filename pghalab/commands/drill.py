"""`pghalab drill` runs a failover test: it injects failures under the user's application, and reports their impact."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from dataclasses import replace

from pghalab.commands.lab_context import open_lab_for_course, run_until_signal, stop_afterwards
from pghalab.commands.parser import CommandParser, choose_scratch_lab
from pghalab.course.parsing.discovery import LESSONS_FOLDER, use_course
from pghalab.course.running.junit import write_report
from pghalab.drill.display import DrillDisplay
from pghalab.drill.drill import DRILL, run_drill
from pghalab.drill.models import DrillResult, Limits, Plan, Probe
from pghalab.drill.output_file import OutputFile
from pghalab.drill.probe import check_url
from pghalab.drill.program import check_program, open_program, remove_leftovers
from pghalab.drill.program_spec import ProgramSpec, split_command
from pghalab.drill.report import describe_output_file, format_report, to_json, write_junit
from pghalab.drill.settings import PatroniSettings, read_user_settings
from pghalab.drill.sql_file import read_schema, read_sql
from pghalab.drill.verdict import passes_all
from pghalab.failures import DRILL_FAILURES
from pghalab.lab.host.files import unusable_file, write_atomic
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.out import say, say_error, say_json
from pghalab.suggested_commands import DRILL_LAB, find_program, use_lab

OUTPUT_NAME = "drill-output.log"
"""The file in the lab's state folder that receives the application's output."""
_PROGRAM_OPTIONS = ("probe", "probe-command", "env", "setup", "check", "restart")


def add_arguments(parser: CommandParser) -> None:
    parser.usage = "pghalab drill [OPTION ...] [--image IMAGE] [-- COMMAND ...]"
    parser.describe(
        "Runs your program, unchanged, against a real Patroni cluster, and causes a switchover, a crash, a power cut, "
        "a freeze, the loss of etcd, and a power cut while the replicas lag. After each failure, the program has to "
        "resume its work, and no confirmed commit may be lost. Replication is synchronous, unless --config gives your "
        "own settings. The report shows cause and remedy. The program finds its database in PGHOST, PGPORT, "
        "PGDATABASE, PGUSER and PGPASSWORD, or in DATABASE_URL. Commands and --env can contain {hosts}, {hostports}, "
        "{host}, {port}, {database}, {user}, {password}, {url} and {jdbc_url}. Without a program, only the cluster is "
        f"measured. Drills have a lab of their own, `{DRILL_LAB}`, unless --lab names another.",
        example="pghalab drill --max-outage 45 -- python manage.py worker",
        exit_statuses={0: "every failure test passed", 1: "a failure test did not pass, or did not run"},
    )
    failures = ("switchover", "crash", "power-cut", "freeze", "etcd-loss", "replica-lag")
    add = parser.add_argument
    add("program", nargs=argparse.REMAINDER, metavar="COMMAND", help="the program and its arguments, after `--`")
    add("--image", default="", metavar="IMAGE", help="run a container of this local image")
    add("--network", action="append", default=[], metavar="NAME", help="let that container reach this network, too")
    add("--env", action="append", default=[], metavar="NAME=VALUE", help="set a variable for the program")
    add("--via", choices=("direct", "haproxy", "pgbouncer"), default="direct", help="connect through a proxy")
    add("--init", metavar="FILE", help="run this SQL file before the program starts")
    add("--setup", default="", metavar="COMMAND", help="run this once before the first failure")
    add("--restart", action="store_true", help="restart the program when it exits")
    probes = parser.add_mutually_exclusive_group()
    probes.add_argument("--probe", default="", metavar="URL", help="request this URL, and measure its responses")
    probes.add_argument("--probe-command", default="", metavar="COMMAND", help="use this shell command as the probe")
    add(
        "--start-timeout",
        type=_parse_limit,
        default=90,
        metavar="SECONDS",
        help="wait this long for startup (default: 90)",
    )
    add(
        "--answer-timeout",
        type=_parse_timeout,
        default=10,
        metavar="SECONDS",
        help="wait this long for each response (default: 10)",
    )
    add("--config", metavar="FILE", help="apply your Patroni settings; - reads standard input")
    add(
        "--only",
        action="append",
        choices=failures,
        metavar="NAME",
        help=f"test only this: {', '.join(failures)}",
    )
    add("--max-outage", type=_parse_limit, metavar="SECONDS", help="fail if an outage is longer")
    add("--max-lost", type=_parse_limit, default=0, metavar="N", help="allow this many lost commits (default: 0)")
    add("--check", metavar="FILE", help="fail if this SQL file returns a row")
    add("--json", action="store_true", help="print JSON")
    add("--junit", metavar="FILE", help="also write a JUnit report")
    add("--lab", metavar="NAME", help=f"lab to use (default: {DRILL_LAB})")


def _parse_timeout(text: str) -> int:
    # A call of the container engine may take a minute.
    if text not in map(str, range(1, 51)):
        raise argparse.ArgumentTypeError("must be a whole number from 1 to 50")
    return int(text)


def _parse_limit(text: str) -> int:
    if not text.isdecimal() or len(text) > 6:
        raise argparse.ArgumentTypeError("must be a whole number from 0 to 999999")
    return int(text)


def run(arguments: argparse.Namespace) -> int:
    """Run a drill and print its report; raises LabError."""
    name = choose_scratch_lab(arguments, DRILL_LAB)
    # However early this drill fails, the files of an earlier one must not pass for its own.
    if arguments.junit:
        write_report(arguments.junit, "")
    _clear_output(name)
    spec = _read_program(arguments)
    plan = _read_plan(arguments)
    settings = read_user_settings(arguments.config) if arguments.config else None

    async def run_and_report() -> int:
        results = [DrillResult.begin(plan, spec.name if spec else "")]
        try:
            await _run(name, plan, spec, settings, results.append)
        except BaseException as error:
            _report(replace(results[-1], error=_describe(error)), arguments)
            raise
        _report(results[-1], arguments)
        return 0 if passes_all(results[-1]) else 1

    # A course of the user could ask for other nodes.
    with use_lab(name, find_program()), use_course(str(LESSONS_FOLDER)):
        return run_until_signal(run_and_report())


def _clear_output(name: str) -> None:
    """Empty the output of the lab's last drill, unless that drill is still running; raises LabError."""
    path = lab_folder(name) / OUTPUT_NAME
    try:
        if path.exists() and LabLock(name).holder() is None:
            write_atomic(path, "")
    except OSError as error:
        raise unusable_file(path, error) from error


async def _run(
    name: str,
    plan: Plan,
    spec: ProgramSpec | None,
    settings: PatroniSettings | None,
    on_result: Callable[[DrillResult], object],
) -> None:
    async with open_lab_for_course(name, "runs a drill", DRILL.owner.claim) as lab:
        await remove_leftovers(lab)
        if spec is not None:
            await check_program(spec, await lab.engine())
        display = DrillDisplay()
        with display.lines:
            async with stop_afterwards(lab):
                try:
                    display.show_activity("Preparing the cluster")
                    await DRILL.restore(lab, display.report)
                    if spec is None:
                        await run_drill(lab, plan, None, settings, display, on_result)
                    else:
                        await _run_with_program(lab, plan, spec, settings, display, on_result)
                finally:
                    display.show_activity("Stopping the nodes")


async def _run_with_program(
    lab: LocalLab,
    plan: Plan,
    spec: ProgramSpec,
    settings: PatroniSettings | None,
    display: DrillDisplay,
    on_result: Callable[[DrillResult], object],
) -> None:
    file = OutputFile(state_dir(lab.name) / OUTPUT_NAME)

    def add_file(result: DrillResult) -> None:
        on_result(replace(result, output_file=str(file.path)))

    async with open_program(spec, lab, file) as program:
        await run_drill(lab, plan, program, settings, display, add_file)


def _describe(error: BaseException) -> str:
    if isinstance(error, LabError):
        return str(error)
    return "pghalab has failed; see its log." if isinstance(error, Exception) else "The drill was stopped."


def _report(result: DrillResult, arguments: argparse.Namespace) -> None:
    if arguments.json:
        say_json(to_json(result), indent=2)
    elif result.outcomes:
        say(f"\n{format_report(result)}")
    elif result.output_file:
        say_error(describe_output_file(result))
    if arguments.junit:
        write_junit(arguments.junit, result)


def _read_program(arguments: argparse.Namespace) -> ProgramSpec | None:
    command = arguments.program[1:] if arguments.program[:1] == ["--"] else arguments.program
    if arguments.network and not arguments.image:
        fix = "A program on this machine reaches your other services at their published ports."
        raise LabError("--network needs --image.", fix=fix)
    if arguments.image or command:
        return ProgramSpec(
            arguments.image, tuple(command), tuple(arguments.env), tuple(dict.fromkeys(arguments.network))
        )
    options = [name for name in _PROGRAM_OPTIONS if getattr(arguments, name.replace("-", "_"))]
    if arguments.via != "direct":
        options.append("via")
    if options:
        fix = "Add `--image IMAGE`, or `-- COMMAND`."
        raise LabError(f"--{options[0]} needs a program.", fix=fix)
    return None


def _read_plan(arguments: argparse.Namespace) -> Plan:
    if arguments.probe:
        check_url(arguments.probe)
    try:
        setup = split_command(arguments.setup)
    except ValueError as error:
        fix = "Example: --setup 'python manage.py migrate'"
        raise LabError(f"The value of --setup is not a command: {error}.", fix=fix) from error
    probe = Probe(arguments.probe, arguments.probe_command, arguments.answer_timeout)
    check = read_sql(arguments.check, "--check needs a file with a query.")
    if arguments.check and not check.strip():
        raise LabError(f"{arguments.check} is empty.", fix="--check needs a file with a query.")
    return Plan(
        failures=tuple(failure for failure in DRILL_FAILURES if failure in (arguments.only or DRILL_FAILURES)),
        via=arguments.via,
        probe=probe if probe.url or probe.command else None,
        schema=read_schema(arguments.init),
        limits=Limits(arguments.max_outage, arguments.max_lost),
        setup=setup,
        check=check,
        restarts=arguments.restart,
        start_timeout=arguments.start_timeout,
    )
