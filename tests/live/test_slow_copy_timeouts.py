"""The time limits of lessons 22 and 28 end a slow but healthy `COPY`, and the lessons' advice lets it finish."""

from __future__ import annotations

import asyncio
import re

import pytest

from tests.support.live.cluster import wait_on_node
from tests.support.live.lesson_text import read_block
from tests.support.live.recommended_commands import find_command, read_lesson
from tests.support.live.subjects import COURSE

pytestmark = pytest.mark.soak

START = """\
set -e
initdb -N -A trust /tmp/data > /dev/null
pg_ctl start -s -D /tmp/data -l /tmp/log -o '-c max_prepared_transactions=2 -c fsync=off'
"""
# The file must not fit into the buffers of the connection.
ROWS = 50_000
WRITE_FILE = f"""psql -c "copy (select n, repeat('x', 1000) from generate_series(1, {ROWS}) n) to '/tmp/rows'" """
# A prepared transaction holds the lock on the first key without a session. Each `COPY` waits for it.
LOCK = """\
psql -v ON_ERROR_STOP=1 -c 'create table {table} (id int primary key, note text)' \
  -c "begin; insert into {table} values (1); prepare transaction '{table}'"
"""
WAITS = """\
psql -Atc "select 1 from pg_locks join pg_stat_activity using (pid)
  where application_name = '{table}' and waitstart < now() - interval '{milliseconds} ms'" | grep 1
"""


async def test_copy_that_waits_for_a_lock_needs_the_advice(lab):
    await lab.up()
    (node,) = lab.nodes.values()
    await _run(node, START + WRITE_FILE)
    await asyncio.gather(_load(node, "clients", "clients-timeout"), _load(node, "application", "app-repair"))


async def _run(node, command):
    done = await node.run(command, user="postgres", timeout=120)
    assert done.exit_status == 0, f"{command}\n{done.stdout}{done.stderr}"


async def _load(node, lesson, step):
    """Load a table with the options that a step prints, and then with the lesson's advice for bulk loads."""
    options = " ".join(re.findall(r"\w+=[\w,-]+", read_block(COURSE.step(step), "tcp_user_timeout=")))
    limit = int(re.search(r"tcp_user_timeout=(\d+)", options)[1])
    advice = find_command(read_lesson(lesson), "tcp_user_timeout=")

    def copy(added):
        # The last value of an option counts. A login on a busy machine must not fail the test.
        command = f"psql '{options} host=127.0.0.1 connect_timeout=60 {added}' -c '\\copy {lesson} from /tmp/rows'"
        return node.run(command, user="postgres", timeout=180)

    await _run(node, LOCK.format(table=lesson))
    ended = await copy("")
    print(f"{options}: {ended.stderr}")
    assert ended.exit_status != 0 and re.search("server closed the connection|timed out", ended.stderr)

    loading = asyncio.create_task(copy(f"{advice} application_name={lesson}"))
    await wait_on_node(node, WAITS.format(table=lesson, milliseconds=3 * limit))
    await _run(node, f"psql -c \"rollback prepared '{lesson}'\"")
    finished = await loading
    assert (finished.exit_status, finished.stdout.strip()) == (0, f"COPY {ROWS}"), finished.stderr
