"""Copy a snapshot from one lab to another, so that the target lab can restore it.

Source and target can be the same lab, if its settings have changed since the snapshot, for example its password.

Container, volume and network names and subnets must be unique on a container engine. So the copy gets the target's
volume names and IP addresses. The nodes keep their host names, and the target adopts the password stored in the data.
"""

from __future__ import annotations

import json
import logging
from dataclasses import dataclass, replace
from pathlib import Path
from typing import cast

from pghalab.lab.deploy import recorded_settings
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.settings import AuthMethod, LabSettings, validate_settings
from pghalab.lab.snapshots import create, rewrite, scripts, store
from pghalab.lab.snapshots.store import FORMAT, SnapshotInfo, data_volume
from pghalab.lab.types import LabError, Report
from pghalab.text import format_size

log = logging.getLogger(__name__)

PYTHON = "/usr/bin/python3"
"""The interpreter in the nodes' image that runs `rewrite.py`, which needs only the standard library."""


@dataclass(frozen=True, slots=True)
class Clone:
    """The copy of a snapshot, and the settings that the target lab must adopt to restore it."""

    snapshot: SnapshotInfo
    settings: LabSettings


def is_restorable(settings: LabSettings, snapshot: SnapshotInfo) -> bool:
    """Whether the lab with these settings can restore a snapshot without changing its settings."""
    stored = recorded_settings.from_labels(snapshot.settings)
    if (snapshot.lab, snapshot.image) != (settings.name, settings.image):
        return False
    differences, _ = recorded_settings.describe_differences(settings, stored)
    return not differences


async def clone_snapshot(engine: Engine, settings: LabSettings, source: SnapshotInfo, report: Report) -> Clone:
    """Copy a snapshot to the lab with these settings, unless it has the copy already; raises LabError.

    The caller must hold the lab's lock. If the copy is interrupted, the next change of the lab removes it.
    """
    if source.format > FORMAT:
        raise LabError(f"Snapshot {source.name} was created by a newer pghalab release.", fix="Update pghalab.")
    snapshots = store.list_finished(await engine.volumes(), settings.name)
    for snapshot in snapshots.values():
        if (snapshot.origin, snapshot.made) == (source.lab, source.made):
            if is_restorable(settings, snapshot):
                return Clone(snapshot, settings)
            await store.remove(engine, settings.name, snapshot.name)
            del snapshots[snapshot.name]
            break
    name = store.unused_name(source.name, snapshots)
    report(f"copying snapshot {source.name} of lab {source.lab}: {format_size(source.size)}\n")
    try:
        await create.make_snapshot_volume(engine, settings, name, data_volume(settings.name, name))
        password, size = await _copy(engine, settings, source, name)
        fitted = _adopt_snapshot_settings(settings, source, password)
        snapshot = replace(
            source,
            name=name,
            lab=settings.name,
            origin=source.lab,
            automatic=False,
            undo="",
            size=size,
            network=settings.network,
            settings=dict(recorded_settings.to_labels(fitted)),
        )
        await create.finish_snapshot(engine, settings, snapshot)
    except BaseException:
        await finish_uncancelled(create.remove_unfinished(engine, settings))
        raise
    return Clone(snapshot, fitted)


def _read_script() -> str:
    return Path(rewrite.__file__).read_text(encoding="utf-8")


async def _copy(engine: Engine, settings: LabSettings, source: SnapshotInfo, name: str) -> tuple[str, int]:
    """Copy and rewrite the data in a container; return the password in it and its size."""
    volume = data_volume(source.lab, source.name)
    old = recorded_settings.from_labels(source.settings)
    arguments = (f"{scripts.FROM}/{volume}", scripts.TO, settings.containers or settings.prefix, old.subnet or "")
    async with scripts.copy_container(engine, settings, name, [volume], back=False) as copier:
        printed = await engine.run_in(
            copier,
            [PYTHON, "-I", "-c", _read_script(), *arguments, settings.subnet],
            # With several threads, the temporary etcd wastes CPU time on wakeups between them.
            {"GOMAXPROCS": "1"},
        )
    log.info("copied %s: %s", volume, printed[-2000:])
    result = json.loads(printed.splitlines()[-1])
    if "problem" in result:
        raise LabError(f"Snapshot {source.name} of lab {source.lab} cannot be copied. {result['problem']}")
    password = result["password"]
    if old.password not in (None, recorded_settings.fingerprint(source.lab, password)):
        raise LabError(
            f"The password of lab {source.lab} is not in snapshot {source.name}, because its nodes were not running.",
            fix="Take the snapshot while the nodes are running.",
        )
    return password, result["size"]


def _adopt_snapshot_settings(settings: LabSettings, source: SnapshotInfo, password: str) -> LabSettings:
    """Return `settings` with the snapshot's node names, node count, image, password and password method."""
    stored = recorded_settings.from_labels(source.settings)
    containers = settings.containers or settings.prefix
    prefix = stored.prefix or settings.prefix
    return validate_settings(
        replace(
            settings,
            prefix=prefix,
            containers=containers if containers != prefix else "",
            # A course's image may have other packages.
            image=source.image,
            nodes=stored.nodes or settings.nodes,
            auth_method=cast(AuthMethod, stored.auth_method or settings.auth_method),
            password=password,
        )
    )
