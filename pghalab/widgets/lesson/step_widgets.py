"""The widgets that a lesson can show in a step with `widget: NAME`."""

from __future__ import annotations

from textual.widget import Widget

from pghalab.course.models import WidgetName
from pghalab.widgets.lesson.question import QuorumTable
from pghalab.widgets.lesson.recorded_failover import RecordedFailover


def create_widget(name: WidgetName) -> Widget:
    """Create the interactive widget that a step's `widget:` key names, such as the etcd quorum table."""
    if name == "failover":
        return RecordedFailover()
    return QuorumTable()
