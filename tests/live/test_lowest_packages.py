"""pghalab with the lowest versions that pyproject.toml allows, which pip keeps in an existing environment."""

import subprocess
import sys

import pytest

from scripts.wheel_tags import read_pins
from tests.support.live.installers import download_installer
from tests.support.paths import ROOT

TESTS = [
    "tests/smoke",
    "tests/ssh",
    "tests/unit/cluster/test_etcd.py",
    "tests/unit/cluster/test_http.py",
    "tests/unit/cluster/test_postgres.py",
    "tests/unit/presenter/audience",
]


@pytest.mark.soak
@pytest.mark.skipif(sys.version_info[:2] != (3, 11), reason="the lowest versions lack wheels for a newer Python")
def test_lowest_allowed_packages_work(tmp_path):
    """If this fails, raise the lower limit of the package in pyproject.toml."""
    uv = download_installer("uv", tmp_path / "tools")
    subprocess.run([uv, "venv", "--python", sys.executable, tmp_path / "venv"], check=True)
    python = tmp_path / "venv/bin/python"
    pins = read_pins(ROOT / "requirements-dev.lock")
    test_tools = [f"{pin.name}=={pin.version}" for pin in pins if pin.name.startswith("pytest")]
    install = [uv, "pip", "install", "--python", python, "--resolution", "lowest-direct"]
    subprocess.run([*install, "-r", ROOT / "pyproject.toml", *test_tools], check=True)
    subprocess.run([python, "-m", "pytest", "-q", "-p", "no:cacheprovider", *TESTS], cwd=ROOT, check=True)
