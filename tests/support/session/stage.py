"""A talk on the lab in memory, in virtual time, with its presenter, its audience and a record of what happens."""

import asyncio
import shutil
import tempfile
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from random import Random
from unittest.mock import patch

from pghalab.course.parsing.loader import load_course
from pghalab.lab.types import CommandResult, Output
from pghalab.presenter.audience.feed import ConnectedServer, PageFeed, Votes
from pghalab.presenter.audience.page_state import Ballot
from pghalab.presenter.lab_preparation import SNAPSHOT
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.status import PresentationChanged
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.projector import BashTerminal, FakeProjector
from tests.support.fake_lab.stage_course import LESSONS, TALK
from tests.support.fake_lab.talk import write_lessons
from tests.support.virtual_time import VirtualLoop

KEY_SECONDS = 0.7
"""The time between two keys, which is longer than a double click."""
SCRIPT_SECONDS = 1.0
"""How long a command takes that the console runs, so that keys can arrive meanwhile."""


@cache
def read_stage_course():
    with tempfile.TemporaryDirectory() as folder:
        course = load_course(write_lessons(Path(folder), LESSONS))
    assert not course.problems, course.problems
    return course


class Stage:
    """A typed command runs until `end_commands` is called. Call `close` at the end."""

    def __init__(self, **options):
        """`options` are those of `Presentation`."""
        self.options = options
        self.entered = []
        """The commands that were entered in shells."""
        self.shown = set()
        """Each step and phase that the talk has reached."""
        self.jumps = 0
        """How often the talk has continued from a detour, instead of returning."""
        self.is_broken = False
        """Commands that the console runs have no effect, and fail."""
        self._scripts = []
        self._running = []
        self._viewers = 0
        self._loop = VirtualLoop()
        self._cleanup = ExitStack()
        self._folder = Path(tempfile.mkdtemp())
        self._cleanup.callback(shutil.rmtree, self._folder)
        self._cleanup.callback(self._loop.close)
        self._cleanup.enter_context(patch("pghalab.session.session.load_course", lambda _: read_stage_course()))
        self._cleanup.enter_context(patch("os.fsync"))
        self._harness = SessionHarness(self._folder)
        self._harness.lab.speed.clock = self._loop.time
        self.node = self._harness.lab.nodes["pgha1"]
        self.node.opens = self._open_shell
        self.node.script = self._run_script

    # The lab

    def _open_shell(self, *arguments):
        stage = self

        class Terminal(BashTerminal):
            slow = True

            @staticmethod
            def obeys(line):
                stage.entered.append(line)
                stage._running.append((terminal, line))
                return ""

        terminal = Terminal(*arguments)
        return terminal

    async def _run_script(self, _, command):
        self._scripts.append(command)
        await asyncio.sleep(SCRIPT_SECONDS)
        yield Output("stdout", "" if self.is_broken else self._take_effect(command))
        yield CommandResult("exited", int(self.is_broken), SCRIPT_SECONDS)

    def _take_effect(self, command):
        verb, name = command.split()
        if verb == "start":
            self.node.processes[name] = "postgres"
        elif verb == "stop":
            self.node.processes.pop(name, None)
        return "reported\r\n" if verb == "report" else ""

    @property
    def has_running_command(self):
        return bool(self._running)

    def end_commands(self, *, succeed=True):
        for terminal, command in self._running:
            if succeed:
                terminal.say(self._take_effect(command).encode())
            terminal.finish(0 if succeed else 1)
        self._running.clear()
        self.wait(KEY_SECONDS)

    @property
    def changes(self):
        """Everything that has changed the lab. A snapshot does not."""
        actions = [action for action in self._harness.lab.acted if "snapshot" not in action]
        return [*self.entered, *self._scripts, *actions]

    # The console

    def start(self, step="", done=()):
        """Open the console, and start the talk at a step or where it ended. The steps `done` were rehearsed."""
        self._harness.done = done
        self._loop.run(self._start(step))
        self.wait(KEY_SECONDS)

    async def _start(self, step):
        self.session = Session(SessionState("pgha"), connect=self._harness.connect)
        await self.session.open()
        course = self.session.state.course
        self._feed = PageFeed(self.session)
        self._server = ConnectedServer()
        self._feed._servers[_Connection()] = self._server
        self._ballot = Ballot()
        self._was_detour = False
        self.session.bus.listen(self._on_event)
        self._task = asyncio.ensure_future(self._present(create_playlist(course, TALK), step and course.step(step)))

    def _present(self, playlist, start):
        speed = TypingSpeed(1.0, 0.0)
        projector = FakeProjector(self.session)
        self.talk = Presentation(
            self.session,
            playlist,
            projector,
            typing_speed=speed,
            clock=self._loop.time,
            random=Random(1),
            **self.options,
        )
        return self.talk.run(start or None)

    def _on_event(self, event):
        if isinstance(event, PresentationChanged):
            self.shown.add(self.place)
            self.jumps += self._was_detour and self.place[1] == "preparing"
            self._was_detour = self.is_detour

    def quit(self):
        """Close the console. Commands in its shells still have their effect."""
        self._loop.run(self._quit())
        for _, command in self._running:
            self._take_effect(command)
        self._running.clear()

    async def _quit(self):
        self._task.cancel()
        self.talk.close()
        await self.session.close()
        await asyncio.wait([self._task])

    def close(self):
        with self._cleanup:
            self.quit()

    def wait(self, seconds):
        self._loop.run(asyncio.sleep(seconds))
        if self._task.done():
            self._task.result()

    # The presenter

    def act(self, action, *arguments):
        """Call a method of the presentation, and wait until the next key could be pressed."""

        async def call():
            action(*arguments)

        self._loop.run(call())
        self.wait(KEY_SECONDS)

    def press(self, key):
        self.act(self.talk.press, key)

    def jump(self, lesson):
        self.act(self.talk.jump, lesson)

    def show_step(self):
        self.act(self.talk.show_step)

    def escape(self):
        self.act(lambda: self.talk.show_step() or self.talk.end_detour())

    @property
    def notes(self):
        return self.talk.notes

    @property
    def place(self):
        """The current step's id and phase."""
        return self.talk.position.step.id, self.talk.position.phase

    @property
    def main_place(self):
        """The place to which detours and repeated steps return."""
        return self.talk.position.main.step.id, self.talk.position.main.phase

    @property
    def is_detour(self):
        return self.talk.position.is_detour

    @property
    def lessons(self):
        return tuple(lesson.id for lesson in self.talk.position.playlist.lessons)

    @property
    def is_resumed(self):
        return self.talk.position.is_continued

    @property
    def is_time_stopped(self):
        return self.talk.switches.stop_time

    @property
    def rounds(self):
        """How often a loop has restored the lab."""
        return self._harness.lab.acted.count(f"restore {SNAPSHOT}")

    @property
    def is_at_rest(self):
        """Whether nothing is under way that could change the lab by itself."""
        is_busy = self.session.task_runner.busy or self.talk.player.is_busy or self.talk.confirmations.current
        active = self.talk.position.active
        is_due = active.rerun == "at-once" or (active.is_in_setup_step and active.phase == "result")
        return not (is_busy or is_due or active.phase == "preparing")

    # The audience

    def read_page(self):
        """Return the entries of the audience's web page."""
        self._feed.update()
        entries = list(self._feed._entries.values())
        for entry in entries:
            if entry.question is not None:
                self._ballot.set_question(entry.step, entry.question)
        return entries

    def vote(self, choice):
        """Let one more viewer vote, and return the step whose vote is open; empty if there is none."""
        self.read_page()
        if not self._ballot.step:
            return ""
        self._viewers += 1
        self._ballot.add(str(self._viewers), choice)
        votes = self._ballot.result
        assert isinstance(votes, Votes)
        self.act(self._feed._count_votes, self._server, votes)
        return votes.step


class _Connection:
    def send(self, message):
        pass
