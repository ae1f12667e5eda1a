"""Warn if the engine does not cut off a class from other networks.

A lab of a class has a network without NAT, so other machines cannot answer its nodes. Podman ignores that option, and
its internal networks do not publish ssh. Rootless engines and virtual machines apply NAT again, outside the lab's
network.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any

from pghalab.lab.docker.engine_kind import is_docker_desktop, is_podman, is_rootless

ADVICE = "Share the address only with people you trust, or use Docker Engine on Linux."


def describe_missing_isolation(info: Mapping[str, Any], platform: str = sys.platform) -> str:
    """Return a warning, or an empty string if the engine isolates the labs. `info` is as from `docker info`."""
    if is_podman(info):
        return f"On Podman, participants can reach your local network and the internet from their nodes.\n{ADVICE}"
    if is_rootless(info) or is_docker_desktop(info) or platform != "linux":
        return f"On this engine, participants may reach your local network and the internet from their nodes.\n{ADVICE}"
    return ""
