"""Suggest commands to install and start a container engine on this system."""

from __future__ import annotations

import contextlib
import grp
import os
import platform
import pwd
import shlex
import stat
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from pghalab.lab.host import engine_address
from pghalab.lab.host.engine_address import EngineAddress
from pghalab.lab.host.environment import has_tool

System = Literal["debian", "fedora", "rhel", "macos", "wsl", "other"]

DOCKER_DESKTOP = Path("/Applications/Docker.app")
_CONTEXT_STARTS = {
    "desktop-linux": "open -a Docker" if sys.platform == "darwin" else "systemctl --user start docker-desktop",
    "orbstack": "orb start",
    "rootless": "systemctl --user start docker",
}
"""Start commands of engines whose installer creates a Docker context, by context name."""
_PODMAN_MACHINE_SOCKET = "$(podman machine inspect --format '{{.ConnectionInfo.PodmanSocket.Path}}')"
_ROOTLESS_SOCKETS = {"Podman": "podman/podman.sock", "Docker": "docker.sock"}
"""The sockets of rootless engines, relative to the user's runtime directory."""
_PROFILE_ADVICE = "Add the export to your shell's profile too, because each new terminal needs it."


@dataclass(frozen=True, slots=True)
class Advice:
    """A suggestion for the user, with the command to copy."""

    fix: str
    command: str

    def __str__(self) -> str:
        """Return the suggestion, followed by its command if it has one."""
        return f"{self.fix} ({self.command})" if self.command else self.fix


def read_os_release() -> dict[str, str]:
    """Return the fields of os-release(5); empty if the file is missing."""
    try:
        return platform.freedesktop_os_release()
    except OSError:
        return {}


def detect_system(
    platform_name: str = sys.platform,
    release: str | None = None,
    os_release: Mapping[str, str] | None = None,
) -> System:
    """Return the family of the operating system; `wsl` has priority over the distribution."""
    if platform_name == "darwin":
        return "macos"
    if "microsoft" in (platform.release() if release is None else release).lower():
        return "wsl"
    fields = read_os_release() if os_release is None else os_release
    family = {fields.get("ID", ""), *fields.get("ID_LIKE", "").split()}
    if family & {"debian", "ubuntu"}:
        return "debian"
    # These name Fedora as a relative, but have no package of Docker.
    if family & {"rhel", "centos"}:
        return "rhel"
    if "fedora" in family:
        return "fedora"
    return "other"


def suggest_engine(system: System, *, installed: bool, root: bool, inside: System = "debian") -> Advice:
    """Suggest how to start Docker if it is `installed`, or else how to install an engine.

    `root` omits sudo from the commands. If `system` is WSL, `inside` is the Linux distribution that runs in it.
    """
    sudo = "" if root else "sudo "
    if system == "macos":
        if installed:
            return Advice("Start the engine.", "open -a Docker")
        return Advice("Install Docker Desktop and start it.", "brew install --cask docker && open -a Docker")
    if system == "wsl":
        return Advice(
            "Start Docker Desktop on Windows and enable WSL integration for this distribution, or run an engine here.",
            suggest_engine(inside, installed=installed, root=root).command,
        )
    if installed:
        return Advice("Start the engine.", f"{sudo}systemctl start docker || {sudo}service docker start")
    if system == "debian":
        return Advice(
            "Install Docker Engine and debootstrap, and start the engine.",
            f"{sudo}apt-get update && {sudo}apt-get install -y docker.io debootstrap && {sudo}service docker start",
        )
    if system == "fedora":
        return Advice(
            "Install Docker Engine and debootstrap, and start the engine.",
            f"{sudo}dnf install -y moby-engine debootstrap && {sudo}systemctl enable --now docker",
        )
    if system == "rhel":
        podman = suggest_podman(root=root)
        fix = f"Install Podman, and start its socket. {_PROFILE_ADVICE}"
        return Advice(fix, f"{sudo}dnf install -y podman && {podman.command}")
    return Advice("Install Docker Engine: https://docs.docker.com/engine/install/", "")


def suggest_podman(*, root: bool) -> Advice:
    """Suggest how to start Podman's socket; DOCKER_HOST is needed, because the docker client does not search for it."""
    user = "" if root else "--user "
    folder = "/run" if root else "$XDG_RUNTIME_DIR"
    return Advice(
        f"Start Podman's socket, and set DOCKER_HOST to its address. {_PROFILE_ADVICE}",
        f"systemctl {user}enable --now podman.socket && export DOCKER_HOST=unix://{folder}/podman/podman.sock",
    )


def suggest_for_this_system() -> Advice:
    """Suggest how to install or start an engine on this system."""
    address = engine_address.resolve()
    system = detect_system()
    root = os.geteuid() == 0
    if not address.setting and (advice := _suggest_own_engine()):
        return advice
    if start := _CONTEXT_STARTS.get(address.context):
        return Advice(f"Start the engine of the Docker context {address.context}.", start)
    if profile := _find_colima_profile(address):
        return _suggest_colima(profile)
    if address.is_podman:
        return _suggest_podman_at(address, system, root=root)
    if address.setting:
        return Advice(f"Start the engine at {address}, or use this machine's engine.", address.reset_command)
    installed = has_tool("dockerd") or DOCKER_DESKTOP.exists()
    if not installed and (advice := _suggest_other_engine(system, root=root)):
        return advice
    return suggest_engine(system, installed=installed, root=root, inside=detect_system(release=""))


def _suggest_own_engine() -> Advice | None:
    """Suggest the user's rootless engine in place of the default socket; None if there is none.

    This comes before any other advice, because that would lead to another engine, without the user's labs.
    """
    runtime_directory = Path(os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{os.geteuid()}")
    for engine, name in _ROOTLESS_SOCKETS.items():
        socket = runtime_directory / name
        if _is_own_socket(socket):
            url = shlex.quote(f"unix://{socket}")
            fix = f"You have your own {engine} socket. Set DOCKER_HOST to its address. {_PROFILE_ADVICE}"
            return Advice(fix, f"export DOCKER_HOST={url}")
    return None


def _is_own_socket(path: Path) -> bool:
    try:
        status = path.stat()
    except OSError:
        return False
    # After `su`, XDG_RUNTIME_DIR can still be another user's.
    return stat.S_ISSOCK(status.st_mode) and status.st_uid == os.geteuid()


def _suggest_other_engine(system: System, *, root: bool) -> Advice | None:
    """Suggest how to start Colima, OrbStack or Podman if one is installed; None otherwise.

    They are found by their programs, because a stopped one may have no Docker context: `colima stop` deletes it.
    """
    if has_tool("colima"):
        return _suggest_colima("default")
    if system == "macos" and has_tool("orb"):
        return Advice("Start OrbStack.", _CONTEXT_STARTS["orbstack"])
    if not has_tool("podman"):
        return None
    if system == "macos":
        # The start fails if the machine is already running, but the variable is needed then too.
        return Advice(
            "Start Podman's machine, and set DOCKER_HOST. If you have no machine yet, run `podman machine init` first. "
            f"{_PROFILE_ADVICE}",
            f'podman machine start; export DOCKER_HOST="unix://{_PODMAN_MACHINE_SOCKET}"',
        )
    return suggest_podman(root=root)


def _find_colima_profile(address: EngineAddress) -> str:
    """Return the Colima profile of an address such as `~/.colima/default/docker.sock`; empty for another engine."""
    folder = address.socket.parent
    if folder.parent.name in (".colima", "colima"):
        return folder.name
    if address.context == "colima" or folder.name == ".colima":
        return "default"
    return ""


def _suggest_colima(profile: str) -> Advice:
    words = ["colima", "start"]
    if profile != "default":
        words.append(profile)
    return Advice("Start Colima.", shlex.join(words))


def _suggest_podman_at(address: EngineAddress, system: System, *, root: bool) -> Advice:
    """Suggest how to start the Podman socket that the user has chosen."""
    if system == "macos":
        return Advice("Start Podman's machine.", "podman machine start")
    socket = Path(os.path.realpath(address.socket))
    if socket.match("/run/user/*/podman/podman.sock"):
        return Advice("Start Podman's socket.", "systemctl --user enable --now podman.socket")
    if socket.match("/run/podman/podman.sock"):
        sudo = "" if root else "sudo "
        return Advice("Start Podman's socket.", f"{sudo}systemctl enable --now podman.socket")
    # podman.socket listens at another path, so DOCKER_HOST must change too.
    return suggest_podman(root=root)


def suggest_socket_access(socket: Path) -> Advice:
    """Suggest a fix if access to the engine's socket is denied: use a rootless engine, or join the socket's group."""
    if socket == EngineAddress().socket and (advice := _suggest_own_engine()):
        return advice
    user = ""
    group = "docker"
    with contextlib.suppress(KeyError, OSError):
        user = pwd.getpwuid(os.geteuid()).pw_name
        owner = grp.getgrgid(socket.stat().st_gid)
        group = owner.gr_name
        if user in owner.gr_mem:
            return Advice(
                f"You joined the group {group} after this session started. Log in again, or run newgrp.",
                f"newgrp {group}",
            )
    if group == "root":
        return Advice("Only root may use its socket. Assign the socket to a group, or use a rootless engine.", "")
    return Advice(f"Join the group {group}, then log in again.", f'sudo usermod -aG {group} "{user or "$USER"}"')
