import json
import re
from dataclasses import replace

import pytest

from pghalab.course.checks import CHECKS, patroni
from pghalab.course.checks.base import find_param_errors
from pghalab.course.checks.patroni_start_order import MemberData, StartContext
from pghalab.course.checks.probe import ClusterProbe, Process, parse_processes
from pghalab.course.events import explain
from pghalab.lab.types import CommandOutput, Container, LabError
from tests.support.course.checks import failed, run_check
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.sources import MOMENT, cluster_of_three
from tests.support.paths import ROOT

PAGE = ROOT / "docs/reference/course-format.md"
TERM = MOMENT.endpoints["pgha1"].raft_term or 0
"""Of etcd, when it was recorded."""


def test_documentation_has_every_parameter():
    rows = re.findall(r"^\| `(\w+)` \|[^|]+\|([^|]*)\|$", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    documented = {
        name: set(re.findall(r"(?:^ |, )(?:\*\*)?`(\w+)`", re.sub(r"\([^)]*\)", "", text))) for name, text in rows
    }
    required = {name: set(re.findall(r"\*\*`(\w+)`", text)) for name, text in rows}
    for name, check in CHECKS.items():
        assert documented.get(name) == set(check.params), name
        assert required[name] == {one for one, param in check.params.items() if param.required}, name


async def test_image(lab, sources):
    assert failed(await run_check(lab, sources, "image")) == "the image is not built"
    lab.versions = {"etcd": "3.5"}
    assert failed(await run_check(lab, sources, "image")) == ""


async def test_containers(lab, sources):
    assert failed(await run_check(lab, sources, "containers")) == ""
    lab.states["pgha2"] = Container("pgha2", "exited", "192.168.50.11", None)
    lab.nodes["pgha3"].link = "refused"
    lab.nodes["pgha3"].link_reason = "the host key changed"
    seen = await run_check(lab, sources, "containers")
    assert failed(seen) == "pgha2 is exited; pgha3 is unreachable: the host key changed"
    lab.engine_error = "no container engine answers"
    assert failed(await run_check(lab, sources, "containers")) == "no container engine answers"


@pytest.mark.parametrize(
    ("container", "actual"),
    [
        (Container("pgha2", "absent", "192.168.50.11", None), "pgha2 has no container"),
        (Container("pgha2", "foreign", "192.168.50.11", 2200), "the container pgha2 does not belong to this lab"),
        (Container("pgha2", "paused", "192.168.50.11", 2200), "pgha2 is paused"),
        (Container("pgha2", "running", "192.168.50.99", 2200), "pgha2 has the address 192.168.50.99"),
        (Container("pgha2", "running", "", 2200), "pgha2 is not on the lab's network"),
    ],
)
async def test_foreign_stopped_or_misplaced_container_fails(lab, sources, container, actual):
    lab.states["pgha2"] = container
    seen = await run_check(lab, sources, "containers")
    assert failed(seen) == actual
    assert [result.node for result in seen if not result.ok] == ["pgha2"]


async def test_process(lab, sources):
    etcd = {"on": ["pgha1", "pgha2"], "name": "etcd", "user": "postgres"}
    lab.nodes["pgha1"].processes["etcd"] = "root"
    assert failed(await run_check(lab, sources, "process", etcd)) == (
        "etcd is running as root on pgha1, not as postgres; etcd is not running on pgha2"
    )
    assert failed(await run_check(lab, sources, "process", on=["pgha1"], name="etcd", running=False)) == (
        "etcd is running on pgha1"
    )
    for name in ("pgha1", "pgha2"):
        lab.nodes[name].processes["etcd"] = "postgres"
    assert failed(await run_check(lab, sources, "process", etcd)) == ""
    assert failed(await run_check(lab, sources, "process", on="data", name="patroni", running=False)) == ""


def test_process_names_are_parsed_from_ps():
    listing = """    PID ELAPSED USER     COMMAND
     17     3 postgres etcd --config-file /pgha/config/etcd.yaml
    218   904 postgres /opt/patroni/bin/python3 -u /opt/patroni/bin/patroni /pgha/config/patroni.yaml
    219     0 postgres postgres: checkpointer
    220     1 postgres bash -c nohup etcd --config-file x
    221     1 root [etcd] <defunct>
    222     1 root /usr/bin/python3
"""
    assert parse_processes(listing) == [
        Process("postgres", "etcd", 17, 3, "etcd --config-file /pgha/config/etcd.yaml"),
        Process(
            "postgres",
            "patroni",
            218,
            904,
            "/opt/patroni/bin/python3 -u /opt/patroni/bin/patroni /pgha/config/patroni.yaml",
        ),
        Process("postgres", "postgres", 219, 0, "postgres: checkpointer"),
        Process("postgres", "bash", 220, 1, "bash -c nohup etcd --config-file x"),
        Process("root", "python3", 222, 1, "/usr/bin/python3"),
    ]


async def test_resolves(lab, sources):
    node = lab.nodes["pgha1"]
    node.answers["getent"] = (
        "pgha2 192.168.50.11  STREAM pgha2\n192.168.50.11  DGRAM  \n192.168.50.11  RAW    \n"
        "etcd3 192.168.50.99  STREAM pgha3\n192.168.50.99  DGRAM  \n192.168.50.99  RAW    \netcd4 \n"
    )
    expected = {"on": ["pgha1"], "names": ["pgha2", "etcd3", "etcd4"]}
    assert failed(await run_check(lab, sources, "resolves", expected)) == (
        "etcd3 is 192.168.50.99, not 192.168.50.12; etcd4 does not resolve".replace(";", ",")
    )
    assert failed(await run_check(lab, sources, "resolves", on=["pgha1"], names=["pgha2"])) == ""


@pytest.mark.parametrize(
    ("answer", "params", "actual"),
    [
        ("regular file|postgres|644\n0\nname: pgha1\n", {"type": "file", "owner": "postgres", "mode": "644"}, ""),
        (
            "regular file|root|600\n0\nx\n",
            {"owner": "postgres", "mode": "700"},
            "/x is owned by root, not postgres, and has mode 600, not 700",
        ),
        ("regular file|root|600\n0\nx\n", {"type": "directory"}, "/x is a file, not a directory"),
        ("regular file|root|600\n0\nx\n", {"contains": ["x", "y"]}, "/x does not contain `y`"),
        ("regular empty file|root|600\n0\n", {"type": "file", "empty": True}, ""),
        ("directory|postgres|700\n0\n", {"type": "directory", "empty": True, "mode": "0700"}, ""),
        ("directory|postgres|700\n7\n", {"empty": True}, "/x is not empty"),
        ("directory|postgres|700\n7\n", {"absent": True}, "/x exists"),
        ("", {"absent": True}, ""),
        ("", {"type": "file"}, "/x does not exist"),
    ],
)
async def test_path(lab, sources, answer, params, actual):
    lab.nodes["pgha1"].answers["stat -L"] = answer
    assert failed(await run_check(lab, sources, "path", params, on=["pgha1"], path="/x")) == actual


async def test_path_names_an_existing_file(lab, sources):
    lab.nodes["pgha1"].answers["stat -L"] = "regular file|postgres|644\n0\nx\n"
    (seen,) = await run_check(lab, sources, "path", on=["pgha1"], path="/x", type="file")
    assert (seen.ok, seen.actual) == (True, "/x exists")


async def test_emptied_accepts_directory_that_patroni_is_filling(lab, sources):
    node = lab.nodes["pgha1"]
    expected = {"on": ["pgha1"], "path": "/data"}
    assert failed(await run_check(lab, sources, "emptied", expected)) == ""
    node.answers["p=/data\n"] = "directory|postgres|700\n9\n"
    assert failed(await run_check(lab, sources, "emptied", expected)) == "/data is not empty"
    node.processes["patroni"] = "postgres"
    (seen,) = await run_check(lab, sources, "emptied", expected)
    assert (seen.ok, seen.actual) == (True, "Patroni is filling /data")
    node.lines["patroni"] = (
        "/opt/patroni/bin/python3 /usr/local/bin/patroni --validate-config /pgha/config/patroni.yaml"
    )
    assert failed(await run_check(lab, sources, "emptied", expected)) == "/data is not empty"
    node.answers["p=/data/patroni.dynamic.json\n"] = "regular file|postgres|600\n0\n{}"
    (seen,) = await run_check(lab, sources, "emptied", expected)
    assert (seen.ok, seen.actual) == (True, "Patroni manages /data")


@pytest.mark.parametrize(
    ("fact", "value", "is_right"),
    [
        ("expires_soon", "192.168.50.14", True),
        ("expires_soon", "192.168.50.13", False),
        ("archive_to", "/mnt/nfs/wal/%f", True),
        ("unused_slot", "", False),
    ],
)
async def test_fact_sheet_accepts_what_its_commands_print(lab, sources, fact, value, is_right):
    (check,) = (check for check in shipped_course().step("inherited-facts").checks if fact in check.params["values"])
    lab.nodes["pgha4"].answers["stat -L"] = f"regular file|postgres|644\n0\n{fact}: {value}\n"
    (result,) = await run_check(lab, sources, "yaml", check.params)
    assert result.ok == is_right
    assert "Write" in check.otherwise


async def test_yaml(lab, sources):
    text = "name: pgha1\nurl: http://192.168.50.10:2380\nbootstrap:\n  dcs:\n    ttl: 30\nmethods: [a, b]\n"
    lab.nodes["pgha1"].answers["stat -L"] = f"regular file|postgres|644\n0\n{text}"
    good = {"name": "{{node}}", "url": "http://{{address}}:2380", "bootstrap.dcs.ttl": 30, "methods": ["a", "b"]}
    assert failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values=good)) == ""
    bad = {"name": "pgha2", "bootstrap.dcs.wait": 1}
    assert failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values=bad)) == (
        "name is pgha1, not pgha2; bootstrap.dcs.wait is not set"
    )
    other = failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values={"methods": ["a", "c"]}))
    assert other == "methods lacks `c` and has the unexpected `b`"
    either = {"name": {"one_of": ["pgha9", "{{node}}"]}, "url": "http://{{address}}:2380"}
    (seen,) = await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values=either)
    assert (seen.ok, seen.expected) == (True, "name: pgha9 or pgha1, url: http://192.168.50.10:2380")
    neither = {"name": {"one_of": ["pgha8", "pgha9"]}}
    assert (
        failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values=neither))
        == "name is pgha1, not pgha8 or pgha9"
    )
    lab.nodes["pgha1"].answers["stat -L"] = "regular file|postgres|644\n0\nnodes: b=2,a=1\n"
    for listed, actual in (
        ("a=1,b=2", ""),
        ("a=1", "nodes is b=2,a=1, not a=1"),
        ("a=1,b=2,c=3", "nodes is b=2,a=1, not a=1,b=2,c=3"),
    ):
        assert (
            failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values={"nodes": listed})) == actual
        )
    lab.nodes["pgha1"].answers["stat -L"] = "regular file|postgres|644\n0\n{"
    assert failed(await run_check(lab, sources, "yaml", on=["pgha1"], path="/x", values=good)) == "/x is not valid YAML"


async def test_etcd_names_a_stopped_member_once(lab, sources):
    cluster_of_three(lab, sources)
    del lab.nodes["pgha5"].processes["etcd"]
    finding = failed(await run_check(lab, sources, "etcd", members=6))
    assert finding == (
        "etcd has 5 started members, not 6; etcd is not running on pgha5; etcd has 4 healthy members, not 6"
    )


async def test_etcd(lab, sources):
    none = "etcd is not running on pgha1; etcd is not running on pgha2; etcd is not running on pgha3"
    assert failed(await run_check(lab, sources, "etcd", members=5, healthy=5)) == f"{none}; {none}"
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "etcd", members=5, healthy=5)) == ""
    sources.sick = {"pgha4"}
    assert failed(await run_check(lab, sources, "etcd", members=5)) == (
        "etcd has 4 healthy members, not 5; etcd on pgha4 cannot commit"
    )
    assert failed(await run_check(lab, sources, "etcd", members=5, healthy=4)) == ""
    del lab.nodes["pgha5"].processes["etcd"]
    assert failed(await run_check(lab, sources, "etcd", members=5)) == (
        "etcd has 3 healthy members, not 5; etcd on pgha4 cannot commit; etcd is not running on pgha5"
    )
    sources.sick = set()
    assert (
        failed(await run_check(lab, sources, "etcd", members=3, healthy=3))
        == "etcd has 5 started members, not 3; etcd is not running on pgha5"
    )


@pytest.mark.parametrize(
    ("leader", "second", "terms", "actual"),
    [
        ("nobody", "", {}, f"etcd has no leader in term {TERM}"),
        ("pgha2", "pgha4", {}, f"pgha2 and pgha4 are leaders in term {TERM}"),
        ("pgha2", "", {"pgha3": TERM + 4}, f"pgha2 is the leader in terms {TERM}, {TERM + 4}"),
    ],
)
async def test_etcd_has_one_leader_and_one_term(lab, sources, leader, second, terms, actual):
    cluster_of_three(lab, sources)
    sources.etcd_leader = leader
    sources.also_leads = second
    sources.terms = terms
    assert failed(await run_check(lab, sources, "etcd", members=5)) == actual


async def test_member_of_another_cluster_is_not_counted(lab, sources):
    cluster_of_three(lab, sources)
    sources.clusters["pgha2"] = "c9"
    sources.etcd_leader = "pgha2"
    sources.also_leads = "pgha3"
    assert failed(await run_check(lab, sources, "etcd", healthy=4)) == ""
    assert failed(await run_check(lab, sources, "etcd", healthy=5)) == (
        "etcd has 4 healthy members, not 5; etcd on pgha2 belongs to another cluster"
    )
    sources.also_leads = ""
    assert failed(await run_check(lab, sources, "etcd")) == f"etcd has no leader in term {TERM}"
    sources.waiting = {"pgha5"}
    words = "etcd has 3 healthy members, not 5; etcd on pgha5 is waiting for a majority of the members"
    assert words in failed(await run_check(lab, sources, "etcd", healthy=5))


async def test_dcs_key(lab, sources):
    assert failed(await run_check(lab, sources, "dcs_key", key="leader")) == "etcd is not running on any node"
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "dcs_key", key="leader", equals="pgha1")) == ""
    assert failed(await run_check(lab, sources, "dcs_key", key="leader", equals="pgha2")) == (
        "the key `leader` is pgha1, not pgha2"
    )
    assert failed(await run_check(lab, sources, "dcs_key", key="failover")) == "etcd has no key `failover`"
    assert failed(await run_check(lab, sources, "dcs_key", key="failover", present=False)) == ""


async def test_patroni(lab, sources):
    assert "Patroni is not running on pgha1" in failed(
        await run_check(lab, sources, "patroni", on=["pgha1"], role="leader")
    )
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "patroni", on="leader", role="leader", state="running")) == ""
    assert failed(await run_check(lab, sources, "patroni", on="replicas", role="replica", state="streaming")) == ""
    assert failed(await run_check(lab, sources, "patroni", on=["pgha2"], role="replica", state="running")) == ""
    results = await run_check(lab, sources, "patroni", on=["pgha2"], role="leader")
    assert failed(results) == "pgha2 is a replica (streaming)"


async def test_cluster(lab, sources):
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "cluster", streaming=2, max_lag=0)) == ""
    written = sources.patronis["pgha1"]["xlog"]["location"]
    sources.patronis["pgha3"]["xlog"] = {"replayed_location": written - 100}
    assert failed(await run_check(lab, sources, "cluster", streaming=2, max_lag=0)) == (
        "pgha2 is 0 bytes behind, pgha3 is 100 bytes behind"
    )
    del sources.patronis["pgha3"]["xlog"]
    seen = await run_check(lab, sources, "cluster", streaming=2, max_lag=1000)
    assert failed(seen) == "pgha2 is 0 bytes behind, the lag of pgha3 is unknown"
    sources.patronis["pgha3"]["timeline"] = 2
    assert "timeline 1 on pgha1 and pgha2, timeline 2 on pgha3" in failed(
        await run_check(lab, sources, "cluster", streaming=2)
    )
    del sources.patronis["pgha3"]["timeline"]
    assert all(result.ok for result in await run_check(lab, sources, "cluster", streaming=2))
    sources.dcs["members/pgha3"] = '{"timeline": 2}'
    assert failed(await run_check(lab, sources, "cluster", streaming=2)).endswith(", timeline 2 on pgha3")
    sources.dcs["members/pgha3"] = "{}"
    assert all(result.ok for result in await run_check(lab, sources, "cluster", streaming=2))
    del sources.patronis["pgha3"]["replication_state"]
    assert "pgha3 is a replica (running)" in failed(await run_check(lab, sources, "cluster", streaming=2))


async def test_internal_error_leaves_result_unknown(lab, sources, monkeypatch):
    def breaks():
        raise ZeroDivisionError("a fault")

    monkeypatch.setattr(lab, "image_versions", breaks)
    (seen,) = await run_check(lab, sources, "image")
    assert (seen.ok, seen.known, seen.check) == (False, False, "image")
    assert seen.actual == "the check failed to run: a fault"


async def test_cluster_with_two_leaders_fails(lab, sources):
    cluster_of_three(lab, sources)
    sources.patronis["pgha3"] = {"state": "running", "role": "primary", "timeline": 1, "xlog": {"location": 1000}}
    seen = await run_check(lab, sources, "cluster", streaming=1, max_lag=0)
    assert [result.ok for result in seen] == [False, False]
    members = "pgha1 is the leader (running); pgha2 is a replica (streaming); pgha3 is the leader (running)"
    assert seen[0].actual == f"2 members are leaders; {members}"
    assert seen[1].actual == "the lag of pgha2 is unknown"


@pytest.mark.parametrize(
    ("truth", "holds"),
    [
        ({"role": "primary", "state": "running"}, True),
        ({"role": "replica", "state": "running", "replication_state": "streaming"}, True),
        ({"role": "replica", "state": "running"}, False),
        ({"role": "replica", "state": "running", "replication_state": "in archive recovery"}, False),
        ({"role": "primary", "state": "starting"}, False),
        ({"state": "stopped"}, False),
    ],
)
async def test_patroni_role_member_matches_leader_and_streaming_replica(lab, sources, truth, holds):
    cluster_of_three(lab, sources)
    sources.patronis["pgha2"] = truth
    (seen,) = await run_check(lab, sources, "patroni", on=["pgha2"], role="member")
    assert seen.ok is holds
    assert seen.expected == "leader or streaming replica"


async def test_config(lab, sources):
    cluster_of_three(lab, sources)
    good = {"ttl": 30, "postgresql.use_slots": True, "postgresql.pg_ident": None}
    assert failed(await run_check(lab, sources, "config", values=good)) == ""
    assert failed(await run_check(lab, sources, "config", values={"ttl": 31})) == "ttl is 30, not 31"
    rules = ["local all all peer", "host all bubba all md5", "host all postgres all md5"]
    sources.dcs["config"] = json.dumps({"postgresql": {"pg_hba": rules}})
    for expected, said in (
        (rules, ""),
        (rules[::2], ""),
        (rules[::-1], ""),
        ([rules[0], "host all all all md5"], "postgresql.pg_hba lacks `host all all all md5`"),
    ):
        assert failed(await run_check(lab, sources, "config", values={"postgresql.pg_hba": expected})) == said
    del sources.dcs["config"]
    assert (
        failed(await run_check(lab, sources, "config", values=good))
        == "etcd has no dynamic configuration of Patroni yet"
    )


async def test_output(lab, sources):
    assert "has not printed the expected output yet" in failed(await run_check(lab, sources, "output", contains=["x"]))
    text = "\x1b[1mone\x1b[0m two\r\nthree 42\n"
    assert (
        failed(await run_check(lab, sources, "output", output=text, contains=["one two"], matches=r"^three \d+$")) == ""
    )
    (seen,) = await run_check(lab, sources, "output", output=text, contains=["four"])
    assert explain(seen) == "the output does not show `four`"
    (seen,) = await run_check(
        lab, sources, "output", output=text, contains=["one"], matches="^t[w]o", words="a line of two"
    )
    assert (seen.ok, seen.actual) == (False, "the output does not show a line of two")
    assert seen.expected == "`one`, a line of two"


ALL = ["pgha1", "pgha2", "pgha3", "pgha4", "pgha5"]


@pytest.mark.parametrize(
    ("kind", "params", "nodes"),
    [
        ("patroni", {}, ALL[:3]),
        ("setting", {"name": "hot_standby", "value": True}, ALL[:3]),
        ("hba", {}, ALL[:3]),
        ("database", {"name": "foobar"}, ALL[:3]),
        ("role", {"name": "bubba"}, ALL[:3]),
        ("relation", {"database": "foobar", "name": "gaps"}, ALL[:3]),
        ("containers", {}, ALL),
        ("resolves", {}, ALL),
        ("path", {"path": "/x"}, ALL),
        ("emptied", {"path": "/x"}, ALL),
        ("yaml", {"path": "/x", "values": {"a": 1}}, ALL),
        ("process", {"name": "etcd"}, ALL),
        ("service", {"name": "etcd"}, ALL),
        ("job", {"command": "bash x"}, ALL),
    ],
)
async def test_checks_have_default_nodes(lab, sources, kind, params, nodes):
    cluster_of_three(lab, sources)
    assert [one.node for one in await run_check(lab, sources, kind, params)] == nodes
    if "on" in CHECKS[kind].params:
        (only,) = await run_check(lab, sources, kind, params, on=["pgha2"])
        assert only.node == "pgha2"


async def test_nodes_are_selected_by_name_or_group(lab, sources):
    cluster_of_three(lab, sources)
    sources.dcs["leader"] = "pgha2"
    for on, nodes in (
        ("all", ALL),
        ("data", ALL[:3]),
        ("leader", ["pgha2"]),
        ("replicas", ["pgha1", "pgha3"]),
        ("pgha4", ["pgha4"]),
        (["pgha5", "pgha1"], ["pgha5", "pgha1"]),
    ):
        assert [one.node for one in await run_check(lab, sources, "process", on=on, name="etcd")] == nodes
    sources.dcs["leader"] = "pgha9"
    seen = await run_check(lab, sources, "process", on="leader", name="etcd")
    assert failed(seen) == "the leader key is held by pgha9, which is not a node of this lab"


@pytest.mark.parametrize(
    ("kind", "params", "message"),
    [
        ("path", {"path": "/x", "type": "pipe"}, ["`type` must be one of file, directory, not `pipe`"]),
        ("path", {"path": 7}, ["`path` must be text"]),
        ("path", {"path": "/x", "contains": "x"}, ["`contains` must be a list"]),
        ("path", {"path": "/x", "absent": 1}, ["`absent` must be true or false"]),
        ("path", {}, ["needs `path`"]),
        ("etcd", {"members": True}, ["`members` must be a whole number"]),
        ("etcd", {"members": 5, "size": 1}, ["unknown parameter `size`; known are members, healthy, quorum"]),
        ("containers", {"on": "all"}, ["unknown parameter `on`; known are none"]),
        (
            "setting",
            {"name": "a", "value": []},
            ["`value` must be text or a whole number or a number or true or false"],
        ),
        ("config", {"values": "a"}, ["`values` must be a mapping"]),
        ("process", {"name": "etcd", "on": ["pgha1", "pgha9"]}, ["`on`: unknown node `pgha9`"]),
        (
            "process",
            {"name": "etcd", "on": ["data"]},
            ["`on`: unknown node `data`; a group cannot be in a list: write `on: data`"],
        ),
        ("process", {"name": "etcd", "on": "data"}, []),
        ("process", {"name": "etcd", "on": "pgha9"}, ["`on`: unknown node `pgha9`"]),
        ("service", {"name": "nginx"}, ["`name` must be one of etcd, patroni, postgres, not `nginx`"]),
        ("login", {"from": "leader", "to": "pgha2"}, []),
    ],
)
def test_invalid_check_parameters(kind, params, message):
    assert find_param_errors(params, CHECKS[kind], ALL) == message


KEY = {"key": "/lesson/members", "equals": "three of five"}


async def test_etcd_key_is_read_from_every_running_member(lab, sources):
    for node in ("pgha1", "pgha2", "pgha3"):
        lab.nodes[node].processes["etcd"] = "postgres"
    assert failed(await run_check(lab, sources, "etcd_key", KEY)) == "no etcd member answers"
    sources.own["pgha1"] = {"/lesson/members": "three of five", "/other/members": "six"}
    assert failed(await run_check(lab, sources, "etcd_key", KEY)) == ""
    sources.own["pgha3"] = {"/lesson/members": "five of five"}
    assert failed(await run_check(lab, sources, "etcd_key", KEY)) == (
        "the members disagree on the key /lesson/members: five of five and three of five"
    )
    # It would let its clients wait.
    sources.waiting = {"pgha3"}
    assert failed(await run_check(lab, sources, "etcd_key", KEY)) == ""


@pytest.mark.parametrize("key", ["/lesson/members", "members"])
async def test_etcd_key_ignores_trailing_newline(lab, sources, key):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    sources.own["pgha1"] = {key: "three of five\n"}
    assert failed(await run_check(lab, sources, "etcd_key", KEY | {"key": key})) == ""


async def test_job_matches_start_of_command_line(lab, sources):
    job = {"on": ["pgha4"], "command": "bash writer.sh"}
    node = lab.nodes["pgha4"]
    for line, user in (("bash writer.sh", "root"), ("bash -c bash writer.sh", "postgres")):
        node.lines["bash"] = line
        node.processes["bash"] = user
        assert failed(await run_check(lab, sources, "job", job)) == "`bash writer.sh` is not running on pgha4"
        assert failed(await run_check(lab, sources, "job", job, running=False)) == ""
    node.lines["bash"] = "bash writer.sh 1"
    assert failed(await run_check(lab, sources, "job", job)) == ""
    assert failed(await run_check(lab, sources, "job", job, running=False)) == "`bash writer.sh` is running on pgha4"
    assert all(command.startswith("ps ") for command in node.ran), "the list of processes is enough"


async def test_relation_is_checked_on_each_node(lab, sources, monkeypatch):
    cluster_of_three(lab, sources)
    asked = []

    async def query(lab, node, sql, database):
        asked.append((node.name, database))
        return [("gaps",)] if node.name != "pgha3" else [("gap",)]

    monkeypatch.setattr(sources, "query", query)
    seen = await run_check(lab, sources, "relation", database="foobar", name="gaps", on="data")
    assert failed(seen) == "gaps is missing in foobar"
    assert [result.node for result in seen if not result.ok] == ["pgha3"]
    assert sorted(asked) == [("pgha1", "foobar"), ("pgha2", "foobar"), ("pgha3", "foobar")]


async def test_etcd_member_outside_of_the_cluster(lab, sources):
    cluster_of_three(lab, sources)
    assert failed(await run_check(lab, sources, "etcd_member", on=["pgha5"], state="outside")) == (
        "etcd on pgha5 has joined the cluster"
    )
    sources.waiting = {"pgha5"}
    assert failed(await run_check(lab, sources, "etcd_member", on=["pgha5"], state="outside")) == ""


@pytest.mark.parametrize(
    ("state", "description"),
    [
        ("stopped", "stopped"),
        ("empty", "stopped, without data"),
        ("expected", "added but not started"),
        ("replaced", "added to the existing cluster and started"),
        ("outside", "not joined"),
        ("encrypted", "only https URLs"),
    ],
)
async def test_etcd_member_failure_names_expected_state_once(lab, sources, state, description):
    cluster_of_three(lab, sources)
    (result,) = await run_check(lab, sources, "etcd_member", on=["pgha5"], state=state)
    assert result.verdict == "fails"
    assert explain(result).count(description) == 1
    assert description in result.check, "the list of passed checks shows only their titles"


async def test_process_failure_names_expected_state_once(lab, sources):
    cluster_of_three(lab, sources)
    (result,) = await run_check(lab, sources, "process", on=["pgha1"], name="patroni", running=False)
    assert explain(result) == "Patroni is running on pgha1 (expected: Patroni is not running)"


async def test_etcd_space(lab, sources):
    cluster_of_three(lab, sources)
    for node in lab.nodes.values():
        node.answers["/metrics"] = (
            "etcd_mvcc_db_total_size_in_bytes 9000000\netcd_server_quota_backend_bytes 20000000\n"
        )
    assert failed(await run_check(lab, sources, "etcd_space")) == ""
    assert failed(await run_check(lab, sources, "etcd_space", full=True)) == "etcd has no alarm"
    lab.nodes["pgha4"].answers["/metrics"] = (
        "etcd_mvcc_db_total_size_in_bytes 17000000\netcd_server_quota_backend_bytes 20000000\n"
    )
    assert failed(await run_check(lab, sources, "etcd_space")) == "etcd uses 17 MB of 20 MB, which is more than half", (
        "the alarm is gone, but the database is still full"
    )
    sources.errors["pgha4"] = "memberID:1 alarm:NOSPACE"
    assert failed(await run_check(lab, sources, "etcd_space", full=True)) == ""
    lab.nodes["pgha4"].answers["/metrics"] = ""
    assert "reports no size" in failed(await run_check(lab, sources, "etcd_space"))


async def test_etcd_member_state_comes_from_other_members(lab, sources, monkeypatch):
    cluster_of_three(lab, sources)
    listed = list(MOMENT.members["pgha1"])
    at = next(number for number, member in enumerate(listed) if member.name == "pgha5")
    found = listed[at]

    async def members(node):
        return listed

    async def there(self, node, paths):
        return set(paths) if data else set()

    monkeypatch.setattr(sources, "members", members)
    monkeypatch.setattr(ClusterProbe, "find_existing", there)

    async def states():
        kinds = ("stopped", "empty", "expected", "replaced", "encrypted")
        seen = {kind: await run_check(lab, sources, "etcd_member", on=["pgha5"], state=kind) for kind in kinds}
        return [kind for kind, results in seen.items() if not failed(results)]

    data = True
    assert await states() == [], "it runs since the cluster was founded"
    del lab.nodes["pgha5"].processes["etcd"]
    assert await states() == ["stopped"]
    data = False
    assert await states() == ["stopped", "empty"]
    listed[at] = replace(found, client_urls=())
    assert await states() == [], "it was never started"
    listed[at] = replace(found, member_id="fe18", name="", peer_urls=("http://pgha5:2380",), client_urls=())
    assert await states() == ["expected"]
    listed[at] = replace(found, member_id="fe18")
    lab.nodes["pgha5"].processes["etcd"] = "postgres"
    assert await states() == ["replaced"]
    listed[at] = replace(found, peer_urls=("https://pgha5:2380",))
    assert await states() == [], "its clients have no TLS"
    listed[at] = replace(listed[at], client_urls=("https://pgha5:2379",))
    assert await states() == ["encrypted"]
    del listed[at]
    assert await states() == []


async def test_quorum_is_lost_below_majority(lab, sources):
    cluster_of_three(lab, sources)
    for node, lost in (("pgha5", False), ("pgha4", False), ("pgha3", True)):
        del lab.nodes[node].processes["etcd"]
        (result,) = await run_check(lab, sources, "etcd", quorum=False)
        assert result.ok is lost, result.actual
    lab.nodes["pgha2"].link = "down"
    lab.nodes["pgha3"].processes["etcd"] = "postgres"
    (result,) = await run_check(lab, sources, "etcd", quorum=False)
    assert (result.ok, result.known) == (False, False), "pgha2 may run"


@pytest.mark.parametrize(
    ("old", "leads", "ok"),
    [
        (MemberData("pgha1", "primary", 1), "pgha2", True),
        (MemberData("pgha1", "primary", 1), "", False),
        (MemberData("pgha1", "primary", 1, patroni_runs=True), "pgha2", False),
        (MemberData("pgha1", "replica", 1), "pgha2", False),
        (MemberData("pgha1", "unknown", reason="pgha1 is unreachable"), "pgha2", False),
    ],
)
async def test_failover_needs_stopped_and_new_leader(lab, sources, monkeypatch, old, leads, ok):
    async def situation(facts):
        return StartContext((old, MemberData("pgha2", "primary", 2, patroni_runs=True)), leads)

    monkeypatch.setattr(patroni, "read_start_context", situation)
    (result,) = await run_check(lab, sources, "failover")
    assert (result.ok, result.known) == (ok, old.data != "unknown"), result.actual


async def test_stopped_service_names_a_lack_of_memory(lab, sources):
    lab.nodes["pgha1"].answers["memory.events"] = "oom_kill 1\nmax\n"
    assert failed(await run_check(lab, sources, "service", {"on": ["pgha1"], "name": "etcd"})) == (
        "etcd is not running on pgha1; the node ran out of memory: the kernel has killed 1 process since the node "
        "started"
    )


@pytest.mark.parametrize(
    ("name", "running", "check"),
    [("writer", False, "the writer is not running"), ("shop", True, "the writer `shop` is running")],
)
async def test_job_is_named_with_its_expected_state(lab, sources, name, running, check):
    command = f"/opt/patroni/bin/python3 /usr/local/bin/writer run --name {name}"
    (seen,) = await run_check(lab, sources, "job", {"on": ["pgha4"], "command": command}, running=running)
    assert seen.check == check


async def test_emptied_rejects_the_first_database_under_patroni(lab, sources):
    node = lab.nodes["pgha1"]
    node.processes["patroni"] = "postgres"
    node.answers |= {"-ot /pgdata/.initialised": "original\n", "p=/data": "directory|postgres|700\n9\n"}
    results = await run_check(lab, sources, "emptied", {"on": ["pgha1"], "path": "/data"})
    assert failed(results) == "/data still has the database with which pgha1 was created"


async def test_unread_file_is_not_absent(lab, sources):
    lab.nodes["pgha1"].answers["p=/x"] = CommandOutput(137, "", "", 0.0)
    (result,) = await run_check(lab, sources, "path", on=["pgha1"], path="/x", absent=True)
    assert not result.ok and not result.known


async def test_server_that_refuses_the_login_may_accept_writes(lab, sources, monkeypatch):
    async def query(_, node, *__):
        if node.name == "pgha2":
            raise LabError("FATAL:  sorry, too many clients already")
        return [(node.name != "pgha1",)]

    cluster_of_three(lab, sources)
    monkeypatch.setattr(sources, "query", query)
    (result,) = [result for result in await run_check(lab, sources, "writes", on="leader") if not result.ok]
    assert not result.known


async def test_etcd_key_is_unknown_while_a_member_is_silent(lab, sources):
    cluster_of_three(lab, sources)
    sources.own = {name: {"/a/b": "c"} for name in lab.nodes}
    lab.nodes["pgha2"].link = "down"
    (result,) = await run_check(lab, sources, "etcd_key", key="/a/b", equals="c")
    assert not result.ok and not result.known and "pgha2" in result.actual


@pytest.mark.parametrize(
    ("access", "problem"),
    [
        ("postgres|700", ""),
        ("postgres|755", "/data has mode 755, but PostgreSQL needs 700"),
        ("root|700", "/data belongs to root, so Patroni cannot fill it"),
    ],
)
async def test_emptied_accepts_an_empty_directory_of_postgres(lab, sources, access, problem):
    lab.nodes["pgha1"].answers["p=/data\n"] = f"directory|{access}\n0\n"
    assert failed(await run_check(lab, sources, "emptied", on=["pgha1"], path="/data")) == problem


@pytest.mark.parametrize(
    ("printed", "passes"),
    [("OK\ncolour\nblue\n", True), ("OK\r\nblue\r\n", True), ("OK\n\nred\n", False), (None, False)],
)
async def test_etcd_read_accepts_any_stored_value(lab, sources, printed, passes):
    lab.nodes["pgha1"].answers["etcdctl get"] = "3 of 5\n\nblue\n"
    (result,) = await run_check(lab, sources, "etcd_read", on=["pgha1"], output=printed)
    assert result.ok is passes


@pytest.mark.parametrize(
    ("member", "problem"),
    [
        (
            '{"conn_url": "postgres://pgha1:5432/postgres"}',
            "Patroni on pgha3 announces an address of pgha1, until it reloads a corrected file",
        ),
        (
            '{"api_url": "http://pgha2:8008/patroni"}',
            "Patroni on pgha3 announces an address of pgha2, until it reloads a corrected file",
        ),
        ('{"api_url": "http://pgha3:8008/patroni"}', ""),
        ("[]", ""),
        ("not JSON", ""),
    ],
)
async def test_member_must_not_publish_a_copied_address(lab, sources, member, problem):
    cluster_of_three(lab, sources)
    sources.dcs["members/pgha3"] = member
    assert failed(await run_check(lab, sources, "cluster")) == problem
    assert failed(await run_check(lab, sources, "patroni", role="member")) == problem
