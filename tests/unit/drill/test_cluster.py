"""What the drill reads from its servers: the program's sessions, and the rows of `--check`."""

import subprocess
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from pghalab.drill import cluster
from pghalab.drill.cluster import DrillCluster
from pghalab.drill.database import run_check
from pghalab.lab.ssh.node import MAX_CAPTURED_CHARACTERS
from pghalab.lab.types import CommandOutput, LabError

NOON = datetime(2026, 3, 10, 12, tzinfo=UTC).timestamp()
START = "LOG:  starting PostgreSQL 17.7"
OPEN = "LOG:  connection authorized: user=drill database=drill"
CLOSE = "LOG:  disconnection: session time: 0:00:01.000 user=drill database=drill"
REFUSED = 'FATAL:  role "drill" is not permitted to log in'
TERMINATED = "FATAL:  terminating connection due to administrator command"


class LocalNode:
    """Runs a node's commands on this machine."""

    name = "pgha1"

    async def run(self, command, **options):
        done = subprocess.run(["bash", "-c", command], capture_output=True, text=True)
        return CommandOutput(done.returncode, done.stdout, done.stderr, 0.0)


@pytest.mark.parametrize(
    ("lines", "count"),
    [
        pytest.param([(1, 7, OPEN), (22, 8, OPEN), (24, 9, OPEN)], 3, id="abandoned sessions"),
        pytest.param([(21, 7, OPEN), (22, 7, CLOSE), (23, 8, OPEN), (31, 8, CLOSE)], 1, id="one for each request"),
        pytest.param([(1, 7, OPEN), (31, 8, OPEN)], 1, id="later session"),
        pytest.param([(1, 7, OPEN), (2, 1, START), (3, 8, OPEN)], 1, id="earlier crash"),
        pytest.param([(1, 7, OPEN), (1, 7, REFUSED), (2, 8, OPEN), (3, 8, TERMINATED)], 0, id="check of the probe"),
        pytest.param([(1, 7, OPEN), (2, 8, OPEN), (29, 7, TERMINATED), (29, 7, CLOSE)], 2, id="ended by the failure"),
    ],
)
async def test_sessions_are_counted_at_the_time_of_the_last_commit(tmp_path, monkeypatch, lines, count):
    log = ["2026-03-10 12:00:00.000 UTC [] [1]: [1-1] user=,db=,host= " + START]
    log.append("2026-03-10 12:00:05.000 UTC [[local]] [2]: [1-1] user=postgres,db=postgres,host=[local] " + OPEN)
    for second, pid, text in lines:
        log.append(
            f"2026-03-10 12:00:{second:02}.000 UTC [10.0.0.9(4)] [{pid}]: [1-1] user=drill,db=drill,host=h {text}"
        )
    (tmp_path / "log").mkdir()
    (tmp_path / "log/postgresql-Tue.log").write_text("\n".join(log) + "\n")
    monkeypatch.setattr(cluster, "PGDATA", tmp_path)
    servers = DrillCluster(SimpleNamespace(nodes={"pgha1": LocalNode()}))
    assert await servers.count_sessions("pgha1", NOON + 30, failed_at=NOON + 20) == count


async def test_check_whose_only_row_is_cut_off_does_not_pass():
    async def run(command, **options):
        return CommandOutput(0, "x" * MAX_CAPTURED_CHARACTERS, "", 0.0)

    with pytest.raises(LabError, match="--check returned more than 1 MB"):
        await run_check(SimpleNamespace(run=run), "select document from orders")
