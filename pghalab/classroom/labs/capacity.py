"""How many labs of a class fit on one machine, and what the nodes of one lab may use."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

import psutil

from pghalab.lab.host import disk_space
from pghalab.lab.settings import NodeLimits

MIB = 1024**2
GIB = 1024**3

PARALLEL = max(1, os.cpu_count() or 1)
"""How many labs are changed at the same time. Starting PostgreSQL and Patroni keeps about one processor busy."""

NODE_LIMITS = NodeLimits(memory=768 * MIB, processes=512, processors=1.0, file_size=2 * GIB, outside=False)
"""The limits of a node in a class, so that no participant slows the others, or reaches more than their own lab."""

LAB_MEMORY = 720 * MIB
"""Memory of a lab with a running cluster and the sample workload."""
CONSOLE_MEMORY = 150 * MIB
"""Memory of a participant's console."""
SERVER_MEMORY = GIB
"""Memory that is left for the system, the engine and the class's server."""
LAB_PROCESSORS = 0.2
"""The share of a processor that a participant uses on average."""
LAB_DISK = 2 * GIB
"""Disk space of a lab: 1 GB, mostly logs of etcd and PostgreSQL, and 150 MB for each of its last snapshots."""


@dataclass(frozen=True, slots=True)
class Resource:
    """A resource of the machine, and how much of it one lab needs; both in bytes or processors."""

    name: str
    available: float
    needed: float

    @property
    def labs(self) -> int:
        """How many labs this is enough for."""
        return max(0, int(self.available / self.needed))

    def __str__(self) -> str:
        if self.needed >= MIB:
            unit = "GiB"
            size = GIB
        else:
            unit = "processors"
            size = 1
        available = self.available / size
        needed = self.needed / size
        return f"{self.name}: {available:.1f} {unit} for {self.labs} labs, each {needed:.2g} {unit}"


def choose_limits(info: Mapping[str, Any]) -> NodeLimits:
    """Return the limits for nodes. Rootless Podman often cannot limit processors, and then they are not limited."""
    return NODE_LIMITS if info.get("CpuCfsQuota", True) else replace(NODE_LIMITS, processors=0.0)


@dataclass(frozen=True, slots=True)
class Capacity:
    """The number of new labs that fit, and the resources from which it was estimated."""

    resources: tuple[Resource, ...]

    @property
    def labs(self) -> int:
        """How many more labs fit."""
        return min(resource.labs for resource in self.resources)

    @property
    def scarcest(self) -> Resource:
        """The resource that limits the number."""
        return min(self.resources, key=lambda resource: resource.labs)


def estimate_capacity(engine_info: Mapping[str, Any], *, free_memory: int | None, free_disk: int | None) -> Capacity:
    """Estimate how many more labs fit on the engine's machine.

    `free_memory` and `free_disk` are in bytes; None if the engine is on another machine, where only its whole memory is
    known.
    """
    total = int(engine_info.get("MemTotal") or 0)
    memory = total if free_memory is None else min(total, free_memory)
    resources = [
        Resource("memory", max(0, memory - SERVER_MEMORY), LAB_MEMORY + CONSOLE_MEMORY),
        Resource("processors", float(engine_info.get("NCPU") or 1), LAB_PROCESSORS),
    ]
    if free_disk is not None:
        resources.append(Resource("disk", max(0, free_disk - disk_space.required_bytes()), LAB_DISK))
    return Capacity(tuple(resources))


def measure_capacity(engine_info: Mapping[str, Any]) -> Capacity:
    """Estimate how many more labs fit, with this machine's free memory and disk if the engine runs here."""
    disk = disk_space.measure_engine_disk(engine_info)
    return estimate_capacity(engine_info, free_memory=read_free_memory() if disk is not None else None, free_disk=disk)


def read_free_memory() -> int:
    """Return the memory that programs can still use on this machine, in bytes."""
    return psutil.virtual_memory().available
