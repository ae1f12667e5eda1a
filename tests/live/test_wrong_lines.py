"""A wrong line in etcd.yaml or patroni.yaml is named, and following the advice ends in a healthy cluster."""

import os
from contextlib import aclosing

import pytest
import yaml

from pghalab.course.config_files.reference import PATHS, read_config_files
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.snapshots import store
from tests.support.live.labs import restore_cluster
from tests.support.live.wrong_line_trial import RENDER, Case, WrongLineTrial, list_mistakes

WITH_DEFAULTS = {"log", "tags", "dcs", "pgpass", "basebackup", "create_replica_methods"}
"""A cluster starts whatever these sections contain."""
FIRST_START_ONLY = {"bootstrap", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls"}


def find_case(lab, program, node, kind, key, *, is_first_start):
    (mistake,) = (one for one in list_mistakes(lab, program, node) if (one.kind, one.key[-1]) == (kind, key))
    return Case(program, node, is_first_start, mistake)


async def test_two_wrong_lines_are_named_and_corrected(runner):
    lab = runner.lab
    trial = WrongLineTrial(runner)
    for program, path in PATHS.items():
        node = trial.nodes[1]
        assert (await node.run(f"cat {path}")).stdout == RENDER[program](lab, node)
    printed = await trial.try_case(find_case(lab, "etcd", 4, "copied", "listen-peer-urls", is_first_start=False))
    assert "cannot assign requested address" in printed
    printed = await trial.try_case(find_case(lab, "patroni", 0, "misspelt", "data_dir", is_first_start=True))
    assert "exited after" in printed and "KeyError: 'data_dir'" in printed


async def test_working_file_is_the_reference_also_in_a_clone(cluster, make_settings, engine):
    async def list_differing_nodes(runner):
        async with aclosing(runner.evaluator.new_probe()) as probe:
            return [file.node.name for file in await read_config_files(probe) if file.text != file.reference]

    async with cluster.open_runner() as runner:
        trial = WrongLineTrial(runner)
        _, restarted, edited, *_ = trial.nodes
        for node in (restarted, edited):
            await trial.run(node, f"echo '  rack: one' >> {PATHS['patroni']}")
        await trial.run(restarted, "sudo systemctl restart patroni")
        assert await trial.ask_doctor() == ""
        assert await list_differing_nodes(runner) == [restarted.name, edited.name]
        assert [drift.nodes for drift in (await runner.diagnose_lab()).drifts] == [(edited.name,)]
        assert (await run_step(runner, runner.course.step("leader-roles"), SilentReporter(), RunOptions(again=True))).ok
        assert await list_differing_nodes(runner) == [edited.name]
    cluster.pghalab("snapshot", "edited")
    cluster.pghalab("down")
    snapshot = store.find(await engine.volumes(), cluster.name, "edited")
    clone = await restore_cluster(engine, await make_settings(5), snapshot)
    async with clone.open_runner() as runner:
        assert await list_differing_nodes(runner) == [edited.name]


def may_harm(lab, case):
    """Return False for a mistake that is known to be harmless. The lab decides about the others."""
    right = RENDER[case.program](lab, list(lab.nodes.values())[case.node])
    try:
        if yaml.safe_load(case.mistake.apply(right)) == yaml.safe_load(right):
            return False
    except yaml.YAMLError:
        return True
    return not {*case.mistake.key} & (WITH_DEFAULTS if case.creates_cluster else WITH_DEFAULTS | FIRST_START_ONLY)


def draw_case(lab, chance):
    """Return a case in which each kind of mistake is equally likely. Otherwise, most would be syntax errors."""
    program = chance.choice(["etcd", "patroni", "patroni"])
    is_first_start = chance.choice([True, False])
    # The step that first starts Patroni on the third node also writes its file.
    servers = 2 if is_first_start else 3
    node = chance.randrange(len(lab.nodes) if program == "etcd" else servers)
    cases = [Case(program, node, is_first_start, mistake) for mistake in list_mistakes(lab, program, node)]
    kind = chance.choice(sorted({case.mistake.kind for case in cases}))
    return chance.choice([case for case in cases if case.mistake.kind == kind and may_harm(lab, case)])


@pytest.mark.soak
async def test_random_wrong_lines_are_named_and_corrected(runner, chance):
    trial = WrongLineTrial(runner)
    harmful = int(os.environ.get("PGHALAB_SOAK_MISTAKES", "30"))
    results = {}
    while sum(result != "harmless" for result in results.values()) < harmful:
        case = draw_case(runner.lab, chance)
        if case in results:
            continue
        print(f"\n=== {case}", flush=True)
        try:
            results[case] = "corrected" if await trial.try_case(case) else "harmless"
        except AssertionError as error:
            results[case] = f"FAILED: {error}"
            await trial.wipe("etcd")
        print(f"=== {results[case]}", flush=True)
    assert [str(case) for case, result in results.items() if result.startswith("FAILED")] == []
