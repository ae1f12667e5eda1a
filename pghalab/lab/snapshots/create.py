"""Create a snapshot of a running lab.

Most data is copied while the nodes run. The nodes are then paused together while the latest changes are copied. After a
restore, etcd and PostgreSQL recover as from a power failure. The pause causes no failover, because it is much shorter
than the 30 s TTL of Patroni's leader key, and etcd's election timers stop on all nodes as well.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping

from pghalab import __version__
from pghalab.lab.deploy import create, lifecycle, recorded_settings
from pghalab.lab.deploy.lifecycle import join_names
from pghalab.lab.deploy.planning import VolumeSpec
from pghalab.lab.docker.client import ContainerCommandFailed, Engine, finish_uncancelled
from pghalab.lab.docker.resources import SNAPSHOT_LABEL, FoundContainer
from pghalab.lab.host import disk_space
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.settings import LabSettings
from pghalab.lab.snapshots import scripts, store
from pghalab.lab.snapshots.store import (
    FORMAT,
    METADATA_LABEL,
    PAUSED_LABEL,
    CoursePosition,
    SnapshotInfo,
    automatic_name,
    data_volume,
    metadata_volume,
    require_name,
    snapshot_labels,
)
from pghalab.lab.types import LabError, ProgressReporter, Report
from pghalab.text import format_size

log = logging.getLogger(__name__)

MAX_PAUSE_SECONDS = 8.0
"""Longest pause in seconds. Patroni renews its leader key at least 20 s before it expires."""
MIN_FREE_BYTES = 512 * 1024 * 1024
"""Bytes that must stay free on the disk for the running lab."""


async def create_snapshot(
    engine: Engine,
    settings: LabSettings,
    name: str,
    report: Report,
    *,
    versions: Mapping[str, str] | None,
    position: CoursePosition,
    undo: str = "",
) -> SnapshotInfo:
    """Create a snapshot of the lab and return its metadata; raises LabError.

    If `name` is empty, a name is generated from the lesson or the time, and the snapshot is pruned once there are newer
    ones. `versions` are the program versions in the image, and `position` is the user's position in the course; both
    are stored in the metadata. For an `undo`, paused and stopped nodes are started, because their files outside the
    volumes are about to be lost.

    If this fails or is cancelled, the nodes are resumed and the incomplete snapshot is removed.
    """
    volumes = await engine.volumes()
    existing = store.list_finished(volumes, settings.name)
    if name and require_name(name) in existing:
        raise LabError(
            f"A snapshot {name} already exists.",
            fix=f"Choose another name, or remove the snapshot: pghalab snapshot --remove {name}",
            kind="taken",
        )
    automatic = not name
    if automatic:
        name = automatic_name(time.time(), existing, position.before)
    purpose = settings.purpose
    data_purposes = store.list_data_purposes(volumes, settings.name)
    if automatic and position.before and len(data_purposes) == 1:
        # The user has not asked for this copy, so it belongs to the owner of the data.
        purpose = data_purposes.pop() or purpose
    if undo:
        await lifecycle.wake_nodes(engine, settings)
    nodes = await lifecycle.fetch_nodes(engine, settings)
    lab_volumes = tuple(volume.name for volume in store.list_data_volumes(volumes, settings.name))
    _require_data_and_no_paused_node(settings, nodes, lab_volumes)
    running = {node: container for node, container in nodes.items() if container.state == "running"}
    progress = ProgressReporter(report, 6)
    progress.next("measuring the volumes")
    try:
        labels = {PAUSED_LABEL: " ".join(container.id for container in running.values())}
        await make_snapshot_volume(engine, settings, name, data_volume(settings.name, name), **labels)
        async with scripts.copy_container(engine, settings, name, lab_volumes, back=False) as copier:
            free = await _require_free_space(engine, copier, report)
            progress.next("saving the files outside the volumes")
            services = await _save_node_files(engine, running)
            progress.next("copying the volumes while the nodes run")
            await scripts.run_script(engine, copier, scripts.COPY_FIRST)
            progress.next("copying the latest changes while the nodes are paused")
            paused_at, frozen = await _copy_changes(engine, copier, running)
            report(f"the nodes were paused for {frozen:.1f} s\n" if running else "no node is running\n")
            progress.next("writing the snapshot to disk")
            await _remove_saved_files(engine, running)
            size = int(await scripts.run_script(engine, copier, scripts.KEEP))
        snapshot = SnapshotInfo(
            name=name,
            lab=settings.name,
            format=FORMAT,
            automatic=automatic,
            made=paused_at,
            frozen=frozen,
            size=size,
            image=settings.image,
            versions=dict(versions or {}),
            network=settings.network,
            settings=dict(recorded_settings.to_labels(settings)),
            running=tuple(running),
            etcd=services["etcd"],
            patroni=services["patroni"],
            # During a leader change, two nodes may both claim to be the leader. Then the leader is unknown.
            leader=services["leader"][0] if len(services["leader"]) == 1 else "",
            writers=services["writer"],
            proxies=tuple(node for node in running if any(node in services[proxy] for proxy in scripts.PROXIES)),
            place=position,
            pghalab=__version__,
            purpose=purpose,
            undo=undo,
        )
        await finish_snapshot(engine, settings, snapshot)
    except BaseException:
        await finish_uncancelled(remove_unfinished(engine, settings))
        raise
    progress.next("checking for old automatic snapshots")
    # The operation that follows an undo's snapshot may restore an old one.
    pruned = [] if undo else await store.prune(engine, settings.name, free=free - size)
    report(f"saved with {snapshot.services}\n")
    report(f"snapshot {name}: {format_size(size)}\n")
    for removed in pruned:
        report(f"old automatic snapshot {removed} removed\n")
    return snapshot


async def remove_unfinished(engine: Engine, settings: LabSettings) -> list[str]:
    """Resume the nodes and remove the data of unfinished snapshots; return a message for each; raises LabError.

    The caller must hold the lab's lock.
    """
    notices = []
    volumes = await engine.volumes()
    incomplete = store.find_unfinished_volumes(volumes, settings.name)
    pausable = store.find_pausable_containers(volumes, settings.name)
    existing = await engine.lab_containers(settings.name)
    paused = [container for container in existing if container.id in pausable and container.state == "paused"]
    await lifecycle.run_all(_resume(engine, container) for container in paused)
    if paused:
        notices.append(f"{join_names(container.name for container in paused)} resumed after an interrupted snapshot")
    for container in await scripts.find_copy_containers(engine, settings.name):
        await scripts.remove_copy_container(engine, container.id)
    running = {
        container.name: container
        for container in existing
        if container.id in pausable and container.state in ("running", "paused")
    }
    await _remove_saved_files(engine, running)
    for volume in incomplete:
        await store.remove_volume(engine, volume)
    names = dict.fromkeys(labels[SNAPSHOT_LABEL] for labels in incomplete.values())
    return [*notices, *(f"unfinished snapshot {name} removed" for name in names)]


def _require_data_and_no_paused_node(
    settings: LabSettings, nodes: Mapping[str, FoundContainer], volumes: tuple[str, ...]
) -> None:
    if not volumes:
        raise LabError(f"Lab {settings.name} has no data.", fix="Create the lab: pghalab up", kind="no-lab")
    paused = [name for name, container in nodes.items() if container.state == "paused"]
    if paused:
        raise LabError(
            f"A snapshot would be incomplete: {join_names(paused)} {'is' if len(paused) == 1 else 'are'} paused.",
            fix="Resume first: pghalab start",
            kind="paused",
        )


async def finish_snapshot(engine: Engine, settings: LabSettings, snapshot: SnapshotInfo) -> None:
    """Mark a snapshot as finished by creating the volume with its metadata; raises LabError."""
    volume = metadata_volume(settings.name, snapshot.name)
    await make_snapshot_volume(engine, settings, snapshot.name, volume, **{METADATA_LABEL: snapshot.to_json()})


async def make_snapshot_volume(engine: Engine, settings: LabSettings, name: str, volume: str, **more: str) -> None:
    """Create a volume for the snapshot `name`, with `more` as extra labels; raises LabError, also if it exists."""
    created: list[str] = []
    labels = snapshot_labels(settings.name, name, **more)
    await create.make_volume(engine, VolumeSpec(volume, tuple(labels.items())), created)
    if not created:
        raise LabError(
            f"The volume {volume} already exists and is not a snapshot of this lab. It was not changed.",
            fix="Choose another name: pghalab snapshot NAME",
            kind="taken",
        )


async def _require_free_space(engine: Engine, copier: str, report: Report) -> int:
    """Return the free bytes on the engine's disk; raises LabError if they are not enough."""
    output = await scripts.run_script(engine, copier, scripts.MEASURE)
    used, free = map(int, output.split())
    if used + MIN_FREE_BYTES > free:
        raise disk_space_error(used + MIN_FREE_BYTES, free, "a snapshot of this lab")
    report(f"the lab's volumes take {format_size(used)}\n")
    return free


def disk_space_error(needed: int, free: int, what: str) -> LabError:
    """Return the error for too little space on the engine's disk."""
    return LabError(
        f"{what[0].upper()}{what[1:]} needs {needed / disk_space.GIB:.1f} GiB, but the engine's disk has only "
        f"{free / disk_space.GIB:.1f} GiB free.",
        fix=f"Remove snapshots (pghalab snapshots lists them), or free some space ({find_client_command()} system df).",
    )


async def _save_node_files(engine: Engine, running: Mapping[str, FoundContainer]) -> dict[str, tuple[str, ...]]:
    """Copy each node's files outside its volumes into a volume, and return the nodes that are running each service."""
    services: dict[str, list[str]] = {}

    async def save_node(name: str, container: FoundContainer) -> None:
        output = await scripts.run_on_node(engine, name, container, scripts.SAVE, str(container.created))
        services[name] = output.split()

    await lifecycle.run_all(save_node(name, container) for name, container in running.items())
    return {
        service: tuple(name for name in running if service in services[name])
        for service in ("etcd", "patroni", "leader", "writer", *scripts.PROXIES)
    }


async def _copy_changes(engine: Engine, copier: str, running: Mapping[str, FoundContainer]) -> tuple[float, float]:
    """Pause the nodes and copy the latest changes; return the time of the pause and its length in seconds."""
    paused_at = time.time()
    began = time.monotonic()
    try:
        await lifecycle.run_all(
            engine.call(f"Pausing {name}", engine.pause_container, container.id) for name, container in running.items()
        )
        paused_at = time.time()
        log.info("frozen in %.2f s", time.monotonic() - began)
        await scripts.run_script(engine, copier, scripts.COPY, f"{MAX_PAUSE_SECONDS:g}")
        log.info("copied after %.2f s", time.monotonic() - began)
    except LabError as error:
        if isinstance(error, ContainerCommandFailed) and error.status == scripts.TIMED_OUT_STATUS:
            raise LabError(
                f"Copying the volumes took too long: the nodes may be paused for at most {MAX_PAUSE_SECONDS:g} s.",
                fix="Try again when the machine is less busy, or stop the nodes first: pghalab stop, pghalab snapshot",
                kind="timeout",
            ) from error
        raise
    finally:
        # After a failure, some nodes may be paused and others not; resuming ignores those that are not.
        await finish_uncancelled(lifecycle.run_all(_resume(engine, container) for container in running.values()))
    return paused_at, time.monotonic() - began


async def _resume(engine: Engine, container: FoundContainer) -> None:
    try:
        await engine.call(f"Resuming {container.name}", engine.api.unpause, container.id)
    except LabError as error:
        if "not paused" not in error.what and error.kind != "not-found":
            raise


async def _remove_saved_files(engine: Engine, running: Mapping[str, FoundContainer]) -> None:
    """Remove the files that `_save_node_files` copied into the volume that the nodes share."""
    for container in running.values():
        try:
            await scripts.run_script(engine, container.id, scripts.FORGET)
            return
        except LabError as error:
            # The node has stopped. Another node, the next snapshot or a restore removes the files.
            log.warning("%s: %s", container.name, error)
