"""The presenter's notes, which `pghalab notes` shows in a second terminal."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from pghalab.course.asides import split_text
from pghalab.course.events import CheckResult
from pghalab.course.models import Step
from pghalab.course.steps import QuestionStep
from pghalab.presenter.confirmation import Confirmation
from pghalab.presenter.findings import FindingStatus
from pghalab.presenter.next_action import describe_next_action
from pghalab.presenter.opening import describe_readiness
from pghalab.presenter.position import STOPS, Phase, Position
from pghalab.presenter.recap import format_title
from pghalab.presenter.shown_cluster import cluster_line
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import CommandStatus, GoalStatus, WaitStatus
from pghalab.presenter.switches import Switches
from pghalab.presenter.time_slot import Omission, suggest_omissions
from pghalab.presenter.warnings import list_warnings
from pghalab.session.session import Session

TITLE_PAGE = "Title page"
MAX_COMMANDS = 8


@dataclass(frozen=True, slots=True)
class QuestionStatus:
    """The question on the audience's screen."""

    options: tuple[str, ...]
    right: int
    """Index into `options`."""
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
class PresenterNotes:
    """The content of the notes at one moment."""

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
    checks: tuple[CheckResult, ...] = ()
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
    switches: Switches = field(default_factory=Switches)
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


def build_notes(slide: Slide) -> PresenterNotes:
    """Return the notes for the page on the projector."""
    notes = _build_step_notes(slide)
    position = slide.position
    if position.earlier is not None:
        capture = slide.capture()
        return replace(
            notes, looking=slide.step.id, command=None, checks=(), goals=capture.goals, is_left_out=capture.is_left_out
        )
    if position.phase == "title":
        hint = "The clock starts with the first page."
        return replace(notes, title=TITLE_PAGE, notes=hint, command=None, question=None, goals=(), next_command=None)
    if not slide.rules:
        return notes
    rules = "\n\n".join(f"{rule.lesson}: {rule.text}" for rule in slide.rules)
    if position.phase != "recap":
        # The presenter still needs the state of the setup step.
        return replace(notes, notes=rules)
    title = format_title(position.recap_page, len(slide.recap))
    return replace(notes, title=title, notes=rules, command=None, question=None, estimates=0, checks=(), goals=())


def _build_step_notes(slide: Slide) -> PresenterNotes:
    session = slide.session
    state = slide.state
    status = slide.status
    position = status.position
    step = position.step if position.earlier is None else position.earlier.step
    lesson = state.course.lesson_of(step.id)
    next_step = position.playlist.find_page(0 if position.phase == "title" else position.index + 1)
    # A detour is not a part of the plan.
    planned = position.main
    plan = planned.playlist.planned_seconds_from
    elapsed = 0.0 if planned.phase == "title" else float(status.seconds)
    remaining = 0.0 if position.has_ended else plan(planned.index)
    return PresenterNotes(
        lesson_title=state.text(lesson.title),
        step=position.step.id,
        title=state.text(step.title),
        at=lesson.get_page_number(step),
        of=len(lesson.pages),
        phase=position.phase,
        does=describe_next_action(slide),
        command=_build_command(session, step),
        next_step=next_step.id if next_step is not None else "",
        next_title=session.state.text(next_step.title) if next_step is not None else "",
        next_command=_build_command(session, next_step) if next_step is not None else None,
        elapsed=elapsed,
        planned=plan(0),
        remaining=remaining,
        for_step=plan(planned.index) - plan(planned.index + 1),
        headline=cluster_line(session.state),
        checks=_list_checks(slide),
        warnings=list_warnings(slide),
        notes=state.text(_join_notes(step)),
        commands=status.player.commands[-MAX_COMMANDS:],
        question=_build_question(slide, step),
        switches=status.switches,
        estimates=len(status.estimates_by_step.get(step.id, ())),
        viewers=state.viewers,
        page_address=state.page_address,
        goals=slide.list_goals(step),
        slot=_build_slot(session, planned, elapsed + remaining),
        wait=status.wait,
        readiness=describe_readiness(session, position),
        findings=status.findings,
        confirmation=status.confirmation,
        detour=_describe_origin(position.active) if position.is_detour else "",
        is_left_out=position.phase == "result" and step.id in status.player.left_out_steps,
    )


def _list_checks(slide: Slide) -> tuple[CheckResult, ...]:
    """Return the results of the current step's checks; none before it has run, because they are expected to fail."""
    state = slide.session.state
    step = slide.position.step
    if not slide.position.has_run or state.hides_checks(step):
        return ()
    return tuple(replace(result, check=state.text(result.check)) for result in state.statuses[step.id].results)


def _describe_origin(origin: Position) -> str:
    if origin.phase == "title":
        return "the title page"
    place = f"lesson {origin.lesson.number}, step {origin.lesson.get_page_number(origin.step)}"
    if origin.phase == "running":
        return f"{place}, which is still running"
    return f"{place}, which has stopped" if origin.phase in STOPS else place


def _join_notes(step: Step) -> str:
    """Return the notes of a step, and the paragraphs of its text that the projector does not show."""
    text = split_text(step)
    asides = text.asides if step.kind.acts else (*text.asides, *text.after.split("\n\n"))
    paragraphs = [step.notes, *(f"Aside: {aside}" for aside in asides if aside.strip())]
    return "\n\n".join(filter(None, paragraphs))


def _build_slot(session: Session, position: Position, needed_seconds: float) -> SlotStatus | None:
    playlist = position.playlist
    if playlist.slot_minutes is None:
        return None
    seconds = 60 * playlist.slot_minutes
    spare = round(seconds - needed_seconds)
    text = session.state.text
    omissions = suggest_omissions(playlist, position.index, -spare)
    return SlotStatus(seconds, spare, tuple(replace(omission, title=text(omission.title)) for omission in omissions))


def _build_command(session: Session, step: Step) -> CommandStatus | None:
    """Return a step's command as it is typed; None if the step only has text or a question.

    A step that does something without a command, such as creating the nodes, gets a description instead.
    """
    card = step.kind.card
    command = session.get_command(step)
    return None if card is None else CommandStatus(step.id, command.who, command.text or card.text)


def _build_question(slide: Slide, step: Step) -> QuestionStatus | None:
    kind = step.kind
    if not isinstance(kind, QuestionStep):
        return None
    choices = tuple(map(slide.state.text, kind.choices))
    votes = slide.status.votes_by_step.get(step.id, ())
    return QuestionStatus(choices, kind.right, slide.shows_answer, votes)
