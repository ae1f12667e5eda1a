"""The files of a node outside its volumes survive the replacement of its container."""

import subprocess
import tarfile
import time
from dataclasses import replace

import pytest

from pghalab.lab.deploy import lifecycle, node_files
from pghalab.lab.settings import default_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.reported import collect_text

SETTINGS = replace(default_settings("pgha"), nodes=2, password="secret")


@pytest.fixture
def docker():
    made = FakeDocker()
    made.deploy(SETTINGS)
    return made


def scripts(docker):
    names = {node_files.SAVE: "save", node_files.RESTORE: "restore"}
    return sorted((names[command[2]], node) for node, command, _ in docker.ran)


def quiet(_):
    """Print nothing."""


async def log_in(name, container):
    return True


@pytest.mark.parametrize("state", ["running", "paused", "exited"])
async def test_files_are_saved_before_a_node_is_removed(docker, state):
    docker.named("pgha2").state = state
    await lifecycle.remove(docker.engine(), SETTINGS, quiet)
    assert scripts(docker) == [("save", "pgha1"), ("save", "pgha2")] and docker.held == {}


async def test_no_node_is_removed_if_files_cannot_be_saved(docker):
    docker.answers = lambda node, _: (2, "tar: No space left on device") if node == "pgha2" else (0, "")
    with pytest.raises(LabError) as caught:
        await lifecycle.remove(docker.engine(), SETTINGS, quiet)
    assert caught.value.node == "pgha2" and "No space left" in caught.value.what
    assert "docker rm -f pgha2" in caught.value.fix
    assert [one.name for one in docker.held.values()] == ["pgha1", "pgha2"]


async def test_node_that_never_ran_is_removed_at_once(docker):
    docker.named("pgha2").state = "created"
    docker.fails["start", "pgha2"] = refusal(500, "no")
    await lifecycle.remove(docker.engine(), SETTINGS, quiet)
    assert scripts(docker) == [("save", "pgha1")] and docker.held == {}


async def test_files_are_deleted_with_the_data(docker):
    await lifecycle.down(docker.engine(), SETTINGS, quiet, volumes=True)
    assert docker.ran == []


async def test_stopped_node_has_saved_files_for_a_snapshot(docker):
    docker.answers = lambda node, _: (2, "tar: No space left on device") if node == "pgha2" else (0, "")
    printed = []
    await lifecycle.stop(docker.engine(), SETTINGS, collect_text(printed))
    assert scripts(docker) == [("save", "pgha1"), ("save", "pgha2")]
    assert "pgha2: the files outside its volumes were not saved" in "".join(printed)
    assert {one.state for one in docker.held.values()} == {"exited"}


async def test_files_are_restored_when_nodes_start(docker):
    await lifecycle.start(docker.engine(), SETTINGS, quiet, log_in)
    assert scripts(docker) == [("restore", "pgha1"), ("restore", "pgha2")]


class Node:
    """A container's files in a folder, with the volume that the nodes share."""

    def __init__(self, folder, id_):
        self.root = folder / id_
        self.keys = folder / "keys"
        self.id = id_
        self.keys.mkdir(exist_ok=True)
        for path in ("etc", "home", "root", "srv", "usr/local", "var/lib/postgresql/.ssh", "var/cache"):
            (self.root / path).mkdir(parents=True)

    def run(self, script, *words):
        for old, new in (
            ("cd /\n", f"cd {self.root}\n"),
            ("-C /\n", f"-C {self.root}\n"),
            ("/etc/pghalab/keys", self.keys),
        ):
            script = script.replace(old, str(new))
        command = ["bash", "-c", f"HOSTNAME=pgha5\n{script}", "pghalab", self.id, *words]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def write(self, path, text):
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def read(self):
        return {str(file.relative_to(self.root)): file.read_text() for file in self.root.rglob("*") if file.is_file()}


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
def test_scripts_move_changed_files_to_the_next_container(tmp_path):
    kept = {"etc/pgbackrest.conf": "a", "var/lib/pgbackrest/backup/a b\nc": "b", "root/notes": "c", "home/me/d": "d"}
    old = Node(tmp_path, "old")
    for path, text in kept.items():
        old.write(path, text)
    for path in ("etc/hosts", "etc/passwd", "etc/pghalab/node.env", "var/lib/postgresql/.ssh/authorized_keys", "tmp/x"):
        old.write(path, "of this container")
    old.run(node_files.SAVE, "0")
    old.write("root/notes", "later")
    old.run(node_files.RESTORE)
    assert old.read()["root/notes"] == "later", "its own files are outdated"
    old.run(node_files.SAVE, "0")

    new = Node(tmp_path, "new")
    new.run(node_files.RESTORE)
    assert new.read() == {**kept, "root/notes": "later"}
    assert list(tmp_path.joinpath("keys").iterdir()) == []

    # An image's files are older than the container.
    new.run(node_files.SAVE, str(int(time.time()) + 10))
    third = Node(tmp_path, "third")
    third.run(node_files.RESTORE)
    assert third.read() == {}


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
def test_upgrade_keeps_more_folders_but_not_the_old_programs(tmp_path):
    kept = {"tmp/dump.sql": "a", "usr/local/bin/mine": "b", "root/usr/local/bin/writer": "c"}
    old = Node(tmp_path, "old")
    for path, text in kept.items():
        old.write(path, text)
    for path in ("usr/local/bin/writer", "usr/local/lib/pghalab/common.sh", "etc/sudoers.d/pghalab"):
        old.write(path, "of the old release")
    old.run(node_files.SAVE, "0", "tmp")
    new = Node(tmp_path, "new")
    new.run(node_files.RESTORE)
    assert new.read() == kept


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
def test_files_that_still_wait_are_not_lost(tmp_path):
    old = Node(tmp_path, "old")
    old.write("root/notes", "a")
    old.run(node_files.SAVE, "0")
    # This container was created, but pghalab was killed before it restored the files.
    between = Node(tmp_path, "between")
    between.run(node_files.SAVE, "0")
    new = Node(tmp_path, "new")
    new.run(node_files.RESTORE)
    assert new.read() == {"root/notes": "a"}


def test_saved_link_replaces_a_folder_with_files(tmp_path):
    logs = tmp_path.resolve() / "logs"
    logs.symlink_to("elsewhere")
    with tarfile.open(tmp_path / "files.tar", "w") as archive:
        archive.add(logs)
    logs.unlink()
    logs.mkdir()
    (logs / "old.log").touch()
    subprocess.run(["bash", "-euc", f'{node_files.EXTRACT}extract "$0"', tmp_path / "files.tar"], check=True)
    assert logs.is_symlink()
