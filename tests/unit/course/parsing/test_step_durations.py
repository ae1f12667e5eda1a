import pytest

from pghalab.course.parsing import step_durations
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.course import write_course

COMMAND = "id: a\nkind: command\nnode: pgha1\ncommand: ls\nno_check: x\n"
WORDS = 30 * "word "


def step(folder, text):
    return write_course(folder, text).steps[0]


def test_pause_follows_from_the_text(tmp_path):
    bare = step(tmp_path / "bare", COMMAND + "silent: true")
    printed = step(tmp_path / "printed", f"{COMMAND}expect: {WORDS}")
    endless = step(tmp_path / "endless", f"{COMMAND}expect: {WORDS * 100}")
    corrected = step(tmp_path / "corrected", f"{COMMAND}expect: {WORDS}\ncorrection: {WORDS}\nerrata: [T1]")
    seconds = [step_durations.pause_time(one) for one in (bare, printed, endless, corrected)]
    assert seconds == [step_durations.MIN_PAUSE_SECONDS, 10, 20, 20]


def test_question_needs_time_to_think(tmp_path):
    choices = f"[{{text: 'one two', explain: '{WORDS}', right: true}}, {{text: 'three four', explain: '{WORDS}'}}]"
    asked = step(tmp_path, f"id: a\nkind: question\nquestion: {{text: '{WORDS}', choices: {choices}}}")
    words_before = 1 + 30 + 4
    assert (
        step_durations.talk_time(asked)
        == round(words_before / step_durations.WORDS_PER_SECOND) + step_durations.THINKING_SECONDS
    )
    assert step_durations.pause_time(asked) == round((1 + 30 + 30) / step_durations.WORDS_PER_SECOND)


def test_planned_times_sum_up_to_the_lesson(tmp_path):
    course = write_course(
        tmp_path,
        COMMAND + "silent: true",
        COMMAND.replace("id: a", "id: b") + f"expect: {WORDS}",
        COMMAND.replace("id: a", "id: c") + "silent: true\npause: 300",
    )
    planned = step_durations.plan_times(course.lessons[0])
    assert sum(planned.values()) == pytest.approx(60 * course.lessons[0].minutes)
    assert planned["a"] < planned["b"] < planned["c"]


@pytest.fixture(scope="module")
def whole():
    return shipped_course()


def test_lessons_have_enough_time(whole):
    for lesson in whole.lessons:
        needed = step_durations.reading_time(lesson.intro) + sum(
            step_durations.talk_time(one) + step_durations.pause_time(one) for one in lesson.steps
        )
        assert needed < 60 * lesson.minutes, lesson.id
        assert sum(step_durations.plan_times(lesson).values()) == pytest.approx(60 * lesson.minutes)
