"""The installed package: its data files, its dependencies, and the program in any folder."""

import ast
import os
import re
import subprocess
import sys
import tomllib
import venv
import zipfile
from pathlib import Path

import flit_core
import pytest

from tests.support.paths import MODULES, ROOT


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    """The built wheel."""
    folder = tmp_path_factory.mktemp("dist")
    command = [sys.executable, "-m", "flit_core.wheel", "--outdir", str(folder), str(ROOT)]
    subprocess.run(command, check=True, capture_output=True, cwd=ROOT)
    [built] = folder.glob("pghalab-*.whl")
    return built


def test_wheel_has_all_data_files(wheel):
    with zipfile.ZipFile(wheel) as archive:
        inside = set(archive.namelist())
    package = ROOT / "pghalab"
    kinds = {
        "lessons": package.glob("lessons/*.md"),
        "image": package.glob("image/**/*"),
        "styles": package.rglob("*.tcss"),
        "files for own machines": package.glob("config_export/templates/*"),
    }
    for kind, paths in kinds.items():
        expected = {
            path.relative_to(ROOT).as_posix() for path in paths if path.is_file() and "__pycache__" not in path.parts
        }
        assert expected, kind
        assert expected - inside == set()
    assert "pghalab/image/Dockerfile" in inside
    assert not [name for name in inside if name.startswith("tests/") or name.endswith(".pyc")]


def test_installed_package_works(tmp_path):
    venv.create(tmp_path / "venv")
    programs = tmp_path / "venv" / "bin"
    # The build back end and the dependencies come from here: nothing is fetched.
    here = Path(flit_core.__file__).parents[1]
    env = {name: value for name, value in os.environ.items() if not name.startswith("PIP_")}
    env |= {"PYTHONPATH": str(here), "PIP_DISABLE_PIP_VERSION_CHECK": "1", "PGHALAB_STATE_DIR": str(tmp_path / "state")}

    def run(*words):
        done = subprocess.run(words, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    python = str(programs / "python")
    run(
        sys.executable,
        "-m",
        "pip",
        "--python",
        python,
        "install",
        "-q",
        "--no-index",
        "--no-deps",
        "--no-build-isolation",
        str(ROOT),
    )
    pghalab = str(programs / "pghalab")
    assert "more commands" in run(pghalab, "--help")
    assert "no problems" in run(pghalab, "lint")
    look = (
        "import pghalab, pghalab.app; from pghalab.lab.image.build import image_files; "
        "print(pghalab.__file__); print(*image_files()); pghalab.app.PghalabApp()"
    )
    where, files = run(python, "-c", look).splitlines()
    assert Path(where).is_relative_to(tmp_path)
    assert "Dockerfile" in files.split() and "requirements.txt" in files.split()


@pytest.mark.parametrize("name", ["requirements.lock", "requirements-dev.lock", "scripts/build-backend.lock"])
def test_lock_files_have_hashes_and_no_addresses(name):
    text = (ROOT / name).read_text(encoding="utf-8")
    pins = [pin for pin in text.replace("\\\n", " ").splitlines() if pin.strip() and not pin.startswith("#")]
    assert pins
    assert "://" not in text and "index-url" not in text
    assert [pin for pin in pins if not ("==" in pin and "--hash=sha256:" in pin)] == []


def test_lock_files_are_complete():
    """Only the listed packages are installed, so none may be missing."""
    check = subprocess.run([sys.executable, "-m", "pip", "check"], capture_output=True, text=True, check=False)
    assert re.fullmatch(r"No broken requirements found\.\n|pghalab \S+ requires pyghostty.*\n", check.stdout)


def test_imported_libraries_are_declared():
    with (ROOT / "pyproject.toml").open("rb") as file:
        declared = {re.split(r"[^a-z0-9_]", line)[0] for line in tomllib.load(file)["project"]["dependencies"]}
    modules = set()
    for path in MODULES:
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import):
                modules.update(alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                modules.add(node.module or "")
    imported = {name.partition(".")[0] for name in modules}
    called = {
        "yaml": "pyyaml",
        "grpc": "grpcio",
        "google": "protobuf",
        "markdown_it": "markdown",
        "textual_serve": "textual",
    }
    ours = {called.get(name, name) for name in imported - sys.stdlib_module_names - {"pghalab"}}
    assert declared == ours
