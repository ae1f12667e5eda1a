import re

import pytest
import yaml

from pghalab.course.captured_values import find_values
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.output import output
from pghalab.course.config_files.setup_scripts import render_patroni_yaml
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.running.preparation import find_building_steps
from pghalab.course.steps import EditStep, QuestionStep, ReadStep, WaitStep
from pghalab.presenter.pages import MAX_TEXT_ROWS, USUAL_COLUMNS
from pghalab.widgets.lesson.output_layout import lay_out
from tests.support.course import inherited_files
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.paths import ROOT

# The released lessons. New ones follow them.
LESSONS = [
    "welcome", "quorum", "image", "deploy", "names", "folders", "etcd-config", "etcd-start", "patroni-config", "leader",
    "replicas", "pg-hba", "replication", "switchover", "failover", "member", "looking-back", "lost-rows",
    "two-servers", "etcd-loss", "hba-trap",
    "clients", "backup", "maintenance", "secure", "own-machines",
]  # fmt: skip
CREDIT = ("Jorge Torralba", "postgressolutions.com", "Postgres High Availability with Patroni Training")
DONATION = "https://www.paypal.com/donate/?hosted_button_id=J2HWPPWX8EBNC"
NODELIST = "pgha1:192.168.50.10 pgha2:192.168.50.11 pgha3:192.168.50.12 pgha4:192.168.50.13 pgha5:192.168.50.14"
ETCD = "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"
LIST = "patronictl -c /pgha/config/patroni.yaml list"
LETTER_BY_LETTER = [
    "/etcdSetup.sh -y",
    "echo $NODELIST",
    "echo $PGDATA",
    "cat /var/log/patroni/patroni.log",
    ETCD,
    f'ssh pgha2 "{ETCD}"',
    "etcdctl member list",
    "etcdctl --write-out=table --endpoints=$ENDPOINTS endpoint status",
    "cp -p /createRoles.sh /pgha/config/",
    "rm -rf /pgdata/17/data",
    "/patroniSetup.sh",
    LIST,
    'ssh pgha2 "rm -rf /pgdata/17/data/"',
    'psql -h pgha2 -c "select datname from pg_stat_database"',
    'psql -h pgha1 -c "create database foobar"',
]  # fmt: skip


@pytest.fixture(scope="module")
def course():
    return shipped_course()


def steps(course):
    return course.steps


def command_lines(course):
    text = "\n".join(step.kind.target.command for step in steps(course))
    text = text.replace("{{leader}}", "pgha1").replace("{{replica}}", "pgha2")
    return {
        part.strip()
        for line in text.splitlines()
        for part in (line, re.split(' <<| -c "select pg_is_in_recovery', line)[0])
    }


def test_lessons_are_complete_and_in_order(course):
    assert [lesson.id for lesson in course.lessons[: len(LESSONS)]] == LESSONS
    numbers = [lesson.number for lesson in course.teaching_order]
    assert numbers == sorted(set(numbers))
    assert [lesson.id for lesson in course.lessons if not lesson.optional] == [
        name for name in LESSONS[:17] if name != "folders"
    ]


def test_author_is_credited(course):
    for lesson in (one for one in course.lessons[:17] if one.id != "member"):
        for name in CREDIT:
            assert name in lesson.credit, lesson.id
    prose = " ".join(course.step("welcome-plan").prose.split())
    assert DONATION in prose
    assert "given for personal, self-paced training" in prose
    assert "must give credit to postgressolutions.com and to Jorge Torralba" in prose


def test_steps_have_hints_and_lessons_have_notes(course):
    for step in steps(course):
        # A setup step has nothing to type. If it fails, its diagnoses name the cause.
        if step.kind.acts and not step.kind.is_setup:
            assert len(step.hints) == 3, step.id
    assert [lesson.id for lesson in course.lessons if not any(step.notes for step in lesson.steps)] == []


def test_prose_fits_a_small_screen(course):
    for step in (step for step in steps(course) if not step.answers):
        # The listing of patroni.yaml is whole, so it scrolls.
        for text in (re.sub(r"(?s)```yaml\nnamespace:.*", "", step.prose), step.after):
            lines = [line for line in text.splitlines() if line.strip() and not line.startswith("```")]
            assert len(lines) <= 19, step.id
            assert all(len(line) <= 90 for line in lines), step.id
            assert "!" not in re.sub(r"`[^`]*`", "", text), step.id


def test_commands_of_the_tutorial_are_unchanged(course):
    assert set(LETTER_BY_LETTER) <= command_lines(course)


def test_only_some_steps_are_judged_by_their_output_alone(course):
    alone = {step.id for step in course.steps if {check.name for check in step.checks} == {"output"}}
    assert alone == {
        "deploy-versions", "leader-list", "leader-log", "replicas-list-final", "hba-rules-before", "hba-show-config",
        "replication-look", "replication-look-again", "replication-senders",
        "back-processes", "back-ports", "alone-test", "alone-files",
    }  # fmt: skip


def test_deleting_data_needs_a_guard(course):
    deleting = [step for step in steps(course) if "rm -rf /pgdata/17/data" in step.kind.target.command]
    assert len(deleting) > 8
    for step in deleting:
        command = step.kind.target.command
        if step.id == "replicas-pgha3-clear":
            checks = [condition.check for condition in step.only_if if condition.words == "rm -rf"]
            assert [check.params.get("name") or check.params["path"] for check in checks] == [
                "postgres",
                "patroni",
                "/pgdata/17/data/patroni.dynamic.json",
            ]
        elif not step.guard:
            # The last step of a lesson may delete what that lesson created, on the nodes outside the lab's cluster.
            assert step is course.lesson_of(step.id).steps[-1], step.id
            loop = command[: command.index("rm -rf")].rsplit("for n in", 1)[1]
            assert set(re.findall(r"pgha\d", loop)) <= {"pgha4", "pgha5"}, step.id


@pytest.mark.parametrize("step_id", ["patroni-empty", "replicas-pgha2-empty"])
def test_tutorial_deletes_only_an_unused_data_directory(course, step_id):
    step = course.step(step_id)
    assert ("process", "postgres") in {(check.name, str(check.params.get("name", ""))) for check in step.guard}
    marks = [check for check in step.guard if check.params.get("path", "").endswith("/patroni.dynamic.json")]
    assert marks and all(check.params["absent"] for check in marks)
    assert step.checks[0].name == "emptied", "must hold while the data is being made"


def test_etcd_member_is_deleted_only_if_its_neighbours_run(course):
    guard = course.step("member-disk").guard
    assert [check.params["on"] for check in guard] == [["pgha1", "pgha2", "pgha3", "pgha4"]]


def test_named_panes_are_shown(course):
    for step in steps(course):
        texts = " ".join(f"{step.prose} {step.after} {step.notes}".split())
        named = {name.lower() for name in re.findall(r"\b(Nodes|Writes|etcd|Patroni|Events) pane\b", texts)}
        assert named <= set(step.watch), step.id


def test_services_are_not_started_twice(course):
    starts = [step for step in steps(course) if re.search("nohup (etcd|patroni)", step.kind.target.command)]
    looks_first = re.compile(r"pgrep -x (\w+) > /dev/null \|\| { nohup \1 ")
    for step in starts:
        command = step.kind.target.command
        if step.kind.is_setup:
            assert command.count("nohup") == len(looks_first.findall(command)), step.id
            continue
        stopped = {"name": "etcd" if "nohup etcd" in command else "patroni", "running": False}
        checks = [condition.check for condition in step.only_if if condition.words in ("", "nohup")]
        assert any(check.params.items() >= stopped.items() for check in checks), step.id


def test_pg_hba_allows_needed_connections(course):
    step = course.step("hba-edit")
    assert isinstance(step.kind, EditStep)
    rules = step.kind.patch["postgresql"]["pg_hba"]
    for needed in (
        "local all all peer",
        "host all all 127.0.0.1/32 scram-sha-256",
        "host replication replicator 127.0.0.1/32 scram-sha-256",
        "host replication replicator 192.168.50.0/24 scram-sha-256",
        "host all postgres 192.168.50.0/24 scram-sha-256",
    ):
        assert needed in rules
    checked = next(check for check in step.checks if check.name == "hba")
    assert checked.params["has"] == rules
    assert not any("trust" in rule or "md5" in rule for rule in rules)


def test_switchover_works_with_any_leader(course):
    away = course.step("switchover-pgha2")
    back = course.step("switchover-pgha1")
    assert "--candidate {{replica}} " in away.kind.target.command
    assert "--candidate {{first_leader}} " in back.kind.target.command
    assert [(check.name, check.params) for check in away.guard] == [("cluster", {"streaming": 2})]
    assert not (away.optional or back.optional)


def test_first_command_comes_within_ten_steps(course):
    pages = [page for lesson in course.find_route("build") for page in lesson.pages]
    assert any(page.kind.target.command for page in pages[:10])


@pytest.mark.parametrize(("route", "minutes"), [("build", 98), ("evening", 91), ("inherit", 128), ("teach", 72)])
def test_route_keeps_its_time(course, route, minutes):
    assert sum(lesson.minutes for lesson in course.find_route(route)) <= minutes


def test_tutorial_stays_short(course):
    tutorial = course.lessons[:13]
    assert sum(len(lesson.steps) for lesson in tutorial) <= 72
    assert sum(lesson.minutes for lesson in tutorial) <= 58
    before_postgres = course.lessons[:9]
    assert sum(len(lesson.pages) for lesson in before_postgres) <= 40
    assert sum(lesson.minutes for lesson in before_postgres) <= 34
    assert not any(isinstance(step.kind, WaitStep) for lesson in tutorial for step in lesson.steps)


def test_preparation_runs_only_the_exercises_that_the_cluster_needs(course):
    exercises = [step for lesson in course.lessons[:13] for step in lesson.steps if step.kind.exercise]
    building = find_building_steps(course, course.first_failure)
    assert len(exercises) >= 5
    assert [step.id for step in exercises if step in building] == ["etcd-write-pgha5", "etcd-start-pgha3"]


def test_progress_does_not_say_that_it_is_the_learners_turn(course):
    assert course.step("etcd-start-pgha3").task == "Complete the quorum"
    assert course.step("etcd-start-pgha2").task == course.step("etcd-start-pgha2").title


def test_later_lessons_have_exercises(course):
    without = [lesson.number for lesson in course.lessons[13:] if not any(step.kind.exercise for step in lesson.steps)]
    assert without == [0]
    assert sum(step.kind.exercise for step in course.steps) >= 30


def test_each_exercise_is_tried_in_two_ways(course):
    attempts = yaml.safe_load((ROOT / "tests/support/live/attempts.yaml").read_text(encoding="utf-8"))
    for name, attempt in attempts.items():
        if isinstance(attempt["mistake"], list):
            assert attempt["mistake"][0] in course.step(name).kind.target.command, name
    exercises = [step.id for step in course.steps if step.kind.exercise]
    assert [name for name in exercises if "solution" not in attempts.get(name, {})] == []


def test_listing_is_the_whole_file_of_the_script(course):
    lab = FakeLab()
    listing = re.search(r"(?s)```yaml\n(.*)```", course.step("patroni-read-identity").prose)[1]
    listing = listing.replace("{{auth_method}}", lab.auth_method).replace("…", lab.password)
    without_comments = re.sub(r"\s+#.*", "", listing)
    assert without_comments == render_patroni_yaml(lab, lab.nodes["pgha1"])


def test_task_on_the_nodes_has_the_words_of_its_page(course):
    def list_words(text):
        return re.findall(r"[\w./~-]*\w[\w/]*", text)

    saved = (LESSONS_FOLDER / "files/usr/share/pghalab/task.txt").read_text(encoding="utf-8")
    assert list_words(saved) == list_words(course.step("alone-task").prose.partition("To read this task again")[0])


def test_page_to_read_has_no_text_after_its_block(course):
    # That text appears when the page is done, and Enter has opened the next page by then.
    assert [step.id for step in course.steps if isinstance(step.kind, ReadStep) and step.after] == []


def test_setup_step_that_is_a_page_has_a_text(course):
    pages = [page for lesson in course.lessons for page in lesson.pages]
    assert [page.id for page in pages if page.kind.is_setup and not page.prose] == []


def test_exercise_with_pg_hba_restores_the_rules_of_the_lesson(course):
    rules = course.step("hba-edit").kind.patch["postgresql"]["pg_hba"]
    for step_id in ("hba-edit", "hba-reports"):
        config = next(check for check in course.step(step_id).checks if check.name == "config")
        assert config.params == {"values": {"postgresql.pg_hba": rules}}
    assert re.findall(r"^  - (.*)$", course.step("hba-role-remove").kind.target.command, re.MULTILINE) == rules


def test_correct_answers_cannot_be_guessed(course):
    asked = [(step, step.kind) for step in steps(course) if isinstance(step.kind, QuestionStep)]
    places = [question.right for _, question in asked]
    assert max(places.count(place) for place in places) <= len(asked) * 0.4
    # Nor is it usually the longest or the shortest answer.
    for extreme, share in ((max, 1 / 3), (min, 1 / 2)):
        found = [
            step.id
            for step, question in asked
            if len(question.choices[question.right]) == extreme(map(len, question.choices))
        ]
        assert len(found) <= len(asked) * share, found
    told = re.compile(r"\b(first|second|third|fourth|last)\b.*\banswer", re.IGNORECASE)
    assert [step.id for step, _ in asked if any(told.search(hint) for hint in step.hints)] == []


def test_fact_sheet_has_a_line_for_each_check(course):
    sheet = yaml.safe_load((inherited_files.FOLDER / "facts.yaml").read_text(encoding="utf-8"))
    assert list(sheet) == [key for check in course.step("inherited-facts").checks for key in check.params["values"]]


def test_answer_for_the_manager_has_the_lost_orders(course):
    printed = "Last evening, pgha1 was the leader.\nlost rows       44 (77 to 120)\n"
    assert find_values(course.step("why-night"), printed)["measured_loss"] == "44"
    assert "{{measured_loss}}" in course.step("why-report").after


@pytest.mark.parametrize(
    ("step_id", "printed"),
    [
        ("why-night", "fault: error: invalid choice: 'night'\nlongest gap     0.1 s"),
        ("clients-outages", "ERROR: no column\nLINE 1: ... where writer in ('libpq', 'haproxy', 'pgbouncer')"),
        ("clients-figures", " writer | outages\n--------+---------\n(0 rows)"),
        ("backup-mistake", "The prices were still right at 2026-12-26\nERROR: [082]: WAL segment was not archived"),
        ("subscribers-count", "The leader has  orders, and the reports have ."),
    ],
)
async def test_output_of_a_failed_lab_step_does_not_pass(course, step_id, printed):
    (check,) = (check for check in course.step(step_id).checks if check.name == "output")
    (result,) = await output(CheckContext(None, output=printed), check.params)
    assert not result.ok


def test_proof_that_the_configuration_has_no_pg_hba_is_not_folded(course):
    """A folded line could be the one whose absence the step shows."""
    lines = course.step("hba-show-config").expect.splitlines()
    rows = lay_out(lines, USUAL_COLUMNS, height=MAX_TEXT_ROWS)
    assert [row.text for row in rows] == lines
