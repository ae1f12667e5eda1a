"""A page shows the panes that it watches, also where the cluster has no column of its own."""

import pytest

from tests.support.cluster.map_states import load_state
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.shop_lesson import write_shop
from tests.support.ui.console import Console, at_step, opened, painted, until
from tests.support.ui.presentation import presentation

LONG = "\n\n".join(f"Paragraph {number}." for number in range(12))
LESSON = f"""\
---
id: panes
title: Panes
minutes: 2
credit: Test of pghalab
---
## Members

The etcd pane marks its leader.

{LONG}

```yaml step
id: members
kind: read
watch: [map, etcd]
```

## Servers

The map shows the servers.

{LONG}

```yaml step
id: servers
kind: read
watch: map
```

## Short

Little to read.

```yaml step
id: short
kind: read
watch: patroni
```

## Long

{LONG}

```yaml step
id: long
kind: read
watch: patroni
```

## Start

Start it, and watch the map.

```yaml step
id: start
kind: command
watch: map
node: pgha1
command: start haproxy
checks:
  - process: {{on: [pgha1], name: haproxy}}
    goal: HAProxy is running
```
"""
BOX = "│ read-write"
STRIP = "★ leader"
ETCD = ("IS LEADER", "pgha1:2379", "pgha5:2379")


@pytest.fixture
def console(folder, tmp_path):
    made = Console(folder, lessons=write_shop(tmp_path / "course", LESSON))
    for node in made.lab.nodes.values():
        node.opens = BashTerminal
    return made


async def shows(pilot, *texts):
    await until(pilot, lambda: all(text in painted(pilot) for text in texts))


async def open_page(console, pilot, step):
    await opened(console, pilot)
    console.feed(*load_state("healthy").readings.items())
    return await at_step(console, pilot, step)


async def test_narrow_page_shows_its_pane(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        await open_page(console, pilot, "members")
        await shows(pilot, "The etcd pane marks", *ETCD)
        await open_page(console, pilot, "servers")
        await shows(pilot, "The map shows", BOX)
        await open_page(console, pilot, "short")
        await shows(pilot, "Little to read.", "[6] Patroni", "streaming")
        # The text does not mention the pane, so it keeps its rows.
        await open_page(console, pilot, "long")
        await shows(pilot, "Paragraph 9.")
        assert "[6] Patroni" not in painted(pilot)


async def test_task_keeps_its_command_goal_and_shell_beside_the_map(console):
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await open_page(console, pilot, "start")
        await shows(pilot, "start haproxy", "○ HAProxy is running", BOX)
        screen.step_controller.enter_shell()
        await shows(pilot, "watch the map", "start haproxy", "○ HAProxy is running", STRIP, "━ postgres@pgha1")
        assert screen.query_one("#shell").size.height > 8


async def test_low_column_scrolls_to_the_mentioned_pane(console):
    async with console.app.run_test(size=(120, 16)) as pilot:
        await open_page(console, pilot, "members")
        await shows(pilot, "pgha1:2379", "pgha5:2379")
        await open_page(console, pilot, "short")
        await shows(pilot, BOX)


@pytest.mark.parametrize("size", [(80, 24), (100, 28)], ids=str)
async def test_projector_shows_a_mentioned_table(console, size):
    async with presentation(console, size) as tester:
        await tester.wait_for_text("The etcd pane marks", STRIP, *ETCD)
