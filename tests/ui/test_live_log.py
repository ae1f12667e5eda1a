"""One key follows a node's log."""

from pghalab.screens.live_log import LiveLogScreen
from tests.support.course.sample_steps import START_ON_NODE
from tests.support.ui.console import at_step, painted, until


async def test_key_follows_the_steps_node_and_other_keys_choose_another_log(create_shell_console):
    console = create_shell_console(START_ON_NODE.format(node="pgha2"))
    nodes = console.lab.nodes
    async with console.app.run_test(size=(80, 24)) as pilot:
        lesson = await at_step(console, pilot, "start-pgha2")
        await pilot.press("F")
        await until(pilot, lambda: isinstance(console.app.screen, LiveLogScreen) and nodes["pgha2"].followers)
        for number in range(40):
            nodes["pgha2"].log(f"line {number} [red]\x1b[2J")
        await until(pilot, lambda: "etcd on pgha2" in painted(console) and "line 39 [red]" in painted(console))

        await pilot.press("tab", "n")
        await until(pilot, lambda: "PostgreSQL on pgha3" in painted(console) and nodes["pgha3"].followers)
        assert "line 39" not in painted(console)
        assert not nodes["pgha2"].followers
        nodes["pgha3"].link = "down"
        await until(pilot, lambda: "not live" in painted(console))

        await pilot.press("escape")
        await until(pilot, lambda: console.app.screen is lesson and not nodes["pgha3"].followers)
