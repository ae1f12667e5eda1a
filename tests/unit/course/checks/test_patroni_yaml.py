"""The check of a patroni.yaml that the learner writes."""

import re

import pytest

from pghalab.lab.types import CommandOutput
from tests.support.course.checks import failed, run_check
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.files import put_file

PATH = "/var/lib/postgresql/practice.yaml"
VALIDATE = "patroni --validate-config"


def read_solution(step_id):
    return re.search(r"<<END\n(.*\n)END", shipped_course().step(step_id).kind.target.command, re.DOTALL)[1]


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
        ("      password: <another one>\n", "", "replication has no password"),
        ("replication replicator", "replication ROLE", "no pg_hba rule lets replicator replicate from pgha2"),
        ("host replication", "host all", "no pg_hba rule lets replicator replicate from pgha2"),
        ("scram-sha-256", "trust", "must ask for the password"),
        ("- host", "host", "must be a list"),
        ("  listen: 0.0.0.0:8008", "\tlisten: 0.0.0.0:8008", "line 4 is not valid YAML"),
    ],
)
async def test_file_is_judged_by_its_meaning(lab, sources, old, new, problem):
    text = read_solution("patroni-write-bootstrap")
    assert old in text
    finding = await check(lab, sources, text.replace(old, new, 1))
    assert problem in finding if problem else finding == ""


async def test_validator_is_quoted_only_for_the_sections_of_the_stage(lab, sources):
    text = read_solution("patroni-write-member")
    errors = "postgresql  is not defined.\n"
    assert await check(lab, sources, text, errors, sections=["scope", "name", "restapi", "etcd3"]) == ""
    finding = await check(lab, sources, text, errors, sections=["postgresql"])
    assert finding == "Patroni's validator: postgresql is not defined"


async def test_file_that_the_validator_accepts_needs_bootstrap(lab, sources):
    assert await check(lab, sources, read_solution("patroni-write-server")) == "bootstrap is missing or empty"


async def test_validator_runs_again_only_for_a_changed_file(lab, sources):
    text = read_solution("patroni-write-bootstrap")
    for version in (text, text, f"{text}\n"):
        await check(lab, sources, version)
    assert sum(VALIDATE in command for command in lab.nodes["pgha1"].ran) == 2


async def test_crash_of_the_validator_does_not_pass(lab, sources):
    errors = "Traceback (most recent call last):\nAttributeError: 'str' object has no attribute 'get'\n"
    assert "cannot read the file: AttributeError" in await check(lab, sources, "scope: shop\n", errors)
