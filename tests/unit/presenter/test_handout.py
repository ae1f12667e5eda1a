"""The participants' and the instructor's copy of the lessons, without a lab."""

import re
from dataclasses import replace
from functools import cache

import pytest

from pghalab.commands.lesson_selection import select_lessons
from pghalab.course.asides import remove_console_text
from pghalab.course.handout.example_source import ExampleSource
from pghalab.course.steps import EstimateStep, QuestionStep, is_page
from pghalab.markdown import to_html
from pghalab.presenter.handout import to_instructors_copy, to_participants_copy
from pghalab.presenter.playlist import create_playlist
from tests.support.course.handouts import read_words, split_copy
from tests.support.course.sample_steps import ASKS, GUESS, MEASURES, PRINTS, READ, REPAIR, START
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.fake_lab.course import write_course

COURSE = shipped_course()
SOURCE = ExampleSource(COURSE, shipped_recording())
KEYS = re.compile(r"(?i:\bpress\b)|\bCtrl|\bF\d+\b|shell \(<code>\w</code>\)|<code>\w</code> (?:shows|opens)")


@cache
def participants(*names, has_optional=True):
    return to_participants_copy(select_lessons(COURSE, names, has_optional=has_optional))


def own_copy(folder, *steps):
    return to_participants_copy(create_playlist(write_course(folder, *steps), ()))


def as_words(markdown, step):
    return read_words("".join(map(to_html, SOURCE.parse_prose(markdown, step))))


def find_section(html, step):
    """Return the HTML of a step that is a page, in the lesson's chapter."""
    lesson = COURSE.lesson_of(step.id)
    number = re.escape(f">{lesson.number}.{lesson.get_page_number(step)}<")
    return re.search(f"{number}.*?</section>", html, re.DOTALL)[0]


def test_answers_and_solutions_are_only_in_folds_and_after_the_lesson():
    for lesson in COURSE.lessons:
        html = participants(lesson.id)
        shown, folded, printed = split_copy(html)
        # The rule at the end of a lesson may repeat an answer.
        shown = shown.replace(as_words(lesson.remember, None), "")
        for step in lesson.steps:
            if isinstance(step.kind, QuestionStep | EstimateStep):
                explain = step.kind.explain
                for text in (explain,) if isinstance(explain, str) else explain:
                    secret = as_words(text, step)
                    assert secret not in shown and secret in folded and secret in printed, step.id
                assert as_words(step.kind.text, step) in shown
            elif step.kind.exercise:
                task, _, solution = find_section(html, step).partition("<details")
                assert 'class="command"' not in task and 'class="command"' in solution, step.id
                assert as_words(remove_console_text(step, step.after), step) in printed


def test_maps_and_result_of_a_predicted_failure_are_hidden():
    shown, folded, printed = split_copy(participants("15"))
    gap = re.search(r"longest gap +([\d.]+ s)", shipped_recording().steps["failover-measure"].output)[1]
    assert gap not in shown and gap in folded and gap in printed
    assert "expires in" in folded and "Recorded map" not in shown


def test_outcomes_are_hidden_until_the_prediction_is_answered(tmp_path):
    steps = (f"{START}\nexpect: half a minute", MEASURES, f"{PRINTS}\nexpect: pgha1 started")
    shown, folded, _ = split_copy(own_copy(tmp_path, GUESS, *steps))
    assert "You find out in step 1.3." in shown and shown.count("Step 3") == 1
    assert "start etcd" in shown and "half a minute" not in shown and "half a minute After." in folded
    assert "pgha1 started After." in shown


def test_only_steps_with_an_answer_are_marked(tmp_path):
    shown, _, printed = split_copy(own_copy(tmp_path, READ, ASKS, REPAIR))
    assert re.findall(r"Step \d\*", shown) == ["Step 2*", "Step 3*"] and shown.count("end of this lesson") == 1
    assert printed.startswith("Answers to lesson 1 1.2 Step 2 b) two") and "1.3 Step 3" in printed
    shown, _, printed = split_copy(own_copy(tmp_path, READ))
    assert "*" not in shown and not printed


def test_whole_course_has_no_placeholder_key_check_or_script():
    html = participants()
    words = read_words(html)
    assert re.findall(r"\{\{.*?\}\}|&lt;(?:\w+_\w+|leader|replica)&gt;", html) == []
    assert KEYS.findall(html.partition("</style>")[2]) == []
    scripts = [step for step in COURSE.steps if step.kind.is_setup and "/dev/null" in step.kind.target.command]
    assert scripts and [step.id for step in scripts if " ".join(step.kind.target.command.split()) in words] == []
    assert COURSE.step("failover-kill").checks[0].goal not in words and "Say:" not in words


def test_each_command_has_its_recorded_values_node_and_user():
    for step in COURSE.steps:
        if step.kind.target.command and not step.kind.is_setup:
            run = shipped_recording().steps[step.id]
            section = read_words(find_section(participants(), step))
            node = "every node" if run.node == "all" else run.node
            assert " ".join(run.command.split()) in section and f"As {run.user} on {node}" in section, step.id


def test_value_that_can_differ_is_explained():
    run = shipped_recording().steps["switchover-pgha2"]
    replica = re.search(r"--candidate (\w+)", run.command)[1]
    assert f"here, {replica} is a replica)" in participants("14")


def test_reader_is_warned_of_a_late_effect():
    section = find_section(participants("11"), COURSE.step("replicas-pgha2-start"))
    assert "wait before you continue" in section.partition("<details")[0]
    assert "wait before you continue" not in participants("7")


def test_task_after_a_failure_names_no_node_and_has_no_map(tmp_path):
    assert "Solve this yourself, as postgres on pgha1." in own_copy(tmp_path, REPAIR)
    shown, _, _ = split_copy(participants("faults"))
    assert "Solve this yourself." in shown and "as postgres on" not in shown and "Recorded map" not in shown


def test_pages_are_numbered_as_in_the_console():
    lesson = COURSE.lesson_of("failover-kill")
    numbers = re.findall('"number">(.*?)<', participants("15").partition("<h2>Answers")[0])
    assert numbers == [f"15.{page}" for page in range(1, len(lesson.pages) + 1)]
    hidden = [step.title for step in lesson.steps if not is_page(step)]
    assert hidden and [title for title in hidden if title in participants("15")] == []


def test_prediction_has_its_answer_if_the_experiment_is_left_out():
    asked = COURSE.step("etcd-question-format")
    assert "<details" not in find_section(participants("7"), asked)
    html = participants("7", has_optional=False)
    assert "<details" in find_section(html, asked) and "Try the wrong format" not in html


def test_widgets_become_a_table_and_a_map():
    shown, _, _ = split_copy(participants("1-2"))
    assert "Members Majority Failures survived 1 1 0 2 2 0 3 2 1 4 3 1 5 3 2" in shown
    assert "during the outage" in shown


def test_instructor_has_notes_answer_and_wait_beside_the_step():
    html = to_instructors_copy(create_playlist(COURSE, ["15"]), 9 * 60)
    run = shipped_recording().steps["failover-kill"]
    question = read_words(find_section(html, COURSE.step("failover-question")))
    assert "Say: Write down your guess" in question and "Expected: b) About 20 to 30 seconds." in question
    assert f"Wait: {run.ended - run.at:.0f} s in the recording" in read_words(find_section(html, COURSE.step(run.step)))
    assert "sudo systemctl start etcd" in find_section(html, COURSE.step("quorum-repair"))
    assert "<details" not in html and "Recorded figures" in html


def test_own_course_shows_its_expect_and_nothing_as_recorded(tmp_path):
    command = START.replace("start etcd", "ping {{leader}} {{replica}}") + "\nexpect: pong"
    html = own_copy(tmp_path, command, GUESS, MEASURES)
    shown, folded, _ = split_copy(html)
    assert "pgha1 is the leader and pgha2 is a replica" in shown and "ping pgha1 pgha2 Expected output pong" in shown
    assert "30.6" not in shown and "30.6 s. That is the lease." in folded
    assert "recorded" not in read_words(html).lower()


def test_own_course_has_the_timeout_in_place_of_a_recorded_wait(tmp_path):
    course = write_course(tmp_path, START.replace("within: 0.2", "within: 40"))
    assert "not recorded; after the command, at most 40 s" in to_instructors_copy(create_playlist(course, ()), 0)


def test_changed_command_does_not_get_the_recorded_output():
    step = COURSE.step("failover-list")
    changed = replace(step, kind=replace(step.kind, command="echo other"), expect="other")
    lesson = replace(COURSE.lesson_of(step.id), steps=(changed,))
    html = to_participants_copy(create_playlist(replace(COURSE, lessons=(lesson,)), ()))
    assert "echo other Expected output other" in read_words(html)


def test_paragraphs_for_the_console_and_text_after_an_answer_are_not_in_view(tmp_path):
    shown, folded, _ = split_copy(own_copy(tmp_path, f"{READ}\nconsole_only: [Prose, After]", ASKS, REPAIR))
    assert shown.count("Prose.") == 2 and "After." not in shown and folded.count("After.") == 2


@pytest.mark.parametrize("copy", [to_participants_copy, lambda playlist: to_instructors_copy(playlist, 0)])
def test_text_of_a_course_stays_text(tmp_path, copy):
    text = "</pre></title><script>alert(1)</script> <img src=x onerror=y> \x1b[31m &#x202e; [a](javascript:b)"
    course = write_course(tmp_path, START, ASKS)
    (lesson,) = course.lessons
    command, asks = lesson.steps
    steps = (
        replace(command, title=text, prose=text, expect=text, notes=text, kind=replace(command.kind, command=text)),
        replace(asks, kind=replace(asks.kind, text=text, choices=("<none>", text), explain=(text, text))),
    )
    lesson = replace(lesson, title=text, intro=text, credit=text, remember=text, steps=steps)
    course = replace(course, lessons=(lesson,), definition=replace(course.definition, title=text))
    html = copy(create_playlist(course, ()))
    assert re.findall("<script|<img|<a [^>]*javascript|[\x1b\u202e]", html) == []
    assert html.count("</title>") == 1 and html.count("<pre") == html.count("</pre>")
    assert "<li>&lt;none&gt;</li>" in html
