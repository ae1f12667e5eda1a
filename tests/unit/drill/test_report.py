"""The verdict of a drill, and its reports."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from pghalab.drill.models import (
    Check,
    DelayCause,
    DrillResult,
    Limits,
    Outcome,
    Rate,
    SettingsResult,
    WorkloadComparison,
)
from pghalab.drill.report import format_report, to_json, write_junit
from pghalab.drill.verdict import list_faults, passes, passes_all

CAUSE = DelayCause(
    "waits-for-dead-server",
    "2 connections still wait for pgha1.",
    ("\x1b[31m<b>\x00 postgresql://app:hunter2@db/app " + "x" * 500,),
    (("libpq, psycopg", "connect_timeout=2 " * 6), ("JDBC", "socketTimeout=10")),
)
GOOD = Outcome("crash", 26.04, 27.26, 40, 0, "pgha3", "synchronous")
HUNG = Outcome("power-cut", 24, None, 90, 0, "pgha3", "synchronous", cause=CAUSE)
WORK = WorkloadComparison((Rate("writes", 8, 8, True),))
HALF = WorkloadComparison((Rate("writes", 8, 4, True),), connections=(10, 5))
RESULT = DrillResult("shop:dev", "direct", False, Limits(), (GOOD, HUNG), 0.2, None, {"ttl": 30}, {"Patroni": "4.1.5"})


@pytest.mark.parametrize(
    ("changes", "program", "limits", "fault"),
    [
        ({}, "shop", Limits(outage=27.3), ""),
        ({"lost_heartbeats": 2}, "shop", Limits(), ""),
        ({"failure": "replica-lag", "lost": 2, "lost_heartbeats": 20}, "shop", Limits(lost=2), ""),
        ({"lost": 2, "unconfirmed": 5}, "shop", Limits(lost=2), ""),
        ({"program_outage": None}, "", Limits(outage=26), ""),
        ({"program_outage": None}, "shop", Limits(), "Your program was not back after 40 s."),
        ({"cluster_outage": None}, "shop", Limits(), "The cluster was not back after 40 s."),
        ({}, "shop", Limits(outage=27), "Your program was down for 27.3 s, but the limit is 27 s."),
        ({}, "", Limits(outage=0), "The cluster was down for 26 s, but the limit is 0 s."),
        ({"work": HALF, "check": Check(0, 0, ())}, "shop", Limits(), ""),
        (
            {"check": Check(3, 1, ())},
            "shop",
            Limits(),
            "Your check returned 3 rows. It returned 1 before this failure.",
        ),
        ({"lost": None}, "", Limits(lost=9), "The lost commits could not be counted."),
    ],
)
def test_verdict(changes: dict[str, Any], program: str, limits: Limits, fault: str) -> None:
    outcome = replace(GOOD, **changes)
    result = replace(RESULT, program=program, limits=limits)
    assert list_faults(outcome, result) == ([fault] if fault else [])
    assert passes(outcome, result) == (not fault)


@pytest.mark.parametrize(
    ("changes", "effective", "advice"),
    [
        ({"replication": "asynchronous"}, {}, "set synchronous_mode: true. Each"),
        ({"replication": "asynchronous"}, {"synchronous_commit": "off"}, "true and synchronous_commit: on."),
        (
            {"replication": "asynchronous"},
            {"synchronous_mode": True, "synchronous_commit": "local"},
            "set synchronous_commit: on.",
        ),
        ({"replication": "asynchronous"}, {"synchronous_mode": True}, "Set synchronous_mode_strict: true"),
        ({"lost_heartbeats": 4}, {"synchronous_mode": "quorum"}, "Set synchronous_mode_strict: true"),
        ({}, {"synchronous_mode": True}, "your program keeps synchronous_commit=on"),
    ],
)
def test_loss_fails_and_names_the_setting(changes: dict[str, Any], effective: dict[str, object], advice: str) -> None:
    outcome = replace(GOOD, lost=1, **changes)
    loss, prevention, acceptance = list_faults(outcome, replace(RESULT, effective=effective))
    assert loss == f"With {outcome.replication} replication, it lost 1 confirmed commit, but the limit is 0."
    assert advice in prevention and "--max-lost" in acceptance


def test_idle_program_does_not_pass_on_a_cluster_that_loses_commits() -> None:
    outcome = replace(GOOD, failure="replica-lag", replication="asynchronous", lost_heartbeats=17)
    loss, prevention, _ = list_faults(outcome, RESULT)
    assert "the cluster lost 17 confirmed commits" in loss and "synchronous_mode: true" in prevention


@pytest.mark.parametrize(("second", "mode"), [("synchronous", "synchronous"), ("asynchronous", "mixed")])
def test_each_report_names_the_observed_replication(tmp_path: Path, second: Any, mode: str) -> None:
    result = replace(RESULT, outcomes=(GOOD, replace(GOOD, replication=second)))
    write_junit(str(tmp_path / "drill.xml"), result)
    assert f"2 of 2 passed with {mode} replication" in format_report(result)
    assert to_json(result)["replication"] == mode
    assert f'<property name="replication" value="{mode}"' in (tmp_path / "drill.xml").read_text()


def test_drill_without_measurements_does_not_pass() -> None:
    assert passes_all(replace(RESULT, outcomes=(GOOD,)))
    assert not passes_all(replace(RESULT, outcomes=()))


def test_table_marks_the_failed_row() -> None:
    assert format_report(RESULT).split("\n\n")[1].split("\n") == [
        "failure     cluster back   your program back   lost",
        "crash               26 s                27 s      0",
        "power cut           24 s      not after 90 s      0   ✗",
    ]
    assert "your program" not in format_report(replace(RESULT, program="", outcomes=(GOOD,))).lower()


def test_report_is_narrow_and_clean_and_shares_remedies() -> None:
    text = format_report(replace(RESULT, program="p" * 200, outcomes=(HUNG, replace(HUNG, failure="freeze"))))
    assert all(len(line) <= 80 and line.isprintable() for line in text.split("\n"))
    assert "hunter2" not in text
    assert text.count("socketTimeout=10") == 1
    assert "the same as for power cut" in text


LOSS = {"outcomes": (replace(GOOD, lost=3),)}


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (LOSS, "was confirmed by the old leader"),
        ({**LOSS, "program": ""}, "a busier database loses more"),
        ({"effective": {"synchronous_commit": "off"}}, "more commits than the drill can count"),
        ({"outcomes": (replace(GOOD, unconfirmed=2),)}, "(crash: 2 commits)"),
        ({"usual_pause": 5}, "up to 5.0 s"),
        ({"outcomes": (replace(GOOD, work=WORK),)}, "can write a row twice"),
        ({"outcomes": (replace(GOOD, work=replace(WORK, irregular_tables=("logs",))),)}, "regularly: logs."),
        (
            {"outcomes": (replace(GOOD, work=WorkloadComparison((Rate("answers", 3, 3, True),))),)},
            "1 of 1 passed with synchronous replication, reads only",
        ),
        ({"outcomes": (replace(GOOD, work=replace(WORK, answer_time=2.3)),)}, "slow: an answer takes 2.3 s"),
        ({"outcomes": (replace(GOOD, work=HALF),)}, "from 8 to 4 a second. It has 5 connections, and had 10."),
        ({"outcomes": (replace(GOOD, restarts=2),)}, "had 2 restarts"),
        ({"outcomes": (replace(GOOD, check=Check(1, 0, ("7 | twice",))),)}, "returned 1 row. > 7 | twice"),
        ({"settings": SettingsResult(("ttl: 9",), untested=("ttl: 9",))}, "no failure depended on them: ttl: 9"),
        ({"output_file": "/labs/output.log"}, "output: /labs/output.log"),
        ({"probed": True}, "successful request"),
        ({"via": "haproxy"}, "through HAProxy"),
        ({"settings": SettingsResult(ignored=("postgresql.parameters.ssl",))}, "Parameters not reproduced: ssl"),
        ({"settings": SettingsResult(("ttl: 9",), ("A.",), ("slots",), ("B.",))}, "ttl: 9 A. B. Not reproduced: slots"),
    ],
)
def test_note_appears_only_when_it_applies(changes: dict[str, Any], words: str) -> None:
    assert words in " ".join(format_report(replace(RESULT, **changes)).split())
    assert words not in " ".join(format_report(RESULT).split())


def test_default_settings_are_not_taken_as_those_of_the_user() -> None:
    assert "has turned synchronous_mode on" in format_report(RESULT)
    assert "has turned" not in format_report(replace(RESULT, settings=SettingsResult()))


def test_no_loss_without_lag_is_not_taken_as_safe() -> None:
    assert "--only replica-lag" in " ".join(format_report(RESULT).split())
    assert "--only" not in format_report(replace(RESULT, outcomes=(replace(GOOD, failure="replica-lag"),)))


def test_json_has_rounded_figures_and_verdicts() -> None:
    data = to_json(RESULT)
    assert data["failures"][0] == {
        "failure": "crash",
        "passed": True,
        "faults": [],
        "cluster_outage": 26.0,
        "program_outage": 27.3,
        "waited": 40,
        "lost": 0,
        "unconfirmed": 0,
        "leader": "pgha3",
        "cause": None,
        "work": None,
        "restarts": 0,
        "check_rows": None,
    }
    assert (data["passed"], data["failures"][1]["cause"]["code"]) == (False, CAUSE.code)
    assert "hunter2" not in json.dumps(data)


def test_junit_has_a_case_for_each_failure(tmp_path: Path) -> None:
    path = tmp_path / "drill.xml"
    write_junit(str(path), RESULT)
    suite = ElementTree.parse(path).getroot()[0]
    assert (suite.get("tests"), suite.get("failures")) == ("2", "1")
    assert "<b>" in suite.findtext("testcase[@name='power-cut']/failure", "")
    assert "not production" in suite.findtext("system-out", "")
    assert "hunter2" not in path.read_text()
