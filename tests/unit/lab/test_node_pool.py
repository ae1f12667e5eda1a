"""The work that a new connection to a node starts."""

from types import SimpleNamespace

from pghalab.lab.node_pool import NodeStartHook
from pghalab.lab.types import LabError


async def test_start_hook_runs_until_it_succeeds_once():
    node = SimpleNamespace(name="pgha1", port=32768)
    runs = []

    async def hook(node):
        runs.append(node.port)
        if len(runs) == 1:
            raise LabError("the connection was lost.")

    hooks = NodeStartHook(hook)
    for _ in range(3):
        hooks.on_connected(node)
        await hooks.wait_for_hooks()
    assert runs == [32768, 32768]
