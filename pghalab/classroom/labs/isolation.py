"""Refuse a class on an engine that cannot cut off its labs from other networks.

A lab of a class has a network without NAT, so other machines cannot answer its nodes. Podman ignores that option, and
its internal networks do not publish ssh. Rootless engines and virtual machines apply NAT again, outside the lab's
network.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any

from pghalab.lab.docker.engine_kind import is_podman, is_rootless, runs_in_virtual_machine
from pghalab.lab.types import LabError


def require_isolation(info: Mapping[str, Any], platform: str = sys.platform) -> None:
    """Raise LabError unless the engine cuts off the labs. `info` is as from `docker info`."""
    if is_podman(info):
        engine = "Podman"
    elif is_rootless(info):
        engine = "A rootless engine"
    elif runs_in_virtual_machine(platform, info):
        engine = "An engine in a virtual machine"
    else:
        return
    raise LabError(
        f"{engine} cannot cut off the labs, so participants could reach your local network and the internet.",
        fix="Use Docker Engine on Linux. If you trust everyone who gets the address, add `--allow-no-isolation`.",
    )
