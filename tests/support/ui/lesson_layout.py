"""Read the layout of the lesson screen."""

from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.outline import Outline


def areas(screen):
    return [kind.__name__ for kind in (Outline, StepView, PaneColumn) if screen.query_one(kind).size.width]
