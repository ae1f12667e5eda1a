"""A learner who works through two lessons in a session."""

import asyncio
from contextlib import asynccontextmanager

from pghalab.lab.types import CommandResult, Output
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.lesson_files import write_lesson
from tests.support.session.lifecycle import PublishedEvents
from tests.support.session.shells import ShellTester
from tests.support.waiting import until

LESSON = """\
---
id: ID
title: The lesson ID
minutes: 2
credit: Test of pghalab
end: ID-close
---
## Begin

## Open the shop

```yaml step
id: ID-open
kind: lab
node: pgha1
command: start pgbouncer
silent: true
checks: [{process: {on: [pgha1], name: pgbouncer}, within: 0.01}]
```

## Kill etcd

```yaml step
id: ID-kill
kind: command
drill: true
node: pgha1
command: stop etcd
silent: true
checks: [{process: {on: [pgha1], name: etcd, running: false}, within: 0.01}]
```

## Your turn

```yaml step
id: ID-repair
kind: repair
node: pgha1
command: start etcd
silent: true
hints: [a nudge]
checks: [{process: {on: [pgha1], name: etcd}, within: 0.01}]
```

## Read the history

```yaml step
id: ID-history
kind: command
node: pgha1
command: show history
checks: [{output: {contains: [timeline]}}, {process: {on: [pgha1], name: sshd}, within: 0.01}]
```

## Close the shop

```yaml step
id: ID-close
kind: lab
node: pgha1
command: stop pgbouncer; start etcd
silent: true
checks:
  - {process: {on: [pgha1], name: pgbouncer, running: false}, within: 0.01}
  - {process: {on: [pgha1], name: etcd}, within: 0.01}
```

## Look back
"""


class Learner(ShellTester):
    """Works in a console of two lessons, and can hold back the commands that pghalab runs."""

    def __init__(self, harness, session):
        super().__init__(harness, session, PublishedEvents(session))
        self.state = session.state
        self.course = session.state.course
        self.node = harness.lab.nodes["pgha1"]
        self.node.processes["etcd"] = "postgres"
        self.node.script = self._run_command
        self.may_run = asyncio.Event()
        self.may_run.set()
        self.terminal = None

    async def _run_command(self, node, command):
        await self.may_run.wait()
        yield Output("stdout", self.apply(command))
        yield CommandResult("exited", 0, 0.1)

    def apply(self, command):
        for verb, name in map(str.split, command.split(";")):
            if verb == "start":
                self.node.processes[name] = "postgres"
            elif verb == "stop":
                self.node.processes.pop(name, None)
        return "timeline 2\n" if command == "show history" else ""

    @property
    def step(self):
        return self.course.step(self.state.shown)

    def show(self, step):
        self.session.progress_actions.open_step(step)

    def go_on(self):
        self.session.setup_steps.go_on(self.step)

    def send(self, command):
        self.terminal.ran(command, self.apply(command))

    async def type_step(self, step):
        self.show(step)
        command = self.step.kind.target.command
        await self.type(self.terminal, command, self.apply(command))

    async def take(self, *steps):
        self.show("one-begin")
        self.go_on()
        await self.session.setup_steps.wait()
        for step in steps:
            await self.type_step(step)

    async def close_shop(self):
        self.show("one-history")
        self.go_on()
        await self.session.setup_steps.wait()

    def list_open(self):
        return [step.id for step in self.course.lessons[0].steps if step.kind.acts and not self.state.is_done(step.id)]


@asynccontextmanager
async def learning(harness):
    lessons = harness.folder.parent / "lessons"
    lessons.mkdir()
    for number, name in enumerate(("one", "two"), 1):
        write_lesson(lessons / f"0{number}-{name}.md", LESSON.replace("ID", name))
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=lessons)
    await session.open()
    try:
        await until(lambda: harness.opened)
        learner = Learner(harness, session)
        _, learner.terminal = await learner.open("pgha1")
        yield learner
    finally:
        await session.close()
