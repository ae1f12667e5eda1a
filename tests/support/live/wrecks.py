"""Wreck a lab in the middle of a lesson, and get out with only the keys that the console offers."""

import re
import time
from collections import Counter
from dataclasses import dataclass

from pghalab.app import PghalabApp
from pghalab.course.steps import is_page
from pghalab.screens.dialogs import Choose, Confirm
from pghalab.session.repair import find_dead_end
from tests.support.live.learner import complete, open_step, say
from tests.support.ui import screen_text
from tests.support.waiting import until

MAX_SECONDS = 900
_OFFERS_REPAIR = re.compile(r"[Pp]ress B\b|or B to")
_PROGRESS = re.compile(r"^[◐○✓].*$", re.MULTILINE)


@dataclass(frozen=True)
class Wreck:
    """A command that a learner types by mistake, just before a step."""

    step: str
    node: str
    command: str
    user: str = "postgres"


class ScreenFollower:
    """A learner who tries each step twice, presses `B` when the screen offers it, and agrees to its questions."""

    def __init__(self, app, pilot):
        self._app = app
        self._pilot = pilot
        self._session = app.session
        self._began = time.monotonic()
        self._tries = Counter()
        self.seen = []
        """The alerts, diagnoses and questions that the screen has shown."""
        self.repaired_after = None
        """The seconds from the wreck to the end of the last repair."""

    async def finish(self, steps):
        """Follow the screen until the steps are done, and no repair is offered."""
        state = self._session.state
        while time.monotonic() - self._began < MAX_SECONDS:
            await self._pilot.pause(0.5)
            if self._is_asking():
                self._note("\n".join(str(part.content) for part in self._app.screen.query("Static").exclude("Button")))
                # Of several choices, the first one is the least harmful.
                await self._repair("y" if isinstance(self._app.screen, Confirm) else "enter")
                continue
            offer = self._read_screen()
            due = next((step for step in steps if state.is_due(step.id)), None)
            is_busy = self._session.task_runner.busy
            if _OFFERS_REPAIR.search(offer) and (not is_busy or find_dead_end(state)):
                await self._repair("B")
            elif due is None and not is_busy:
                return
            elif due is not None and not is_busy and self._tries[due.id] < 2:
                self._tries[due.id] += 1
                if is_page(due):
                    await open_step(self._app, due)
                else:
                    self._app.open_step(due.id)
                self._session.task_runner.run_step(due.id)
            elif self._session.task_runner.active is not None:
                self._session.task_runner.confirm(yes=True)
        raise AssertionError(f"no way out:\n{screen_text.text(self._app)}")

    def _is_asking(self):
        return isinstance(self._app.screen, (Confirm, Choose))

    def _read_screen(self):
        screen = self._app.screen
        alerts = _PROGRESS.sub("", str(screen.query_one("#alerts").content)).strip()
        diagnoses = [diagnosis.to_text().replace("`", "") for diagnosis in screen.step_view.diagnoses]
        for text in (alerts, *diagnoses):
            self._note(text)
        return "\n".join([alerts, *diagnoses])

    def _note(self, text):
        if text and text not in self.seen:
            self.seen.append(text)
            say(f"{time.monotonic() - self._began:5.0f} s  {text}")

    async def _repair(self, key):
        task_runner = self._session.task_runner
        before = task_runner.lab_wait
        asked = task_runner.question
        say(f"{time.monotonic() - self._began:5.0f} s  [{key}]")
        await self._pilot.press(key)
        is_asking = self._is_asking
        await until(lambda: asked or is_asking() or task_runner.lab_wait is not before)
        await until(lambda: is_asking() or not task_runner.busy, MAX_SECONDS)
        if not is_asking():
            outcome, has_failed = task_runner.lab_outcome()
            say(f"{time.monotonic() - self._began:5.0f} s  {outcome}")
            if not has_failed:
                self.repaired_after = time.monotonic() - self._began
                self._tries.clear()
                # The banner is that of the cluster's last poll.
                cluster = self._session.state.cluster
                await until(lambda: self._session.state.cluster is not cluster)


async def wreck_and_follow(lab, wreck, further_steps=2):
    """Do a lesson up to a step, wreck the lab, and follow the screen until that step and some later ones are done."""
    app = PghalabApp(lab.name)
    async with app.run_test(size=(120, 40)) as pilot:
        session = app.session
        await until(lambda: session.state.backend is not None and session.state.cluster.nodes.value)
        course = session.state.course
        lesson = course.lesson_of(wreck.step)
        steps = [step for step in lesson.steps if step.kind.acts and not step.optional]
        index = steps.index(course.step(wreck.step))
        await open_step(app, lesson.steps[0])
        session.auto_snapshots.save_in_background(lesson.steps[0].id)
        await session.auto_snapshots.wait()
        for step in steps[:index]:
            await complete(app, step)
        node = session.state.backend.lab.nodes[session.state.text(wreck.node)]
        say(f"\n{wreck.step}, {wreck.user}@{wreck.node}: {wreck.command}")
        result = await node.run(session.state.backend.runner.names.adapt_command(wreck.command), user=wreck.user)
        assert result.exit_status == 0, result.stderr
        follower = ScreenFollower(app, pilot)
        await follower.finish(steps[: index + 1 + further_steps])
        say(f"repaired after {follower.repaired_after} s")
        await session.close()
    return follower
