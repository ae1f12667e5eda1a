"""The console's side of the audience's page: sends its content to every `pghalab serve` and receives votes.

`pghalab serve` connects to the console's Unix socket as `viewers`. It receives `{"page": …}` with the state of the
cluster and the current step, `{"entry": …}` for each step that changed, and `{"handout": …}` with the lessons to offer.
Secrets are removed before anything is sent. It may send `{"votes": …}`, `{"estimates": …}`, `{"viewers": NUMBER}`
and `{"address": URL}`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import TYPE_CHECKING, Any

from pghalab.cluster.models import ClusterState
from pghalab.cluster.tables import format_cell, join_cells, split_cells
from pghalab.codec import from_json, to_json
from pghalab.course.models import Lesson, Step
from pghalab.course.predictions import list_tested_questions
from pghalab.course.steps import ReadStep, is_page
from pghalab.lab.background import run_in_background
from pghalab.lab.host.json_lines import JsonLines
from pghalab.presenter.answers import describe_withheld_answer, list_untested_questions
from pghalab.presenter.audience.download import HandoutOffer
from pghalab.presenter.audience.entries import (
    RECAP,
    TITLE_ENTRY,
    PageEntry,
    add_results,
    build_entry,
    build_prediction,
    build_recap_entry,
    build_title_entry,
    goal_to_check,
    open_question,
    redact_entry,
    withhold_answer,
)
from pghalab.presenter.audience.page_map import PageMap, build_map
from pghalab.presenter.audience.redaction import AudienceRedactor, machine_names
from pghalab.presenter.opening import build_title_page
from pghalab.presenter.position import has_result_page
from pghalab.presenter.shown_cluster import cannot_write, hide_bootstrap_alarms
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import LEFT_OUT, PresentationChanged, PresentationStatus
from pghalab.session.events import (
    EstimatesReceived,
    QuestionHidden,
    QuestionShown,
    RunFinished,
    SessionEvent,
    VotesCounted,
)
from pghalab.session.live_run import hides_solution
from pghalab.session.steps.conclusion import find_due_conclusion, read_conclusion
from pghalab.session.steps.predictions import describe_hidden_answer
from pghalab.session.steps.step_command import StepCommand

if TYPE_CHECKING:
    from pghalab.session.session import Session

NAME = "viewers"
MAX_SERVERS = 4
MAX_VIEWERS = 100_000
MAX_ADDRESS_CHARACTERS = 200
"""The longest URL that a page server may report."""
MAX_ANSWERS = 2000
"""The most viewers whose answers to one question are counted."""
UPDATE_INTERVAL = 0.2
"""Seconds between two updates of the page."""


@dataclass(frozen=True, slots=True)
class PageStatus:
    """The page's header, with the cluster's state as a line and a map, and the step that the presenter shows."""

    lab: str
    cluster: str
    current: str
    recording: str = ""
    """The date and versions of the recording that replaces the lab, if it is one."""
    alarm: bool = False
    """The cluster rejects the writes of the sample workload."""
    map: PageMap | None = None
    setup_progress: str = ""
    """The progress line of the setup step before the current step; empty if there is none."""


@dataclass(frozen=True, slots=True)
class Votes:
    """The number of votes for each of the answers that a step's multiple-choice question offers."""

    step: str
    counts: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Estimates:
    """The numbers that viewers have guessed for a step that asks for an estimate, such as the length of an outage."""

    step: str
    values: tuple[float, ...]


@dataclass(slots=True)
class ConnectedServer:
    """What one `pghalab serve` has reported."""

    address: str = ""
    """The URL of its page; empty for the server of a class."""
    viewers: int = 0
    votes_by_step: dict[str, tuple[int, ...]] = field(default_factory=dict)
    estimates_by_step: dict[str, tuple[float, ...]] = field(default_factory=dict)


class PageFeed:
    """Builds the page from the session and sends the changes."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._state = session.state
        self._tasks = session.task_runner
        self._slide: Slide | None = None
        """The running presentation, if any. The web page reveals nothing that the projector has not shown."""
        self._servers: dict[JsonLines, ConnectedServer] = {}
        self._status: PageStatus | None = None
        self._built: dict[str, PageEntry] = {}
        self._entries: dict[str, PageEntry] = {}
        """The built entries, redacted."""
        self._question: QuestionShown | None = None
        self._polls_by_step: dict[str, QuestionShown] = {}
        self._votes: dict[str, tuple[int, ...]] = {}
        self._estimates: dict[str, tuple[float, ...]] = {}
        """The audience's estimates, by the step that asked for them."""
        self._changed: set[str] = set()
        """Steps to update although the presenter does not show them."""
        self._secrets: tuple[str, ...] | None = None
        self._redactor = AudienceRedactor((), {})
        self._drawn: tuple[ClusterState, PageMap | None] | None = None
        """The map, with the state that it was drawn from."""
        self._handout = HandoutOffer()
        self._lesson_ranks: dict[str, int] = {}
        """The order in which the lessons were first shown, which a route can change, by the lesson's id."""
        session.bus.listen(self._on_event)

    def follow(self, status: PresentationStatus | None) -> None:
        """Show a presentation in this status, or for None the learner's console."""
        self._slide = None if status is None else Slide(self._session, status)
        if status is not None:
            # A resumed presentation has answers that no server has sent to this console.
            self._votes = {**status.votes_by_step, **self._votes}
            self._estimates = {**status.estimates_by_step, **self._estimates}

    async def serve_client(self, server: JsonLines) -> None:
        """Serve one `pghalab serve` until it disconnects; raises ValueError if it sends anything unexpected."""
        if len(self._servers) >= MAX_SERVERS:
            raise ValueError(f"{MAX_SERVERS} servers are connected already")
        self.update()
        self._servers[server] = ConnectedServer()
        try:
            async with run_in_background(self._keep_updated()):
                server.send({"page": to_json(self._status)})
                for step in tuple(self._entries):
                    server.send({"entry": to_json(self._entries[step])})
                    await server.drain()
                if self._handout.lessons:
                    server.send({"handout": to_json(self._handout)})
                async for message in server:
                    self._receive(self._servers[server], message)
        finally:
            self._servers.pop(server, None)
            self._update_audience()

    async def _keep_updated(self) -> None:
        while True:
            await asyncio.sleep(UPDATE_INTERVAL)
            self.update()

    def update(self) -> None:
        """Send what has changed since the last update."""
        active = self._tasks.active
        self._update_redactor()
        redact = self._redactor.redact
        status = self._build_status()
        if status != self._status:
            self._status = status
            self._send({"page": to_json(status)})
        self._changed.update(self._list_revealed_questions())
        changed = {status.current, active.step if active is not None else "", *self._changed} - {""}
        self._changed.clear()
        for step in changed:
            entry = self._build(step)
            if entry is not None and entry != self._built.get(step):
                self._built[step] = entry
                self._entries[step] = redact_entry(entry, redact)
                self._send({"entry": to_json(self._entries[step])})
        self._update_handout(status.current)

    def _update_handout(self, current: str) -> None:
        """Add the lessons that have just ended to the handout."""
        # A night's solution is not for the audience to keep.
        ended = [lesson.id for lesson in self._list_ended_lessons(current) if not lesson.moments]
        if set(ended) <= set(self._handout.lessons):
            return
        self._handout = HandoutOffer(
            str(self._state.course.folder.absolute()),
            tuple(dict.fromkeys([*self._handout.lessons, *ended])),
            self._slide is None or self._slide.playlist.has_optional,
        )
        self._send({"handout": to_json(self._handout)})

    def _list_ended_lessons(self, current: str) -> list[Lesson]:
        """Return the lessons whose last page has shown its result; at the end of a presentation, all shown ones."""
        course = self._state.course
        if self._slide is None:
            steps = filter(None, [course.find_step(current)])
            return [course.lesson_of(step.id) for step in steps if find_due_conclusion(self._state, step) is not None]
        position = self._slide.position
        has_ended = current == RECAP or position.has_ended
        return [lesson for lesson in position.shown_lessons if has_ended or position.has_finished(lesson)]

    def _list_revealed_questions(self) -> list[str]:
        """Return the predictions whose entry still hides an answer that is known by now."""
        kept = [step for step, entry in self._built.items() if entry.question is not None and entry.question.note]
        steps = filter(None, map(self._state.course.find_step, kept))
        return [step.id for step in steps if not self._describe_withheld_answer(step)]

    def _describe_withheld_answer(self, step: Step) -> str:
        """Return the text that replaces the answer to a question; empty if the audience may know it."""
        if self._slide is not None:
            return self._state.text(describe_withheld_answer(self._slide.position, step))
        return describe_hidden_answer(self._state, step)

    def _build_status(self) -> PageStatus:
        state = self._state
        redact = self._redactor.redact
        lab_problem = "the lab cannot be reached" if state.lab_error is not None else ""
        page_map = None if lab_problem else self._draw_map()
        line = state.headline(lab_problem, has_name=page_map is None, cluster=hide_bootstrap_alarms(state.cluster))
        if page_map is not None:
            # The map has the rest, and a second row would push it down on a phone.
            first, *others = split_cells(line)
            line = join_cells([first, *(cell for cell in others if cell.tone == "bad")])
        return PageStatus(
            state.lab_name,
            redact("".join(map(format_cell, line))),
            self._find_current() or (self._status.current if self._status else ""),
            state.recorded,
            alarm=cannot_write(state),
            map=page_map,
            setup_progress=redact(self._describe_setup_step()),
        )

    def _draw_map(self) -> PageMap | None:
        cluster = hide_bootstrap_alarms(self._state.cluster)
        if self._drawn is None or not (cluster is self._drawn[0] or cluster.confirms(self._drawn[0])):
            self._drawn = cluster, build_map(cluster, self._redactor)
        return self._drawn[1]

    def _find_current(self) -> str:
        """Return the id of the step on the presenter's screen; empty if there is none."""
        if self._slide is None:
            return self._state.shown
        position = self._slide.position
        if position.phase == "title":
            return TITLE_ENTRY
        if self._slide.rules or (position.has_ended and position.has_recap):
            return RECAP
        return position.page_step.id if position.page_step is not None and position.is_step_open else ""

    def _describe_setup_step(self) -> str:
        if self._slide is not None:
            return self._slide.describe_setup_step()
        running = self._state.course.find_step(self._state.running_step)
        if running is None or is_page(running):
            return ""
        return f"◐ {self._state.text(running.title)}…"

    def _update_redactor(self) -> None:
        """Rebuild the redactor if the lab's password has changed, as it does when the lab is created again."""
        backend = self._state.backend
        secrets = () if backend is None else (backend.lab.password,)
        if secrets != self._secrets:
            self._redactor = AudienceRedactor(secrets, machine_names())
            self._secrets = secrets
            self._drawn = None

    def _build(self, step_id: str) -> PageEntry | None:
        state = self._state
        if step_id == RECAP and self._slide is not None and self._find_current() == RECAP:
            return build_recap_entry(chain.from_iterable(self._slide.recap))
        if step_id == TITLE_ENTRY and self._slide is not None:
            return build_title_entry(build_title_page(self._slide.playlist, state.text))
        try:
            step = state.course.step(step_id)
        except KeyError:
            return None
        if not (is_page(step) or step_id == self._find_current() or step_id in self._built):
            return None
        run = self._tasks.runs.get(step_id)
        hidden = hides_solution(step, run, state.statuses[step_id])
        running = None if hidden else self._session.command_tracker.find_running(step)
        command = StepCommand() if hidden else self._session.get_command(step)
        lesson = state.course.lesson_of(step.id)
        position = self._rank(lesson) * len(state.course.steps) + lesson.steps.index(step)
        is_presented = self._slide is not None
        entry = build_entry(state, step, run, command, running, hides_failures=is_presented, position=position)
        if self._slide is not None and (goals := self._slide.list_shown_goals(step)):
            entry = replace(entry, checks=tuple(goal_to_check(goal.text, reached=goal.reached) for goal in goals))
        if self._slide is not None and step_id in self._slide.status.player.left_out_steps:
            entry = replace(entry, output="", status=LEFT_OUT)
        if self._question is not None and self._question.step == step_id:
            return open_question(entry, self._question.at)
        entry = self._add_lesson_end(entry, step)
        if not self._shows_results(step):
            return entry
        votes = self._votes.get(step_id, ())
        if note := self._describe_withheld_answer(step):
            return withhold_answer(entry, votes, note)
        entry = self._add_predictions(entry, list_tested_questions(state.course, step))
        return add_results(entry, state, step, votes, self._estimates)

    def _rank(self, lesson: Lesson) -> int:
        """Return a lesson's place on the page. One that has none yet comes after all others."""
        return self._lesson_ranks.setdefault(lesson.id, len(self._lesson_ranks))

    def _add_predictions(self, entry: PageEntry, questions: Iterable[Step]) -> PageEntry:
        answered = (
            build_prediction(self._state, asked, self._votes.get(asked.id, ()))
            for asked in questions
            if not self._describe_withheld_answer(asked)
        )
        return replace(entry, predictions=(*entry.predictions, *answered))

    def _add_lesson_end(self, entry: PageEntry, step: Step) -> PageEntry:
        """Add the lesson's conclusion to the entry of its last step, once the presenter's screen shows it."""
        if self._slide is None:
            return replace(entry, conclusion=find_due_conclusion(self._state, step))
        is_due = isinstance(step.kind, ReadStep) or self._shows_results(step)
        if not is_due or not self._slide.playlist.ends_lesson(step):
            return entry
        entry = self._add_predictions(entry, list_untested_questions(self._slide.position, step))
        return replace(entry, conclusion=read_conclusion(self._state, self._state.course.lesson_of(step.id)))

    def _shows_results(self, step: Step) -> bool:
        """Whether the audience may know the results: in a presentation not before the projector shows them."""
        if self._slide is None:
            return self._state.is_done(step.id)
        position = self._slide.position
        if has_result_page(step):
            return position.has_shown(step, "result", since=step)
        return self._state.is_done(step.id) and step.id != self._find_current()

    def _send(self, message: dict[str, Any]) -> None:
        for server in self._servers:
            server.send(message)

    def _receive(self, server: ConnectedServer, message: Any) -> None:
        match message:
            case {"viewers": int(number)} if 0 <= number <= MAX_VIEWERS:
                server.viewers = number
                self._update_audience()
            case {"address": str(address)} if len(address) <= MAX_ADDRESS_CHARACTERS:
                server.address = address
                self._update_audience()
            case {"votes": dict(data)}:
                self._count_votes(server, from_json(Votes, data, MAX_ANSWERS))
            case {"estimates": dict(data)}:
                self._collect_estimates(server, from_json(Estimates, data, MAX_ANSWERS))
            case _:
                raise ValueError("unexpected message from a page server")

    def _update_audience(self) -> None:
        """Store the number of all viewers, and the address of the newest server."""
        servers = self._servers.values()
        self._state.viewers = sum(server.viewers for server in servers)
        self._state.participants = sum(server.viewers for server in servers if not server.address)
        self._state.page_address = next((server.address for server in reversed(servers) if server.address), "")

    def _count_votes(self, server: ConnectedServer, votes: Votes) -> None:
        if any(not 0 <= count <= MAX_VIEWERS for count in votes.counts):
            raise ValueError("impossible number of votes")
        asked = self._question
        # Votes for an earlier question come too late.
        if asked is not None and asked.step == votes.step and len(asked.options) == len(votes.counts):
            server.votes_by_step[votes.step] = votes.counts
            by_server = (server.votes_by_step.get(votes.step) for server in self._servers.values())
            counts = tuple(map(sum, zip(*filter(None, by_server), strict=True)))
            self._votes[votes.step] = counts
            self._state.bus.publish(VotesCounted(votes.step, counts))

    def _collect_estimates(self, server: ConnectedServer, estimates: Estimates) -> None:
        if any(value < 0 for value in estimates.values):
            raise ValueError("a negative estimate")
        if self._question is not None and self._question.step == estimates.step and not self._question.options:
            server.estimates_by_step[estimates.step] = estimates.values
            by_server = (server.estimates_by_step.get(estimates.step, ()) for server in self._servers.values())
            values = tuple(sorted(chain.from_iterable(by_server)))
            self._estimates[estimates.step] = values
            self._state.bus.publish(EstimatesReceived(estimates.step, values))

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case PresentationChanged(status):
                self.follow(status)
            case QuestionShown(step=step):
                self._open_poll(event)
                self._changed.add(step)
            case QuestionHidden(step=step):
                self._question = None
                self._changed.add(step)
            case RunFinished(step=step):
                self._changed.add(step)
            case _:
                pass
        # A server that starts later shows the earlier steps too.
        if shown := self._state.course.find_step(self._find_current()):
            self._changed.add(shown.id)
            self._rank(self._state.course.lesson_of(shown.id))

    def _open_poll(self, poll: QuestionShown) -> None:
        """Accept answers to a poll. One that was open before keeps its answers."""
        self._question = poll
        if self._polls_by_step.get(poll.step) == poll:
            return
        self._polls_by_step[poll.step] = poll
        self._votes.pop(poll.step, None)
        self._estimates.pop(poll.step, None)
        for server in self._servers.values():
            server.votes_by_step.pop(poll.step, None)
            server.estimates_by_step.pop(poll.step, None)
