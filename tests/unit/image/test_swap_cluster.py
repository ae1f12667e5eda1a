"""The swap of two clusters' files loses none of them, wherever it is interrupted."""

import itertools
import shutil

import pytest

from pghalab.image.node_programs import swap_cluster
from pghalab.image.node_programs.swap_cluster import IN_PLACE, OWN, TUTORIAL, State, Swap

pytestmark = pytest.mark.linux_only("cp --remove-destination", gnu=True)
PGPASS = "var/lib/postgresql/.pgpass"
PATHS = ("pgha/config/etcd.yaml", "pgha/data/etcd/member/wal", "pgdata/17/data/base", "var/log/patroni/patroni.log")


class Interrupted(Exception):
    pass


def write_files(root, cluster):
    for name in (*PATHS, PGPASS):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(cluster)


def read_files(root):
    return [(root / name).read_text() if (root / name).exists() else None for name in (*PATHS, PGPASS)]


def swap_to(root, cluster):
    swap = Swap(root)
    if swap.read_state() != State(IN_PLACE, cluster):
        swap.set_aside()
        swap.put_in_place(cluster)


def test_nodes_look_empty_and_each_cluster_returns(tmp_path):
    write_files(tmp_path, TUTORIAL)
    swap_to(tmp_path, OWN)
    assert read_files(tmp_path) == [None] * len(PATHS) + [TUTORIAL]
    write_files(tmp_path, OWN)
    for cluster in (TUTORIAL, OWN, TUTORIAL):
        swap_to(tmp_path, cluster)
        assert set(read_files(tmp_path)) == {cluster}
    assert not (tmp_path / "pgha/.swap").exists()


def test_cluster_returns_into_a_folder_that_was_deleted(tmp_path):
    write_files(tmp_path, TUTORIAL)
    swap_to(tmp_path, OWN)
    shutil.rmtree(tmp_path / "pgha/data")
    swap_to(tmp_path, TUTORIAL)
    assert set(read_files(tmp_path)) == {TUTORIAL}


@pytest.mark.parametrize("wanted", [OWN, TUTORIAL], ids=["finished", "reverted"])
def test_interrupted_swap_loses_nothing(tmp_path, monkeypatch, wanted):
    move = swap_cluster.move
    for allowed in range(2 * len(PATHS)):
        root = tmp_path / str(allowed)
        write_files(root, TUTORIAL)
        swap_to(root, OWN)
        write_files(root, OWN)
        swap_to(root, TUTORIAL)
        moves = itertools.count()

        def move_or_stop(*arguments, moves=moves, allowed=allowed, **options):
            if next(moves) == allowed:
                raise Interrupted
            move(*arguments, **options)

        with monkeypatch.context() as patch, pytest.raises(Interrupted):
            patch.setattr(swap_cluster, "move", move_or_stop)
            swap_to(root, OWN)
        for cluster in (wanted, TUTORIAL, OWN):
            swap_to(root, cluster)
            assert set(read_files(root)) == {cluster}


def test_file_that_appears_during_a_swap_replaces_nothing(tmp_path):
    write_files(tmp_path, TUTORIAL)
    swap_to(tmp_path, OWN)
    Swap(tmp_path).set_aside()
    (tmp_path / PATHS[0]).write_text("typed meanwhile")
    swap_to(tmp_path, TUTORIAL)
    assert set(read_files(tmp_path)) == {TUTORIAL}
    assert [path.read_text() for path in tmp_path.glob("pgha/.aside/surplus/*/*")] == ["typed meanwhile"]
