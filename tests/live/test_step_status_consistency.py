"""Everything that shows a step's status agrees at every moment of a lesson."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace

import pytest
from textual.widgets import Static

from pghalab.app import PghalabApp
from pghalab.course.progress.progress import Progress
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import save_settings
from pghalab.presenter.audience.entries import build_entry
from pghalab.presenter.notes import build_notes
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.position import Position
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.slide import Slide
from pghalab.theme import state_symbol
from pghalab.widgets.lesson.checks import ChecksView
from pghalab.widgets.lesson.step_card import StepCard
from pghalab.widgets.outline import Outline
from tests.support.fake_lab.projector import FakeProjector
from tests.support.live.course_lab import CourseLab
from tests.support.live.learner import complete, shows_step
from tests.support.waiting import until

LESSONS = (
    "etcd-start", "patroni-config", "leader", "replicas", "pg-hba", "replication", "switchover", "failover", "faults",
)  # fmt: skip
STATES = {state_symbol(state)[0]: state for state in ("todo", "done")}


class Readers:
    """Everything that shows the status of the open step, read at one moment."""

    def __init__(self, app):
        self.app = app
        self.session = app.session
        self.moments = 0
        course = app.session.state.course
        self.presentation = Presentation(app.session, create_playlist(course, ()), FakeProjector(app.session))

    @property
    def outline(self):
        return {option.id: option.prompt for option in self.app.screen.query_one(Outline).options}

    def text(self, selector):
        found = [one for one in self.app.screen.query(selector).results(Static) if one.display]
        return str(found[0].content) if found else ""

    def compare(self):
        """Fail if two readers contradict each other."""
        screen = self.app.screen
        if not shows_step(screen) or not self.text("#title") or f"step:{screen.step.id}" not in self.outline:
            # A lesson that was just opened is not drawn yet.
            return
        step = screen.step
        state = self.session.state
        run = self.session.task_runner.runs.get(step.id)
        title = self.text("#title")
        shown = STATES[re.findall(rf"  ([{''.join(STATES)}]) ", title)[-1]]
        row = str(self.outline[f"step:{step.id}"])
        card = self.text(f"{StepCard.__name__} .status")
        # The end of a run reaches the screen a moment later.
        running = card.startswith("◐") or (run is not None and (run.active or run.awaits_effect))
        checks = self.text(ChecksView.__name__).split("\n")[0]
        entry = build_entry(state, step, run, self.session.get_command(step), None, hides_failures=False)
        playlist = self.presentation.position.playlist
        position = Position(playlist, playlist.steps.index(step), "result")
        notes = build_notes(Slide(self.session, replace(self.presentation.status, position=position))).checks
        seen = f"{step.id}: {title!r}, outline {row!r}, card {card!r}, {checks!r}, page {entry.checks}, notes {notes}"

        assert STATES[row.split()[1 if "▸" in row else 0]] == shown, seen
        if card and not running:
            sign = card[0]
            assert (sign in "✗■" and shown == "todo") or STATES.get(sign) == shown, seen
        if (passed := re.search(r"(\d+) of (\d+) pass", checks)) and not running:
            assert (passed[1] == passed[2]) == (shown == "done"), seen
        if "not run yet" in checks or (checks.startswith("○") and not running):
            assert shown == "todo", seen
        results = {check.result for check in entry.checks}
        if shown == "done" and entry.checks:
            assert results == {"holds"} and all(check.ok for check in notes), seen
        self.moments += 1

    async def follow(self):
        """Compare at every moment until cancelled."""
        while True:
            self.compare()
            await asyncio.sleep(0.02)


def compare_with_file(state):
    """Fail if a command such as `pghalab status` would read another progress than the console shows."""
    saved = Progress.load(state_dir(state.lab_name) / "progress.json", read_only=True).done()
    assert set(saved) == {step for step, shown in state.statuses.states.items() if shown == "done"}


@pytest.mark.soak
async def test_all_readers_agree(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    lab = CourseLab(settings, engine)
    await asyncio.to_thread(lab.pghalab, "goto", LESSONS[0])
    app = PghalabApp(settings.name)
    async with app.run_test(size=(200, 50)):
        state = app.session.state
        await until(lambda: state.backend is not None, 60)
        readers = Readers(app)
        following = asyncio.create_task(readers.follow())
        for name in LESSONS:
            lesson = next(one for one in state.course.lessons if one.id == name)
            for step in lesson.steps:
                await complete(app, step)
                if following.done():
                    following.result()
            compare_with_file(state)
        following.cancel()
        with pytest.raises(asyncio.CancelledError):
            await following
        print(f"compared {readers.moments} times")
