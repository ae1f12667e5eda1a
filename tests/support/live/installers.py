"""Installers such as uv, for tests that must not depend on those of this machine."""

import subprocess
import sys
import venv


def download_installer(name, folder):
    """Install a program from PyPI into a new virtual environment, and return its path."""
    venv.create(folder)
    subprocess.run([sys.executable, "-m", "pip", "--python", folder / "bin/python", "install", "-q", name], check=True)
    return folder / "bin" / name
