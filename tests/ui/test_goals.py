"""A step shows its goals, and explains a failure only after an attempt."""

from __future__ import annotations

import pytest
from textual.app import App

from pghalab.course.events import CheckResult
from pghalab.course.progress.step_status import StepStatus
from pghalab.lab.types import CommandResult
from pghalab.widgets.lesson.checks import ChecksView
from pghalab.widgets.lesson.output import OutputView
from tests.support.course.goals import DEAD, LEADS, STEP, results
from tests.support.course.lesson_files import write_lesson
from tests.support.ui.console import Console, at_step, offered, painted, shown, until
from tests.support.ui.shell_pane import entered

LESSON = """\
---
id: one
title: Starting etcd
credit: Somebody
---
## Start it

{text}

```yaml step
id: one-start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd}
    goal: The first member is up
    within: 0.1
  - process: {on: [pgha2], name: etcd}
    within: 0.1
hints: [Look again.]
```

## Count

```yaml step
id: one-question
kind: question
question:
  text: How many run?
  choices:
    - {text: One, explain: Count again.}
    - {text: Two, right: true, explain: Both run.}
```
"""


@pytest.fixture
def console(folder, tmp_path):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    write_lesson(lessons / "01-one.md", LESSON.replace("{text}", "A paragraph.\n\n" * 20))
    return Console(folder, lessons=lessons)


async def draw(*statuses, width=60, **how):
    """Return the lines of a view that has shown these statuses."""
    app = App()
    view = ChecksView()
    async with app.run_test(size=(width, 24)) as pilot:
        await app.mount(view)
        await until(pilot, lambda: view.size.width == width)
        for status in statuses:
            view.show_goals(STEP, status, str, **how)
        return str(view.content).split("\n")


async def test_reasons_appear_after_an_attempt(console):
    console.lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", 0, 0.1)]
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "one-start")
        view = screen.query_one(ChecksView)
        await until(pilot, lambda: console.app.session.state.statuses["one-start"].results)
        await pilot.pause()
        assert str(view.content) == "○ The first member is up"
        await pilot.press("r")
        await until(pilot, lambda: "✗ failed" in shown(console))
        assert str(view.content).split("\n") == [
            "✗ The first member is up",
            "  etcd is not running on pgha1.",
            "! etcd is not running on pgha2.",
        ]
        assert shown(console).count("etcd is not running on pgha1") == 1
        assert "C: checks" in offered(console)
        await pilot.press("C")
        assert str(view.content).startswith("Checks  0 of 1 pass")
        await pilot.press("C")
        console.start_etcd("pgha1", "pgha2")
        await pilot.press("u")
        await until(pilot, lambda: str(view.content) == "✓ The first member is up")


async def test_title_and_goal_stay_beside_the_shell_and_output_stands_once(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "one-start")
        view = screen.step_view
        await until(pilot, lambda: view.max_scroll_y > 5)
        terminal = await entered(console, pilot)
        await until(pilot, lambda: "○ The first member is up" in painted(console))
        assert screen.step.title in painted(console)
        assert "Ctrl-]: lesson  F4: hint" in offered(console)
        terminal.begin("start etcd")
        terminal.say(b"it has started\r\n")
        console.start_etcd("pgha1", "pgha2")
        terminal.finish()
        output = screen.query_one(OutputView)
        await until(pilot, lambda: "✓ The first member is up" in shown(console) and "it has started" in output.text)
        assert not output.display
        terminal.end(0)
        await until(pilot, lambda: output.display)


async def test_another_typed_command_counts_as_an_attempt(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "one-start")
        view = screen.query_one(ChecksView)
        terminal = await entered(console, pilot)
        assert str(view.content) == "○ The first member is up"
        terminal.begin("begin etcd")
        terminal.finish()
        await until(pilot, lambda: "etcd is not running on pgha1" in str(view.content))
        assert "pgha2" not in str(view.content)


async def test_letter_answers_a_question_while_the_text_has_the_focus(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "one-question")
        await until(pilot, lambda: screen.query_one("QuestionCard").has_focus_within)
        screen.step_view.focus()
        await until(pilot, lambda: screen.step_view.has_focus)
        await pilot.press("b")
        await until(pilot, lambda: "✓ Right" in shown(console))


async def test_protecting_check_appears_when_it_breaks():
    before, after = (StepStatus(results=results(False, holds, False, False)) for holds in (True, False))
    assert await draw(after, untried=True) == [f"○ {DEAD}", f"○ {LEADS}"]
    assert await draw(before, after, untried=True) == [f"○ {DEAD}", f"○ {LEADS}", "! saw."]


async def test_protecting_check_appears_if_it_alone_keeps_the_step_open():
    status = StepStatus(results=results(True, False, True, True))
    assert await draw(status, untried=True) == [f"✓ {DEAD}", f"✓ {LEADS}", "! saw."]


async def test_hidden_fault_is_explained_only_in_the_words_of_the_lesson():
    own_words = CheckResult("x", False, "The shop is still closed.", "", number=4)
    status = StepStatus(results=(*results(False, False, False), own_words))
    assert await draw(status, brief=True) == [f"✗ {DEAD}", "  The shop is still closed.", f"✗ {LEADS}"]


async def test_long_advice_is_whole_and_indented():
    advice = "Delete the directory, and restore once more. " * 10
    lines = await draw(StepStatus(results=(CheckResult("x", False, advice, "", number=3),)), width=40)
    assert all(line.startswith("  ") and len(line) <= 40 for line in lines[2:])
    assert " ".join(lines[2:]).split() == advice.split()


async def test_done_step_marks_a_goal_that_is_no_longer_true():
    status = StepStatus("done", results(True, False, False, True))
    assert await draw(status) == [f"✓ {DEAD}", f"✓ {LEADS} · has changed since"]


@pytest.mark.parametrize(
    ("actual", "nodes", "is_known", "message"),
    [
        ("/x does not exist", ["pgha2"], True, "On pgha2, /x does not exist."),
        ("ttl is 30, not 20", ["pgha1", "pgha2"], True, "On pgha1 and pgha2, ttl is 30, not 20."),
        ("the cluster has no leader", [None], True, "The cluster has no leader."),
        ("etcd is not running on pgha1", ["pgha1"], True, "etcd is not running on pgha1."),
        ("pgha1 does not answer", ["pgha1"], False, "This cannot be checked: pgha1 does not answer."),
    ],
)
async def test_reason_is_a_sentence_without_the_expected_state(actual, nodes, is_known, message):
    failures = tuple(CheckResult("x", False, actual, "exists", node, is_known, number=3) for node in nodes)
    assert (await draw(StepStatus(results=failures)))[2:] == [f"  {message}"]
