"""A remedy fits the program's driver, and a client that `make soak` runs has proven it."""

from __future__ import annotations

import re

import pytest

from pghalab.drill import proxies
from pghalab.drill.remedies import DRIVERS, NEEDS, list_remedies
from tests.live.drill_cases import BACK, CASES, DEAD, ENDED, FROZEN, READ_ONLY
from tests.paths import ROOT
from tests.shipped import shipped_course

PROOF = re.compile(r"\w+=[\w-]+|\w+\((?:\d+\)|ctx.*|\"error\")|PDO::.*|examples/\S+")
FAILURES = {"leader": "switchover", "errors": "switchover", "timeouts": "power-cut", "deadline": "freeze"}
MANUAL = (ROOT / "docs/drill.md").read_text()


def uses(case, proofs):
    source = case.source.read_text().replace('="', "=")
    return all(proof in f"{case.url} {case.source.relative_to(ROOT)} {source}" for proof in proofs)


@pytest.mark.parametrize(("driver", "need"), [(driver, need) for driver in DRIVERS for need in driver.settings])
def test_remedy_is_used_by_a_client_that_passes_the_failure(driver, need):
    proofs = [PROOF.search(setting)[0] for setting in driver.settings[need]]
    passing = [case for case in CASES.values() if case.expected.get(FAILURES[need]) == BACK]
    assert any(case.driver == driver.name and uses(case, proofs) for case in passing)
    assert any(NEEDS.get(case.expected.get(FAILURES[need])) == need for case in CASES.values())
    assert [proof for proof in proofs if proof.removeprefix("examples/drill/") not in MANUAL] == []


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


def test_ruby_is_told_to_remove_its_connect_timeout():
    assert "Remove connect_timeout" in dict(list_remedies(DEAD, "ruby a.rb\nURL=?connect_timeout=2", ""))["Ruby's pg"]
    assert "connect_timeout" not in dict(list_remedies(DEAD, "ruby a.rb", ""))["Ruby's pg"]


def test_deadline_has_its_price():
    assert "any longer query" in dict(list_remedies(FROZEN, "java Shop", ""))["JDBC"]


def test_proxies_have_the_settings_of_the_lesson():
    lesson = next(lesson for lesson in shipped_course().lessons if lesson.id == "clients").path.read_text()
    settings = [
        *proxies._HAPROXY.splitlines(),
        *re.findall(r"^(?:pool_mode|server_\w+) = .*", proxies._PGBOUNCER, re.M),
    ]
    assert [line for line in settings if line not in lesson] == [] and "server_login_retry = 1" in settings
