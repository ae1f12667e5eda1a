"""The position of a presentation: one immutable value. `transitions.py` has the functions that change it.

| Phase      | The audience sees             | Continue leads to             | Without a key, it becomes       |
|------------|-------------------------------|-------------------------------|---------------------------------|
| title      | the title page                | the first step                |                                 |
| preparing  | the progress of the lab       |                               | text, result or unprepared      |
| text       | the text, or an open vote     | typing, result, the next step |                                 |
| typing     | the command being typed       | ready                         | ready or refused                |
| ready      | the whole command             | running or refused            |                                 |
| running    | the output so far             |                               | result or failed                |
| result     | the result, or a closed vote  | the next step                 |                                 |
| unprepared | that the cluster is not ready | text                          |                                 |
| refused    | the step, without its command | the next step                 |                                 |
| failed     | the command and its output    | the next step                 |                                 |
| recap      | the rules to remember         | ended                         |                                 |
| ended      | the last page                 |                               |                                 |

The next step begins with `text`, or with `preparing` if lessons before it were left out. A step that is not typed has
no `typing`, and one that is already done goes from `text` to `result`. After the last step comes `recap`.

Going back shows an earlier page, and changes no phase. A detour, or running an earlier step again, suspends the whole
position and later resumes it. A command that runs during a detour belongs to the suspended position.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from pghalab.course.models import Lesson, Step
from pghalab.course.steps import QuestionStep
from pghalab.presenter.playlist import Playlist

Phase = Literal[
    "title", "preparing", "text", "typing", "ready", "running", "result", "unprepared", "refused", "failed", "recap",
    "ended",
]  # fmt: skip
STOPS: tuple[Phase, ...] = ("unprepared", "refused", "failed")
"""The phases in which a problem has stopped the presentation, and the presenter decides how to continue."""


@dataclass(frozen=True, slots=True)
class Page:
    """A page to which the presenter can go back: a step in the phase `text`, `ready` or `result`."""

    number: int
    step: Step = field(hash=False)
    phase: Phase


@dataclass(frozen=True, slots=True)
class Opening:
    """The preparation of the lab that runs in the background, from the title page until its step is reached."""

    step: Step
    """The first step of the first lesson with a command."""
    state: Literal["preparing", "ready", "failed"] = "preparing"
    problem: str = ""


@dataclass(frozen=True, slots=True)
class Suspension:
    """A position that the presenter has left, and will return to."""

    position: Position
    reason: Literal["detour", "repeat"]


@dataclass(frozen=True, slots=True)
class Position:
    """The current step with its phase, and the pages that led there."""

    playlist: Playlist
    index: int = 0
    """The index of the current step in the playlist."""
    phase: Phase = "preparing"
    problem: str = ""
    """The reason for a phase in `STOPS`."""
    rerun: Literal["no", "on-key", "at-once"] = "no"
    """Whether the step runs although it is done, and whether its command then waits for a key."""
    is_continued: bool = False
    """The last presentation of these lessons ended at this step."""
    recap_page: int = 0
    pages: tuple[Page, ...] = ()
    """The pages shown so far, oldest first."""
    earlier: Page | None = None
    """The page to which the presenter has gone back; None while the current step is shown."""
    moved_backward: bool = False
    """The presenter reached the earlier page by going back, not forward."""
    opening: Opening | None = None
    suspension: Suspension | None = None

    @property
    def step(self) -> Step:
        """The current step."""
        return self.playlist.steps[self.index]

    @property
    def lesson(self) -> Lesson:
        """The lesson of the current step."""
        return self.playlist.course.lesson_of(self.step.id)

    @property
    def is_detour(self) -> bool:
        """Whether the presenter only shows this step. The lab is not prepared for it."""
        return self.suspension is not None and self.suspension.reason == "detour"

    @property
    def active(self) -> Position:
        """The position whose command is typed and run: this one, or the one that its detour has suspended."""
        return self.suspension.position if self.suspension is not None and self.is_detour else self

    @property
    def main(self) -> Position:
        """The position to which all suspensions return."""
        return self if self.suspension is None else self.suspension.position.main

    @property
    def has_ended(self) -> bool:
        """Whether the last step is over."""
        return self.phase in ("recap", "ended")

    @property
    def has_run(self) -> bool:
        """Whether the command of the current step was entered."""
        return self.phase in ("running", "result", "failed") or self.has_ended

    @property
    def is_step_open(self) -> bool:
        """Whether the audience has reached the current step."""
        return self.phase not in ("title", "preparing", "unprepared")

    @property
    def is_in_setup_step(self) -> bool:
        """Whether the current step is shown only as a line of progress on the following page."""
        return not self.has_ended and self.phase != "title" and not self.playlist.is_page(self.step)

    @property
    def page_step(self) -> Step | None:
        """The step whose page is due: the current one or, during setup steps, the page that follows them.

        None if the presentation ends after the setup steps, or has to prepare the lab for another lesson first.
        """
        step = self.playlist.find_page(self.index)
        if step is None:
            return None
        between = range(self.index + 1, self.playlist.steps.index(step) + 1)
        return step if all(map(self.playlist.is_consecutive, between)) else None

    @property
    def current_page(self) -> Page | None:
        """The last of `pages`, if it shows the current step in its current phase."""
        phase = "ready" if self.phase == "typing" else self.phase
        if self.pages and self.pages[-1].step is self.step and self.pages[-1].phase == phase:
            return self.pages[-1]
        return None

    @property
    def shown_lessons(self) -> list[Lesson]:
        """The lessons of which at least one page was shown."""
        shown = {page.step.id for page in self.pages}
        return [lesson for lesson in self.playlist.lessons if any(step.id in shown for step in lesson.steps)]

    @property
    def has_recap(self) -> bool:
        """Whether a shown lesson has a rule to remember."""
        return any(lesson.remember for lesson in self.shown_lessons)

    @property
    def first_unseen_index(self) -> int:
        """The index of the current step, or of the next one once this step is over."""
        return self.index + 1 if self.phase == "result" or self.has_ended else self.index

    def is_at(self, other: Position) -> bool:
        """Return whether another position is in the same phase of the same step."""
        is_same_page = self.phase != "recap" or self.recap_page == other.recap_page
        return (
            self.step is other.step and self.phase == other.phase and self.is_detour == other.is_detour and is_same_page
        )

    def has_shown(self, step: Step, phase: Phase, *, since: Step | None = None) -> bool:
        """Return whether a step was shown in this phase; with `since`, after that step's text was shown last."""
        for page in reversed(self.pages):
            if page.step is step and page.phase == phase:
                return True
            if page.step is since and page.phase == "text":
                break
        return False

    def has_finished(self, lesson: Lesson, *, since: Step | None = None) -> bool:
        """Return whether the page with a lesson's conclusion was shown; `since` is as in `has_shown`."""
        last = self.playlist.list_pages(lesson)[-1]
        return self.has_shown(last, "result" if has_result_page(last) else "text", since=since)


def has_result_page(step: Step) -> bool:
    """Return whether a step reaches the phase `result`."""
    return step.kind.acts or isinstance(step.kind, QuestionStep)
