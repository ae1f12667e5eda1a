"""The search and the page of an answer."""

import threading

from textual.command import CommandPalette
from textual.events import Paste
from textual.widgets import Input, OptionList

from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.search import CourseSearch
from pghalab.screens.answer import AnswerScreen
from pghalab.screens.home import HomeScreen
from pghalab.screens.input_parser import PasteDropped
from pghalab.screens.lesson import search as lesson_search
from pghalab.screens.lesson.screen import LessonScreen
from tests.support.ui.console import Console, open_first_hit, opened, painted, shown, until


async def type_question(console, pilot, question):
    await pilot.press("slash")
    await until(pilot, lambda: isinstance(console.app.screen, CommandPalette))
    await pilot.press(*question)


def list_hits(console):
    return [str(option.prompt) for option in console.app.screen.query_one(OptionList).options] or [""]


async def test_question_opens_its_answer_and_leads_to_its_lesson(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 40)) as pilot:
        await opened(console, pilot)
        place = console.app.session.state.backend.runner.progress.last
        await open_first_hit(console, pilot, "reinit", "rebuild a broken replica")
        await until(pilot, lambda: "Only if" in shown(console))
        assert "Practise: lesson 24" in " ".join(shown(console).split())
        # The change of a procedure is never copied together with its check.
        await pilot.press("y")
        await until(pilot, lambda: console.app.clipboard == "patronictl list")
        await pilot.press("y", "y")
        await until(pilot, lambda: console.app.clipboard == "patronictl reinit CLUSTER REPLICA --wait")

        # The next answer replaces this one.
        await open_first_hit(console, pilot, "system id", "system ID mismatch")
        await until(pilot, lambda: "another initdb" in shown(console))
        assert [type(screen) for screen in console.app.screen_stack] == [HomeScreen, AnswerScreen]
        await pilot.press("p")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id == "answers-system-id"

        await open_first_hit(console, pilot, "callback", "callback script")
        await until(pilot, lambda: "The course does not practise this." in shown(console))
        await pilot.press("p", "escape")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id == "answers-system-id"
        assert console.app.session.state.backend.runner.progress.last == place


async def test_unknown_word_is_named_if_nothing_matches(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await type_question(console, pilot, "xyzzy")
        await until(pilot, lambda: "No lesson mentions “xyzzy”." in list_hits(console)[0])
        await until(pilot, lambda: any("two data centres" in hit for hit in list_hits(console)))
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(console.app.screen, HomeScreen))

        await open_first_hit(console, pilot, "citus watchdog", "how do I set it up?\nClosest question")


async def test_dropped_paste_is_reported_in_the_search(folder):
    console = Console(folder)
    async with console.app.run_test(size=(80, 24), notifications=True) as pilot:
        await opened(console, pilot)
        await type_question(console, pilot, "")
        console.app.post_message(PasteDropped())
        await until(pilot, lambda: "Nothing was pasted" in painted(console))


async def test_whole_pasted_log_is_searched(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await type_question(console, pilot, "")
        log = "INFO: no action. I am (db1), the leader with the lock\r" * 500 + "CRITICAL: system ID mismatch [b]"
        console.app.post_message(Paste(log))
        await until(pilot, lambda: "Explains: CRITICAL: system ID mismatch [b]" in list_hits(console)[0])
        assert console.app.screen.query_one(Input).value == "[paste 1: 501 lines]"
        await pilot.press("enter")
        await until(pilot, lambda: "This answer explains: CRITICAL: system ID mismatch [b]" in shown(console))


async def test_question_can_be_typed_before_the_index_is_ready(folder, monkeypatch):
    may_index = threading.Event()
    monkeypatch.setattr(lesson_search, "CourseSearch", lambda course, fill: may_index.wait() and CourseSearch(course))
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        try:
            await opened(console, pilot)
            await type_question(console, pilot, "system id")
        finally:
            may_index.set()
        await until(pilot, lambda: "system ID mismatch" in list_hits(console)[0])


async def test_lesson_is_first_for_its_number_or_title(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await open_first_hit(console, pilot, "11", "11 Two replicas")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.lesson.number == 11
        await type_question(console, pilot, "Switchover")
        await until(pilot, lambda: len(list_hits(console)) > 1 and list_hits(console)[0].startswith("14 Switchover\n"))
        assert sum(hit.startswith("14 Switchover\n") for hit in list_hits(console)) == 1
