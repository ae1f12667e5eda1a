import json

import pytest

from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.hba_rules import normalise_rule
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.models import CheckSpec
from tests.support.course.checks import failed, run_check
from tests.support.fake_lab.sources import cluster_of_three


async def test_setting(lab, sources):
    cluster_of_three(lab, sources)
    for name in ("pgha1", "pgha2", "pgha3"):
        sources.rows[(name, "show hot_standby")] = [("on",)]
    assert failed(await run_check(lab, sources, "setting", name="hot_standby", value=True)) == ""
    assert (
        failed(await run_check(lab, sources, "setting", name="hot_standby", value="off", on="leader"))
        == "hot_standby is on, not off"
    )
    assert "not a valid setting name" in failed(
        await run_check(lab, sources, "setting", name="x; drop table y", value=1)
    )


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("host  all   postgres 192.168.50.0/24  md5", "host all postgres 192.168.50.0/24 md5"),
        ("host all postgres 192.168.50.0 255.255.255.0 md5", "host all postgres 192.168.50.0/24 md5"),
        ("host all all 192.168.50.7/24 md5", "host all all 192.168.50.0/24 md5"),
        ("host all all samenet md5", "host all all samenet md5"),
        ("local all all peer", "local all all peer"),
        ("host all all ::1/128 trust", "host all all ::1/128 trust"),
    ],
)
def test_hba_rules_are_normalised(text, expected):
    assert normalise_rule(text) == expected


async def test_hba(lab, sources):
    cluster_of_three(lab, sources)
    full = "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"
    sources.rows[("pgha1", "pg_hba_file_rules")] = [
        ("local", ["all"], ["all"], None, None, "trust", None, 1),
        ("host", ["all"], ["postgres"], "192.168.50.0", "255.255.255.0", "md5", None, 2),
        ("host", ["all"], ["all"], "::1", full, "trust", None, 3),
    ]
    has = ["local all all trust", "host all postgres 192.168.50.0/24 md5", "host all all ::1/128 trust"]
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], has=has)) == ""
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], has=["local all all peer"])) == (
        "`local all all peer` is missing"
    )
    sources.rows[("pgha1", "pg_hba_file_rules")].append((None, None, None, None, None, None, "bad method", 9))
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], has=has)) == "line 9: bad method"


async def test_hba_reports_trust_rules(lab, sources):
    cluster_of_three(lab, sources)
    rules = [("local", ["all"], ["all"], None, None, "peer", None, 1)]
    sources.rows[("pgha1", "pg_hba_file_rules")] = rules
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], without=["trust"])) == ""
    rules.append(("host", ["all"], ["all"], "10.0.0.0", "255.0.0.0", "trust", None, 2))
    (seen,) = await run_check(lab, sources, "hba", on=["pgha1"], has=["local all all peer"], without=["trust"])
    assert (seen.ok, seen.actual) == (False, "line 2 uses trust")
    assert seen.expected == "`local all all peer`, no rule that uses trust"


async def test_login(lab, sources):
    cluster_of_three(lab, sources)
    there = {"from": "pgha1", "to": "pgha2"}
    sources.logins[("pgha1", "pgha2")] = (False, "FATAL: no pg_hba.conf entry for host")
    refused = {**there, "accepted": False, "message": "no pg_hba.conf entry"}
    assert failed(await run_check(lab, sources, "login", refused)) == ""
    assert failed(await run_check(lab, sources, "login", {**refused, "message": "password"})).startswith(
        "pgha2 refused the login of postgres from pgha1: FATAL"
    )
    assert failed(await run_check(lab, sources, "login", there)).startswith(
        "pgha2 refused the login of postgres from pgha1: FATAL"
    )
    sources.logins[("pgha1", "pgha2")] = (True, "")
    assert failed(await run_check(lab, sources, "login", there)) == ""
    assert failed(await run_check(lab, sources, "login", refused)) == "pgha2 accepted the login of postgres from pgha1"
    assert "PostgreSQL is not running" in failed(await run_check(lab, sources, "login", {**there, "to": "pgha5"}))


async def test_wrong_password_is_accepted_only_by_trust(lab, sources):
    cluster_of_three(lab, sources)
    sources.logins[("pgha1", "pgha2")] = (True, "")
    wrong = {"from": "pgha1", "to": "pgha2", "accepted": False, "password": "wrong", "message": "password"}
    (seen,) = await run_check(lab, sources, "login", wrong)
    assert (seen.check, seen.ok) == ("pgha2 refuses postgres from pgha1 with a wrong password", True)
    sources.wrong_password = (True, "")
    assert failed(await run_check(lab, sources, "login", wrong)) == (
        "pgha2 accepted the login of postgres with a wrong password from pgha1"
    )


async def test_replication(lab, sources):
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "replication", streaming=2)) == ""
    sources.rows[("pgha1", "pg_stat_replication")] = []
    assert failed(await run_check(lab, sources, "replication", streaming=2)) == "no replica is connected"
    sources.rows[("pgha1", "pg_stat_replication")] = [("pgha2", "streaming"), ("pgha3", "catchup")]
    assert failed(await run_check(lab, sources, "replication", streaming=2)) == (
        "pgha2 is streaming and pgha3 is catching up"
    )
    assert failed(await run_check(lab, sources, "replication", streaming=1)) == ""


async def test_marker(lab, sources, monkeypatch):
    monkeypatch.setattr("pghalab.course.checks.postgres._ARRIVAL_TIMEOUT_SECONDS", 0.2)
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "marker")) == ""
    sources.copies = False
    assert (
        failed(await run_check(lab, sources, "marker"))
        == "only an older row has arrived; only an older row has arrived"
    )
    del sources.patronis["pgha3"]["replication_state"]
    sources.asked.clear()
    assert failed(await run_check(lab, sources, "marker")) == "pgha3 is not streaming"
    assert not any("insert" in asked for asked in sources.asked), "nothing is written before every replica streams"


async def test_read_only_console_writes_no_marker(lab, sources):
    cluster_of_three(lab, sources)
    await run_check(lab, sources, "marker")
    sources.asked.clear()
    facts = ClusterProbe(lab, sources)
    spec = CheckSpec("marker", {}, 1.0, 1)
    assert failed(await evaluate(spec, CheckContext(facts, may_write=False))) == ""
    await facts.aclose()
    assert sources.asked and not any("insert" in asked for asked in sources.asked)


async def test_database_and_role(lab, sources):
    cluster_of_three(lab, sources)
    sources.rows[("pgha1", "pg_database")] = [("postgres",), ("foobar",)]
    sources.rows[("pgha2", "pg_database")] = [("postgres",)]
    assert failed(await run_check(lab, sources, "database", name="foobar", on=["pgha1"])) == ""
    assert (
        failed(await run_check(lab, sources, "database", name="foobar", on=["pgha1", "pgha2"]))
        == "the database foobar is missing"
    )
    sources.rows[("pgha1", "pg_roles")] = [("bubba", True, False, True)]
    assert failed(await run_check(lab, sources, "role", name="bubba", login=True, on="leader")) == ""
    assert failed(await run_check(lab, sources, "role", name="bubba", replication=True, on="leader")) == (
        "the role bubba lacks the attribute REPLICATION"
    )
    assert failed(await run_check(lab, sources, "role", name="bubba", superuser=True, on="leader")) == ""
    (seen,) = await run_check(lab, sources, "role", name="bubba", login=False, superuser=False, on="leader")
    assert (seen.ok, seen.expected) == (False, "exists, no login, no superuser")
    assert failed(await run_check(lab, sources, "role", name="other", on="leader")) == "the role other is missing"


async def test_hba_reports_rules_that_patroni_removes(lab, sources):
    cluster_of_three(lab, sources)
    sources.rows[("pgha1", "pg_hba_file_rules")] = [("local", ["all"], ["all"], None, None, "peer", None, 1)]
    sources.dcs["config"] = json.dumps({"postgresql": {"pg_hba": ["local  all all peer"]}})
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], managed=True)) == ""
    sources.dcs["config"] = json.dumps({"postgresql": {"pg_hba": ["local all postgres peer"]}})
    wrong = "`local all all peer` is not in the dynamic configuration"
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"], managed=True)) == wrong
    assert failed(await run_check(lab, sources, "hba", on=["pgha1"])) == ""


async def test_rows_are_counted(lab, sources):
    cluster_of_three(lab, sources)
    table = {"database": "postgres", "name": "orders", "on": ["pgha1"]}
    sources.rows[("pgha1", "relkind")] = [("orders",)]
    sources.rows[("pgha1", "count(*) from orders")] = [(999,)]
    assert failed(await run_check(lab, sources, "relation", **table)) == ""
    assert failed(await run_check(lab, sources, "relation", rows=999, **table)) == ""
    assert failed(await run_check(lab, sources, "relation", rows=1000, **table)) == "orders has 999 rows, not 1000"
    sources.rows[("pgha1", "relkind")] = []
    assert failed(await run_check(lab, sources, "relation", rows=999, **table)) == "orders is missing in postgres"
    table["name"] = "orders; drop table orders"
    assert "not a valid table name" in failed(await run_check(lab, sources, "relation", rows=1, **table))


async def test_wal_of_unused_slots(lab, sources):
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "wal_kept", most=16)) == ""
    assert failed(await run_check(lab, sources, "wal_kept", least=48)) == "no unused slot keeps WAL"
    sources.rows[("pgha1", "not active")] = [("reports", 64), ("pgha3", 2)]
    assert failed(await run_check(lab, sources, "wal_kept", most=16)) == (
        "an unused slot keeps 64 MB of WAL, but should keep at most 16 MB"
    )
    assert failed(await run_check(lab, sources, "wal_kept", least=48)) == ""


async def test_only_the_named_nodes_accept_writes(lab, sources):
    cluster_of_three(lab, sources)
    for name, read_only in (("pgha1", False), ("pgha2", True), ("pgha3", True)):
        sources.rows[(name, "pg_is_in_recovery")] = [(read_only,)]
    assert failed(await run_check(lab, sources, "writes", on=["pgha1"])) == ""
    assert failed(await run_check(lab, sources, "writes", on=[])) == "pgha1 accepts writes"
    assert failed(await run_check(lab, sources, "writes", on=["pgha1", "pgha2"])) == "pgha2 is read-only"
    assert "PostgreSQL is not running" in failed(await run_check(lab, sources, "writes", on=["pgha1", "pgha5"]))


async def test_hba_reports_a_wide_rule_before_it_reaches_the_file(lab, sources):
    cluster_of_three(lab, sources)
    sources.rows[("pgha1", "pg_hba_file_rules")] = [("host", ["all"], ["a", "b"], "samenet", None, "md5", None, 1)]
    rules = ["host all a,b samenet md5", "host all c 0.0.0.0/0 md5"]
    sources.dcs["config"] = json.dumps({"postgresql": {"pg_hba": rules}})
    results = await run_check(lab, sources, "hba", on=["pgha1"], managed=True, only_from="10.0.0.0/24")
    assert failed(results) == "`host all c 0.0.0.0/0 md5` admits clients outside 10.0.0.0/24"
