"""A participant answers the instructor's question without leaving their step."""

from contextlib import asynccontextmanager

from textual.events import Key

from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.classroom.screens.vote import CLOSED, VoteDialog
from pghalab.classroom.status.messages import ParticipantAnswer
from pghalab.screens.lesson.screen import LessonScreen
from tests.support.course.sample_steps import GUESS, MEASURES, READ
from tests.support.fake_lab.course import write_course
from tests.support.ui.console import Console, at_step, painted, until

NOTICE = "Press F10 to answer"


def present(console, step):
    console.app.status_reporter._receive({"question": step})


def read_answers(console):
    return console.app.status_reporter.build_status().answers


@asynccontextmanager
async def typing(folder):
    """Yield a console whose shell has the focus, its pilot, and the shell's terminal."""
    console = Console(folder, kind=ParticipantApp)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.app.session.progress_actions.set_position("second-start")
        await pilot.press("s")
        await until(pilot, lambda: console.lab.nodes["pgha1"].shells and screen.focus_manager.is_shell_focused)
        terminal = console.lab.nodes["pgha1"].shells[0]
        terminal.prompt()
        await until(pilot, lambda: "$ " in painted(console))
        assert read_answers(console) == ()
        yield console, pilot, terminal


async def test_vote_keeps_the_place_and_the_input_of_the_shell(folder):
    async with typing(folder) as (console, pilot, terminal):
        present(console, "first-question")
        await until(pilot, lambda: NOTICE in painted(console))
        # A slow network delivers several keys at once.
        for key in (*"cab", "f10", "b", *"le"):
            console.app.post_message(Key(key, key if len(key) == 1 else None))
        await until(pilot, lambda: terminal.typed.endswith(b"cable"))
        assert "question is saved: b" in painted(console) and "Right" not in painted(console)
        present(console, "")
        await until(pilot, lambda: "instructor" not in painted(console))
        status = console.app.status_reporter.build_status()
        assert (status.step, status.answers) == ("second-start", (ParticipantAnswer("first-question", 1),))
        assert console.app.state.place == "second-start"


async def test_shell_gets_the_key_while_no_vote_is_open(folder):
    async with typing(folder) as (console, pilot, terminal):
        present(console, "of-another-course")
        await pilot.press("f10")
        await until(pilot, lambda: terminal.typed.endswith(b"\x1b[21~"))
        assert NOTICE not in painted(console)


async def test_late_answer_neither_counts_nor_reaches_the_shell(folder):
    async with typing(folder) as (console, pilot, terminal):
        present(console, "first-question")
        await pilot.press("f10")
        present(console, "")
        await until(pilot, lambda: CLOSED in painted(console))
        before = bytes(terminal.typed)
        await pilot.press("b", "x")
        await until(pilot, lambda: terminal.typed == before + b"x")
        assert console.app.state.get_record("first-question").first_choice is None


async def test_answer_stays_when_the_question_returns(folder):
    async with typing(folder) as (console, pilot, _):
        present(console, "first-question")
        await pilot.press("f10", "a")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        present(console, "")
        present(console, "first-question")
        await until(pilot, lambda: "question is saved: a" in painted(console))
        assert read_answers(console) == (ParticipantAnswer("first-question", 0),)


async def test_estimate_is_given_on_the_home_screen(folder, tmp_path):
    write_course(tmp_path / "lessons", READ, GUESS, MEASURES)
    console = Console(folder, kind=ParticipantApp, lessons=tmp_path / "lessons")
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "read")
        present(console, "guess")
        await pilot.press("escape")
        await until(pilot, lambda: NOTICE in painted(console))
        await pilot.click("VoteBanner", offset=(45, 0))
        await until(pilot, lambda: isinstance(console.app.screen, VoteDialog))
        await pilot.press("escape")
        await until(pilot, lambda: not isinstance(console.app.screen, VoteDialog))
        await pilot.press("f10", "3", "0", "enter")
        await until(pilot, lambda: "question is saved: 30 s" in painted(console))
        assert read_answers(console) == (ParticipantAnswer("guess", estimate=30.0),)
