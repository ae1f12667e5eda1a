"""Restore a snapshot: recreate the nodes with the snapshot's data, and start the services that were running.

All nodes are stopped while the data is copied, so that old and new data never mix in the cluster. An empty volume marks
a running restore, so that the next lab command, such as `up` or `start`, can complete an interrupted one.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pghalab.lab.deploy import create, lifecycle, planning, recorded_settings
from pghalab.lab.deploy.lifecycle import join_names
from pghalab.lab.deploy.planning import VolumeSpec, plan_deployment
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.docker.resources import LAB_LABEL, FoundContainer
from pghalab.lab.polling import poll
from pghalab.lab.settings import USER_PURPOSE, LabSettings
from pghalab.lab.snapshots import scripts, store
from pghalab.lab.snapshots.create import MIN_FREE_BYTES, disk_space_error
from pghalab.lab.snapshots.store import FORMAT, RESTORE_LABEL, SnapshotInfo, restore_volume
from pghalab.lab.speed import Deadline, SpeedMeter
from pghalab.lab.types import LabError, ProgressReporter, Report, report_nothing
from pghalab.text import format_size

ETCD_SECONDS = 20.0
"""Seconds to wait for a majority of etcd's members."""
LEADER_TIMEOUT_SECONDS = 120.0
"""Seconds to wait until the previous leader accepts writes again.

Its old leader key expires after 30 s. PostgreSQL then recovers as from a crash, which takes a minute on a busy machine.
"""
POLL_SECONDS = 0.1

OnStart = Callable[[SnapshotInfo], object]
"""Called when the restore of a snapshot begins."""


async def restore_snapshot(
    engine: Engine,
    settings: LabSettings,
    name: str,
    report: Report,
    *,
    versions: Mapping[str, str] | None,
    up: Callable[[Report], Awaitable[object]],
    on_start: OnStart,
    speed: SpeedMeter,
) -> SnapshotInfo:
    """Restore the snapshot `name`, by default the newest, and return its metadata; raises LabError.

    All checks run before the first change; then `on_start` is called. If the restore is interrupted after that, a later
    lab command completes it. The callback `up` creates and starts the nodes. `versions` are the program versions in the
    current image, whose major versions must match the snapshot's.

    A volume has a label with its owner: the user, or a command such as `pghalab drill`, which may wipe its own volumes.
    If the snapshot belongs to the user, a command's volumes are therefore recreated with the user as their owner, which
    protects the restored data.
    """
    volumes = await engine.volumes()
    snapshot = store.find(volumes, settings.name, name)
    _require_compatible(settings, snapshot, versions or {})
    _, survey = await planning.check_plan(engine, settings, auto=False)
    if snapshot.belongs_to_user:
        settings = replace(settings, purpose=USER_PURPOSE)
    plan = plan_deployment(settings, "")
    existing = {volume.name for volume in survey.volumes}
    started = False

    async def start() -> None:
        nonlocal started
        if not started:
            started = True
            # Before the marker: if the process is killed in between, the lab is unchanged.
            on_start(snapshot)
            await _mark_restore(engine, settings, snapshot.name)

    owning_commands = store.list_data_purposes(volumes, settings.name) - {USER_PURPOSE, ""}
    if snapshot.belongs_to_user and owning_commands:
        # The label of a volume cannot be changed.
        names = [volume.name for volume in plan.volumes if volume.name in existing]
        await _remove_data(engine, settings, snapshot, names, start)
        existing -= set(names)
    created: list[str] = []
    await lifecycle.run_all(
        create.make_volume(engine, volume, created) for volume in plan.volumes if volume.name not in existing
    )
    began = time.monotonic()
    progress = ProgressReporter(report, 10)
    progress.next("checking the disk space", f"restoring snapshot {snapshot.name}: {snapshot.services}\n")
    try:
        async with scripts.copy_container(
            engine, settings, snapshot.name, [volume.name for volume in plan.volumes], back=True
        ) as copier:
            await _require_free_space(engine, copier, snapshot)
            await start()
            progress.next("stopping the nodes")
            # Killed at once, because their data is replaced anyway.
            await lifecycle.stop(engine, settings, lambda _: None, seconds=0, save=False)
            progress.next(f"removing the nodes and copying {format_size(snapshot.size)}")
            # New containers, so that no changes outside the volumes remain.
            replaced = [container for container in await engine.lab_containers(settings.name) if container.id != copier]
            await lifecycle.run_all(
                [
                    lifecycle.remove_containers(engine, replaced, ProgressReporter(lambda _: None, 0), save=False),
                    scripts.run_script(engine, copier, scripts.COPY_BACK),
                ]
            )
    finally:
        if not started:
            await finish_uncancelled(lifecycle.run_all(store.remove_volume(engine, volume) for volume in created))
    report(f"{format_size(snapshot.size)} restored in {time.monotonic() - began:.1f} s\n")
    progress.next("recreating the nodes")
    await up(lambda _: None)
    nodes = await lifecycle.fetch_nodes(engine, settings)
    running = {node: container for node, container in nodes.items() if node in snapshot.running}
    if running:
        report(f"{join_names(running)} recreated and started\n")
    progress.next("restoring the files outside the volumes")
    await _run_on(engine, running, scripts.FILES)
    try:
        await _start_services(engine, settings, snapshot, running, report, progress, speed)
        stopped = [node for node in nodes if node not in running]
        progress.next(f"stopping {join_names(stopped)}, as in the snapshot" if stopped else "removing temporary files")
        first = settings.node_names[0]
        await scripts.run_on_node(engine, first, nodes[first], scripts.FORGET)
        await lifecycle.run_sequentially(
            engine.call(f"Stopping {node}", engine.api.stop, nodes[node].id, timeout=lifecycle.STOP_SECONDS)
            for node in stopped
        )
    finally:
        # The data is restored, so a failure after that needs no second restore. A cancellation does.
        task = asyncio.current_task()
        if task is None or not task.cancelling():
            await store.remove_volume(engine, restore_volume(settings.name))
    return snapshot


async def _remove_data(
    engine: Engine,
    settings: LabSettings,
    snapshot: SnapshotInfo,
    volumes: Sequence[str],
    start: Callable[[], Awaitable[None]],
) -> None:
    """Check that a snapshot fits on the disk, and then remove the nodes and these volumes; raises LabError.

    The callback `start` is called after the check and before the first change.
    """
    async with scripts.copy_container(engine, settings, snapshot.name, volumes, back=True) as copier:
        await _require_free_space(engine, copier, snapshot)
    await start()
    await lifecycle.stop(engine, settings, report_nothing, seconds=0, save=False)
    containers = await engine.lab_containers(settings.name)
    await lifecycle.remove_containers(engine, containers, ProgressReporter(report_nothing, 0), save=False)
    await lifecycle.run_all(store.remove_volume(engine, volume) for volume in volumes)


async def _require_free_space(engine: Engine, copier: str, snapshot: SnapshotInfo) -> None:
    output = await scripts.run_script(engine, copier, scripts.MEASURE)
    used, free = map(int, output.split())
    if snapshot.size + MIN_FREE_BYTES > used + free:
        raise disk_space_error(snapshot.size + MIN_FREE_BYTES - used, free, f"restoring snapshot {snapshot.name}")


def _require_compatible(settings: LabSettings, snapshot: SnapshotInfo, versions: Mapping[str, str]) -> None:
    if snapshot.format > FORMAT:
        raise LabError(f"Snapshot {snapshot.name} was created by a newer pghalab release.", fix="Update pghalab.")
    stored = recorded_settings.from_labels(snapshot.settings)
    differences, command = recorded_settings.describe_differences(settings, stored)
    if differences:
        raise LabError(
            f"Snapshot {snapshot.name} was taken with other settings: {', '.join(differences)}.",
            fix=f"Recreate the lab with these settings: pghalab down (without -f, which deletes the snapshots), "
            f"then {command}",
        )
    for program, major_parts in (("postgresql", 1), ("etcd", 2)):
        saved = snapshot.versions.get(program, "")
        current = versions.get(program, "")
        if saved and current and saved.split(".")[:major_parts] != current.split(".")[:major_parts]:
            raise LabError(
                f"Snapshot {snapshot.name} contains data of {program} {saved}, "
                f"but image {settings.image} has {current}.",
                fix=f"Restore it with the original image ({snapshot.image}).",
            )


async def _mark_restore(engine: Engine, settings: LabSettings, name: str) -> None:
    """Create the volume that marks a running restore."""
    volume = restore_volume(settings.name)
    # A marker from an earlier restore may name another snapshot.
    await store.remove_volume(engine, volume)
    await create.make_volume(engine, VolumeSpec(volume, ((LAB_LABEL, settings.name), (RESTORE_LABEL, name))), [])


async def _start_services(
    engine: Engine,
    settings: LabSettings,
    snapshot: SnapshotInfo,
    running: Mapping[str, FoundContainer],
    report: Report,
    progress: ProgressReporter,
    speed: SpeedMeter,
) -> None:
    """Start the services that were running: etcd, then Patroni on the leader, then Patroni on the other nodes."""

    def select_running(names: tuple[str, ...]) -> dict[str, FoundContainer]:
        return {name: running[name] for name in names if name in running}

    etcd = select_running(snapshot.etcd)
    patroni = select_running(snapshot.patroni)
    progress.next("starting etcd" if etcd else "etcd was not running")
    await _run_on(engine, etcd, scripts.START, "etcd")
    # Without a majority, etcd did not answer before the snapshot either.
    if 2 * len(etcd) > settings.nodes:
        silent = await wait_on_nodes(engine, etcd, scripts.ETCD_ANSWERS, Deadline(ETCD_SECONDS, speed))
        if answering := [name for name in etcd if name not in silent]:
            report(f"etcd answers on {join_names(answering)}\n")
        if silent:
            report(f"etcd does not answer yet on {join_names(silent)}\n")
    leader = {name: container for name, container in patroni.items() if name == snapshot.leader}
    progress.next(f"waiting for {snapshot.leader} to become the leader" if leader else "the cluster had no leader")
    await _run_on(engine, leader, scripts.START, "patroni")
    deadline = Deadline(LEADER_TIMEOUT_SECONDS, speed)
    if await wait_on_nodes(engine, leader, scripts.LEADS, deadline):
        raise LabError(
            f"Patroni did not become the leader within {deadline.seconds:.0f} s, as it was in the snapshot. "
            "Patroni was not started on the other nodes.",
            node=snapshot.leader,
            fix="To find the cause: pghalab doctor --lab",
            kind="no-answer",
        )
    if leader:
        report(f"{snapshot.leader} is the leader again\n")
    others = {name: container for name, container in patroni.items() if name not in leader}
    progress.next(f"starting Patroni on {join_names(others)}" if others else "no replica was running")
    await _run_on(engine, others, scripts.START, "patroni")
    if others:
        report(f"Patroni started on {join_names(others)}\n")
    progress.next("starting the remaining services")
    for program in scripts.PROXIES:
        await _run_on(engine, select_running(snapshot.proxies), scripts.START, program)
    await _run_on(engine, select_running(snapshot.writers), scripts.START, "writer")


async def _run_on(engine: Engine, nodes: Mapping[str, FoundContainer], script: str, *arguments: str) -> None:
    """Run a script on several nodes in parallel; raises LabError that names the node."""
    await lifecycle.run_all(
        scripts.run_on_node(engine, name, container, script, *arguments) for name, container in nodes.items()
    )


async def wait_on_nodes(
    engine: Engine, nodes: Mapping[str, FoundContainer], script: str, deadline: Deadline
) -> list[str]:
    """Wait until a script succeeds on each node; return the nodes on which it did not in time.

    The script should wait for a moment itself, because each start of it through the engine is expensive.
    """

    async def succeeds(container: FoundContainer) -> bool:
        try:
            await scripts.run_script(engine, container.id, script)
        except LabError as error:
            if error.kind != "engine-refused":
                raise
            return False
        return True

    polls = [poll(partial(succeeds, container), deadline, POLL_SECONDS) for container in nodes.values()]
    answers = await asyncio.gather(*polls)
    return [name for name, answered in zip(nodes, answers, strict=True) if not answered]
