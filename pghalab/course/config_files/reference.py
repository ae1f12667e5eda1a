"""Read a node's `etcd.yaml` and `patroni.yaml` together with their references.

At first, the reference is what the lab's setup scripts write. Once a different file has worked, that file becomes the
reference. It is saved on the node's volume, so snapshots contain it, and a cloned lab gets it with the clone's IP
addresses.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from pghalab.cluster.config_load import ConfigLoad, build_load_command, parse_load
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import PROGRAMS, Program
from pghalab.course.config_files.setup_scripts import render_etcd_yaml, render_patroni_yaml
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML
from pghalab.lab.types import LabError, Node

PATRONI_VARS: Final = "/pgha/config/patroniVars"
PATHS: Final[Mapping[Program, str]] = {"etcd": ETCD_YAML, "patroni": PATRONI_YAML}
SAVED_FOLDER: Final = "/pgha/.last-working"
SAVED_PATHS: Final[Mapping[Program, str]] = {
    "etcd": f"{SAVED_FOLDER}/etcd.yaml",
    "patroni": f"{SAVED_FOLDER}/patroni.yaml",
}
FILES: Final = (*PATHS.values(), *SAVED_PATHS.values(), PATRONI_VARS)
"""What `read_config_files` reads on each node."""


@dataclass(frozen=True, slots=True)
class ConfigFile:
    """The configuration file of etcd or Patroni on a node. Each version is None if it does not exist."""

    node: Node
    program: Program
    text: str | None
    scripted: str | None
    """What the set-up script writes, if the node was set up with it."""
    saved: str | None
    """The last version that has worked, if one that differs from `scripted` was saved."""

    @property
    def path(self) -> str:
        """Its path on the node."""
        return PATHS[self.program]

    @property
    def reference(self) -> str | None:
        """The known-good version with which the file is compared."""
        return self.saved or self.scripted


async def read_config_files(probe: ClusterProbe) -> list[ConfigFile]:
    """Return the files of etcd and Patroni for each node. For an unreachable node, all their versions are None."""
    groups = await asyncio.gather(*(_read_node(probe, node) for node in probe.lab.nodes.values()))
    return [file for group in groups for file in group]


async def _read_node(probe: ClusterProbe, node: Node) -> list[ConfigFile]:
    texts = {}
    # The checks and the doctor report a node that does not answer.
    with suppress(LabError):
        await probe.inspect(node, FILES)
        files = {path: await probe.file(node, path) for path in FILES}
        texts = {path: file.text for path, file in files.items() if file is not None and file.type == "file"}
    scripted = {}
    if PATRONI_VARS in texts:
        aliases = bool(re.search(r"\betcd1:2379", texts[PATRONI_VARS]))
        scripted["etcd"] = render_etcd_yaml(probe.lab, node, aliases=aliases)
        if node in probe.data_nodes():
            scripted["patroni"] = render_patroni_yaml(probe.lab, node, aliases=aliases)
    return [
        ConfigFile(node, program, texts.get(PATHS[program]), scripted.get(program), texts.get(SAVED_PATHS[program]))
        for program in PROGRAMS
    ]


async def read_config_load(probe: ClusterProbe, node: Node, program: Program) -> ConfigLoad | None:
    """Return when a program has loaded its file; None if it is not running. Raises LabError."""
    _, output = await probe.command(node, build_load_command(program, PATHS[program]))
    return parse_load(node, output)


async def is_running_with(probe: ClusterProbe, file: ConfigFile) -> bool:
    """Return whether the program is running, and has loaded the present file; raises LabError."""
    load = await read_config_load(probe, file.node, file.program)
    return load is not None and load.is_current
