"""Which servers accept writes."""

import time

from pghalab.cluster import postgres
from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.server_role import ServerRole
from pghalab.cluster.write_roles import MAX_PAUSE_SECONDS, RoleAnswers, WriteRoleTracker
from tests.support.fake_lab.lab import FakeLab


def test_outdated_answer_is_no_second_writer():
    answers = RoleAnswers()
    answers.record("pgha1", True, asked=10.0, answered=10.1)
    answers.record("pgha2", True, asked=10.8, answered=10.9)
    assert answers.find_outdated() == ["pgha1"]
    assert (answers.writes("pgha1"), answers.writes("pgha2")) == (None, True)
    answers.record("pgha1", False, asked=10.95, answered=11.0)
    assert answers.find_outdated() == []
    assert (answers.writes("pgha1"), answers.writes("pgha2")) == (False, True)


def test_two_writers_are_confirmed_by_new_answers():
    answers = RoleAnswers()
    answers.record("pgha1", True, asked=10.0, answered=10.1)
    answers.record("pgha2", True, asked=10.8, answered=10.9)
    answers.record("pgha1", True, asked=10.85, answered=11.0)
    assert answers.writes("pgha1") is None, "the answer is older than that of pgha2"
    answers.record("pgha1", True, asked=11.0, answered=11.1)
    assert (answers.writes("pgha1"), answers.writes("pgha2")) == (True, True)
    answers.record("pgha2", True, asked=12.0, answered=12.1)
    assert answers.find_outdated() == []


def test_older_answer_does_not_replace_a_newer_one():
    answers = RoleAnswers()
    answers.record("pgha1", False, asked=11.0, answered=11.1)
    answers.record("pgha1", True, asked=10.0, answered=12.0)
    assert answers.writes("pgha1") is False
    answers.record("pgha1", True, asked=11.0, answered=12.0)
    assert answers.writes("pgha1") is True, "of two answers to questions of one moment the later one counts"
    answers.forget("pgha1")
    assert answers.writes("pgha1") is None


class _Asked:
    """A lab with answers that the test sets."""

    def __init__(self, monkeypatch):
        self.lab = FakeLab(4)
        self.services = ServiceTracker(self.lab.nodes)
        self.roles = WriteRoleTracker(self.lab, self.services)
        self.answer = ServerRole(True, "7")
        self.logins = self.probes = 0
        self.now = 100.0
        monkeypatch.setattr(postgres, "fetch_role", self._role)
        monkeypatch.setattr(postgres, "probe", self._probe)
        monkeypatch.setattr(time, "monotonic", lambda: self.now)

    async def _role(self, lab, name, *, timeout):
        assert lab is self.lab and name in lab.nodes
        self.logins += 1
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer

    async def _probe(self, node, *, timeout):
        self.probes += 1
        if isinstance(self.answer, (ServiceNotRunning, NoAnswer, NodeUnreachable)):
            raise self.answer


async def test_role_survives_one_timeout(monkeypatch):
    asked = _Asked(monkeypatch)
    assert await asked.roles.poll("pgha1")
    assert (asked.roles.answers.writes("pgha1"), asked.roles.system_ids["pgha1"]) == (True, "7")
    asked.answer = NoAnswer("PostgreSQL does not answer")
    assert not await asked.roles.poll("pgha1")
    assert asked.roles.answers.writes("pgha1") is True, "once is nothing"
    await asked.roles.poll("pgha1")
    assert (asked.roles.answers.writes("pgha1"), asked.services.state("postgres", "pgha1")) == (None, "no answer")
    for error, word in ((ServiceNotRunning("x"), "stopped"), (NodeUnreachable("x"), "unknown")):
        asked.answer = ServerRole(False, "7")
        await asked.roles.poll("pgha1")
        assert asked.roles.answers.writes("pgha1") is False
        asked.answer = error
        await asked.roles.poll("pgha1")
        assert (asked.roles.answers.writes("pgha1"), asked.services.state("postgres", "pgha1")) == (None, word)


async def test_stopped_server_is_polled_without_logins(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.answer = ServiceNotRunning("PostgreSQL does not run")
    assert await asked.roles.poll("pgha1")
    assert not await asked.roles.poll("pgha4")
    assert [asked.services.state("postgres", name) for name in ("pgha1", "pgha4")] == ["stopped", "none"]
    assert asked.logins == 0, "a closed port needs no login"


async def test_refused_logins_are_repeated_rarely(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.answer = postgres.LoginRefused("FATAL:  no pg_hba.conf entry")
    for _ in range(120):
        assert await asked.roles.poll("pgha2")
        asked.now += 1.0
    assert asked.logins <= 12
    assert asked.probes >= 120 - asked.logins
    assert asked.services.state("postgres", "pgha2") == "running"
    asked.answer = ServerRole(False, "7")
    asked.now += MAX_PAUSE_SECONDS
    await asked.roles.poll("pgha2")
    assert asked.roles.answers.writes("pgha2") is False


async def test_role_from_patroni(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.roles.update_from_patroni("pgha2", False, "7", 1.0)
    assert asked.roles.answers.writes("pgha2") is False
    asked.roles.update_from_patroni("pgha2", True, "7", 3.0)
    assert (asked.roles.answers.writes("pgha2"), asked.services.state("postgres", "pgha2")) == (True, "running")


async def test_server_that_answers_only_its_patroni_refuses_clients(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.answer = NoAnswer("no answer")
    refusals = []
    for _ in range(3):
        await asked.roles.poll("pgha1")
        asked.roles.update_from_patroni("pgha1", True, "7", asked.now)
        refusals.append(asked.roles.describe_refusal("pgha1"))
        asked.now += 3
    assert refusals == ["", "", "new connections get no answer"]
    asked.answer = ServerRole(True, "7")
    await asked.roles.poll("pgha1")
    assert asked.roles.describe_refusal("pgha1") == ""


async def test_timeouts_of_a_frozen_machine_end_when_it_resumes(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.roles.update_from_patroni("pgha1", True, "7", asked.now)
    asked.answer = NoAnswer("no answer")
    for _ in range(10):
        asked.now += 3
        await asked.roles.poll("pgha1")
    asked.roles.update_from_patroni("pgha1", True, "7", asked.now)
    assert asked.roles.describe_refusal("pgha1") == ""


async def test_refusal_of_pghalab_alone_is_no_outage(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.answer = postgres.LoginRefused("FATAL:  no pg_hba.conf entry")
    asked.roles.update_from_patroni("pgha1", True, "7", asked.now)
    await asked.roles.poll("pgha1")
    assert (asked.roles.answers.writes("pgha1"), asked.roles.describe_refusal("pgha1")) == (True, "")


async def test_server_without_a_port_is_running_while_its_socket_answers(monkeypatch):
    asked = _Asked(monkeypatch)
    asked.answer = ServiceNotRunning("PostgreSQL is not running")
    asked.services.mark_failed("patroni", "pgha4", ServiceNotRunning("Patroni is not running"))
    answers = asked.lab.nodes["pgha4"].answers
    asked.services.report_process("postgres", "pgha4", runs=True)
    for reply, state in (("rejecting", "starting"), ("accepting", "running")):
        answers["pg_isready"] = f"/var/run/postgresql:5432 - {reply} connections\n"
        await asked.roles.poll("pgha4")
        assert asked.services.state("postgres", "pgha4") == state
    answers["pg_isready"] = "/var/run/postgresql:5432 - no response\n"
    await asked.roles.poll("pgha4")
    assert asked.services.state("postgres", "pgha4") == "stopped"
