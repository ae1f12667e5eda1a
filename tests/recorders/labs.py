"""Labs that exist only while something is recorded on them."""

import asyncio
import sys
from contextlib import asynccontextmanager, closing
from dataclasses import replace

from pghalab.lab.deploy import planning, subnets
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import default_settings, save_settings

NAMES = [f"pgh{letter}" for letter in "rstuvwxyzbcdefghijklmnopq"]
"""As long as `pgha`, so that the columns of tables stay aligned when the lessons' names replace them."""
SUBNETS = [f"192.168.{number}" for number in range(89, 59, -1)]


class RecordingFailed(Exception):
    """Something could not be recorded; the text is for the user."""


async def run_pghalab(lab, *arguments):
    """Run a pghalab command on a lab; raises RecordingFailed with its output."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "pghalab", "--lab", lab, *arguments),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    try:
        output, _ = await process.communicate()
    except asyncio.CancelledError:
        process.terminate()
        await process.wait()
        raise
    if process.returncode:
        raise RecordingFailed(f"`pghalab --lab {lab} {' '.join(arguments)}` failed:\n{output.decode()}")


class Labs:
    """Gives each new lab a name and a subnet that nothing on the engine has."""

    def __init__(self):
        self._names = iter(NAMES)
        self._subnets = iter(SUBNETS)

    @asynccontextmanager
    async def reserve(self, **changes):
        """Yield the name of a lab that has only settings yet, and remove the lab afterwards."""
        with closing(Engine.connect()) as engine:
            world = await planning.survey_engine(engine)
        settings = self._choose_settings(world)
        # Names of containers are unique on an engine, whatever the nodes are called.
        settings = replace(settings, containers=settings.name if "prefix" in changes else "", **changes)
        save_settings(settings)
        try:
            yield settings.name
        finally:
            await run_pghalab(settings.name, "down", "-f", "--yes")

    def _choose_settings(self, world):
        taken = [thing.name for thing in (*world.containers, *world.networks, *world.volumes)]
        free = (name for name in self._names if not any(other.startswith(name) for other in taken))
        name = next((name for name in free if not lab_folder(name).exists()), None)
        if name is None:
            raise RecordingFailed(f"All names of labs from {NAMES[0]} on are taken. Remove unused labs.")
        holders = subnets.find_address_holders(name, world.containers, world.networks, world.routes)
        for subnet in self._subnets:
            settings = replace(default_settings(name), subnet=subnet)
            if subnets.find_conflict(settings, holders) is None:
                return settings
        raise RecordingFailed(f"No subnet from {SUBNETS[-1]} to {SUBNETS[0]} is free. Remove unused labs.")
