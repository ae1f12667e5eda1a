"""A course for talks on a lab in memory: a lesson to read, one that builds, and two that put everything back."""

from contextlib import asynccontextmanager

from pghalab.lab.types import CommandResult
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.projector import BashTerminal
from tests.support.session.lifecycle import PublishedEvents
from tests.support.session.presentation import PresentationTester

_HEAD = "---\nid: {id}\ntitle: {title}\nminutes: 2\ncredit: Test of pghalab\n{more}---\n"


def format_text(step):
    return f'\n## Read {step}\n\nText.\n\n```yaml step\nid: {step}\nkind: read\nnotes: "Say: {step}."\n```\n'


def format_command(step, verb, program, more=""):
    running = "true" if verb == "start" else "false"
    return f"""
## Do {step}

Text.

```yaml step
id: {step}
kind: command
node: pgha1
command: {verb} {program}
silent: true
{more}checks:
  - process: {{on: [pgha1], name: {program}, running: {running}}}
    within: 0.2
    goal: {step} is done
```
"""


def format_lesson(name, more, *steps):
    return _HEAD.format(id=name, title=name.capitalize(), more=more) + "".join(steps)


LESSONS = (
    format_lesson("intro", "", format_text("hello")),
    format_lesson("build", "begins_with: nodes\n", format_text("plan"), format_command("install", "start", "haproxy")),
    format_lesson(
        "switch",
        "needs: [build]\nend: unswitch\n",
        format_text("why"),
        format_command("move", "start", "cron"),
        format_command("unswitch", "stop", "cron"),
    ),
    format_lesson(
        "crash",
        "needs: [build]\nend: clean\n",
        format_text("predict"),
        format_command("kill", "start", "pgbouncer", "drill: true\nneeded_until: clean\n"),
        format_text("explain"),
        format_command("recover", "start", "rsync"),
        format_command("clean", "stop", "pgbouncer"),
    ),
)


def obey_commands(lab, monkeypatch):
    """Let pgha1 start and stop the programs of the course, in its shells and for the console."""
    node = lab.nodes["pgha1"]

    def obeys(line):
        verb, _, program = line.strip().partition(" ")
        if verb == "start":
            node.processes[program] = "postgres"
        elif verb == "stop":
            node.processes.pop(program, None)
        return ""

    def script(_, command):
        obeys(command)
        return [CommandResult("exited", 0, 0.1)]

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    node.opens = BashTerminal
    node.script = script


def write_lessons(folder, lessons=LESSONS):
    """Write the course, and return its folder."""
    folder.mkdir(exist_ok=True)
    for number, text in enumerate(lessons, 1):
        write_lesson(folder / f"{number:02}-{text.split()[2]}.md", text)
    return folder


@asynccontextmanager
async def talk(harness, *lessons, **options):
    """Present some lessons of the course."""
    session = Session(
        SessionState("pgha"), connect=harness.connect, lessons=write_lessons(harness.folder.parent / "talk")
    )
    published = PublishedEvents(session)
    await session.open()
    try:
        await published.until(lambda: harness.opened)
        assert not session.state.course.problems
        tester = PresentationTester(harness, session, published, lessons=lessons, **options)
        tester.presentation.open()
        try:
            yield tester
        finally:
            tester.presentation.close()
    finally:
        await session.close()
