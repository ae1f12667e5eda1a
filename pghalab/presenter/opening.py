"""The title page of a talk, and the preparation of the lab that runs in the background while it is shown."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from pghalab.course.models import Step
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.position import Position
from pghalab.session.session import Session

MAX_LISTED_LESSONS = 12
"""The lessons that fit on a screen of 80x24, with the course's credits and the URL for the audience."""


@dataclass(frozen=True, slots=True)
class TitlePage:
    """The texts of a title page, with this lab's node names filled in."""

    title: str
    lessons: tuple[str, ...]
    credits: tuple[str, ...]


def build_title_page(playlist: Playlist, text: Callable[[str], str]) -> TitlePage:
    """Return the title page of a talk; `text` fills in this lab's node names."""
    definition = playlist.course.definition
    titles = [text(lesson.title) for lesson in playlist.lessons]
    if len(titles) > MAX_LISTED_LESSONS:
        shown = MAX_LISTED_LESSONS - 1
        titles = [*titles[:shown], f"and {len(titles) - shown} more lessons"]
    return TitlePage(definition.title or titles[0], tuple(titles), playlist.credits)


def describe_readiness(session: Session, position: Position) -> str:
    """Return the progress or the result of the preparation in the background, for the presenter's notes."""
    opening = position.opening
    if opening is None:
        return "✓ These lessons need no lab." if position.phase == "title" else ""
    number = session.state.course.lesson_of(opening.step.id).number
    if opening.state == "preparing":
        return session.task_runner.activity() or session.task_runner.lab_wait.describe()
    if opening.state == "failed":
        return f"✗ The lab is not ready for lesson {number}. Press `m` to try again."
    saving = session.auto_snapshots.saving
    return f"✓ The lab is ready for lesson {number}." if saving is None else saving.describe()


def find_opening_step(playlist: Playlist) -> Step | None:
    """Return the step for which the lab is prepared during the title page; None if no lesson has a command."""
    steps_by_lesson = map(playlist.list_steps, playlist.lessons)
    return next((steps[0] for steps in steps_by_lesson if any(step.kind.acts for step in steps)), None)
