"""The session on a recording: its steps are played, and the cluster is shown as it was then."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from pghalab.course.recording import read_recording
from pghalab.course.running.run_options import RunOptions
from pghalab.course.steps import QuestionStep
from pghalab.lab.types import LabError, User
from pghalab.presenter.measurements import build_measurement
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.replay import shell as terminal_module
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import RecordedRunner, recorded_backend
from pghalab.screens.menu_entries import MENU_ENTRIES, start_entry
from pghalab.session.events import CommandTyped, RunFinished
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.shipped import shipped_recording
from tests.support.fake_lab.projector import FakeProjector
from tests.support.paths import RECORDINGS
from tests.support.session.lifecycle import PublishedEvents
from tests.support.waiting import until

FAST = TypingSpeed(instant=True)


class Seat:
    def __init__(self, session, position):
        self.session = session
        self.position = position
        self.published = PublishedEvents(session)

    async def run(self, step):
        self.published.events.clear()
        assert self.session.task_runner.run_step(step), "it was refused"
        await self.session.task_runner.wait()
        (ended,) = [event for event in self.published.events if isinstance(event, RunFinished)]
        return ended

    @property
    def leader(self):
        patroni = self.session.state.cluster.patroni.value
        return patroni.leader if patroni is not None else None


@asynccontextmanager
async def seated(recorded):
    position = PlaybackPosition(recorded)
    session = Session(SessionState("replay"), connect=recorded_backend(position))
    seat = Seat(session, position)
    await session.open()
    try:
        await seat.published.until(lambda: session.state.backend is not None and session.state.cluster.recorded)
        yield seat
    finally:
        await session.close()


@pytest.fixture(scope="module")
def recorded():
    return shipped_recording()


@pytest.fixture
async def seat(recorded, tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(terminal_module, "MAX_SECONDS", 0.0)
    async with seated(recorded) as made:
        yield made


async def test_step_is_played_with_the_recorded_cluster(seat):
    session = seat.session
    steps = seat.position.recorded.steps
    step = next(name for name in steps if name.startswith("failover") and "kill" in steps[name].command)
    session.progress_actions.open_step(step)
    await seat.published.until(lambda: seat.leader is not None)
    before = seat.leader
    assert session.state.steps.get(step) == "todo"
    await seat.published.until(lambda: session.state.steps.get("leader-start") == "done")
    assert (await seat.run(step)).outcome == "done"
    await seat.published.until(lambda: session.state.steps[step] == "done" and seat.leader != before)
    run = session.task_runner.runs[step]
    played = steps[step]
    assert "\n".join(run.buffer.lines).strip() == played.output.strip()
    assert (run.command, run.results) == (played.command, played.results)
    assert any("leader" in event.text for event in session.state.cluster.events)
    assert session.state.cluster.events[-1].at <= seat.position.at


async def test_going_back_shows_the_earlier_cluster(seat):
    session = seat.session
    late = "failover-return"
    early = "etcd-start-pgha1"
    session.progress_actions.open_step(late)
    await seat.published.until(lambda: seat.leader is not None)
    question = next(step for step in session.state.course.steps if isinstance(step.kind, QuestionStep))
    assert isinstance(question.kind, QuestionStep)
    session.progress_actions.answer(question.id, question.kind.right)
    session.progress_actions.open_step(early)
    await seat.published.until(lambda: seat.leader is None and session.state.steps["leader-start"] == "todo")
    assert session.state.steps[early] == "done" and session.state.steps[question.id] == "done"
    assert all(event.at <= seat.position.at for event in session.state.cluster.events)
    run = session.task_runner.runs[early]
    assert run.outcome == "done" and run.command == seat.position.recorded.steps[early].command
    session.progress_actions.open_step(question.id)
    assert seat.position.at >= seat.position.recorded.steps[early].ended, "a question does not change the time"


async def test_finished_step_has_its_output(seat):
    session = seat.session
    session.progress_actions.open_step("replicas-list-final")
    session.progress_actions.open_step("leader-list")
    run = session.task_runner.runs["leader-list"]
    assert "Leader" in "\n".join(run.buffer.lines) and run.comparison is not None and run.comparison.fits
    assert (run.outcome, run.seconds) == ("done", seat.position.recorded.steps["leader-list"].seconds)


async def test_presented_measurement_has_the_recorded_figures(seat):
    await seat.run("failover-measure")
    state = seat.session.state
    await seat.published.until(lambda: state.is_done("failover-measure"))
    outage, lost = build_measurement(state, state.course.step("failover-measure"), {}, {}).figures
    assert f"longest gap     {outage.value} s" in seat.position.recorded.steps["failover-measure"].output
    assert lost.value is not None


async def test_lessons_can_be_presented(seat):
    course = seat.session.state.course
    playlist = Playlist(course, course.lessons[6:8])
    presentation = Presentation(seat.session, playlist, FakeProjector(seat.session), typing_speed=FAST, auto=True)
    driving = asyncio.ensure_future(presentation.run())
    stopped = ""
    async with asyncio.timeout(120):
        while presentation.position.phase != "ended" and not stopped:
            await asyncio.sleep(0.01)
            stopped = (
                presentation.position.problem and f"{presentation.position.step.id}: {presentation.position.problem}"
            )
    driving.cancel()
    presentation.close()
    assert stopped == ""
    entered = [command.step for command in presentation.player.status.commands]
    assert entered == [step.id for step in playlist.steps if step.id in entered], "each once, in order"
    shown = {step.id for step in playlist.steps if step.kind.acts and step.kind.target.command}
    assert shown <= set(entered), shown - set(entered)
    assert {seat.session.state.steps[step.id] for step in playlist.steps} == {"done"}


async def test_recorded_lab_cannot_be_changed(seat, tmp_path):
    session = seat.session
    assert session.state.backend is not None
    for entry in MENU_ENTRIES:
        if entry.run is None or entry.dialog or entry.title == "Export lab":
            continue
        seat.published.events.clear()
        assert start_entry(session, entry)
        await session.task_runner.wait()
        printed = "\n".join(session.task_runner.lab_output.lines)
        assert session.task_runner.lab_outcome()[1] and "This is a recording" in printed, entry.title
    session.progress_actions.open_step("etcd-start-pgha1")
    assert session.task_runner.run_step("etcd-start-pgha1", RunOptions(command="rm -rf /"))
    await session.task_runner.wait()
    run = session.task_runner.runs["etcd-start-pgha1"]
    assert run.outcome == "refused" and "This is a recording" in run.reason
    with pytest.raises(LabError, match="This is a recording"):
        await session.state.backend.lab.nodes["pgha1"].run("ls")
    assert not list(tmp_path.rglob("journal*")), "a recording writes no journal"


async def test_title_names_date_and_versions(seat):
    head = seat.position.recorded.head
    assert seat.session.state.recorded.startswith("RECORDED 20")
    for version in (head.versions.image["patroni"], head.versions.image["postgresql"], head.versions.pghalab):
        assert version in seat.session.state.recorded
    first = seat.session.state.recorded
    seat.session.progress_actions.open_step("failover-return")
    assert seat.session.state.recorded != first, "the title has the time of the step"


async def test_step_missing_in_the_recording_is_refused(recorded, tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    steps = {name: step for name, step in recorded.steps.items() if name != "leader-list"}
    older = replace(recorded.head, versions=replace(recorded.head.versions, course="000000000000"))
    async with seated(replace(recorded, steps=steps, head=older)) as seat:
        assert any("another version of the course: `leader-list`" in notice for notice in seat.session.state.notices)
        seat.session.progress_actions.open_step("leader-list")
        assert seat.session.state.current_step == "leader-list"
        assert (await seat.run("leader-list")).outcome == "refused"
        assert "is not in this recording" in seat.session.task_runner.runs["leader-list"].reason
        assert seat.session.state.get_target(seat.session.state.course.step("leader-list")).node
        runner = seat.session.state.backend.runner
        assert isinstance(runner, RecordedRunner) and "not in this recording" in await runner.find_refusal(
            "leader-list"
        )


# Shells


async def opened(seat, node="pgha1", user="postgres"):
    drawn: list[bytes] = []
    shell = seat.session.shells.open(node, user, (100, 30), drawn.append)
    await until(lambda: b"$ " in b"".join(drawn))
    return shell, drawn


def typed(seat):
    return [(event.run.command, event.run.status) for event in seat.published.events if isinstance(event, CommandTyped)]


async def test_typed_command_is_played(seat):
    step = "etcd-start-pgha1"
    seat.session.progress_actions.open_step(step)
    shell, drawn = await opened(seat)
    command = seat.position.recorded.steps[step].command
    shell.write(command.encode() + b"x\x7f\r")
    await seat.published.until(lambda: typed(seat) == [(command, 0)])
    await seat.published.until(lambda: seat.session.state.steps.get(step) == "done")
    shown = b"".join(drawn).decode()
    assert "postgres@pgha1:~$ " in shown and command in shown


async def test_command_of_several_lines_is_played(seat):
    steps = seat.position.recorded.steps
    several = next(one for one in steps.values() if "\n" in one.command and one.output and one.node == "pgha1")
    seat.session.progress_actions.open_step(several.step)
    user: User = "root" if several.user == "root" else "postgres"
    shell, drawn = await opened(seat, several.node, user)
    shell.write(b"\x1b[200~" + several.command.encode() + b"\x1b[201~\r")
    await seat.published.until(lambda: len(typed(seat)) == 1)
    assert typed(seat) == [(several.command, several.status)]
    assert several.output.split("\n")[0] in b"".join(drawn).decode()
    drawn.clear()
    shell.write(several.command.replace("\n", "\r").encode() + b"\r")
    await seat.published.until(lambda: len(typed(seat)) == 2)
    assert b"> " in b"".join(drawn) and several.output.split("\n")[-1] in b"".join(drawn).decode()


async def test_other_commands_are_refused(seat):
    shell, drawn = await opened(seat)
    shell.write(b"nonsense\x15ls -l\r")
    await seat.published.until(lambda: typed(seat) == [("ls -l", 127)])
    assert b"this is a recording" in b"".join(drawn)
    shell.write(b"\x1b[A\x1bOP\x03\r\r")
    shell.write(b"exit\r")
    await until(lambda: shell.state == "closed")
    assert shell.status == 0
    other, _ = await opened(seat, "pgha2", "root")
    other.write(b"\x04")
    await until(lambda: other.state == "closed")


async def test_nested_shells(seat):
    shell, drawn = await opened(seat, "pgha1", "root")
    for line, prompt in (
        ("sudo -E -u postgres /bin/bash -l", b"postgres@pgha1:~$ "),
        ("ssh pgha2", b"postgres@pgha2:~$ "),
        ("exit", b"postgres@pgha1:~$ "),
    ):
        drawn.clear()
        shell.write(line.encode() + b"\r")
        await until(lambda prompt=prompt: prompt in b"".join(drawn))
    step = "etcd-start-pgha1"
    seat.session.progress_actions.open_step(step)
    shell.write(seat.position.recorded.steps[step].command.encode() + b"\r")
    await seat.published.until(lambda: seat.session.state.steps.get(step) == "done")
    shell.write(b"\x04")
    await until(lambda: b"".join(drawn).endswith(b"\x07") and b"root@pgha1:~$ " in b"".join(drawn))


async def test_played_command_can_be_interrupted(seat, monkeypatch):
    monkeypatch.setattr(terminal_module, "MAX_SECONDS", 1000.0)
    slow = max(
        (one for one in seat.position.recorded.steps.values() if one.node == "pgha1" and one.user == "postgres"),
        key=lambda one: one.seconds,
    )
    shell, _ = await opened(seat)
    shell.write(slow.command.replace("\n", "\r").encode() + b"\r")
    await until(lambda: shell._parser.running is not None)
    shell.write(b"ignored\x03")
    await seat.published.until(lambda: bool(typed(seat)))
    assert typed(seat)[0][1] in (130, slow.status), "it may have been over by then"


async def test_step_with_an_earlier_id_is_played(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(terminal_module, "MAX_SECONDS", 0.0)
    async with seated(read_recording(RECORDINGS / "release-1" / "course.gz")) as seat:
        assert (await seat.run("replicas-pgha3")).outcome == "done"
        assert "patroni" in seat.session.task_runner.runs["replicas-pgha3"].command
