"""The README's lines that install the command. They download the installers and the dependencies."""

import os
import subprocess
import sys
import venv

import pytest

from tests.paths import ROOT


@pytest.mark.soak
@pytest.mark.parametrize("installer", ["uv", "pipx"])
def test_command_works_in_any_folder(installer, tmp_path):
    (line,) = [line for line in (ROOT / "README.md").read_text().splitlines() if line.startswith(f"    {installer} ")]
    venv.create(tmp_path / "tools")
    programs = tmp_path / "tools/bin"
    subprocess.run([sys.executable, "-m", "pip", "--python", programs / "python", "install", installer], check=True)
    folders = {"UV_TOOL_DIR": "uv", "UV_TOOL_BIN_DIR": "bin", "PIPX_HOME": "pipx", "PIPX_BIN_DIR": "bin"}
    env = os.environ | {name: str(tmp_path / folder) for name, folder in folders.items()}
    env |= {"PATH": f"{programs}{os.pathsep}{env['PATH']}", "PYTHONPATH": ""}
    subprocess.run(line.split(), cwd=ROOT, env=env, check=True)
    done = subprocess.run([tmp_path / "bin/pghalab", "lint"], cwd=tmp_path, env=env, capture_output=True, text=True)
    assert "no problems" in done.stdout, done
