"""The answers of the participants are the votes of the instructor's presentation."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from unittest.mock import AsyncMock

import pytest

from pghalab.classroom.audience import ClassAudience
from pghalab.classroom.status.messages import ParticipantAnswer, ParticipantStatus
from pghalab.lab.host import json_lines
from pghalab.session.events import EstimatesReceived, QuestionHidden, QuestionShown, VotesCounted
from tests.support.course.sample_steps import ASKS, GUESS, MEASURES
from tests.support.fake_lab.backend import SessionHarness
from tests.support.session.lifecycle import opened
from tests.support.session.page_feed import serve_page
from tests.support.waiting import until


@pytest.fixture
def harness(tmp_path, lab, sources, monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)
    return SessionHarness(tmp_path / "state", lab, sources)


async def test_votes_and_estimates_of_the_class_reach_the_presentation(harness):
    statuses = [
        ParticipantStatus(answers=(ParticipantAnswer("asks", 1), ParticipantAnswer("guess", estimate=5.0))),
        ParticipantStatus(answers=(ParticipantAnswer("asks", 1), ParticipantAnswer("guess", measured=30.0))),
        ParticipantStatus(answers=(ParticipantAnswer("asks", 0), ParticipantAnswer("guess", estimate=2.5))),
        ParticipantStatus(),
    ]
    async with opened(harness, ASKS, GUESS, MEASURES) as (session, published):
        serve_page(session)
        on_question = AsyncMock()
        audience = asyncio.ensure_future(ClassAudience(harness.folder, lambda: statuses, on_question).run())
        session.progress_actions.open_step("asks")
        session.bus.publish(QuestionShown("asks", "How many?", ("one", "two"), 1.0))
        await published.until(lambda: VotesCounted("asks", (1, 2)) in published.events)
        statuses.append(ParticipantStatus(answers=(ParticipantAnswer("asks", 0),)))
        await published.until(lambda: VotesCounted("asks", (2, 2)) in published.events)
        session.bus.publish(QuestionHidden("asks"))
        session.progress_actions.open_step("guess")
        session.bus.publish(QuestionShown("guess", "How long?", (), 2.0))
        await published.until(lambda: EstimatesReceived("guess", (2.5, 5.0)) in published.events)
        audience.cancel()
        with suppress(asyncio.CancelledError):
            await audience
        presented = [call.args[0] for call in on_question.await_args_list]
        # The end of one question and the next one may arrive together.
        assert [step for step in presented if step] == ["asks", "guess"] and presented[-1] == ""


async def test_participants_are_viewers_and_their_votes_survive_a_detour(harness):
    statuses = [ParticipantStatus(answers=(ParticipantAnswer("asks", 1),)), ParticipantStatus()]
    async with opened(harness, ASKS) as (session, published):
        serve_page(session)
        audience = asyncio.ensure_future(ClassAudience(harness.folder, lambda: statuses, AsyncMock()).run())
        session.progress_actions.open_step("asks")
        for times in (1, 2):
            session.bus.publish(QuestionHidden("asks"))
            session.bus.publish(QuestionShown("asks", "How many?", ("one", "two"), float(times)))
            await published.until(lambda times=times: published.events.count(VotesCounted("asks", (0, 1))) == times)
        assert (session.state.viewers, session.state.participants, session.state.page_address) == (2, 2, "")
        statuses.append(ParticipantStatus())
        await until(lambda: session.state.viewers == 3)
        audience.cancel()
        with suppress(asyncio.CancelledError):
            await audience
