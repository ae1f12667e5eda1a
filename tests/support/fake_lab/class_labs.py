"""The labs of a class without an engine."""

from __future__ import annotations

import asyncio

from pghalab.lab.types import LabError


class FakeLabs:
    """Labs that record each change, and finish it once their gate is open."""

    def __init__(self):
        self.done = []
        self.fails = {}
        self.stopped = set()
        self.large = set()
        self.gate = asyncio.Event()
        self.gate.set()

    async def _do(self, *what):
        await self.gate.wait()
        self.done.append(what)
        if what[1] in self.fails:
            raise LabError(self.fails[what[1]])

    async def prepare(self, lesson, report):
        report(f"preparing {lesson}\n")
        await self._do("prepare", lesson)
        return f"snapshot of {lesson}"

    async def create(self, labs, snapshot, report, on_ready):
        for lab in labs:
            await self._do("create", lab, snapshot)
            on_ready(lab)

    async def move(self, lab, snapshot, report):
        await self._do("move", lab, snapshot)

    async def move_back(self, lab, moved, report):
        await self._do("move back", lab)

    async def pause(self, lab):
        await self._do("pause", lab)

    async def resume(self, lab, report):
        await self._do("resume", lab)

    async def remove(self, lab, report):
        await self._do("remove", lab)

    async def find_stopped(self, labs):
        return self.stopped & set(labs)

    async def pause_large(self, names):
        return self.large
