"""The screen of a presentation, which takes the presenter's keys. `projector.py` draws its content."""

from __future__ import annotations

from typing import ClassVar, cast

from textual import events, on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.screen import ModalScreen

from pghalab.course.models import Step
from pghalab.keymap import format_key
from pghalab.lab.types import LabError
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.screens.app import PresentingApp
from pghalab.presenter.screens.cluster_views import MIN_WIDE_COLUMNS
from pghalab.presenter.screens.dialogs import ChooseLesson, PresenterWarnings, RemoteConfirm
from pghalab.presenter.screens.projector import ProjectorView
from pghalab.presenter.screens.redaction import OutputRedactor
from pghalab.presenter.screens.work_area import MIN_PADDED_COLUMNS
from pghalab.presenter.status import PresentationChanged
from pghalab.presenter.switches import Key
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.screens.base import ConsoleScreen, on_session_event
from pghalab.session.events import ClusterUpdated, LabCommandProgressed, OutputContinued, RunProgressed, StatesChanged
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView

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
MIN_SCREEN_CELLS = (80, 24)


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
        """`start` is the first step. `auto`, `loop` and `titled` are as in `Presentation`.

        `alone`: the console was opened for the presentation and closes with it.
        """
        super().__init__()
        self._leaves_console = alone
        self._returns_to_console = False
        self._start = start
        session = self.console.session
        with_correction = self.console.pane_layout.source_text
        self.projector = ProjectorView(session, lambda: self.presentation.status, with_correction=with_correction)
        self.presentation: Presentation = Presentation(
            session, playlist, self.projector, typing_speed=typing_speed, auto=auto, loop=loop, titled=titled
        )
        self._shows_keys = False
        self._has_own_shell = False
        """Whether the presenter is using a separate shell, and not the one into which the presentation types."""

    @property
    def console(self) -> PresentingApp:
        """The app, with its type."""
        return cast("PresentingApp", self.app)

    def compose(self) -> ComposeResult:
        """Create the projector."""
        yield self.projector

    def on_mount(self) -> None:
        """Start the presentation."""
        self.console.set_presentation(self.presentation)
        self.projector.shell.redactor = OutputRedactor(self.console.hide_private_data())
        self.set_interval(1.0, self.projector.tick)
        self.run_worker(self.presentation.run(self._start), group="presentation", exit_on_error=False)

    def on_unmount(self) -> None:
        """End the presentation and restore the console."""
        self.console.unfinished_lessons = () if self._returns_to_console else self.presentation.unfinished_lessons
        self.presentation.close()
        self.console.set_presentation(None)
        self.console.show_private_data()

    # Controls

    def action_press(self, key: Key) -> None:
        """Pass a key to the presentation."""
        self.presentation.press(key)

    def action_out(self) -> None:
        """Go back one level: from an earlier step to the current one, or from a detour to the original lesson.

        If there is nothing to go back from, ask whether to end the presentation.
        """
        if self.presentation.show_step() or self.presentation.end_detour():
            return
        if self.presentation.position.has_ended:
            self._leave()
            return

        question = format_keys(
            self, "End the presentation? {demo-end.continue} continues, {demo-end.end} twice ends it."
        )
        self.app.push_screen(RemoteConfirm(question, "End it"), lambda end: self._leave() if end else None)

    def action_by_keys(self) -> None:
        """Switch between automatic typing and typing one character with every key."""
        self.presentation.set_switches(by_keys=not self.presentation.switches.by_keys)

    @work(group="jump", exclusive=True, exit_on_error=False)
    async def action_jump(self) -> None:
        """Ask for a lesson and go there."""
        slide = self.presentation.slide
        selected = slide.position.active.lesson if slide.position.is_detour else slide.lesson
        dialog = ChooseLesson(slide.playlist.course.teaching_order, selected, self.console.session.state.text)
        lesson_id = await self.app.push_screen_wait(dialog)
        if lesson_id is not None:
            self.presentation.jump(lesson_id)

    def action_why(self) -> None:
        """Show the presenter's warnings on this screen."""
        self.app.push_screen(PresenterWarnings(self.presentation.notes.warnings))

    def _leave(self) -> None:
        position = self.presentation.position
        step = (position.page_step or position.step).id
        if self._leaves_console:
            self.app.call_later(self.app.action_quit)
        else:
            self._returns_to_console = True
            # Before the lesson below sets its step.
            self.console.session.state.shown = ""
            self.app.pop_screen()
            self.console.select_step(step)

    # Content

    def action_cluster(self) -> None:
        """Show all live panes, or the step."""
        self.projector.enlarged_pane = ""
        self.presentation.press("cluster")

    def action_pane(self, name: str) -> None:
        """Enlarge one live pane, or show the step."""
        is_shown = self.presentation.switches.cluster and self.projector.enlarged_pane == name
        self.projector.enlarged_pane = "" if is_shown else name
        self.presentation.set_switches(cluster=not is_shown)
        self.projector.draw()

    def action_hide(self) -> None:
        """Show the step again."""
        self.presentation.show_step()

    def action_show_keys(self) -> None:
        """Show or hide the keys that the presenter presses."""
        self._shows_keys = not self._shows_keys
        self.projector.pressed_keys = ()
        self.projector.draw()

    def note_key(self, event: events.Key) -> None:
        """Note a key press. Keys that are typed into a shell are not shown."""
        if self._shows_keys and not (self.presentation.switches.own_shell and event.is_printable):
            self.projector.pressed_keys = (*self.projector.pressed_keys, format_key(event.key))[-_MAX_SHOWN_KEYS:]
            self.projector.draw()

    def on_key(self, event: events.Key) -> None:
        """In the mode in which each key types one character of the command, type the next one.

        Text for a shell that is still opening is dropped, so that it does not trigger key bindings.
        """
        is_text = event.is_printable or event.key in _TYPES
        if is_text and (self.presentation.switches.own_shell or self.presentation.keystroke()):
            event.stop()
            event.prevent_default()

    def on_descendant_focus(self) -> None:
        """Keep the focus on the presentation, unless the presenter uses a shell."""
        if not self.projector.shell.has_keys:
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
        target = session.state.get_target(self.presentation.position.step)
        has_node = target.node in backend.lab.nodes
        self._has_own_shell = own_shell
        self.presentation.set_switches(own_shell=True)
        if not own_shell:
            self.presentation.player.yield_shell()
        try:
            await self.projector.shell.give_keyboard_to_shell(
                target.node if has_node else next(iter(backend.lab.nodes)),
                target.user if has_node else "postgres",
                own_shell=own_shell,
            )
        except LabError as error:
            self._take_keyboard_back()
            self.presentation.notices.add(str(error))

    def _take_keyboard_back(self) -> None:
        self.projector.shell.take_keyboard_back()
        self.presentation.return_from_shell(touched=not self._has_own_shell)

    @on(ShellPane.Left)
    def _handle_shell_left(self, event: ShellPane.Left) -> None:
        event.stop()
        if self.projector.shell.has_keys:
            self._take_keyboard_back()

    @on(TerminalView.Copied)
    def _copied(self, event: TerminalView.Copied) -> None:
        event.stop()
        self.console.copy(event.text, "the selection")

    # Drawing

    @on_session_event(PresentationChanged, StatesChanged, RunProgressed, OutputContinued, LabCommandProgressed)
    def _draw(self) -> None:
        self.projector.draw()

    @on_session_event(ClusterUpdated)
    def _draw_cluster(self) -> None:
        self.projector.draw_cluster()

    def on_resize(self, event: events.Resize) -> None:
        """Warn the presenter if the terminal is too small."""
        if self.is_mounted and (event.size.width < MIN_SCREEN_CELLS[0] or event.size.height < MIN_SCREEN_CELLS[1]):
            size = f"{event.size.width}x{event.size.height}"
            self.presentation.notices.add(
                f"The terminal has {size}: the audience needs at least {MIN_SCREEN_CELLS[0]}x{MIN_SCREEN_CELLS[1]}.",
                lambda: self.size == event.size,
            )
