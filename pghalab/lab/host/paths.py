"""The paths in pghalab's state folder."""

from __future__ import annotations

import os
import re
from pathlib import Path

from platformdirs import user_state_path

from pghalab.lab.host.permissions import suggest_access
from pghalab.lab.types import LabError

LOG_NAME = "pghalab.log"
STATE_DIR = "PGHALAB_STATE_DIR"
"""The variable that sets the state folder."""
_NAME = re.compile(r"[a-z][a-z0-9_-]{0,30}")


def find_home() -> Path:
    """Return the user's home folder, or one that does not exist: users of some containers have none."""
    try:
        return Path.home()
    except RuntimeError:
        return Path("/nonexistent")


def find_current_folder() -> Path:
    """Return the current folder; raises LabError if it was deleted."""
    try:
        return Path.cwd()
    except FileNotFoundError as error:
        fix = "Change to another folder with `cd`, then start pghalab again."
        raise LabError("The current folder no longer exists.", fix=fix) from error


def state_root() -> Path:
    """Return the state folder: `PGHALAB_STATE_DIR`, or the system's default."""
    folder = os.environ.get(STATE_DIR, "")
    if folder:
        return Path(folder).expanduser()
    try:
        return user_state_path("pghalab", appauthor=False)
    except RuntimeError:
        return find_home() / "pghalab"


def user_settings_file() -> Path:
    """Return the path of the user's settings for all labs; the user creates this file."""
    return state_root() / "settings.toml"


def layout_file() -> Path:
    """Return the path of the console's saved layout."""
    return state_root() / "console.json"


def require_name(lab: str) -> None:
    """Raise LabError unless this is a valid lab name."""
    if not _NAME.fullmatch(lab):
        raise LabError(
            f"{lab!r} is not a valid lab name.",
            fix="Begin with a lower-case letter, followed by at most 30 lower-case letters, digits, '-' or '_'.",
        )


def lab_folder(lab: str) -> Path:
    """Return the path of a lab's folder with settings, keys, progress and journal; raises LabError."""
    require_name(lab)
    return state_root() / "labs" / lab


def state_dir(lab: str) -> Path:
    """Return a lab's folder, and create it if it is missing; raises LabError."""
    return create_folder(lab_folder(lab))


def log_file() -> Path:
    """Return the path of the log file, and create its folder if it is missing; raises LabError."""
    return create_folder(state_root()) / LOG_NAME


def create_folder(folder: Path) -> Path:
    """Create a folder that only the user can read, if it is missing, and return it; raises LabError."""
    try:
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    except OSError as error:
        raise _unwritable(folder, error) from error
    return folder


def _unwritable(path: Path, error: OSError) -> LabError:
    fix = "Set PGHALAB_STATE_DIR to a writable folder."
    if isinstance(error, PermissionError) and os.access(state_root(), os.F_OK):
        # Progress and settings are here, so another folder would hide them.
        fix = suggest_access(path, state_root())
    return LabError(f"Cannot write to {path}: {error.strerror}.", fix=fix)
