"""A task starts after `create_task` has returned, also in an app that is not run by `run_test`."""

import asyncio

import pytest

from pghalab.screens.companion_app import CompanionApp
from tests.support.ui.console import Console


@pytest.mark.parametrize("create_app", [lambda folder: Console(folder).app, lambda _: CompanionApp()])
async def test_tasks_do_not_start_eagerly(create_app, tmp_path):
    loop = asyncio.get_running_loop()
    # Python 3.11 has no eager tasks, so this factory takes the place of Textual's.
    loop.set_task_factory(lambda loop, coroutine, **options: asyncio.Task(coroutine, loop=loop, **options))
    factories = []

    async def read_factory(pilot):
        factories.append(loop.get_task_factory())
        pilot.app.exit()

    await create_app(tmp_path).run_async(headless=True, auto_pilot=read_factory)
    assert factories == [None]
