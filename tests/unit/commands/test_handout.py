"""`pghalab handout`: its selection, its output file, and a course with an instructor's own pages."""

import re

import pytest

from pghalab import cli
from pghalab.commands import handout
from tests.support.course.handouts import read_words
from tests.support.course.sample_steps import ASKS, READ, REPAIR
from tests.support.fake_lab.course import write_course
from tests.support.paths import ROOT


@pytest.fixture(autouse=True)
def alone(no_engine, own_state, tmp_path, monkeypatch):
    """Run every test without an engine, and in an empty folder."""
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(capsys):
    def run(*words):
        status = cli.main(words)
        return status, *capsys.readouterr()

    return run


def list_lessons(html):
    return re.findall('<h2 id="(.*?)">', html)


def test_handout_needs_no_lab_and_loads_nothing(run, tmp_path):
    status, html, errors = run("handout", "18", "14-15")
    assert (status, errors) == (0, "") and list_lessons(html) == ["switchover", "failover", "lost-rows"]
    assert "Jorge Torralba" in html.partition("<h2")[0]
    assert re.findall(r"<script|<link|src=|url\(|@import", html) == []
    assert not list(tmp_path.glob("state/*/"))


@pytest.mark.parametrize("name", ["failovr", "99", "15-7"])
def test_unknown_lesson_gets_the_error_of_demo(run, name):
    status, printed, errors = run("handout", name)
    assert status != 0 and errors and (status, printed, errors) == run("demo", name)


def test_existing_file_needs_force(run, tmp_path):
    path = tmp_path / "h.html"
    path.write_text("mine")
    status, _, errors = run("handout", "5", "--output", "h.html")
    assert status == 1 and "--force" in errors and path.read_text() == "mine"
    assert run("handout", "5", "--output", "h.html", "--force")[0] == 0
    assert path.read_text(encoding="utf-8") == run("handout", "5")[1]


@pytest.mark.parametrize(("name", "warns"), [("h.pdf", True), ("h.docx", True), ("h.HTM", False), ("h", False)])
def test_name_of_another_format_gets_a_warning(run, tmp_path, name, warns):
    status, _, errors = run("handout", "5", "--output", name)
    assert status == 0 and (tmp_path / name).exists() and ("Rename it to h.html" in errors) == warns


def test_folder_as_output_is_refused(run):
    status, _, errors = run("handout", "5", "--output", ".")
    assert status == 1 and "cannot be written" in errors


def test_diagrams_survive_an_output_without_utf8(run, monkeypatch):
    _, expected, _ = run("handout", "1")
    monkeypatch.setattr(handout, "supports_utf8", lambda: False)
    _, html, _ = run("handout", "1")
    assert html.isascii() and "╭" in read_words(html) and read_words(html) == read_words(expected)


@pytest.mark.parametrize("selection", [(), ("7-15", "18-23"), ("teach", "--start", "11:50"), ("7-9", "--no-optional")])
def test_timetable_is_that_of_class_plan(run, selection):
    rows = run("class", "plan", *selection)[1].split("\n", 1)[1]
    assert "End: " in rows and " ".join(rows.split()) in read_words(run("handout", "--notes", *selection)[1])


def test_class_gets_time_for_its_exercises_and_a_talk_does_not(run, tmp_path):
    course = ("--course", str(write_course(tmp_path / "own", READ, f"{REPAIR}\noptional: true").folder))
    talk, _, hands_on = read_words(run(*course, "handout", "--notes")[1]).partition("hands-on class")
    assert "End: 9:05" in talk and "End: 9:07" in hands_on and "End: 9:07" in run(*course, "class", "plan")[1]
    assert "End: 9:03" in run(*course, "class", "plan", "--no-optional")[1]


@pytest.mark.parametrize("words", [("--start", "9:00"), ("--notes", "--start", "25:00")])
def test_start_needs_notes_and_a_time(run, words):
    status, printed, errors = run("handout", *words)
    assert status != 0 and not printed and "--start" in errors


@pytest.fixture
def acme(tmp_path):
    """The course that the manual shows."""
    section = (ROOT / "docs/presenting.md").read_text(encoding="utf-8").partition("### Add a title")[2]
    definition, lesson = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)[:2]
    folder = tmp_path / "acme"
    folder.mkdir()
    (folder / "course.yaml").write_text(definition, encoding="utf-8")
    (folder / "01-hello.md").write_text(lesson, encoding="utf-8")
    return folder


def test_instructor_adds_a_title_and_pages_as_in_the_manual(run, acme):
    assert run("lint", "acme")[0] == 0
    status, html, errors = run("--course", "./acme", "handout", "morning")
    assert (status, errors) == (0, "") and list_lessons(html)[:2] == ["acme/hello", "etcd-config"]
    assert len(list_lessons(html)) == 10 and "Recorded map" in html
    front = read_words(html.partition("<h2")[0])
    assert front.startswith("PostgreSQL high availability at Acme Presented by") and "Jorge Torralba" in front
    assert "--course" not in run("--course", "./acme", "handout")[1], "the reader does not have that folder"


def test_added_lesson_has_a_number_only_if_it_has_more_than_text(run, acme):
    words = read_words(run("--course", "./acme", "handout", "morning", "--notes")[1])
    assert "9:00 3 Welcome to Acme" in words and "Welcome to Acme Today We build" in words
    lesson = acme / "01-hello.md"
    lesson.write_text(f"{lesson.read_text()}\n```yaml step\n{ASKS}\n```\n")
    words = read_words(run("--course", "./acme", "handout", "morning")[1])
    assert re.search(r"(\d+) Welcome to Acme .* \1\.1 Today.* Answers to lesson \1 ", words)


def test_title_alone_needs_no_lesson(run, acme):
    (acme / "01-hello.md").unlink()
    definition = acme / "course.yaml"
    definition.write_text("".join(definition.read_text().splitlines(keepends=True)[:4]))
    assert run("lint", "acme")[0] == 0
    status, html, errors = run("--course", "./acme", "handout", "5")
    assert (status, errors) == (0, "") and "<h1>PostgreSQL high availability at Acme</h1>" in html


@pytest.mark.parametrize(("entry", "unknown"), [("15-7", "15-7"), ("40-99", "99")])
def test_wrong_range_in_a_route_is_reported(run, acme, entry, unknown):
    definition = acme / "course.yaml"
    definition.write_text(definition.read_text().replace("7-15", entry))
    status, printed, _ = run("lint", "acme")
    assert status == 1 and f"`routes`: The course has no lesson and no step `{unknown}`" in printed
