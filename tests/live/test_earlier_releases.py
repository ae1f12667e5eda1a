"""Data and snapshots of earlier releases open on today's nodes."""

import subprocess
from pathlib import Path

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.image.sources import list_sources
from tests.support.live.course_lab import course_lab

ROOT = Path(__file__).parents[2]
FIRST_RELEASE = "6865ad4"
LAST_RELEASE = "0eeb58a6"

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


def write_release(folder, commit):
    """Write the files of a release, which a shallow clone does not have."""
    done = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"the commit {commit} is not in this clone")
    folder.mkdir()
    subprocess.run(["tar", "-x"], cwd=folder, input=done.stdout, check=True)
    # It needs other packages than this one.
    subprocess.run(["sh", "scripts/setup.sh"], cwd=folder, check=True)


@pytest.fixture
async def course(make_settings, engine):
    with course_lab(await make_settings(5), engine) as made:
        yield made


def build_with_release(course, folder, commit):
    """Build the tutorial's cluster with a release, and save the snapshot `old`, which has the table `saved`."""

    def run_release(*words):
        command = [".venv/bin/pghalab", "--lab", course.name, *words]
        subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, check=True)

    write_release(folder, commit)
    run_release("build")
    run_release("up")
    run_release("run", "--to", "switchover-pgha2")
    course.run_on(1, "psql -Xc 'create table saved as select generate_series(1, 500)'")
    run_release("snapshot", "old")


def test_lab_and_snapshot_of_the_last_release_continue_on_new_nodes(course, tmp_path):
    def read_state():
        return course.run_on(0, "psql -XAtc 'select count(*) from kept'; cat ~/notes /tmp/dump; true")

    def has_current_programs():
        return (
            course.run_on(0, "cat /usr/local/bin/writer")
            == list_sources()["rootfs/usr/local/bin/writer"].read_text().strip()
        )

    build_with_release(course, tmp_path / "release", LAST_RELEASE)
    path = lab_folder(course.name) / "progress.json"
    done = set(map(load_course().to_current_id, Progress.load(path).done()))
    course.run_on(1, "psql -Xc 'create table kept as select generate_series(1, 1000)'")
    course.run_on(0, "echo mine > ~/notes; echo dump > /tmp/dump")
    assert not has_current_programs()

    assert "recreating with the data" in course.pghalab("goto", "failover")
    assert read_state() == "1000\nmine\ndump" and has_current_programs()
    # `goto` ends the unfinished lesson, whose steps are then open again.
    reopened = done - set(Progress.load(path).done())
    assert {load_course().lesson_of(step).id for step in reopened} == {"switchover"}
    assert "etcd --config-file" in course.pghalab("journal", "export")

    course.pghalab("restore", "old")
    assert set(Progress.load(path).done()) >= done and has_current_programs()
    query = "select pg_is_in_recovery(), to_regclass('kept'), count(*) from saved"
    assert course.run_on(1, f'psql -XAtc "{query}"') == "f||500"


@pytest.mark.soak
def test_lab_of_the_first_release_continues_to_the_end(course, tmp_path):
    build_with_release(course, tmp_path / "release", FIRST_RELEASE)
    for words in (("goto", "failover"), ("restore", "old")):
        course.pghalab(*words)
    for lesson in load_course().lessons:
        print(course.pghalab("run", "--lesson", lesson.id))
