"""Writes scripts/wheel-tags.txt: the wheels among the locked files of each package. `make lock` runs it; it needs `uv`.

A lock file has hashes but no file names, so it does not show which machines can install it.
tests/programs/test_wheels.py reads the result without a network.
"""

from __future__ import annotations

import hashlib
import re
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).parents[1]
RECORD = ROOT / "scripts" / "wheel-tags.txt"
HOST_LOCKS = [ROOT / name for name in ("requirements.lock", "requirements-dev.lock", "scripts/build-backend.lock")]
IMAGE_LOCKS = sorted((ROOT / "pghalab" / "image").glob("requirements*.txt"))
IMAGE_PYTHON = "3.13"
"""The Python of Debian 13, on which the image is based."""
HEADER = (
    "# Written by scripts/wheel_tags.py. Each line: a pin, a digest of its locked hashes, the tags of its wheels.\n"
)
PURE = "py3-none-any"
RECORDED_TAG = re.compile(r"(py[\d.py]+|cp\d+)-(none|abi3|cp\d+)-(any|(manylinux|macosx).*(x86_64|a\w+64|universal2))")
"""Other wheels, such as those for Windows, PyPy or musl, would only make the file longer."""


@dataclass(frozen=True)
class Pin:
    """A package in a lock file."""

    name: str
    version: str
    marker: str
    hashes: frozenset[str]

    @property
    def key(self) -> str:
        """Return the first two words of its line in the record. They change with the version and with any hash."""
        digest = hashlib.sha256(" ".join(sorted(self.hashes)).encode()).hexdigest()
        return f"{self.name}=={self.version} {digest[:8]}"


def read_pins(lock: Path) -> list[Pin]:
    """Return the packages of a lock file."""
    pins = []
    for line in lock.read_text(encoding="utf-8").replace("\\\n", " ").splitlines():
        if line.strip() and not line.lstrip().startswith("#"):
            requirement, *hashes = (part.strip() for part in line.split("--hash=sha256:"))
            pinned, _, marker = (part.strip() for part in requirement.partition(";"))
            name, version = pinned.split("==")
            pins.append(Pin(name, version, marker, frozenset(hashes)))
    return pins


def read_record() -> dict[str, list[str]]:
    """Return the recorded tags for the key of each pin."""
    lines = (line.split() for line in RECORD.read_text(encoding="utf-8").removeprefix(HEADER).splitlines())
    return {f"{pin} {digest}": tags for pin, digest, *tags in lines}


def fetch_tags(lock: Path, python: str) -> dict[str, str]:
    """Return the tag of each wheel that the index has for a lock file, by the wheel's hash."""
    command = ["uv", "pip", "compile", "--quiet", "--universal", "--no-deps", "--format", "pylock.toml"]
    listing = subprocess.check_output([*command, "--python-version", python, lock], encoding="utf-8")
    tags = {}
    for package in tomllib.loads(listing)["packages"]:
        for wheel in package.get("wheels", []):
            name_parts = unquote(wheel["url"]).removesuffix(".whl").split("-")
            tags[wheel["hashes"]["sha256"]] = "-".join(name_parts[-3:])
    return tags


def write_record() -> None:
    """Ask the index for the wheels of all lock files, and write the record."""
    record: dict[str, set[str]] = {}
    for lock in [*HOST_LOCKS, *IMAGE_LOCKS]:
        tags = fetch_tags(lock, IMAGE_PYTHON if lock in IMAGE_LOCKS else "3.11")
        for pin in read_pins(lock):
            locked = {tag for digest, tag in tags.items() if digest in pin.hashes and RECORDED_TAG.fullmatch(tag)}
            record.setdefault(pin.key, set()).update(locked)
    lines = []
    for key, locked in sorted(record.items()):
        # A wheel of pure Python fits everywhere, so the others do not matter.
        relevant = [PURE] if PURE in locked else sorted(locked)
        lines.append(" ".join([key, *relevant]))
    RECORD.write_text(HEADER + "".join(f"{line}\n" for line in lines), encoding="utf-8")


if __name__ == "__main__":
    write_record()
