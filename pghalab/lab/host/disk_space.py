"""Check the free disk space for the container engine's data and for pghalab's state folder.

`info` is the engine's `GET /info` response, or None if there is no engine.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pghalab.lab.host import paths
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.types import LabError

GIB = 1024**3
DEFAULT_MIN_FREE_GB = 3.0
CONTAINERD_FOLDER = Path("/var/lib/containerd")
"""Docker 29 keeps the images here by default, which may be on another file system than its other data."""


@dataclass(frozen=True, slots=True)
class FreeSpace:
    """The free bytes of the file system that contains `path`."""

    path: Path
    what: str
    free: int


def required_bytes() -> int:
    """Return the required free bytes, from `PGHALAB_MIN_FREE_GB` (in GiB, default 3); raises LabError."""
    text = os.environ.get("PGHALAB_MIN_FREE_GB", "")
    try:
        gigabytes = float(text) if text else DEFAULT_MIN_FREE_GB
    except ValueError:
        gigabytes = -1.0
    if not 0 <= gigabytes < 1e6:
        raise LabError(
            f"PGHALAB_MIN_FREE_GB={text!r} is not a valid number of GiB.", fix="Example: PGHALAB_MIN_FREE_GB=3"
        )
    return int(gigabytes * GIB)


def measure_free_space(info: Mapping[str, Any] | None) -> tuple[FreeSpace, ...]:
    """Return the free space for the state folder and, if `info` names a folder of this host, for the engine's data."""
    spaces = [_measure(paths.state_root(), "the state folder")]
    if root := _engine_folder(info):
        spaces.append(_measure(root, "the engine's data"))
        if _uses_containerd_store(info) and _exists(CONTAINERD_FOLDER):
            spaces.append(_measure(CONTAINERD_FOLDER, "the engine's images"))
    return tuple(spaces)


def measure_engine_disk(info: Mapping[str, Any] | None) -> int | None:
    """Return the free bytes for the engine's data; None if the engine runs elsewhere."""
    root = _engine_folder(info)
    return None if root is None else _measure(root, "").free


def _uses_containerd_store(info: Mapping[str, Any] | None) -> bool:
    return ["driver-type", "io.containerd.snapshotter.v1"] in ((info or {}).get("DriverStatus") or ())


def _engine_folder(info: Mapping[str, Any] | None) -> Path | None:
    # If the engine runs in a virtual machine, its folder does not exist here and cannot be measured.
    root = str((info or {}).get("DockerRootDir") or "")
    return Path(root) if root and _exists(Path(root)) else None


def require_free_space(info: Mapping[str, Any] | None) -> None:
    """Raise LabError if less than `required_bytes()` is free for the state folder or the engine's data."""
    required = required_bytes()
    for space in measure_free_space(info):
        if space.free < required:
            raise LabError(
                f"Only {space.free / GIB:.1f} GiB are free for {space.what} ({space.path}); "
                f"the lab needs {required / GIB:.1f} GiB.",
                fix=f"Free some space ({find_client_command()} system df shows what the engine uses), "
                "or set PGHALAB_MIN_FREE_GB.",
            )


def _measure(path: Path, what: str) -> FreeSpace:
    return FreeSpace(path, what, shutil.disk_usage(find_existing(path)).free)


def find_existing(path: Path) -> Path:
    """Return the path, or the first folder above it that exists and that this user may see."""
    return next(candidate for candidate in (path, *path.absolute().parents) if _exists(candidate))


def _exists(path: Path) -> bool:
    """Whether a path exists and is accessible for this user."""
    try:
        return path.exists()
    except PermissionError:
        return False
