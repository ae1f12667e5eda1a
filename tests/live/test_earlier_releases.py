"""Data and snapshots of earlier releases open on today's nodes."""

import subprocess
import sys
from pathlib import Path

import pytest

from pghalab.course.parsing.loader import load_course
from tests.support.live.course_lab import course_lab

ROOT = Path(__file__).parents[2]
FIRST_RELEASE = "6865ad4"

SET_UP = "/etcdSetup.sh -y && cp /createRoles.sh /pgha/config/ && /patroniSetup.sh && rm -rf /pgdata/17/data"
START = """
nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd.log 2>&1 &
nohup patroni /pgha/config/patroni.yaml > /var/log/patroni/patroni.out 2>&1 &
until curl -sf http://localhost:8008/read-write > /dev/null && psql -qXc 'create temp table t ()' 2> /dev/null; do
    sleep 0.2
done
"""
STOP = "pkill -x patroni; pkill -x etcd; while pgrep -x 'patroni|postgres|etcd' > /dev/null; do sleep 0.1; done"


async def succeed(node, command, user="postgres"):
    done = await node.run(command, user=user, timeout=120)
    assert done.exit_status == 0, done.stdout + done.stderr
    return done.stdout.strip()


async def test_services_start_on_data_of_another_owner(lab):
    """The ownership of an earlier image is reproduced on the volumes."""
    await lab.up()
    (node,) = lab.nodes.values()
    await succeed(node, SET_UP)
    await succeed(node, START)
    await succeed(node, "psql -Xc 'create table kept as select generate_series(1, 1000)'; echo mine > ~/notes")
    await succeed(node, STOP)
    # The number of `postgres` in the first release, which another user has today, and one that no user has.
    await succeed(node, "chown -R 101:103 /pgdata; chown -R 999:999 /pgha", user="root")
    await lab.rm()
    await lab.up()
    assert await succeed(node, "find /pgha /pgdata ! -user postgres", user="root") == ""
    await succeed(node, START)
    assert await succeed(node, "psql -XAtc 'select count(*) from kept'; cat ~/notes") == "1000\nmine"


def write_release(folder):
    """Write the files of the first release, which a shallow clone does not have."""
    done = subprocess.run(["git", "archive", FIRST_RELEASE], cwd=ROOT, capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"the commit {FIRST_RELEASE} is not in this clone")
    folder.mkdir()
    subprocess.run(["tar", "-x"], cwd=folder, input=done.stdout, check=True)
    # It needs other packages than this one.
    subprocess.run(["sh", "scripts/setup.sh"], cwd=folder, check=True)


@pytest.fixture
async def course(make_settings, engine):
    with course_lab(await make_settings(5), engine) as made:
        yield made


@pytest.mark.soak
def test_lab_of_the_first_release_continues_to_the_end(course, tmp_path):
    write_release(tmp_path / "release")

    def run(program, *words):
        done = subprocess.run(
            [*program, "--lab", course.name, *words],
            cwd=tmp_path / "release",
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        print(done.stdout, done.stderr)
        return done

    for words in (("build",), ("up",), ("run", "--to", "switchover-pgha2"), ("snapshot", "old")):
        assert run([".venv/bin/pghalab"], *words).returncode == 0
    assert "another pghalab release" in run([sys.executable, "-P", "-m", "pghalab"], "status").stderr
    for words in (("build",), ("rm",), ("up",), ("goto", "failover"), ("restore", "old")):
        course.pghalab(*words)
    for lesson in load_course().lessons:
        print(course.pghalab("run", "--lesson", lesson.id))
