"""The parts of lesson 41's acceptance test that need no cluster."""

import pytest

from pghalab.image.node_programs.acceptance.cluster import EtcdMember
from pghalab.image.node_programs.acceptance.failures import choose_etcd_victims
from pghalab.image.node_programs.acceptance.files import format_file
from pghalab.image.node_programs.acceptance.logins import Rule, find_open_rule
from pghalab.image.node_programs.acceptance.result import (
    ACCEPTED,
    MAX_COLUMNS,
    Finding,
    Outcome,
    Requirement,
    format_result,
)
from pghalab.redact import Secrets

PASSED = dict.fromkeys(Requirement, Finding(Outcome.PASSED, "measured"))


def test_result_is_accepted_if_all_requirements_have_passed():
    assert format_result(PASSED).splitlines()[len(Requirement) :] == [ACCEPTED]


@pytest.mark.parametrize("outcome", [Outcome.FAILED, Outcome.UNKNOWN, Outcome.UNTESTED])
def test_only_a_pass_counts(outcome):
    result = format_result(PASSED | {Requirement.REJOIN: Finding(outcome, "a long line of a log " * 40)})
    assert ACCEPTED not in result
    assert f"{outcome.value} The old leader rejoins" in result
    assert max(map(len, result.splitlines())) <= MAX_COLUMNS


def test_requirement_without_a_finding_is_not_tested():
    assert format_result({}).count("not tested") == len(Requirement)


def parse_rule(line, text):
    kind, databases, users, address, method = text.split()
    address, _, bits = address.partition("/")
    masks = {"0": "0.0.0.0", "24": "255.255.255.0", "32": "255.255.255.255", "128": ":".join(["ffff"] * 8)}
    return Rule(line, kind, databases.split(","), users.split(","), address, masks.get(bits), method)


@pytest.mark.parametrize(
    ("rules", "line"),
    [
        (["host all all 127.0.0.1/32 trust", "host all all ::1/128 trust", "host all all localhost trust"], None),
        (["host all all 192.168.50.10/32 trust"], None),
        (["host all all 192.168.50.11/32 trust"], 1),
        (["host all all samenet trust"], 1),
        (["host all all all md5", "host all all 0.0.0.0/0 trust"], None),
        (["host all all all md5", "host replication all 192.168.50.0/24 trust"], 2),
        (["host all shop all md5", "host all all all trust"], 2),
        (["hostssl all all all md5", "host all all all trust"], 2),
        (["host all all 192.168.50.0/24 md5", "host all all 0.0.0.0/0 ident"], 2),
    ],
)
def test_rule_without_a_password_is_found_unless_it_is_local_or_hidden(rules, line):
    rule = find_open_rule([parse_rule(*entry) for entry in enumerate(rules, 1)], "pgha1", "192.168.50.10")
    assert (rule and rule.line) == line


@pytest.mark.parametrize(("leader", "victims"), [("pgha2", ["pgha4", "pgha2"]), ("pgha4", ["pgha4", "pgha1"])])
def test_leader_of_etcd_is_stopped_with_one_more_member(leader, victims):
    members = [EtcdMember(f"pgha{number}", is_leader=number == 4) for number in range(1, 6)]
    assert choose_etcd_victims(members, leader) == victims


@pytest.mark.parametrize(
    "text",
    [
        "superuser: {username: postgres, password: hunter2}",
        "password: &same |-\n  hunter2\nrewind:\n  password: *same",
        "scope: shop  # the password is hunter2",
        "restapi:\n  auth: admin:hunter2",
        "conninfo: host=pgha1 password=hunter2",
        "url: http://root:hunter2@pgha1:2379",
        "password: hunter2\n\tbroken",
    ],
)
def test_handout_has_no_password(text):
    assert "hunter2" not in Secrets().redact(format_file(text))


def test_handout_keeps_the_other_settings():
    text = "ttl: 20\nparameters:\n  password_encryption: scram-sha-256"
    assert format_file(text) == text
