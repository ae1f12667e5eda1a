import asyncio
import json
import subprocess

import pytest

from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.output import output
from pghalab.course.checks.probe import ClusterProbe
from tests.support.course.shipped import shipped_course

IDS = {
    "pgha4": (13, "29111f285fc78706"),
    "pgha2": (11, "4ec2b2668990565b"),
    "pgha5": (14, "ab6c7f1736bd6eb0"),
    "pgha1": (10, "c96171b99f7cfa68"),
    "pgha3": (12, "cebc84bd6d4d9d4b"),
}
"""The members in the order in which etcdctl lists them, with the end of their address."""
FORMS = ["simple", "table", "json", "json through jq", "fields"]


def urls(name, port):
    return f"http://192.168.50.{IDS[name][0]}:{port}"


def listed(form, *, unstarted="", clientless=()):
    rows = []
    for name, (_, number) in IDS.items():
        is_started = name != unstarted
        client = name not in (unstarted, *clientless)
        listed_name = name if is_started else ""
        state = "started" if is_started else "unstarted"
        rows.append((number, state, listed_name, urls(name, 2380), urls(name, 2379) if client else "", "false"))
    if form == "simple":
        return "".join(f"{', '.join(row)}\n" for row in rows)
    if form == "table":
        return in_table(("ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"), *rows)
    if form == "fields":
        above = '"ClusterID" : 9420606944040194757\n"MemberID" : 14511004516423105128\n"Revision" : 0\n"RaftTerm" : 3\n'
        return above + "".join(
            f'"ID" : {int(number, 16)}\n"Name" : "{listed_name}"\n"PeerURL" : "{peer}"\n'
            + (f'"ClientURL" : "{client}"\n' if client else "")
            + '"IsLearner" : false\n\n'
            for number, _, listed_name, peer, client, _ in rows
        )
    members = [
        {"ID": int(number, 16)}
        | ({"name": listed_name} if listed_name else {})
        | {"peerURLs": [peer]}
        | ({"clientURLs": [client]} if client else {})
        for number, _, listed_name, peer, client, _ in rows
    ]
    header = {"cluster_id": 9420606944040194757, "member_id": 14511004516423105128, "raft_term": 3}
    return in_json({"header": header, "members": members}, form)


def status(form, port, names=tuple(IDS)):
    rows = [
        (f"{name}:{port}", IDS[name][1], "3.5.16", "20 kB", "false", "false", "2", "13", "13", "") for name in names
    ]
    if form == "simple":
        return "".join(f"{', '.join(row)}\n" for row in rows)
    if form == "table":
        head = (
            "ENDPOINT",
            "ID",
            "VERSION",
            "DB SIZE",
            "IS LEADER",
            "IS LEARNER",
            "RAFT TERM",
            "RAFT INDEX",
            "RAFT APPLIED INDEX",
            "ERRORS",
        )
        return in_table(head, *rows)
    if form == "fields":
        return "".join(f'"MemberID" : {int(row[1], 16)}\n"RaftTerm" : 2\n"Endpoint" : "{row[0]}"\n\n' for row in rows)
    found = [
        {"Endpoint": row[0], "Status": {"header": {"member_id": int(row[1], 16)}, "version": "3.5.16", "raftTerm": 2}}
        for row in rows
    ]
    return in_json(found, form)


def health(form, port):
    if form == "json":
        return in_json([{"endpoint": f"{name}:{port}", "health": True, "took": "5.8ms"} for name in IDS], form)
    if form == "table":
        return "".join(f"| {name}:{port} |   true | 5.779484ms |       |\n" for name in IDS)
    return "".join(f"{name}:{port} is healthy: successfully committed proposal: took = 5.8ms\n" for name in IDS)


def in_table(*rows):
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def in_json(value, form):
    return json.dumps(value, separators=(",", ":")) + "\n" if form == "json" else json.dumps(value, indent=2) + "\n"


async def accepts(lab, course, step, printed):
    facts = ClusterProbe(lab)
    specs = [spec for spec in course.step(step).checks if spec.name == "output"]
    assert specs
    try:
        groups = [await output(CheckContext(facts, output=printed), spec.params) for spec in specs]
        return all(result.ok for group in groups for result in group)
    finally:
        await facts.aclose()


@pytest.fixture(scope="module")
def course():
    return shipped_course()


@pytest.mark.parametrize("form", FORMS)
async def test_members_and_their_status_are_accepted_in_every_format(lab, course, form):
    statuses = status(form, 2379)
    assert await accepts(lab, course, "etcd-status", f"{listed(form)}\n{statuses}")
    assert not await accepts(lab, course, "etcd-status", f"{listed(form, unstarted='pgha4')}\n{statuses}")


@pytest.mark.parametrize("form", FORMS)
async def test_member_list_does_not_replace_the_status_of_each_member(lab, course, form):
    for printed in ("", status(form, 2379, ("pgha1", "pgha2", "pgha3", "pgha4")), health(form, 2379)):
        assert not await accepts(lab, course, "etcd-status", f"{listed(form)}\n{printed}")


@pytest.mark.parametrize(
    ("step", "printed"),
    [
        (
            "etcd-status",
            "".join(f"started\nhttp://192.168.50.{10 + at}:2379, 8e9e05c52164694d, 3.5.16, 20 kB\n" for at in range(5)),
        ),
        (
            "hba-proof",
            " Host | pgha2\nRestart if the PostgreSQL version is less than []: \nSuccess: restart on member pgha2\n",
        ),
        ("switchover-pgha2", 'Are you sure? [y/N]: y\n2026-11-25 13:50:25.6 Successfully switched over to "pgha2"\n'),
        ("switchover-pgha2", '2026-11-25 13:50:25.6 Successfully failed over to "pgha1"\n'),
        ("back-ports", '{"health":"true","reason":""}\n{"role":"primary"}\n/tmp:5432 - accepting connections\n'),
    ],
)
async def test_equivalent_commands_are_accepted(lab, course, step, printed):
    assert await accepts(lab, course, step, printed)
    assert not await accepts(lab, course, step, "")


FOLDERS = ("/pgha/config", "/pgha/data/etcd", "/var/log/etcd", "/var/log/patroni")
LONG_LIST = "".join(f"drwx------ 2 postgres postgres 4096 Dec 27 10:00 {folder}\n" for folder in FOLDERS)
MEMBERS = [
    {"Cluster": "pgha_patroni_cluster", "Member": f"pgha{number}", "Role": role, "State": state}
    for number, role, state in ((1, "Replica", "streaming"), (2, "Leader", "running"), (3, "Replica", "streaming"))
]
VERSIONS = "pgBackRest 2.55.1\npatroni 4.1.5\netcd Version: 3.5.16\npostgres (PostgreSQL) 17.12\n"
SETTINGS = '{"ttl": 30, "loop_wait": 10, "postgresql": {"use_pg_rewind": true}}'
KEY = "/pgha/pgha_patroni_cluster/members/pgha1\n"
LEADER = "| pgha2  | pgha2 | Leader  | running   |  5 |\n"
REFUSED = "ERROR:  cannot execute INSERT in a read-only transaction\n"
COMMIT = "tx:       1376, lsn: 0/07010A28, prev 0/070109F0, desc: COMMIT 2026-12-21 06:38:50.135439 UTC"
PORTS = '{\n  "health": "true"\n}\n{\n  "role": "primary"\n}\nlocalhost:5432 - accepting connections\n'


@pytest.mark.parametrize(
    ("step", "right", "wrong"),
    [
        ("deploy-versions", VERSIONS, VERSIONS.replace("patroni 4.1.5", "")),
        ("folders-pgha1", LONG_LIST, LONG_LIST.replace("rwx------", "rwxr-xr-x")),
        ("leader-list", json.dumps(MEMBERS), json.dumps(MEMBERS[:1])),
        ("leader-log", f"trying to bootstrap a new cluster\nrunning post_bootstrap\n{KEY}", f"waiting on etcd\n{KEY}"),
        ("replicas-list-final", json.dumps(MEMBERS), json.dumps(MEMBERS[:2])),
        (
            "hba-rules-before",
            "host replication replicator 192.168.50.0/24 md5\nhost all bubba 192.168.50.0/24 md5\n",
            " bubba      | Superuser\n replicator | Replication\n",
        ),
        ("hba-show-config", SETTINGS, f"bootstrap:\n  dcs: {SETTINGS}"),
        ("switchover-history", '[[1, 100663456, "no recovery target specified"]]', "| TL | LSN | Reason |\n"),
        ("failover-list", f"pgha2\n{LEADER}", LEADER),
        ("quorum-read", f"is unhealthy: failed to commit proposal\n1301\n{REFUSED}", f"1301\n{REFUSED}"),
        ("two-compare", " f | 10.0.0.10\n(1 row)\n\n10.0.0.12|f|501\n", "10.0.0.10|f|815\n10.0.0.12|t|501\n"),
        ("two-compare", "10.0.0.10|f|815\n10.0.0.12|f|501\n", "10.0.0.10|f|815\n10.0.0.10|f|835\n"),
        ("backup-moment", f"{COMMIT}; rels: base/5/16390; inval msgs\n", f"{COMMIT}; inval msgs: relcache 16390\n"),
        ("back-ports", PORTS, PORTS.replace("true", "false")),
        ("loss-list", "| pgha2 | Replica |\nf\n", "| pgha2 | Replica |\nt\n"),
        ("trap-login", 'connected to database "postgres" as user "bubba"', 'failed for user "bubba"'),
        ("trap-login", "bubba\n", " postgres\n"),
        ("clients-ports", " 192.168.50.10 | t\n(1 row)\n 192.168.50.12 | f\n", "192.168.50.12|f\n" * 2),
    ],
    ids=lambda value: value[:20],
)
async def test_output_is_judged_by_its_meaning(lab, course, step, right, wrong):
    assert await accepts(lab, course, step, course.step(step).expect)
    assert await accepts(lab, course, step, right)
    assert not await accepts(lab, course, step, wrong)


WITHOUT_FILTER = """
sudo() { case "$*" in *iptables*) return 3 ;; esac; }
ssh() { echo "Cluster: pgha_patroni_cluster"; sudo "$@"; }
sleep() { :; }
heal() { :; }
timeout() { shift; "$@"; }
psql() { echo "1 libpq haproxy pgbouncer no-shutdown"; }
writer() { [ "$1" = start ] || printf 'lost rows       0\\nlongest gap     0.1 s\\n'; }
"""
"""The programs of the disruptions on nodes on which `iptables` does not work."""


def run_without_filter(step):
    script = WITHOUT_FILTER + step.kind.target.command
    return subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=60, check=False)


async def test_disruption_whose_firewall_rule_failed_is_not_done(lab, course):
    cuts = [step for step in course.steps if "iptables -I" in step.kind.target.command]
    unchecked = [step.id for step in cuts if not any("iptables -S" in str(check.params) for check in step.checks)]
    assert len(cuts) > 5 and unchecked == ["clients-power", "sites-lost"]
    power, sites = [await asyncio.to_thread(run_without_filter, course.step(name)) for name in unchecked]
    assert not await accepts(lab, course, "clients-power", power.stdout)
    # It ends before it kills the servers, which its checks need.
    assert sites.returncode == 3
