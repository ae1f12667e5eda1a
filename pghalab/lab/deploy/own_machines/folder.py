"""The exported folder. A second export keeps what the user changed."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from pathlib import Path

from pghalab.lab.deploy.export import write_file
from pghalab.lab.types import LabError

SUMS = "SHA256SUMS"
"""The exported texts' digests, by which the next export finds changed files. `sha256sum -c` lists them, too."""


def write_folder(folder: Path, texts: Mapping[str, str], *, force: bool) -> list[Path]:
    """Write the files below a folder, and return those that the user changed.

    A changed file stays, and its new version is written beside it, with `.new` after its name. Raises LabError, before
    writing, if a file exists and `force` is not set, or if the user's text would be lost.
    """
    if not force and (existing := [path for name in texts if (path := folder / name).exists()]):
        raise LabError(
            f"{existing[0]} already exists.",
            todo="Use another folder, or add --force to update this one. It keeps the passwords and your changes.",
        )
    exported = _read_sums(folder)
    kept, outdated, writes = [], [], {}
    for name, text in texts.items():
        path = folder / name
        beside = path.with_name(f"{path.name}.new")
        present, new = _digest_file(path), _digest(text.encode())
        if present in (None, exported.get(name)):
            writes[path] = text
            if name in exported and _digest_file(beside) == exported[name]:
                outdated.append(beside)
        elif present != new and exported.get(name) != new:
            if _digest_file(beside) not in (None, exported.get(name), new):
                raise LabError(
                    f"{beside} has your changes, and there is a newer version of it.",
                    todo=f"Move them to {path.name}, delete {beside.name}, and export again.",
                )
            writes[beside] = text
            kept.append(path)
        elif present != new and beside.exists():
            kept.append(path)
    for path, text in writes.items():
        _write(path, text)
    for path in outdated:
        path.unlink()
    _write(folder / SUMS, "".join(f"{_digest(text.encode())}  {name}\n" for name, text in texts.items()))
    return kept


def _read_sums(folder: Path) -> dict[str, str]:
    """Return the digests of the last export by name; raises LabError if another program has written the file."""
    try:
        lines = (folder / SUMS).read_text(encoding="utf-8").splitlines()
    except FileNotFoundError:
        return {}
    except (OSError, ValueError) as error:
        raise LabError(f"Cannot read {folder / SUMS}.", todo="Correct or delete the file.") from error
    sums = {name: digest for digest, _, name in (line.partition("  ") for line in lines)}
    names = list(sums)
    # An export's own order. No listing of a folder has it.
    if names[:1] != ["README.md"] or names[-1] != "application/pg_service.conf":
        raise LabError(f"{folder / SUMS} is not the list that pghalab writes.", todo="Rename it, and export again.")
    return sums


def _digest_file(path: Path) -> str | None:
    try:
        return _digest(path.read_bytes())
    except FileNotFoundError:
        return None
    except OSError as error:
        raise LabError(f"Cannot read {path}: {error.strerror}.") from error


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def _write(path: Path, text: str) -> None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise LabError(f"Cannot create {path.parent}: {error.strerror}.") from error
    write_file(path, text, force=True)
