"""Lessons in a real terminal: typed by a learner, shown as a presentation, and controlled by a remote."""

import pytest

from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.steps import EVERY_NODE
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import ROOT, CourseLab
from tests.support.live.talk import BACK, BLACK, ESCAPE, NEXT, Speaker, open_projector
from tests.support.terminal.typist import Typist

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
    # The console runs setup steps, and a command for all nodes.
    not_typed = {step.id for step in steps_of(lessons) if step.kind.is_setup or step.kind.target.node == EVERY_NODE}
    started = [entry for entry in read_journal(settings)[before:] if entry["event"] == "CommandStarted"]
    commands = [entry for entry in started if entry["step"] not in not_typed]
    assert commands and all(entry.get("typed") for entry in commands), "the console ran a command itself"
    # A disruption lasts as long as the failure that it causes.
    disruptions = {step.id for step in steps_of(lessons) if step.disrupts}
    assert max(seconds for step, seconds in typist.seconds.items() if step not in disruptions) < KEEPS_RUNNING
    assert not typist.differs, "\n".join(f"{step}:\n{shown}" for step, shown in typist.differs.items())


def check_presented(projector, settings, lessons):
    """Check that each step was shown, and that its command was typed into a shell."""
    projector.screen.until(lambda screen: "Thank you" in screen, "the end")
    steps = steps_of(lessons)
    shown = list(dict.fromkeys(status.step for status in projector.received))
    assert shown == [step.id for step in steps if step.id in shown]
    # Notes receive only the latest status, so that a step without a command may be missing.
    assert {step.id for step in steps if step.kind.target.command} <= set(shown)
    typed = [one["step"] for one in read_journal(settings) if one["event"] == "CommandStarted" and one.get("typed")]
    commands = [step.id for step in steps if step.kind.card is not None and step.kind.card.copyable]
    assert set(commands) <= set(typed)
    last = [command.step for command in projector.received[-1].commands if command.step in commands]
    assert last and last == commands[-len(last) :]


async def present_lessons(settings, lessons, columns, rows):
    async with open_projector(settings.name, *lessons, "--auto", "--instant", size=(columns, rows)) as projector:
        await projector.until(lambda now: now.phase == "ended", 1140)
        check_presented(projector, settings, lessons)


@pytest.mark.soak
async def test_remote_controls_a_presentation(settings):
    lessons = ETCD[:1]
    async with open_projector(settings.name, *lessons, "--speed", "8") as projector:
        screen = projector.screen
        speaker = Speaker(projector)
        while (status := await speaker.wait_for_page()).phase != "result":
            speaker.click(status)
        screen.press(BLACK)
        screen.until(lambda text: not text.strip(), "a black screen")
        screen.press(NEXT)
        await projector.until(lambda now: not now.switches.black, 10)
        screen.press(BACK)
        await projector.until(lambda now: now.looking, 10)
        screen.press(ESCAPE)
        await projector.until(lambda now: not now.looking, 10)
        await speaker.present()
        check_presented(projector, settings, lessons)
        screen.press(ESCAPE)
        screen.until(lambda _: not screen.is_running, "the end of the program")
