"""The check of a patroni.yaml that the learner writes."""

import re

import pytest

from pghalab.lab.types import CommandOutput
from tests.support.course.checks import failed, run_check
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.files import put_file

PATH = "/pgha/config/patroni.yaml"
VALIDATE = "patroni --validate-config"


def read_solution(step_id):
    text = re.search(r"<<END\n(.*\n)END", shipped_course().step(step_id).kind.target.command, re.DOTALL)[1]
    return re.sub(r"(name|connect_address): pgha3", r"\1: pgha1", text)


async def check(lab, sources, text, errors="", **params):
    node = lab.nodes["pgha1"]
    put_file(node, PATH, text)
    node.answers[VALIDATE] = CommandOutput(1 if errors else 0, "", errors, 0.0)
    return failed(await run_check(lab, sources, "patroni_yaml", on="pgha1", path=PATH, **params))


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("", "", ""),
        ("pgha1:8008", "192.168.50.10:8008", ""),
        ("0.0.0.0:5432", "localhost,pgha1:5432", ""),
        ("replicator 192.168.50.0/24 scram-sha-256", "all samenet md5", ""),
        ("name: pgha1", "name: pgha2", "name is pgha2, but this member is pgha1"),
        ("pgha1:8008", "pgha2:8008", "the others must reach pgha1 on port 8008"),
        ("0.0.0.0:5432", "127.0.0.1:5432", "which the other nodes cannot reach"),
        ("0.0.0.0:8008", "0.0.0.0:8080", "but connect_address has port 8008"),
        ("pgha2:2379", "pgha2:2380", "etcd's clients use 2379"),
        ("/pgdata/17/data", "/pgdata/data", "not /pgdata/17/data"),
        ("      password: '$password'\n", "", "superuser has no password"),
        ("replication replicator", "replication ROLE", "no pg_hba rule lets replicator replicate from pgha2"),
        ("host replication", "host all", "no pg_hba rule lets replicator replicate from pgha2"),
        ("scram-sha-256", "trust", "must ask for the password"),
        ("  pg_hba:\n", "  pg_hba: >\n", "must be a list"),
        ("host all postgres", "host all bubba", "no pg_hba rule lets postgres log in for pg_rewind from pgha2"),
        ("  listen: 0.0.0.0:8008", "\tlisten: 0.0.0.0:8008", "line 5 is not valid YAML"),
    ],
)
async def test_file_is_judged_by_its_meaning(lab, sources, old, new, problem):
    text = read_solution("replicas-write-bootstrap")
    assert old in text
    finding = await check(lab, sources, text.replace(old, new, 1))
    assert problem in finding if problem else finding == ""


@pytest.mark.parametrize(
    ("old", "new", "address"),
    [
        ("0.0.0.0:5432", "192.168.50.10:5432", "192.168.50.10"),
        ("  pg_hba:\n    -", "    postgresql:\n      pg_hba:\n      -", "127.0.0.1"),
    ],
)
async def test_patroni_needs_a_rule_for_its_own_login(lab, sources, old, new, address):
    rules = "bootstrap:\n  dcs:\n    ttl: 30\n  pg_hba:\n    - host replication all samenet md5\n"
    text = read_solution("replicas-write-server") + rules
    assert await check(lab, sources, text) == ""
    finding = await check(lab, sources, text.replace(old, new))
    assert finding == f"no pg_hba rule lets Patroni log in as postgres from {address}"


async def test_member_needs_the_logins_of_the_lab(lab, sources):
    async def check_logins(text):
        return await check(lab, sources, text, sections=["postgresql"], lab_logins=True)

    text = read_solution("replicas-write-server")
    assert "superuser.password is not the one in ~/.pgpass" in await check_logins(text)
    text = text.replace("$password", lab.password)
    assert await check_logins(text) == ""
    assert "replication.username is not replicator" in await check_logins(text.replace("replicator", "repl"))


async def test_validator_is_quoted_only_for_the_sections_of_the_stage(lab, sources):
    text = read_solution("replicas-write-member")
    errors = "postgresql  is not defined.\n"
    assert await check(lab, sources, text, errors, sections=["scope", "name", "restapi", "etcd3"]) == ""
    finding = await check(lab, sources, text, errors, sections=["postgresql"])
    assert finding == "Patroni's validator: postgresql is not defined"


async def test_file_that_the_validator_accepts_needs_bootstrap(lab, sources):
    assert await check(lab, sources, read_solution("replicas-write-server")) == "bootstrap is missing or empty"


async def test_validator_runs_again_only_for_a_changed_file(lab, sources):
    text = read_solution("replicas-write-bootstrap")
    for version in (text, text, f"{text}\n"):
        await check(lab, sources, version)
    assert sum(VALIDATE in command for command in lab.nodes["pgha1"].ran) == 2


async def test_crash_of_the_validator_does_not_pass(lab, sources):
    errors = "Traceback (most recent call last):\nAttributeError: 'str' object has no attribute 'get'\n"
    assert "cannot read the file: AttributeError" in await check(lab, sources, "scope: shop\n", errors)
