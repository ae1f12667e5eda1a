"""Read the messages that a session sends to the audience's page."""

import asyncio
import json
from contextlib import asynccontextmanager

from pghalab.lab.host import ipc
from pghalab.presenter.audience.feed import NAME, PageFeed


class Reader:
    """Keeps the last message of each kind, and the last entry of each step."""

    def __init__(self, reader, writer):
        self.reader = reader
        self.writer = writer
        self.page = {}
        self.handout = {}
        self.entries = {}

    def send(self, message):
        self.writer.write(json.dumps(message).encode() + b"\n")

    async def until(self, condition):
        async with asyncio.timeout(5):
            while not condition():
                message = json.loads(await self.reader.readline())
                self.page = message.get("page", self.page)
                self.handout = message.get("handout", self.handout)
                if "entry" in message:
                    self.entries[message["entry"]["step"]] = message["entry"]

    def entry(self, step, **expected):
        found = self.entries.get(step, {})
        return bool(found) and all(found[name] == value for name, value in expected.items())


def serve_page(session):
    """Serve the page's content, as the app does."""
    feed = PageFeed(session)
    session.ipc_server.add_handler(NAME, feed.serve_client)
    return feed


@asynccontextmanager
async def following(session, harness):
    serve_page(session)
    async with connected(harness) as page:
        yield page


@asynccontextmanager
async def connected(harness):
    async with asyncio.timeout(5):
        while (connection := await ipc.connect(harness.folder)) is None:
            await asyncio.sleep(0.01)
    reader = Reader(*connection)
    reader.send({"iam": NAME})
    try:
        yield reader
    finally:
        reader.writer.close()
