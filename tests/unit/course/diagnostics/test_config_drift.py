"""Config drift: a diagnosis shows the program's error, the line that differs, and the fix."""

from contextlib import aclosing
from dataclasses import replace

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.models import ClusterAlert, ClusterState, PatroniView
from pghalab.course.checks.patroni_start_order import MemberData, StartContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.reference import PATRONI_VARS, SAVED_PATHS
from pghalab.course.config_files.setup_scripts import render_etcd_yaml
from pghalab.course.diagnostics import file_repair
from pghalab.course.diagnostics.config_drift import find_config_drift
from pghalab.course.diagnostics.lab_diagnosis import diagnose_lab, to_findings
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML
from tests.support.cluster import views
from tests.support.fake_lab.files import edit_patroni_yaml, put_file, put_recorded_logs
from tests.support.fake_lab.sources import cluster_of_three, stop_server


@pytest.fixture(autouse=True)
def cluster(lab, sources):
    cluster_of_three(lab, sources)


async def examine(lab, sources):
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        return await diagnose_lab(probe, LabNames())


def crash(lab):
    node = lab.nodes["pgha2"]
    del node.processes["patroni"], node.processes["postgres"]
    put_recorded_logs(node, "patroni", "data-dir")
    return edit_patroni_yaml(lab, "pgha2", "data_dir", "data-dir")


async def test_error_and_line_are_one_diagnosis(lab, sources):
    crash(lab)
    (diagnosis,) = (await examine(lab, sources)).diagnoses
    assert diagnosis.to_text().splitlines() == [
        "Patroni on pgha2 exited after 1 s: KeyError: 'data_dir'",
        "  /pgha/config/patroni.yaml, line 62",
        "  -   data-dir: /pgdata/17/data   yours",
        "  +   data_dir: /pgdata/17/data   the lesson's",
        "  Correct the line. Then run this as postgres on pgha2:",
        "    sudo systemctl start patroni",
    ]


async def test_line_that_the_error_names_comes_first(lab, sources):
    put_file(lab.nodes["pgha2"], PATRONI_YAML, crash(lab).replace("0.0.0.0:8008", "pgha2:8008"))
    (diagnosis,) = (await examine(lab, sources)).diagnoses
    assert [line.split()[1] for line in diagnosis.evidence if line.startswith("-")] == ["data-dir:", "listen:"]


async def test_other_line_is_not_called_the_cause(lab, sources):
    crash(lab)
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    (diagnosis,) = (await examine(lab, sources)).diagnoses
    assert diagnosis.fix.startswith("This line may be the cause.")


async def test_only_the_program_is_quoted_without_a_reference(lab, sources):
    crash(lab)
    lab.nodes["pgha2"].answers[f"p={PATRONI_VARS}\n"] = ""
    (diagnosis,) = (await examine(lab, sources)).diagnoses
    assert "KeyError" in diagnosis.problem and diagnosis.evidence == ()


async def test_difference_is_shown_only_beside_a_problem(lab, sources):
    text = edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    found = await examine(lab, sources)
    (finding,) = to_findings(found, ())
    assert finding.ok and "no common mistakes" in finding.found
    _, drift = to_findings(found, [ClusterAlert("rest-api", "warning", "no answer")])
    assert drift.ok and "level: DEBUG" in drift.fix
    put_file(lab.nodes["pgha2"], SAVED_PATHS["patroni"], text)
    assert (await examine(lab, sources)).drifts == ()


@pytest.mark.parametrize(("answers", "problems"), [(False, []), (True, ["etcd has no cluster of Patroni yet"])])
async def test_five_questions_are_not_asked_before_the_cluster_exists(lab, sources, answers, problems):
    reading = views.patroni()[1]
    member = replace(reading.value.members[1], state="stopped", answers=answers)
    patroni = replace(reading, value=PatroniView("scope", "", None, (member,)))
    alerts = find_alerts(ClusterState(nodes=views.nodes(patroni=0)[1], etcd=views.etcd()[1], patroni=patroni))
    assert len(alerts) == 1
    assert [one.found for one in to_findings(await examine(lab, sources), alerts) if not one.ok] == problems


@pytest.mark.parametrize(
    "line",
    [
        "password: hunter2",
        "pasword: hunter2",
        "pw: hunter2",
        "password hunter2",
        "hunter2",
        "password:\n        hunter2",
    ],
)
async def test_passwords_stay_hidden(lab, sources, line):
    edit_patroni_yaml(lab, "pgha2", f"password: '{lab.password}'", line)
    found = await examine(lab, sources)
    text = "\n".join(diagnosis.to_text() for diagnosis in (*found.diagnoses, *found.drifts))
    assert "password: (removed)" in text and "hunter2" not in text and f"'{lab.password}'" not in text


@pytest.mark.parametrize(
    ("other", "is_newer", "tables", "starts_over"),
    [
        ("empty", True, 0, True),
        ("empty", True, 1, False),
        ("empty", False, 0, False),
        ("replica", True, 0, False),
        ("unknown", True, 0, False),
    ],
)
async def test_cluster_is_created_again_only_if_the_file_made_it_and_nothing_is_lost(
    lab, sources, monkeypatch, unhealthy, other, is_newer, tables, starts_over
):
    async def read_start_context(probe):
        return StartContext((MemberData("pgha1", "primary"), MemberData("pgha2", "empty"), MemberData("pgha3", other)))

    monkeypatch.setattr(file_repair, "read_start_context", read_start_context)
    edit_patroni_yaml(lab, "pgha1", "username: replicator", "username: copier")
    node = lab.nodes["pgha1"]
    put_file(node, "/pgdata/17/data/PG_VERSION", "17")
    node.answers |= {"/proc/uptime": "100 2 1000 1000 900\n", "-newer": "/pgdata/17/data/PG_VERSION" * is_newer}
    sources.rows["pgha1", "pg_stat_user_tables"] = [(tables,)]
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        (drift,) = await find_config_drift(probe)
    assert ("etcdctl del" in drift.repair) is starts_over and "rm " not in drift.repair


async def test_difference_of_a_working_program_has_no_claim_and_no_fix(lab, sources):
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    (drift,) = (await examine(lab, sources)).drifts
    assert "DEBUG" in drift.advice and not drift.fix


@pytest.mark.parametrize(
    ("old", "new", "has_cause", "has_fix"),
    [("INFO", "DEBUG", False, True), ("INFO", "DEBUG", True, False), ("ttl: 30", "ttl: 40", False, False)],
)
async def test_difference_is_suspected_only_if_nothing_else_explains_a_failure(
    lab, sources, old, new, has_cause, has_fix
):
    edit_patroni_yaml(lab, "pgha2", old, new)
    sources.patronis["pgha2"] |= {"replication_state": ""}
    if has_cause:
        lab.put("exited", "pgha4")
    (drift,) = (await examine(lab, sources)).drifts
    assert ("may be the cause" in drift.fix) is has_fix
    assert drift.severity == ("warning" if has_fix else "notice")


@pytest.mark.parametrize("is_loaded", [True, False])
async def test_healthy_etcd_is_compared_only_until_it_loads_its_file(lab, sources, is_loaded):
    crash(lab)
    node = lab.nodes["pgha5"]
    put_file(node, PATRONI_VARS, "")
    put_file(node, ETCD_YAML, render_etcd_yaml(lab, node).replace("pgha-token", "other"))
    node.answers["/proc/uptime"] = f"100 50.0 1000.0 951.0 {900 if is_loaded else 990}.0\n"
    problems = [drift.problem for drift in (await examine(lab, sources)).drifts]
    assert problems == ([] if is_loaded else ["etcd.yaml on pgha5 differs from the lesson's."])


@pytest.mark.parametrize("has_failure", [True, False])
async def test_loaded_patroni_yaml_is_compared_only_while_a_server_fails(lab, sources, has_failure):
    edit_patroni_yaml(lab, "pgha1", "username: replicator", "username: copier")
    lab.nodes["pgha1"].answers["/proc/uptime"] = "100 2 1000 1000 900\n"
    if has_failure:
        stop_server(lab.nodes["pgha2"], sources)
    assert bool((await examine(lab, sources)).drifts) is has_failure


@pytest.mark.parametrize(("state", "differs"), [("existing", False), ("newer", True)])
async def test_both_cluster_states_are_right_on_a_member(lab, sources, state, differs):
    node = lab.nodes["pgha5"]
    put_file(node, PATRONI_VARS, "")
    put_file(node, ETCD_YAML, render_etcd_yaml(lab, node).replace("state: new", f"state: {state}"))
    assert bool((await examine(lab, sources)).drifts) is differs
