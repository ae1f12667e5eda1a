"""A learner in a terminal, who reads the console's screen and types all commands into its shells."""

from __future__ import annotations

import os
import re
import sys
import time
from functools import partial
from pathlib import Path

from pghalab.course.progress.progress import Progress
from pghalab.course.steps import EVERY_NODE, EstimateStep, QuestionStep, ReadStep, is_page
from pghalab.lab.host.paths import state_dir
from tests.support.course.shipped import shipped_course
from tests.support.terminal.drawn import Drawn
from tests.support.terminal.lesson_screen import (
    is_done_in_shell,
    is_typing,
    read_input,
    read_keys,
    read_last_row,
    read_prompt,
    read_shell,
)

LEAVE = "\x1d"
BESIDE = "Expected and printed"
"""The page with the comparison. It is the first page if the output differs."""
MORE = "space: more"
ANSWERED = re.compile("✓ Right|Your prediction is noted|You estimated this in an earlier lesson")
COMPARED = 60.0
"""Seconds until the output is compared. A step of several lines may be done before its last line has ended."""
TALL = 8
"""Lines of a command that may not fit the shell. readline then draws only its end."""


class Typist(Drawn):
    """The console of a lab in a terminal."""

    def __init__(self, lab, names, columns, rows, env):
        self._lab = lab
        self._names = names
        self._first_steps = {lesson.steps[0].id for lesson in shipped_course().lessons}
        self._shown = None
        self._at = (columns, rows)
        super().__init__([sys.executable, "-m", "pghalab", "--lab", lab], columns, rows, env)
        self.seconds: dict[str, float] = {}
        """Seconds between the end of each command and the report that its step is done."""
        self.differs: dict[str, str] = {}
        """The screens of steps whose output was not compared or differs."""
        self._kept = os.environ.get("PGHALAB_SCREENS")
        """A folder for the screens before and after each step."""

    def open(self):
        """Continue the course."""
        self.until(lambda screen: "Continue" in screen and "looking" not in screen, "the start screen")
        self.press("c")
        self.until(lambda screen: "step " in screen, "a lesson")

    # A step

    def begin(self, step):
        """Wait until the step is on the screen with its state."""
        # The title may have left the screen during an attempt.
        if step is not self._shown:
            title = self._names.adapt_text(step.title)
            self.until(lambda screen: _title(screen, title), f"the step “{title}”")
            self._shown = step

    def do(self, step, who):
        """Do the shown step as `who` (`postgres@pgha1`), and wait until the console reports it as done."""
        if step.kind.is_setup:
            self._watch(step)
            return
        self.begin(step)
        self._keep(step, "begun")
        if isinstance(step.kind, QuestionStep):
            self.press("abcdefg"[step.kind.right])
            # The lesson scrolls to the explanation, and its title may leave the screen.
            self.until(ANSWERED.search, f"the answer to “{step.id}”")
        elif isinstance(step.kind, EstimateStep):
            self.press("30\r")
            self.until(lambda screen: "You said 30" in screen, f"the answer to “{step.id}”")
        elif step.kind.target.node == EVERY_NODE:
            self.press("r")
            self.until(_has_run, f"“{step.id}” done", _patience(step))
        elif step.kind.card is not None and step.kind.card.copyable:
            self._command(step, who)
        elif not isinstance(step.kind, ReadStep):
            self._is_done(step)
        self._keep(step, "done")
        if step.expect and step.id in self.seconds and not step.kind.exercise:
            self._look_beside(step)
        self._go_on()

    def open_shell(self, who):
        """Open the step's shell, and return to the lesson. Until it is drawn, the previous shell's prompt is shown."""
        self.press("s")
        self.until(lambda screen: is_typing(screen) and _is_prompt(screen, who), f"a prompt of {who}")
        self.press(LEAVE)
        self.until(_leads, "the keys of the lesson")

    def attempt(self, command, answers=()):
        """Type a command in the shell of the shown step, answer its questions, and return the shell's text."""
        self.press("s")
        self.until(lambda screen: is_typing(screen) and read_prompt(screen), "a prompt")
        self.press(f"\x1b[200~{command}\x1b[201~")
        self._wait_for_input(command)
        self.press("\r")
        for question, answer in answers:
            self.until(lambda screen, question=question: question in read_last_row(screen), f"“{question}”", 120)
            self.press(f"{answer}\r")
        screen = self.until(read_prompt, "the end of the command", 300)
        self.press(LEAVE)
        self.until(_leads, "the keys of the lesson")
        return read_shell(screen)

    def is_done(self, step):
        """Return whether the console has saved a step as done."""
        return Progress.load(state_dir(self._lab) / "progress.json", read_only=True).record(step.id).done

    def finish(self, step):
        """Wait until the shown step is done, and continue."""
        self.begin(step)
        self.until(
            lambda screen: "Enter: continue" in screen and self.is_done(step), f"“{step.id}” done", _patience(step)
        )
        self._keep(step, "done")
        self._go_on()

    def _go_on(self):
        """Read the page to its end, and continue."""
        # Enter would scroll to rows that were never shown, also before the screen has reported them.
        self.press("G")
        self.until(self._is_at_end, "the end of the page")
        self.press("\r")

    def _is_at_end(self, screen):
        if MORE in screen:
            self.press("G")
        return MORE not in screen

    def _watch(self, step):
        """Run a setup step that is a page or opens a lesson. The others run on the way to the next page."""
        if is_page(step):
            self.begin(step)
            self.press("r")
            self.finish(step)
            return
        if step.id in self._first_steps:
            self.begin(step)
            self._go_on()
        self.until(
            lambda screen: self.is_done(step) and f"◐ {step.title}" not in screen, f"“{step.id}” done", _patience(step)
        )

    def _keep(self, step, when):
        if self._kept:
            Path(self._kept, f"{self._at[0]}-{len(self.seconds):02}-{step.id}-{when}.txt").write_text(self.screen)

    def _look_beside(self, step):
        """Open the full-width output, and check the page with the comparison."""
        # A step may be done before its last line has ended. Until then, output is missing.
        end = time.monotonic() + COMPARED
        while True:
            self.press("w")
            # A half-drawn screen has the page's title, and still the keys of the lesson.
            first = shown = self.until(lambda screen: _page(screen) and not _leads(screen), f"the pages of “{step.id}”")
            number, pages = _page(shown)
            while BESIDE not in shown and number < pages:
                number += 1
                self.press("\t")
                shown = self.until(partial(_is_page, number), f"page {number}")
            self._keep(step, "beside")
            self.press("w")
            self.until(_leads, "the lesson")
            if (BESIDE in shown and first is not shown) or time.monotonic() > end:
                break
        if first is shown or BESIDE not in shown:
            self.differs[step.id] = first

    def _command(self, step, who):
        """Insert the step's command, press Enter, and wait until the step is done."""
        if step.kind.exercise:
            # The last hint reveals the command.
            for number in range(1, len(step.hints) + 1):
                self.press("h")
                self.until(lambda screen, hint=f"Hint {number} of": hint in screen, f"hint {number}")
        self.press("i")
        command = self._names.adapt_text(step.kind.to_shell_command(step.kind.target.command))
        self._wait_for_input(command)
        self.press("\r")
        self.until(
            lambda screen: _is_prompt(screen, who) or self._leaves_pager(screen),
            f"a prompt of {who}",
            max(120, step.kind.timeout),
        )
        began = time.monotonic()
        self.until(is_done_in_shell, f"“{step.id}” done", 180)
        self.seconds[step.id] = time.monotonic() - began
        self.press(LEAVE)
        self.until(_leads, "the keys of the lesson")

    def _wait_for_input(self, command):
        """Wait until a command stands at the prompt."""
        # Placeholders are replaced when the command is inserted.
        end = "".join(command.rpartition("}}")[2].split())[-12:]
        tall = command.count("\n") >= TALL
        # readline draws the lines that do not fit over each other, so only the last one is certain to be whole.
        last_line = "".join(command.strip().rpartition("\n")[2].split())
        visible = end[-len(last_line) :]

        def is_there(screen):
            typed = read_input(screen)
            return is_typing(screen) and (end in typed or (tall and visible in typed))

        self.until(is_there, "the command at a prompt")

    def _leaves_pager(self, screen):
        if read_last_row(screen) in (":", "(END)"):
            self.press("q")
            self.until(lambda screen: read_last_row(screen) not in (":", "(END)"), "the end of the pager")
        return False

    def _is_done(self, step):
        title = self._names.adapt_text(step.title)
        self.until(lambda screen: "✓ done" in _title(screen, title), f"“{step.id}” done", 60)


def _patience(step):
    return step.kind.timeout + step.max_wait() + 30


def _page(screen):
    """Return the number of the full-width page and of all pages; empty on other screens."""
    found = re.match(r".*\S  (\d+) of (\d+)  ", screen.partition("\n")[0])
    return () if found is None else (int(found[1]), int(found[2]))


def _is_page(number, screen):
    return _page(screen)[:1] == (number,)


def _title(screen, title):
    """Return the line with the step's title and state; empty if another step is shown."""
    lines = screen.partition("· step ")[2].splitlines()
    return next((line for line in lines[1:2] if f" {title[:40]}" in line), "")


def _has_run(screen):
    """Return whether the step is done, and its command has ended."""
    return "Enter: continue" in read_keys(screen)


def _leads(screen):
    """Return whether the lesson has the focus."""
    return "?: help" in read_keys(screen)


def _is_prompt(screen, who):
    """Return whether the shell has a prompt of `who`; with a placeholder as its node, any prompt counts."""
    return read_prompt(screen) == who or ("{{" in who and bool(read_prompt(screen)))
