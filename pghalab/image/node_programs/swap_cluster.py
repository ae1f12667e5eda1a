"""Swaps the tutorial's cluster and the one that the learner builds alone, on the same nodes. Nothing is deleted.

It runs as root on all nodes at once. Each node stops its services, sets its files aside, waits until all others have
done so, puts the other cluster's files in place, and starts the services that have data. The wait matters because both
etcd clusters can have the same ID, so their members must never run at the same time.

Each move is a rename, and `SWAP_STATE` records whose files are being moved. So after an interruption, a second run can
finish the swap, or go back.
"""

from __future__ import annotations

import argparse
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from .background import build_detached_environment
from .paths import ETCD_YAML, PATRONI_YAML, PGDATA, PGDATA_PARENT, SWAP_STATE, SWAP_STATE_BACKUP
from .servers import answers, list_servers, read_nodes, read_patroni, wait_until

TUTORIAL: Final = "tutorial"
OWN: Final = "own"
IN_PLACE: Final = "in place"
MOVING: Final = "moving"
SET_ASIDE: Final = "set aside"

STOP_SECONDS: Final = 20
"""How long a program may take to shut down before it is killed."""
ETCD_STOP_SECONDS: Final = 3
"""etcd's leader first tries to hand over to members that are stopping too. Killing it loses nothing."""
BARRIER_SECONDS: Final = 120
LEADER_SECONDS: Final = 40
START_SECONDS: Final = 75


class State(NamedTuple):
    """Whose files a node has at their usual paths, and whether it has all of them."""

    status: str
    cluster: str


@dataclass(frozen=True)
class Folder:
    """A folder whose entries belong to one of the two clusters."""

    path: str
    store: str
    """Where they are set aside. Only root can read it, so the learner's `rm -rf` cannot reach it."""
    pattern: str = "*"
    is_copied: bool = False
    """Both clusters need the files, but the learner may change them."""


FOLDERS: Final = (
    Folder("/pgha/config", "/pgha/.aside"),
    Folder("/etc/systemd/system", "/etc/systemd/.aside", "patroni.service*"),
    Folder("/etc/systemd/system", "/etc/systemd/.aside", "etcd.service*"),
    Folder("/pgha/certs", "/pgha/.aside"),
    Folder("/pgha/.last-working", "/pgha/.aside"),
    Folder("/pgha/data/etcd", "/pgha/.aside"),
    Folder(PGDATA_PARENT, "/pgdata/.aside"),
    Folder("/var/log/etcd", "/var/log/.aside"),
    Folder("/var/log/patroni", "/var/log/.aside"),
    Folder("/var/lib/postgresql", "/pgha/.aside", ".pgpass", is_copied=True),
)
"""The configuration leaves first and returns last, so that no service can start on a part of its data."""


class Swap:
    """The files of one node. `root` is the top of its file system."""

    def __init__(self, root: Path = Path("/")) -> None:
        self._root = root
        self._state_files = (self._locate(SWAP_STATE_BACKUP), self._locate(SWAP_STATE))

    def _locate(self, path: str) -> Path:
        return self._root / path.removeprefix("/")

    def read_state(self) -> State:
        return parse_state(next((file.read_text() for file in self._state_files if file.exists()), ""))

    def save_state(self, state: State) -> None:
        for file in self._state_files:
            if state == State(IN_PLACE, TUTORIAL):
                file.unlink(missing_ok=True)
                continue
            file.parent.mkdir(mode=0o700, exist_ok=True)
            new = file.with_name(f"{file.name}.new")
            new.unlink(missing_ok=True)
            new.write_text(f"{state.status}: {state.cluster}\n")
            new.chmod(0o644)
            new.replace(file)

    def _find_store(self, folder: Folder, cluster: str) -> Path:
        top = self._locate(folder.store)
        top.mkdir(mode=0o700, parents=True, exist_ok=True)
        store = top / cluster / folder.path.strip("/").replace("/", "-")
        store.mkdir(parents=True, exist_ok=True)
        return store

    def set_aside(self) -> None:
        """Move away the files that are at their usual paths."""
        status, cluster = self.read_state()
        if status == SET_ASIDE:
            return
        self.save_state(State(MOVING, cluster))
        for folder in FOLDERS:
            store = self._find_store(folder, cluster)
            for entry in list(self._locate(folder.path).glob(folder.pattern)):
                if not folder.is_copied:
                    move(entry, store / entry.name, self._find_store(folder, "surplus"))
                elif not (store / entry.name).exists():
                    copy(entry, store / entry.name)
        self.save_state(State(SET_ASIDE, cluster))

    def put_in_place(self, cluster: str) -> None:
        """Move a cluster's files to their usual paths. The other cluster's must have been set aside."""
        self.save_state(State(MOVING, cluster))
        for folder in reversed(FOLDERS):
            target = self._locate(folder.path)
            for entry in list(self._find_store(folder, cluster).glob(folder.pattern)):
                self._create_folder(target)
                if folder.is_copied:
                    copy(entry, target / entry.name)
                    entry.unlink()
                else:
                    move(entry, target / entry.name, self._find_store(folder, "surplus"), replaces=True)
        self.save_state(State(IN_PLACE, cluster))

    def _create_folder(self, folder: Path) -> None:
        """Create a folder that the learner has deleted, for the owner of the volumes."""
        owner = self._locate("/pgha").stat()
        for path in reversed([folder, *folder.parents]):
            if not path.exists():
                path.mkdir(mode=0o700)
                os.chown(path, owner.st_uid, owner.st_gid)


def parse_state(text: str) -> State:
    status, _, cluster = text.strip().partition(": ")
    return State(status, cluster) if cluster else State(IN_PLACE, TUTORIAL)


def move(source: Path, target: Path, surplus: Path, *, replaces: bool = False) -> None:
    """Rename a file or folder. If the target exists, it stays unless `replaces` is set; the other goes to `surplus`.

    That happens only if something was written between an interruption and the next run.
    """
    if os.path.lexists(target):
        unwanted = target if replaces else source
        shutil.move(unwanted, surplus / f"{unwanted.name}.{time.time_ns()}")
        if not replaces:
            return
    shutil.move(source, target)


def copy(source: Path, target: Path) -> None:
    """Copy a file with its owner and mode, so that the target is never incomplete."""
    new = target.with_name(f"{target.name}.new")
    subprocess.run(["cp", "-pP", "--remove-destination", source, new], check=True)
    new.replace(target)


def is_running(program: str) -> bool:
    return subprocess.run(["pgrep", "-x", program], stdout=subprocess.DEVNULL).returncode == 0


def stop(program: str, signal: str, seconds: float) -> None:
    """Ask a program to end, and kill it if it is still running after some seconds."""
    subprocess.run(["pkill", f"-{signal}", "-x", program])
    if not wait_until(lambda: not is_running(program), seconds):
        subprocess.run(["pkill", "-KILL", "-x", program])
    if not wait_until(lambda: not is_running(program), STOP_SECONDS):
        raise SystemExit(f"swap-cluster: {program} does not stop; to restart the nodes, run: pghalab restart")


def list_other_patronis() -> Iterator[str]:
    return (node for node in list_servers() if node != socket.gethostname() and answers(node, 8008))


def stop_services() -> None:
    """Stop the replicas, then the leader, and etcd last, so that no failover happens and no row is lost."""
    # The acceptance test would start the services again.
    subprocess.run(["pkill", "-KILL", "-f", r"bin/(acceptance|writer) "])
    subprocess.run(["firewall-rules", "remove"], stdout=subprocess.DEVNULL, check=True)
    if is_running("patroni") and not Path(PGDATA, "standby.signal").exists():
        wait_until(lambda: not any(list_other_patronis()), STOP_SECONDS)
    stop("patroni", "TERM", STOP_SECONDS)
    # In maintenance mode, Patroni leaves its server running.
    stop("postgres", "INT", STOP_SECONDS)
    if is_running("etcd"):
        wait_until(lambda: not any(list_other_patronis()), 3 * STOP_SECONDS)
    stop("etcd", "TERM", ETCD_STOP_SECONDS)


def has_left(node: str, cluster: str) -> bool:
    """Return whether a node is known to have no files in place but those of `cluster`."""
    command = ["runuser", "-u", "postgres", "--", "ssh", "-o", "BatchMode=yes", "-o", "ConnectTimeout=5", node]
    result = subprocess.run([*command, f"cat {SWAP_STATE}; true"], capture_output=True, text=True, cwd="/")
    state = parse_state(result.stdout)
    return result.returncode == 0 and (state.status == SET_ASIDE or state.cluster == cluster)


def wait_for_nodes(cluster: str) -> None:
    deadline = time.monotonic() + BARRIER_SECONDS
    for node in read_nodes():
        if node == socket.gethostname():
            continue
        if not wait_until(partial(has_left, node, cluster), deadline - time.monotonic()):
            problem = f"{node} has not set its files aside, or `ssh {node}` does not work for postgres"
            raise SystemExit(f"swap-cluster: {problem}. Nothing is lost. Run this step again.")


def start(unit: str) -> bool:
    """Start a service, which keeps running if the step is interrupted. Return whether it has started."""
    return subprocess.run(["systemctl", "start", unit], env=build_detached_environment()).returncode == 0


def is_member() -> bool:
    status = read_patroni(socket.gethostname())
    return status.get("replication_state") == "streaming" or has_lock(socket.gethostname())


def has_lock(server: str) -> bool:
    status = read_patroni(server)
    return status.get("role") == "primary" and not status.get("cluster_unlocked")


def start_services() -> None:
    """Start the services that have data, the last leader before the replicas. A cluster may be unfinished."""
    if Path(ETCD_YAML).exists() and Path("/pgha/data/etcd/member").exists():
        start("etcd")
    if not (Path(PATRONI_YAML).exists() and Path(PGDATA, "patroni.dynamic.json").exists()):
        return
    began = time.monotonic()
    if Path(PGDATA, "standby.signal").exists():
        wait_until(lambda: any(map(has_lock, list_servers())), LEADER_SECONDS)
    if start("patroni"):
        wait_until(lambda: is_member() or not is_running("patroni"), START_SECONDS - (time.monotonic() - began))
    if not is_member():
        print("Patroni is neither the leader nor streaming. To see why, run: journalctl -u patroni")


def main() -> None:
    parser = argparse.ArgumentParser(prog="swap-cluster", description="Swap clusters. Run it on all nodes at once.")
    parser.add_argument("cluster", choices=(OWN, TUTORIAL), help="the cluster to put in place")
    cluster = parser.parse_args().cluster
    if os.geteuid():
        raise SystemExit("swap-cluster: only root can swap the clusters")
    swap = Swap()
    # The other nodes read the file that postgres may have deleted.
    swap.save_state(swap.read_state())
    if swap.read_state() != State(IN_PLACE, cluster):
        stop_services()
        swap.set_aside()
        wait_for_nodes(cluster)
        swap.put_in_place(cluster)
    wait_for_nodes(cluster)
    start_services()
