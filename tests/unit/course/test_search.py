"""The search for the answer to a question, and for its steps."""

import re
from contextlib import closing
from dataclasses import replace

import pytest
import yaml

from pghalab.course.search import CourseSearch
from pghalab.course.search.steps import list_questions
from pghalab.course.step_lookup import find_practice_lesson
from tests.support.course.messages import RECORDING, find_lines, list_messages, read_outputs
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.paths import DATA, RECORDINGS

NORMAL = "INFO: no action. I am (db2), a secondary, and following a leader (db1)"
REFUSED = 'connection to server at "db5" (10.0.0.5), port 5432 failed: Connection refused'


@pytest.fixture(scope="module")
def index():
    with closing(CourseSearch(shipped_course())) as made:
        yield made


def find_lessons(index, query):
    """Return the lessons of the first two answers and of the first two steps."""
    course = shipped_course()
    results = index.search(query)
    lessons = [find_practice_lesson(course, answer) for answer in results.answers[:2]]
    return [lesson.id for lesson in (*lessons, *(course.lesson_of(hit.step.id) for hit in results.steps[:2])) if lesson]


@pytest.mark.parametrize(
    ("query", "lesson"),
    [
        ("backup", "backup"),
        ("max_conn", "maintenance"),
        ("Find fault", "faults"),
        ("How do I restore a backup?", "backup"),
        ("split-brain", "two-servers"),
        ("PITR", "backup"),
        ("why did it fail over last night", "why-it-failed-over"),
        ("my app hangs after failover", "clients"),
        ("how do I test my backup", "backup"),
        ("change shared_buffers without downtime", "maintenance"),
        ("two primaries at the same time", "two-servers"),
        ("disk full because of replication slot", "lag"),
        ("renew an expired certificate", "secure"),
        ("reboot the leader for a kernel update", "maintenance"),
        ("load balancer", "clients"),
        ("put a standalone database under patroni", "existing-server"),
        ('FATAL:  no pg_hba.conf entry for replication connection from host "10.1.2.3"', "hba-trap"),
    ],
)
def test_question_finds_its_lesson(index, query, lesson):
    assert lesson in find_lessons(index, query)


def test_most_questions_find_their_lesson(index):
    questions = yaml.safe_load((DATA / "search_questions.yaml").read_text(encoding="utf-8"))
    missed = [query for query, lessons in questions.items() if not set(lessons) & set(find_lessons(index, query))]
    assert len(missed) <= len(questions) / 16, missed


def test_most_public_questions_have_their_answer_among_the_closest(index):
    questions = yaml.safe_load((DATA / "public_questions.yaml").read_text(encoding="utf-8"))
    opened = {query: [answer.id for answer in index.search(query).answers] for query in questions}
    missed = {query: first for query, first in opened.items() if not set(first) & set(questions[query])}
    assert len(missed) <= len(questions) / 16, missed


def test_each_answer_is_the_first_for_its_own_question(index):
    assert [
        answer.id for answer in shipped_course().answers if index.search(answer.question).answers[0] != answer
    ] == []


def test_pasted_line_finds_the_answer_for_its_message(index):
    course = shipped_course()
    lines = find_lines(list_messages(course), f"{RECORDING.read_text(encoding='utf-8')}\n{read_outputs(course)}")
    for message, line in lines.items():
        results = index.search(f"Mar 04 11:22:07 oslo-db patroni[2204]: {line.replace('pgha', 'billing')}")
        assert results.is_exact and any(message in known.answer.messages for known in results.messages), line


@pytest.mark.parametrize(
    ("query", "notice", "has_answers"),
    [
        ("Patroni with Citus", "No lesson mentions “citus”.", False),
        ("switchover with Citus and Kerberos", "", True),
        ("Citus and Kerberos", "No lesson mentions “citus” or “kerberos”.", False),
        ('replica "oslo" at 10.1.2.3 in /srv/zoo lags', "", True),
        ("what is Patroni", "", True),
        ("debezium cdc", "", True),
        ("pg_rew", "", True),
    ],
)
def test_unknown_word_is_named_only_if_nothing_matches(index, query, notice, has_answers):
    results = index.search(query)
    assert (results.notice, bool(results.answers)) == (notice, has_answers)


@pytest.mark.parametrize(
    ("line", "name"),
    [
        (f"FATAL:  could not connect to the primary server: {REFUSED}", "not-streaming"),
        (f"psql: error: {REFUSED}", "connection-refused"),
        ('FATAL:  directory "/pgdata/ts" does not exist', "start-failed"),
        ('{"level":"warn","msg":"rejected stream from remote peer because it was removed"}', "etcd-member"),
        ('FATAL:  password authentication failed for user "shop"', "login-failed"),
        (NORMAL, "normal-log"),
        ("LOG: invalid record length at 5/17466A50: wanted 24, got 0", "normal-log"),
        ("INFO: PAUSE: no action. I am (db1), the leader with the lock", "maintenance-mode"),
        ("INFO: Lock owner: None; I am db1", "why-failover"),
        ("ERROR:  requested WAL segment 000000010000000000000003 has\nalready been removed", "wal-removed"),
        ("No-Leader", "no-leader"),
        ("pghalab ask reinit", "reinit"),
        ("how do i add a server", "add-server"),
    ],
)
def test_message_name_or_title_is_exact(index, line, name):
    results = index.search(line)
    assert (results.is_exact, results.answers[0].id) == (True, name)


@pytest.mark.parametrize(
    ("query", "name"),
    [
        ("patronictl list is empty but postgres is running", "empty-list"),
        ("add a node to etcd", "etcd-size"),
        ("table truncated by mistake", "restore-practice"),
        ("start cluster after power cut", "boot"),
        ("master is lost for good and the only slave refuses to become master", "force-failover"),
    ],
)
def test_other_words_are_a_guess_among_five(index, query, name):
    results = index.search(query)
    assert not results.is_exact and len(results.answers) == 5
    assert name in [answer.id for answer in results.answers]


def test_log_has_its_most_severe_message_first(index):
    lines = [f"{second} {NORMAL}" for second in range(500)]
    lines[3] = "WARNING: Request failed to db1: GET https://db1:8008/patroni"
    lines[40] = "LOG:  archive command failed with exit code 1"
    lines[499] = "CRITICAL: system ID mismatch"
    results = index.search("\n".join(lines))
    assert [(known.answer.id, known.line) for known in results.messages] == [
        ("system-id", lines[499]),
        ("archive-fails", lines[40]),
        ("request-failed", lines[3]),
    ]


def test_gap_of_a_message_does_not_span_a_log(index):
    lines = [
        "INFO: requested WAL segment 3",
        *(f"{second} {NORMAL}" for second in range(9)),
        "it has already been removed",
    ]
    assert not index.search("\n".join(lines)).is_exact


@pytest.mark.parametrize(
    "text",
    [
        f"{NORMAL}\nPANIC:  could not locate a valid checkpoint record",
        f"{NORMAL} PANIC:  could not locate a valid checkpoint record",
        f"{NORMAL}\nINFO: demoted self",
    ],
    ids=["error", "error in the same line", "other line"],
)
def test_log_is_not_called_normal_unless_each_line_is(index, text):
    results = index.search(text)
    assert not results.is_exact
    assert "normal-log" not in [answer.id for answer in results.answers]


def read_journal(name):
    """Return the output of `journalctl -u patroni` after a failed first start in the lab."""
    return (RECORDINGS / "first-starts" / f"{name}.txt").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("journal", "name", "error"),
    [
        ("data-dir", "first-start", "KeyError: 'data_dir'"),
        ("bin-dir", "first-start", "/usr/pgsql-16/bin/initdb"),
        ("root", "first-start", "cannot be run as root"),
        ("ip-mask", "first-start", "PatroniFatalException: Failed to bootstrap"),
        ("yaml", "first-start", "ParserError"),
        ("v2", "etcd-v2", "/v2"),
    ],
)
def test_failed_first_start_is_known_by_its_journal_and_by_its_end(index, journal, name, error):
    text = read_journal(journal)
    first = index.search(text).messages[0]
    assert first.answer.id == name
    assert error in first.line
    end = "\n".join(text.splitlines()[-4:])
    assert index.search(end).messages[0].answer.id == name


@pytest.mark.parametrize("journal", ["data-dir", "bin-dir"])
def test_explained_traceback_leaves_no_unknown_error(index, journal):
    assert index.search(read_journal(journal)).notes == ()


@pytest.mark.parametrize("prefix", ["", "Mar 04 11:22:07 db1 patroni[2204]: "])
@pytest.mark.parametrize(("error", "count"), [("KeyError: 'x'", 99), ("KeyError: 'x'", 2), ("etcd.Unheard: of", 4)])
def test_last_line_of_an_unknown_traceback_is_quoted(index, prefix, error, count):
    lines = [*read_journal("data-dir").splitlines()[:-1], error]
    results = index.search("\n".join(prefix + line for line in lines[-count:]))
    assert results.notes == (f"No answer explains this line: {prefix}{error}",)
    assert "normal-log" not in [answer.id for answer in results.answers]


def test_error_of_a_program_comes_before_the_traceback(index):
    error = 'initdb: invalid locale name "UTF8"'
    lines = [error, *read_journal("data-dir").splitlines()[:-1], "etcd.Unheard: of"]
    assert index.search("\n".join(lines)).notes == (f"No answer explains this line: {error}",)


def test_traceback_without_its_end_is_not_normal(index):
    assert not index.search(f"{NORMAL}\nTraceback (most recent call last):\n{NORMAL}").is_exact


@pytest.mark.parametrize(
    ("query", "is_offered"),
    [("is this log line normal?", True), ("could not locate a valid checkpoint record", False), ("LOG: line 3", False)],
)
def test_normal_lines_are_a_guess_only_for_a_question_about_them(index, query, is_offered):
    assert ("normal-log" in [answer.id for answer in index.search(query).answers]) is is_offered


def test_unknown_error_is_quoted_beside_a_known_one(index):
    results = index.search("PANIC:  the unknown\nLOG:  archive command failed with exit code 1")
    assert results.notes == ("No answer explains this line: PANIC: the unknown",)


@pytest.mark.parametrize("query", ["virtual IP", "the VIP stays on the old master", "callbacks", "Consul", "k8s"])
def test_subject_without_a_lesson_links_its_manual(index, query):
    answer = index.search(query).answers[0]
    assert not answer.lesson and "https://" in answer.text


def test_word_is_found_only_at_its_beginning(index):
    titles = [hit.title for hit in index.search("fault").steps]
    assert titles and not any("default" in title for title in titles)


def test_hit_shows_the_word_but_no_solution(index):
    assert any("pg_rewind" in hit.description for hit in index.search("pg_rewind").steps)
    (hit,) = (hit for hit in index.search("pg_stat_statement").steps if hit.step.id == "faults-6-repair")
    assert "pg_stat_statement" not in hit.description


@pytest.mark.parametrize(
    "query", ["", "how do I", '"', "a OR (b* NEAR", "title:", "_", "\0", "\udc80 x", "xyzzy " * 9999]
)
def test_any_text_is_a_valid_query(index, query):
    assert isinstance(index.search(query).steps, tuple)


def test_question_with_an_unknown_answer_is_left_out():
    course = shipped_course()
    definition = replace(course.definition, questions={"Where?": "nowhere", "How?": "backup"})
    assert [hit.title for hit in list_questions(replace(course, definition=definition))] == ["How?"]


@pytest.mark.parametrize("query", ["action", "change", "leader", "replica", "method"])
def test_excerpt_has_no_part_of_a_placeholder(index, query):
    texts = [f"{hit.title} {hit.description}" for hit in index.search(query).steps]
    assert [text for text in texts if "{{" in text or "}}" in text] == []


@pytest.mark.parametrize("lesson", shipped_course().lessons, ids=lambda lesson: lesson.id)
def test_lesson_is_found_by_number_and_title(index, lesson):
    number = lesson.number
    title = lesson.title
    queries = [f"{number}", f" {number:02} ", f"Lesson {number}", f"{number} {title}", title, title.upper()]
    if " " in title:
        # The user is still typing.
        queries.append(title.lower()[:-2])
    assert {query: index.search(query).lesson for query in queries} == dict.fromkeys(queries, lesson)


@pytest.mark.parametrize(
    ("query", "lesson"),
    [
        ("Rolling restarts", "maintenance"),
        ("rolling", "maintenance"),
        ("failover", "failover"),
        ("lost rows", "lost-rows"),
        ("configuring", None),
        ("replica", None),
        ("replication", None),
        ("postgresql", None),
        ("the", None),
        ("0", "first-failure"),
        ("99", None),
        ("2379", None),
        ("3 nodes", None),
        ("?", None),
    ],
)
def test_only_a_clear_beginning_names_a_lesson(index, query, lesson):
    named = index.search(query).lesson
    assert (named and named.id) == lesson


FAULTY_LOGS = {"failover-rewind", "two-log", "why-logs", "why-old-log", "hang-tree"}
"""The steps that print a log of a failure."""


def remove_keys_and_tables(output):
    return re.sub(r"(?m)^(/pgha/|[+|]).*\n?", "", output)


def list_healthy_logs():
    logs = {"new replica": (RECORDINGS / "start-logs/ok/patroni.log").read_text(encoding="utf-8")}
    for step in shipped_course().steps:
        if re.search(r"\d (?:INFO|LOG): ", step.expect) and step.id not in FAULTY_LOGS:
            logs[step.id] = remove_keys_and_tables(step.expect)
            logs[f"{step.id}, recorded"] = remove_keys_and_tables(shipped_recording().steps[step.id].output)
    return logs


def test_each_healthy_log_of_the_course_is_normal(index):
    logs = list_healthy_logs()
    assert "leader-log" in logs
    for name, log in logs.items():
        results = index.search(log)
        assert (results.is_exact, results.answers[0].id, results.notes) == (True, "normal-log", ()), name


def test_missing_leader_is_normal_only_in_a_first_start_that_succeeds(index):
    log = shipped_course().step("leader-log").expect
    for text in (log.partition("INFO: initialized")[0], f"{log}\nINFO: Lock owner: None; I am db1"):
        assert index.search(text).answers[0].id == "why-failover"
