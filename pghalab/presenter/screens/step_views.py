"""Choose the views of the cluster that share the projector with a step."""

from __future__ import annotations

from pghalab.course.pane_mentions import find_mentioned_panes, join_page_text
from pghalab.presenter.pages import MAP, changes_cluster, follows_failure, has_map
from pghalab.presenter.screens.audience_widgets import AudiencePage
from pghalab.presenter.screens.cluster_views import StepViews
from pghalab.presenter.screens.map_layout import STRIP_ROWS, TEXT_ROWS, StepRows
from pghalab.presenter.screens.work_area import WorkAreaContent, count_work_rows
from pghalab.presenter.written_files import writes_file


def choose_views(
    work: WorkAreaContent, page: AudiencePage, width: int, height: int, *, is_explanation: bool
) -> StepViews:
    """Return the map and the live panes to show in `height` rows, beside the page or a work area of `width` columns."""
    slide = work.slide
    content = slide.content
    step = slide.step
    text_rows = page.preferred_rows
    is_result = content == "result" and not is_explanation
    if content == "waiting":
        return StepViews(StepRows(TEXT_ROWS, TEXT_ROWS), has_map=True)
    if content in ("title", "recap", "end") or (is_result and slide.has_figures) or slide.status.switches.own_shell:
        return StepViews(StepRows(text_rows, text_rows))
    kept_rows = min(text_rows, max(TEXT_ROWS, page.diagram_rows))
    if content == "work":
        rows = count_work_rows(work, width)
        kept_rows = rows.least
    elif is_result and not page.is_measured:
        # The height of the page before could turn the map into a strip for a moment.
        rows = StepRows(TEXT_ROWS, 0, grows=False)
        kept_rows = TEXT_ROWS
    elif is_result:
        # After a change, the map is the result. Otherwise, the output is.
        rows = StepRows(text_rows, page.least_rows if changes_cluster(step) else text_rows, grows=False)
    elif content == "text" and not slide.ends_lesson:
        # The boxes follow with the command, so here they are not worth another key press.
        fits_with_strip = step.kind.acts and text_rows + STRIP_ROWS <= height
        rows = StepRows(text_rows, text_rows if fits_with_strip else kept_rows)
    else:
        # The choices of a question, an output with its explanation, and a conclusion must be seen whole.
        rows = StepRows(text_rows, text_rows)
    if content == "question":
        kept_rows = text_rows
    shows_map = has_map(step)
    has_file = writes_file(step) if content == "work" else page.file_view is not None
    if has_file:
        # The map and the tables only get the rows that the whole file leaves.
        if content != "work":
            rows = StepRows(text_rows, page.least_rows, grows=False)
        kept_rows = rows.least
        shows_map = shows_map and kept_rows + STRIP_ROWS <= height
    tables = [name for name in step.watch if name != MAP]
    mentioned = find_mentioned_panes(join_page_text(slide.lesson, step, is_done=slide.phase == "result"))
    pins_map = (content == "work" or is_result) and follows_failure(slide.lesson, step)
    return StepViews(rows, shows_map, tables, mentioned, kept_rows, pins_map)
