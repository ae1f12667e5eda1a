"""The data model of the instructor's board: the participants, the group's progress and the answers to questions.

The terminal, the web page and `--json` all show the same `Board`.

A question is a step of a lesson that asks for one of several options, or for a numeric estimate.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import Literal

from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.status.messages import LabProblem, ParticipantAnswer, ParticipantStatus, RecentCommand, ShownGoal
from pghalab.cluster.health import Health
from pghalab.course.audience_answers import AudienceAnswers, ValueCount, compare_estimates, count_estimates
from pghalab.course.models import Course, Step
from pghalab.course.steps import EstimateStep, QuestionStep

MIN_PLANNED_SECONDS = 120.0
"""Seconds that every participant has for a step, even if less is planned: not everyone reads fast."""
Presence = Literal["here", "away", "closed"]
"""`here`: a browser shows the console; `away`: the console runs without one; `closed`: the console is closed."""


@dataclass(frozen=True, slots=True)
class BoardRow:
    """One participant."""

    number: int
    name: str
    lab: str
    presence: Presence = "closed"
    lesson: str = ""
    """`8 Start etcd`; empty if no step was opened yet."""
    step: str = ""
    """The title of the step."""
    place: str = ""
    """The number of the step in its lesson: `3/9`."""
    minutes: int = 0
    """The time that the participant has spent in this step."""
    planned: int = 0
    """The minutes that are planned for this step."""
    late: bool = False
    """The step is not done and takes longer than planned."""
    failures: int = 0
    hints: int = 0
    cluster: str = ""
    """The cluster's state in one line."""
    health: Health = "unknown"
    waiting: int | None = None
    """Minutes since the participant asked for help; None if they need none."""
    paused: bool = False
    activity: str = ""
    """What the server is doing with the lab, such as `moving to lesson 15`, or why that failed."""
    in_drill: bool = False
    """The lesson has broken the cluster on purpose. The field's name is a key of `pghalab class --json`."""
    failed_steps: tuple[str, ...] = ()
    """The steps of the class so far that the participant has left after a failure: `14 Restart the replicas`."""
    skipped_steps: tuple[str, ...] = ()
    """The other steps with a command that the participant has moved past without completing them."""
    goals: tuple[ShownGoal, ...] = ()
    """The goals on the participant's screen; empty once the step is done, and while the console is closed."""
    commands: tuple[RecentCommand, ...] = ()
    """The last commands, the oldest first; empty while the console is closed."""

    @property
    def undone(self) -> int:
        """The number of failed and skipped steps."""
        return len(self.failed_steps) + len(self.skipped_steps)


@dataclass(frozen=True, slots=True)
class LessonCount:
    """How many participants are in a lesson."""

    number: int
    title: str
    participants: int


@dataclass(frozen=True, slots=True)
class PollOption:
    """One of the choices of a multiple-choice question."""

    text: str
    votes: int
    right: bool


@dataclass(frozen=True, slots=True)
class Poll:
    """A question of the course with the answers of the class."""

    step: str
    lesson: str
    question: str
    answered: int
    options: tuple[PollOption, ...] = ()
    """Empty for an estimate."""
    estimates: tuple[ValueCount, ...] = ()
    """In ascending order, with the measured value, if there is one, inserted at its position."""


@dataclass(frozen=True, slots=True)
class Board:
    """Everything that the instructor sees."""

    address: str = ""
    """The URL that participants open to join."""
    free: int = 0
    """The number of labs that no participant has taken yet."""
    rows: tuple[BoardRow, ...] = ()
    """Participants who ask for help come first, then those who are late, then those with failed or skipped steps."""
    lessons: tuple[LessonCount, ...] = ()
    """From the first to the last lesson in which there is a participant."""
    polls: tuple[Poll, ...] = ()
    """The newest lesson first."""
    activity: str = ""
    """What the server is doing for the whole class, such as creating labs."""
    problem: str = ""
    """Why the last command failed."""
    ready: int = 0
    """The number of labs that were created."""
    page: str = ""
    """The URL of the board as a web page."""
    forecast: str = ""
    """A sentence that predicts the lesson in which the group will be at lunch; empty if that is unknown."""
    ended: bool = False
    """The class has ended, so this is the last board."""
    address_note: str = ""
    """The note that is shown with `address`, such as how to get past the browser's warning; empty without one."""


@dataclass(frozen=True, slots=True)
class LabState:
    """The state of a participant's lab: whether its console is open in a browser, and whether it is paused or busy."""

    presence: Presence = "closed"
    paused: bool = False
    activity: str = ""


@dataclass(frozen=True, slots=True)
class ClassSnapshot:
    """Everything from which the board is built. In a class on several machines, each machine provides one."""

    participants: tuple[Participant, ...] = ()
    statuses: Mapping[str, ParticipantStatus] = field(default_factory=dict)
    """The status of each participant, by the name of the lab."""
    labs: Mapping[str, LabState] = field(default_factory=dict)
    activity: str = ""
    problem: str = ""


def build_rows(
    classroom: Classroom, statuses: Mapping[str, ParticipantStatus], labs: Mapping[str, LabState], now: float
) -> tuple[BoardRow, ...]:
    """Return a row for each participant, in the order in which they need the instructor.

    `statuses` and `labs` are by the name of the lab.
    """

    def find_status(participant: Participant) -> ParticipantStatus:
        return statuses.get(participant.lab, ParticipantStatus())

    def urgency(participant: Participant) -> tuple[int, float, str, int]:
        status = find_status(participant)
        if participant.help_since:
            return 0, participant.help_since, "", participant.number
        if _is_late(status, now):
            return 1, status.since + _allowed_seconds(status), "", participant.number
        return 2, -len(status.undone), participant.name.casefold(), participant.number

    taken = sorted((participant for participant in classroom.participants if not participant.free), key=urgency)
    return tuple(
        _build_row(participant, find_status(participant), labs.get(participant.lab, LabState()), now)
        for participant in taken
    )


def _allowed_seconds(status: ParticipantStatus) -> float:
    return max(status.planned, MIN_PLANNED_SECONDS)


def _is_late(status: ParticipantStatus, now: float) -> bool:
    return bool(status.step) and not status.settled and now - status.since > _allowed_seconds(status)


def _build_row(participant: Participant, status: ParticipantStatus, lab: LabState, now: float) -> BoardRow:
    has_step = bool(status.step)
    # The last report of a closed console may describe a lab that was replaced since.
    is_current = lab.presence != "closed"
    return BoardRow(
        number=participant.number,
        name=participant.name,
        lab=participant.lab,
        presence=lab.presence,
        lesson=f"{status.number} {status.lesson_title}" if has_step else "",
        step=status.title,
        place=f"{status.at}/{status.of}" if has_step else "",
        minutes=_minutes(now - status.since) if has_step else 0,
        planned=_minutes(_allowed_seconds(status)) if has_step else 0,
        late=_is_late(status, now),
        failures=status.failures,
        hints=status.hints,
        cluster=status.headline.removeprefix(f"lab {participant.lab} · "),
        health=status.health,
        waiting=_minutes(now - participant.help_since) if participant.help_since else None,
        paused=lab.paused,
        activity=lab.activity,
        in_drill=status.in_drill and status.health in ("broken", "degraded"),
        failed_steps=tuple(step.title for step in status.undone if step.failed),
        skipped_steps=tuple(step.title for step in status.undone if not step.failed),
        goals=status.goals if is_current else (),
        commands=status.commands if is_current else (),
    )


def describe_incomplete_steps(row: BoardRow) -> str:
    """Return the numbers of a participant's failed and skipped steps, then their titles."""
    counts = f"{len(row.failed_steps)} failed, {len(row.skipped_steps)} skipped"
    return f"not done so far: {counts} · {'; '.join((*row.failed_steps, *row.skipped_steps))}"


def describe_diagnosis(problems: Sequence[LabProblem], status: ParticipantStatus) -> str:
    """Return the problems of a lab with their fixes. A lab without any can still fail the goals of its step."""
    if not problems:
        verdict = "The diagnosis found no known mistake in the lab."
        return f"The step is not done: see its goals. {verdict}" if status.goals else verdict
    return "\n\n".join(
        "\n  ".join([f"{'✗' if problem.known else '?'} {problem.text}", *problem.fix.splitlines()])
        for problem in problems
    )


def _minutes(seconds: float) -> int:
    return max(0, int(seconds // 60))


def count_lessons(
    classroom: Classroom, statuses: Mapping[str, ParticipantStatus], course: Course
) -> tuple[LessonCount, ...]:
    """Return how many participants are in each lesson, from the first to the last one that has any."""
    taken = (statuses.get(participant.lab) for participant in classroom.participants if not participant.free)
    counts = Counter(status.lesson for status in taken if status is not None)
    indexes = [index for index, lesson in enumerate(course.teaching_order) if counts[lesson.id]]
    if not indexes:
        return ()
    lessons = course.teaching_order[indexes[0] : indexes[-1] + 1]
    return tuple(LessonCount(lesson.number, lesson.title, counts[lesson.id]) for lesson in lessons)


def merge_answers(
    earlier: Iterable[ParticipantAnswer], current: Iterable[ParticipantAnswer]
) -> tuple[ParticipantAnswer, ...]:
    """Return a participant's answers, at most one for each question, from `earlier` and `current`.

    Restoring a lab to another lesson discards the answers that are stored in it, so the earlier ones are kept here. For
    a multiple-choice question that was answered twice, the first vote counts.
    """
    merged = {answer.step: answer for answer in earlier}
    for answer in current:
        # A prepared lab has measured values, but no answers. A question that is answered again keeps its first vote.
        previous = merged.get(answer.step)
        if previous is None or answer.estimate is not None or (answer.choice is not None and previous.choice is None):
            merged[answer.step] = answer
    return tuple(merged.values())


def collect_answers(statuses: Iterable[ParticipantStatus], course: Course) -> tuple[AudienceAnswers, ...]:
    """Return the answers of the class to each question that has any, in the order of the course."""
    by_step = defaultdict(list)
    for status in statuses:
        for answer in status.answers:
            by_step[answer.step].append(answer)
    collected = []
    for step in course.steps:
        answers = by_step[step.id]
        if isinstance(step.kind, QuestionStep):
            choices = [answer.choice for answer in answers]
            votes = tuple(choices.count(option) for option in range(len(step.kind.choices)))
            if any(votes):
                collected.append(AudienceAnswers(step.id, votes=votes))
        elif isinstance(step.kind, EstimateStep):
            estimates = tuple(sorted(answer.estimate for answer in answers if answer.estimate is not None))
            measured = [answer.measured for answer in answers if answer.measured is not None]
            if estimates:
                middle = median(measured) if measured else None
                collected.append(AudienceAnswers(step.id, estimates=estimates, measured=middle))
    return tuple(collected)


def build_polls(answers: Iterable[AudienceAnswers], course: Course) -> tuple[Poll, ...]:
    """Return the questions with the answers of the class, the newest lesson first."""
    polls = [_build_poll(tally, course.step(tally.step), course) for tally in answers]
    return tuple(reversed(polls))


def _build_poll(answers: AudienceAnswers, step: Step, course: Course) -> Poll:
    lesson = course.lesson_of(step.id)
    kind = step.kind
    title = f"{lesson.number} {lesson.title}"
    if isinstance(kind, EstimateStep):
        if answers.measured is None:
            estimates = count_estimates(answers.estimates, kind.unit)
        else:
            estimates = compare_estimates(answers.estimates, answers.measured, kind.unit)
        return Poll(step.id, title, kind.text, answered=len(answers.estimates), estimates=estimates)
    assert isinstance(kind, QuestionStep)
    options = tuple(
        PollOption(text, votes, index == kind.right)
        for index, (text, votes) in enumerate(zip(kind.choices, answers.votes, strict=False))
    )
    return Poll(step.id, title, kind.text, sum(answers.votes), options)
