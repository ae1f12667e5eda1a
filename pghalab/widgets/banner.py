"""The banners of a screen: the lab's most severe problem, key hints, and the notice that a recording is playing.

In this module, a `node` parameter is a Textual DOM node, through which the user's key bindings are found.
"""

from __future__ import annotations

from collections.abc import Callable

from textual.content import Content
from textual.dom import DOMNode

from pghalab.course.events import cut_expectation
from pghalab.session.repair import Repair, find_early_build, find_repair
from pghalab.session.state import SessionState
from pghalab.text import start_sentence
from pghalab.theme import ACCENT, BAD, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.text import plain

MAX_QUOTES = 2
"""The most log lines in a banner. The question before a restart has all of them."""


def describe_problem(node: DOMNode, state: SessionState, *, offers_recording: bool = False) -> Content:
    """Return the banner for the lab's most severe problem, with the key that repairs it.

    The banner is empty if there is no problem, or if finding it is the user's exercise. It is also empty if the lesson
    has caused the problem on purpose: that needs no repair, and a banner would move the cluster map while the user
    watches it.
    """
    if (repair := find_repair(state)) is None or repair.by == "lesson":
        return Content("")
    if state.without_engine and repair.by == "prepare":
        hint = "Press {app.repair} for its recording." if offers_recording else "Press {app.doctor} for details."
        return link_keys(node, f"! This lesson needs a container engine. {hint}", f"bold {WARN}")
    if repair.by in ("stall", "failed"):
        return _describe_dead_end(node, state, repair)
    keys = {
        "prepare": "Press {app.repair} to prepare this lesson.",
        "continue": "Press {app.repair} to continue your lesson.",
        "start": "Press {app.repair} to start what has stopped.",
        "rejoin": "Press {app.repair} to rewind it.",
        "doctor": "Press {app.doctor} for details.",
        "doctor or start": "Press {app.doctor} for details, or {app.repair} to repair it.",
    }
    key = link_keys(node, keys[repair.by])
    # The first problem is enough, without what was expected.
    text = start_sentence(cut_expectation(repair.problem).split("; ")[0].rstrip("."))
    # A lesson that cannot begin yet is no fault of the lab, and a missing replica is no outage.
    if repair.by in ("prepare", "rejoin"):
        return (plain(f"! {text}. ") + key).stylize(f"bold {WARN}")
    return (plain(f"✗ {text}. ") + key).stylize(f"bold {BAD}")


def _describe_dead_end(node: DOMNode, state: SessionState, repair: Repair) -> Content:
    """Return the banner for a failed repair or a stalled step: the problem, the programs' log lines and the way out."""
    problem, *details = repair.problem.splitlines()
    failed = state.failed_repair
    if failed is None:
        head = plain(f"! {problem}", f"bold {WARN}")
    else:
        head = plain(f"✗ The repair has failed. {cut_expectation(problem)}", f"bold {BAD}")
    if failed is None:
        offer = "Press {app.repair} to repair the lab."
    elif failed.way_out == "restart":
        offer = f"Press {{app.repair}} to restart lesson {failed.lesson.number}."
    elif failed.way_out == "repeat":
        offer = "Nothing is lost. Press {app.repair} to try again."
    else:
        offer = "Press {app.doctor} for details."
    quotes = [plain(f"  {line.strip()}", WARN) for line in details[:MAX_QUOTES]]
    return Content("\n").join([head, *quotes, link_keys(node, f"  {offer}", f"bold {WARN}")])


def describe_return_key(node: DOMNode, state: SessionState) -> Content:
    """Return a hint with the key that returns to the user's position in the course.

    It is empty unless the user is browsing a lesson other than the one that they are working on.
    """
    if (place := state.find_return_position(state.shown)) is None:
        return Content("")
    lesson, step = place
    where = plain(f"Your place is “{state.text(lesson.title)}”, step {lesson.get_page_number(step)}. ", ACCENT)
    return where + link_keys(node, "Press {lesson.place} to return there.", ACCENT)


def offer_build(node: DOMNode, state: SessionState) -> Content:
    """Return a hint with the key that builds the container image in the background; empty if not needed or possible."""
    if find_early_build(state) is None:
        return Content("")
    return link_keys(node, "The image takes a few minutes. Press {app.repair} to build it while you read.", ACCENT)


class Banner(StableStatic):
    """A line at the top of a screen. If a screen shows several, the last one covers the others."""

    DEFAULT_CSS = """
    Banner {
        dock: top; height: 1; width: 1fr; padding: 0 1; text-wrap: nowrap; text-overflow: ellipsis; text-style: bold;
    }
    """


class RecordingBanner(Banner):
    """A banner that identifies the recording that replaces the lab, and its playback time. Updated twice a second."""

    DEFAULT_CSS = "RecordingBanner { background: $warning; color: $background; }"

    def __init__(self, title: Callable[[], str]) -> None:
        super().__init__("")
        self._title = title

    def on_mount(self) -> None:
        """Update the line regularly."""
        self._show_title()
        self.set_interval(0.5, self._show_title)

    def _show_title(self) -> None:
        self.set_text(plain(self._title()))
