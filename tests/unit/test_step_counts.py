"""Every screen counts the steps that the lesson screen counts."""

import pytest
from textual.app import App

from pghalab.classroom.status.reporter import StatusReporter
from pghalab.course.progress.course_progress import lesson_state
from pghalab.presenter.shown_cluster import fit_bottom_line
from pghalab.session.home.home_menu import HomeMenu
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from pghalab.widgets.outline import Outline
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
LESSON = COURSE.first_failure
COUNT = len(LESSON.pages)
KEYS = [f"step:{page.id}" for page in LESSON.pages]
SETUP_STEP = next(step for step in LESSON.steps if step not in LESSON.pages)


@pytest.fixture
def state():
    state = SessionState("pgha")
    state.course = COURSE
    return state


def test_home_lists_pages(state):
    sections = HomeMenu(COURSE, state).list_sections(
        is_new=True, has_routes=True, has_play=False, nights=(), other_courses={}
    )
    assert [entry.key for entry in sections[0][0].contents] == KEYS


async def test_outline_lists_a_setup_step_only_while_it_is_open():
    async with App().run_test() as pilot:
        outline = Outline()
        await pilot.app.mount(outline)
        outline.show(COURSE, {}, LESSON.pages[0])
        assert [option.id for option in outline.options if option.id.startswith("step:")] == KEYS
        outline.show(COURSE, {}, SETUP_STEP)
        assert f"step:{SETUP_STEP.id}" in [option.id for option in outline.options]


def test_skipped_setup_step_is_not_counted():
    first, *skipped = (step.id for step in LESSON.steps)
    assert lesson_state(LESSON, {first: "done"}, skipped) == ("done", f"done, {COUNT - 1} skipped")


def test_projector_counts_pages(state):
    place, _ = fit_bottom_line(state, LESSON, LESSON.pages[-1], 200)
    assert place.endswith(f"{COUNT}/{COUNT}")


def test_board_counts_pages(state):
    state.shown = LESSON.pages[-1].id
    status = StatusReporter(Session(state)).build_status()
    assert (status.at, status.of) == (COUNT, COUNT)
