"""A learner who types every command key by key, and goes from page to page without leaving the shell."""

import os
import re
import sys
import time
from pathlib import Path

from pghalab.course.progress.progress import Progress
from pghalab.lab.host.paths import state_dir
from tests.support.paths import ROOT
from tests.support.terminal.drawn import Drawn
from tests.support.terminal.lesson_screen import read_input, read_prompt, squeeze

GO_ON = "\x0f"
LEAVE = "\x1d"
ENTER = "\r"
ALARM = re.compile(r"^ *[✗!] .*Press (Ctrl-\], then )?B", re.MULTILINE)
PRESS_AGAIN_AFTER_SECONDS = 1.5
"""A learner presses the key again if the screen has not changed."""


class ShellLearner(Drawn):
    """The console of a lab in a terminal. It fails as soon as the console raises an alarm."""

    def __init__(self, lab, size):
        self._lab = lab
        self._size = size
        self._screens = os.environ.get("PGHALAB_SCREENS")
        """A folder for the screens that the learner has read."""
        self._read = 0
        self._start()

    def _start(self):
        super().__init__([sys.executable, "-m", "pghalab", "--lab", self._lab], *self._size, {"PYTHONPATH": str(ROOT)})

    def until(self, condition, what, limit=60.0):
        def is_met(screen):
            assert not ALARM.search(screen), screen
            return condition(screen)

        return super().until(is_met, what, limit)

    def read(self, name):
        """Save the screen, if screens are wanted."""
        if self._screens:
            self._read += 1
            Path(self._screens, f"{self._read:03}-{name}.txt").write_text(self.screen)

    def choose_route(self, title):
        """Choose a route on the first screen."""
        self.until(lambda screen: title in screen and _selected(screen), "the routes")
        while f"▸ {title}" not in self.screen:
            before = _selected(self.screen)
            self.press("j")
            self.until(lambda screen, before=before: _selected(screen) not in ("", before), "the next line")
        self.press(ENTER)

    def restart(self):
        """Close the console, open it again, and continue."""
        self.close()
        self._start()
        self.until(lambda screen: "▸ Continue" in screen and "5 of 5 nodes up" in screen, "the home screen")
        self.press(ENTER)
        self.until(lambda screen: "· step " in screen, "the lesson")

    @property
    def _progress(self):
        return Progress.load(state_dir(self._lab) / "progress.json", read_only=True)

    def is_done(self, step):
        return self._progress.record(step.id).done

    def wait_until_done(self, step):
        self.until(lambda _: self.is_done(step), f"“{step.id}” done", step.kind.timeout + step.max_wait() + 60)

    def is_at(self, step):
        """Return whether a step is the one on the screen."""
        return self._progress.last == step.id

    def go_on_to(self, step):
        """Press the key that goes on, until the page of a step is open."""
        end = time.monotonic() + 60
        while not self.is_at(step):
            assert time.monotonic() < end, f"“{step.id}” did not open:\n{self.screen}"
            self.read(f"before-{step.id}")
            self._press_go_on(lambda: self.is_at(step))

    def _press_go_on(self, is_there):
        self.press(GO_ON)
        again = time.monotonic() + PRESS_AGAIN_AFTER_SECONDS
        self.until(lambda _: is_there() or time.monotonic() > again, "the effect of the key")

    def wait_for_prompt(self, who=""):
        """Wait for an empty prompt, of `who` if that is given, and return its user and node."""
        screen = self.until(
            lambda screen: read_prompt(screen) and who in ("", read_prompt(screen)), f"a prompt {who}", 180
        )
        return read_prompt(screen)

    def type_line(self, line):
        """Type a line at a prompt, and press Enter when it has arrived."""
        self.press(line)
        self.until(lambda screen: squeeze(line) in read_input(screen), f"“{line}” at the prompt")
        self.press(ENTER)

    def find_text(self, text):
        """Wait until the screen shows a text, without any key."""
        self.until(lambda screen: squeeze(text) in squeeze(screen), f"“{text}”", 120)


def _selected(screen):
    """Return the title of the selected line, without the preview beside it."""
    match = re.search(r"▸ (\S+(?: \S+)*)", screen)
    return match[1] if match else ""
