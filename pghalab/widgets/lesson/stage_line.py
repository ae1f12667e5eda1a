"""The line of progress for the stage work on the way to a page."""

from __future__ import annotations

from textual.content import Content
from textual.widgets import Static

from pghalab.course.models import Step
from pghalab.session.session import Session
from pghalab.session.steps.stage_work import StageProgress
from pghalab.theme import BAD, OK, QUIET, WARN
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.text import plain


class StageLine(Static):
    """Shows what the lab does, did or still has to do for the open page. Hidden if there is nothing."""

    DEFAULT_CSS = """
    StageLine { height: 1; width: 1fr; padding: 0 1; display: none; text-wrap: nowrap; text-overflow: ellipsis;
        link-style: none; }
    """

    def show(self, session: Session, page: Step) -> None:
        """Show the state of a page's stage work."""
        progress = session.stage_work.get_progress(page)
        held_enter = session.stage_work.has_held_enter(page)
        self.display = progress is not None
        line = Content("") if progress is None else self._describe(progress, session, held_enter=held_enter)
        if not isinstance(self.content, Content) or not line.is_same(self.content):
            self.update(line, layout=False)

    def _describe(self, progress: StageProgress, session: Session, *, held_enter: bool) -> Content:
        title = session.state.text(progress.step.title)
        task_runner = session.task_runner
        match progress.state:
            case "due":
                head = plain(f"○ First: {title}", WARN)
                rest = "{lesson.onward} lets pghalab do this"
            case "queued":
                return plain(f"○ {title} · after “{task_runner.running}”", QUIET)
            case "running":
                run = task_runner.active
                head = plain(f"◐ {title} · {run.activity}" if run is not None else f"◐ {title}", WARN)
                rest = "read the step meanwhile" if held_enter else "{lesson.stop} stops it"
            case "done":
                head = plain("✓ ", OK) + plain(title, QUIET)
                rest = "read the step, then press {lesson.onward}" if held_enter else ""
            case "failed":
                head = plain(f"✗ {title} · failed", BAD)
                rest = "{lesson.onward} shows why"
            case "stopped":
                head = plain(f"■ {title} · stopped", WARN)
                rest = "{lesson.onward} shows how far it got"
        return head + link_keys(self, f" · {rest}" if rest else "", WARN if held_enter else QUIET)
