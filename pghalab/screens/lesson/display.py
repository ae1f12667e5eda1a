"""Update the panes, the alerts and the key bar of the lesson screen from the session's state.

A step can ask to "watch" some of the live panes, and they are copied below its page when the cluster's column is
hidden.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from textual.content import Content
from textual.geometry import Size

from pghalab.cluster.story.situation import is_failing
from pghalab.course.diagrams import Diagram, find_diagrams
from pghalab.course.goals import list_goals
from pghalab.course.pane_mentions import find_mentioned_panes, join_page_text
from pghalab.course.progress.course_progress import describe_lesson_position
from pghalab.course.steps import ReadStep
from pghalab.screens.lesson.alerts import AlertController
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.lesson.keys import list_page_keys, list_shell_keys
from pghalab.screens.lesson.layout import (
    MIN_PAGE_ROWS,
    MIN_SHELL_ROWS,
    MIN_TEXT_ROWS,
    USUAL_SHELL_ROWS,
    Panes,
    Rows,
    ScreenState,
    allocate_rows,
    choose_panes,
    count_free_rows,
    count_spare_rows,
)
from pghalab.screens.lesson.shells import ShellArea
from pghalab.theme import QUIET, state_symbol
from pghalab.widgets.banner import Banner
from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import format_keys
from pghalab.widgets.lesson.checks import describe_status
from pghalab.widgets.lesson.cluster_changes import ClusterChanges
from pghalab.widgets.lesson.compact_step import CompactStepView
from pghalab.widgets.lesson.compact_text import CompactText
from pghalab.widgets.lesson.key_hints import KeyHints
from pghalab.widgets.lesson.top_line import TopLine
from pghalab.widgets.lesson.watched_panes import WatchedPanes, draw_pane, draw_panes
from pghalab.widgets.live_pane import LivePane, MapPane, PaneColumn
from pghalab.widgets.pane_title import PaneTitle
from pghalab.widgets.text import plain

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen

MAX_ALERT_ROWS = 6
MAX_WIDE_STORY_ROWS = 8
MAX_STORY_ROWS = 5
"""The maximum height of the story in a narrow terminal. The map pane has the whole story."""
MAX_COMPACT_STORY_ROWS = 3
"""The height of the story above a shell: Patroni's last decision, its log line, and the present state."""


class DisplayController(LessonController):
    """Measures the parts of the screen, and applies the decisions of `layout.py` and `keys.py` to the widgets."""

    def __init__(self, screen: LessonScreen) -> None:
        super().__init__(screen)
        self._alert_controller = AlertController(screen)
        self._is_typing: bool | None = None
        self._scroll_target: tuple[LivePane, int] | None = None
        """The pane to which the cluster's column was scrolled, and the rows that the column had."""
        self._page_rows = 0
        """The rows of the last page that was laid out. Without them, the shell would move twice for each new page."""
        self.shows_whole_hint = False
        """Whether the compact step view had room for the last hint when it was last shown."""
        self.size = Size(0, 0)
        """The size for which Textual lays out the screen.

        `app.size` changes before the screen gets its Resize event. Heights that are computed from it too early would
        briefly give the shell a wrong size, and the shell would lose its scroll position.
        """

    @property
    def panes(self) -> Panes:
        """The panes that are visible unless one is zoomed."""
        return choose_panes(self._read_state())

    def _read_state(self) -> ScreenState:
        screen = self._screen
        state = self._session.state
        focus = screen.focus_manager
        card = self._step.kind.card
        width, height = self.size
        if any(isinstance(child, Banner) and child.display for child in screen.children):
            height -= 1
        return ScreenState(
            width,
            height,
            area=focus.area,
            has_shell=focus.has_shell,
            is_reading=focus.is_reading,
            has_program=screen.query_one(ShellArea).screen_command is not None,
            has_typed_output=screen.step_view.has_class("-typed"),
            has_pending_command=card is not None and card.copyable and not state.is_done(self._step.id),
            has_details=screen.step_view.has_details,
            has_cluster=state.cluster.nodes.value is not None and screen.query_one(PaneColumn).first is not None,
            has_outline="outline" not in screen.console.pane_layout.hidden,
            cluster_rows=screen.query_one(PaneColumn).member_rows,
            watches_cluster=bool(self._step.watch) or self._step.disrupts,
            diagram_columns=max((diagram.columns for diagram in self._list_diagrams()), default=0),
        )

    @property
    def _page_text(self) -> str:
        is_done = self._session.state.is_done(self._step.id)
        return join_page_text(self._screen.lesson, self._step, is_done=is_done)

    def _list_diagrams(self) -> tuple[Diagram, ...]:
        return find_diagrams(self._session.state.text(self._page_text))

    def update(self) -> None:
        """Show the current state. A widget is repainted only if it changes."""
        screen = self._screen
        if not screen.has_parts:
            return
        alert_rows = self._show_alerts()
        state = replace(self._read_state(), alert_rows=alert_rows)
        panes = choose_panes(state)
        screen.query_one("#lesson").display = panes.page or panes.compact_view
        screen.query_one("#outline").display = panes.outline
        screen.query_one(PaneColumn).display = panes.cluster
        screen.query_one(ShellArea).display = panes.shell
        screen.query_one(CompactStepView).display = panes.compact_view
        screen.step_view.display = panes.page
        self._show_typing(state.area == "shell")
        if not self._has_page:
            return
        self._show_top_line(panes)
        self._show_title(panes)
        self._allocate_rows(state, panes)
        self._show_keys()

    @property
    def _has_page(self) -> bool:
        """Whether the step's page is loaded. Until then, its keys do not work, so the screen keeps the old title."""
        view = self._screen.step_view
        return view.ready and view.step is self._step

    def _show_typing(self, is_typing: bool) -> None:
        """Highlight the shell while it has the keyboard focus, and hide the key hints of the other panes meanwhile."""
        if is_typing == self._is_typing:
            return
        self._is_typing = is_typing
        screen = self._screen
        screen.query_one(ShellArea).show_focus(has_keys=is_typing)
        screen.step_view.show_typing(is_typing)
        screen.query_one(PaneColumn).show_typing(is_typing)
        key = "" if is_typing else "[{lesson.area-outline}] "
        screen.query_one("#outline").border_title = plain(format_keys(screen, f" {key}Outline"))

    def _show_keys(self) -> None:
        screen = self._screen
        page = screen.step_controller.read_page()
        line = screen.query_one(KeyHints)
        if page.area == "shell":
            shell = screen.typing_controller.read_shell()
            line.show(list_shell_keys(page, shell), has_button=shell.is_ready and (shell.is_wrong or not page.is_due))
        elif page.is_in_field:
            line.show(list_page_keys(page), has_button=False)
        elif page.is_zoomed:
            line.show(list_page_keys(page), ["{app.help}: help"])
        else:
            line.show(list_page_keys(page), ["{lesson.home}: home", "{app.help}: help"])

    def _show_alerts(self) -> int:
        """Show the alerts, and return the number of their rows."""
        alerts = self._alert_controller.list_alerts()
        width = max(1, self.size.width - 2)
        view = self._screen.query_one("#alerts", StableStatic)
        view.set_class(bool(alerts), "-some")
        view.styles.max_height = MAX_ALERT_ROWS
        view.set_text(Content("\n").join(alerts))
        return min(MAX_ALERT_ROWS, sum(len(alert.wrap(width)) for alert in alerts))

    def _shows_map(self, panes: Panes) -> bool:
        pane = self._screen.query_one(MapPane)
        return panes.cluster and pane.display and self._screen.maximized in (None, pane)

    def _show_top_line(self, panes: Panes) -> None:
        screen = self._screen
        state = self._session.state
        lesson = screen.lesson
        screen.query_one(TopLine).show(
            state.text(lesson.title),
            describe_lesson_position(screen.course, state.route, lesson),
            self._number_step(),
            # A participant of a class has only one lab, so its name is left out.
            lab="" if screen.console.policy.has_instructor else state.lab_name,
            cluster=None if self._shows_map(panes) else screen.query_one(MapPane).cluster,
        )

    def _number_step(self) -> str:
        lesson = self._screen.lesson
        return f"step {lesson.get_page_number(self._step)} of {len(lesson.pages)}"

    def _show_title(self, panes: Panes) -> None:
        screen = self._screen
        state = self._session.state
        step = self._step
        status = state.statuses[step.id]
        sign, style = state_symbol(status.state)
        title = plain(state.text(step.title), "bold")
        words = state.describe_completion(step.id)
        if not words or len(f"─ {title}  {sign} {words} ─") > self._width:
            words = describe_status(status)
        # In the compact step view, the goals already show that the step is not done.
        if status.done or not panes.compact_view:
            title += plain(f"  {sign} {words}", style)
        if step.optional and not status.done:
            title += plain(" · optional", QUIET)
        has_focus = screen.focus_manager.area == "lesson"
        # A zoomed pane covers the top line.
        others = [] if screen.maximized is None else [self._number_step()]
        if has_focus and not panes.cluster:
            others.append("[{panes.map}] Map")
        if has_focus and not panes.outline:
            others.append("[{lesson.area-outline}] Outline")
        links = Content("  ").join(link_keys(screen, name, "$secondary") for name in others)
        screen.query_one("#title", PaneTitle).show(title, links, has_focus=has_focus)

    def _allocate_rows(self, state: ScreenState, panes: Panes) -> None:
        screen = self._screen
        if (panes.compact_view or state.is_reading) and state.has_program and self._step.kind.exercise:
            state = replace(state, compact_view_rows=self._count_compact_view_rows())
        changes = screen.query_one(ClusterChanges)
        needs = self._measure_cluster(state, panes)
        if panes.page:
            self._page_rows = self._measure_page() or self._page_rows
            page_rows = needs.title + self._page_rows + needs.story
            state = replace(state, page_rows=page_rows, used_shell_rows=self._count_used_shell_rows(state))
        free = count_free_rows(state)
        if panes.compact_view:
            shell = USUAL_SHELL_ROWS - MIN_SHELL_ROWS if state.is_narrow else 0
            rows, used = self._show_compact_view(free, replace(needs, shell=shell), panes)
        else:
            rows = self._allocate_page_rows(free, needs, panes)
            used = free
        changes.set_rows(rows.changes, rows.story)
        if not state.is_narrow:
            self._scroll_to_mentioned(free)
        # A story that has given its rows to the page would push the members out of the cluster's column.
        has_yielded = needs.story > 0 and self._is_story_over and state.area != "live"
        screen.query_one(MapPane).set_class(rows.story > 0 or has_yielded, "-without-story")
        screen.query_one("#title").display = rows.title > 0
        if not panes.shell:
            screen.query_one("#areas").styles.height = "1fr"
        else:
            screen.query_one("#areas").styles.height = used if state.is_narrow else free

    def _measure_page(self) -> int:
        """Return the rows of the whole page; 0 if it is not laid out yet."""
        parts = self._screen.step_view.displayed_children
        return max((part.virtual_region.bottom for part in parts), default=0)

    def _count_used_shell_rows(self, state: ScreenState) -> int:
        """Return the rows in which the shell shows a running program, the step's output, or an attempt at the step."""
        view = self._screen.step_view
        shell = self._screen.query_one(ShellArea).shell
        if shell is not None and not shell.is_idle:
            return state.height
        if view.has_typed and state.has_pending_command:
            return max(MIN_SHELL_ROWS, view.count_shell_rows(state.width))
        return view.count_shell_rows(state.width)

    @property
    def _is_story_over(self) -> bool:
        """Whether the cluster has a working leader again, and the page is not the one that caused the failure."""
        return not self._step.disrupts and not is_failing(self._screen.query_one(MapPane).cluster)

    def _count_compact_view_rows(self) -> int:
        """Return the rows of an exercise's text, goals and last hint, and of the reason why a goal is not reached."""
        result = self._screen.step_view.create_result(self._width)
        return self._create_text().min_rows + result.goal_rows + result.reason_rows + result.hint_rows

    def _allocate_page_rows(self, free: int, needs: Rows, panes: Panes) -> Rows:
        """Show the watched panes below the page, and return the number of rows that each other part gets."""
        diagram_rows = max((len(diagram.rows) for diagram in self._list_diagrams()), default=0)
        # A page that is not laid out yet may need every row.
        page_rows = self._measure_page() or free
        needs = replace(needs, values=page_rows)
        least = needs
        if self._list_mentioned():
            kept_rows = min(page_rows, max(MIN_TEXT_ROWS, diagram_rows))
            least = Rows(title=needs.title, values=kept_rows)
            if isinstance(self._step.kind, ReadStep):
                # A page with only text may scroll to make room for the full map. A command must stay visible with its
                # goals.
                needs = replace(needs, values=kept_rows)
        free, needs = self._show_watched(free, needs, least, panes)
        usual_rows = min(MIN_PAGE_ROWS, page_rows, free * 2 // 3)
        if needs.story and self._is_story_over:
            usual_rows = min(page_rows, free - needs.title)
        return allocate_rows(free, replace(needs, values=max(usual_rows, diagram_rows)))

    def _list_watched(self) -> list[LivePane]:
        """Return the panes that the step watches, unless the user has hidden them."""
        column = self._screen.query_one(PaneColumn)
        panes = (column.get_child_by_id(name, LivePane) for name in self._step.watch)
        return [pane for pane in panes if pane.display and pane.cluster.nodes.value is not None]

    def _list_mentioned(self) -> list[LivePane]:
        """Return the watched panes that the page's text mentions."""
        names = find_mentioned_panes(self._page_text)
        return [pane for pane in self._list_watched() if pane.id in names]

    def _show_watched(self, free: int, needs: Rows, least: Rows, panes: Panes) -> tuple[int, Rows]:
        """Show the watched panes that fit into `free` rows. Return the rows that are left, and the updated `needs`.

        `needs` has the rows that each other part of the lesson wants, and `least` the rows that it must keep. The map
        is drawn in full, with a box for each node, only if all of `needs` can still be met.
        """
        is_covered = panes.cluster or self._screen.maximized is not None
        # The page gives up rows for the panes that its text mentions, so other panes must not take those rows.
        watched = [] if is_covered else self._list_mentioned() or self._list_watched()
        # The map shows the changes of the cluster itself.
        with_map = replace(needs, changes=0)
        height = count_spare_rows(free, least)
        rows_by_pane = draw_panes(watched, self._width, height, count_spare_rows(free, with_map))
        rows = [row for pane_rows in rows_by_pane.values() for row in pane_rows]
        self._screen.query_one(WatchedPanes).show(rows)
        has_map = any(isinstance(pane, MapPane) for pane in rows_by_pane)
        return free - len(rows), with_map if has_map else needs

    def _scroll_to_mentioned(self, free: int) -> None:
        """Scroll the cluster's column to the pane that the page mentions, or to its top if the page mentions none."""
        mentioned = self._list_mentioned()
        target = (mentioned[0], free) if mentioned else None
        if target == self._scroll_target:
            return
        self._scroll_target = target
        column = self._screen.query_one(PaneColumn)
        column.scroll_home(animate=False, immediate=True)
        if mentioned:
            column.call_after_refresh(column.scroll_to_widget, mentioned[0], animate=False)

    @property
    def _width(self) -> int:
        """The width of the lesson pane.

        A pane that was hidden has no width until the next layout, so use the screen's.
        """
        return self._screen.query_one("#lesson").content_size.width or self.size.width

    def _measure_cluster(self, state: ScreenState, panes: Panes) -> Rows:
        """Return the rows that the title, the summary of cluster changes and the story need in the lesson pane."""
        screen = self._screen
        if (
            not (panes.page or panes.compact_view)
            or "map" in screen.console.pane_layout.hidden
            or screen.maximized is not None
        ):
            return Rows(title=1)
        changes = screen.query_one(ClusterChanges)
        story = changes.count_story_rows(self._width)
        if not state.is_narrow:
            # Above a shell, the story would push the members out of the cluster's column.
            return Rows(title=1, story=min(story, MAX_WIDE_STORY_ROWS) if panes.shell else 0)
        # Only the step that causes a failure can spare rows for its story.
        limit = MAX_COMPACT_STORY_ROWS if panes.shell else MAX_STORY_ROWS
        story = min(story, limit) if self._step.disrupts else 0
        return Rows(title=1, changes=changes.show(screen.query_one(MapPane).cluster, self._width), story=story)

    def _create_text(self) -> CompactText:
        screen = self._screen
        step = self._step
        text = self._session.state.text
        view = screen.step_view
        # After an exercise, its solution would look like another command to type.
        needs_solution = self._has_page and not view.concealed and not self._session.state.is_done(step.id)
        is_concealed = step.kind.exercise and not needs_solution
        intro = screen.lesson.intro if step is screen.lesson.steps[0] else ""
        command = screen.find_command()
        if self._session.get_shell_location(step) is not None:
            # The shell's title and its prompt name the node.
            command = replace(command, who="")
        return CompactText(text(intro), text(step.prose), None if is_concealed else command, self._width)

    def _show_compact_view(self, free: int, needs: Rows, panes: Panes) -> tuple[Rows, int]:
        """Show the compact step view. Return the rows allotted to each part, and the total number of rows in use."""
        view = self._screen.step_view
        text = self._create_text()
        result = view.create_result(self._width)
        needs = replace(
            needs,
            goals=result.goal_rows,
            values=text.min_rows,
            reason=result.reason_rows,
            hint=result.hint_rows,
            advice=result.advice_rows,
            prose=text.whole_rows - text.min_rows,
            spacing=text.max_rows - text.whole_rows,
        )
        least = replace(needs, changes=0, shell=0) if self._list_mentioned() else needs
        rest, needs = self._show_watched(free, needs, least, panes)
        rows = allocate_rows(rest, needs)
        self.shows_whole_hint = 0 < result.hint_rows == rows.hint
        lines = [*result.draw(rows.goals + rows.reason + rows.advice), *result.draw_hint(rows.hint)]
        used = self._screen.query_one(CompactStepView).show(text, rows.values + rows.prose + rows.spacing, lines)
        return rows, used + rows.title + rows.changes + rows.story + free - rest

    def fits_compact_view(self) -> bool:
        """Return whether the compact view of a new step has room for all its text and the panes that it mentions."""
        if self._list_diagrams():
            # The compact step view leaves a diagram out if it lacks the rows or the columns.
            return False
        alert_rows = self._show_alerts()
        state = replace(self._read_state(), area="shell", has_shell=True, is_reading=False, alert_rows=alert_rows)
        needs = self._measure_cluster(state, choose_panes(state))
        step = self._step
        goals = len(list_goals(step, self._session.state.statuses[step.id]))
        rows = needs.title + needs.changes + needs.story + self._create_text().whole_rows + goals
        if state.is_narrow:
            rows += sum(len(draw_pane(pane, self._width)) for pane in self._list_mentioned())
        return state.has_pending_command and step.has_goals and not step.widget and rows <= count_free_rows(state)
