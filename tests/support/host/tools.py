"""The programs of the host: which ones it has, and a host with only some."""

import os
import shutil
import subprocess
from functools import cache

GNU_PROGRAMS = ("find", "sed", "stat", "tar", "timeout")
"""One program of each package is not enough: Ubuntu 26.04 mixes the Rust coreutils with GNU's."""


@cache
def has_gnu():
    """Return whether the standard programs are GNU's, as on the nodes."""
    return all(map(is_gnu, GNU_PROGRAMS))


def is_gnu(program):
    if shutil.which(program) is None:
        return False
    done = subprocess.run([program, "--version"], capture_output=True, text=True, check=False)
    # The sed of BusyBox prints "This is not GNU sed".
    return "(GNU " in done.stdout


def install_tools(monkeypatch, *paths):
    """Let `shutil.which` find only these programs, with the PATH of an ordinary Debian user."""

    def which(name, path=None):
        folders = (path or os.environ["PATH"]).split(os.pathsep)
        return next((f"{folder}/{name}" for folder in folders if f"{folder}/{name}" in paths), None)

    monkeypatch.setenv("PATH", "/usr/local/bin:/usr/bin:/bin")
    monkeypatch.setattr(shutil, "which", which)
