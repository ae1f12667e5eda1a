"""Predict, experiment, answer, conclude: in the console and on the projector."""

import pytest
from textual.selection import SELECT_ALL

from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.screens.course_end import CourseEndScreen
from pghalab.session.events import VotesCounted
from pghalab.widgets.lesson.conclusion import ConclusionView
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.experiment_lesson import (
    ANSWER,
    LAST_PAGE,
    NOTED,
    RULE,
    URL,
    WITHHELD,
)
from tests.support.ui.console import at_step, notified, offered, painted, shown, until
from tests.support.ui.presentation import presentation
from tests.support.ui.shell_pane import GO_ON, open_shell, post

SMALL = (80, 24)
FIGURE = "The leader crashes: 27.2 s outage, 0 rows lost"
LONG_TEXT = "\n" + "\n\n".join(f"Paragraph {number}." for number in range(12))


def has_whole_frame(screen):
    return "╭─ Remember" in screen and RULE in screen and "╰──" in screen.partition(RULE)[2]


async def test_prediction_keeps_its_answer_until_the_experiment(create_experiment_console):
    console = create_experiment_console()
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await at_step(console, pilot, "own/predict")
        await pilot.press("a")
        await until(pilot, lambda: NOTED in shown(console) and "Enter: continue" in offered(console))
        assert console.app.session.state.is_done("own/predict"), "a wrong prediction is done too"
        await pilot.press("h", "W")
        assert NOTED in notified(console)
        assert not any(text in painted(console) for text in ("✗", "Not quite", "lease", "its key", "not a moment"))
        await pilot.press("enter")
        await until(pilot, lambda: "step 2 of 3" in shown(console))
        assert ANSWER not in shown(console)
        await pilot.press("enter")
        await until(pilot, lambda: ANSWER in painted(console))
        for text in ("How long will it take?", "✗ You predicted: A moment.", "✓ Answer: Half a minute."):
            assert text in painted(console)
        await pilot.press("p")
        await until(pilot, lambda: "✗ Not quite." in shown(console) and ANSWER in shown(console))
        console.app.session.progress_actions.answer(screen.step.id, 1)
        assert console.app.session.progress_actions.get_answer("own/predict") == 0, "it is too late to change it"


async def test_skipped_experiment_reveals_the_answer(create_experiment_console):
    console = create_experiment_console({"id: measure\n": "id: measure\noptional: true\n"})
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await at_step(console, pilot, "own/predict")
        await pilot.press("b")
        await until(pilot, lambda: NOTED in shown(console))
        await pilot.press("n")
        await until(pilot, lambda: "step 2 of 3" in shown(console))
        screen.action_skip()
        await until(pilot, lambda: RULE in painted(console))
        assert "You measured" not in painted(console) and "99.9" not in painted(console)
        await at_step(console, pilot, "own/predict")
        await until(pilot, lambda: f"✓ Right. {ANSWER}" in shown(console))


async def test_enter_shows_the_conclusion_before_it_leaves_the_lesson(create_experiment_console):
    console = create_experiment_console({LAST_PAGE: LONG_TEXT})
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await at_step(console, pilot, "own/measure")
        assert RULE not in shown(console)
        await pilot.press("enter")
        await until(pilot, lambda: FIGURE in shown(console) and "Enter: continue" in offered(console))
        while not has_whole_frame(painted(console)):
            assert console.app.screen is screen
            await pilot.press("enter")
            await pilot.pause()
        strips = screen._compositor.render_strips()
        linked = [part.text for strip in strips for part in strip if part.style and part.style.link == URL]
        assert "".join(linked) == URL
        view = screen.query_one(ConclusionView)
        assert URL in view.get_selection(SELECT_ALL)[0]
        await pilot.click(view, offset=(5, view.outer_size.height - 2))
        await until(pilot, lambda: console.app.clipboard == URL)
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, CourseEndScreen))


@pytest.mark.parametrize("size", [SMALL, (120, 40)], ids=str)
async def test_key_of_the_shell_shows_the_conclusion_before_it_leaves_the_lesson(create_experiment_console, size):
    console = create_experiment_console({LAST_PAGE: ""})
    async with console.app.run_test(size=size) as pilot:
        screen = await at_step(console, pilot, "own/measure")
        await open_shell(console, pilot)
        post(console, "writer report\r")
        await until(pilot, lambda: "Ctrl+O: continue" in offered(console))
        seen = []
        while console.app.screen is screen:
            seen.append(painted(console))
            await pilot.press(GO_ON)
            await pilot.pause()
        assert any(ANSWER in text for text in seen)
        assert has_whole_frame(seen[-1]) and FIGURE in seen[-1]


async def test_skipping_the_last_page_shows_the_conclusion_first(create_experiment_console):
    question = "question: {text: Sure?, choices: [{text: A, explain: B, right: true}, {text: C, explain: D}]}"
    last_page = f"{LAST_PAGE}\n```yaml step\nid: last\nkind: question\noptional: true\n{question}\n```\n"
    console = create_experiment_console({LAST_PAGE: last_page})
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await at_step(console, pilot, "own/last")
        assert RULE not in shown(console)
        screen.action_skip()
        await until(pilot, lambda: has_whole_frame(painted(console)))
        screen.action_skip()
        await until(pilot, lambda: isinstance(console.app.screen, CourseEndScreen))


async def test_lesson_without_rule_and_link_has_no_frame(create_experiment_console):
    console = create_experiment_console({f"remember: {RULE}\nmanual: {URL}\n": ""})
    async with console.app.run_test(size=SMALL) as pilot:
        screen = await at_step(console, pilot, "own/crash-at-work")
        assert not screen.query_one(ConclusionView).display


@pytest.mark.parametrize("size", [SMALL, (100, 28)], ids=str)
async def test_projector_shows_vote_experiment_answer_conclusion_and_rules(create_experiment_console, size):
    async with presentation(create_experiment_console(), size) as tester:
        for _ in ("rehearsal", "talk"):
            await tester.wait_for("text", "own/predict")
            tester.presentation.session.bus.publish(VotesCounted("own/predict", (7, 2)))
            await tester.press("pagedown")
            await tester.wait_for_text(WITHHELD, "█ 7")
            assert "Your prediction" not in tester.text
            assert ANSWER not in tester.text and "✓ b" not in tester.text
            await tester.press("pagedown")
            await tester.wait_for("ready", "own/measure")
            await tester.press("pagedown")
            await tester.wait_for_text("How long will it take?", "7 × A moment.", "✓   2 × Half a minute.", ANSWER)
            while tester.presentation.position.step.id == "own/measure":
                await tester.press("pagedown")
            await tester.until(lambda: has_whole_frame(tester.text) and FIGURE in tester.text)
            await tester.press("pagedown")
            await tester.wait_for_text("What to remember", "A crash", RULE)
            await tester.press("pagedown")
            await tester.wait_for_text("Thank you")
            await tester.press("pageup")
            await tester.wait_for_text("What to remember")
            while "How long will it take?" not in tester.text or "Predict the outage" not in tester.text:
                await tester.press("pageup")
            await tester.wait_for_text("✓ b", ANSWER)
            await tester.press("R")


async def test_projector_answers_a_prediction_whose_experiment_was_skipped(create_experiment_console):
    async with presentation(create_experiment_console(), SMALL) as tester:
        await tester.skip_to("own/crash-at-work")
        await tester.wait_for_text("Answer: Half a minute.", ANSWER, RULE)


async def test_projector_never_shows_a_part_of_the_frame(create_experiment_console):
    text = "\n\n".join(f"Paragraph {number}." for number in range(8))
    console = create_experiment_console({"Plan for this outage.": text, "answered_by: measure\n": ""})
    async with presentation(console, SMALL) as tester:
        await tester.skip_to("own/crash-at-work")
        await tester.until(lambda: "Paragraph 7." in tester.text and "Remember" not in tester.text)
        await tester.press("pagedown")
        await tester.until(lambda: has_whole_frame(tester.text))


async def test_rules_of_many_lessons_have_pages_that_fit(create_experiment_console):
    console = create_experiment_console()
    rules = [f"Rule {number} " + "has many words. " * (number % 11) + f"End {number}." for number in range(2, 42)]
    for number, rule in enumerate(rules, 2):
        lesson = f"---\nid: l{number}\ntitle: Lesson {number}\nremember: {rule}\n---\n## Read\n\nText.\n"
        write_lesson(console.lessons / f"{number:02}-l.md", lesson)
    async with presentation(console, SMALL) as tester:
        await tester.wait_for("text")
        while tester.presentation.position.phase != "recap":
            tester.presentation.press("skip")
        pages = len(tester.presentation.slide.recap)
        seen = ""
        for page in range(1, pages + 1):
            await tester.wait_for_text(f"What to remember · {page} of {pages}")
            assert tester.screen.projector.page.pages == 1
            seen += " ".join(tester.text.split())
            await tester.press("pagedown")
        assert [rule for rule in rules if rule not in seen] == []
        await tester.wait_for_text("Thank you")


@pytest.mark.parametrize("loop", [False, True])
async def test_automatic_presentation_passes_the_rules(create_experiment_console, loop):
    async with presentation(create_experiment_console(), SMALL, TypingSpeed(speed=8.0), auto=True, loop=loop) as tester:
        await tester.wait_for("recap")
        await tester.wait_for("text" if loop else "ended")
