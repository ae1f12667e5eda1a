"""A wrecked lab leads back to a working lesson, by the keys and commands that pghalab offers."""

import re
import shlex
import subprocess

from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.settings import save_settings
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.live.course_lab import PGHALAB, CourseLab
from tests.support.live.wrecks import Wreck, wreck_and_follow


async def test_deleted_leader_leads_back_to_the_lesson(make_settings, engine, monkeypatch):
    """The learner leaves out `ssh pgha2` in the first command of lesson 11."""
    monkeypatch.delenv(DISABLE_VARIABLE)
    lab = CourseLab(await make_settings(5), engine)
    save_settings(lab.settings)
    lab.pghalab("goto", "replicas")
    follower = await wreck_and_follow(lab, Wreck("replicas-pgha2-empty", "pgha1", f"rm -rf {PGDATA}/"), 6)
    assert any("Start over? pghalab restores the lab as it was" in text for text in follower.seen)
    assert follower.repaired_after is not None


def test_goto_prints_the_command_that_builds_a_new_cluster(cluster, engine):
    for name in cluster.settings.container_names[:3]:
        assert engine.client.containers.get(name).exec_run(["rm", "-rf", PGDATA], user="postgres").exit_code == 0
    cluster.pghalab("snapshot", "--remove", "start")
    cluster.pghalab("restart")
    failed = subprocess.run([*PGHALAB, "--lab", cluster.name, "goto", "failover"], capture_output=True, text=True)
    print(failed.stdout, failed.stderr)
    assert failed.returncode == 1 and "All data and files on the nodes are lost" in failed.stdout
    (command,) = re.findall(r"run: \S+ --lab \S+ (goto .*)", failed.stdout)
    assert "ready in" in cluster.pghalab(*shlex.split(command))
    assert cluster.pghalab("status").count("streaming") >= 2
