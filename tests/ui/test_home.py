from __future__ import annotations

import json
import logging
import shutil
import time

import pytest
from textual.app import App
from textual.color import Color
from textual.command import CommandPalette
from textual.widgets import Button, OptionList

from pghalab.classroom.screens.participant import ParticipantApp
from pghalab.cluster.models import NodeHealth, Reading
from pghalab.course.models import FIRST_FAILURE
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.progress.lesson_progress import find_building_lessons
from pghalab.lab.doctor import DoctorFinding
from pghalab.lab.types import LabError
from pghalab.screens.dialogs import Choose, Confirm
from pghalab.screens.doctor import DoctorScreen
from pghalab.screens.home import HomeScreen
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.screens.next_app import OpenCourse
from pghalab.session import session as session_module
from pghalab.session.events import LabErrorChanged, StatesChanged
from pghalab.session.session import Session
from pghalab.theme import LIGHT
from pghalab.widgets.home_list import HomeList, Preview
from pghalab.widgets.outline import Outline
from tests.support.course.lesson_files import write_lesson
from tests.support.course.shipped import list_step_ids, shipped_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.ui.console import COURSE, Console, at_step, held_back, notified, opened, shown, until
from tests.support.ui.home import continue_label, list_lines, select


def two_writers():
    rows = tuple(
        NodeHealth(name, "running", "192.168.50.10", "up", "running", "running", "running", number < 2, "75")
        for number, name in enumerate(("pgha1", "pgha2", "pgha3"))
    )
    return "nodes", Reading(rows, None, time.monotonic())


def preview(console):
    return str(console.app.screen.query_one(Preview).render())


async def test_continue_waits_until_the_lab_is_open(folder):
    console = Console(folder, done=["first-read", "first-table", "first-question"])
    console.start_etcd()
    read, console.app.session.read_course = held_back(console.app.session.read_course)
    connected, console.app.session._connect = held_back(console.connect)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await until(pilot, lambda: continue_label(console) == "Reading the lessons…")
        await pilot.press("c")
        read.set()
        await until(pilot, lambda: continue_label(console) == "Finding where you left off…")
        # Other keys are answered meanwhile.
        await pilot.press("tab")
        assert console.app.focused.selected.key == "lesson:first" and isinstance(console.app.screen, HomeScreen)
        connected.set()
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id == "second-start"


async def test_lesson_can_be_selected_before_the_course_is_read(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    read, console.app.session.read_course = held_back(console.app.session.read_course)
    async with console.app.run_test(size=(100, 30)) as pilot:
        assert list_lines(console)[-3].endswith("42 lessons")
        await pilot.press("2", "enter")
        assert isinstance(console.app.screen, HomeScreen)
        read.set()
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.session.state.shown.startswith("quorum-")


@pytest.mark.parametrize(
    ("key", "screen"), [("b", LessonScreen), ("enter", LessonScreen), ("r", Choose), ("slash", CommandPalette)]
)
async def test_key_pressed_before_the_course_is_read_works_then(folder, key, screen):
    console = Console(folder, lessons=LESSONS_FOLDER)
    session = console.app.session
    read, session.read_course = held_back(session.read_course)
    connected, session._connect = held_back(console.connect)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await pilot.press(key)
        assert isinstance(console.app.screen, HomeScreen)
        read.set()
        await until(pilot, lambda: session.state.is_course_loaded)
        await pilot.pause()
        connected.set()
        await until(pilot, lambda: isinstance(console.app.screen, screen))
        assert not notified(console)
        assert session.task_runner.lab_command == ("Prepare the lesson" if screen is LessonScreen else "")


async def test_lessons_are_listed_by_part(folder, tmp_path):
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    second = lessons / "02-second.md"
    second.write_text(second.read_text().replace("minutes: 5", "minutes: 5\npart: break"))
    console = Console(folder, lessons=lessons)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        assert list_lines(console)[1:3] == ["Build it › 3 min 1 lesson", "Break it › 5 min 1 lesson"]
        lines = console.app.screen.query_one(HomeList)
        moves = (("G", "Ask a question"), ("k", "What if?"), ("k", "Break it"), ("tab", "Start"), ("o", "Break it"))
        for key, title in moves:
            await pilot.press(key)
            await until(pilot, lambda title=title: lines.selected.title == title)
            assert [str(option.prompt).startswith(" ▸") for option in lines.options].count(True) == 1
            assert str(lines.highlighted_option.prompt).startswith(" ▸")
        for count in (6, 5, 6):
            await pilot.press("enter")
            await until(pilot, lambda count=count: len(list_lines(console)) == count)
        await pilot.click(lines, offset=(8, 4))
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.step.id.startswith("second-")


async def test_errors_are_shown_and_logged(folder, monkeypatch, caplog):
    monkeypatch.setattr(session_module, "RETRY_SECONDS", 0.01)
    lab = FakeLab(trouble=LabError("The disk is full [here].", fix="Free some space."))
    console = Console(folder, lab=lab)

    async def fails():
        raise ValueError("odd")

    async with console.app.run_test(size=(100, 30), notifications=True) as pilot:
        await until(pilot, lambda: "✗ The disk is full [here]." in shown(console))
        assert "recorded course" not in shown(console), "a recording is no help"
        lab.trouble = None
        await until(pilot, lambda: "The disk is full" not in shown(console))
        lab.problems = ("The progress cannot be saved.",)
        console.app.session.state.publish_notices()
        await until(pilot, lambda: "! The progress cannot be saved." in shown(console))
        assert notified(console) == ""
        with caplog.at_level(logging.ERROR):
            console.app.screen.run_worker(fails(), exit_on_error=False)
            await until(pilot, lambda: "ValueError: odd; more in the log." in notified(console))
        assert any(record.exc_info and isinstance(record.exc_info[1], ValueError) for record in caplog.records)
        # A notice covers only the line of keys.
        await until(pilot, lambda: [toast.region.bottom for toast in console.app.screen.query("Toast")] == [30])
        await at_step(console, pilot, "first-read")
        lab.problems = (*lab.problems, "The lab is open.")
        console.app.session.state.publish_notices()
        await until(pilot, lambda: "The lab is open." in notified(console))


async def test_home_lists_only_present_problems(folder):
    console = Console(folder)
    console.lab.problems = ("The nodes are outdated.",)
    console.lab.incidents = ("Unfinished snapshot s1 removed.",)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await until(pilot, lambda: "! The nodes are outdated." in shown(console) and "s1" in notified(console))
        assert "! Unfinished" not in shown(console)
        console.lab.problems = ()
        console.app.session.state.publish_notices()
        await until(pilot, lambda: "outdated" not in shown(console))
        assert notified(console).count("Unfinished snapshot s1 removed.") == 1


async def test_second_console_is_read_only_until_the_first_one_closes(folder, monkeypatch):
    monkeypatch.setattr(session_module, "CONTROL_INTERVAL", 0.01)
    monkeypatch.setattr(session_module, "TAKEOVER_WINDOW_SECONDS", 0.0)
    console = Console(folder, driver="The lab is controlled by process 4711.")
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        await until(pilot, lambda: "READ-ONLY  The lab is controlled by process 4711." in shown(console))
        await pilot.press("s")
        await until(pilot, lambda: "controlled by process 4711" in notified(console))
        assert not any(node.shells for node in console.lab.nodes.values())
        await pilot.press("r", "V")
        await until(pilot, lambda: "Only the console that controls the lab can serve" in notified(console))
        assert console.runner.ran == [] and screen.query_one("#run", Button).disabled
        console.driver = ""
        await until(pilot, lambda: "The other console was closed. Press T to take control." in shown(console))
        await pilot.press("T")
        await until(pilot, lambda: console.app.session.state.backend and not console.app.session.state.read_only)
        await until(pilot, lambda: "READ-ONLY" not in shown(console))


async def test_doctor_lists_problems_of_the_machine_and_the_lab(folder, monkeypatch):
    engine = DoctorFinding("engine", False, "no answer on [the socket]", "Install `it`.", "apt install docker.io")
    findings = [DoctorFinding("memory", True, "7.7 GiB"), engine]

    async def examine(self, *, with_machine):
        if not findings:
            raise LabError("The settings cannot be read.")
        return list(findings)

    monkeypatch.setattr(Session, "run_doctor", examine)
    console = Console(folder)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await pilot.press("d")
        await until(pilot, lambda: "1 of 2 need attention" in shown(console))
        options = console.app.screen.query_one(OptionList)
        assert "Install it." in str(options.highlighted_option.prompt)
        for segment in options.render_line(1):
            colours = [Color.from_rich_color(colour) for colour in (segment.style.color, segment.style.bgcolor)]
            assert abs(colours[0].brightness - colours[1].brightness) > 0.3, segment
        await pilot.press("enter")
        await until(pilot, lambda: console.app.clipboard == "apt install docker.io")
        await pilot.press("y")
        await until(pilot, lambda: "NO  engine: no answer on [the socket] Install `it`." in console.app.clipboard)
        findings.remove(engine)
        await pilot.press("u")
        await until(pilot, lambda: "this machine is ready; the lab was not checked" in shown(console))
        findings.append(DoctorFinding("lab", True, "no common mistakes found on pgha1"))
        await pilot.press("u")
        await until(pilot, lambda: "no problems" in shown(console))
        console.feed(two_writers())
        await until(pilot, lambda: "problems of the lab: 1" in shown(console))
        await pilot.press("u")
        await until(pilot, lambda: "no problems" in shown(console))  # the findings name the cause of each problem
        findings.clear()
        await pilot.press("u")
        options = console.app.screen.query_one(OptionList)
        await until(pilot, lambda: "✗ The settings cannot be read." in str(options.get_option_at_index(0).prompt))
        await until(pilot, lambda: "the checks did not run" in shown(console))


async def test_course_without_lessons_leads_to_the_doctor(folder, tmp_path):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    write_lesson(lessons / "01-broken.md", "---\nid: [\n")
    console = Console(folder, lessons=lessons)
    async with console.app.run_test() as pilot:
        await until(pilot, lambda: "No lesson could be read Press Enter for details" in continue_label(console))
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, DoctorScreen) and "01-broken.md" in shown(console))


async def test_installed_course_can_be_opened(folder, tmp_path, monkeypatch):
    course = tmp_path / "course"
    shutil.copytree(COURSE, course)
    (course / "course.yaml").write_text("id: acme\ntitle: Rules of Acme\ncredit: Written by Acme\n")
    monkeypatch.setattr("pghalab.screens.home.list_other_courses", lambda: {"other": "Other rules"})
    console = Console(folder, lessons=course)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: "Rules of Acme" in shown(console) and "Written by Acme" in shown(console))
        await until(pilot, lambda: list_lines(console)[-1] == "Other rules Another course")
        await pilot.press("tab", "G", "enter")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        assert "Open the course “Other rules”?" in shown(console)
        await pilot.press("y")
        await until(pilot, lambda: console.app.next_app == OpenCourse("other"))


async def test_covered_home_screen_causes_no_repaint(folder, monkeypatch):
    console = Console(folder)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await at_step(console, pilot, "first-read")
        home = console.app.screen_stack[0]
        assert isinstance(home, HomeScreen) and home.is_covered
        updated = []
        monkeypatch.setattr(home, "_show", lambda: updated.append(1))
        console.app.session.bus.publish(StatesChanged(frozenset()))
        console.app.session.bus.publish(LabErrorChanged())
        await pilot.pause()
        assert not updated
        monkeypatch.undo()
        console.app.go_home()
        await until(pilot, lambda: console.app.screen is home and not home.is_covered)


async def test_new_user_sees_the_ways_into_the_course(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    evening = shipped_course().find_route("evening")
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await select(console, pilot, "A night on call")
        titles = [
            "See a failover",
            "Build it yourself",
            "One evening",
            "I inherit",
            "I teach",
            "A night",
            "All",
            "What if?",
            "Ask",
        ]
        assert all(line.startswith(title) for line, title in zip(list_lines(console), titles, strict=True))
        assert f"{sum(lesson.minutes for lesson in evening)} min The lessons that matter most" in list_lines(console)[2]
        lines = console.app.screen.query_one(HomeList)
        assert not lines.max_scroll_y and all(option.prompt.cell_length <= lines.size.width for option in lines.options)
        await select(console, pilot, "One evening")
        await until(pilot, lambda: all(lesson.title in preview(console) for lesson in evening))
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert (console.app.session.state.route, console.app.screen.lesson) == ("evening", evening[0])


async def test_user_who_builds_the_cluster_begins_with_the_first_lesson(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await select(console, pilot, "Build it yourself")
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.lesson.id == "welcome" and not console.app.session.task_runner.lab_command
        await pilot.press("escape")
        await until(pilot, lambda: continue_label(console).startswith("Continue Welcome"))
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))


async def test_returning_user_sees_one_continue_and_folded_parts(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, done=list_step_ids("welcome", "quorum"))
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: continue_label(console).startswith("Continue Building the image ›"))
        assert list_lines(console)[1].startswith("Build it ›") and list_lines(console)[1].endswith("2 of 17 done")
        assert not any("#" in line for line in list_lines(console))
        await pilot.press("j", "enter", "j", "j")
        quorum = shipped_course().lesson_of(list_step_ids("quorum")[0])
        await until(pilot, lambda: all(f"✓ {step.title}" in preview(console) for step in quorum.steps))
        assert list_lines(console)[3] == f"✓ {quorum.title} {quorum.minutes} min #2"


async def test_chosen_route_does_not_lead_back_to_an_unfinished_lesson(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, list_step_ids("switchover")[0])
        console.app.session.progress_actions.set_position(console.app.screen.step.id)
        console.app.go_home()
        for title in ("Routes", "Build it yourself"):
            await select(console, pilot, title)
            await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.lesson.id == "welcome"


async def test_participant_is_offered_no_route(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, kind=ParticipantApp)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        console.app.go_home()
        await until(pilot, lambda: continue_label(console).startswith("Continue Welcome"))
        assert not any(words in line for line in list_lines(console) for words in ("Routes", "evening", "night"))


async def test_own_course_lists_its_routes(folder, tmp_path):
    course = tmp_path / "course"
    shutil.copytree(COURSE, course)
    (course / "course.yaml").write_text(
        "id: acme\ntitle: Acme\nwidgets: [quorum-table]\nroutes:\n"
        "  short: {title: Short, lessons: [second], summary: 'Only [one]'}\n  all: {title: All, lessons: [1, 2]}\n"
    )
    console = Console(folder, lessons=course)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        await until(pilot, lambda: continue_label(console).startswith("Start First things"))
        assert {"Short 5 min Only [one]", "All 8 min 2 lessons"} <= set(list_lines(console))


@pytest.mark.parametrize("key", ["b", "enter"])
async def test_new_user_begins_with_a_failure(folder, key):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await pilot.press(key)
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.lesson.id == FIRST_FAILURE
        assert console.app.session.task_runner.lab_command == "Prepare the lesson"


async def test_ready_made_cluster_of_an_earlier_release_can_be_removed(folder):
    course = shipped_course()
    built = [step.id for lesson in find_building_lessons(course) for step in lesson.steps if step.kind.acts]
    first = course.first_failure
    records = {step: {"done": True} for step in (*built, *(step.id for step in first.steps))}
    folder.mkdir()
    (folder / "progress.json").write_text(json.dumps({"version": 1, "steps": records}))
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        console.app.open_step("deploy-up")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("y")
        await until(pilot, lambda: "remove data" in console.lab.acted)
        assert console.lab.acted[0] == "snapshot for undo" and not console.app.session.state.is_done("deploy-up")
        assert console.app.session.state.is_done("first-kill")


async def test_route_is_followed_and_saved(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: isinstance(console.app.screen, Choose))
        await pilot.press("down", "down", "enter")
        await until(pilot, lambda: continue_label(console).startswith("Continue See a failover"))
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.session.task_runner.lab_command == "Prepare the lesson"
    again = Console(folder, lessons=LESSONS_FOLDER)
    async with again.app.run_test(size=(100, 30)) as pilot:
        await opened(again, pilot)
        await until(pilot, lambda: list_lines(again)[1].startswith("One evening ▾"))


async def test_route_is_listed_in_its_order(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    route = [f"lesson:{lesson.id}" for lesson in shipped_course().find_route("inherit")]

    def list_rows():
        return [option.id for option in console.app.screen.query_one(Outline).options if "step:" not in option.id]

    async with console.app.run_test(size=(100, 30)) as pilot:
        await at_step(console, pilot, "welcome-plan")
        await pilot.press("escape", "r")
        await until(pilot, lambda: isinstance(console.app.screen, Choose))
        await pilot.press("down", "down", "down", "enter")
        await until(pilot, lambda: continue_label(console).startswith("Continue A cluster that you did not"))
        keys = [option.id for option in console.app.screen.query_one(HomeList).options]
        assert keys[2 : len(route) + 3] == ["group:route", *(f"group:route {key}" for key in route)]
        screen = await at_step(console, pilot, list_step_ids("lag")[0])
        assert list_rows()[1 : len(route) + 1] == route
        screen.action_lesson(1)
        await until(pilot, lambda: screen.lesson.id == "hanging")


async def test_finished_route_leads_to_the_next_one(folder):
    done = [step.id for lesson in shipped_course().find_route("evening") for step in lesson.steps]
    console = Console(folder, lessons=LESSONS_FOLDER, done=done)
    async with console.app.run_test(size=(100, 30)) as pilot:
        await opened(console, pilot)
        await pilot.press("r")
        await until(pilot, lambda: isinstance(console.app.screen, Choose))
        await pilot.press("down", "down", "enter")
        await until(pilot, lambda: continue_label(console).endswith("“One evening” is done"))
        await until(pilot, lambda: list_lines(console)[1].endswith("are missing 10 min The night that ends the route"))
        assert list_lines(console)[2].endswith("7 of 7 done")
        await pilot.press("enter")
        await until(pilot, lambda: isinstance(console.app.screen, Choose))
        await pilot.press("escape")
        console.app.open_step(done[-1])
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        await pilot.press("n")
        await until(pilot, lambda: "You have finished the route “One evening”" in shown(console))
        assert "--format sheet" in shown(console)


async def test_light_theme_can_be_chosen_in_the_environment(folder, monkeypatch):
    monkeypatch.setenv("TEXTUAL_THEME", LIGHT.name)
    # Textual reads the variable when it is imported.
    monkeypatch.setattr(App.theme, "_default", LIGHT.name)
    console = Console(folder)
    async with console.app.run_test() as pilot:
        await opened(console, pilot)
        assert console.app.screen.styles.background.brightness > 0.9


async def test_typed_number_selects_a_lesson_in_a_folded_group(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, done=list_step_ids("welcome"))
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        lines = console.app.screen.query_one(HomeList)
        await until(pilot, lambda: lines.selected.title == "Continue")
        await pilot.press("0")
        assert lines.selected.title == "See a failover"
        await pilot.press("2", "2")
        assert lines.selected.number == 22
        assert not any("lesson:quorum" in option.id for option in lines.options), "the group of lesson 2 is folded"
        await pilot.press("1", "5", "enter")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))
        assert console.app.screen.lesson.number == 15
