"""Draw a presentation's status for the audience.

The projector shows a page of text, or the work area with a step's command, beside the map and the live panes. Content
that is too long for the screen has several pages, and a result can have a second one with its explanation.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from textual import on, work
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.widget import Widget

from pghalab.course.models import Step
from pghalab.lab.types import User
from pghalab.presenter.answers import describe_withheld_answer
from pghalab.presenter.confirmation import Confirmations
from pghalab.presenter.pages import MAP, has_explanation_page
from pghalab.presenter.position import Phase
from pghalab.presenter.screens.audience_question import AudienceQuestion
from pghalab.presenter.screens.audience_shells import AudienceShells
from pghalab.presenter.screens.audience_widgets import AudiencePage, PagePlace
from pghalab.presenter.screens.bottom_line import BottomLine
from pghalab.presenter.screens.cluster_views import MIN_WIDE_COLUMNS, SIDE_COLUMNS, ClusterViews
from pghalab.presenter.screens.dialogs import show_confirmation
from pghalab.presenter.screens.file_view import FileView
from pghalab.presenter.screens.footnote import list_footnote_lines
from pghalab.presenter.screens.page_parts import build_explanation, build_lesson_end, build_page
from pghalab.presenter.screens.step_views import choose_views
from pghalab.presenter.screens.work_area import WorkArea, WorkAreaContent, build_work
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import PresentationStatus
from pghalab.presenter.warnings import describe_repair
from pghalab.session.session import Session
from pghalab.theme import ACCENT
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import format_keys
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.text import plain


@dataclass(frozen=True, slots=True)
class _Paging:
    """The page of a slide that is on the screen."""

    slide: tuple[str, Phase, bool]
    """The slide's step and phase, and whether it belongs to a detour."""
    is_explanation: bool = False
    from_end: bool = False
    """The presenter has come from the page after it, so the content opens at its last page."""
    place: PagePlace = field(default_factory=PagePlace)
    """The place at which the content opens otherwise."""


class ProjectorView(Vertical):
    """Implements `Projector`."""

    def __init__(
        self, session: Session, get_status: Callable[[], PresentationStatus], *, with_correction: bool
    ) -> None:
        """`with_correction` shows the errors of the original tutorial, which helps only those who have read it."""
        super().__init__()
        self.shell = AudienceShells(session, id="shells")
        self.page = AudiencePage(id="page")
        self.enlarged_pane = ""
        """The live pane that fills the screen; empty if none does."""
        self.pressed_keys: tuple[str, ...] = ()
        """The presenter's last keys, if they are shown."""
        self._session = session
        self._get_status = get_status
        self._with_correction = with_correction
        self._shell_step: Step | None = None
        """The step for which the current shell was opened."""
        self._paging = _Paging(("", "title", False))
        self._paging_before_detour: _Paging | None = None

    def compose(self) -> ComposeResult:
        """Create the contents, of which one is visible, and the bottom line."""
        yield ClusterViews(self.page, WorkArea(self.shell, id="work"), id="content")
        yield StableStatic("", id="footnote")
        yield BottomLine(id="strip")

    def on_resize(self) -> None:
        """Fit the map and the bottom line."""
        self.draw()

    def _read_slide(self) -> Slide:
        """Return the current slide. If it is a new one, choose the page at which it opens."""
        slide = Slide(self._session, self._get_status())
        position = slide.position
        key = slide.step.id, slide.phase, position.is_detour
        old = self._paging
        if key == old.slide:
            return slide
        is_revisited = position.earlier is not None and position.moved_backward
        self._paging = _Paging(key, is_revisited and self._has_explanation(slide), from_end=is_revisited)
        saved = self._paging_before_detour
        if position.is_detour and saved is None:
            self._paging_before_detour = replace(old, from_end=False, place=self.page.place)
        elif not position.is_detour and saved is not None:
            self._paging_before_detour = None
            if saved.slide == key:
                self._paging = saved
        return slide

    # Drawing

    def draw(self) -> None:
        """Update the screen."""
        slide = self._read_slide()
        key = self._build_page_key(slide)
        if slide.is_page and self.page.expect(key):
            self._draw_page(slide, key, self._create_parts(slide))
        if slide.is_page and self.page.drawn != key:
            # Until it is replaced, the page has the text of an earlier step.
            return
        # Set all classes at once: each change restyles every widget.
        is_work = slide.content == "work"
        self.update_classes({"-page": slide.is_page, "-work": is_work, "-black": slide.status.switches.black})
        lines = list_footnote_lines(slide)
        footnote = self.query_one("#footnote", StableStatic)
        footnote.display = bool(lines)
        if lines:
            footnote.set_text(Content("\n").join(lines))
        if is_work:
            self.query_one(WorkArea).show(self._build_work(slide), self._count_work_columns(slide))
        elif slide.is_page:
            self._update_page(slide)
        self.draw_cluster()

    def _build_page_key(self, slide: Slide) -> object:
        """Return the cache key of the page, which is rebuilt when the key changes."""
        state = self._session.state
        position = slide.position
        match slide.content:
            case "title":
                return "title", state.page_address
            case "recap":
                return "recap", position.recap_page
            case "waiting" | "end":
                return slide.content, slide.awaited_lesson.id, describe_repair(slide.status), slide.phase
            case content:
                run = self._session.task_runner.runs.get(slide.step.id)
                # The text can show a value that a setup step has captured meanwhile.
                return content, self._paging, dict(state.values), id(run), position.earlier

    def _create_parts(self, slide: Slide) -> list[Widget]:
        if self._paging.is_explanation:
            parts = build_explanation(slide, with_correction=self._with_correction)
        else:
            parts = build_page(slide, self._format_remark(slide), with_correction=self._with_correction)
        if slide.ends_lesson and not self._precedes_explanation(slide):
            parts += build_lesson_end(slide)
        return parts

    @work(exclusive=True, group="page", exit_on_error=False)
    async def _draw_page(self, slide: Slide, key: object, parts: list[Widget]) -> None:
        has_file = any(isinstance(part, FileView) for part in parts)
        at_top = has_file or (slide.content == "result" and not slide.has_figures)
        from_end = self._paging.from_end or _is_scrolled_to_answer(slide)
        await self.page.show(key, parts, at_top=at_top, from_end=from_end, place=self._paging.place)
        self.draw()

    def _update_page(self, slide: Slide) -> None:
        """Update the parts of the current page that change."""
        status = slide.status
        for question in self.page.query(AudienceQuestion):
            note = slide.state.text(describe_withheld_answer(slide.position, slide.step))
            question.show(status.votes_by_step.get(slide.step.id, ()), is_closed=slide.phase == "result", note=note)
        for bar in self.page.query(TaskProgressBar):
            bar.show(self._session.task_runner.lab_wait.progress)
        for line in self.page.query(".wait").results(StableStatic):
            line.set_text(plain("" if slide.waits_for_setup_step or status.wait is None else status.wait.text, ACCENT))

    def _format_remark(self, slide: Slide) -> str:
        """Return the note that the presentation continues an earlier one, for its first page; otherwise empty."""
        if not slide.position.is_continued or slide.step is not slide.position.page_step:
            return ""
        remark = format_keys(self, "Continued where the last presentation ended. {demo.restart} restarts it.")
        return f"{remark} {describe_repair(slide.status)}".rstrip()

    def _build_work(self, slide: Slide) -> WorkAreaContent:
        return build_work(slide, has_shell=self._shell_step is slide.step, remark=self._format_remark(slide))

    def _count_work_columns(self, slide: Slide) -> int:
        width = self.screen.size.width
        has_tables = any(name != MAP for name in slide.step.watch)
        return width - SIDE_COLUMNS if has_tables and width >= MIN_WIDE_COLUMNS else width

    @on(AudiencePage.Measured)
    def draw_cluster(self) -> None:
        """Update the map, the tables and the bottom line."""
        slide = self._read_slide()
        views = self.query_one(ClusterViews)
        shown = slide.find_cluster()
        height = self.size.height - 1 - len(list_footnote_lines(slide))
        if shown is None:
            views.hide()
        elif slide.content == "live":
            views.show_alone(shown.cluster, height, self.enlarged_pane, has_story=shown.has_story)
        else:
            width = self._count_work_columns(slide)
            is_explanation = self._paging.is_explanation
            chosen = choose_views(self._build_work(slide), self.page, width, height, is_explanation=is_explanation)
            views.show_with_step(
                shown.cluster, height, chosen, has_story=shown.has_story and slide.content != "waiting"
            )
        self.query_one(BottomLine).show(slide, self.pressed_keys, has_countdown=not views.shows_countdown)

    def tick(self) -> None:
        """Update the ages and countdowns in the views of the cluster."""
        if (shown := self._read_slide().find_cluster()) is not None:
            self.query_one(ClusterViews).tick(shown.cluster)

    # Pages

    def _has_explanation(self, slide: Slide) -> bool:
        course = slide.playlist.course
        is_result = slide.content == "result"
        return is_result and has_explanation_page(course, slide.step, with_correction=self._with_correction)

    def _precedes_explanation(self, slide: Slide) -> bool:
        return self._has_explanation(slide) and not self._paging.is_explanation

    def _is_drawn(self, slide: Slide) -> bool:
        return slide.is_page and self.page.drawn == self._build_page_key(slide)

    @property
    def pages(self) -> int:
        """The number of pages of the current content."""
        slide = self._read_slide()
        pages = self.page.pages if self._is_drawn(slide) else 1
        return pages + 1 if self._precedes_explanation(slide) else pages

    def next_page(self) -> bool:
        """Show the next page. Return False on the last one."""
        slide = self._read_slide()
        if slide.is_page and not self._is_drawn(slide) and not slide.status.switches.typing_speed.instant:
            # On a busy machine, a second key must not skip a page that is still being drawn.
            return True
        if self._turn(slide, 1):
            return True
        if not self._precedes_explanation(slide):
            return False
        self._paging = _Paging(self._paging.slide, is_explanation=True)
        self.draw()
        return True

    def previous_page(self) -> bool:
        """Show the previous page. Return False on the first one."""
        slide = self._read_slide()
        if slide.content != "result" or not self._paging.is_explanation or self.page.place != PagePlace():
            return self._turn(slide, -1)
        self._paging = _Paging(self._paging.slide, from_end=True)
        self.draw()
        return True

    def _turn(self, slide: Slide, by: int) -> bool:
        return self._is_drawn(slide) and not _is_scrolled_to_answer(slide) and self.page.turn(by)

    # The presentation's other requests

    def show_confirmation(self, confirmations: Confirmations) -> None:
        """Show the open question for the presenter, or remove a closed one."""
        if self.is_attached and self.app.is_running:
            show_confirmation(self.app, confirmations)

    async def open_shell(self, step: Step, node: str, user: User) -> None:
        """Show a shell that waits at its prompt; raises LabError."""
        self._shell_step = step
        # The shell needs its size before it is opened.
        self.draw()
        await self.shell.prepare_shell(self._session.state.course.lesson_of(step.id).id, node, user)


def _is_scrolled_to_answer(slide: Slide) -> bool:
    """Return whether a closed vote shows the end of its content, which has the answer. A conclusion does not."""
    return slide.content == "question" and slide.phase == "result" and not slide.ends_lesson
