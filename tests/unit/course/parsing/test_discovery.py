import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pghalab import cli
from pghalab.commands import lab_context
from pghalab.commands.lint import print_problems
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.discovery import (
    LESSONS_FOLDER,
    VARIABLE,
    find_chosen_course,
    find_course,
    list_other_courses,
    read_setting,
    use_course,
    use_recorded_course,
)
from pghalab.course.parsing.file_watch import FileWatch
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.parsing.nights import load_nights
from pghalab.course.parsing.titles import read_titles
from pghalab.course.progress.migration import migrate_position
from pghalab.course.progress.progress import Progress
from pghalab.course.step_lookup import find_lesson_or_step
from pghalab.lab.snapshots.store import CoursePosition
from pghalab.lab.types import LabError
from tests.support.course.extending_course import DEFINITION, LESSON, write_folder


def test_course_extends_the_builtin_one(tmp_path):
    builtin = load_course(LESSONS_FOLDER)
    course = load_course(write_folder(tmp_path))
    assert lint(course) == []
    assert course.lessons[:-1] == builtin.lessons
    own = course.lessons[-1]
    number = len(builtin.lessons) + 1
    assert (own.id, own.number, own.needs, own.credit) == ("acme/rules", number, ("replication",), "Acme")
    assert [step.id for step in own.steps] == ["acme/rules-check", "acme/rules-read-on"]
    assert course.parts[-1] == ("Rules of Acme", (own,))
    for name in ("rules", f"{number}", f"{number}-rules", "acme/rules"):
        assert find_lesson_or_step(course, name) == own
    assert find_lesson_or_step(course, "rules-check") == own.steps[0]


def test_course_stands_alone(tmp_path):
    course = load_course(write_folder(tmp_path, "id: acme\ntitle: Ours\ncredit: Acme\n", needs=""))
    assert [(lesson.id, lesson.number) for lesson in course.lessons] == [("acme/rules", 1)]
    assert lint(course) == []


def test_step_ids_of_two_courses_do_not_conflict(tmp_path):
    """A lesson may have the id of a built-in one, and refers to its own steps first."""
    own = "id: etcd-status\naliases: etcd-five"
    text = LESSON.format(id="welcome", needs="").replace("id: welcome-check", own)
    more = "\n## Last\n\n```yaml step\nid: last\nkind: read\nneeds: etcd-status\n```\n"
    course = parse_course(write_folder(tmp_path, **{"02-welcome": text + more}))
    assert course.problems == ()
    step = course.step("acme/etcd-status")
    assert step.aliases == ("acme/etcd-five",)
    assert course.step("acme/last").needs == ("acme/etcd-status",)
    assert course.lesson_of("etcd-status").id != course.lesson_of(step.id).id


def test_builtin_lessons_can_be_hidden_and_moved(tmp_path):
    course = load_course(write_folder(tmp_path, DEFINITION + "hide: [faults, two-servers]\norder: [quorum, welcome]\n"))
    assert lint(course) == []
    ids = [lesson.id for lesson in course.lessons]
    assert ids[:2] == ["quorum", "welcome"] and not {"faults", "two-servers"} & set(ids)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("hide: [deploy]", ":5: `hide`: the lesson `names` needs `deploy`"),
        ("hide: [nothing]", ":5: `hide`: there is no built-in lesson `nothing`"),
        ("order: [deploy]", ":5: `order`: the lesson `image` must come before `deploy`"),
        ("partz: {}", ":5: unknown key `partz`"),
        ("widgets: [clock]", ":5: unknown widget `clock`"),
        ("parts: [one]", ":5: `parts` must have lines"),
        ("Title: Two", ":5: duplicate key `Title`"),
        ("routes: [1, 2]", ":5: `routes` must have a name for each route"),
        ("routes:\n  short: {title: Short}", ":6: the route `short` needs `title` and a list `lessons`"),
        ("routes:\n  short: {title: S, lessons: [1], night: [a]}", ":6: the route `short`: `night` must be text"),
        ("questions: [why]", ":5: `questions` must have lines `question: lesson or step`"),
        ("index:\n  rules: [FATAL: no]", ":6: `rules` needs a list of texts; quote those with a colon"),
        ("failures: [crash]", ":5: `failures` must have a name for each failure"),
        ("failures:\n  Crash: {setting: ttl}", ":6: the failure `Crash` needs `measured_by` and `setting`"),
        ("recipes: [copy]", ":5: `recipes` must have lines `name: [step, next step]`"),
        ("recipes:\n  copy: rewind-copy", ":6: the recipe `copy` needs a list of steps"),
        ("recipes:\n  copy: []", ":6: the recipe `copy` needs a list of steps"),
        ("\x00", ":5: not valid YAML"),
    ],
)
def test_mistake_in_the_definition_names_its_line(tmp_path, line, words):
    problems = load_course(write_folder(tmp_path, f"{DEFINITION}{line}\n")).problems
    assert str(problems[0]).startswith(f"{tmp_path / 'course.yaml'}{words}"), problems


def test_unknown_places_of_routes_and_questions_are_reported(tmp_path):
    places = "routes:\n  short: {title: Short, lessons: [rules, backupp]}\nquestions: {Which rules?: rules-chek}\n"
    messages = [problem.message for problem in lint(load_course(write_folder(tmp_path, DEFINITION + places)))]
    assert [message.splitlines()[0] for message in messages] == [
        "`routes`: The course has no lesson and no step `backupp`.",
        "`questions`: The course has no lesson and no step `rules-chek`.",
    ]


def test_builtin_course_has_its_nights_under_a_relative_path(monkeypatch):
    monkeypatch.chdir(LESSONS_FOLDER.parent)
    assert "power-cut" in load_nights(load_course(Path(LESSONS_FOLDER.name)))


@pytest.mark.parametrize("night", ["rules", "power-cut"])
def test_route_ends_with_a_night_of_its_own_course(tmp_path, night):
    route = f"routes:\n  short: {{title: Short, lessons: [rules], night: {night}}}\n"
    course = load_course(write_folder(tmp_path, DEFINITION + route))
    assert [problem.message for problem in lint(course)] == [f"the route `short`: the course has no night `{night}`"]
    assert course.definition.routes["evening"].night == ""


@pytest.mark.parametrize("step", ["nowhere", "failover-kill"])
def test_failure_needs_a_step_that_measures_it(tmp_path, step):
    failures = f"failures:\n  Crash: {{measured_by: {step}, setting: ttl}}\n"
    (problem,) = lint(load_course(write_folder(tmp_path, DEFINITION + failures)))
    assert problem.message == f"`failures`: `{step}` is not a step that prints the lines of `writer report`"


@pytest.mark.parametrize("name", ["nowhere", "rules"])
def test_recipe_consists_of_steps(tmp_path, name):
    recipes = f"recipes:\n  audit: [rewind-copy, rules-check, {name}]\n"
    (problem,) = lint(load_course(write_folder(tmp_path, DEFINITION + recipes)))
    assert problem.message == f"the recipe `audit`: the course has no step `{name}`"


def test_course_keeps_the_builtin_recipes_whose_steps_it_has(tmp_path):
    recipes = load_course(write_folder(tmp_path, DEFINITION + "hide: [rewind-fails]\n")).definition.recipes
    assert "switchover" in recipes and "reinit" not in recipes


def test_problem_names_ids_as_the_author_wrote_them(tmp_path):
    course = parse_course(write_folder(tmp_path, needs="replicatoin"))
    (problem,) = lint(course)
    suggestion = "similar: replication, replicas, application"
    assert str(problem) == f"{tmp_path}/01-rules.md:4: `needs`: lesson `replicatoin` does not exist; {suggestion}"


def test_needed_builtin_lesson_that_the_course_lacks_names_the_fix(tmp_path):
    alone = parse_course(write_folder(tmp_path, DEFINITION.replace("extends: builtin\n", "")))
    (problem,) = lint(alone)
    assert problem.message == ("`needs`: lesson `replication` is a built-in one: add `extends: builtin` to course.yaml")
    hiding = parse_course(write_folder(tmp_path, f"{DEFINITION}hide: [ten-lessons, replication]\n"))
    assert "`needs`: lesson `replication` is hidden by `hide`" in [problem.message for problem in lint(hiding)]


def test_files_that_are_not_copied_to_nodes_are_reported(tmp_path):
    files = write_folder(tmp_path) / "files"
    files.mkdir()
    (files / "big").write_bytes(b"x" * 5_100_000)
    (files / "link").symlink_to("big")
    assert [str(problem) for problem in lint(load_course(tmp_path))] == [
        f"{files}:1: has 5.1 MB, but at most 5 MB are copied to nodes",
        f"{files}/link:1: is a link, which is not copied to nodes: replace it with the file",
    ]


def test_id_of_the_builtin_course_is_taken(tmp_path):
    (problem,) = load_course(write_folder(tmp_path, DEFINITION.replace("acme", "builtin"))).problems
    assert str(problem).startswith(f"{tmp_path / 'course.yaml'}:1: `builtin` is the id of the built-in course")


def test_widget_needs_its_declaration(tmp_path):
    lesson = LESSON.format(id="two", needs="").replace("kind: command", "widget: failover\nkind: command")
    folder = write_folder(tmp_path, **{"02-two": lesson})
    (problem,) = load_course(folder).problems
    assert "add the widget `failover` to `widgets` in course.yaml" in str(problem)
    (folder / "course.yaml").write_text(DEFINITION + "widgets: [failover]\n")
    assert load_course(folder).problems == ()


def test_files_as_people_write_them_are_read(tmp_path):
    """A byte order mark, CRLF, a tab after a colon, `.markdown`, `course.yml` and capital letters in keys."""
    write_folder(tmp_path)
    (tmp_path / "course.yaml").rename(tmp_path / "Course.yml")
    text = LESSON.format(id="rules", needs="replication").replace("id: rules\ntitle:", "ID:\trules\nTitle:")
    text = text.replace("no_check: It only prints.", "No_Check: It only prints.\nhints:\n  - Look.")
    (tmp_path / "01-rules.md").unlink()
    (tmp_path / "01-Rules.MARKDOWN").write_bytes(("\ufeff" + text.replace("\n", "\r\n")).encode())
    course = load_course(tmp_path)
    assert course.problems == () and lint(course) == []
    assert course.step("acme/rules-check").hints == ("Look.",)


def test_course_is_chosen_by_option_variable_and_setting(tmp_path, own_state, monkeypatch, capsys):
    monkeypatch.delenv(VARIABLE, raising=False)
    folder = write_folder(tmp_path / "ours")
    assert find_chosen_course() is None and read_titles().lessons
    (tmp_path / "state").mkdir()
    (tmp_path / "state" / "settings.toml").write_text(f'[course]\ndefault = "{folder}"\n')
    assert find_chosen_course() == folder and read_titles().lessons == ()
    (tmp_path / "state" / "settings.toml").write_text('[course]\ndefault = "gone"\ncourse = 1\n')
    assert "`course.course`: expected default" in read_setting()[1][0]
    with pytest.raises(LabError, match=r"settings\.toml names it"):
        find_chosen_course()
    monkeypatch.setenv(VARIABLE, "builtin")
    assert find_chosen_course() is None
    with use_course(str(folder / "course.yaml")):
        assert find_chosen_course() == folder
    assert os.environ[VARIABLE] == "builtin"
    for arguments in (
        ["--course", str(folder), "lint"],
        ["lint", "--course", str(folder)],
        ["lint", str(folder)],
        ["lint", str(folder / "01-rules.md")],
    ):
        assert cli.main(arguments) == 0
        assert capsys.readouterr().out == "1 lesson, 2 steps, no problems\n"


@pytest.mark.parametrize("name", ["nothing", "./nothing"])
def test_unknown_course_is_reported(name):
    with pytest.raises(LabError, match=f"There is no course {name}"):
        find_course(name)


def test_folder_without_definition_is_no_course(tmp_path):
    with pytest.raises(LabError, match=r"it has no course\.yaml"):
        find_course(str(tmp_path))
    packaged = tmp_path / "src" / "acme"
    packaged.mkdir(parents=True)
    write_folder(packaged)
    with pytest.raises(LabError, match=f"pghalab --course {packaged}"):
        find_course(str(tmp_path))
    assert cli.main(["lint", str(tmp_path)]) == 1


def test_authors_need_no_folder_inside_a_course(tmp_path, own_state, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert cli.main(["course", "test"]) == 1
    assert "The folder is missing." in capsys.readouterr().err
    write_folder(tmp_path, needs="replicatoin")
    for line in (["lint"], ["course", "test"]):
        assert cli.main(line) == 1
        assert "01-rules.md:4: `needs`" in capsys.readouterr().out


def test_course_with_a_mistake_blocks_only_new_labs(tmp_path, own_state, monkeypatch, capsys):
    class Lab:
        notices = ()

        def __init__(self, settings, **options): ...

        async def open(self, *, link): ...

        async def close(self): ...

    async def open_lab(**options):
        async with lab_context.open_lab("pgha", **options):
            pass

    monkeypatch.setattr("pghalab.commands.lab_context.LocalLab", Lab)
    with use_course(str(write_folder(tmp_path / "ours", definition="id: Our rules\ntitle: Ours\n"))):
        asyncio.run(open_lab())
        assert "course.yaml:1: the id `Our rules` must be lower-case" in capsys.readouterr().err
        with pytest.raises(LabError, match="Our rules"):
            asyncio.run(open_lab(creates=True))
        for line in (["run"], ["goto", "etcd-start"], ["class", "start", "1"]):
            assert cli.main(line) == 1
            assert "Cannot use the course:\n" in capsys.readouterr().err


def test_courses_share_a_progress_file(tmp_path):
    path = tmp_path / "progress.json"
    progress = Progress.load(path)
    progress.mark_done("etcd-start")
    progress.last = "etcd-start"
    progress.save()
    progress = Progress.load(path)
    progress.course = "acme"
    progress.mark_done("acme/etcd-start")
    progress.last = "acme/etcd-start"
    progress.save()
    progress = Progress.load(path)
    assert progress.last == "etcd-start" and progress.done() == ("etcd-start", "acme/etcd-start")
    progress.forget_all()
    progress.save()
    progress = Progress.load(path)
    progress.course = "acme"
    assert progress.last == "acme/etcd-start" and progress.done() == ("acme/etcd-start",)


def test_restore_keeps_the_progress_of_other_courses(tmp_path):
    builtin = load_course(LESSONS_FOLDER)
    saved = ("etcd-status", "acme/rules-check", "removed-step")
    assert migrate_position(CoursePosition(done=saved), builtin).done == saved
    course = load_course(write_folder(tmp_path))
    unloaded = (*saved, "acme/broken-step")
    assert migrate_position(CoursePosition(done=unloaded), course).done == unloaded


def test_new_course_has_no_problems(tmp_path, own_state, capsys):
    folder = tmp_path / "Acme rules"
    (folder / ".git").mkdir(parents=True)
    assert cli.main(["course", "new", str(folder)]) == 0
    assert capsys.readouterr().out.splitlines()[:2] == [
        str(folder / "01-forgotten-transactions.md"),
        str(folder / "course.yaml"),
    ]
    course = load_course(folder)
    assert (course.definition.id, course.definition.title) == ("acme-rules", "Acme rules")
    assert lint(course) == []
    assert cli.main(["course", "new", str(folder)]) == 1
    assert "is not empty" in capsys.readouterr().err


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Install a package with a course, whose module fails when it is imported."""
    site = tmp_path / "site"
    (site / "acme_runbook").mkdir(parents=True)
    write_folder(site / "acme_runbook" / "course")
    (site / "acme_runbook" / "__init__.py").write_text("raise AssertionError('imported')\n")
    about = site / "acme_runbook-1.2.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: acme-runbook\nVersion: 1.2\nAuthor: Acme\n")
    (about / "entry_points.txt").write_text("[pghalab.courses]\nacme = acme_runbook.course\ngone = acme_runbook.gone\n")
    monkeypatch.syspath_prepend(str(site))
    return site / "acme_runbook" / "course"


def test_installed_course_is_listed_and_chosen(installed, own_state, capsys):
    assert find_course("acme") == installed
    assert cli.main(["--course", "acme", "course"]) == 0
    lines = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert lines[1][0] == "builtin"
    assert lines[2] == ["*", "acme", "Rules", "of", "Acme", "1.2", "Acme", str(installed)]
    assert lines[3][:2] == ["gone", "has"]
    assert cli.main(["lint", "acme"]) == 0
    assert cli.main(["lint", "nothing"]) == 1
    assert "There is no course nothing" in capsys.readouterr().err
    with use_course("acme"):
        assert list_other_courses() == {"builtin": "PostgreSQL high availability"}
    assert list_other_courses() == {"acme": "Rules of Acme"}
    with pytest.raises(LabError, match="acme-runbook does not have the lessons of the course gone"):
        find_course("gone")


def test_files_are_checked_without_a_home_folder(tmp_path):
    """A user without one, as in some containers of a CI."""
    folder = write_folder(tmp_path)
    code = "import pwd, sys; pwd.getpwuid = lambda _: {}['nobody']; from pghalab.cli import main; sys.exit(main())"
    done = subprocess.run(
        [sys.executable, "-c", code, "lint", str(folder)],
        env={"PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0 and "no problems" in done.stdout, done.stderr


def test_folder_does_not_hide_an_installed_course(installed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ours = write_folder(tmp_path / "acme")
    assert find_course("acme") == installed
    assert find_course("./acme").absolute() == find_course(str(ours)) == ours


def test_recording_opens_its_own_course(installed, tmp_path, own_state):
    """The chosen course may have the id of the recorded one; otherwise an installed course is used."""
    with use_recorded_course("acme"):
        assert find_chosen_course() == installed
    with use_course("acme"), use_recorded_course("builtin"):
        assert find_chosen_course() is None
    (installed / "course.yaml").rename(installed / "old.yaml")
    with pytest.raises(LabError, match="not installed"), use_recorded_course("acme"):
        pass
    ours = write_folder(tmp_path / "ours")
    with use_course(str(ours)), use_recorded_course("acme"):
        assert find_chosen_course() == ours


def test_saved_file_is_noticed_once_it_is_complete(tmp_path):
    folder = write_folder(tmp_path)
    watch = FileWatch(folder)
    assert not watch.has_changed()
    (folder / "01-rules.md").write_text("half")
    assert not watch.has_changed()
    (folder / "01-rules.md").write_text("complete")
    assert not watch.has_changed()
    assert watch.has_changed() and not watch.has_changed()
    (folder / ".01-rules.md.swp").write_text("an editor's file")
    assert not watch.has_changed() and not watch.has_changed()


def test_problems_are_printed_with_the_time(tmp_path, capsys):
    print_problems(write_folder(tmp_path, needs="nothing"))
    first, last = capsys.readouterr().out.splitlines()
    assert "lesson `nothing` does not exist" in first and last.endswith(" 1 problem")


def test_file_in_another_encoding_names_the_line(tmp_path):
    folder = write_folder(tmp_path)
    (folder / "01-rules.md").write_bytes(LESSON.encode().replace(b"Our rules", b"Our r\xfcles"))
    assert str(load_course(folder).problems[0]) == (
        f"{folder}/01-rules.md:3: cannot be used: it is not UTF-8 text; save the file as UTF-8"
    )


def test_part_must_be_defined(tmp_path):
    folder = write_folder(
        tmp_path, **{"02-two": LESSON.format(id="two", needs="").replace("title:", "part: ours\ntitle:")}
    )
    assert str(load_course(folder).problems[0]) == f"{folder}/02-two.md:3: add `ours` to `parts` in course.yaml"
    (folder / "course.yaml").write_text(DEFINITION + "parts: {first: First, ours: Ours}\n")
    assert [heading for heading, _ in load_course(folder).parts[-2:]] == ["First", "Ours"]


@pytest.mark.parametrize(("condition", "nodes", "fits"), [("etcd", 3, False), ("nodes", 3, True), ("etcd", 5, True)])
def test_condition_needs_enough_nodes(tmp_path, condition, nodes, fits):
    (tmp_path / "course.yaml").write_text(DEFINITION.replace("extends: builtin", f"nodes: {nodes}"))
    lesson = LESSON.format(id="rules", needs="").replace("needs: []", f"begins_with: {condition}")
    (tmp_path / "01-rules.md").write_text(lesson)
    expected = [] if fits else ["`begins_with: etcd` needs 5 etcd members, but the course has `nodes: 3`"]
    assert [problem.message.split(": use")[0] for problem in lint(load_course(tmp_path))] == expected
