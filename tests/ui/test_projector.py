"""The pages of a failure on the projector: the map, the measured figures, and an exercise."""

from __future__ import annotations

import asyncio
import re
import shutil

import pytest

from pghalab.course.running.runner import Runner
from pghalab.course.steps import ReadStep
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.screens.audience_widgets import AudiencePage
from pghalab.presenter.screens.measurement_view import draw_number
from pghalab.session.events import EstimatesReceived, VotesCounted
from pghalab.widgets.live_pane import EtcdPane
from tests.support.cluster.map_states import load_state
from tests.support.cluster.stories import list_updates, play_failure
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.crash_lesson import CRASH_LESSON
from tests.support.fake_lab.projector import BashTerminal
from tests.support.substitution import substitute
from tests.support.ui.console import Console
from tests.support.ui.presentation import kill_leader, presentation

SIZES = [(80, 24), (100, 28), (120, 40), (200, 50)]


def change_lesson(tmp_path, changes):
    (path,) = (tmp_path / "crash").glob("*.md")
    path.write_text(substitute(CRASH_LESSON, changes), encoding="utf-8")


@pytest.mark.parametrize("size", SIZES, ids=str)
async def test_map_has_its_boxes_while_the_cluster_changes(crash, size):
    async with presentation(crash, size) as tester:
        await kill_leader(tester)
        crash.feed(*load_state("crash").readings.items())
        await tester.wait_for_text("killall patroni", "The old leader is dead", "The shop is selling", "expires in")
        assert tester.text.count("╭") == 3
        assert tester.text.count("expires") == 1
        has_tables = size[1] >= 40
        assert ("[6] Patroni" in tester.text) is has_tables
        assert ("pgha5:2379" in tester.text) is has_tables
        crash.feed(*load_state("no-majority").readings.items())
        await tester.until(lambda: tester.text.count("╭") == 5 and "no majority" in tester.text)


async def test_view_of_the_whole_cluster_has_the_boxes_and_both_tables(crash):
    async with presentation(crash, (100, 28)) as tester:
        await tester.wait_for("text")
        await tester.press("c")
        await tester.wait_for_text("╭", "[6] Patroni", "pgha5:2379")


async def test_wide_table_and_long_story_do_not_offer_the_arrow_keys(crash):
    async with presentation(crash, (80, 24)) as tester:
        await kill_leader(tester)
        crash.feed(*list_updates(play_failure("crash")[-1]))
        await tester.wait_for_text("pgha2 is the leader")
        assert "↑" not in tester.text
        await tester.press("5")
        await tester.wait_for_text("[5] etcd", "pgha5:2379")
        await tester.until(lambda: tester.screen.query_one(EtcdPane).too_wide)
        assert "←" not in tester.text


@pytest.mark.parametrize("size", SIZES[:3], ids=str)
async def test_widgets_have_no_buttons_and_the_quorum_table_fits_on_one_page(folder, tmp_path, size):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    definition = "id: builtin\ntitle: Ours\nparts: {build: Build}\nwidgets: [quorum-table, failover]\n"
    (lessons / "course.yaml").write_text(definition)
    for name in ("01-welcome.md", "02-quorum.md"):
        shutil.copy(shipped_course().folder / name, lessons)
    async with presentation(Console(folder, lessons=lessons), size) as tester:
        await tester.wait_for_text("pgha2  replica", "A recording, with the wait cut out.")
        assert "Play again" not in tester.text
        await tester.skip_to("quorum-formula")
        await tester.until(lambda: re.search(r"(?s)Calculate the quorum.*Failures survived.* 7 +4 +3\b", tester.text))
        assert "Fail one" not in tester.text
        await tester.press("pagedown")
        await tester.wait_for_text("Predict the loss of two servers")


async def test_countdown_is_in_the_bottom_line_without_a_map(crash):
    async with presentation(crash) as tester:
        await tester.wait_for_text("How long will it take?")
        crash.feed(*load_state("crash").readings.items())
        await tester.until(lambda: "expires in" in tester.text.splitlines()[-1])


@pytest.mark.parametrize("size", SIZES[:2], ids=str)
async def test_one_key_shows_the_figures_with_the_guesses(crash, size):
    async with presentation(crash, size) as tester:
        await tester.wait_for("text", "guess")
        tester.presentation.session.bus.publish(EstimatesReceived("guess", (5.0, 60.0)))
        await tester.skip_to("predict")
        tester.presentation.session.bus.publish(VotesCounted("predict", (7, 2)))
        await kill_leader(tester)
        await tester.press("pagedown")
        await tester.wait_for_text(*draw_number("27.2", 2), *draw_number("794", 2), "longest gap     27.2 s")
        await tester.wait_for_text("no server accept writes?", "5 s   27.2 s   60 s", "✓   2 × Half a minute.")
        await tester.wait_for_text("That is the lease.")
        await tester.press("pageup")
        await tester.wait_for_text("killall patroni", "◂")


async def test_going_back_shows_each_page_again(crash, tmp_path):
    paragraphs = "\n\n".join(f"Paragraph {number}." for number in range(20))
    change_lesson(tmp_path, {"The longest gap is the outage.": paragraphs})
    pages = [
        ("Watch the map.", "killall patroni", "○ Test your prediction"),
        ("killall patroni", "✓ The old leader is dead"),
        draw_number("27.2", 2),
        ("Paragraph 0.",),
        ("Paragraph 19.",),
        ("○ The leader is cut off",),
    ]
    async with presentation(crash, (100, 28)) as tester:
        await tester.type_command("kill")
        for key, way in (("pagedown", pages), ("pageup", pages[::-1]), ("pagedown", pages)):
            for page in way[1:]:
                await tester.press(key)
                await tester.wait_for_text(*page)
                await tester.until(lambda: tester.presentation.position.phase in ("ready", "result"))
        assert tester.presentation.position.earlier is None and "pull" not in crash.ran


async def test_question_that_would_be_cut_off_moves_to_the_next_page(crash, tmp_path):
    paragraphs = "".join(f"Paragraph {number}.\n\n" for number in range(7))
    change_lesson(tmp_path, {"## Predict the outage\n\n": f"## Predict the outage\n\n{paragraphs}"})
    async with presentation(crash, (80, 24)) as tester:
        tester.presentation.session.state.participants = 5
        await tester.skip_to("predict")
        await tester.wait_for_text("Paragraph 6.", "0 of 5 answered")
        await tester.until(lambda: tester.screen.query_one(AudiencePage).is_measured)
        await tester.until(lambda: "How long" not in tester.text)
        await tester.press("pagedown")
        await tester.wait_for_text("How long", "a  A moment.", "b  Half a minute.", "0 of 5 answered")


async def test_detour_returns_to_the_same_part_of_a_long_page(crash, tmp_path):
    paragraphs = "\n\n".join(f"Paragraph {number}." for number in range(20))
    change_lesson(tmp_path, {"The longest gap is the outage.": paragraphs})
    async with presentation(crash, (100, 28)) as tester:
        await kill_leader(tester)
        for text in (draw_number("27.2", 2), ("Paragraph 0.",), ("Paragraph 19.",)):
            await tester.until(lambda: tester.presentation.position.phase == "result")
            await tester.press("pagedown")
            await tester.wait_for_text(*text)
        tester.presentation.jump("repair")
        await tester.wait_for_text("EXERCISE  Repair it")
        await tester.press("escape")
        await tester.wait_for_text("Paragraph 19.")
        assert "Paragraph 0." not in tester.text


async def test_wide_table_is_cut_while_its_command_runs_and_afterwards(crash, tmp_path, monkeypatch):
    table = f"+------+{'-' * 90}+\n| head |{'index 13':>80}          |\n"
    expected = "command: killall patroni\nexpect: |\n  +---+---+"
    change_lesson(tmp_path, {"command: killall patroni\nsilent: true": expected})
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda _: table))
    monkeypatch.setattr(BashTerminal, "slow", True)
    async with presentation(crash, (80, 40)) as tester:
        await tester.type_command("kill")
        await tester.press("pagedown")
        await tester.wait_for_text("| head |", "◐ Running the command · ")
        assert "index 13" not in tester.text
        tester.shell.finish()
        await tester.wait_for_text("for “The old leader is dead”")
        crash.lab.nodes["pgha1"].processes["haproxy"] = "postgres"
        await tester.wait_for_text("postgres@pgha1 $ killall", "| head |")
        assert "index 13" not in tester.text


async def test_missing_figure_is_not_invented(crash):
    crash.report = "confirmed rows  411\nlost rows       0\n"
    async with presentation(crash) as tester:
        await kill_leader(tester)
        await tester.press("pagedown")
        await tester.wait_for_text("not measured", *draw_number("0", 2), "Expected: Half a minute.")
        assert "24.5" not in tester.text


async def test_disruption_without_a_text_is_announced_before_it_runs(crash):
    async with presentation(crash) as tester:
        await kill_leader(tester)
        await tester.press("pagedown")
        await tester.wait_for("result", "measure")
        await tester.press("pagedown")
        await tester.wait_for("ready", "cable")
        await tester.wait_for_text("Pull the cable", "○ The leader is cut off", "╭")
        assert "pull" not in crash.ran and "for you" not in tester.text
        await tester.press("pagedown")
        await tester.wait_for("result", "cable")
        await tester.press("pagedown")
        await tester.wait_for_text("How long will it take?", "The lease had to expire.", *draw_number("27.2", 2))


async def test_step_without_a_text_that_is_only_opened_shows_its_work_and_waits(crash):
    async with presentation(crash) as tester:
        await tester.skip_to("cable")
        await tester.wait_for_text("○ The leader is cut off")
        assert tester.presentation.position.phase == "text" and not crash.ran


async def test_exercise_shows_its_task_and_then_its_solution(crash):
    async with presentation(crash, (80, 24)) as tester:
        await tester.skip_to("repair")
        await tester.wait_for_text("EXERCISE  Repair it", "Bring the pool back.", "○ The pool is running")
        assert "start pgbouncer" not in tester.text
        await tester.press("pagedown")
        await tester.wait_for("ready")
        await tester.wait_for_text("SOLUTION  Repair it", "start pgbouncer")
        await tester.press("pagedown")
        await tester.wait_for_text("SOLUTION  Repair it", "✓ The pool is running")


async def test_solution_does_not_wait_for_the_checks_of_its_exercise(crash, monkeypatch):
    async with presentation(crash) as tester:
        await tester.skip_to("repair")
        monkeypatch.setattr(Runner, "evaluate", lambda *_, **__: asyncio.Event().wait())
        await tester.press("pagedown")
        await tester.wait_for_text("SOLUTION  Repair it", "start pgbouncer")


@pytest.mark.parametrize(("step", "lessons"), [("kill", ["crash"]), ("", [])], ids=["unfinished", "finished"])
async def test_console_knows_the_presentation_that_the_user_has_quit(crash, step, lessons):
    async with presentation(crash, alone=True) as tester:
        await tester.skip_to(step or "repair")
        if not step:
            await tester.press("S")
            await tester.wait_for("ended")
    assert [lesson.id for lesson in crash.app.unfinished_lessons] == lessons


def test_no_built_in_page_has_only_a_title():
    course = shipped_course()
    playlist = create_playlist(course, [lesson.id for lesson in course.lessons])
    for step in filter(playlist.is_page, playlist.steps):
        has_text = bool(playlist.list_texts(step) or step.widget)
        if isinstance(step.kind, ReadStep):
            assert has_text, step.id
        elif step.kind.acts and not step.kind.exercise:
            assert playlist.has_text_page(step) == has_text, step.id
            assert has_text or step.prose or step.has_goals or not step.kind.is_setup, step.id
