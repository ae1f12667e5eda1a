"""Open a session on the lab in memory, run its steps, and collect its events."""

from contextlib import asynccontextmanager

from pghalab.session.events import NoticePosted, RunFinished, SessionEvent
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.course import write_course
from tests.support.waiting import until


class PublishedEvents:
    def __init__(self, session):
        self.events: list[SessionEvent] = []
        session.bus.listen(self.events.append)

    def notices(self):
        return [event.text for event in self.events if isinstance(event, NoticePosted)]

    async def until(self, holds):
        await until(holds)


@asynccontextmanager
async def opened(harness, *steps, connect=None):
    lessons = harness.folder.parent / "lessons"
    write_course(lessons, *steps)
    session = Session(SessionState("pgha"), connect=connect or harness.connect, lessons=lessons)
    published = PublishedEvents(session)
    await session.open()
    try:
        await published.until(lambda: harness.opened)
        yield session, published
    finally:
        await session.close()


async def finished(session, published, step):
    said = len(published.events)
    assert session.task_runner.run_step(step)
    await session.task_runner.wait()
    (end,) = [event for event in published.events[said:] if isinstance(event, RunFinished)]
    return end
