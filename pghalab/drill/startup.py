"""Before a failure in a drill: run the setup command, wait for the user's program, and explain start errors."""

from __future__ import annotations

import asyncio
from pathlib import PurePath

from pghalab.drill.cluster import POLL_EVERY
from pghalab.drill.database import MAX_SCRIPT_SECONDS, lock_out
from pghalab.drill.models import Program
from pghalab.drill.supervisor import DrillContext, ProgramSupervisor
from pghalab.drill.workload import MAX_PERIOD_SECONDS, Workload, learn_workload
from pghalab.lab.types import LabError

MAX_REFUSED_SECONDS = 15.0
"""A program whose logins have all been refused is given up after this many seconds."""
MAX_CACHED_SECONDS = 15.0
"""Seconds for which the program may still answer the probe without its database, as from a cache."""
LAST_LINES = 10
_THREE_HOSTS = (
    "DATABASE_URL and PGHOST name three hosts. If your program cannot parse that, add --via haproxy for one host, "
    "or set another form of the URL with --env:\n"
    "  'DATABASE_URL=postgresql:///{database}'  (SQLAlchemy, Ruby)\n"
    "  'DATABASE_URL=postgres://{user}:{password}@{hosts}:{port}/{database}'  (Django)"
)
_OTHER_CONTAINERS = "Containers that your command starts cannot reach the nodes. Use --image, and --network for others."


async def run_setup(setup: DrillContext, program: Program) -> None:
    """Run the user's `--setup` command, such as a schema migration, in the way that the program itself is run.

    Raises LabError unless the command succeeds.
    """
    monitor = ProgramSupervisor(setup, program)
    await program.start(setup.target, "setup", setup.plan.setup)
    while (status := await program.fetch_exit_status()) is None:
        if setup.log.now() > monitor.started + MAX_SCRIPT_SECONDS:
            problem = f"--setup has not ended within {MAX_SCRIPT_SECONDS:.0f} s"
            raise await _build_error(monitor, problem, ["It has to end by itself, as a migration does."])
        await asyncio.sleep(POLL_EVERY)
    if status:
        raise await _build_error(monitor, f"--setup ended with status {status}", await _list_start_hints(monitor))
    await program.stop()


async def check_probe(setup: DrillContext, program: Program) -> None:
    """Verify that the probe depends on the database, by locking the program out of all servers for a while.

    Raises LabError if the program still answers the probe during that time.
    """
    monitor = ProgramSupervisor(setup, program)
    async with monitor.run("without the database"):
        await _wait_for_first_work(monitor)
        async with lock_out(setup.cluster):
            since = setup.log.now()
            # One request can fail by chance.
            while sum(bool(request.error) for request in monitor.requests if request.began > since) < 2:
                if any(
                    request.began > since + MAX_CACHED_SECONDS and not request.error for request in monitor.requests
                ):
                    raise LabError(
                        f"Not tested: the probe was still answered {MAX_CACHED_SECONDS:.0f} s "
                        f"after {program.name} had been "
                        "cut off from all servers. Either the request does not use the database, or your program "
                        "hides the error and drops the request.",
                        fix="Check that your program answers with an error when it cannot reach the database. If it "
                        "does, choose a request that needs the database: no login page, redirect or cached page. "
                        "In a command, curl needs --fail.",
                    )
                await asyncio.sleep(POLL_EVERY)


async def wait_for_workload(monitor: ProgramSupervisor) -> Workload:
    """Wait until the program's activity shows a regular pattern, and return it as a `Workload`; raises LabError."""
    await _wait_for_first_work(monitor)
    while (workload := learn_workload(await monitor.read_activity(), monitor.setup.log.now())) is None:
        await _check_running(monitor)
        if monitor.setup.log.now() > monitor.work_times[-1] + MAX_PERIOD_SECONDS:
            problem = f"{monitor.program.name} has {_name_work(monitor)}, but then not again for {MAX_PERIOD_SECONDS} s"
            hint = "It has to work at least once a minute. If it only works on request, add --probe or --probe-command."
            raise await _build_error(monitor, problem, [hint])
        await asyncio.sleep(POLL_EVERY)
    return workload


async def _wait_for_first_work(monitor: ProgramSupervisor) -> None:
    name = monitor.program.name
    limit = monitor.setup.plan.start_timeout
    while not monitor.work_times:
        await _check_running(monitor)
        waited = monitor.setup.log.now() - monitor.started
        if waited > limit or (waited > MAX_REFUSED_SECONDS and await _is_refused(monitor)):
            hints = await _list_start_hints(monitor)
            if waited > limit:
                hints.append("If it needs longer to start, add --start-timeout SECONDS.")
            if waited > limit and not monitor.setup.plan.probe:
                hints.append("If it only reads, or only works on request, add --probe URL.")
            raise await _build_error(monitor, f"{name} has not {_name_work(monitor)} within {waited:.0f} s", hints)
        await asyncio.sleep(POLL_EVERY)


async def _check_running(monitor: ProgramSupervisor) -> None:
    if (status := await monitor.fetch_final_status()) is not None:
        hints = await _list_start_hints(monitor)
        hints.append("It has to keep running. To start it again when it ends, add --restart.")
        problem = f"{monitor.program.name} ended with status {status} before the failure"
        raise await _build_error(monitor, problem, hints)


async def _is_refused(monitor: ProgramSupervisor) -> bool:
    return not await monitor.program.list_sockets() and any("FATAL" in line for line in await _read_errors(monitor))


async def _list_start_hints(monitor: ProgramSupervisor) -> list[str]:
    """Return the advice that fits how far the program has got."""
    if errors := await _read_errors(monitor):
        lacks_tables = any("ERROR" in line and "does not exist" in line for line in errors)
        return ["If it needs tables, add --init FILE or --setup COMMAND."] if lacks_tables else []
    if monitor.setup.log.commits or monitor.answers or await monitor.program.list_sockets():
        return []
    if PurePath(monitor.program.name).name.startswith(("docker", "podman")):
        return [_OTHER_CONTAINERS]
    return [_THREE_HOSTS] if len(monitor.setup.target.hosts) > 1 else []


async def _read_errors(monitor: ProgramSupervisor) -> list[str]:
    errors = await monitor.setup.cluster.read_errors(monitor.setup.clients, monitor.started)
    return [f"{node}: {line}" for node, lines in errors.items() for line in lines]


async def _build_error(monitor: ProgramSupervisor, problem: str, hints: list[str]) -> LabError:
    output = [f"  {line}" for line in (await monitor.program.read_output())[-LAST_LINES:]]
    errors = [f"  {line}" for line in await _read_errors(monitor)]
    lines = [f"Not tested: {problem}."]
    if monitor.requests and monitor.requests[-1].error:
        lines.append(f"The last probe failed: {monitor.requests[-1].error}")
    if output:
        lines += ["Its last output:", *output]
    else:
        lines.append("It printed nothing.")
    if errors:
        lines += ["The servers' errors:", *errors]
    else:
        lines.append("The servers have logged no error for it.")
    return LabError("\n".join(lines), fix="\n".join(hints) or "Correct that, and run the drill again.")


def _name_work(monitor: ProgramSupervisor) -> str:
    return "answered the probe" if monitor.setup.plan.probe else "written to its database"
