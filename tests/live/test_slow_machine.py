"""A lab whose nodes get little of the processor, or whose snapshot takes long."""

import pytest

from pghalab.course.running.runner import Runner
from pghalab.lab.snapshots import scripts
from pghalab.session.lab_tasks import prepare_lab
from tests.support.live.labs import ids
from tests.support.reported import collect_text
from tests.support.waiting import until


async def test_shell_survives_a_slow_snapshot_but_a_pause_is_noticed(lab, engine, monkeypatch):
    # Longer than the minute after which sshd gives up a silent client.
    monkeypatch.setattr(scripts, "COPY", f"sleep 80\n{scripts.COPY}")
    await lab.up()
    (node,) = lab.nodes.values()
    shell = await node.shell("root", (80, 24))
    await lab.snapshot("slow")
    shell.write(b"exit 7\n")
    await shell.listen(lambda data: None)
    assert await shell.wait() == 7
    await shell.close()

    engine.pause_container((await ids(engine, lab.settings))[node.name])
    await until(lambda: node.link == "down", 300)
    await lab.start()


@pytest.mark.soak
@pytest.mark.nodes(5)
async def test_cluster_is_built_with_a_third_of_a_core(lab, engine, state):
    await lab.up()
    for container in (await ids(engine, lab.settings)).values():
        engine.api.update_container(container, cpu_period=100_000, cpu_quota=7_000)
    lines = []
    await prepare_lab(Runner.open(lab, state), "failover", collect_text(lines))
    assert any(line.startswith("This machine is slow") for line in lines)
