"""The projector's screen, which shows a presentation to the audience and takes the presenter's keys.

It shows a page of text, or the work area with a step's command, beside the map of the cluster and its live panes
(tables). Setup steps, the scripts that pghalab runs between pages, get only a line of progress. On a detour, the
presenter shows another lesson and then returns.

A step passes through phases, such as showing its text, typing its command and showing its result. The content is the
main part of the screen in the current phase (see `ContentKind`). Content that is too long is split into pages.
"""

from __future__ import annotations

from typing import ClassVar, Literal, cast

from textual import events, on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.screen import ModalScreen
from textual.widget import Widget

from pghalab.course.models import Lesson, Step
from pghalab.course.pane_mentions import find_mentioned_panes, join_page_text
from pghalab.course.predictions import has_figures
from pghalab.course.steps import QuestionStep
from pghalab.keymap import format_key
from pghalab.lab.types import LabError, User
from pghalab.presenter.answers import describe_withheld_answer
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.notes_server import REMOTE_COMMANDS
from pghalab.presenter.pages import (
    MAP,
    changes_cluster,
    follows_failure,
    get_caption,
    has_explanation_page,
    has_map,
    is_typed,
)
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.screens.app import PresentingApp
from pghalab.presenter.screens.audience_question import AudienceQuestion
from pghalab.presenter.screens.audience_shells import AudienceShells
from pghalab.presenter.screens.audience_widgets import AudiencePage
from pghalab.presenter.screens.bottom_line import BottomLine
from pghalab.presenter.screens.cluster_views import MIN_WIDE_COLUMNS, SIDE_COLUMNS, ClusterViews, StepViews
from pghalab.presenter.screens.dialogs import ChooseLesson, PresenterWarnings, RemoteConfirm, show_confirmation
from pghalab.presenter.screens.map_layout import STRIP_ROWS, TEXT_ROWS, StepRows
from pghalab.presenter.screens.page_parts import (
    build_end_page,
    build_explanation,
    build_lesson_end,
    build_recap_page,
    build_result,
    build_text,
    build_title_parts,
    build_waiting_page,
)
from pghalab.presenter.screens.redaction import OutputRedactor
from pghalab.presenter.screens.work_area import MIN_PADDED_COLUMNS, WorkArea, WorkAreaContent, count_work_rows
from pghalab.presenter.shown_cluster import find_shown_cluster
from pghalab.presenter.status import Phase, PresentationChanged, describe_setup_step, describe_vote
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.presenter.waits import find_wait
from pghalab.presenter.warnings import describe_repair
from pghalab.screens.base import ConsoleScreen, SessionMessage, on_session_event
from pghalab.session.events import (
    ClusterUpdated,
    LabCommandProgressed,
    OutputContinued,
    RunProgressed,
    SessionEvent,
    StatesChanged,
)
from pghalab.theme import ACCENT
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.lesson.output_layout import has_table
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import plain

HELP = """\
# Presenting lessons
**{demo.next}** continues: it runs the command on the screen, or shows the next page.
**{demo.back}** goes back without undoing anything. **{demo.black}** turns the screen black. **{demo.out}**
returns to the current step; pressed there, it asks whether to end the presentation: **{demo-end.end}** twice ends it,
**{demo-end.continue}** continues. A presentation remote has all these keys.

If a step fails, the presentation pauses, and the line at the bottom changes its colour. The audience sees nothing else.
**{demo.next}** shows the next step, **{demo.back}** returns to the beginning of this one, **{demo.again}** runs it
again, and **{demo.mend}** repairs the lab first. `pghalab notes` in a second terminal shows the problem.
**{demo.why}** shows it here, where the audience can read it too.

**{demo.shell}** opens a shell of your own, **{demo.take}** gives you the shell of the presentation, and
**{shell.leave}** returns. **{demo.cluster}** shows the map with the live panes, **{panes.map}** the map alone, and
**{panes.nodes} {panes.etcd} {panes.patroni} {panes.events} {panes.writes}** one pane.
**{demo.recorded}** shows the recorded run of a slow step, marked RECORDED.
**{demo.by-keys}** types one character of the command with every key.
**{demo.jump}** shows another lesson, and changes nothing until you run a step there. **{demo.out}** returns.
The symbols mean ‖ paused, ▸ automatic, ◂ showing an earlier step.
"""
_MAX_SHOWN_KEYS = 3
"""The number of recent keys that are shown."""
_TYPES = ("space", "enter")


ContentKind = Literal["title", "text", "question", "work", "result", "explanation", "waiting", "recap", "end", "live"]
"""The kind of content that fills the screen."""
MIN_SCREEN_CELLS = (80, 24)
_FAILURE_LINES = 3
"""The number of last output lines that are shown for a failed setup step."""


class PresentationScreen(ConsoleScreen, ModalScreen[None]):
    """Shows a `Presentation` to the audience. The console's other keys and notices are disabled."""

    CSS_PATH = "demo.tcss"
    HORIZONTAL_BREAKPOINTS = [  # noqa: RUF012
        (0, "-narrow"),
        (80, "-wide"),
        (MIN_PADDED_COLUMNS, "-roomy"),
        (MIN_WIDE_COLUMNS, "-broad"),
    ]
    VERTICAL_BREAKPOINTS = [(0, "-low"), (16, "-short"), (24, "-high")]  # noqa: RUF012
    AUTO_FOCUS = ""
    HELP = HELP
    BINDINGS: ClassVar[list[BindingType]] = [*bindings("demo"), *bindings("panes")]

    def __init__(
        self,
        playlist: Playlist,
        typing_speed: TypingSpeed,
        *,
        start: Step | None = None,
        auto: bool = False,
        loop: bool = False,
        titled: bool = False,
        alone: bool = False,
    ) -> None:
        """`start`, `auto`, `loop` and `titled` are as in `Presentation`.

        `alone`: the console was opened for the presentation and closes with it.
        """
        super().__init__()
        self._leaves_console = alone
        self._returns_to_console = False
        self._playlist = playlist
        self._typing_speed = typing_speed
        self._start = start
        self._auto = auto
        self._loop = loop
        self._titled = titled
        self._typed_step = ""
        """The step whose command was typed into the current shell."""
        self._explained: tuple[str, Phase] | None = None
        """The step whose explanation was shown, with its phase."""
        self._drawn: tuple[str, Phase] | None = None
        """The step and phase that were drawn last."""
        self._turned_back = False
        """Whether the presenter has come to the current content from the page after it."""
        self._enlarged_pane = ""
        """The live pane that fills the screen; empty if none does."""
        self._pressed: tuple[str, ...] = ()
        """The last keys that the presenter pressed."""
        self._shows_keys = False
        self._has_own_shell = False
        """Whether the presenter is using a separate shell, and not the one into which the presentation types."""

    @property
    def console(self) -> PresentingApp:
        """The app, with its type."""
        return cast("PresentingApp", self.app)

    def compose(self) -> ComposeResult:
        """Create the contents, of which one is visible, and the bottom line."""
        # The presentation needs its shells until the end, when the screen has no widgets any more.
        self.shells = AudienceShells(self.console.session, id="shells")
        yield ClusterViews(AudiencePage(id="page"), WorkArea(self.shells, id="work"), id="content")
        yield StableStatic("", id="footnote")
        yield BottomLine(id="strip")

    def on_mount(self) -> None:
        """Start the presentation."""
        session = self.console.session
        self.presentation = Presentation(
            session,
            self._playlist,
            self,
            start=self._start,
            typing_speed=self._typing_speed,
            auto=self._auto,
            loop=self._loop,
            titled=self._titled,
        )
        self.console.set_presentation(self.presentation)
        self.shells.redactor = OutputRedactor(self.console.hide_private_data())
        self.set_interval(1.0, self._tick)
        self.run_worker(self.presentation.run(), group="presentation", exit_on_error=False)

    def on_unmount(self) -> None:
        """End the presentation and restore the console."""
        self.console.unfinished_lessons = () if self._returns_to_console else self.presentation.unfinished_lessons
        self.presentation.close()
        self.console.set_presentation(None)
        self.console.show_private_data()

    # Controls

    def action_order(self, order: str) -> None:
        """Run a command of the presentation, one of `REMOTE_COMMANDS`."""
        getattr(self.presentation, REMOTE_COMMANDS[order])()

    def action_out(self) -> None:
        """Go back one level: from an earlier step to the current one, or from a detour to the original lesson.

        If there is nothing to go back from, ask whether to end the presentation.
        """
        if self.presentation.present() or self.presentation.end_detour():
            return
        if self.presentation.has_ended:
            self._leave()
            return

        question = format_keys(
            self, "End the presentation? {demo-end.continue} continues, {demo-end.end} twice ends it."
        )
        self.app.push_screen(RemoteConfirm(question, "End it"), lambda end: self._leave() if end else None)

    def action_by_keys(self) -> None:
        """Switch between automatic typing and typing one character with every key."""
        self.presentation.type_by_keys()

    @work(group="jump", exclusive=True, exit_on_error=False)
    async def action_jump(self) -> None:
        """Ask for a lesson and go there."""
        detour = self.presentation.detour
        selected = self.lesson if detour is None else detour.lesson
        dialog = ChooseLesson(self.presentation.playlist.course.lessons, selected, self.console.session.state.text)
        lesson_id = await self.app.push_screen_wait(dialog)
        if lesson_id is not None:
            self.presentation.jump(lesson_id)

    def action_why(self) -> None:
        """Show the presenter's warnings on this screen."""
        self.app.push_screen(PresenterWarnings(self.presentation.warnings))

    def _leave(self) -> None:
        step = (self.presentation.page or self.presentation.step).id
        if self._leaves_console:
            self.app.call_later(self.app.action_quit)
        else:
            self._returns_to_console = True
            # Before the lesson below sets its step.
            self.console.session.state.shown = ""
            self.app.pop_screen()
            self.console.select_step(step)

    # Content

    def action_recorded(self) -> None:
        """Switch between the current step's real output and its output from a recording of the course."""
        self.presentation.toggle_recorded()
        self.draw()

    def action_cluster(self) -> None:
        """Show all live panes, or the step."""
        self._enlarged_pane = ""
        self.presentation.toggle_cluster()

    def action_pane(self, name: str) -> None:
        """Enlarge one live pane, or show the step."""
        again = self.presentation.cluster and self._enlarged_pane == name
        self._enlarged_pane = "" if again else name
        if again or not self.presentation.cluster:
            self.presentation.toggle_cluster()
        self.draw()

    def action_hide(self) -> None:
        """Show the step again."""
        self.presentation.present()

    def action_show_keys(self) -> None:
        """Show or hide the keys that the presenter presses."""
        self._shows_keys = not self._shows_keys
        self._pressed = ()
        self.draw()

    def note_key(self, event: events.Key) -> None:
        """Note a key press. Keys that are typed into a shell are not shown."""
        if self._shows_keys and not (self.presentation.own_shell and event.is_printable):
            self._pressed = (*self._pressed, format_key(event.key))[-_MAX_SHOWN_KEYS:]
            self.draw()

    def on_key(self, event: events.Key) -> None:
        """In the mode in which each key types one character of the command, type the next one.

        Text for a shell that is still opening is dropped, so that it does not trigger key bindings.
        """
        is_text = event.is_printable or event.key in _TYPES
        if is_text and (self.presentation.own_shell or self.presentation.keystroke()):
            event.stop()
            event.prevent_default()

    def on_descendant_focus(self) -> None:
        """Keep the focus on the presentation, unless the presenter uses a shell."""
        if not self.shells.has_keys:
            self.set_focus(None)

    # Shells

    def action_own_shell(self) -> None:
        """Open a shell for the presenter."""
        self._give_keyboard_to_shell(own_shell=True)

    def action_take(self) -> None:
        """Give the presenter control of the presentation's shell."""
        self._give_keyboard_to_shell(own_shell=False)

    @work(group="shell", exclusive=True, exit_on_error=False)
    async def _give_keyboard_to_shell(self, *, own_shell: bool) -> None:
        session = self.console.session
        backend = session.state.backend
        if backend is None or session.state.read_only:
            self.presentation.notices.add(session.task_runner.refusal())
            return
        target = session.state.get_target(self.presentation.step)
        has_node = target.node in backend.lab.nodes
        self._has_own_shell = own_shell
        self.presentation.enter_shell()
        if not own_shell:
            self.presentation.player.yield_shell()
        try:
            await self.shells.give_keyboard_to_shell(
                target.node if has_node else next(iter(backend.lab.nodes)),
                target.user if has_node else "postgres",
                own_shell=own_shell,
            )
        except LabError as error:
            self._take_keyboard_back()
            self.presentation.notices.add(str(error))

    def _take_keyboard_back(self) -> None:
        self.shells.take_keyboard_back()
        self.presentation.return_from_shell(touched=not self._has_own_shell)

    @on(ShellPane.Left)
    def _handle_shell_left(self, event: ShellPane.Left) -> None:
        event.stop()
        if self.shells.has_keys:
            self._take_keyboard_back()

    @on(TerminalView.Copied)
    def _copied(self, event: TerminalView.Copied) -> None:
        event.stop()
        self.console.copy(event.text, "the selection")

    # State

    @property
    def step(self) -> Step:
        """The step that the audience sees, which may be an earlier one, or the one after the current setup step."""
        page = self.presentation.history.page
        return self.presentation.page or self.presentation.step if page is None else page[0]

    @property
    def _waits_for_setup_step(self) -> bool:
        """Whether the page on the screen waits for a setup step."""
        presentation = self.presentation
        return presentation.history.page is None and bool(describe_setup_step(presentation))

    @property
    def lesson(self) -> Lesson:
        """The lesson of the step that the audience sees."""
        return self.presentation.playlist.course.lesson_of(self.step.id)

    @property
    def phase(self) -> Phase:
        """The phase of the step that the audience sees."""
        page = self.presentation.history.page
        if page is not None:
            return page[1]
        return "say" if self._waits_for_setup_step else self.presentation.phase

    @property
    def content(self) -> ContentKind:
        """The content that fills the screen."""
        presentation = self.presentation
        phase = self.phase
        if presentation.cluster:
            return "live"
        if presentation.own_shell:
            return "work"
        if phase == "title":
            return "title"
        if phase == "moving" or (phase == "stopped" and presentation.is_preparing):
            return "waiting"
        if presentation.history.page is None and presentation.shown_rules:
            return "recap"
        if phase == "over":
            return "end"
        if self._waits_for_setup_step and presentation.page is None:
            return "waiting" if presentation.loop or self._next_page is not None else "end"
        if isinstance(self.step.kind, QuestionStep):
            return "question"
        if phase == "seen":
            return "explanation" if self._explained == self._position else "result"
        is_before_work = (phase == "say" and not self._is_preparing_command) or (
            self._is_refused and not get_caption(self.step)
        )
        return "text" if is_before_work and presentation.playlist.has_text_page(self.step) else "work"

    @property
    def _is_preparing_command(self) -> bool:
        """Whether the step on the screen was started, and pghalab is still preparing to enter its command."""
        presentation = self.presentation
        return presentation.player.preparing and presentation.history.page is None and not self._waits_for_setup_step

    @property
    def _awaits_shell(self) -> bool:
        """Whether the step's command is to be typed, but its shell is not open."""
        return self.phase in ("typing", "stopped") and is_typed(self.step) and self._typed_step != self.step.id

    @property
    def _is_refused(self) -> bool:
        """Whether the step has stopped before its command ran.

        The command is hidden then, or it would seem to have printed nothing.
        """
        return self.phase == "stopped" and self.presentation.is_refused

    @property
    def _has_figures(self) -> bool:
        """Whether the step has ended, and shows measured numbers such as the outage."""
        return self.phase == "seen" and has_figures(self.presentation.playlist.course, self.step)

    @property
    def _shows_corrections(self) -> bool:
        """Whether the audience sees the errors of the tutorial that the course is based on.

        That helps only those who have read it.
        """
        return self.console.pane_layout.source_text

    @property
    def _next_page(self) -> Step | None:
        return self.presentation.playlist.find_page(self.presentation.index)

    @property
    def _awaited_lesson(self) -> Lesson:
        """The lesson that the audience is waiting for while the lab is brought to that lesson's starting state."""
        playlist = self.presentation.playlist
        page = self._next_page
        return playlist.lessons[0] if page is None else playlist.course.lesson_of(page.id)

    @property
    def _position(self) -> tuple[str, Phase]:
        return self.step.id, self.phase

    @property
    def _work(self) -> WorkAreaContent:
        """The step as the work area shows it."""
        presentation = self.presentation
        step = self.step
        phase = self.phase
        if presentation.own_shell:
            return WorkAreaContent(step, phase, "shell")
        if presentation.history.page is not None:
            return WorkAreaContent(step, phase, "card")
        wait = "" if self._waits_for_setup_step else self._wait
        if phase == "say":
            # A command that is about to be typed must not appear before.
            is_due = is_typed(step) and (self._waits_for_setup_step or presentation.player.preparing)
            return WorkAreaContent(step, phase, "none" if is_due else "card", remark=self._remark, wait=wait)
        if self._awaits_shell or self._is_refused:
            return WorkAreaContent(step, phase, "none", wait=wait)
        if phase == "ready" and presentation.player.has_following:
            # The next key runs them all, but the prompt has only the first one.
            return WorkAreaContent(step, phase, "card", wait=wait)
        recorded = presentation.recorded_playback.visible
        has_run = phase in ("running", "stopped")
        is_live = self._typed_step == step.id and recorded is None
        return WorkAreaContent(step, phase, "shell" if is_live else "card", recorded, has_run=has_run, wait=wait)

    @property
    def _wait(self) -> str:
        """What the presentation is waiting for; empty if it is not waiting."""
        wait = find_wait(self.presentation)
        return "" if wait is None else wait.text

    @property
    def _ends_lesson(self) -> bool:
        """Whether the content is the last one of its lesson. A quiz question counts only once its vote is closed."""
        if not self.presentation.playlist.ends_lesson(self.step):
            return False
        match self.content:
            case "text":
                return not self.step.kind.acts
            case "question":
                return self._is_vote_closed
            case "result":
                return not self._has_explanation()
            case content:
                return content == "explanation"

    def _create_parts(self, content: ContentKind) -> list[Widget]:
        presentation = self.presentation
        step = self.step
        state = presentation.shown_state
        playlist = presentation.playlist
        match content:
            case "title":
                return build_title_parts(playlist, state)
            case "question":
                assert isinstance(step.kind, QuestionStep)
                return [*build_text(playlist, step, state, self._remark), AudienceQuestion(step.kind, state)]
            case "result":
                return build_result(presentation, step, with_correction=self._shows_corrections)
            case "explanation":
                return build_explanation(presentation, step, with_correction=self._shows_corrections)
            case "waiting":
                return build_waiting_page(presentation, self._awaited_lesson)
            case "recap":
                return build_recap_page(presentation)
            case "end":
                return build_end_page(playlist.course)
            case _:
                return build_text(playlist, step, state, self._remark, with_correction=self._shows_corrections)

    @property
    def _remark(self) -> str:
        """The note that the presentation continues an earlier one, for its first page; otherwise empty."""
        if not self.presentation.is_continued or self.step is not self.presentation.page:
            return ""
        remark = format_keys(self, "Continued where the last presentation ended. {demo.restart} restarts it.")
        return f"{remark} {describe_repair(self.presentation)}".rstrip()

    @on_session_event(PresentationChanged, StatesChanged, RunProgressed, OutputContinued, LabCommandProgressed)
    def _redraw_on_event(self, _: SessionMessage[SessionEvent]) -> None:
        self.draw()

    def draw(self) -> None:
        """Update the screen."""
        if self._drawn != self._position:
            self._drawn = self._position
            # The presenter may have continued before this page was drawn.
            self._explained = self._explained if self._explained == self._position else None
            self._turned_back = self._is_revisited
            if self._turned_back and self._has_explanation():
                self._explained = self._position
        content = self.content
        is_page = content not in ("work", "live")
        if is_page and self.page.expect(self._page_key):
            parts = self._create_parts(content)
            if self._ends_lesson:
                parts += build_lesson_end(self.presentation, self.step)
            self._draw_page(self._page_key, parts, content)
        if is_page and self.page.drawn != self._page_key:
            # Until it is replaced, the page has the text of an earlier step.
            return
        # Set all classes at once: each change restyles every widget.
        self.update_classes({"-page": is_page, "-work": content == "work", "-black": self.presentation.black})
        self._draw_footnote()
        if content == "work":
            self._draw_work()
        elif is_page:
            self._update_page()
        self._draw_cluster()

    @property
    def _is_revisited(self) -> bool:
        """Whether the presenter has gone back to this step, which then opens at its last page instead of its first."""
        history = self.presentation.history
        return history.page is not None and history.moved_backward

    @property
    def _page_key(self) -> object:
        """The cache key of the current page, which is rebuilt when the key changes.

        The key includes the values that steps have captured from their output, because the page's text can show one
        that a setup step has captured meanwhile.
        """
        content = self.content
        session = self.console.session
        if content == "title":
            return content, session.state.page_address
        if content == "recap":
            return content, self.presentation.recap_index
        if content in ("waiting", "end"):
            return content, self._awaited_lesson.id, describe_repair(self.presentation), self.phase == "stopped"
        run = session.task_runner.runs.get(self.step.id)
        return content, self._position, dict(session.state.values), id(run), self.presentation.history.back

    @work(exclusive=True, group="page", exit_on_error=False)
    async def _draw_page(self, key: object, parts: list[Widget], content: ContentKind) -> None:
        at_top = content in ("result", "explanation") and not self._has_figures
        await self.page.show(key, parts, at_top=at_top, from_end=self._turned_back or self._is_scrolled_to_answer)
        self.draw()

    @property
    def _is_vote_closed(self) -> bool:
        return self.content == "question" and self.phase not in ("say", "moving")

    @property
    def _is_scrolled_to_answer(self) -> bool:
        """Whether to show the end of a quiz question's content, which has the answer, because its vote is closed.

        That does not apply to the last content of a lesson.
        """
        return self._is_vote_closed and not self._ends_lesson

    def _update_page(self) -> None:
        """Update the parts of the current page that change."""
        for question in self.page.query(AudienceQuestion):
            votes = self.presentation.votes_by_step.get(self.step.id, ())
            note = describe_withheld_answer(self.presentation, self.step)
            question.show(votes, is_closed=self._is_vote_closed, note=note)
        for bar in self.page.query(TaskProgressBar):
            bar.show(self.console.session.task_runner.lab_wait.progress)
        for line in self.page.query(".wait").results(StableStatic):
            line.set_text(plain("" if self._waits_for_setup_step else self._wait, ACCENT))

    def _draw_work(self) -> None:
        self.query_one(WorkArea).show(self.presentation, self._work, self._work_columns)

    @property
    def _work_columns(self) -> int:
        width = self.size.width
        has_tables = any(name != MAP for name in self.step.watch)
        return width - SIDE_COLUMNS if has_tables and width >= MIN_WIDE_COLUMNS else width

    def _list_footnote_lines(self) -> list[Content]:
        """Return the lines above the bottom line: where to vote, or the progress of the current setup step."""
        presentation = self.presentation
        if presentation.cluster or presentation.own_shell or presentation.history.page is not None:
            return []
        if vote := describe_vote(presentation):
            return [plain(vote, ACCENT)]
        if not self._waits_for_setup_step:
            return []
        lines = [plain(f"{describe_setup_step(presentation)} {self._wait.removeprefix('◐ ')}", ACCENT)]
        run = self.console.session.task_runner.runs.get(presentation.step.id)
        if presentation.phase == "stopped" and not presentation.is_refused and run is not None:
            printed = [text for text in run.buffer.lines if text.strip()]
            lines += [plain(f"  {text}") for text in printed[-_FAILURE_LINES:]]
        return lines

    def _draw_footnote(self) -> None:
        lines = self._list_footnote_lines()
        view = self.query_one("#footnote", StableStatic)
        view.display = bool(lines)
        if lines:
            view.set_text(Content("\n").join(lines))

    def _choose_views(self, height: int) -> StepViews:
        """Return the views of the cluster (map and live panes) to show in `height` rows, shared with the content."""
        content = self.content
        step = self.step
        text_rows = self.page.preferred_rows
        if content == "waiting":
            return StepViews(StepRows(TEXT_ROWS, TEXT_ROWS), has_map=True)
        if (
            content in ("title", "recap", "end")
            or (content == "result" and self._has_figures)
            or self.presentation.own_shell
        ):
            return StepViews(StepRows(text_rows, text_rows))
        tables = [name for name in step.watch if name != MAP]
        kept_rows = min(text_rows, max(TEXT_ROWS, self.page.diagram_rows))
        if content == "work":
            rows = count_work_rows(self.presentation, self._work, self._work_columns)
            kept_rows = rows.least
        elif content == "result" and not self.page.is_measured:
            # The height of the page before could turn the map into a strip for a moment.
            rows = StepRows(TEXT_ROWS, 0, grows=False)
            kept_rows = TEXT_ROWS
        elif content == "result":
            # After a change, the map is the result. Otherwise, the output is.
            rows = StepRows(text_rows, self.page.least_rows if changes_cluster(step) else text_rows, grows=False)
        elif content == "text" and not self._ends_lesson:
            # The boxes follow with the command, so here they are not worth another key press.
            fits_with_strip = step.kind.acts and text_rows + STRIP_ROWS <= height
            rows = StepRows(text_rows, text_rows if fits_with_strip else kept_rows)
        else:
            # The choices of a question, an output with its explanation, and a conclusion must be seen whole.
            rows = StepRows(text_rows, text_rows)
        if content == "question":
            kept_rows = text_rows
        mentioned = find_mentioned_panes(join_page_text(self.lesson, step, is_done=self.phase == "seen"))
        pins_map = content in ("work", "result") and follows_failure(self.lesson, step)
        return StepViews(rows, has_map(step), tables, mentioned, kept_rows, pins_map)

    @on(AudiencePage.Measured)
    @on_session_event(ClusterUpdated)
    def _draw_cluster(self) -> None:
        """Update the map, the tables and the bottom line."""
        views = self.query_one(ClusterViews)
        shown = find_shown_cluster(self.presentation)
        height = self.size.height - 1 - len(self._list_footnote_lines())
        if shown is None:
            views.hide()
        elif self.content == "live":
            views.show_alone(shown.cluster, height, self._enlarged_pane, has_story=shown.has_story)
        else:
            has_story = shown.has_story and self.content != "waiting"
            views.show_with_step(shown.cluster, height, self._choose_views(height), has_story=has_story)
        line = self.query_one(BottomLine)
        line.show(self.presentation, self.step, self._pressed, has_countdown=not views.shows_countdown)

    def _tick(self) -> None:
        if (shown := find_shown_cluster(self.presentation)) is not None:
            self.query_one(ClusterViews).tick(shown.cluster)
        if self.content == "waiting":
            self._update_page()
        elif self.content == "work" and self._work.source == "card":
            self._draw_work()

    def on_resize(self, event: events.Resize) -> None:
        """Fit the map and the bottom line, and warn the presenter if the terminal is too small."""
        if self.is_mounted:
            self.draw()
        if self.is_mounted and (event.size.width < MIN_SCREEN_CELLS[0] or event.size.height < MIN_SCREEN_CELLS[1]):
            size = f"{event.size.width}x{event.size.height}"
            self.presentation.notices.add(
                f"The terminal has {size}: the audience needs at least {MIN_SCREEN_CELLS[0]}x{MIN_SCREEN_CELLS[1]}.",
                lambda: self.size == event.size,
            )

    # Widgets

    @property
    def page(self) -> AudiencePage:
        """The page of text."""
        return self.query_one(AudiencePage)

    # The `Projector` protocol, see `pghalab.presenter.step_player`

    @property
    def pages(self) -> int:
        """The number of pages of the current content."""
        pages = self.page.pages if self.content != "work" and self.page.drawn == self._page_key else 1
        return pages + 1 if self._has_explanation() else pages

    def next_page(self) -> bool:
        """Show the next page. Return False on the last one."""
        is_late = self.content not in ("work", "live") and self.page.drawn != self._page_key
        if is_late and not self.presentation.typing_speed.instant:
            # On a busy machine, a second key must not skip a page that is still being drawn.
            return True
        if self._turn(1):
            return True
        if not self._has_explanation():
            return False
        self._explained = self._position
        self._turned_back = False
        self.draw()
        return True

    def previous_page(self) -> bool:
        """Show the previous page. Return False on the first one."""
        if self.content == "explanation" and not self.page.scroll_y:
            self._explained = None
            self._turned_back = True
            self.draw()
            return True
        return self._turn(-1)

    def _has_explanation(self) -> bool:
        course = self.presentation.playlist.course
        is_explained = has_explanation_page(course, self.step, with_correction=self._shows_corrections)
        return self.content == "result" and is_explained

    def _turn(self, by: int) -> bool:
        has_pages = self.content not in ("work", "live") and not self._is_scrolled_to_answer
        return has_pages and self.page.drawn == self._page_key and self.page.turn(by)

    def show_confirmation(self, confirmation: Confirmation | None) -> None:
        """Show a question for the presenter, or for None remove it."""
        if self.is_attached and self.app.is_running:
            show_confirmation(self.app, self.presentation.confirmations)

    async def open_shell(self, node: str, user: User) -> None:
        """Show a shell that waits at its prompt; raises LabError."""
        self._typed_step = self.presentation.step.id
        # The shell needs its size before it is opened.
        self.draw()
        await self.shells.prepare_shell(self.presentation.playlist.course.lesson_of(self._typed_step).id, node, user)

    def fit_command(self, command: str) -> str:
        """Return a command with line breaks between words, so that the terminal does not wrap it inside a word."""
        return self.shells.fit_command(command)

    def type_text(self, text: str) -> None:
        """Type at the prompt, without running anything."""
        self.shells.type_text(text)

    def press_enter(self) -> None:
        """Run the typed command."""
        self.shells.enter(prints_table=has_table(self.presentation.step.expect))

    def clear_input(self) -> None:
        """Delete text that was typed and not run."""
        self.shells.clear_input()

    @property
    def prompts(self) -> int:
        """The number of prompts that the shell has shown."""
        shell = self.shells.presented_shell
        return 0 if shell is None else shell.prompts

    @property
    def problem(self) -> str:
        """Why the shell cannot be used; empty if it can."""
        return self.shells.problem

    @property
    def untracked_reason(self) -> str:
        """Why the shell's commands are not tracked; empty if they are."""
        shell = self.shells.presented_shell
        return "" if shell is None else shell.untracked_reason
