"""Lessons in a real terminal: typed by a learner, shown as a presentation, and controlled by a remote."""

import asyncio
import contextlib
import sys
import time

import pytest

from pghalab.course.journal import Journal
from pghalab.course.reading.loader import load_course
from pghalab.course.steps import EVERY_NODE
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.settings import save_settings
from pghalab.presenter.notes_server import NotesClient
from tests.drawn import Drawn
from tests.live.course_lab import ROOT, CourseLab
from tests.typist import Typist

# The keys of a presentation remote.
NEXT = "\x1b[6~"
BACK = "\x1b[5~"
BLACK = "b"
ESCAPE = "\x1b"

ETCD = ("etcd-config", "etcd-start")
CLUSTER = ("patroni-config", "leader", "replicas")
KEEPS_RUNNING = 15.0
"""Seconds after which each step is done: a service has to keep running for some time."""


@pytest.fixture
async def settings(make_settings):
    made = await make_settings(5)
    save_settings(made)
    return made


async def test_lessons_are_typed_and_presented(settings, engine):
    CourseLab(settings, engine).pghalab("goto", ETCD[0])
    type_lessons(settings, ETCD[:1], 120, 40)
    await present_lessons(settings, ETCD[1:], 120, 40)


@pytest.mark.soak
async def test_small_terminal_presents_cluster_from_nothing(settings):
    await present_lessons(settings, (*ETCD, *CLUSTER), 80, 24)


def read_journal(settings):
    return list(Journal(state_dir(settings.name) / "journal").entries())


def steps_of(lessons):
    return [step for lesson in load_course().lessons if lesson.id in lessons for step in lesson.steps]


def type_lessons(settings, lessons, columns, rows):
    """Type each command into the console's shells; each step has to be noticed and its output to be as expected."""
    before = len(read_journal(settings))
    names = LabNames(settings.prefix, settings.subnet, "scram-sha-256", settings.network)
    typist = Typist(settings.name, names, columns, rows, {"PYTHONPATH": str(ROOT)})
    try:
        typist.open()
        for step in steps_of(lessons):
            where = step.kind.target
            typist.do(step, f"{where.user}@{names.adapt_text(where.node)}")
    finally:
        typist.close()
    # The console runs stage work, and a command for all nodes.
    not_typed = {step.id for step in steps_of(lessons) if step.kind.stage_work or step.kind.target.node == EVERY_NODE}
    started = [entry for entry in read_journal(settings)[before:] if entry["event"] == "CommandStarted"]
    commands = [entry for entry in started if entry["step"] not in not_typed]
    assert commands and all(entry.get("typed") for entry in commands), "the console ran a command itself"
    # A disruption lasts as long as the failure that it causes.
    disruptions = {step.id for step in steps_of(lessons) if step.disrupts}
    assert max(seconds for step, seconds in typist.seconds.items() if step not in disruptions) < KEEPS_RUNNING
    assert not typist.differs, "\n".join(f"{step}:\n{shown}" for step, shown in typist.differs.items())


class Presentation:
    """A presentation in a terminal, and its status as the presenter's notes receive it."""

    def __init__(self, settings, lessons, *options, size):
        self._settings = settings
        self._lessons = lessons
        argv = [sys.executable, "-m", "pghalab", "--lab", settings.name, "demo", *lessons, *options]
        self.screen = Drawn(argv, *size, {"PYTHONPATH": str(ROOT)})
        self.received = []
        self._client = NotesClient(lab_folder(settings.name), self._receive)
        self._task = asyncio.ensure_future(self._client.follow())

    def _receive(self, update):
        if update.status is not None:
            self.received.append(update.status)

    async def close(self):
        self._task.cancel()
        await asyncio.wait([self._task])
        self.screen.close()

    async def until(self, condition, limit):
        """Wait for a status; meanwhile read the terminal, which would block otherwise."""
        end = time.monotonic() + limit
        while not self.received or not condition(self.received[-1]):
            shown = self.screen.screen
            now = self.received[-1] if self.received else None
            assert now is None or now.phase != "stopped", f"{now.warnings}\n{shown}"
            assert time.monotonic() < end, f"{now}\n{shown}"
            await asyncio.sleep(0.05)
        return self.received[-1]

    def check(self):
        """Check that each step was shown, and that its command was typed into a shell."""
        self.screen.until(lambda screen: "Thank you" in screen, "the end")
        steps = steps_of(self._lessons)
        shown = list(dict.fromkeys(status.step for status in self.received))
        assert shown == [step.id for step in steps if step.id in shown]
        # Notes receive only the latest status, so that a step without a command may be missing.
        assert {step.id for step in steps if step.kind.target.command} <= set(shown)
        typed = [
            one["step"] for one in read_journal(self._settings) if one["event"] == "CommandStarted" and one.get("typed")
        ]
        commands = [step.id for step in steps if step.kind.card is not None and step.kind.card.copyable]
        assert set(commands) <= set(typed)
        last = [command.step for command in self.received[-1].commands if command.step in commands]
        assert last and last == commands[-len(last) :]


@contextlib.asynccontextmanager
async def presentation_of(settings, lessons, *options, size=(120, 40)):
    """A presentation that has begun."""
    presentation = Presentation(settings, lessons, *options, size=size)
    try:
        await presentation.until(lambda now: now.phase == "say", 240)
        yield presentation
    finally:
        await presentation.close()


async def present_lessons(settings, lessons, columns, rows):
    async with presentation_of(settings, lessons, "--auto", "--instant", size=(columns, rows)) as presentation:
        await presentation.until(lambda now: now.phase == "over", 900)
        presentation.check()


@pytest.mark.soak
@pytest.mark.parametrize("lessons", [ETCD[:1], ETCD[1:], CLUSTER], ids=str)
async def test_remote_controls_a_presentation(settings, lessons):
    async with presentation_of(settings, lessons, "--speed", "8") as presentation:
        screen = presentation.screen
        until = presentation.until
        screen.press(BLACK)
        await until(lambda now: now.black, 10)
        screen.until(lambda text: not text.strip(), "a black screen")
        screen.press(NEXT)
        await until(lambda now: not now.black, 10)
        looked_back = False
        while (now := await until(lambda now: now.phase in ("say", "ready", "seen", "over"), 180)).phase != "over":
            if now.phase == "seen" and now.commands and not looked_back:
                looked_back = True
                screen.press(BACK)
                await until(lambda now: now.looking, 10)
                screen.press(ESCAPE)
                await until(lambda now: not now.looking, 10)
            shown = screen.screen
            screen.press(NEXT)
            # The status stays the same if the page has another screenful.
            await until(
                lambda later, now=now, shown=shown: (
                    (later.step, later.phase) != (now.step, now.phase) or screen.screen != shown
                ),
                60,
            )
        presentation.check()
        assert looked_back
        screen.press(ESCAPE)
        screen.until(lambda _: not screen.is_running, "the end of the program")
