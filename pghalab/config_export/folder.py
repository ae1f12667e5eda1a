"""Write the files of `pghalab export --real` to a folder, without overwriting the user's edits.

Each export records the SHA-256 digests of its files, so that the next export can detect which ones were edited.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pghalab.config_export.options import OPTIONS_FILE
from pghalab.lab.deploy.lab_export import write_file
from pghalab.lab.host.files import UnusableFile, open_regular, read_text
from pghalab.lab.types import LabError

SUMS = "SHA256SUMS"
"""The file with the digests of the exported files, in the format that `sha256sum -c` checks."""
_UNFINISHED_SUMS = "SHA256SUMS.unfinished"
"""The digests of an export in progress. Without them, the files of an interrupted export would look edited."""
MAX_FILE_BYTES = 1_000_000


@dataclass(frozen=True)
class Digests:
    """The file names and digests of the last finished export, and of the interrupted exports after it."""

    finished: Mapping[str, str]
    unfinished: Sequence[tuple[str, str]]

    def find(self, name: str) -> set[str]:
        """Return the digests with which these exports wrote the file `name`. Any other digest means an edit."""
        return {digest for listed, digest in (*self.finished.items(), *self.unfinished) if listed == name}

    def is_exported(self, name: str, text: str) -> bool:
        """Return whether one of these exports wrote exactly this text to the file `name`."""
        return _digest(text.encode()) in self.find(name)


def write_folder(folder: Path, texts: Mapping[str, str], *, force: bool) -> list[Path]:
    """Write the files below a folder, and return those that the user changed.

    A changed file stays, and its new version is written beside it, with `.new` after its name. Raises LabError, before
    writing, if a file exists and `force` is not set, or if the user's text would be lost.
    """
    if not force:
        existing = [folder / name for name in texts if (folder / name).exists()]
        if existing:
            raise LabError(
                f"{existing[0]} already exists.",
                fix="Use another folder, or add --force to update this one. It keeps the passwords and your changes.",
            )
    digests = read_digests(folder)
    kept = []
    outdated = []
    # The options come first, so that the next export can finish an interrupted one.
    writes = {folder / OPTIONS_FILE: texts[OPTIONS_FILE]}
    sums = {name: _digest(text.encode()) for name, text in texts.items()}
    for name, text in texts.items():
        path = folder / name
        beside = path.with_name(f"{path.name}.new")
        present = _digest_file(path)
        new = sums[name]
        exported = digests.find(name)
        if present is None or present in exported or name == OPTIONS_FILE:
            writes[path] = text
            if exported and _digest_file(beside) in exported:
                outdated.append(beside)
        elif present != new and (exported != {new} or name not in digests.finished):
            if _digest_file(beside) not in (None, new, *exported):
                raise LabError(
                    f"{beside} has your changes, and there is a newer version of it.",
                    fix=f"Move them to {path.name}, delete {beside.name}, and export again.",
                )
            writes[beside] = text
            kept.append(path)
        elif present != new and beside.exists():
            kept.append(path)
    _write_sums(folder / _UNFINISHED_SUMS, sorted({*digests.unfinished, *sums.items()}))
    for path, text in writes.items():
        _write(path, text)
    for path in outdated:
        path.unlink()
    _write_sums(folder / SUMS, sums.items())
    (folder / _UNFINISHED_SUMS).unlink(missing_ok=True)
    return kept


def read_digests(folder: Path) -> Digests:
    """Return the digests of a folder's exports; raises LabError if pghalab did not write its `SHA256SUMS`."""
    finished = dict(_read_sums(folder / SUMS))
    names = list(finished)
    # pghalab lists the files in this order, which `sha256sum` on a sorted listing would not produce.
    has_own_order = names[:1] == ["README.md"] and names[-1] == "application/pg_service.conf"
    if (folder / SUMS).exists() and not has_own_order:
        raise LabError(f"{folder / SUMS} is not the list that pghalab writes.", fix="Rename it, and export again.")
    return Digests(finished, _read_sums(folder / _UNFINISHED_SUMS))


def list_current_files(folder: Path, file_name: str, digests: Digests) -> list[Path]:
    """Return the path of `file_name` for each machine of the last export, ignoring the folders of removed machines."""
    paths = sorted(folder.glob(f"*/{file_name}"))
    return [path for path in paths if not digests.finished or digests.find(f"{path.parent.name}/{file_name}")]


def read_versions(folder: Path, name: str, digests: Digests) -> list[str]:
    """Return the texts of `name.new` and `name`, if readable. A text that the user has not edited comes first."""
    texts = []
    for path in (folder / f"{name}.new", folder / name):
        with contextlib.suppress(OSError, UnusableFile):
            texts.append(read_text(path, MAX_FILE_BYTES, errors="replace").replace("\r\n", "\n"))
    return sorted(texts, key=lambda text: not digests.is_exported(name, text))


def _read_sums(path: Path) -> list[tuple[str, str]]:
    try:
        lines = read_text(path).splitlines()
    except FileNotFoundError:
        return []
    except OSError as error:
        raise LabError(f"Cannot read {path}: {error.strerror}.") from error
    except UnusableFile as error:
        raise LabError(f"Cannot read {path}.", fix="Correct or delete the file.") from error
    entries = (line.partition("  ") for line in lines)
    return [(name, digest) for digest, _, name in entries]


def _write_sums(path: Path, sums: Iterable[tuple[str, str]]) -> None:
    _write(path, "".join(f"{digest}  {name}\n" for name, digest in sums))


def _digest_file(path: Path) -> str | None:
    try:
        with open_regular(path) as file:
            # No exported file is this large, so the rest cannot make it equal to one.
            return _digest(file.read(MAX_FILE_BYTES))
    except UnusableFile as error:
        raise LabError(f"Cannot read {path}: {error}.", fix="Rename it, and export again.") from error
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
