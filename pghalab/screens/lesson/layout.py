"""Decide which panes the lesson screen shows, and how many rows each part gets."""

from __future__ import annotations

from dataclasses import astuple, dataclass, replace

TWO_PANES_COLUMNS = 100
THREE_PANES_COLUMNS = 160
MIN_FRAMED_ROWS = 12
"""In a terminal with fewer rows, the top line, the alerts and the key bar are left out."""
FRAME_ROWS = 2
"""The rows of the top line and the key bar."""
MIN_SHELL_ROWS = 8
USUAL_SHELL_ROWS = 12
PROMPT_ROWS = 2
"""The rows of a shell in which nothing is left to type, while the user reads the page."""
EDITOR_ROWS = 24
"""The terminal height that editors and pagers are designed for."""
MIN_COMPACT_VIEW_ROWS = 4
"""The rows that the compact step view keeps above an editor, because it shows the values that the user must enter."""
MIN_EDITOR_ROWS = 12
"""The rows that an editor keeps below the task of an exercise."""
SHELL_TITLE_ROWS = 1
MIN_CLUSTER_ROWS = 25
"""The rows reserved for the map and the member tables of a healthy cluster.

With this reserve, the shell does not move while the members appear one by one.
"""
MIN_PAGE_ROWS = 12
"""The rows that a page keeps while the cluster is changing."""
MIN_TEXT_ROWS = 9
"""The rows that a page keeps above a pane that it mentions."""
MIN_CLUSTER_COLUMNS = 48
"""The width of the cluster's column; see `lesson.tcss`."""
PAGE_FRAME_COLUMNS = 5
"""The columns taken by a page's padding, its scrollbar, and the bar beside its explanation."""


@dataclass(frozen=True, slots=True)
class ScreenState:
    """The facts on which the layout depends."""

    width: int
    height: int
    area: str = "lesson"
    """The area that has the keyboard focus: `lesson`, `shell`, `live` (the cluster's panes) or `outline`."""
    has_shell: bool = False
    is_reading: bool = False
    """The shell has the focus, but the user has asked for the full page, and has not typed since."""
    has_program: bool = False
    """An editor or a pager fills the current shell."""
    has_typed_output: bool = False
    """The shell shows the output of the step, so the page leaves it out."""
    has_pending_command: bool = False
    """The step has a command or an exercise, and is not done."""
    has_details: bool = False
    """The user has opened a part that the compact step view lacks, such as the expected output."""
    has_cluster: bool = True
    """A pane with the cluster's live state has something to show, and the user has not hidden it."""
    has_outline: bool = True
    compact_view_rows: int = 0
    """The rows of an open exercise's text, goals and last hint. The learner needs all of them to write a file."""
    alert_rows: int = 0
    cluster_rows: int = 0
    """The rows of the map and of the members of Patroni and etcd."""
    watches_cluster: bool = False
    """The step watches a live pane, or causes a failure."""
    page_rows: int = 0
    """The rows of the whole page, with its title and the story."""
    used_shell_rows: int = 0
    """The rows of the shell that belong to the step. The shell keeps them when it loses the focus."""
    diagram_columns: int = 0
    """The width of the page's widest diagram."""

    @property
    def is_narrow(self) -> bool:
        """Whether there is no room for the cluster beside the lesson."""
        return self.width < TWO_PANES_COLUMNS


@dataclass(frozen=True, slots=True)
class Panes:
    """Which panes are visible. `compact_view` is shown instead of `page`, never with it."""

    page: bool
    compact_view: bool
    outline: bool
    cluster: bool
    shell: bool


@dataclass(frozen=True, slots=True)
class Rows:
    """A number of rows for each part of the lesson pane. The fields are ordered by priority, the highest first."""

    goals: int = 0
    """The goals, and the first row of the reason why one is not reached.

    They come first because the text can scroll.
    """
    values: int = 0
    """The command, and the paragraphs with the values that the user needs to type it."""
    reason: int = 0
    """The remaining rows of the reason why a goal is not reached."""
    title: int = 0
    hint: int = 0
    changes: int = 0
    """The lines about a cluster that is changing."""
    advice: int = 0
    story: int = 0
    prose: int = 0
    shell: int = 0
    """The shell's rows beyond its minimum. The shell also gets all rows that are left at the end."""
    spacing: int = 0


def choose_panes(state: ScreenState) -> Panes:
    """Return the panes to show."""
    is_in_shell = state.area == "shell"
    is_typing = is_in_shell and not state.is_reading
    if state.is_narrow:
        page = state.area == "lesson" or (is_in_shell and state.is_reading)
        return Panes(page, is_typing, outline=state.area == "outline", cluster=state.area == "live", shell=is_in_shell)
    has_three = state.width >= THREE_PANES_COLUMNS
    compact_view = is_typing and state.has_pending_command and not state.has_details
    page = not compact_view and (has_three or state.area != "outline")
    # A diagram cannot wrap, so the cluster gives way to it.
    is_crowded = page and _count_page_columns(state.width) < state.diagram_columns and not has_three
    return Panes(
        page=page,
        compact_view=compact_view,
        outline=state.has_outline if has_three else state.area == "outline",
        cluster=(state.has_cluster and not is_crowded) or state.area == "live",
        shell=state.has_shell,
    )


def _count_page_columns(width: int) -> int:
    """Return the columns of a page's text beside the cluster, which has two fifths of the width."""
    return min(width - MIN_CLUSTER_COLUMNS, width * 3 // 5) - PAGE_FRAME_COLUMNS


def count_free_rows(state: ScreenState) -> int:
    """Return the maximum height of the panes above the shell."""
    rows = state.height
    if state.height >= MIN_FRAMED_ROWS:
        rows -= FRAME_ROWS + state.alert_rows
    if not choose_panes(state).shell:
        return max(0, rows)
    if state.has_program and state.area == "shell":
        usual = count_free_rows(replace(state, has_program=False))
        rows -= SHELL_TITLE_ROWS
        compact_view_rows = min(state.compact_view_rows, rows - MIN_EDITOR_ROWS)
        return min(usual, max(MIN_COMPACT_VIEW_ROWS, compact_view_rows, rows - EDITOR_ROWS))
    is_explained = state.is_narrow and state.is_reading and not state.has_pending_command
    rows -= SHELL_TITLE_ROWS
    free = rows - (PROMPT_ROWS if is_explained and not state.has_typed_output else MIN_SHELL_ROWS)
    if not state.is_narrow:
        # A large cluster takes rows from the shell only if the user is meant to look at it. Otherwise, it scrolls.
        is_in_view = state.watches_cluster or state.area == "live"
        cluster_rows = state.cluster_rows if is_in_view else 0
        free = min(free, max(MIN_CLUSTER_ROWS, cluster_rows, state.height * 3 // 5))
    # A shell with the focus keeps its size whatever the page needs, so that the prompt does not move.
    if state.area != "shell":
        free = max(free, min(state.page_rows, rows - PROMPT_ROWS - state.used_shell_rows))
    return max(0, free)


def count_spare_rows(free: int, needs: Rows) -> int:
    """Return the rows that are left after all parts but the spacing have what they need."""
    needed: int = sum(astuple(replace(needs, spacing=0)))
    return max(0, free - needed)


def allocate_rows(free: int, needs: Rows) -> Rows:
    """Give each part the rows that it needs, in the order of their importance, until none are left."""
    # A long list of checks must not displace the command.
    needs = replace(needs, goals=min(needs.goals, max(free // 2, free - needs.values)))
    shares = []
    for need in astuple(needs):
        share = min(need, free)
        shares.append(share)
        free -= share
    return Rows(*shares)
