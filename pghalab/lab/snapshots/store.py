"""How a lab's snapshots are stored in Docker volumes: their metadata, names and labels, and the retention policy.

A snapshot has one volume with its data. When that is complete, a second, empty volume is created, whose label has the
metadata. So unfinished snapshots are recognized by the missing volume, and listing needs no access to the data.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Container, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from pghalab import codec
from pghalab.lab.deploy.lifecycle import join_names
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import LAB_LABEL, PURPOSE_LABEL, SNAPSHOT_LABEL, FoundVolume
from pghalab.lab.settings import USER_PURPOSE
from pghalab.lab.types import LabError

METADATA_LABEL = "pghalab.snapshot.about"
"""The label with the metadata of a finished snapshot, as JSON."""
PAUSED_LABEL = "pghalab.snapshot.freezes"
"""The IDs of the containers to resume if the snapshot is interrupted."""
RESTORE_LABEL = "pghalab.restore"
"""The snapshot that is being restored; an interrupted restore is completed later."""

MAX_AUTOMATIC_SNAPSHOTS = 5
"""Number of automatic snapshots to keep."""
MIN_FREE_BYTES_TO_KEEP_ALL = 5 * 1024**3
"""With this much free space, each lesson keeps the automatic snapshot of its start, which takes about 150 MB."""
FORMAT = 1
CLASS_MOVE = "Move by the instructor"
"""The value of `SnapshotInfo.undo` before a class moves a lab to a lesson."""
_NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,40}")


@dataclass(frozen=True, slots=True)
class CoursePosition:
    """The user's progress in the course when a snapshot was taken. This package only stores it."""

    before: str = ""
    """The ID of the lesson at whose start the snapshot was taken, or empty."""
    last: str = ""
    """The ID of the step at which the user continues."""
    done: tuple[str, ...] | None = None
    """The IDs of the completed steps; None if unknown."""
    values: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The values that the completed steps have captured from their output, by step ID and name."""
    prepared: tuple[str, ...] = ()
    """The IDs of the completed steps that pghalab ran itself to prepare the lab for a lesson."""


NO_POSITION = CoursePosition()


@dataclass(frozen=True, slots=True)
class SnapshotInfo:
    """The metadata of a snapshot."""

    name: str
    lab: str
    format: int
    automatic: bool
    """Whether `prune` may delete the snapshot, because the user did not name it."""
    made: float
    """When the nodes were paused, in seconds since 1970."""
    frozen: float
    """How long the nodes were paused, in seconds."""
    size: int
    """Size on the disk, in bytes."""
    image: str
    versions: dict[str, str]
    """The program versions in the image: `{"postgresql": "17.6", …}`."""
    network: str
    settings: dict[str, str]
    """The lab's settings in the format of the volume labels."""
    running: tuple[str, ...]
    """The running nodes."""
    etcd: tuple[str, ...]
    """The nodes with a running etcd."""
    patroni: tuple[str, ...]
    """The nodes with a running Patroni."""
    leader: str
    """The leader node, or empty."""
    writers: tuple[str, ...] = ()
    """The nodes on which `writer`, the sample workload, was running."""
    proxies: tuple[str, ...] = ()
    """The nodes with a running HAProxy or PgBouncer."""
    place: CoursePosition = NO_POSITION
    """The user's position in the course."""
    pghalab: str = ""
    """The pghalab version that created it; empty if unknown."""
    origin: str = ""
    """The lab from which it was copied, or empty."""
    purpose: str = USER_PURPOSE
    """The snapshot's owner: `user`, or a command such as `drill`."""
    undo: str = ""
    """The title of the operation before which it was saved for an undo, or empty."""

    @property
    def belongs_to_user(self) -> bool:
        """Whether the snapshot has the user's own work, rather than data that a command like `drill` can rebuild."""
        return self.purpose == USER_PURPOSE

    @property
    def before(self) -> str:
        """The ID of the lesson before which it was taken automatically, or empty."""
        return self.place.before

    def to_json(self) -> str:
        """Return the metadata as JSON, for a volume label."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> SnapshotInfo | None:
        """Read the output of `to_json`; None if it is invalid."""
        try:
            snapshot: SnapshotInfo = codec.from_json(cls, _migrate(json.loads(text)))
        except (ValueError, TypeError, RecursionError):
            return None
        return snapshot

    @property
    def services(self) -> str:
        """The services that were running: `etcd on pgha1 and pgha2; Patroni on pgha1 (leader: pgha1)`."""
        parts = []
        if self.etcd:
            parts.append(f"etcd on {join_names(self.etcd)}")
        if self.patroni:
            leader = f" (leader: {self.leader})" if self.leader else ""
            parts.append(f"Patroni on {join_names(self.patroni)}{leader}")
        return "; ".join(parts) or "no services"


def _migrate(stored: Any) -> dict[str, Any]:
    """Return a snapshot's stored metadata in its current form, apart from the step ids, which need the course."""
    data = {"format": 1, **stored}
    if not data.get("purpose"):
        # Up to pghalab 0.7, only its name shows that a command has cached its initial state in a snapshot.
        cached = re.fullmatch(r"(drill|night|play|try)-.+-[0-9a-f]{8}", str(data.get("name")))
        data["purpose"] = cached[1] if cached else USER_PURPOSE
    # Up to pghalab 0.9, a class saved a lab as an automatic snapshot before it moved it.
    place = data.get("place")
    is_lesson_start = isinstance(place, dict) and bool(place.get("before"))
    if str(data.get("name")).startswith("before-move") and data.get("automatic") and not is_lesson_start:
        data |= {"undo": CLASS_MOVE, "automatic": False}
    return data


def data_volume(lab: str, name: str) -> str:
    """Return the name of the volume with a snapshot's data."""
    return f"pghalab.{lab}.snapshot.{name}"


def metadata_volume(lab: str, name: str) -> str:
    """Return the name of the empty volume that marks a snapshot as finished."""
    return f"pghalab.{lab}.snapshot.{name}.about"


def restore_volume(lab: str) -> str:
    """Return the name of the empty volume that marks a running restore."""
    return f"pghalab.{lab}.restore"


def snapshot_labels(lab: str, name: str, **more: str) -> dict[str, str]:
    """Return the labels for the volumes and containers of a snapshot."""
    return {LAB_LABEL: lab, SNAPSHOT_LABEL: name, **more}


def require_name(name: str) -> str:
    """Return the name if it is valid for a snapshot; raises LabError."""
    if not _NAME.fullmatch(name):
        raise LabError(
            f"{name!r} is not a valid snapshot name.",
            fix="Use at most 41 lower-case letters, digits, '-' and '_': pghalab snapshot before-lunch",
        )
    return name


def automatic_name(now: float, taken: Mapping[str, object], before: str = "") -> str:
    """Return an unused name from the lesson ID `before`, or else from the time: `before-leader-2`, `1125-174059`."""
    # The lessons of some courses have the id of the course in front: `acme/rules`.
    before = re.sub(r"[^a-z0-9_-]", "-", before)[:30]
    name = f"before-{before}" if before else time.strftime("%m%d-%H%M%S", time.localtime(now))
    return unused_name(name, taken)


def unused_name(name: str, taken: Container[str]) -> str:
    """Return the name, with a number if it is taken."""
    unused = name
    number = 1
    while unused in taken:
        number += 1
        unused = f"{name}-{number}"
    return unused


def list_finished(volumes: Iterable[FoundVolume], lab: str) -> dict[str, SnapshotInfo]:
    """Return the finished snapshots of a lab by name, oldest first."""
    labels_by_volume = {volume.name: volume.labels for volume in volumes if volume.lab == lab}
    snapshots = []
    for labels in labels_by_volume.values():
        name = labels.get(SNAPSHOT_LABEL, "")
        snapshot = SnapshotInfo.from_json(labels.get(METADATA_LABEL, "")) if METADATA_LABEL in labels else None
        if (
            snapshot is not None
            and (snapshot.name, snapshot.lab) == (name, lab)
            and data_volume(lab, name) in labels_by_volume
        ):
            snapshots.append(snapshot)
    return {snapshot.name: snapshot for snapshot in sorted(snapshots, key=lambda snapshot: snapshot.made)}


def find_unfinished_volumes(volumes: Iterable[FoundVolume], lab: str) -> dict[str, Mapping[str, str]]:
    """Return the volumes of unfinished or partly removed snapshots by name, with their labels."""
    volumes = tuple(volumes)
    kept = {
        name
        for snapshot in list_finished(volumes, lab)
        for name in (data_volume(lab, snapshot), metadata_volume(lab, snapshot))
    }
    labels_by_volume = {volume.name: volume.labels for volume in volumes if volume.lab == lab}
    # The format of a newer pghalab is unknown, so its snapshots are never treated as unfinished.
    newer = {labels.get(SNAPSHOT_LABEL) for labels in labels_by_volume.values() if _has_newer_format(labels)}
    return {
        name: labels
        for name, labels in labels_by_volume.items()
        if SNAPSHOT_LABEL in labels and name not in kept and labels[SNAPSHOT_LABEL] not in newer
    }


def list_data_volumes(volumes: Iterable[FoundVolume], lab: str) -> list[FoundVolume]:
    """Return the volumes of a lab's nodes, without those of its snapshots and the marker of a restore."""
    own = (volume for volume in volumes if volume.lab == lab)
    return [volume for volume in own if SNAPSHOT_LABEL not in volume.labels and RESTORE_LABEL not in volume.labels]


def list_data_purposes(volumes: Iterable[FoundVolume], lab: str) -> set[str]:
    """Return the owners of a lab's data volumes, such as `user` or `drill`, with "" for a volume without an owner.

    The owner is stored in the volume's purpose label. It is the user, or the pghalab command that created the data.
    """
    return {volume.labels.get(PURPOSE_LABEL, "") for volume in list_data_volumes(volumes, lab)}


def find_unfinished_restore(volumes: Iterable[FoundVolume], lab: str) -> str:
    """Return the snapshot of an interrupted restore, or an empty string."""
    lab_labels = (volume.labels for volume in volumes if volume.lab == lab)
    return next((labels[RESTORE_LABEL] for labels in lab_labels if RESTORE_LABEL in labels), "")


def find_newest(snapshots: Iterable[SnapshotInfo], lab: str) -> SnapshotInfo:
    """Return the snapshot that a restore without a name uses, which is never that of an undo; raises LabError."""
    saved = [snapshot for snapshot in snapshots if not snapshot.undo]
    if not saved:
        raise LabError(f"Lab {lab} has no snapshots.", fix="Take one: pghalab snapshot", kind="not-found")
    return saved[-1]


def find(volumes: Iterable[FoundVolume], lab: str, name: str) -> SnapshotInfo:
    """Return the snapshot of this name, by default the newest; raises LabError that lists the available ones."""
    volumes = tuple(volumes)
    snapshots = list_finished(volumes, lab)
    if not name:
        return find_newest(snapshots.values(), lab)
    if name in snapshots:
        return snapshots[name]
    for other in sorted({volume.lab for volume in volumes if volume.lab} - {lab}):
        if name in list_finished(volumes, other):
            raise LabError(
                f"Snapshot {name} belongs to lab {other}, not to {lab}.",
                fix=f"Restore it there: pghalab --lab {other} restore {name}",
            )
    if not snapshots:
        raise LabError(f"Lab {lab} has no snapshots.", fix="Take one: pghalab snapshot", kind="not-found")
    raise LabError(
        f"Lab {lab} has no snapshot {name}.", fix=f"Available snapshots: {', '.join(snapshots)}.", kind="not-found"
    )


async def remove(engine: Engine, lab: str, name: str) -> None:
    """Remove a snapshot; raises LabError."""
    for volume in (metadata_volume(lab, name), data_volume(lab, name)):
        await remove_volume(engine, volume)


async def remove_volume(engine: Engine, name: str) -> None:
    """Remove a volume, if it exists; raises LabError."""
    await engine.remove(f"volume {name}", engine.api.remove_volume, name)


async def prune(engine: Engine, lab: str, *, free: int) -> list[str]:
    """Remove old automatic snapshots and return their names; raises LabError.

    The newest `MAX_AUTOMATIC_SNAPSHOTS` are kept. If `free`, the free disk space in bytes, is at least
    `MIN_FREE_BYTES_TO_KEEP_ALL`, the newest snapshot of each lesson's start is kept in addition.
    """
    automatic = [snapshot for snapshot in list_finished(await engine.volumes(), lab).values() if snapshot.automatic]
    kept = {snapshot.name for snapshot in automatic[-MAX_AUTOMATIC_SNAPSHOTS:]}
    if free >= MIN_FREE_BYTES_TO_KEEP_ALL:
        beginnings = {snapshot.before: snapshot.name for snapshot in automatic if snapshot.before}
        others = [snapshot.name for snapshot in automatic if not snapshot.before]
        kept = {*beginnings.values(), *others[-MAX_AUTOMATIC_SNAPSHOTS:]}
    outdated = [snapshot.name for snapshot in automatic if snapshot.name not in kept]
    for name in outdated:
        await remove(engine, lab, name)
    return outdated


def _has_newer_format(labels: Mapping[str, str]) -> bool:
    """Whether a newer pghalab wrote this metadata. Only `format` is read, because any other field may be missing."""
    try:
        about = json.loads(labels.get(METADATA_LABEL, ""))
    except (ValueError, RecursionError):
        return False
    version = about.get("format") if isinstance(about, dict) else None
    return isinstance(version, int) and version > FORMAT


def find_pausable_containers(volumes: Iterable[FoundVolume], lab: str) -> set[str]:
    """Return the IDs of the containers that an unfinished snapshot may have paused."""
    return {
        id_ for labels in find_unfinished_volumes(volumes, lab).values() for id_ in labels.get(PAUSED_LABEL, "").split()
    }
