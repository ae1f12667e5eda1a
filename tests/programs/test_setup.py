"""The set-up scripts on other machines, with small scripts in place of the programs that they call."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from packaging.specifiers import SpecifierSet

from tests.support.host.docker_context import write_context
from tests.support.host.python_versions import NEXT_PYTHON, PYTHONS

ROOT = Path(__file__).parents[2]
TOOLS = (
    "sh",
    "env",
    "dirname",
    "cat",
    "cp",
    "date",
    "sleep",
    "nohup",
    "mktemp",
    "mkdir",
    "tail",
    "rm",
    "touch",
    "cksum",
)
pytestmark = pytest.mark.skipif(shutil.which("setsid") is None, reason="the engine is started on Linux only")


class Place:
    """A copy of the scripts, and the only programs that they find."""

    def __init__(self, folder):
        self.folder = folder
        self.bin = folder / "bin"
        self.bin.mkdir()
        shutil.copytree(ROOT / "scripts", folder / "scripts")
        # Otherwise the scripts would find this machine's Python, and start its engine.
        for script in (folder / "scripts").glob("*.sh"):
            text = re.sub(r"(/usr|/usr/local)?/sbin|/usr/bin/python3", rf"{folder}\g<0>", script.read_text())
            script.write_text(text)
        for tool in (*TOOLS, "setsid"):
            (self.bin / tool).symlink_to(shutil.which(tool) or "")
        self.calls = folder / "calls"
        self.calls.touch()

    def program(self, path, text):
        file = self.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"#!/bin/sh\ncd {self.folder}\n{text}\n")
        file.chmod(0o755)

    def run(self, script, *words, **env):
        return subprocess.run(
            ["sh", str(self.folder / "scripts" / script), *words],
            env={"PATH": str(self.bin), "PYTHON": "python3", **env},
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )

    def called(self, start):
        return [line for line in self.calls.read_text().splitlines() if line.startswith(start)]


@pytest.fixture
def place(tmp_path):
    """A Debian without an engine, whose packages hold one; run by root."""
    made = Place(tmp_path)
    made.program(".venv/bin/python", "test -e running")
    made.program("bin/id", "echo 0")
    made.program("bin/apt-cache", 'echo "apt-cache $*" >> calls')
    made.program(
        "bin/apt-get",
        'echo "apt-get $*" >> calls; case "$*" in *docker.io*) cp dockerd bin/dockerd ;; esac',
    )
    made.program("dockerd", "echo dockerd >> calls; echo $$ > pid; touch running; exec sleep 600")
    for manager in ("service", "systemctl"):
        made.program(f"bin/{manager}", "exit 1")
    return made


no_systemd = pytest.mark.skipif(Path("/run/systemd/system").exists(), reason="systemd would start it")
on_debian = pytest.mark.skipif(not Path("/etc/debian_version").exists(), reason="packages are installed on Debian only")


@on_debian
@no_systemd
def test_engine_installed_on_debian_outlives_make(place):
    done = place.run("engine.sh", PGHALAB_DOCKERD_LOG=str(place.folder / "log"))
    assert done.returncode == 0
    assert "No container engine answers." in done.stderr
    assert "Installing Docker Engine" in done.stderr and "PGHALAB_NO_INSTALL=1" in done.stderr
    installed = place.called("apt-get install")[0].split()
    assert {"docker.io", "docker-cli", "debootstrap", "gpgv"} <= set(installed)
    process = int((place.folder / "pid").read_text())
    try:
        assert os.getsid(process) == process, "Ctrl-C of make would end it"
    finally:
        os.kill(process, signal.SIGKILL)


@on_debian
@no_systemd
def test_engine_that_does_not_start_times_out(place):
    place.program("dockerd", "echo no room")
    place.program("bin/apt-cache", "exit 100")
    log = str(place.folder / "log")
    began = time.monotonic()
    done = place.run("engine.sh", PGHALAB_DOCKERD_LOG=log, PGHALAB_ENGINE_SECONDS="2")
    assert done.returncode == 0
    assert time.monotonic() - began < 20
    assert f"did not start within 2 s; see its log: {log}" in done.stderr
    assert Path(log).read_text() == "no room\n"
    assert "docker-cli" not in place.called("apt-get install")[0], "not a package of this distribution"


@pytest.mark.parametrize("why", ["refused", "not root"])
def test_console_opens_without_an_installed_engine(place, why):
    place.program("bin/id", "echo 1000" if why == "not root" else "echo 0")
    done = place.run("engine.sh", **({"PGHALAB_NO_INSTALL": "1"} if why == "refused" else {}))
    assert done.returncode == 0
    assert "No container engine answers." in done.stderr
    assert "pghalab doctor" in done.stderr
    assert place.called("apt-get") == [] == place.called("dockerd")


@pytest.mark.parametrize("setting", ["DOCKER_HOST", "DOCKER_CONTEXT"])
def test_only_the_default_engine_is_started(place, setting):
    place.program(".venv/bin/python", f'PYTHONPATH={ROOT} exec {sys.executable} "$@"')
    url = f"unix://{place.folder}/none.sock"
    write_context(place.folder, "mine", url)
    chosen = {"DOCKER_HOST": url, "DOCKER_CONTEXT": "mine"}[setting]
    done = place.run("engine.sh", DOCKER_CONFIG=str(place.folder), **{setting: chosen})
    assert done.returncode == 0
    assert f"No container engine answers at {url}" in done.stderr
    assert "bin/pghalab doctor" in done.stderr
    assert place.called("dockerd") == [] and "docker.io" not in place.calls.read_text()


@on_debian
@no_systemd
def test_engine_in_sbin_is_not_installed_again(place):
    place.program("dockerd", "touch running")
    place.program("usr/sbin/dockerd", "touch running")
    place.run("engine.sh", PGHALAB_DOCKERD_LOG=str(place.folder / "log"))
    assert (place.folder / "running").exists()
    assert "docker.io" not in place.calls.read_text()


@pytest.mark.skipif(shutil.which("make") is None, reason="make is not installed")
@pytest.mark.parametrize(
    ("arguments", "needs_engine"),
    [
        ("replay", False),
        ("--lab up ask 'why no leader?'", False),
        ("up --help", False),
        ("--version", False),
        ("course new acme", False),
        ("night", False),
        ("export --real cluster", False),
        ("", True),
        ("--lab replay", True),
        ("course test", True),
        ("night gitlab", True),
        ("status >log", True),
    ],
)
def test_make_checks_the_engine_only_if_it_is_needed(place, arguments, needs_engine):
    place.program("scripts/setup.sh", "")
    place.program(
        ".venv/bin/python",
        f"""case "$1" in
  -m) echo pghalab >> calls ;;
  *engine_status.py) exit 1 ;;
  *) PYTHONPATH={ROOT} exec {sys.executable} "$@" ;;
esac""",
    )
    done = subprocess.run(
        [shutil.which("make") or "", "-f", str(ROOT / "Makefile"), "lab", f"ARGS={arguments}"],
        cwd=place.folder,
        env={"PATH": str(place.bin), "PGHALAB_NO_INSTALL": "1"},
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    assert ("No container engine" in done.stderr) == needs_engine
    assert done.stdout == ""
    assert place.called("pghalab") == ["pghalab"]


@pytest.fixture
def laptop(place):
    """An ordinary user's machine whose Python is too old. `new-python` is a suitable one outside of PATH."""
    for name in ("pyproject.toml", "requirements.lock", "requirements-dev.lock"):
        shutil.copy(ROOT / name, place.folder)
    place.program("bin/id", "echo 1000")
    place.program("bin/uname", "echo Linux")
    place.program("usr/bin/python3", "exit 1")
    place.program(".venv/bin/python", "")
    place.program("new-python", 'case "$*" in "-m venv"*) echo venv >> calls ;; esac')
    return place


def install_uv(place, download="touch downloaded"):
    place.program(
        "bin/uv",
        f"""case "$2" in
  find) echo "$5" > requested; test -e downloaded && echo {place.folder}/new-python ;;
  install) echo download >> calls; {download} ;;
esac""",
    )


@on_debian
@pytest.mark.skipif(shutil.which("make") is None, reason="make is not installed")
@pytest.mark.parametrize(("target", "installs"), [("test", False), ("unit", False), ("test-slow", True)])
def test_only_the_slow_tests_install_packages_as_root(laptop, target, installs):
    laptop.program("bin/id", "echo 0")
    laptop.program("bin/python3", 'case "$*" in *ensurepip*) exit 3 ;; *version_info*) echo python3.11-venv ;; esac')
    command = [shutil.which("make"), "-f", str(ROOT / "Makefile"), target]
    done = subprocess.run(command, cwd=laptop.folder, env={"PATH": str(laptop.bin)}, capture_output=True, text=True)
    assert bool(laptop.called("apt-get install")) == installs
    assert ("apt-get install python3.11-venv" in done.stderr) != installs


@pytest.mark.parametrize(
    ("program", "text", "command"),
    [
        ("uname", "echo Darwin", "brew install python@3.13"),
        ("dnf", "", "sudo dnf install python3.12"),
        ("apt-get", "", "install uv"),
    ],
)
def test_advice_for_an_old_python_fits_the_system(laptop, program, text, command):
    laptop.program(f"bin/{program}", text)
    done = laptop.run("setup.sh", PYTHON="")
    assert done.returncode == 1
    assert command in done.stderr
    assert "install uv" in done.stderr
    assert "apt-get" not in done.stderr


def install_python(place, path, version):
    """Add a real interpreter that reports another version, and only pretends to create an environment."""
    numbers = (*map(int, version.split(".")), 1)
    place.program(
        path,
        f"""case "$1" in
  -m) echo "venv {version}" >> calls ;;
  -c) code=$2; shift 2; exec "{sys.executable}" -S -c "import sys; sys.version_info = {numbers}; $code" "$@" ;;
esac""",
    )


@pytest.mark.parametrize("version", PYTHONS)
def test_supported_python_is_found_beside_unsupported_ones(laptop, version):
    install_python(laptop, "usr/bin/python3", "3.10")
    install_python(laptop, "bin/python3", NEXT_PYTHON)
    install_python(laptop, f"bin/python{version}", version)
    install_uv(laptop)
    assert laptop.run("setup.sh", PYTHON="").returncode == 0
    assert laptop.called("") == [f"venv {version}"]


@pytest.mark.parametrize("version", ["3.9", NEXT_PYTHON])
@pytest.mark.parametrize(("variable", "name"), [("", "python3"), ("python3", "PYTHON=python3")])
def test_unsupported_python_is_refused_with_its_version(laptop, version, variable, name):
    install_python(laptop, "bin/python3", version)
    done = laptop.run("setup.sh", PYTHON=variable)
    assert done.returncode == 1
    assert f"needs Python {PYTHONS[0]} to {PYTHONS[-1]}, but {name} is version {version}." in done.stderr
    assert laptop.called("") == []


def test_mistyped_python_is_named(laptop):
    done = laptop.run("setup.sh", PYTHON="pyhton")
    assert done.returncode == 1
    assert "PYTHON=pyhton does not start" in done.stderr


def test_uv_replaces_a_python_that_is_too_new(laptop):
    install_python(laptop, "usr/bin/python3", NEXT_PYTHON)
    install_uv(laptop, download='echo "$3" > downloaded')
    assert laptop.run("setup.sh", PYTHON="").returncode == 0
    assert laptop.called("") == ["download", "venv"]
    assert (laptop.folder / "downloaded").read_text().strip() in PYTHONS
    requested = SpecifierSet((laptop.folder / "requested").read_text())
    assert [version for version in ("3.10", *PYTHONS, NEXT_PYTHON) if f"{version}.1" in requested] == PYTHONS


@pytest.mark.parametrize("system_python", ["exit 1", "exit 3"], ids=["too old", "without venv"])
def test_uv_downloads_a_python_once(laptop, system_python):
    laptop.program("usr/bin/python3", system_python)
    install_uv(laptop)
    for _ in range(2):
        assert laptop.run("setup.sh", PYTHON="").returncode == 0
    assert laptop.called("") == ["download", "venv"]


@pytest.mark.parametrize("variables", [{"PYTHON": "python3"}, {"PYTHON": "", "PGHALAB_NO_INSTALL": "1"}])
def test_variables_prevent_the_download(laptop, variables):
    install_uv(laptop)
    assert laptop.run("setup.sh", **variables).returncode == 1
    assert laptop.called("") == []


def test_failed_download_shows_its_error_and_advice(laptop):
    install_uv(laptop, download="echo no network >&2; exit 2")
    done = laptop.run("setup.sh", PYTHON="")
    assert done.returncode == 1
    assert "no network" in done.stderr
    assert "PYTHON=/path/to/python3" in done.stderr


def test_first_suitable_python_is_used(place):
    for name, status in {"old": 1, "bare": 3, "whole": 0, "later": 0}.items():
        place.program(f"bin/{name}", f"exit {status}")

    def found(*candidates):
        done = subprocess.run(
            ["sh", "-c", '. scripts/common.sh; find_python "$@"', "sh", *candidates],
            cwd=place.folder,
            env={"PATH": str(place.bin)},
            capture_output=True,
            text=True,
            check=False,
            timeout=20,
        )
        assert (done.returncode == 0, done.stderr) == (done.stdout != "", "")
        return Path(done.stdout.strip()).name

    assert found("absent", "old", "bare", "whole", "later") == "whole"
    assert found("old", "bare", "absent") == "bare", "the missing part can be installed"
    assert found("absent", "old") == ""
    real = Path(sys.base_prefix, "bin", "python3")
    assert found(str(real)) == real.name


def test_environment_is_created_once_from_the_lock_file(place):
    for name in ("pyproject.toml", "requirements.lock", "requirements-dev.lock"):
        shutil.copy(ROOT / name, place.folder)

    def python(interpreter):
        place.program(
            "bin/python3",
            f"""case "$*" in
  *"venv --clear"*) mkdir -p .venv/bin; cp "$0" .venv/bin/python; echo "$*" >> calls ;;
  *"pip install"*) echo "$*" >> calls ;;
  *) exec {interpreter} "$@" ;;
esac""".replace('"$0"', f'"{place.bin}/python3"'),
        )

    python(str(Path(sys.base_prefix, "bin", "python3")))
    assert place.run("setup.sh", "dev").returncode == 0
    made, backend, lock, package = place.called("-m")
    assert "venv --clear" in made
    assert "--require-hashes" in backend and backend.endswith("scripts/build-backend.lock")
    assert "--require-hashes --no-deps --no-build-isolation" in lock and lock.endswith("requirements-dev.lock")
    assert "--no-build-isolation" in package
    # An activated environment is the same Python.
    python(sys.executable)
    for kind in ("dev", "run"):
        began = time.monotonic()
        assert place.run("setup.sh", kind).returncode == 0
        assert time.monotonic() - began < 10
    assert len(place.called("-m")) == 4
    (place.folder / "requirements-dev.lock").write_text("")
    assert place.run("setup.sh", "dev").returncode == 0
    assert len(place.called("-m")) == 8


@pytest.mark.parametrize(
    ("abi", "macos", "fits"),
    [
        ("cpython-313-x86_64-linux-gnu", "", True),
        ("cpython-313-aarch64-linux-musl", "", False),
        ("cpython-313-darwin", "12.7.6", False),
        ("cpython-313-darwin", "13.0", True),
    ],
)
def test_terminal_engine_is_optional(abi, macos, fits, tmp_path):
    elsewhere = (
        f"import platform, runpy, sys, sysconfig; sysconfig.get_config_var = lambda name: {abi!r}; "
        f"platform.mac_ver = lambda: ({macos!r},); sys.argv = ['', {str(ROOT / 'requirements.lock')!r}]; "
        f"runpy.run_path({str(ROOT / 'scripts' / 'pins.py')!r}, run_name='__main__')"
    )
    done = subprocess.run([sys.executable, "-c", elsewhere], capture_output=True, text=True, check=False)
    assert done.returncode == (1 if fits else 0), done.stderr
    pins = (ROOT / "requirements.lock").read_text(encoding="utf-8")
    lines = pins.splitlines()
    engine = next(number for number, line in enumerate(lines) if line.startswith("pyghostty=="))
    after = next(number for number in range(engine + 1, len(lines)) if not lines[number].startswith(" "))
    assert after - engine == 5, "the pin and one hash for each of four machines"
    assert done.stdout.splitlines() == ([] if fits else lines[:engine] + lines[after:])


def test_setup_without_a_terminal_engine(place):
    for name in ("pyproject.toml", "requirements.lock", "requirements-dev.lock"):
        shutil.copy(ROOT / name, place.folder)
    interpreter = Path(sys.base_prefix, "bin", "python3")
    place.program(
        "bin/python3",
        f"""case "$*" in
  *"venv --clear"*) mkdir -p .venv/bin; cp "{place.bin}/python3" .venv/bin/python ;;
  *"pip install"*) echo "$*" >> calls ;;
  *pins.py*) echo "left out"; exit 0 ;;
  *) exec {interpreter} "$@" ;;
esac""",
    )
    done = place.run("setup.sh", "run")
    assert done.returncode == 0
    assert "pyghostty does not support this machine" in done.stderr
    assert place.called("-m")[1].endswith("-r .venv/pins.lock")
    assert (place.folder / ".venv" / "pins.lock").read_text() == "left out\n"


@pytest.mark.skipif(shutil.which("make") is None, reason="make is not installed")
def test_make_caches_bytecode(tmp_path):
    asks = tmp_path / "Makefile"
    asks.write_text(f"include {ROOT / 'Makefile'}\nshow:\n\t@env\n")
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1", "PGHALAB_KEPT": "1"}
    done = subprocess.run(
        ["make", "-f", str(asks), "show"], env=env, capture_output=True, text=True, check=True, timeout=60
    )
    assert "PGHALAB_KEPT=1" in done.stdout
    assert "PYTHONDONTWRITEBYTECODE" not in done.stdout


@pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")
def test_clone_by_git_for_windows_runs(tmp_path):
    original = tmp_path / "original"
    clone = tmp_path / "clone"
    for folder in ("scripts", "pghalab/image"):
        shutil.copytree(ROOT / folder, original / folder, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / ".gitattributes", original)
    git = ["git", "-c", "core.autocrlf=true", "-c", "user.name=test", "-c", "user.email=test@example.org"]
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "All files"], ["clone", "-q", ".", str(clone)]):
        subprocess.run([*git, *words], cwd=original, check=True, capture_output=True, timeout=60)
    done = subprocess.run(["sh", "scripts/setup.sh", "?"], cwd=clone, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (2, "usage: scripts/setup.sh run|dev\n")
    files = [path for path in clone.rglob("*") if path.is_file() and ".git" not in path.parts]
    assert len(files) > 20 and not [path for path in files if b"\r\n" in path.read_bytes()]
