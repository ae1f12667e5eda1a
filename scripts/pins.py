"""Prints a lock file without pyghostty on systems for which it has no wheel: musl, and macOS before 13.

Markers in the lock file cannot express this. Exits with 0 if pyghostty was removed, and with 1 if it can be installed.
"""

from __future__ import annotations

import platform
import sys
import sysconfig
from pathlib import Path

ENGINE = "pyghostty=="


def has_wheel() -> bool:
    """Return whether pyghostty has a wheel for this C library or macOS; a marker covers the processor."""
    if "musl" in str(sysconfig.get_config_var("SOABI")):
        return False
    macos = platform.mac_ver()[0]
    return not macos or int(macos.split(".")[0]) >= 13


def without_engine(lock: str) -> str:
    """Return a lock file without pyghostty and its hashes."""
    kept: list[str] = []
    skipping = False
    for line in lock.splitlines(keepends=True):
        skipping = line.startswith(ENGINE) or (skipping and line[0].isspace())
        if not skipping:
            kept.append(line)
    return "".join(kept)


if __name__ == "__main__":
    if has_wheel():
        sys.exit(1)
    sys.stdout.write(without_engine(Path(sys.argv[1]).read_text(encoding="utf-8")))
