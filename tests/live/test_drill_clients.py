"""Drills under real clients. The drill's outage and loss must agree with the notes of each client."""

from __future__ import annotations

import fcntl
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path

import pytest

from pghalab.drill.cluster import NAME, run
from pghalab.drill.models import Limits, Outcome, Plan
from pghalab.drill.program_spec import ProgramSpec
from pghalab.lab.image.base_image import LABEL
from pghalab.lab.image.builder import build
from tests.support.live.drill_cases import BACK, CASES, CLIENTS, ENDED
from tests.support.live.drill_run import Recorder, drill_on, write_asynchronous

pytestmark = pytest.mark.soak

SCHEMA = "create table orders (id bigint primary key)"
LIMITS = Limits(outage=55)
TOLERANCE = 2.0
"""Seconds. The drill has the time at which a commit begins, and the client the time at which it is confirmed."""
UNCONFIRMED = 1
"""Commits whose answer a failure can swallow. Each client writes on one connection at a time."""
PACKAGES = {
    "with_sqlalchemy": ["sqlalchemy>=2,<3"],
    "with_asyncpg": ["asyncpg>=0.30,<1"],
    "with_django": ["django>=5,<7", "dj-database-url"],
}
IMAGE = "pghalab-drill-clients:trixie"
IN_IMAGE = {
    "with_pgx": ("orders",),
    "with_node": ("node", "with_node.js"),
    "with_node_transaction": ("node", "with_node_transaction.js"),
    "with_ruby": ("ruby", "with_ruby.rb"),
    "with_pdo": ("php", "with_pdo.php"),
}
JARS = [Path("/usr/share/java", f"{name}.jar") for name in ("postgresql", "HikariCP", "slf4j-api", "slf4j-nop")]


@dataclass(frozen=True, slots=True)
class Row:
    """One failure, as the drill and as the client have seen it."""

    outcome: Outcome
    pause: float
    """The client's longest time without a confirmed row, from the failure to the end of the measurement."""
    is_writing: bool
    """The client's longest pause has ended."""
    missing: int
    """Confirmed rows that the last leader lacks."""


@pytest.fixture(scope="session")
def clients_image(engine, image, shared_folder):
    files = {path.name: path.read_bytes() for path in CLIENTS.iterdir() if path.is_file()}
    with (shared_folder / "clients.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for chunk in build(engine.api, files, tag=IMAGE, labels=LABEL):
            assert "error" not in chunk, chunk["error"]


def prepare_client(case, folder):
    """Install the packages of a client, and return how to run it."""
    url = f"DATABASE_URL={case.url}"
    if command := IN_IMAGE.get(case.source.stem):
        return ProgramSpec(IMAGE, (*command, "repaired") if case.repaired else command, (url,))
    if case.source.suffix == ".java":
        if not (shutil.which("javac") and all(jar.exists() for jar in JARS)):
            pytest.skip("Java is missing: apt install default-jdk-headless libpostgresql-jdbc-java libhikaricp-java")
        return ProgramSpec(command=("java", "-cp", ":".join(map(str, JARS)), str(case.source), "{jdbc_url}"))
    if packages := PACKAGES.get(case.source.stem):
        pip = [sys.executable, "-m", "pip", "install", "--disable-pip-version-check"]
        subprocess.run([*pip, "--target", folder, *packages], check=True)
    return ProgramSpec(command=(sys.executable, str(case.source)), env=(url, f"PYTHONPATH={folder}"))


async def drill(runner, case, failures, folder, settings=None):
    """Run a drill under a client, and return a row for each failure."""
    spec = prepare_client(case, folder / "packages")
    notes = folder / "notes"
    recorder = Recorder()
    result = await drill_on(
        runner, spec, Plan(failures, case.via, schema=SCHEMA, limits=LIMITS), notes, settings, recorder
    )
    leader = runner.lab.nodes[result.outcomes[-1].leader]
    stored = set((await run(leader, f"psql -AtX -d {NAME} -c 'select id from orders'")).split())
    confirmed = {number: float(at) for at, number in re.findall(r"^([\d.]+) stored (\d+)$", notes.read_text(), re.M)}
    measured = zip(result.outcomes, recorder.trials, recorder.ends, strict=True)
    return [read_notes(outcome, trial, end, confirmed, stored) for outcome, trial, end in measured]


def read_notes(outcome, trial, end, confirmed, stored):
    """Return the row of a failure, without the drill's own arithmetic."""
    times = {number: at for number, at in confirmed.items() if trial.started < at < end}
    pauses = pairwise([*sorted(times.values()), end])
    pause, until = max((later - earlier, later) for earlier, later in pauses if later > trial.failed_at)
    row = Row(outcome, pause, is_writing=until < end, missing=len(times.keys() - stored))
    print(
        f"{outcome.failure}: cluster {outcome.cluster_outage}, drill {outcome.program_outage}, client {pause:.3f};"
        f" waited {outcome.waited:.3f}, lost {outcome.lost}, unconfirmed {outcome.unconfirmed}, missing {row.missing}"
    )
    return row


def check_agreement(row):
    outcome = row.outcome
    assert (outcome.program_outage is not None) == row.is_writing, row
    if row.is_writing:
        assert outcome.program_outage == pytest.approx(row.pause, abs=TOLERANCE) and outcome.work.is_back, row
    else:
        assert outcome.waited <= row.pause + TOLERANCE, row
        assert outcome.waited >= LIMITS.outage or outcome.cause.code == ENDED, row
    assert outcome.lost <= row.missing <= outcome.lost + outcome.unconfirmed <= row.missing + UNCONFIRMED, row


@pytest.mark.parametrize("name", CASES)
async def test_drill_agrees_with_the_client_and_finds_the_cause(name, clients_image, runner, tmp_path):
    case = CASES[name]
    rows = await drill(runner, case, tuple(case.expected), tmp_path)
    for row in rows:
        check_agreement(row)
    causes = {row.outcome.failure: BACK if row.is_writing else row.outcome.cause.code for row in rows}
    assert causes == case.expected
    for row in rows:
        named = {setup for setup, _ in row.outcome.cause.remedies} if not row.is_writing else set()
        assert named <= {case.driver or "Your driver", "HAProxy", "Supervisor"}


async def test_lost_commits_are_the_missing_rows(runner, tmp_path):
    (row,) = await drill(runner, CASES["psycopg-deadline"], ("replica-lag",), tmp_path, write_asynchronous(tmp_path))
    check_agreement(row)
    assert row.is_writing and row.missing > UNCONFIRMED and row.outcome.unconfirmed == 1


async def test_synchronous_mode_loses_no_confirmed_row(runner, tmp_path):
    (row,) = await drill(runner, CASES["psycopg-deadline"], ("replica-lag",), tmp_path)
    check_agreement(row)
    assert row.is_writing and (row.missing, row.outcome.lost, row.outcome.unconfirmed) == (0, 0, 1)


async def test_session_that_does_not_wait_loses_rows_in_synchronous_mode(runner, tmp_path):
    case = CASES["psycopg-timeouts"]
    case = replace(case, url=f"{case.url}&options=-csynchronous_commit%3Dlocal")
    (row,) = await drill(runner, case, ("replica-lag",), tmp_path)
    assert row.missing > UNCONFIRMED and row.outcome.lost == pytest.approx(row.missing, abs=UNCONFIRMED)
