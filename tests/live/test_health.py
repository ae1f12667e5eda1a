"""`status` and the doctor on clusters whose members look fine from the inside."""

import asyncio
import re
import time

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import judge_health
from pghalab.cluster.monitor import Monitor
from pghalab.commands.status import examine_lab, exit_status
from pghalab.course.checks.server_log import SERVER_LOGS
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from pghalab.course.node_names import replace_node_names
from pghalab.lab.polling import sleep_after_attempt
from tests.support.live.misconfigurations import HEALTHY, RELOAD_SERVER, TROUBLES, sql, wait_for_sql

pytestmark = pytest.mark.soak


def adapt(lab, text):
    return replace_node_names(text, "pgha", lab.prefix)


async def run_on_leader(lab, command):
    done = await lab.nodes[adapt(lab, "pgha1")].run(adapt(lab, command), user="postgres", timeout=180)
    assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


async def wait_for_report(lab, status, words=()):
    """Wait until `status` ends with this status, and the doctor prints these words."""
    pattern = ".*".join(re.escape(adapt(lab, part)) for part in words)
    async with asyncio.timeout(150):
        while True:
            began = time.monotonic()
            cluster, diagnosis = await examine_lab(lab)
            findings = to_findings(diagnosis, find_alerts(cluster))
            printed = " ".join(f"{finding.found} {finding.fix}" for finding in findings)
            print(exit_status(cluster), printed)
            if exit_status(cluster) == status and re.search(pattern, printed, re.DOTALL):
                return
            await sleep_after_attempt(began, 1)


@pytest.mark.parametrize("name", TROUBLES)
async def test_trouble_is_reported(runner, name):
    trouble = TROUBLES[name]
    await wait_for_report(runner.lab, HEALTHY)
    await run_on_leader(runner.lab, trouble.make)
    await wait_for_report(runner.lab, trouble.status, trouble.words)


async def test_health_checks_write_and_log_nothing(runner):
    lab = runner.lab
    certificate = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pgha1 -keyout server.key -out server.crt"
    settings = sql("alter system set ssl = on", "alter system set autovacuum = off")
    await run_on_leader(lab, f"cd $PGDATA && {certificate} && {settings} && {RELOAD_SERVER}")
    await run_on_leader(lab, wait_for_sql("select current_setting('ssl')::boolean"))
    await wait_for_report(lab, HEALTHY)
    # Patroni's own statements can be slow.
    read_traces = f"grep -h 'user=[^,]' {SERVER_LOGS} | grep -v duration; psql -Atc 'select pg_current_snapshot()'"
    for change in ("select", "alter role bubba rename to app"):
        await run_on_leader(lab, sql(change))
        before = await run_on_leader(lab, read_traces)
        assert judge_health(await Monitor(lab).poll_once()) == "healthy"
        assert await run_on_leader(lab, read_traces) == before
