"""The server of a class with labs and consoles in memory."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab.classroom import lab_operations, store
from pghalab.classroom import service as service_module
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.lab_operations import CREATING, FULL, PAUSED, REMOVED
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.service import ENDED, ClassService
from pghalab.classroom.status.client import StatusClient
from pghalab.classroom.status.messages import LabProblem, ParticipantAnswer, ParticipantStatus, RecentCommand, ShownGoal
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import Answered
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.class_labs import FakeLabs
from tests.support.waiting import until

pytestmark = pytest.mark.usefixtures("own_state")


def classroom(count=3, **changes):
    participants = tuple(Participant(number, f"class-a{number}", f"code{number}") for number in range(1, count + 1))
    return replace(Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board"), **changes)


class FakeConsoles:
    """Remembers why each console is closed."""

    def __init__(self):
        self.reasons = {}
        self.sent = []
        self.left = ""
        """The lab whose participant has closed the page."""

    async def close(self, lab, reason):
        self.reasons[lab] = reason

    async def reopen(self, lab):
        self.reasons.pop(lab, None)

    def is_attended(self, lab):
        return lab != self.left

    def send(self, lab, kind, value):
        self.sent.append((lab, kind, value))

    def remove(self, lab):
        del self.reasons[lab]

    def presence(self, lab):
        return "closed" if lab in self.reasons else "here"


class Class:
    def __init__(self, state):
        self.labs = FakeLabs()
        self.consoles = FakeConsoles()
        self.service = ClassService(
            state, shipped_course(), self.labs, self.consoles, "http://here/", clock=lambda: 5000.0
        )

    @property
    def statuses(self):
        return self.service.read_state().statuses

    @property
    def rows(self):
        return {row.name: row for row in self.service.build_board().rows}


@asynccontextmanager
async def running(state, *, closed_gate=False):
    store.save_classroom(state)
    started = Class(state)
    if closed_gate:
        started.labs.gate.clear()
    await started.service.open()
    task = asyncio.ensure_future(started.service.run())
    try:
        yield started
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


async def test_participants_join_while_their_labs_are_created():
    async with running(classroom(2), closed_gate=True) as started:
        service = started.service
        await until(lambda: service.build_board().activity == "preparing etcd-start")
        assert started.consoles.reasons == {"class-a1": CREATING, "class-a2": CREATING}
        ada = await service.join("  Ada\x1b[2J ")
        assert (ada.name, ada.lab) == ("Ada", "class-a1")
        assert (await service.join("Ada")).name == "Ada (2)"
        assert await service.join("Ben") is None
        with pytest.raises(LabError, match="Type your name"):
            await service.join(" \u200b ")
        started.labs.gate.set()
        await until(lambda: service.build_board().ready == 2)
        await until(lambda: not started.consoles.reasons)
        assert ("create", "class-a2", "snapshot of etcd-start") in started.labs.done
        assert service.build_board().activity == ""
    saved = store.load_classroom()
    assert [(each.name, each.ready) for each in saved.participants] == [("Ada", True), ("Ada (2)", True)]


async def test_personal_address_is_returned_only_on_request():
    service = ClassService(classroom(2), shipped_course(), FakeLabs(), FakeConsoles(), "https://here/class/join/")
    await service.join("Ada")
    assert (await service.run_command(BoardCommand("address", (1,)))).startswith("https://here/class/code1/\n")
    assert "code1" not in repr(service.build_board())
    for numbers in ((), (1, 2), (2,), (9,)):
        with pytest.raises(LabError):
            await service.run_command(BoardCommand("address", numbers))


async def test_failed_labs_are_created_again(monkeypatch):
    monkeypatch.setattr(lab_operations, "RETRY_SECONDS", 0.01)
    async with running(classroom(2), closed_gate=True) as started:
        started.labs.fails["class-a2"] = "There is no free subnet."
        started.labs.gate.set()
        await until(lambda: "There is no free subnet." in started.service.build_board().problem)
        assert started.service.build_board().ready == 1
        started.labs.fails.clear()
        await until(lambda: started.service.build_board().ready == 2 and not started.service.build_board().problem)


async def test_labs_that_stopped_with_the_machine_are_started():
    state = joined()
    store.save_classroom(state)
    started = Class(state)
    started.labs.stopped = {"class-a2", "class-a9"}
    task = asyncio.ensure_future(started.service.run())
    await until(lambda: started.labs.done == [("resume", "class-a2")] and not started.consoles.reasons)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


def joined(**changes):
    state = classroom(3)
    people = (replace(each, name=name, ready=True) for each, name in zip(state.participants, "ABC", strict=True))
    return replace(state, participants=tuple(people), **changes)


async def test_all_move_to_a_lesson_and_a_failure_is_on_the_board():
    async with running(joined()) as started:
        started.labs.fails["class-a2"] = "The disk is full."
        assert await started.service.run_command(BoardCommand("lesson", (), "15")) == "Moving 3 labs to lesson 15."
        await until(lambda: len(started.labs.done) == 4 and not started.consoles.reasons)
        assert started.labs.done[0] == ("prepare", "failover")
        assert ("move", "class-a3", "snapshot of failover") in started.labs.done
        assert started.rows["B"].activity == "moving to lesson 15 failed: The disk is full."
        assert started.rows["A"].activity == ""
        await until(lambda: not any(each.target for each in started.service.classroom.participants))


async def test_participants_are_warned_before_a_move(monkeypatch):
    sent = []
    monkeypatch.setattr(StatusClient, "connected", property(lambda client: client._folder.name != "class-a2"))
    monkeypatch.setattr(StatusClient, "send_notice", lambda client, text: sent.append((client._folder.name, text)))
    async with running(joined(), closed_gate=True) as started:
        await until(lambda: started.service._clients)
        await started.service.run_command(BoardCommand("lesson", (), "15"))
    text = "Your lab moves to lesson 15 soon. What you did is saved."
    assert sent == [("class-a1", text), ("class-a3", text)], "a console that opens later has moved already"


async def test_restarted_server_finishes_a_move():
    async with running(joined(), closed_gate=True) as started:
        await started.service.run_command(BoardCommand("lesson", (2,), "failover"))
    async with running(store.load_classroom()) as started:
        await until(lambda: ("move", "class-a2", "snapshot of failover") in started.labs.done)
        assert not [done for done in started.labs.done if done[0] == "create" or done[1] == "class-a1"]
        await until(lambda: not store.load_classroom().participants[1].target)


async def test_paused_lab_stays_paused_after_a_restart():
    async with running(joined()) as started:
        await started.service.run_command(BoardCommand("pause", (1,)))
        await until(lambda: started.rows["A"].paused)
        await until(lambda: started.consoles.reasons == {"class-a1": PAUSED})
    async with running(store.load_classroom()) as started:
        await until(lambda: started.labs.done == [("pause", "class-a1")])
        assert started.consoles.reasons == {"class-a1": PAUSED}
        await started.service.run_command(BoardCommand("resume"))
        await until(lambda: started.labs.done[1:] == [("resume", "class-a1")] and not started.consoles.reasons)
        assert not started.rows["A"].paused


async def test_restarted_server_finishes_every_change():
    commands = [BoardCommand("restore", (1,)), BoardCommand("reset", (2,)), BoardCommand("remove", (3,))]
    async with running(joined(), closed_gate=True) as started:
        for command in commands:
            await started.service.run_command(command)
    async with running(store.load_classroom()) as started:
        assert started.consoles.reasons == {"class-a3": REMOVED}
        await until(lambda: len(started.labs.done) == 4 and not started.consoles.reasons)
        assert set(started.labs.done) == {
            ("move back", "class-a1"),
            ("prepare", "etcd-start"),
            ("move", "class-a2", "snapshot of etcd-start"),
            ("remove", "class-a3"),
        }
    assert [(each.name, each.target) for each in store.load_classroom().participants] == [("A", ""), ("B", "")]


async def test_lab_that_fills_the_disk_is_paused(monkeypatch):
    monkeypatch.setattr(lab_operations, "DISK_SECONDS", 0.01)
    async with running(joined()) as started:
        started.labs.large = {"class-a3", "another-lab"}
        await until(lambda: started.consoles.reasons == {"class-a3": FULL})
        assert started.rows["C"].paused and "The lab of C was paused" in started.service.build_board().problem


async def test_removed_participant_frees_the_lab():
    async with running(joined()) as started:
        with pytest.raises(LabError, match="Choose whom to remove"):
            await started.service.run_command(BoardCommand("remove"))
        await started.service.run_command(BoardCommand("remove", (2,)))
        assert await started.service.join("D") is None
        await until(lambda: "B" not in started.rows)
        assert started.labs.done == [("remove", "class-a2")]
        with pytest.raises(LabError, match="was removed"):
            await started.service.run_command(BoardCommand("reset", (2,)))


async def test_work_of_a_removed_participant_is_kept():
    Journal(lab_folder("class-a2") / "journal").append(Answered("quorum-question-three", 1, False))
    state = classroom(2, started=5000.0)
    state = state.with_participant(replace(state.participants[1], name="Ada", ready=True))
    async with running(state) as started:
        statuses = started.service._state.statuses
        statuses["class-a2"] = ParticipantStatus(answers=(ParticipantAnswer("quorum-question-three", 1),))
        await started.service.run_command(BoardCommand("remove", (2,)))
        await until(lambda: len(started.service.classroom.participants) == 1)
        (poll,) = started.service.build_board().polls
        assert poll.answered == 1
    (saved,) = store.class_folder().glob("handouts-*/02 Ada.html")
    assert "<strong>Ada</strong>" in saved.read_text()
    assert started.consoles.sent == [("class-a2", "handout", saved.read_text())]
    assert [each.name for each in store.load_results()] == ["Ada"]


async def test_removed_lab_is_not_created_again_by_a_move():
    async with running(joined(), closed_gate=True) as started:
        await started.service.run_command(BoardCommand("remove", (2,)))
        await until(lambda: started.rows["B"].activity == "removing")
        await started.service.run_command(BoardCommand("reset", (2,)))
        await started.service.run_command(BoardCommand("lesson", (), "failover"))
        started.labs.gate.set()
        await until(lambda: ("move", "class-a3", "snapshot of failover") in started.labs.done)
        await until(lambda: not started.consoles.reasons)
        assert [done for done in started.labs.done if done[1] == "class-a2"] == [("remove", "class-a2")]


async def test_lab_that_was_removed_before_it_was_ready_is_deleted():
    async with running(classroom(1), closed_gate=True) as started:
        await until(lambda: started.service.build_board().activity)
        started.service._state.remove("class-a1")
        started.labs.gate.set()
        await until(lambda: ("remove", "class-a1") in started.labs.done)


async def test_last_of_two_moves_wins():
    async with running(joined()) as started:
        preparing = asyncio.Event()
        prepare = started.labs.prepare

        async def prepare_slowly(lesson, report):
            if lesson == "failover":
                await preparing.wait()
            return await prepare(lesson, report)

        started.labs.prepare = prepare_slowly
        await started.service.run_command(BoardCommand("lesson", (1,), "failover"))
        await started.service.run_command(BoardCommand("lesson", (1,), "etcd-start"))
        await until(lambda: not started.service.classroom.participants[0].target)
        preparing.set()
        await until(lambda: ("prepare", "failover") in started.labs.done)
    moves = [done for done in started.labs.done if done[0] == "move"]
    assert moves == [("move", "class-a1", "snapshot of etcd-start")]


async def test_labs_that_become_ready_after_a_move_follow():
    state = joined()
    state = state.with_participant(replace(state.participants[0], ready=False))
    async with running(state, closed_gate=True) as started:
        await until(lambda: started.service.build_board().activity)
        await started.service.run_command(BoardCommand("lesson", (), "failover"))
        started.labs.gate.set()
        await until(lambda: ("move", "class-a1", "snapshot of failover") in started.labs.done)
        await until(lambda: not started.consoles.reasons)


async def test_unexpected_failure_opens_the_console_again():
    async def crash(lab, moved, report):
        raise ZeroDivisionError("broken")

    async with running(joined()) as started:
        started.labs.move_back = crash
        await started.service.run_command(BoardCommand("restore", (1,)))
        await until(lambda: started.rows["A"].activity == "restoring failed: ZeroDivisionError('broken')")
        await until(lambda: not started.consoles.reasons)


async def test_class_continues_while_it_cannot_be_saved(monkeypatch):
    def fail(_):
        raise LabError("The disk is full.")

    monkeypatch.setattr(service_module, "SAVE_INTERVAL", 0.01)
    async with running(classroom(2)) as started:
        with monkeypatch.context() as patched:
            patched.setattr(store, "save_classroom", fail)
            assert (await started.service.join("Ada")).lab == "class-a1"
            assert started.service.build_board().problem == "The disk is full."
        await until(lambda: store.load_classroom().participants[0].name == "Ada")


async def test_reset_returns_to_the_start_of_the_lesson_with_help_and_answers():
    answers = (ParticipantAnswer("question", 1),)
    async with running(joined()) as started:
        status = ParticipantStatus("leader", 10, "The first leader", "step", help_since=4500.0, answers=answers)
        started.service._state.statuses["class-a1"] = status
        await started.service.run_command(BoardCommand("reset", (1,)))
        move = "move", "class-a1", "snapshot of leader"
        await until(lambda: move in started.labs.done and not started.consoles.reasons)
        assert started.statuses["class-a1"] == ParticipantStatus(help_since=4500.0, answers=answers)
        await started.service.run_command(BoardCommand("helped", (1,)))
        assert not started.statuses["class-a1"].help_since


async def test_page_asks_for_help_also_while_the_console_is_closed():
    async with running(joined()) as started:
        service = started.service
        ada, *_ = started.service.classroom.participants
        service.set_help(ada, needed=True)
        assert service.classroom.find_lab(ada.lab).help_since == 5000.0
        assert started.statuses[ada.lab] == ParticipantStatus(help_since=5000.0), "the next console continues with it"
        await service.run_command(BoardCommand("helped", (ada.number,)))
        assert not service.classroom.find_lab(ada.lab).help_since
        assert started.consoles.sent == [(ada.lab, "help", True), (ada.lab, "help", False)]


async def test_places_are_added_to_a_full_class():
    async with running(joined()) as started:
        assert await started.service.join("Dan") is None
        assert await started.service.run_command(BoardCommand("add", text="2")) == "Creating 2 more labs."
        assert (await started.service.join("Dan")).lab == "class-a4"
        await until(lambda: started.service.build_board().ready == 5)
        assert started.rows["Dan"].lab == "class-a4" and not started.consoles.reasons
        for count in ("0", "many", "400"):
            with pytest.raises(LabError, match="at most 200"):
                await started.service.run_command(BoardCommand("add", text=count))


async def test_participants_get_their_handouts_before_the_class_ends(monkeypatch):
    def build(lab, name):
        if lab == "class-a2":
            raise ValueError("damaged journal")
        return f"{name} in {lab}"

    monkeypatch.setattr(service_module, "build_handout", build)
    async with running(joined()) as started:
        await started.service.close()
        assert started.consoles.sent == [], "the class continues"
        started.consoles.left = "class-a3"
        await started.service.run_command(BoardCommand("end"))
        await started.service.close()
        assert started.consoles.sent == [("class-a1", "handout", "A in class-a1")]


async def test_class_ends_with_a_reason_on_every_page():
    async with running(joined()) as started:
        await started.service.run_command(BoardCommand("end"))
        assert started.service.ended.is_set()
        await started.service.close()
        assert set(started.consoles.reasons.values()) == {ENDED}


async def test_statuses_and_answers_are_saved(monkeypatch):
    monkeypatch.setattr(service_module, "SAVE_INTERVAL", 0.01)
    async with running(joined(started=4000.0)) as started:
        status = ParticipantStatus("etcd-start", 8, "Start etcd", "step", since=4500.0)
        started.service._state.statuses["class-a1"] = status
        await until(lambda: store.load_statuses() == {"class-a1": status})
        await until(lambda: store.load_answers() is not None)
        assert store.load_answers().labs == ("class-a1", "class-a2", "class-a3")
    async with running(store.load_classroom()) as started:
        assert started.rows["A"].minutes == 8
    store.delete_classroom()
    assert store.load_statuses() == {} and store.load_answers() is not None


async def test_answered_request_for_help_does_not_return_after_a_kill():
    store.save_statuses({"class-a1": ParticipantStatus("etcd-start", 8, help_since=4500.0)})
    async with running(joined()) as started:
        assert started.statuses["class-a1"] == ParticipantStatus("etcd-start", 8)


STUCK = ParticipantStatus(step="step", goals=(ShownGoal("✗", "etcd is running"),), commands=(RecentCommand("", "ls"),))


@pytest.mark.parametrize(
    ("status", "problems", "beginning"),
    [
        (STUCK, (), "The step is not done"),
        (ParticipantStatus(), (), "The diagnosis found no known mistake"),
        (STUCK, (LabProblem("not checked: pgha1", known=False),), "? not checked: pgha1"),
    ],
)
async def test_diagnosis_claims_only_what_was_checked(monkeypatch, status, problems, beginning):
    monkeypatch.setattr(StatusClient, "diagnose", AsyncMock(return_value=problems))
    async with running(joined()) as started:
        await until(lambda: started.service._clients)
        started.service._state.statuses["class-a1"] = status
        assert (await started.service.run_command(BoardCommand("diagnose", (1,)))).startswith(beginning)


async def test_goals_and_commands_of_a_closed_console_are_not_shown():
    async with running(joined()) as started:
        started.service._state.statuses["class-a1"] = STUCK
        assert (started.rows["A"].goals, started.rows["A"].commands) == (STUCK.goals, STUCK.commands)
        await started.consoles.close("class-a1", PAUSED)
        assert started.rows["A"].goals == started.rows["A"].commands == ()


async def test_audience_has_only_the_current_participants():
    voted = ParticipantStatus(answers=(ParticipantAnswer("question", 1),))
    async with running(classroom()) as started:
        for name in ("Ada", "Ben"):
            await started.service.join(name)
        started.service._state.statuses["class-a1"] = voted
        assert started.service.list_statuses() == [voted, ParticipantStatus()]
        await until(lambda: started.service.build_board().ready == 3)
        await started.service.run_command(BoardCommand("remove", (1,)))
        await until(lambda: "Ada" not in started.rows)
        assert started.service.list_statuses() == [ParticipantStatus()]
