"""The status of a presentation, as the presenter's notes show it in a second terminal.

A page is a step that the audience sees; setup steps are the scripts that pghalab runs between pages. A goal is the
author's sentence that labels some checks of a step. On a detour, the presenter shows another lesson and then returns.
The recap at the end lists each lesson's rule to remember.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Literal

from pghalab.cluster.tables import Line, fit_line, format_cell, measure_line
from pghalab.cluster.write_status import describe_writes
from pghalab.codec import STORED_NAME
from pghalab.course.asides import split_text
from pghalab.course.goals import list_goals
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.answers import describe_withheld_answer
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.findings import FindingStatus
from pghalab.presenter.next_action import describe_next_action
from pghalab.presenter.recap import format_title
from pghalab.presenter.shown_cluster import hide_bootstrap_alarms, hide_countdown
from pghalab.presenter.time_slot import Omission, suggest_omissions
from pghalab.presenter.waits import WaitStatus, find_wait
from pghalab.presenter.warnings import list_warnings
from pghalab.session.events import SessionEvent
from pghalab.text import format_count

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation
    from pghalab.session.session import Session
    from pghalab.session.state import SessionState

Phase = Literal["title", "say", "typing", "ready", "running", "seen", "stopped", "moving", "recap", "over"]
"""What the audience sees of a step, in this order.

- `title`: the title page, before the first step.
- `say`: its title and text, or the question with its choices; `typing`: the command being typed; `ready`: the complete
  command; `running`: its output; `seen`: the result, or the answer.
- `stopped`: a problem; the presenter decides how to continue.
- `moving`: missing steps are running, or a snapshot is being restored.
- `recap`: the lessons' rules to remember, after the last step; `over`: the presentation is over.
"""


@dataclass(frozen=True, slots=True)
class CommandStatus:
    """The command of a presented step, with the user and the node that run it."""

    step: str
    who: str
    """`postgres@pgha1` or `root on every node`; empty for actions on the lab itself."""
    text: str


@dataclass(frozen=True, slots=True)
class CheckStatus:
    """The result of one check."""

    check: str
    ok: bool
    known: bool
    """False if the check could not run."""
    actual: str = field(metadata={STORED_NAME: "saw"})
    node: str = ""


@dataclass(frozen=True, slots=True)
class GoalStatus:
    """A goal of a step, with this lab's node names filled in."""

    text: str
    reached: bool


@dataclass(frozen=True, slots=True)
class QuestionStatus:
    """The question on the audience's screen."""

    text: str
    options: tuple[str, ...]
    right: int
    """Index into `options`."""
    explain: tuple[str, ...]
    """One explanation for each option."""
    revealed: bool
    votes: tuple[int, ...] = ()
    """The votes for each option, once there are any."""


@dataclass(frozen=True, slots=True)
class SlotStatus:
    """The presenter's time slot, compared with the planned duration."""

    seconds: int
    spare_seconds: int
    """Seconds of the slot that will be left after the remaining steps; negative if they do not fit."""
    omissions: tuple[Omission, ...]


@dataclass(frozen=True, slots=True)
class PresentationStatus:
    """The status of a presentation at one moment."""

    lesson: str
    """The id of the lesson."""
    number: int
    lesson_title: str
    step: str
    """The id of the step."""
    title: str
    at: int
    """The number of the step in its lesson, from 1."""
    of: int
    phase: Phase
    does: str
    """What the Continue key does now, such as `run the command`."""
    command: CommandStatus | None = None
    """The step's command, with placeholders filled in as far as they are known."""
    next_step: str = ""
    """The id of the next step that is a page; empty after the last one."""
    next_title: str = ""
    next_command: CommandStatus | None = None
    elapsed: float = 0.0
    """Seconds since the start."""
    planned: float = 0.0
    """Planned seconds for the whole presentation."""
    remaining: float = 0.0
    """Planned seconds for the current step and all later ones."""
    headline: str = ""
    """The cluster's state in one line."""
    checks: tuple[CheckStatus, ...] = ()
    """The last results of the step's checks."""
    warnings: tuple[str, ...] = ()
    """Warnings for the presenter, most severe first."""
    notes: str = ""
    """The lesson's notes for the presenter."""
    commands: tuple[CommandStatus, ...] = ()
    """The commands run so far, oldest first; limited to the last ones."""
    question: QuestionStatus | None = None
    estimates: int = 0
    """Viewers who have sent an estimate for this step."""
    looking: str = ""
    """The id of the earlier step on the screen; empty if the current step is shown."""
    paused: bool = False
    black: bool = False
    """The audience sees a black screen."""
    own_shell: bool = False
    """The presenter is typing in a shell."""
    auto: bool = False
    """The presentation continues automatically."""
    speed: float = 1.0
    """The speed of typing and pauses; 1 is normal."""
    viewers: int = 0
    """Browsers that show the audience's page."""
    page_address: str = ""
    """The URL of the audience's web page; empty if it is not served."""
    for_step: float = 0.0
    """Planned seconds for the current step."""
    goals: tuple[GoalStatus, ...] = ()
    """Empty if the step's author wrote none."""
    slot: SlotStatus | None = None
    wait: WaitStatus | None = None
    readiness: str = ""
    """How far the lab is prepared in the background for the first lesson with a command; empty once that has begun."""
    findings: tuple[FindingStatus, ...] = ()
    confirmation: Confirmation | None = None
    """The question that the presenter has to answer first."""
    detour: str = ""
    """The position to which a detour returns; empty if there is no detour."""
    is_left_out: bool = False
    """The step's command did not run, because its goals were already reached."""


@dataclass(frozen=True, slots=True)
class PresentationChanged(SessionEvent):
    """The status of the presentation changed; published every second while time passes."""

    status: PresentationStatus


TITLE_PAGE = "Title page"
LEFT_OUT = "Not run, because its goal was already reached."
MAX_COMMANDS = 100
MAX_COMMAND_CHARACTERS = 1_000
"""Maximum characters of an earlier command."""


def build_status(presentation: Presentation) -> PresentationStatus:
    """Return the presentation's current status."""
    session = presentation.session
    playlist = presentation.playlist
    step = presentation.step
    state = session.state
    lesson = playlist.course.lesson_of(step.id)
    next_step = playlist.find_page(presentation.index + 1)
    page = presentation.history.page
    results = state.statuses[step.id].results if _shows_checks(presentation) else ()
    checks = tuple(
        CheckStatus(state.text(result.check), result.ok, result.known, result.actual, result.node or "")
        for result in results
    )
    commands = tuple(
        CommandStatus(command.step, command.who, command.text[:MAX_COMMAND_CHARACTERS])
        for command in presentation.player.commands[-MAX_COMMANDS:]
    )
    elapsed = float(int(presentation.elapsed))
    # A detour is not a part of the plan.
    place = presentation.detour or presentation
    remaining = 0.0 if presentation.has_ended else place.playlist.planned_seconds_from(place.index)
    status = PresentationStatus(
        lesson=lesson.id,
        number=lesson.number,
        lesson_title=state.text(lesson.title),
        step=step.id,
        title=state.text(step.title),
        at=lesson.get_page_number(step),
        of=len(lesson.pages),
        phase=presentation.phase,
        does=describe_next_action(presentation),
        command=_build_command(session, step),
        next_step=next_step.id if next_step is not None else "",
        next_title=state.text(next_step.title) if next_step is not None else "",
        next_command=_build_command(session, next_step) if next_step is not None else None,
        elapsed=elapsed,
        planned=place.playlist.planned_seconds_from(0),
        remaining=remaining,
        for_step=place.playlist.planned_seconds_from(place.index)
        - place.playlist.planned_seconds_from(place.index + 1),
        headline=cluster_line(session),
        checks=checks,
        warnings=list_warnings(presentation, next_step),
        notes=state.text(_join_notes(step)),
        commands=commands,
        question=_build_question(presentation, step, presentation.phase),
        looking=page[0].id if page is not None else "",
        paused=presentation.paused,
        black=presentation.black,
        own_shell=presentation.own_shell,
        auto=presentation.auto,
        speed=presentation.typing_speed.speed,
        estimates=len(presentation.estimates.get(step.id, ())),
        viewers=state.viewers,
        page_address=state.page_address,
        goals=list_shown_goals(presentation, step),
        slot=_build_slot(presentation, elapsed + remaining),
        wait=find_wait(presentation),
        readiness=_describe_readiness(presentation),
        findings=presentation.findings.current,
        confirmation=presentation.confirmations.current,
        detour=_describe_detour(presentation),
        is_left_out=presentation.phase == "seen" and step.id in presentation.player.left_out_steps,
    )
    if page is not None:
        return _show_earlier_page(status, presentation, *page)
    if presentation.phase == "title":
        return _show_title_page(status, presentation)
    return _add_recap(status, presentation)


def _show_title_page(status: PresentationStatus, presentation: Presentation) -> PresentationStatus:
    """Return the status for the title page, with the first page as the next step."""
    first = presentation.playlist.find_page(0) or presentation.step
    return replace(
        status,
        title=TITLE_PAGE,
        notes="The clock starts with the first page.",
        command=None,
        question=None,
        goals=(),
        next_step=first.id,
        next_title=presentation.session.state.text(first.title),
        next_command=None,
    )


def _show_earlier_page(
    status: PresentationStatus, presentation: Presentation, step: Step, phase: Phase
) -> PresentationStatus:
    """Return the status with the position, notes and goals of `step`, an earlier page that is being shown again."""
    state = presentation.shown_state
    moment = presentation.history.moment
    lesson = presentation.playlist.course.lesson_of(step.id)
    return replace(
        status,
        number=lesson.number,
        lesson_title=state.text(lesson.title),
        title=state.text(step.title),
        at=lesson.get_page_number(step),
        of=len(lesson.pages),
        notes=state.text(_join_notes(step)),
        command=None,
        question=_build_question(presentation, step, phase),
        estimates=len(presentation.estimates.get(step.id, ())),
        checks=(),
        goals=list_shown_goals(presentation, step) if moment is None else moment.goals,
        is_left_out=moment is not None and moment.is_left_out,
    )


def _describe_readiness(presentation: Presentation) -> str:
    if presentation.opening is not None:
        return presentation.opening.describe()
    return "✓ These lessons need no lab." if presentation.phase == "title" else ""


def _describe_detour(presentation: Presentation) -> str:
    detour = presentation.detour
    if detour is None:
        return ""
    if detour.phase == "title":
        return "the title page"
    return f"lesson {detour.lesson.number}, step {detour.lesson.get_page_number(detour.step)}"


def _add_recap(status: PresentationStatus, presentation: Presentation) -> PresentationStatus:
    """Return the status with the recap that the projector shows at the end, in place of the last step."""
    rules = presentation.shown_rules
    if not rules:
        return status
    notes = "\n\n".join(f"{rule.lesson}: {rule.text}" for rule in rules)
    if presentation.phase != "recap":
        # The presenter still needs the state of the setup step.
        return replace(status, notes=notes)
    title = format_title(presentation.recap_index, len(presentation.recap))
    return replace(status, title=title, notes=notes, command=None, question=None, estimates=0, checks=(), goals=())


def _join_notes(step: Step) -> str:
    """Return the notes of a step, and the paragraphs of its text that the projector does not show."""
    text = split_text(step)
    asides = text.asides if step.kind.acts else (*text.asides, *text.after.split("\n\n"))
    paragraphs = [step.notes, *(f"Aside: {aside}" for aside in asides if aside.strip())]
    return "\n\n".join(filter(None, paragraphs))


def _build_slot(presentation: Presentation, needed_seconds: float) -> SlotStatus | None:
    place = presentation.detour or presentation
    playlist = place.playlist
    if playlist.slot_minutes is None:
        return None
    seconds = 60 * playlist.slot_minutes
    spare = round(seconds - needed_seconds)
    text = presentation.session.state.text
    omissions = suggest_omissions(playlist, place.index, -spare)
    return SlotStatus(seconds, spare, tuple(replace(omission, title=text(omission.title)) for omission in omissions))


def _shows_checks(presentation: Presentation) -> bool:
    """Return whether the presenter's notes show the results of the current step's checks.

    They do not before the step has run, because its checks are then expected to fail.
    """
    return presentation.has_run and not presentation.session.state.hides_checks(presentation.step)


def list_shown_goals(presentation: Presentation, step: Step) -> tuple[GoalStatus, ...]:
    """Return the goals of a step, and whether each is reached.

    A goal of the current step only counts as reached once the presenter has run the step, even if it was done before.
    """
    session = presentation.session
    status = session.state.statuses[step.id]
    run = session.task_runner.runs.get(step.id)
    if presentation.history.page == (step, "ready") or (step is presentation.page and presentation.is_in_setup_step):
        status = StepStatus()
    elif step is presentation.step and presentation.phase in ("seen", "recap", "over"):
        status = StepStatus("done")
    elif step is presentation.step:
        has_run = presentation.has_run
        if has_run and run is not None and run.active:
            status = StepStatus(results=run.results)
        elif status.done or not has_run:
            status = StepStatus()
    return tuple(GoalStatus(session.state.text(goal.text), goal.reached) for goal in list_goals(step, status))


def describe_setup_step(presentation: Presentation) -> str:
    """Return the line of progress of the current step; empty unless it is a setup step."""
    if not presentation.is_in_setup_step or presentation.is_preparing or presentation.phase == "moving":
        return ""
    title = presentation.session.state.text(presentation.step.title)
    match presentation.phase:
        case "say" if not presentation.player.preparing:
            return f"○ First: {title}"
        case "seen":
            return f"✓ {title}"
        case "stopped":
            return f"◇ {title}: not done"
        case _:
            return f"◐ {title}…"


def describe_vote(presentation: Presentation) -> str:
    """Return where the audience can answer the open question, and how many have; empty if they cannot."""
    step = presentation.step
    address = presentation.session.state.page_address
    if not address or presentation.phase != "say":
        return ""
    if isinstance(step.kind, QuestionStep):
        return f"Vote at {address} · {format_count(sum(presentation.votes), 'vote')}"
    if isinstance(step.kind, EstimateStep):
        return f"Answer at {address} · {format_count(len(presentation.estimates.get(step.id, ())), 'estimate')}"
    return ""


def cannot_write(state: SessionState) -> bool:
    """Return whether the cluster exists and rejects the writes of the sample workload."""
    status = describe_writes(hide_bootstrap_alarms(state.cluster))
    return status is not None and status.tone == "bad"


def cluster_line(session: Session) -> str:
    """Return the cluster's state in one line, without problems of the presenter's machine: the audience sees it too."""
    state = session.state
    line = state.headline(_describe_lab_error(state), cluster=hide_bootstrap_alarms(state.cluster))
    return "".join(map(format_cell, line))


def fit_bottom_line(
    state: SessionState, lesson: Lesson, step: Step, width: int, *, has_countdown: bool = True
) -> tuple[str, Line]:
    """Return the position in the lesson and the cluster's state, which together have at most `width` columns.

    The lesson's title is dropped if a problem of the cluster would not fit. The whole position is dropped if the
    cluster's state would still be cut off. `has_countdown` includes the seconds until the leader key expires.
    """
    cluster = hide_bootstrap_alarms(state.cluster)
    if not has_countdown:
        cluster = hide_countdown(cluster)
    line = state.headline(_describe_lab_error(state), has_name=False, cluster=cluster)
    position = f"{lesson.get_page_number(step)}/{len(lesson.pages)}"
    place = f"{state.text(lesson.title)} · {position}"
    fitted = fit_line(line, width - len(place))
    is_cut = measure_line(fitted) > width - len(place)
    if is_cut or any(cell.tone in ("warn", "bad") and cell not in fitted for cell in line):
        place = position
        fitted = fit_line(line, width - len(place))
    return (place, fitted) if measure_line(fitted) <= width - len(place) else ("", fit_line(line, width))


def _describe_lab_error(state: SessionState) -> str:
    return "lab not reachable" if state.lab_error is not None else ""


def _build_command(session: Session, step: Step) -> CommandStatus | None:
    """Return a step's command as it is typed; None if the step only has text or a question.

    A step that does something without a command, such as creating the nodes, gets a description instead.
    """
    card = step.kind.card
    command = session.get_command(step)
    return None if card is None else CommandStatus(step.id, command.who, command.text or card.text)


def _build_question(presentation: Presentation, step: Step, phase: Phase) -> QuestionStatus | None:
    kind = step.kind
    text = presentation.shown_state.text
    if not isinstance(kind, QuestionStep):
        return None
    revealed = phase not in ("moving", "say") and not describe_withheld_answer(presentation, step)
    choices = tuple(map(text, kind.choices))
    explain = tuple(map(text, kind.explain))
    return QuestionStatus(
        text(kind.text), choices, kind.right, explain, revealed, presentation.votes_by_step.get(step.id, ())
    )
