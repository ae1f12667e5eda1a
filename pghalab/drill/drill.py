"""Run a whole drill: set up the cluster, then try each failure.

The cluster is repaired between two trials.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from pghalab.drill.cluster import DrillCluster
from pghalab.drill.commits import CommitLog
from pghalab.drill.database import create_database, load_schema
from pghalab.drill.display import DrillDisplay
from pghalab.drill.models import DrillResult, Outcome, Plan, Program
from pghalab.drill.packet_filter import allow_address
from pghalab.drill.proxies import start_proxies, wait_for_haproxy
from pghalab.drill.settings import PatroniSettings, describe_settings, find_effective
from pghalab.drill.startup import check_probe, run_setup
from pghalab.drill.supervisor import DrillContext
from pghalab.drill.trial import Trial
from pghalab.failures import FAILURES
from pghalab.lab.background import run_in_background
from pghalab.lab.local_lab import LocalLab
from pghalab.session.lab_owner import LabOwner
from pghalab.session.scratch_lab import ScratchLab

DRILL = ScratchLab(
    LabOwner("drill", "a drill", subnet="192.168.91"),
    subject="the drill",
    retry_advice="Your program was not tested. Start the drill again.",
)
"""The disposable lab of a drill. Its data is replaced at every start."""
DEFAULT_PATCH = {"synchronous_mode": True}
"""Applied if the user gives no settings, so that a lost commit is never the fault of the lab's own settings."""


async def run_drill(
    lab: LocalLab,
    plan: Plan,
    program: Program | None,
    settings: PatroniSettings | None,
    display: DrillDisplay,
    on_result: Callable[[DrillResult], object] = lambda _: None,
) -> DrillResult:
    """Try each failure that the user has chosen, on a lab with a new, healthy cluster; raises LabError.

    The callback `on_result` gets the result so far, before the first trial and after each. The caller therefore has a
    partial result if a later trial raises an error.
    """
    cluster = DrillCluster(lab)
    log = CommitLog()
    display.show_activity("Applying the settings" if settings else "Creating the database")
    database = await create_database(cluster)
    if plan.schema:
        await load_schema(await cluster.find_leader(), plan.schema)
    target = await start_proxies(cluster, plan.via)
    clients: tuple[str, ...] = ()
    if program is not None:
        clients = (program.address,) if plan.via == "direct" else target.hosts
        ports = {node.name: [target.port] for node in cluster.nodes if node.address in target.hosts}
        await allow_address(lab, program.address, ports)
    # While Patroni considers a server as starting, it does not apply a change of pg_hba.
    await cluster.make_healthy(synchronous=False)
    await cluster.configure(settings.patch if settings else DEFAULT_PATCH, clients)
    warnings = await cluster.read_patroni_warnings()
    effective = find_effective(cluster.config, warnings)
    is_synchronous = bool(effective["synchronous_mode"])
    context = DrillContext(plan, cluster, log, target, clients)
    result = replace(
        DrillResult.begin(plan, program.name if program else ""),
        settings=describe_settings(settings, warnings, plan.failures) if settings else None,
        effective=effective,
        versions=await lab.image_versions() or {},
    )
    on_result(result)
    async with run_in_background(*(log.follow(node, database) for node in cluster.servers)):
        for failure in plan.failures:
            await _repair_cluster(context, display, result.outcomes, synchronous=is_synchronous)
            if program is not None and not result.outcomes:
                await _prepare_program(context, program, display)
            trial = Trial(context, program, failure)
            display.show_trial(trial)
            outcome = await trial.run()
            result = replace(
                result,
                outcomes=(*result.outcomes, outcome),
                not_tested=result.not_tested[1:],
                usual_pause=max(result.usual_pause, trial.usual_pause),
            )
            on_result(result)
            display.show_outcome(outcome)
    return result


async def _prepare_program(context: DrillContext, program: Program, display: DrillDisplay) -> None:
    if context.plan.setup:
        display.show_activity("Running the setup")
        await run_setup(context, program)
    if context.plan.probe:
        display.show_activity("Checking that the probe fails without the database")
        await check_probe(context, program)


async def _repair_cluster(
    context: DrillContext, display: DrillDisplay, earlier: Sequence[Outcome], *, synchronous: bool
) -> None:
    """Undo the last failure, and wait until the lab's first PostgreSQL node is the leader again."""
    cluster = context.cluster

    async def has_heartbeat() -> bool:
        return bool(context.log.heartbeats) and context.log.leader == cluster.first.name

    display.show_activity(f"Waiting until {cluster.first.name} is the leader with two replicas")
    if earlier and FAILURES[earlier[-1].failure].kills_leader:
        await cluster.restart_first_server(is_replaced=earlier[-1].leader not in ("", cluster.first.name))
    await cluster.make_healthy(synchronous=synchronous)
    await cluster.wait_for(has_heartbeat, "the first write")
    if context.plan.via != "direct":
        await wait_for_haproxy(cluster)
