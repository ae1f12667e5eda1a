"""Choose the network mode and proxy variables with which an image build can reach the host's HTTP proxies."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pghalab.lab.docker.engine_kind import is_podman, runs_in_virtual_machine

ADDRESS_VARIABLES = ("http_proxy", "https_proxy")
_URL = re.compile(r"(?P<start>\w+://(?:.*@)?)(?P<host>\[[^]]*\]|[^:/]*)(?P<end>.*)")
_LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1\]", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class BuildNetwork:
    """The network mode and the proxy settings with which the engine builds an image."""

    variables: Mapping[str, str]
    """The proxy variables, in both letter cases."""
    proxy_hosts: tuple[str, ...]
    mode: str | None
    """The engine's network mode; None for its default."""


def plan_network(proxies: Mapping[str, str], platform: str, info: Mapping[str, Any]) -> BuildNetwork:
    """Return the build's network settings for the host's proxy variables.

    In a container, `localhost` is the container itself. A proxy on the host's loopback address therefore needs host
    networking, or a special host name if the engine runs in a virtual machine. `info` is the engine's `GET /info`.
    """
    # apt reads only the lower-case names. They are sorted last, so they win.
    variables = {name.lower(): value for name, value in sorted(proxies.items())}
    hosts = []
    mode = None
    for name in ADDRESS_VARIABLES:
        url = _parse_url(variables.get(name, ""))
        if url is None:
            continue
        host = url["host"]
        is_local = _LOOPBACK.fullmatch(host)
        if is_local and runs_in_virtual_machine(platform, info):
            host = "host.containers.internal" if is_podman(info) else "host.docker.internal"
        elif is_local:
            mode = "host"
        variables[name] = url["start"] + host + url["end"]
        hosts.append(host.strip("[]"))
    upper_case = {name.upper(): value for name, value in variables.items()}
    return BuildNetwork(variables | upper_case, tuple(hosts), mode)


def _parse_url(address: str) -> re.Match[str] | None:
    # curl and pip accept `proxy:3128`, but apt needs the scheme.
    url = _URL.fullmatch(address if "://" in address else f"http://{address}")
    return url if url and url["host"] else None
