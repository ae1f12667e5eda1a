"""An undo brings back rows, files and progress, also on a wrecked lab, and after pghalab was killed."""

from dataclasses import replace

import pytest

from pghalab.app import PghalabApp
from pghalab.classroom.labs.engine_labs import EngineLabs
from pghalab.course.progress.progress import Progress
from pghalab.image.node_programs.paths import ETCD_YAML
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import save_settings
from pghalab.lab.snapshots.store import CLASS_MOVE, find_unfinished_restore
from pghalab.screens.dialogs import Confirm
from pghalab.session.undo import UndoHistory
from tests.support.live.course_lab import CourseLab, wait
from tests.support.live.learner import open_step
from tests.support.waiting import until

LEADER = "psql -h pgha1,pgha2,pgha3 -d 'dbname=postgres target_session_attrs=primary' -Atc"
FILES = "/pgha/config/note ~/note"
"""One is on a volume, and one in the container."""
STEP = "switchover-shop"


def ask_leader(lab, sql):
    return lab.run_on(3, LEADER.replace("pgha", lab.settings.prefix) + f' "{sql}"')


def read_progress(lab):
    return Progress.load(state_dir(lab.name) / "progress.json")


def do_work(lab):
    """Write a row and two files, and complete a step."""
    lab.pghalab("run", "--lesson", "switchover", "--to", STEP, "--no-undo")
    ask_leader(lab, "create table mine as select 'my row' as note")
    lab.run_on(1, f"echo 'my file' | tee {FILES}")


def list_work(lab):
    """Return the parts of that work that the lab has."""
    row = ask_leader(lab, "select note from mine") if ask_leader(lab, "select to_regclass('mine')") else ""
    files = lab.run_on(1, f"cat {FILES} 2> /dev/null || true").splitlines()
    step = STEP if STEP in read_progress(lab).done() else ""
    return list(filter(None, [row, *files, step]))


WORK = ["my row", "my file", "my file", STEP]


def list_volumes(lab):
    return [
        volume["Name"] for volume in lab.engine.api.volumes(filters={"label": f"pghalab.lab={lab.name}"})["Volumes"]
    ]


def kill_while_saving(lab, *words):
    before = set(list_volumes(lab))
    with lab.killed(*words):
        wait(lambda: any("snapshot" in name for name in set(list_volumes(lab)) - before), "the save", every=0.01)


async def kill_while_restoring(lab, *words):
    with lab.killed(*words) as program:
        while not find_unfinished_restore(await lab.engine.volumes(), lab.name):
            assert program.poll() is None, "the restore was not seen"


@pytest.mark.parametrize("words", [("restore", "start"), ("goto", "--start-over", "switchover")], ids=" ".join)
async def test_replaced_lab_comes_back_also_after_kills(cluster, words):
    do_work(cluster)
    kill_while_saving(cluster, *words)
    assert "restore --undo" in cluster.pghalab(*words).splitlines()[-1]
    assert list_work(cluster) == []
    kill_while_saving(cluster, "restore", "--undo")
    await kill_while_restoring(cluster, "restore", "--undo")
    assert "Brought back the lab before" in cluster.pghalab("restore", "--undo")
    assert list_work(cluster) == WORK


async def test_repeated_restore_keeps_the_first_undo(cluster):
    do_work(cluster)
    await kill_while_restoring(cluster, "restore", "start")
    cluster.pghalab("restore")
    assert list_work(cluster) == []
    cluster.pghalab("restore", "--undo")
    assert list_work(cluster) == WORK

    cluster.pghalab("reset", "--all")
    assert list_work(cluster) == WORK[:-1]
    containers = cluster.containers()
    cluster.pghalab("restore", "--undo")
    assert list_work(cluster) == WORK and cluster.containers() == containers


def test_wrecked_lab_is_saved(cluster, engine):
    do_work(cluster)
    paused, killed, removed = map(engine.client.containers.get, cluster.settings.container_names[:3])
    paused.pause()
    killed.kill()
    removed.remove(force=True)
    cluster.pghalab("restore", "start")
    assert list_work(cluster) == []
    cluster.pghalab("restore", "--undo")
    cluster.pghalab("goto", "switchover")
    assert list_work(cluster) == WORK


async def test_move_of_a_class_is_undone(cluster, cluster_snapshot):
    do_work(cluster)
    start = replace(cluster_snapshot, place=replace(cluster_snapshot.place, before="switchover"))
    await EngineLabs().move(cluster.name, start, print)
    assert list_work(cluster) == []
    assert UndoHistory(state_dir(cluster.name)).read()[0].title == CLASS_MOVE
    await kill_while_restoring(cluster, "restore", "--undo")
    await EngineLabs().move_back(cluster.name, 0.0, print)
    assert list_work(cluster) == WORK


async def test_solution_is_undone_in_the_console(make_settings, engine):
    lab = CourseLab(await make_settings(5), engine)
    save_settings(lab.settings)
    assert "undo" not in lab.pghalab("goto", "alone-quorum"), "a new lab has nothing to lose"
    lab.run_on(0, f"echo '# mine' > {ETCD_YAML}")
    app = PghalabApp(lab.name)
    async with app.run_test(size=(120, 40)) as pilot:
        session = app.session
        await until(lambda: session.state.backend is not None and session.state.cluster.nodes.value)
        await open_step(app, session.state.course.step("alone-quorum"))
        await pilot.press("r")
        await until(lambda: isinstance(app.screen, Confirm))
        await pilot.press("y")
        await until(lambda: session.state.is_done("alone-quorum") and not session.task_runner.busy, 180)
        assert "# mine" not in lab.run_on(0, f"cat {ETCD_YAML}")
        (point,) = UndoHistory(state_dir(lab.name)).read()
        assert session.operations.restore(point.name, is_undo=True)
        await session.task_runner.wait()
        assert not session.task_runner.lab_outcome()[1], session.task_runner.lab_output.lines
        assert lab.run_on(0, f"cat {ETCD_YAML}") == "# mine" and not session.state.is_done("alone-quorum")
        await session.close()
