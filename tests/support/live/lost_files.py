"""Find files of a lesson that are lost with the containers: neither on a volume nor saved by `pghalab rm`."""

import re

from pghalab.lab.deploy.node_files import CHANGED

SCRIPT = f"""
cd /
{CHANGED}
every() {{ find . -xdev -type f -newerct "@$1" -printf '%P\\0'; }}
comm -z -23 <(every "$1" | sort -z) <(changed "$1" | sort -z) | tr '\\0' '\\n'
"""
REPLACED = re.compile(
    r"\.dockerenv$|run/|tmp/|usr/share/pghalab/|"
    r"etc/(hosts|hostname|resolv\.conf|pghalab/.*|ssh/ssh_host_.*)$|.*/\.ssh/(authorized_keys|known_hosts.*)$"
)
"""Temporary files, and those that every new container gets. docs/snapshots.md names what else is deleted."""


async def find_lost_files(engine, lab):
    """Return the lost files as `node:path`."""
    lost = []
    for container in await engine.lab_containers(lab):
        printed = await engine.run_in(container.id, ["bash", "-c", SCRIPT, "find", str(container.created)])
        lost += [f"{container.name}:{path}" for path in printed.splitlines() if not REPLACED.match(path)]
    return lost
