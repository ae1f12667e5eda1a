from dataclasses import replace

from pghalab.classroom.board import (
    LabState,
    PollOption,
    build_polls,
    build_rows,
    collect_answers,
    count_lessons,
)
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.screens.board_widgets import Columns, render_details, render_row
from pghalab.classroom.status.messages import IncompleteStep, ParticipantAnswer, ParticipantStatus
from pghalab.course.audience_answers import AudienceAnswers, ValueCount
from pghalab.course.steps import EstimateStep, QuestionStep
from tests.support.course.shipped import shipped_course

NOW = 100_000.0
STATUS = ParticipantStatus("etcd-start", 8, "Start etcd", "start-etcd", "Start the members", 3, 9, planned=60.0)


def classroom(*names, **asks):
    participants = tuple(
        Participant(number, f"class-a{number}", f"code{number}", name, asks.get(name, 0.0))
        for number, name in enumerate(names, 1)
    )
    return Classroom(participants, "etcd-start", 8080, "127.0.0.1", "join", "board")


def in_step_for(minutes, **changes):
    return replace(STATUS, since=NOW - 60 * minutes, **changes)


def test_those_who_need_help_come_first():
    taken = classroom("Zoe", "ben", "Ada", "Cid", "Dan", "", "Eve", "Fay", Eve=NOW - 60, Dan=NOW - 300)
    statuses = {
        "class-a1": in_step_for(1),
        "class-a4": in_step_for(9),
        "class-a5": in_step_for(20),
        "class-a3": in_step_for(12),
        "class-a8": in_step_for(30, settled=True),
    }
    rows = build_rows(taken, statuses, {}, NOW)
    # The longest wait for help, the longest in a step, then by name.
    assert [row.name for row in rows] == ["Dan", "Eve", "Ada", "Cid", "ben", "Fay", "Zoe"]
    assert [row.waiting for row in rows[:3]] == [5, 1, None]
    assert [row.late for row in rows] == [True, False, True, True, False, False, False]


def test_participant_with_undone_steps_is_marked():
    undone = IncompleteStep("a", "14 Restart", failed=True), IncompleteStep("b", "14 Switch over")
    statuses = {"class-a1": in_step_for(1), "class-a2": in_step_for(1, undone=undone)}
    zoe, ada = rows = build_rows(classroom("Ada", "Zoe"), statuses, {}, NOW)
    assert (zoe.name, zoe.failed_steps, zoe.skipped_steps) == ("Zoe", ("14 Restart",), ("14 Switch over",))
    columns = Columns.fit(rows, 80)
    assert render_row(zoe, columns).plain.startswith("! Zoe") and render_row(ada, columns).plain.startswith("  Ada")
    assert "1 failed, 1 skipped · 14 Restart; 14 Switch over" in render_details(zoe).plain


def test_row_has_the_place_and_the_cluster():
    status = in_step_for(
        7.5, planned=400.0, failures=2, hints=1, headline="lab class-a1 · ● 5 of 5 nodes up", health="healthy"
    )
    labs = {"class-a1": LabState("here", True, "resetting")}
    (row,) = build_rows(classroom("Ada"), {"class-a1": status}, labs, NOW)
    assert (row.lesson, row.step, row.place) == ("8 Start etcd", "Start the members", "3/9")
    assert (row.minutes, row.planned, row.failures, row.hints, row.late) == (7, 6, 2, 1, True)
    assert (row.cluster, row.health) == ("● 5 of 5 nodes up", "healthy")
    assert (row.presence, row.paused, row.activity) == ("here", True, "resetting")


def test_disruption_is_no_problem_of_the_cluster():
    for health, in_drill in (("broken", True), ("degraded", True), ("healthy", False), ("unknown", False)):
        (row,) = build_rows(classroom("Ada"), {"class-a1": replace(STATUS, health=health, in_drill=True)}, {}, NOW)
        assert row.in_drill is in_drill
        shown = render_row(row, Columns.fit([row], 78)).plain
        assert ("on purpose" in shown) is in_drill and "broken" not in shown


def test_participant_without_a_step_is_not_late():
    (row,) = build_rows(classroom("Ada"), {}, {}, NOW)
    assert (row.lesson, row.minutes, row.late, row.presence) == ("", 0, False, "closed")


def test_lessons_between_the_first_and_the_last_participant_are_counted():
    course = shipped_course()
    first, second, third = course.lessons[4:7]
    statuses = {
        "class-a1": replace(STATUS, lesson=third.id),
        "class-a2": replace(STATUS, lesson=first.id),
        "class-a3": replace(STATUS, lesson=first.id),
        "class-a4": replace(STATUS, lesson=course.lessons[0].id),
    }
    counts = count_lessons(classroom("Ada", "Ben", "Cid", ""), statuses, course)
    assert [(each.number, each.participants) for each in counts] == [
        (first.number, 2),
        (second.number, 0),
        (third.number, 1),
    ]
    assert count_lessons(classroom("Ada"), {}, course) == ()


def test_answers_of_the_class_are_beside_the_measured_value():
    course = shipped_course()
    question = next(step for step in course.steps if isinstance(step.kind, QuestionStep))
    estimate = next(step for step in course.steps if isinstance(step.kind, EstimateStep))
    assert isinstance(question.kind, QuestionStep) and isinstance(estimate.kind, EstimateStep)
    statuses = [
        replace(
            STATUS,
            answers=(ParticipantAnswer(question.id, 1), ParticipantAnswer(estimate.id, estimate=5.0, measured=30.0)),
        ),
        replace(
            STATUS,
            answers=(ParticipantAnswer(question.id, 0), ParticipantAnswer(estimate.id, estimate=60.0, measured=32.0)),
        ),
        replace(STATUS, answers=(ParticipantAnswer(question.id, 1), ParticipantAnswer(estimate.id, measured=40.0))),
        replace(STATUS, answers=(ParticipantAnswer("removed-step", 1),)),
    ]
    answers = collect_answers(statuses, course)
    votes = (1, 2, *[0] * (len(question.kind.choices) - 2))
    assert {each.step: each for each in answers} == {
        question.id: AudienceAnswers(question.id, votes=votes),
        estimate.id: AudienceAnswers(estimate.id, estimates=(5.0, 60.0), measured=32.0),
    }
    polls = {poll.step: poll for poll in build_polls(answers, course)}
    assert polls[question.id].answered == 3
    assert polls[question.id].options[1] == PollOption(question.kind.choices[1], 2, question.kind.right == 1)
    assert [each.count for each in polls[estimate.id].estimates] == [1, 0, 1]
    # Before the measurement, there are only the estimates.
    early = build_polls([AudienceAnswers(estimate.id, estimates=(5.0, 5.0))], course)
    assert early[0].estimates == (ValueCount("5 s" if estimate.kind.unit == "seconds" else "5 rows", 2),)
