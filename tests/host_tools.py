"""A host with only some programs."""

import os
import shutil


def install_tools(monkeypatch, *paths):
    """Let `shutil.which` find only these programs, with the PATH of an ordinary Debian user."""

    def which(name, path=None):
        folders = (path or os.environ["PATH"]).split(os.pathsep)
        return next((f"{folder}/{name}" for folder in folders if f"{folder}/{name}" in paths), None)

    monkeypatch.setenv("PATH", "/usr/local/bin:/usr/bin:/bin")
    monkeypatch.setattr(shutil, "which", which)
