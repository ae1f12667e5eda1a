"""Find the file or folder that causes a permission error in pghalab's state folder, and suggest a fix."""

from __future__ import annotations

import os
import shlex
from pathlib import Path


def suggest_access(path: Path, root: Path) -> str:
    """Return how to regain access to a file or folder below the existing state folder `root`."""
    barred = _find_inaccessible(path, root)
    if barred in root.parents:
        return f"{barred} bars the way. Set PGHALAB_STATE_DIR to another folder."
    if _is_on_read_only_disk(barred):
        return f"{barred} is on a read-only file system. Copy the state folder, and set PGHALAB_STATE_DIR to the copy."
    user = os.geteuid()
    name = shlex.quote(str(barred))
    is_folder = barred.is_dir()
    if barred.stat().st_uid == user:
        return f"Allow yourself access: chmod u+{'rwx' if is_folder else 'rw'} {name}"
    what = "folder" if is_folder else "file"
    return f"Another user owns the {what}, perhaps after a start with sudo. Take ownership: sudo chown -R {user} {name}"


def _is_on_read_only_disk(path: Path) -> bool:
    """Whether an existing path is on a file system that no change of owner or mode makes writable."""
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def suggest_state_folder(home: Path) -> str:
    """Return a shell command that sets PGHALAB_STATE_DIR to a writable folder; empty if none is found."""
    # /var/tmp survives a restart of the machine.
    shared = [Path(parent, f"pghalab-state-{os.geteuid()}") for parent in ("/var/tmp", "/tmp")]
    for folder in (home / "pghalab-state", *shared):
        name = shlex.quote(str(folder))
        mode = os.W_OK | os.X_OK
        if os.access(folder.parent, mode) and folder.parent.is_dir() and not os.path.lexists(folder):
            return f"mkdir -m 700 {name} && export PGHALAB_STATE_DIR={name}"
        if os.access(folder, mode) and folder.is_dir() and folder.lstat().st_uid == os.geteuid():
            return f"export PGHALAB_STATE_DIR={name}"
    return ""


def _find_inaccessible(path: Path, root: Path) -> Path:
    """Return the first component of `path` that lacks a needed permission, or else its last existing component."""
    last_existing = path
    for part in (*reversed(path.parents), path):
        if not os.access(part, os.F_OK):
            return last_existing
        last_existing = part
        # Above the state folder, passing through is enough.
        mode = os.X_OK if part in root.parents else os.R_OK | os.W_OK
        if part.is_dir():
            mode |= os.X_OK
        if not os.access(part, mode):
            return part
    return last_existing
