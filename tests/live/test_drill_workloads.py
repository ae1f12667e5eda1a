"""A drill passes correct programs in any rhythm, and no program that only seems to work."""

import socket
import sys

import pytest

from pghalab.drill.cluster import NAME, run
from pghalab.drill.models import Limits, Plan, Probe
from pghalab.drill.program_spec import ProgramSpec
from pghalab.drill.verdict import list_faults, passes_all
from pghalab.lab.types import LabError
from tests.support.live.drill_cases import CLIENTS
from tests.support.live.drill_run import drill_on, write_asynchronous

SCHEMA = "create table orders (id serial); create table jobs (id serial);"


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@pytest.fixture
def drill(runner, tmp_path, port):
    async def drill(workload, *failures, schema=SCHEMA, settings=None, **plan):
        spec = ProgramSpec(command=(sys.executable, str(CLIENTS / "workloads.py"), workload), env=(f"PORT={port}",))
        return await drill_on(runner, spec, Plan(failures, schema=schema, **plan), tmp_path / "output", settings)

    return drill


async def test_dead_writers_and_a_real_loss_are_found(drill, tmp_path):
    # The first failure lets nine of ten writers die. In the second, they also lose commits.
    settings = write_asynchronous(tmp_path)
    result = await drill("lose_writers", "switchover", "replica-lag", settings=settings, limits=Limits(outage=60))
    switchover, lag = (" ".join(list_faults(outcome, result)) for outcome in result.outcomes)
    assert "Its writes to orders fell" in switchover and "It has 1 connection, and had 10." in switchover
    assert "it lost" not in switchover and "it lost" in lag
    assert result.outcomes[0].program_outage is not None and result.outcomes[1].lost > 10


@pytest.mark.soak
@pytest.mark.parametrize(
    "workload", ["write_steadily", "write_bursts", "fill_a_table_first", "shrink_pool", "run_queue", "serve_reads"]
)
async def test_correct_program_passes(drill, workload, port):
    probe = Probe(f"http://127.0.0.1:{port}/orders") if workload == "serve_reads" else None
    result = await drill(workload, "switchover", "power-cut", "etcd-loss", probe=probe)
    assert passes_all(result) and result.reads_only == bool(probe)


@pytest.mark.soak
async def test_commits_that_a_program_gives_up_are_not_lost(drill):
    result = await drill("give_up_quickly", "replica-lag")
    assert passes_all(result) and result.outcomes[0].unconfirmed > 1


@pytest.mark.soak
async def test_idle_connections_do_not_hide_that_the_cluster_loses_commits(drill, tmp_path):
    result = await drill("keep_idle_connections", "replica-lag", settings=write_asynchronous(tmp_path))
    (outcome,) = result.outcomes
    assert outcome.lost == 0 and "the cluster lost" in " ".join(list_faults(outcome, result))


@pytest.mark.soak
async def test_program_that_writes_once_a_minute_passes(drill):
    assert passes_all(await drill("write_once_a_minute", "switchover"))


@pytest.mark.soak
async def test_queue_that_only_records_its_errors_fails(drill):
    result = await drill("record_failed_jobs", "switchover", limits=Limits(outage=30), check="select 'wrong', null")
    (outcome,) = result.outcomes
    assert "Its writes to orders have stopped." in list_faults(outcome, result)
    assert outcome.work.refused_by and outcome.cause.code == "read-only-server"
    assert outcome.check.first_rows == ("wrong | NULL",)


@pytest.mark.soak
async def test_queue_without_its_worker_fails(drill):
    result = await drill("lose_queue_worker", "switchover", limits=Limits(outage=30))
    assert "Its deletes from orders have stopped." in list_faults(result.outcomes[0], result)


@pytest.mark.soak
async def test_program_with_a_hanging_writer_fails(drill):
    result = await drill("hang_one_writer", "power-cut")
    assert "only partly back. Its writes to orders fell" in " ".join(list_faults(result.outcomes[0], result))


@pytest.mark.soak
async def test_probe_without_the_database_is_not_tested(drill, port):
    with pytest.raises(LabError, match=r"Not tested: .* does not use the database"):
        await drill("serve_reads", "switchover", probe=Probe(command=f"curl --fail http://127.0.0.1:{port}/health"))


@pytest.mark.soak
async def test_dump_gets_its_extensions_and_names_the_missing_ones(drill, runner):
    dump = "".join(
        f"CREATE EXTENSION IF NOT EXISTS {name} WITH SCHEMA public;\nCOMMENT ON EXTENSION {name} IS 'text';\n"
        for name in ("pg_stat_statements", "vector", "postgis", "timescaledb")
    )
    with pytest.raises(LabError, match="The nodes lack postgis and timescaledb"):
        await drill("write_steadily", "switchover", schema=dump)
    query = f"select extname from pg_extension union select rolsuper::text from pg_roles where rolname = '{NAME}'"
    rows = await run(next(iter(runner.lab.nodes.values())), f"psql -AtX -d {NAME}", stdin=query)
    assert set(rows.split()) == {"plpgsql", "pg_stat_statements", "vector", "false"}
