"""A question that asks for a number, and its result beside the measured value."""

from __future__ import annotations

import pytest
from textual.widgets import Input, Static

from pghalab.lab.types import CommandResult, Output
from pghalab.presenter.screens.measurement_view import draw_number
from pghalab.screens.course_end import CourseEndScreen
from pghalab.screens.home import HomeScreen
from pghalab.session.events import EstimatesReceived
from pghalab.widgets.lesson.estimate import EstimateCard
from pghalab.widgets.lesson.step import StepView
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.projector import BashTerminal
from tests.support.ui.console import Console, at_step, offered, shown, until
from tests.support.ui.presentation import presentation

LESSON = """\
---
id: one
title: Losing rows
credit: Somebody
---
## Predict the loss

```yaml step
id: one-guess
kind: estimate
estimate:
  text: How many rows will be lost?
  unit: rows
  measured_by: one-crash
  pattern: 'lost +(\\d+)'
  explain: Only pgha1 had them.
hints: [Any number will do.]
```

## Crash

```yaml step
id: one-crash
kind: command
node: pgha1
command: crash
checks:
  - output: {contains: [lost]}
    within: 0.1
```

## The end

That was it.
"""
RESULT = "You said 500 rows. It was 703 rows. Only pgha1 had them."


async def test_estimate_is_typed_and_compared(folder, tmp_path):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    write_lesson(lessons / "01-one.md", LESSON)
    console = Console(folder, lessons=lessons)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "one-guess")
        view = screen.query_one(StepView)
        console.lab.nodes["pgha1"].script = lambda node, command: [
            Output("stdout", "lost 703\n"),
            CommandResult("exited", 0, 0.1),
        ]
        field = screen.query_one(Input)
        await until(pilot, lambda: field.has_focus and "leave the field" in offered(console))
        # None of these keys reaches the lesson.
        await pilot.press("enter")
        await until(pilot, lambda: "Type a whole number" in shown(console))
        await pilot.press("1", "comma", "n", "full_stop", "space", "question_mark", "v", "enter")
        assert field.value == "1,n. ?v" and console.app.screen is screen and screen.step.id == "one-guess"
        assert console.app.session.state.steps["one-guess"] == "todo"
        # The step names this one.
        await pilot.press("h")
        assert "Hint 1 of 1" in shown(console) and field.value == "1,n. ?v" and field.has_focus
        # Escape leaves the field first, then the lesson.
        await pilot.press("escape")
        await until(pilot, lambda: view.has_focus and "n: skip the question" in offered(console))
        await pilot.press("tab", "5", "0", "0", "enter")
        await until(pilot, lambda: view.has_focus and "You said 500 rows." in shown(console))
        assert console.app.session.state.steps["one-guess"] == "done"
        await pilot.press("enter")
        await until(pilot, lambda: "step 2 of 3" in shown(console))
        result = view.query_one(".predictions", Static)
        assert not result.display
        await pilot.press("enter")
        await until(pilot, lambda: result.display and RESULT in str(result.content))
        await pilot.press("enter")
        await until(pilot, lambda: "That was it." in shown(console) and not result.is_attached)
        assert RESULT not in shown(console)
        await pilot.press("p", "p")
        await until(pilot, lambda: bool(screen.query("EstimateCard.-measured")) and RESULT in shown(console))
        assert not screen.query_one(EstimateCard).query_one("Horizontal").display
        await pilot.press("n", "n", "n")
        await until(pilot, lambda: isinstance(console.app.screen, CourseEndScreen) and RESULT in shown(console))
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))


QUESTION = """
## Guess again

```yaml step
id: one-again
kind: question
repeats: one-guess
question:
  text: How many rows, once more?
  choices:
    - {text: Some hundreds., explain: It depends on the rate., right: true}
    - {text: None at all., explain: No commit waits.}
```
"""


@pytest.mark.parametrize("has_guessed", [True, False])
async def test_same_guess_is_asked_only_once(folder, tmp_path, has_guessed):
    (tmp_path / "lessons").mkdir()
    write_lesson(tmp_path / "lessons/01-one.md", f"{LESSON}{QUESTION}\n## Go on\n\nThe end.\n")
    console = Console(folder, lessons=tmp_path / "lessons")
    async with console.app.run_test(size=(80, 24)) as pilot:
        session = console.app.session
        await at_step(console, pilot, "one-guess")
        if has_guessed:
            session.progress_actions.estimate("one-guess", 500)
        screen = await at_step(console, pilot, "one-again")
        choices = screen.query_one("QuestionCard OptionList")
        if has_guessed:
            await until(pilot, lambda: "You estimated this in an earlier lesson. You said 500 rows." in shown(console))
            assert not choices.display
            await until(pilot, lambda: "Enter: continue" in offered(console))
            # An instructor who presents the question needs the vote.
            session.progress_actions.set_presented_question("one-again")
            await until(pilot, lambda: choices.display and "n: skip" in offered(console))
            session.progress_actions.set_presented_question("")
            await until(pilot, lambda: not choices.display)
        else:
            await until(pilot, lambda: choices.display and choices.has_focus)
        await pilot.press("enter" if has_guessed else "n")
        await until(pilot, lambda: screen.step.id == "one-go-on")
        assert session.state.is_done("one-again") == has_guessed
        assert session.progress_actions.get_answer("one-again") is None


async def test_projector_shows_the_estimates_of_the_audience(console, folder, tmp_path, monkeypatch):
    (tmp_path / "lessons").mkdir()
    write_lesson(tmp_path / "lessons/01-one.md", LESSON)
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: "lost 703\n"))
    async with presentation(Console(folder, console.lab, lessons=tmp_path / "lessons")) as tester:
        await tester.wait_for_text("How many rows will be lost?")
        tester.presentation.session.bus.publish(EstimatesReceived("one-guess", (0.0, 100.0, 100.0, 5000.0)))
        await tester.press("pagedown")
        await tester.wait_for("ready", "one-crash")
        await tester.press("pagedown")
        await tester.wait_for("result")
        await tester.wait_for_text(*draw_number("703", 2), "Only pgha1 had them.")
        await tester.wait_for_text("Your estimates: 0 rows  100 rows ×2   703 rows   5000 rows")
