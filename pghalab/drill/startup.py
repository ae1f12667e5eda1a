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


async def run_setup(context: DrillContext, program: Program) -> None:
    """Run the user's `--setup` command, such as a schema migration, in the way that the program itself is run.

    Raises LabError unless the command succeeds.
    """
    supervisor = ProgramSupervisor(context, program)
    await program.start(context.target, "setup", context.plan.setup)
    while (status := await program.fetch_exit_status()) is None:
        if context.log.now() > supervisor.started + MAX_SCRIPT_SECONDS:
            problem = f"--setup has not ended within {MAX_SCRIPT_SECONDS:.0f} s"
            raise await _build_error(supervisor, problem, ["It has to end by itself, as a migration does."])
        await asyncio.sleep(POLL_EVERY)
    if status:
        raise await _build_error(supervisor, f"--setup ended with status {status}", await _list_start_hints(supervisor))
    await program.stop()


async def check_probe(context: DrillContext, program: Program) -> None:
    """Verify that the probe depends on the database, by locking the program out of all servers for a while.

    Raises LabError if the program still answers the probe during that time.
    """
    supervisor = ProgramSupervisor(context, program)
    async with supervisor.run("without the database"):
        await _wait_for_first_work(supervisor)
        async with lock_out(context.cluster):
            since = context.log.now()
            # One request can fail by chance.
            while sum(bool(request.error) for request in supervisor.requests if request.began > since) < 2:
                if any(
                    request.began > since + MAX_CACHED_SECONDS and not request.error for request in supervisor.requests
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


async def wait_for_workload(supervisor: ProgramSupervisor) -> Workload:
    """Wait until the program's activity shows a regular pattern, and return it as a `Workload`; raises LabError."""
    await _wait_for_first_work(supervisor)
    while (workload := learn_workload(await supervisor.read_activity(), supervisor.context.log.now())) is None:
        await _check_running(supervisor)
        if supervisor.context.log.now() > supervisor.work_times[-1] + MAX_PERIOD_SECONDS:
            problem = (
                f"{supervisor.program.name} has {_name_work(supervisor)}, but then not again for {MAX_PERIOD_SECONDS} s"
            )
            hint = "It has to work at least once a minute. If it only works on request, add --probe or --probe-command."
            raise await _build_error(supervisor, problem, [hint])
        await asyncio.sleep(POLL_EVERY)
    return workload


async def _wait_for_first_work(supervisor: ProgramSupervisor) -> None:
    name = supervisor.program.name
    limit = supervisor.context.plan.start_timeout
    while not supervisor.work_times:
        await _check_running(supervisor)
        waited = supervisor.context.log.now() - supervisor.started
        if waited > limit or (waited > MAX_REFUSED_SECONDS and await _is_refused(supervisor)):
            hints = await _list_start_hints(supervisor)
            if waited > limit:
                hints.append("If it needs longer to start, add --start-timeout SECONDS.")
            if waited > limit and not supervisor.context.plan.probe:
                hints.append("If it only reads, or only works on request, add --probe URL.")
            raise await _build_error(
                supervisor, f"{name} has not {_name_work(supervisor)} within {waited:.0f} s", hints
            )
        await asyncio.sleep(POLL_EVERY)


async def _check_running(supervisor: ProgramSupervisor) -> None:
    if (status := await supervisor.fetch_final_status()) is not None:
        hints = await _list_start_hints(supervisor)
        hints.append("It has to keep running. To start it again when it ends, add --restart.")
        problem = f"{supervisor.program.name} ended with status {status} before the failure"
        raise await _build_error(supervisor, problem, hints)


async def _is_refused(supervisor: ProgramSupervisor) -> bool:
    return not await supervisor.program.list_sockets() and any(
        "FATAL" in line for line in await _read_errors(supervisor)
    )


async def _list_start_hints(supervisor: ProgramSupervisor) -> list[str]:
    """Return the advice that fits how far the program has got."""
    if errors := await _read_errors(supervisor):
        lacks_tables = any("ERROR" in line and "does not exist" in line for line in errors)
        return ["If it needs tables, add --init FILE or --setup COMMAND."] if lacks_tables else []
    if supervisor.context.log.commits or supervisor.answers or await supervisor.program.list_sockets():
        return []
    if PurePath(supervisor.program.name).name.startswith(("docker", "podman")):
        return [_OTHER_CONTAINERS]
    return [_THREE_HOSTS] if len(supervisor.context.target.hosts) > 1 else []


async def _read_errors(supervisor: ProgramSupervisor) -> list[str]:
    errors = await supervisor.context.cluster.read_errors(supervisor.context.clients, supervisor.started)
    return [f"{node}: {line}" for node, lines in errors.items() for line in lines]


async def _build_error(supervisor: ProgramSupervisor, problem: str, hints: list[str]) -> LabError:
    output = [f"  {line}" for line in (await supervisor.program.read_output())[-LAST_LINES:]]
    errors = [f"  {line}" for line in await _read_errors(supervisor)]
    lines = [f"Not tested: {problem}."]
    if supervisor.requests and supervisor.requests[-1].error:
        lines.append(f"The last probe failed: {supervisor.requests[-1].error}")
    if output:
        lines += ["Its last output:", *output]
    else:
        lines.append("It printed nothing.")
    if errors:
        lines += ["The servers' errors:", *errors]
    else:
        lines.append("The servers have logged no error for it.")
    return LabError("\n".join(lines), fix="\n".join(hints) or "Correct that, and run the drill again.")


def _name_work(supervisor: ProgramSupervisor) -> str:
    return "answered the probe" if supervisor.context.plan.probe else "written to its database"
