"""A remedy fits the program's driver, and a client that `make soak` runs has proven it."""

from __future__ import annotations

import re

import pytest

from pghalab.drill import proxies
from pghalab.drill.remedies import DRIVERS, NEEDS, list_remedies
from tests.support.course.shipped import shipped_course
from tests.support.live.drill_cases import BACK, CASES, DEAD, ENDED, FROZEN, READ_ONLY
from tests.support.paths import ROOT

PROOF = re.compile(r"\w+=[\w-]+|\w+\((?:\d+\)|ctx.*|\"error\")|PDO::.*|socket\.SHUT_RDWR")
FAILURES = {"leader": "switchover", "errors": "switchover", "timeouts": "power-cut", "deadline": "freeze"}
MANUAL = (ROOT / "docs/drill.md").read_text()


def uses(case, proofs):
    source = case.source.read_text().replace('="', "=")
    return all(proof in f"{case.url} {source}" for proof in proofs)


@pytest.mark.parametrize(("driver", "need"), [(driver, need) for driver in DRIVERS for need in driver.settings])
def test_remedy_is_used_by_a_client_that_passes_the_failure(driver, need):
    proofs = [PROOF.search(setting)[0] for setting in driver.settings[need]]
    passing = [case for case in CASES.values() if case.expected.get(FAILURES[need]) == BACK]
    assert any(case.driver == driver.name and uses(case, proofs) for case in passing)
    assert any(NEEDS.get(case.expected.get(FAILURES[need])) == need for case in CASES.values())
    assert [proof for proof in proofs if proof not in MANUAL] == []


@pytest.mark.parametrize(
    ("description", "output", "driver"),
    [
        ("python manage.py worker", "", "psycopg"),
        ("gunicorn shop\n/venv/lib/psycopg_binary/pq.so", "", "psycopg"),
        ("/shop\nURL=jdbc:postgresql://a/b", "", "JDBC"),
        ("/shop", "failed to connect to `host=10.0.0.1", "pgx"),
        ("bundle exec puma", "", "Ruby's pg"),
        ("/usr/bin/php8.4 -S 0:80", "", "PDO"),
        ("python worker.py --node 3", "javascript is off", "Your driver"),
        ("python worker.py", "node pgdr1 is down", "Your driver"),
        ("python worker.py", "sold java beans\nbundle 7 is ready\nGET /php\ndjango on pgx1", "Your driver"),
        ("python worker.py --sell java\nTOOLS=/opt/node", "", "Your driver"),
        ("sh -c cd shop && exec java Shop", "", "JDBC"),
        ("docker-entrypoint.sh php shop.php", "", "PDO"),
        ("./start\n/usr/bin/ruby", "", "Ruby's pg"),
    ],
)
def test_only_the_remedy_of_the_driver_is_printed(description, output, driver):
    assert list(dict(list_remedies(DEAD, description, output))) == [driver, "HAProxy"]


def test_program_that_ended_is_told_about_restarts():
    assert list(dict(list_remedies(ENDED, "node orders.js", ""))) == ["node-postgres", "Supervisor"]
    assert list(dict(list_remedies(ENDED, "worker", ""))) == ["Supervisor"]


@pytest.mark.parametrize("given", ["URL=postgresql:///a?connect_timeout=2&x=1", "PGCONNECT_TIMEOUT=2"])
def test_setting_that_is_set_is_not_advised(given):
    remedy = dict(list_remedies(DEAD, f"psycopg\n{given}", ""))["psycopg"]
    assert "connect_timeout" not in remedy and "login" not in remedy and "bulk load" in remedy


def test_complete_settings_are_not_repeated():
    assert "=" not in dict(list_remedies(READ_ONLY, "psycopg\nPGTARGETSESSIONATTRS=read-write", ""))["psycopg"]


@pytest.mark.parametrize(
    ("code", "given"),
    [
        (DEAD, "connect_timeout=1"),
        (DEAD, "connect_timeout = '2'"),
        (DEAD, "tcp_user_timeout=3000"),
        (DEAD, "hostRecheckSeconds=0"),
        (READ_ONLY, "target_session_attrs=primary"),
        (READ_ONLY, "targetServerType=master"),
    ],
)
def test_other_sufficient_value_is_accepted(code, given):
    name = given.partition("=")[0].strip()
    assert name not in str(list_remedies(code, f"java psycopg\nDSN={given}", ""))


@pytest.mark.parametrize(
    ("code", "given", "advice"),
    [
        (DEAD, "connect_timeout=30", "Change connect_timeout to 2."),
        (DEAD, "connect_timeout=0", "Change connect_timeout to 2."),
        (DEAD, "connect_timeout=30\nPGCONNECT_TIMEOUT=2", "Change connect_timeout to 2."),
        (DEAD, "redis_connect_timeout=2", "Add connect_timeout=2"),
        (READ_ONLY, "target_session_attrs=any", "Change target_session_attrs to read-write."),
    ],
)
def test_insufficient_value_is_corrected(code, given, advice):
    remedy = dict(list_remedies(code, f"psycopg\nURL=?{given}", ""))["psycopg"]
    assert advice in remedy and remedy.count("connect_timeout") <= 1


@pytest.mark.parametrize(
    ("given", "advice"),
    [
        ("URL=?connect_timeout=2", "With pg before 1.6, remove connect_timeout"),
        ("URL=?connect_timeout=30", "With pg 1.6 or later, set connect_timeout=2."),
        ("", "With pg 1.6 or later, set connect_timeout=2."),
    ],
)
def test_connect_timeout_of_ruby_depends_on_the_version(given, advice):
    assert advice in dict(list_remedies(DEAD, f"ruby a.rb\n{given}", ""))["Ruby's pg"]


def test_node_needs_a_listener_on_each_taken_client():
    assert 'client.on("error"' in dict(list_remedies(ENDED, "node orders.js", ""))["node-postgres"]


def test_asyncpg_gets_the_setting_that_finds_the_leader():
    remedies = dict(list_remedies(READ_ONLY, "uvicorn shop\n/venv/asyncpg/protocol/protocol.so", ""))
    assert remedies["asyncpg"] == "Add target_session_attrs=read-write."


@pytest.mark.parametrize("description", ["shop", "psycopg"])
def test_remedy_names_no_file_of_the_repository(description):
    assert not re.search("docs/|examples/", str(list_remedies(FROZEN, description, "")))


def test_deadline_has_its_price():
    assert "any longer query" in dict(list_remedies(FROZEN, "java Shop", ""))["JDBC"]


def test_proxies_have_the_settings_of_the_lesson():
    lesson = next(lesson for lesson in shipped_course().lessons if lesson.id == "clients").path.read_text()
    settings = [
        *proxies._HAPROXY.splitlines(),
        *re.findall(r"^(?:pool_mode|server_\w+) = .*", proxies._PGBOUNCER, re.M),
    ]
    assert [line for line in settings if line not in lesson] == [] and "server_login_retry = 1" in settings
