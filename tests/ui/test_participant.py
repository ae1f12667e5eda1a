"""The console of a participant in a class, with the actions of its policy."""

import json

from textual.widgets import Button, OptionList

from pghalab.classroom.screens.help import ParticipantHelpScreen
from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.classroom.status.messages import ShownGoal
from pghalab.lab.host.paths import user_settings_file
from pghalab.screens.doctor import DoctorScreen
from pghalab.screens.home import HomeScreen
from pghalab.screens.lab_menu import LabMenuScreen
from pghalab.screens.lesson.screen import LessonScreen
from tests.support.fake_lab.course import write_course
from tests.support.ui.console import Console, at_step, notified, opened, painted, shown, until


def palette(console):
    return {command.title for command in console.app.get_system_commands(console.app.screen)}


async def test_console_does_only_what_the_policy_lists(folder):
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text('[keymap]\nlesson.next = "f10"\n')
    console = Console(folder, kind=ParticipantApp)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert "lab pgha" not in shown(console), "they have one lab, and the page shows their name"
        await pilot.press("escape")
        for key in ("V", "w", "s", "exclamation_mark", "Q", "ctrl+q"):
            await pilot.press(key)
            await pilot.pause()
            assert isinstance(console.app.screen, HomeScreen) and console.app.is_running, key
        assert not console.app.user_keymap, "the instructor's settings are not theirs"
        assert palette(console).isdisjoint({"Quit", "Shell", "Share the lesson", "Recorded course", "Lab: Export lab"})
        assert palette(console) >= {"Lab: Start nodes", "Screenshot", "Live"}

        await pilot.press("l")
        await until(pilot, lambda: isinstance(console.app.screen, LabMenuScreen))
        entries = [option.id for option in console.app.screen.query_one(OptionList).options]
        assert "Start nodes" in entries and "Export lab" not in entries and "Remove all" not in entries
        await pilot.press("d")
        await until(pilot, lambda: isinstance(console.app.screen, DoctorScreen))
        screen = console.app.screen
        await until(pilot, lambda: "checking" not in str(screen.query_one("#title").content))
        assert not any(finding.check in ("Python", "engine", "state folder") for finding in screen._findings)
        await pilot.press("escape")

        screen = await at_step(console, pilot, "second-start")
        await pilot.press("v", "N")
        await pilot.pause()
        assert isinstance(console.app.screen, LessonScreen) and console.app.presentation is None
        assert palette(console).isdisjoint({"Present from here", "Presenter's notes"})


async def test_participant_asks_for_help(folder):
    console = Console(folder, kind=ParticipantApp)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await at_step(console, pilot, "second-start")
        for waits in (True, False):
            await pilot.press("question_mark")
            await until(pilot, lambda: isinstance(console.app.screen, ParticipantHelpScreen))
            await until(pilot, lambda: bool(console.app.screen.query(Button)))
            assert "resenter" not in shown(console)
            await pilot.press("a")
            await until(pilot, lambda: not isinstance(console.app.screen, ParticipantHelpScreen))
            assert bool(console.app.status_reporter.help_since) == waits
        assert "The instructor sees that you need help." in notified(console)


async def test_own_console_has_no_instructor(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await pilot.press("question_mark", "a")
        await pilot.pause()
        assert "Other keys" in shown(console) and "instructor" not in shown(console)
        assert not console.app.screen.query(Button)


async def test_right_answer_is_hidden_while_the_instructor_asks(folder):
    console = Console(folder, kind=ParticipantApp)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        actions = console.app.session.progress_actions
        actions.set_presented_question("first-question")
        screen = await at_step(console, pilot, "first-question")

        def mark():
            return str(screen.query_one("QuestionCard OptionList", OptionList).options[1].prompt).split()[0]

        await pilot.press("b")
        await until(pilot, lambda: "Your answer is saved. Your instructor will show the right one." in shown(console))
        assert mark() == "●"
        actions.set_presented_question("")
        await until(pilot, lambda: "✓ Right. Five members" in shown(console))
        assert mark() == "✓"


async def test_console_reopens_in_a_finished_lesson_and_not_in_the_first(folder):
    steps = {"second-start": {"done": True}, "second-edit": {"done": True}}
    folder.mkdir(exist_ok=True)
    (folder / "progress.json").write_text(json.dumps({"version": 1, "last": "second-start", "steps": steps}))
    console = Console(folder, kind=ParticipantApp)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id == "second-start"


TWO_GOALS = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd}
    goal: etcd is running on pgha1
  - process: {on: [pgha2], name: etcd}
    goal: etcd is running on pgha2
    otherwise: Start `etcd` there, too.
    within: 0.1"""


async def test_status_has_the_goals_of_the_screen(folder, tmp_path):
    write_course(tmp_path / "lessons", TWO_GOALS)
    console = Console(folder, kind=ParticipantApp, lessons=tmp_path / "lessons")
    console.start_etcd("pgha1")
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "start")
        await pilot.press("r")
        await until(pilot, lambda: "✗ etcd is running on pgha2" in painted(console))
        await pilot.press("question_mark")
        reached, failed = console.app.status_reporter.build_status().goals
        assert reached == ShownGoal("✓", "etcd is running on pgha1")
        assert (failed.sign, failed.text) == ("✗", "etcd is running on pgha2")
        assert failed.messages[0].startswith("Start etcd there, too.")
        console.start_etcd("pgha2")
        await console.app.session.step_watcher.check_now("start")
        assert console.app.status_reporter.build_status().goals == ()
