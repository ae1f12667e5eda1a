"""The progress belongs to a cluster, not to its containers."""

import pytest

from pghalab.course.running import cluster_identity
from pghalab.course.running.preparation import find_building_steps
from pghalab.image.node_programs.paths import ETCD_YAML
from pghalab.lab.snapshots.store import CoursePosition
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.containers import new_containers
from tests.support.fake_lab.course import write_course

STEPS = (
    "id: build\nkind: action\naction: build\nchecks: [{image: {}}]",
    "id: start\nkind: command\nnode: pgha1\ncommand: start\nno_check: x",
    "id: read\nkind: read",
)


@pytest.fixture
def runner(tmp_path, lab, sources):
    new_containers(lab, 1, "ssh-ed25519 first")
    return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", *STEPS))


async def finish_all(runner):
    await runner.recognise_cluster()
    for step in ("build", "start"):
        runner.tracker.mark_done(step)
    runner.tracker.complete("read")


async def test_new_containers_on_the_same_volumes_keep_the_progress(runner, lab):
    await finish_all(runner)
    new_containers(lab, 2, "ssh-ed25519 first")
    await runner.recognise_cluster()
    assert runner.statuses["start"].done


async def test_new_cluster_has_no_step_done(runner, lab):
    await finish_all(runner)
    new_containers(lab, 2, "ssh-ed25519 second")
    await runner.recognise_cluster()
    assert not runner.statuses["start"].done
    assert runner.statuses["build"].done and runner.statuses["read"].done, "the image and the texts are as before"


async def test_progress_without_a_mark_resets_nothing(runner):
    await finish_all(runner)
    runner.progress.cluster = ""
    runner.progress.nodes = "old"
    await runner.recognise_cluster()
    assert runner.statuses["start"].done and runner.progress.cluster.startswith("key:")


async def test_silent_nodes_prove_nothing(runner, lab):
    await finish_all(runner)
    before = runner.progress.cluster
    new_containers(lab, 2, "ssh-ed25519 second")
    for node in lab.nodes.values():
        node.link = "down"
        node.link_reason = "it does not answer"
    await runner.recognise_cluster()
    assert runner.progress.cluster == before and runner.statuses["start"].done


async def test_mark_that_was_read_before_a_restore_is_not_saved(runner, monkeypatch):
    async def read_during_restore(probe):
        runner.tracker.reset_to(CoursePosition(done=("start",)))
        return "key:replaced"

    with monkeypatch.context() as patch:
        patch.setattr(cluster_identity, "_read_fingerprint", read_during_restore)
        await runner.recognise_cluster()
    await runner.recognise_cluster()
    assert runner.statuses["start"].done


@pytest.fixture(params=["patroni-empty", "failover-kill"])
def copied(request, tmp_path, lab, sources):
    """The progress of a lab that was copied from a class's snapshot, and was not opened since."""
    runner = runner_on(lab, sources, tmp_path / "state", shipped_course())
    for step in find_building_steps(runner.course, runner.course.lesson_of(request.param)):
        runner.tracker.mark_done(step.id)
    return runner


@pytest.mark.parametrize("files", ["", f"{ETCD_YAML}\n"])
async def test_copied_progress_needs_nodes_with_its_files(copied, lab, files):
    new_containers(lab, 1, "ssh-ed25519 first")
    lab.nodes["pgha3"].answers["ls -d"] = files
    await copied.recognise_cluster()
    assert copied.statuses["etcd-start-rest"].done == bool(files)


async def test_copied_progress_ends_with_the_data(copied, lab):
    lab.states = {name: lab.container(name, "absent") for name in lab.nodes}
    lab.created = ""
    await copied.identity.forget_removed()
    assert not copied.statuses["etcd-start-rest"].done
