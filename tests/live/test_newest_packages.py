"""pghalab with newer packages than those that its lock file pins: etcd3 is from 2020, and protobuf promises nothing."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent.parent


@pytest.mark.soak
def test_etcd_answers_are_read_with_the_newest_protobuf(tmp_path):
    """If this fails, the range of protobuf in pyproject.toml must not grow."""
    folder = tmp_path / "venv"
    subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    python = folder / "bin" / "python"
    pip = [python, "-m", "pip", "install", "-q", "--disable-pip-version-check"]
    subprocess.run([*pip, "--require-hashes", "--no-deps", "-r", ROOT / "requirements-dev.lock"], check=True)
    subprocess.run([*pip, "--upgrade", "--pre", "--no-deps", "protobuf", "grpcio"], check=True)
    tests = [ROOT / "tests" / "unit" / "cluster" / name for name in ("test_etcd.py", "test_etcd_members.py")]
    subprocess.run([python, "-m", "pytest", "-q", "-p", "no:cacheprovider", *tests], cwd=ROOT, check=True)
