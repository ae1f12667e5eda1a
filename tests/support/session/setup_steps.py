"""Open a session on a lesson that has setup steps."""

from contextlib import asynccontextmanager

from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.shop_lesson import SHOP, write_shop
from tests.support.waiting import until

NEXT = """\
---
id: next
title: The next lesson
minutes: 1
credit: Test of pghalab
---
The introduction.

## Start a proxy

```yaml step
id: proxy
kind: lab
node: pgha5
command: start haproxy
silent: true
checks:
  - process: {on: [pgha5], name: haproxy}
    within: 0.1
```

## The end
"""


@asynccontextmanager
async def opened(harness, lesson=SHOP):
    lessons = write_shop(harness.folder.parent / "lessons", lesson)
    (lessons / "02-next.md").write_text(NEXT)
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=lessons)
    await session.open()
    try:
        await until(lambda: harness.opened)
        yield session, session.setup_steps, session.state.course.step
    finally:
        await session.close()
