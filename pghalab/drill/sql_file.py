"""Read the SQL files for `pghalab drill`, and explain how to convert a dump that is not plain SQL."""

from __future__ import annotations

import shlex
from pathlib import Path

from pghalab.lab.host.files import UnusableFile, open_regular, read_text
from pghalab.lab.types import LabError

MAX_SQL_BYTES = 50_000_000
_HEADER_BYTES = 8
_ARCHIVE_HEADER = b"PGDMP"
_TAR_HEADER = b"toc.dat\0"
"""A tar file begins with the name of its first member."""
_COMPRESSORS_BY_HEADER = {
    b"\x1f\x8b": "gzip",
    b"\x04\x22\x4d\x18": "lz4",
    b"\x28\xb5\x2f\xfd": "zstd",
    b"BZh": "bzip2",
    b"\xfd7zXZ": "xz",
}


def read_sql(name: str | None, fix: str) -> str:
    """Return the text of a file, or an empty string if `name` is None; raises LabError with the advice `fix`."""
    try:
        return read_text(Path(name), MAX_SQL_BYTES) if name else ""
    except (OSError, UnusableFile) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise LabError(f"Cannot read {name}: {reason}", fix=fix) from error


def read_schema(name: str | None) -> str:
    """Return the text of the file of `--init`, or an empty string if `name` is None; raises LabError."""
    # The format comes first, because an archive can be too large, or valid UTF-8 by chance.
    if name:
        _refuse_other_formats(name)
    return read_sql(name, "--init needs a file of SQL, such as the output of `pg_dump --no-owner`.")


def _refuse_other_formats(name: str) -> None:
    """Raise LabError with the command that converts an archive or a compressed file."""
    path = Path(name)
    source = shlex.quote(f"./{name}" if name.startswith("-") else name)
    if archive_format := _find_archive_format(path):
        problem = f"it is a dump in pg_dump's {archive_format} format"
        command = f"pg_restore --no-owner --no-privileges -f - {source}"
    elif compressor := _find_compressor(path):
        problem = f"it is compressed with {compressor}"
        command = f"{compressor} -dc < {source}"
    else:
        return
    target = _choose_target()
    fix = f"Convert it, and then use --init {target}: {command} > {target}"
    raise LabError(f"Cannot read {name} as SQL: {problem}.", fix=fix)


def _find_archive_format(path: Path) -> str | None:
    header = _read_header(path)
    if header.startswith(_ARCHIVE_HEADER):
        return "custom"
    if header.startswith(_TAR_HEADER):
        return "tar"
    if _read_header(path / "toc.dat").startswith(_ARCHIVE_HEADER):
        return "directory"
    return None


def _find_compressor(path: Path) -> str | None:
    header = _read_header(path)
    return next((name for start, name in _COMPRESSORS_BY_HEADER.items() if header.startswith(start)), None)


def _read_header(path: Path) -> bytes:
    """Return the first bytes of a file; none if it cannot be read, which `read_sql` reports."""
    try:
        with open_regular(path) as file:
            return file.read(_HEADER_BYTES)
    except (OSError, UnusableFile):
        return b""


def _choose_target() -> str:
    """Return an unused name in the current folder, so that the advice overwrites nothing."""
    name = "init.sql"
    number = 1
    while Path(name).exists():
        number += 1
        name = f"init-{number}.sql"
    return name
