"""How long each phase of a step lasts if the presentation continues without a key.

Content that does not fit on the screen has several pages, which share the time of its phase equally.
"""

from __future__ import annotations

from collections.abc import Callable

from pghalab.course.models import Step
from pghalab.course.parsing.step_durations import MIN_PAUSE_SECONDS, pause_time, reading_time, talk_time
from pghalab.course.predictions import list_tested_questions
from pghalab.course.steps import QuestionStep, ReadStep
from pghalab.presenter.pages import get_caption
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.position import STOPS, Phase
from pghalab.presenter.slide import Slide

READY_SECONDS = 1.0
"""Seconds for which a complete command is shown before it is entered."""
RESTART_SECONDS = 30.0
"""Seconds after which a looping presentation restarts after a problem."""
LAYOUT_SECONDS = 0.1
"""Seconds until new content is laid out, so that its pages can be counted."""


class Countdown:
    """A countdown that the caller advances; it stops while the presentation is paused."""

    def __init__(self) -> None:
        self._total: float | None = None
        self._per_page: float | None = None
        self._elapsed = 0.0
        self._running = False

    def start(self, seconds: float | None) -> None:
        """Start a countdown for all pages together, or for None stop it."""
        self._total = seconds
        self._per_page = None
        self.start_page()

    def start_page(self) -> None:
        """Restart the countdown for the next page, with that page's share of the total time."""
        self._elapsed = 0.0
        self._running = self._total is not None

    def advance(self, seconds: float, pages: Callable[[], int]) -> bool:
        """Advance the time; return True once when the current page's time is up.

        `pages` returns the number of pages that share the total time.
        """
        if not self._running or self._total is None:
            return False
        self._elapsed += seconds
        if self._per_page is None and self._elapsed >= min(LAYOUT_SECONDS, self._total):
            self._per_page = self._total / max(1, pages())
        self._running = self._per_page is None or self._elapsed < self._per_page
        return not self._running

    @property
    def seconds_left(self) -> float | None:
        """Seconds until `advance` should be called again; None if it is stopped."""
        if not self._running or self._total is None:
            return None
        return max(
            0.0, (min(LAYOUT_SECONDS, self._total) if self._per_page is None else self._per_page) - self._elapsed
        )


def plan_phase(slide: Slide) -> float | None:
    """Return the seconds after which the current phase ends by itself; None if it waits for a key or an event."""
    position = slide.position
    switches = slide.status.switches
    if position.phase in STOPS:
        return RESTART_SECONDS if switches.loop else None
    if position.is_in_setup_step and position.phase == "result":
        return 0.0
    seconds: float | None = None
    if position.phase == "ready" and position.rerun == "at-once":
        # The audience has read the text before the repair.
        seconds = READY_SECONDS
    elif switches.auto and position.phase == "recap":
        seconds = max(MIN_PAUSE_SECONDS, reading_time(*(f"{rule.lesson} {rule.text}" for rule in slide.rules)))
    elif switches.auto:
        seconds = phase_seconds(position.phase, position.step, position.playlist)
    is_instant = switches.typing_speed.instant or position.is_in_setup_step
    return 0.0 if is_instant and seconds is not None else seconds


def phase_seconds(phase: Phase, step: Step, playlist: Playlist) -> float | None:
    """Return how many seconds a step stays in a phase; None if the phase ends by an event."""
    match phase:
        case "text" if get_caption(step):
            return reading_time(*playlist.list_texts(step))
        case "text" if isinstance(step.kind, ReadStep):
            # A step that is only read has no page with a result.
            return pause_time(step) + _extra_reading_seconds(step, playlist)
        case "text":
            return float(talk_time(step))
        case "ready":
            return READY_SECONDS + reading_time(get_caption(step))
        case "result":
            return pause_time(step) + _extra_reading_seconds(step, playlist)
        case _:
            return None


def _extra_reading_seconds(step: Step, playlist: Playlist) -> float:
    """Return the time to read the extra texts that are shown with a step's result.

    These are the earlier questions that the step answers, each with its right choice and explanation. After a lesson's
    last step, they include its rule to remember.
    """
    texts = []
    for asked in list_tested_questions(playlist.course, step):
        if isinstance(question := asked.kind, QuestionStep):
            texts += [question.text, question.choices[question.right], question.explain[question.right]]
    if playlist.ends_lesson(step):
        texts.append(playlist.course.lesson_of(step.id).remember)
    return reading_time(*texts)
