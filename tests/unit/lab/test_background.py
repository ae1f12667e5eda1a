"""Work beside a block."""

import asyncio

import pytest

from pghalab.lab.background import run_in_background
from pghalab.lab.types import LabError


async def test_work_ends_with_the_block():
    began = asyncio.Event()
    ended = []

    async def work():
        try:
            began.set()
            await asyncio.Event().wait()
        finally:
            ended.append(True)

    async with run_in_background(work()):
        await began.wait()
    assert ended


async def test_error_of_the_work_ends_the_block():
    async def fail():
        raise LabError("It failed.")

    with pytest.raises(LabError, match="It failed"):
        async with run_in_background(fail()):
            await asyncio.Event().wait()
