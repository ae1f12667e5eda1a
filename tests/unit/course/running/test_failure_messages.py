"""A failed goal shows what its check has observed, but neither our scripts nor the solution of an exercise."""

from functools import cache

import pytest

from pghalab.course.events import explain
from pghalab.lab.types import CommandOutput
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.files import edit_patroni_yaml
from tests.support.fake_lab.sources import cluster_of_three

REFUSED = 'psql: error: connection to server at "pgha5" (192.168.50.14), port 6432 failed: FATAL:  '
BREAK = "id: break\nkind: lab\nnode: pgha1\ncommand: x\nchecks:\n  - process: {name: etcd}\n"
CHECKS = """node: pgha1
command: x
hints: [a, b]
checks:
  - command: {on: [pgha1], command: try-it, prints: 64MB}
    otherwise: Not yet.
"""


@pytest.fixture
def explain_step(tmp_path, lab, sources):
    cluster_of_three(lab, sources)

    @cache
    def open_runner(steps):
        course = write_course(tmp_path / "course", *steps) if steps else shipped_course()
        return runner_on(lab, sources, tmp_path / "state", course)

    async def explain_step(step, *steps):
        results = (await open_runner(steps).check([step]))[step]
        return [explain(result) for result in results if not result.ok]

    return explain_step


async def test_error_of_pgbouncer_follows_the_lessons_sentence(explain_step, lab):
    node = lab.nodes["pgha5"]
    node.processes["pgbouncer"] = "postgres"
    node.answers["-p 6432"] = CommandOutput(2, "", f"{REFUSED}server login failed: wrong password type\n", 0)
    (text,) = await explain_step("clients-pgbouncer")
    assert text.startswith("A login on port 6432 fails. Observed on pgha5: FATAL:")
    assert text.endswith("wrong password type")
    # After a failed login, PgBouncer lets its next clients wait.
    node.slow = len(node.ran) + 1
    assert "wrong password type" in (await explain_step("clients-pgbouncer"))[-1]


async def test_invalid_yaml_shows_its_line_and_blames_no_value(explain_step, lab):
    edit_patroni_yaml(lab, "pgha2", "  connect_address: pgha2:8008", "   connect_address: pgha2:8008")
    assert {text for text in await explain_step("replicas-pgha2-config") if "createRoles" not in text} == {
        "pgha2: /pgha/config/patroni.yaml is not valid YAML: line 11: mapping values are not allowed here"
    }


async def test_value_stands_beside_the_expected_one(explain_step, sources):
    sources.rows = {(name, "show max_connections"): [("100",)] for name in ("pgha1", "pgha2", "pgha3")}
    assert (await explain_step("week-replicas"))[0].endswith("Observed on pgha2: max_connections is 100, not 150")


async def test_observation_that_repeats_the_sentence_is_left_out(explain_step):
    assert (await explain_step("quorum-lost")).count("etcd is still running on pgha3.") == 1


@pytest.mark.parametrize(
    ("kind", "drill", "answer", "observed"),
    [
        ("command", False, (0, "4MB", ""), "the result is 4MB, not 64MB"),
        ("command", False, (1, "", "ERROR: no table\nLINE 1: select failed from ours"), "ERROR: no table"),
        ("command", False, (2, "S+", "bash: line 1: syntax error: ours\njq: error: ours"), ""),
        ("command", False, (1, "", "error: bad password=Tr0ub4dor"), "error: bad password=(removed)"),
        ("repair", False, (0, "4MB", ""), ""),
        ("repair", False, (1, "", "ERROR: no table"), "ERROR: no table"),
        ("repair", True, (1, "", "ERROR: no table"), ""),
    ],
)
async def test_exercise_shows_only_errors_and_a_concealed_fault_nothing(
    explain_step, lab, kind, drill, answer, observed
):
    lab.nodes["pgha1"].answers["try-it"] = CommandOutput(*answer, 0)
    (text,) = await explain_step("try", BREAK + "drill: true" * drill, f"id: try\nkind: {kind}\n{CHECKS}")
    assert text == (f"Not yet. Observed on pgha1: {observed}" if observed else "Not yet.")


async def test_value_that_a_pattern_rejects_is_shown(explain_step, lab):
    async def list_observed(value):
        lab.nodes["pgha1"].answers["show archive_command"] = f"{value}\n"
        return [text for text in await explain_step("backup-archive") if "Observed on pgha1" in text]

    (text,) = await list_observed("pgbackrest --stanza=pgha archive-push")
    assert text.endswith("the result is pgbackrest --stanza=pgha archive-push")
    assert await list_observed("pgbackrest archive-push --stanza pgha %p") == []


async def test_secret_is_checked_by_its_length_and_not_shown(explain_step, lab):
    async def list_findings():
        return [text for text in await explain_step("answers-password") if text.startswith("pgha2")]

    old = "username: replicator\n      password: "
    edit_patroni_yaml(lab, "pgha2", old, f"{old}Tr0ub4dor # ")
    (text,) = await list_findings()
    assert "Tr0ub4dor" not in text
    edit_patroni_yaml(lab, "pgha2", old, f"{old}{'a' * 32} # ")
    assert await list_findings() == []
