"""Create, inspect and remove the real labs of tests."""

import asyncio
import os
import secrets
from dataclasses import replace
from typing import get_args

from pghalab.classroom.labs import clones
from pghalab.lab.deploy import lifecycle, planning, subnets
from pghalab.lab.lab_lock import LOCK_LABEL, LockKind
from pghalab.lab.settings import default_settings, load_settings, save_settings
from tests.support.live.course_lab import CourseLab
from tests.support.live.setup_retry import retry_set_up

# Of the processes that test side by side: which one this is, and how many there are.
WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
WORKERS = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))


async def free_settings(engine, image, nodes, others=()):
    """The settings of a lab with a name of its own, on a subnet that is free now and not for one of the others.

    Each of the processes that test side by side has subnets of its own.
    """
    name = f"t{secrets.token_hex(4)}x"
    world = await planning.survey_engine(engine)
    start = replace(default_settings(name), nodes=nodes, image=image, subnet="192.168.90")
    holders = subnets.find_address_holders(name, world.containers, world.networks, world.routes)
    taken = {one.subnet for one in others}
    subnet = next(
        candidate
        for candidate in (f"192.168.{90 + WORKERS * secrets.randbelow(160 // WORKERS) + WORKER}" for _ in range(1000))
        if subnets.find_conflict(replace(start, subnet=candidate), holders) is None and candidate not in taken
    )
    return replace(start, subnet=subnet)


async def remove_lab(engine, settings):
    """Remove a lab with its data and its locks."""
    await lifecycle.down(engine, settings, print, volumes=True)
    await asyncio.to_thread(_remove_claims, engine, settings.name)


async def restore_cluster(engine, settings, snapshot):
    """Return a new lab with the cluster of another lab's snapshot."""
    # The nodes keep the names that they have in the snapshot.
    save_settings(replace(settings, containers=settings.prefix))
    async with clones.open_lab(settings.name) as opened:
        await retry_set_up(clones.restore_lab, opened, snapshot, print)
    return CourseLab(load_settings(settings.name), engine)


def _remove_claims(engine, lab):
    # The next console would remove the locks of a killed one, but there is no next one.
    for right in get_args(LockKind):
        found = engine.api.volumes(filters={"label": f"{LOCK_LABEL}={lab}/{right}"})["Volumes"] or []
        for volume in found:
            engine.api.remove_volume(volume["Name"])


async def objects(engine, lab):
    """Return the names of all objects with the lab's label."""
    world = await planning.survey_engine(engine)
    names = {one.name for one in world.containers if one.lab == lab}
    names |= {one.name for one in world.networks if one.lab == lab}
    return names | {one.name for one in world.volumes if one.lab == lab}


async def ids(engine, settings):
    """Return the IDs of the lab's containers by node name."""
    return {name: found.id for name, found in (await lifecycle.fetch_nodes(engine, settings)).items()}
