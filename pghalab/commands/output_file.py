"""The file to which a command exports a document."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from pghalab.lab.host import files
from pghalab.lab.types import LabError


def parse_output_path(name: str | None, *, force: bool) -> Path | None:
    """Return the path with this name, or None for standard output; raises LabError if that would overwrite a file."""
    if name is None or name == "-":
        return None
    path = Path(name)
    if path.is_file() and not force:
        raise LabError(f"{path} exists already.", fix="Choose another name, or add `--force` to overwrite it.")
    return path


def write_output(path: Path, pieces: Iterable[str | bytes], mode: int) -> None:
    """Write a document to a file with these permissions; raises LabError."""
    try:
        if path.is_file() or not path.exists():
            files.write_atomic(path, pieces, mode)
        else:
            # Devices and pipes, such as /dev/stdout, are written to, not replaced.
            with path.open("wb") as file:
                file.writelines(piece.encode() if isinstance(piece, str) else piece for piece in pieces)
    except OSError as error:
        raise LabError(f"{path} cannot be written: {error.strerror}.") from error
