"""Recognize the kind of container engine from its `GET /info` response, which `docker info` shows."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def is_podman(info: Mapping[str, Any]) -> bool:
    """Whether the engine is Podman, which adds fields of its own to Docker's."""
    return "BuildahVersion" in info


def is_docker_desktop(info: Mapping[str, Any]) -> bool:
    """Whether the engine is Docker Desktop, which runs in a virtual machine on every system."""
    return "Docker Desktop" in info.get("OperatingSystem", "")


def runs_in_virtual_machine(platform: str, info: Mapping[str, Any]) -> bool:
    """Whether the containers run in a virtual machine; `platform` is as in `sys.platform`."""
    return platform != "linux" or is_docker_desktop(info)


def is_rootless(info: Mapping[str, Any]) -> bool:
    """Whether the engine runs as an ordinary user."""
    options = info.get("SecurityOptions") or ()
    return bool(info.get("Rootless")) or any("name=rootless" in option for option in options)
