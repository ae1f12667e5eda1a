"""The manual's lines that install or start the command, run as printed.

They download the installers and the dependencies, and Python 3.13 if uv does not find it.
"""

import os
import re
import subprocess

import pytest

from scripts.wheel_tags import read_pins
from tests.support.live.installers import download_installer
from tests.support.paths import ROOT

pytestmark = pytest.mark.soak

FOLDERS = {
    "UV_TOOL_DIR": "uv",
    "UV_TOOL_BIN_DIR": "bin",
    "UV_PYTHON_INSTALL_DIR": "python",
    "PIPX_HOME": "pipx",
    "PIPX_BIN_DIR": "bin",
}


def find_line(pattern):
    """Return the only command in the README and on the install page that matches."""
    text = "".join((ROOT / page).read_text(encoding="utf-8") for page in ("README.md", "docs/install.md"))
    (line,) = set(re.findall(rf"(?m)^    ({pattern})$", text))
    return line


def create_shell(installer, folder):
    """Return a function that runs a line and returns its output. Programs are installed into this folder."""
    programs = download_installer(installer, folder / "tools").parent
    env = os.environ | {variable: str(folder / name) for variable, name in FOLDERS.items()}
    env |= {"PATH": f"{programs}{os.pathsep}{env['PATH']}", "PYTHONPATH": ""}

    def run(line, cwd=folder):
        return subprocess.check_output(line, shell=True, cwd=cwd, env=env, text=True)

    return run


@pytest.mark.parametrize("installer", ["uv", "pipx"])
def test_command_works_in_any_folder(installer, tmp_path):
    run = create_shell(installer, tmp_path)
    run(find_line(rf"{installer} .*install \."), cwd=ROOT)
    assert "no problems" in run("bin/pghalab lint")


def test_install_with_the_lock_has_only_pinned_versions(tmp_path):
    run = create_shell("uv", tmp_path)
    run(find_line(r"uv .*requirements\.lock.*"), cwd=ROOT)
    installed = run("uv pip list --python uv/pghalab --format freeze --exclude pghalab").split()
    pinned = {f"{pin.name}=={pin.version}" for pin in read_pins(ROOT / "requirements.lock")}
    assert installed and set(installed) <= pinned
    assert "no problems" in run("bin/pghalab lint")


def test_command_starts_from_a_git_address(tmp_path):
    """This tests the last commit, without uncommitted changes."""
    run = create_shell("uv", tmp_path)
    line = find_line("uvx .*").replace("ADDRESS", ROOT.as_uri())
    assert "no problems" in run(f"{line} lint")
