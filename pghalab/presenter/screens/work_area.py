"""The part of the projector that shows a step's command until it has a result.

The command appears in a live shell, or else on a card, a static view of the command and its output. The caption is the
step's short text above it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.widgets import Static

from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import WaitStep
from pghalab.presenter.pages import changes_cluster, count_command_rows, count_rows, get_caption, is_typed
from pghalab.presenter.recorded_playback import StepRecording
from pghalab.presenter.screens.audience_shells import AudienceShells
from pghalab.presenter.screens.audience_widgets import AudienceCard
from pghalab.presenter.screens.file_layout import ShownFile, measure_file
from pghalab.presenter.screens.file_view import FILE_PADDING, build_shown_file
from pghalab.presenter.screens.goals import render_goals
from pghalab.presenter.screens.map_layout import StepRows
from pghalab.presenter.screens.page_parts import format_step_title
from pghalab.presenter.slide import Slide
from pghalab.presenter.written_files import writes_file
from pghalab.session.live_run import LiveRun
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.lesson.checks import ChecksView
from pghalab.widgets.lesson.compact_text import CompactText
from pghalab.widgets.text import plain

_TITLE_ROWS = 2
"""The row for the title, and the row that shows what the step is waiting for."""
_RULE_ROWS = 1
_MIN_COMMAND_ROWS = 3
"""The rows that a running command keeps for the end of its output."""
_UNKNOWN_OUTPUT = ("", "")
"""Placeholder lines for the output of a step that prints something, but has no expected output in its lesson."""
_SIDE_PADDING = 4
_MAX_COUNTED_LINES = 100
MIN_PADDED_COLUMNS = 110
"""The minimum screen width at which the shell has padding."""


@dataclass(frozen=True, slots=True)
class WorkAreaContent:
    """A step as the work area shows it."""

    slide: Slide
    source: Literal["shell", "card", "none"]
    """Where its command is shown. `none`: it is about to be typed, or was refused."""
    recorded: StepRecording | None = None
    """The recording that replaces the running command's output."""
    remark: str = ""
    has_run: bool = False
    wait: str = ""
    """What the step is waiting for."""


def build_work(slide: Slide, *, has_shell: bool, remark: str) -> WorkAreaContent:
    """Return the work area's content for a slide. `has_shell` means that a shell was opened for its step."""
    status = slide.status
    phase = slide.phase
    if status.switches.own_shell:
        return WorkAreaContent(slide, "shell")
    if slide.position.earlier is not None:
        return WorkAreaContent(slide, "card")
    wait = "" if slide.waits_for_setup_step or status.wait is None else status.wait.text
    if phase == "text":
        # A command that is about to be typed must not appear before.
        is_due = is_typed(slide.step) and (slide.waits_for_setup_step or slide.is_busy)
        return WorkAreaContent(slide, "none" if is_due else "card", remark=remark, wait=wait)
    if phase == "refused" or (phase == "typing" and not has_shell):
        return WorkAreaContent(slide, "none", wait=wait)
    if phase != "typing" and writes_file(slide.step):
        # A shell cannot draw a command that is higher than its terminal.
        return WorkAreaContent(slide, "card", status.recording, has_run=phase != "ready", wait=wait)
    if phase == "ready" and status.player.has_following:
        # The next key runs them all, but the prompt has only the first one.
        return WorkAreaContent(slide, "card", wait=wait)
    source: Literal["shell", "card"] = "shell" if has_shell and status.recording is None else "card"
    return WorkAreaContent(slide, source, status.recording, has_run=phase in ("running", "failed"), wait=wait)


class WorkArea(Vertical):
    """Shows the title of a step, its caption, its shell or its card, and its goals."""

    def __init__(self, shells: AudienceShells, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id)
        self._shells = shells

    def compose(self) -> ComposeResult:
        """Create the parts from top to bottom."""
        yield Static("", id="title")
        yield StableStatic("", id="remark")
        yield StableStatic("", id="wait")
        yield StableStatic("", id="caption")
        yield self._shells
        yield AudienceCard()
        yield Static("", id="no-command")
        yield ChecksView()
        yield StableStatic("", id="goals")

    def show(self, work: WorkAreaContent, width: int) -> None:
        """Show a step of a presentation, or only the shell in which the presenter is typing."""
        slide = work.slide
        step = slide.step
        own_shell = slide.status.switches.own_shell
        self.update_classes({f"-{source}": source == work.source for source in ("shell", "card", "none")})
        title = Content("") if own_shell else format_step_title(step, slide.state)
        self.query_one("#title", Static).update(title)
        remark = self.query_one("#remark", StableStatic)
        remark.display = bool(work.remark)
        remark.set_text(plain(work.remark, QUIET))
        self.query_one("#wait", StableStatic).set_text(plain(work.wait, ACCENT))
        rows = _draw_caption(work, width - _SIDE_PADDING)
        caption = self.query_one("#caption", StableStatic)
        caption.display = bool(rows)
        caption.set_text(Content("\n").join(rows[:-1]))
        run = _find_run(work)
        if work.source == "card":
            self.query_one(AudienceCard).show(step, slide.fill_command(), run, work.recorded, _find_file(slide))
        goals = slide.list_shown_goals(step)
        goals_view = self.query_one("#goals", StableStatic)
        goals_view.display = bool(goals) and not own_shell
        goals_view.set_text(render_goals(goals))
        checks = self.query_one(ChecksView)
        is_running = slide.phase == "running" and work.source != "shell"
        if is_running and not own_shell and not goals:
            state = slide.session.state
            status = StepStatus(results=run.results) if run is not None and run.active else state.statuses[step.id]
            checks.show(status, expected=len(step.checks), running=is_running, brief=state.hides_checks(step))
        else:
            checks.display = False


def _draw_caption(work: WorkAreaContent, width: int) -> list[Content]:
    """Return the text above a command, and an empty line. It is hidden once the command runs, to free the space."""
    if work.has_run or work.slide.status.switches.own_shell:
        return []
    text = CompactText("", work.slide.state.text(get_caption(work.slide.step)), None, width)
    return text.draw_prose(text.max_rows)


def _find_file(slide: Slide) -> ShownFile | None:
    return build_shown_file(slide.playlist.course, slide.step, slide.fill_command(), needs_commands=True)


def _find_run(work: WorkAreaContent) -> LiveRun | None:
    """Return the run to show; None before the step has run, because the last run would be an earlier attempt."""
    return work.slide.session.task_runner.runs.get(work.slide.step.id) if work.has_run else None


def count_work_rows(work: WorkAreaContent, width: int) -> StepRows:
    """Return the rows that the work area needs for a step."""
    step = work.slide.step
    frame = _count_frame_rows(work, max(1, width - _SIDE_PADDING))
    if (file := _find_file(work.slide)) is not None:
        one_column_rows, fewest_rows = measure_file(file, width - _SIDE_PADDING - FILE_PADDING)
        return StepRows(frame + one_column_rows, frame + fewest_rows, grows=False)
    # A card has padding, and the shell has it on a wide screen.
    has_padding = work.source == "card" or not is_typed(step) or width >= MIN_PADDED_COLUMNS
    columns = width - _SIDE_PADDING - 2 if has_padding else width
    # The row after the command is the prompt, or empty.
    command = count_command_rows(work.slide.session.get_command(step).text, columns) + 1
    is_unknown = not (step.expect or step.silent or isinstance(step.kind, WaitStep))
    expected = _UNKNOWN_OUTPUT if is_unknown else step.expect.splitlines()
    output = max(count_rows(expected, columns), count_rows(_list_printed_lines(work), columns))
    total_rows = frame + command + output
    if not work.has_run:
        # The audience must see the whole command before it runs.
        total_rows = frame + command
        least = total_rows - 1
    elif step.reads_output and not changes_cluster(step):
        # The step is about its output, and the cluster is not changing.
        least = total_rows
    else:
        least = min(total_rows, frame + _MIN_COMMAND_ROWS)
    # Without goals, the checks are listed, and their lines change.
    return StepRows(total_rows, least, grows=is_unknown or not step.has_goals)


def _count_frame_rows(work: WorkAreaContent, width: int) -> int:
    """Return the rows of everything but the command and its output."""
    rows = _TITLE_ROWS + _RULE_ROWS + len(_draw_caption(work, width))
    if goals := work.slide.list_shown_goals(work.slide.step):
        rows += render_goals(goals).get_height({}, width)
    else:
        rows += len(work.slide.step.checks) + 1
    if work.remark:
        rows += plain(work.remark).get_height({}, width)
    if work.recorded is not None:
        rows += 1
    return rows


def _list_printed_lines(work: WorkAreaContent) -> Sequence[str]:
    if work.recorded is not None:
        return work.recorded.lines[-_MAX_COUNTED_LINES:]
    run = _find_run(work)
    return "\n".join(run.buffer.lines[-_MAX_COUNTED_LINES:]).rstrip().splitlines() if run is not None else ()
