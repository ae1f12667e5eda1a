"""A short summary of a changing cluster, shown inside the lesson pane.

It has two parts, the changes and the story. The changes are the status lines of the cluster map: the shop's writes, an
expiring or missing leader key, and current problems.
"""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content

from pghalab.cluster.map.summary import draw_activity
from pghalab.cluster.models import ClusterState
from pghalab.theme import line_content
from pghalab.widgets.common import StableStatic
from pghalab.widgets.story import StoryView


class ClusterChanges(Vertical):
    """Shows the changing lines of the map, and a `StoryView` that the screen updates directly."""

    DEFAULT_CSS = """
    ClusterChanges { height: auto; width: 1fr; padding: 0 1; background: $panel 50%; display: none; }
    ClusterChanges > StableStatic { width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def compose(self) -> ComposeResult:
        """Create the lines and the story."""
        yield StableStatic("", id="changes")
        yield StoryView(id="short-story")

    def show(self, cluster: ClusterState, width: int) -> int:
        """Show the changes, and return the number of their rows."""
        lines = draw_activity(cluster, width - self.styles.padding.width)
        self.query_one(StableStatic).set_text(Content("\n").join(map(line_content, lines)))
        return len(lines)

    def count_story_rows(self, width: int) -> int:
        """Return the rows that the story asks for; 0 if there is none."""
        story = self.query_one(StoryView)
        if not story.has_class("-some"):
            return 0
        return story.get_content_height(self.size, self.app.size, width - self.styles.padding.width)

    def set_rows(self, changes: int, story: int) -> None:
        """Set the heights of the changes and of the story. A part with 0 rows is hidden."""
        self.display = changes + story > 0
        for part, rows in ((self.query_one(StableStatic), changes), (self.query_one(StoryView), story)):
            part.display = rows > 0
            part.styles.height = rows
