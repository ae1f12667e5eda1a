"""The checks of `pghalab doctor`, and its advice for each system."""

import json
import os
import socket as sockets
from dataclasses import asdict
from pathlib import Path
from types import SimpleNamespace

import pytest

from pghalab.lab import doctor
from pghalab.lab.docker.client import Engine, explain_unreachable
from pghalab.lab.host import disk_space, engine_address, install
from pghalab.lab.host.engine_address import EngineAddress
from pghalab.lab.host.permissions import suggest_access
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import default_settings, save_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker
from tests.support.host.tools import install_tools

DEBIAN = {"ID": "debian"}


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.delenv("PGHALAB_MIN_FREE_GB", raising=False)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path / "run"))
    return tmp_path / "state"


@pytest.mark.parametrize(
    ("platform_name", "release", "os_release", "system"),
    [
        ("darwin", "23.1.0", {}, "macos"),
        ("linux", "6.1.0-13-amd64", DEBIAN, "debian"),
        ("linux", "6.8.0", {"ID": "linuxmint", "ID_LIKE": "ubuntu debian"}, "debian"),
        ("linux", "6.8.0", {"ID": "fedora"}, "fedora"),
        ("linux", "5.14.0", {"ID": "rocky", "ID_LIKE": "rhel centos fedora"}, "rhel"),
        ("linux", "5.15.90.1-microsoft-standard-WSL2", {"ID": "ubuntu"}, "wsl"),
        ("linux", "6.8.0", {"ID": "arch"}, "other"),
        ("linux", "6.8.0", {}, "other"),
    ],
)
def test_operating_system_is_detected(platform_name, release, os_release, system):
    assert install.detect_system(platform_name, release, os_release) == system


def test_install_command_fits_the_system():
    systems = ["debian", "fedora", "macos", "rhel"]
    commands = [install.suggest_engine(system, installed=False, root=False).command for system in systems]
    assert len(set(commands)) == 4
    assert "apt-get install -y docker.io debootstrap" in commands[0]
    assert "dnf" in commands[1] and "brew" in commands[2]
    assert "podman" in commands[3] and "moby" not in commands[3]
    assert "sudo" not in install.suggest_engine("debian", installed=False, root=True).command
    assert "install" not in install.suggest_engine("debian", installed=True, root=True).command
    assert "https://" in install.suggest_engine("other", installed=False, root=False).fix


def test_wsl_advice_fits_the_distribution():
    assert "apt-get" in install.suggest_engine("wsl", installed=False, root=False).command
    assert "dnf" in install.suggest_engine("wsl", installed=False, root=False, inside="fedora").command


def test_packet_filters_are_checked_against_the_settings():
    def reached(*states, to_open=False):
        named = {f"pgha{number}": state for number, state in enumerate(states, start=9)}
        return [(fact.ok, fact.found, fact.fix) for fact in doctor.check_packet_filters(named, to_open=to_open)]

    assert reached() == []
    ((ok, found, _),) = reached("closed", "closed")
    assert ok and "each other" in found
    ((ok, found, fix),) = reached("open", "closed", "open")
    assert not ok and "on pgha9 and pgha11, because the lab is open" in found and "pghalab up --open" in fix
    ((ok, _, _),) = reached("open", "open", to_open=True)
    assert ok
    ((ok, found, _),) = reached("closed", "closed", to_open=True)
    assert not ok and "although" in found


def test_remote_engine_is_not_started_here(monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "tcp://far:2375")
    advice = install.suggest_for_this_system()
    assert "tcp://far:2375" in advice.fix
    assert advice.command == "env -u DOCKER_HOST pghalab doctor"


@pytest.mark.parametrize(
    ("system", "installed", "uid", "command"),
    [
        (
            "debian",
            ["/usr/bin/podman"],
            1000,
            "systemctl --user enable --now podman.socket && export DOCKER_HOST=unix://$XDG_RUNTIME_DIR",
        ),
        (
            "debian",
            ["/usr/bin/podman"],
            0,
            "systemctl enable --now podman.socket && export DOCKER_HOST=unix:///run/podman/podman.sock",
        ),
        ("debian", ["/usr/bin/podman", "/usr/sbin/dockerd"], 0, "systemctl start docker"),
        ("debian", ["/usr/sbin/dockerd"], 1000, "sudo systemctl start docker"),
        ("macos", ["/usr/local/bin/colima"], 501, "colima start"),
        ("macos", ["/usr/local/bin/orb"], 501, "orb start"),
        ("macos", ["/usr/local/bin/podman"], 501, "podman machine start; export DOCKER_HOST="),
        ("macos", [], 501, "brew install"),
    ],
)
def test_installed_engine_is_suggested(monkeypatch, tmp_path, system, installed, uid, command):
    monkeypatch.setattr(engine_address, "resolve", lambda: EngineAddress(f"unix://{tmp_path}/docker.sock"))
    monkeypatch.setattr(install, "detect_system", lambda **_: system)
    monkeypatch.setattr(install, "DOCKER_DESKTOP", tmp_path / "Docker.app")
    install_tools(monkeypatch, *installed)
    monkeypatch.setattr(os, "geteuid", lambda: uid)
    assert install.suggest_for_this_system().command.startswith(command)


@pytest.mark.parametrize(
    ("system", "socket", "command"),
    [
        ("fedora", "/run/user/1000/podman/podman.sock", "systemctl --user enable --now podman.socket"),
        ("fedora", "/run/podman/podman.sock", "sudo systemctl enable --now podman.socket"),
        ("fedora", "/podman/podman.sock", install.suggest_podman(root=False).command),
        ("macos", "/var/folders/x/T/podman/podman-machine-default-api.sock", "podman machine start"),
        ("macos", "/Users/ann/.colima/default/docker.sock", "colima start"),
        ("macos", "/Users/ann/.config/colima/work/docker.sock", "colima start work"),
    ],
)
def test_engine_in_docker_host_has_its_start_command(monkeypatch, system, socket, command):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{socket}")
    monkeypatch.setattr(install, "detect_system", lambda **_: system)
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    assert install.suggest_for_this_system().command == command


def test_disk_advice_reaches_the_users_podman(monkeypatch, tmp_path):
    socket = tmp_path / "podman.sock"
    socket.touch()
    link = tmp_path / "docker.sock"
    link.symlink_to(socket)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{link}")
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "900000")
    assert doctor.check_disk(None)[0].command == "podman system df"
    with pytest.raises(LabError, match="podman system df"):
        disk_space.require_free_space({})
    monkeypatch.setattr(os, "geteuid", lambda: socket.stat().st_uid + 1)
    assert doctor.check_disk(None)[0].command == f"podman --url unix://{link} system df"


def test_virtual_machine_with_2_gib_has_enough_memory():
    assert doctor.check_memory(int(1.9 * disk_space.GIB)).ok
    assert doctor.check_memory(int(1.7 * disk_space.GIB)).fix == "Give the engine at least 2 GiB."


def test_inaccessible_folders_are_reported_or_ignored(monkeypatch, tmp_path):
    secret = tmp_path / "secret"
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(secret / "state"))
    real = Path.exists

    def exists(path):
        if path.is_relative_to(secret) and path != secret:
            raise PermissionError(13, "Permission denied", str(path))
        return real(path)

    secret.write_text("")
    monkeypatch.setattr(Path, "exists", exists)
    assert [one.what for one in disk_space.measure_free_space({"DockerRootDir": str(secret / "docker")})] == [
        "the state folder"
    ]
    assert doctor.check_state_folder().found == f"{secret} is not a folder"
    (key,) = doctor.check_key_files(default_settings("pgha"))
    assert key.found == f"{secret}/state/labs/pgha/console_ed25519: Permission denied"


async def test_unusable_state_folder_is_no_fault_of_the_engine(monkeypatch, tmp_path):
    docker = FakeDocker()
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: docker.engine()))
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "file"))
    lab = LocalLab(default_settings("pgha"), read_only=True)
    (finding,) = await doctor.check_access(lab)
    await lab.close()
    assert (finding.check, finding.ok) == ("access", False) and str(tmp_path / "file") in finding.found


@pytest.mark.parametrize(("api", "ok"), [("1.40", False), ("1.41", True), ("1.50", True), ("2.0", True), ("?", False)])
def test_old_engine_is_reported(api, ok):
    fact = doctor.check_engine_version({"Version": "x", "ApiVersion": api, "Os": "linux"})
    assert fact.ok is ok
    assert bool(fact.fix) is not ok


def test_architecture_and_memory():
    assert doctor.check_architecture("x86_64").found == "amd64"
    assert doctor.check_architecture("aarch64").found == "arm64"
    assert not doctor.check_architecture("riscv64").ok
    assert doctor.check_memory(8 * disk_space.GIB).ok
    assert not doctor.check_memory(disk_space.GIB).ok


def test_nearly_full_disk_is_reported(monkeypatch, tmp_path):
    info = {"DockerRootDir": str(tmp_path)}
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "0")
    assert [fact.ok for fact in doctor.check_disk(info)] == [True, True]
    disk_space.require_free_space(info)
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "900000")
    assert [fact.ok for fact in doctor.check_disk(info)] == [False, False]
    with pytest.raises(LabError) as caught:
        disk_space.require_free_space(info)
    assert "PGHALAB_MIN_FREE_GB" in caught.value.fix


@pytest.mark.parametrize("value", ["lots", "-1", "nan", "inf"])
def test_invalid_space_limit_is_reported(monkeypatch, value):
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", value)
    with pytest.raises(LabError):
        disk_space.required_bytes()
    assert [fact.ok for fact in doctor.check_disk(None)] == [False]


def test_readable_private_key_is_reported(state):
    settings = default_settings("pgha")
    assert [fact.ok for fact in doctor.check_key_files(settings)] == [True, True]
    save_settings(settings)
    key = state / "labs" / "pgha" / "console_ed25519"
    key.write_text("x")
    key.chmod(0o644)
    facts = doctor.check_key_files(settings)
    assert [fact.ok for fact in facts] == [False, True]
    assert str(key) in facts[0].command and "0600" in facts[1].found


def test_unwritable_state_folder_is_reported(monkeypatch, tmp_path):
    assert doctor.check_state_folder().ok
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "file"))
    fact = doctor.check_state_folder()
    assert not fact.ok and "PGHALAB_STATE_DIR" in fact.command


def test_doctor_creates_no_folder(state):
    assert doctor.check_state_folder().ok
    assert [fact.ok for fact in doctor.check_key_files(default_settings("pgha"))] == [True, True]
    assert not state.exists()


@pytest.mark.parametrize(
    ("kind", "command"), [("no-engine", "start"), ("no-permission", "usermod"), ("engine-settings", "")]
)
def test_engine_advice_depends_on_the_error(kind, command, monkeypatch):
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    # The real advice depends on this machine's system and engine.
    monkeypatch.setattr(install, "suggest_for_this_system", lambda: install.Advice("Start it.", "start"))
    monkeypatch.setattr(install, "suggest_socket_access", lambda socket: install.Advice("Join its group.", "usermod"))
    fact = doctor.explain_missing_engine(LabError("It cannot be used.", fix="Mend the settings.", kind=kind))
    assert fact.command == command
    assert (fact.fix == "Mend the settings.") is (kind == "engine-settings")


@pytest.fixture
def create_own_socket(tmp_path, monkeypatch):
    """Return a function that creates a socket in the user's runtime directory, while no setting names an engine."""
    monkeypatch.setattr(engine_address, "resolve", EngineAddress)

    def create(name):
        path = tmp_path / "run" / name
        path.parent.mkdir(parents=True)
        # The whole path can be too long for a socket's address.
        monkeypatch.chdir(path.parent)
        with sockets.socket(sockets.AF_UNIX) as server:
            server.bind(path.name)
        return path

    return create


@pytest.mark.parametrize("kind", ["no-permission", "no-engine"])
@pytest.mark.parametrize(("name", "engine"), [("podman/podman.sock", "Podman"), ("docker.sock", "Docker")])
def test_users_own_engine_is_suggested_first(create_own_socket, kind, name, engine):
    path = create_own_socket(name)
    finding = doctor.explain_missing_engine(LabError("It cannot be used.", kind=kind))
    assert finding.command == f"export DOCKER_HOST=unix://{path}"
    assert engine in finding.fix and "shell's profile" in finding.fix


def test_other_commands_suggest_the_users_own_engine_too(create_own_socket):
    path = create_own_socket("podman/podman.sock")
    assert f"export DOCKER_HOST=unix://{path}" in explain_unreachable(PermissionError(), EngineAddress()).fix


@pytest.mark.parametrize("kind", ["no-permission", "no-engine"])
def test_chosen_engine_is_not_replaced_by_the_users_own(create_own_socket, monkeypatch, tmp_path, kind):
    create_own_socket("podman/podman.sock")
    monkeypatch.setattr(engine_address, "resolve", lambda: EngineAddress(f"unix://{tmp_path}/other", "DOCKER_HOST"))
    assert "export" not in doctor.explain_missing_engine(LabError("It cannot be used.", kind=kind)).command


def test_advice_to_start_podman_names_the_shells_profile():
    assert "shell's profile" in install.suggest_podman(root=False).fix


def test_vs_code_gets_the_setting_for_its_keys():
    findings = doctor.check_terminal({"TERM": "xterm", "TERM_PROGRAM": "vscode"}, os.terminal_size((80, 24)), True)
    assert doctor.all_ok(findings)
    assert "terminal.integrated.sendKeybindingsToShell" in findings[-1].found


def test_terminal_size_and_colours():
    size = os.terminal_size
    assert [fact.ok for fact in doctor.check_terminal({"TERM": "xterm-256color"}, size((120, 40)), True)] == [
        True,
        True,
    ]
    assert [fact.ok for fact in doctor.check_terminal({"TERM": "xterm"}, size((20, 5)), True)] == [False, True]
    assert [fact.ok for fact in doctor.check_terminal({"TERM": "dumb"}, size((80, 24)), True)] == [True, False]
    assert "no colours" in doctor.check_terminal({"TERM": "xterm", "NO_COLOR": "1"}, size((80, 24)), True)[1].found
    assert "24-bit" in doctor.check_terminal({"TERM": "xterm", "COLORTERM": "truecolor"}, size((80, 24)), True)[1].found
    assert [fact.ok for fact in doctor.check_terminal({}, size((20, 5)), False)] == [True]


async def test_other_checks_run_without_an_engine(monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "unix:///nonexistent/docker.sock")
    facts = await doctor.check_machine(default_settings("pgha"))
    assert (facts[0].check, facts[0].ok) == ("engine", False)
    assert facts[0].fix
    assert {"python", "state folder", "ssh key", "disk"} <= {fact.check for fact in facts}
    assert not doctor.all_ok(facts)
    assert json.loads(json.dumps([asdict(fact) for fact in facts]))[0]["ok"] is False


def test_suggested_state_folder_is_not_in_an_unusable_home(monkeypatch, tmp_path):
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "file"))
    monkeypatch.setenv("HOME", str(tmp_path))
    assert doctor.check_state_folder().command.endswith(f"PGHALAB_STATE_DIR={tmp_path}/pghalab-state")
    monkeypatch.setenv("HOME", str(tmp_path / "file"))
    assert doctor.check_state_folder().command.endswith(f"/tmp/pghalab-state-{os.geteuid()}")


def test_chmod_is_not_advised_on_a_read_only_disk(monkeypatch, tmp_path):
    monkeypatch.setattr(os, "statvfs", lambda path: SimpleNamespace(f_flag=os.ST_RDONLY))
    assert "read-only file system" in suggest_access(tmp_path, tmp_path)


def test_folder_of_containerd_is_measured_if_it_has_the_images(tmp_path, monkeypatch):
    monkeypatch.setattr(disk_space, "CONTAINERD_FOLDER", tmp_path)
    classic = {"DockerRootDir": str(tmp_path), "DriverStatus": [["Backing Filesystem", "extfs"]]}
    containerd = {**classic, "DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]]}
    assert "the engine's images" in doctor.check_disk(containerd)[-1].found
    assert "the engine's data" in doctor.check_disk(classic)[-1].found
