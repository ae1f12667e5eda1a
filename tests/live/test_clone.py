"""A snapshot of one lab is restored as another lab, in which the course continues."""

from dataclasses import replace

import pytest

from pghalab.classroom.labs import clones
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings, save_settings
from tests.support.live.cluster import start_cluster
from tests.support.live.course_lab import CourseLab


@pytest.mark.nodes(5)
async def test_course_continues_in_a_clone(lab, engine, make_settings):
    await lab.up()
    await start_cluster(lab)
    await lab.snapshot("start")
    (snapshot,) = await lab.snapshots()
    await lab.down()

    planned = await make_settings(5)
    save_settings(replace(planned, prefix="pgha", containers=planned.prefix))
    await clones.create_labs([planned.name], snapshot, print)
    settings = load_settings(planned.name)
    assert (settings.prefix, settings.subnet) == (lab.prefix, planned.subnet)
    assert settings.password == lab.password

    clone = LocalLab(settings)
    await clone.open()
    await clone.wait_for_connections()
    node = next(iter(clone.nodes.values()))
    members = (await node.run("etcdctl member list", user="postgres")).stdout
    assert members.count(f"http://{planned.subnet}.") == 10 and lab.subnet not in members
    await clone.close()
    CourseLab(settings, engine).pghalab("run", "--lesson", "pg-hba")
