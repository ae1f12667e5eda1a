"""Adapt a snapshot's data to another lab: rename its volumes, and replace the IP addresses in it.

The source text of this module runs in a container with the image's Python, so it only uses the standard library. The
nodes keep their host names, so only addresses change. PostgreSQL's tables and WAL contain no addresses.
"""

from __future__ import annotations

import base64
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

FIRST_HOST = 10
"""Node 1 has the address `<subnet>.10`."""
TOKEN = "pgha-token"
"""etcd's initial cluster token. Member IDs derive from it and the peer URLs, so they match those of a new cluster."""
CLIENTS = "http://127.0.0.1:12379"
"""The client URL of the temporary etcd."""
PEERS = "http://127.0.0.1:12380"
"""The peer URL of the temporary etcd."""
ETCD_SECONDS = 30.0
SETTLED_AFTER_SECONDS = 0.5
"""Seconds for which etcd's member list must stay unchanged to count as complete."""
MIN_FREE_BYTES = 512 * 1024 * 1024
"""Bytes that must stay free on the disk."""
MAX_FILE_BYTES = 64 * 1024 * 1024
"""Size of the largest text file that is rewritten, in bytes."""


class UnusableSnapshot(Exception):
    """Why a snapshot cannot be used; the message is for the user."""


def run(*words: str | Path, text: bytes = b"") -> bytes:
    """Run a program with `text` as its input, and return its output; raises UnusableSnapshot if it fails."""
    result = subprocess.run([str(word) for word in words], input=text, capture_output=True)
    if result.returncode:
        lines = result.stderr.decode(errors="replace").strip().splitlines()
        reason = lines[-1] if lines else ""
        raise UnusableSnapshot(f"{words[0]} failed: {reason}")
    return result.stdout


def disk_usage(folder: Path) -> int:
    """Return the size of a folder on the disk in bytes."""
    return int(run("du", "-s", "--block-size=1", folder).split()[0])


class AddressChange:
    """Replaces the IP addresses of one subnet with those of another. A subnet is given like `192.168.50`."""

    def __init__(self, old: str, new: str) -> None:
        self._pattern = re.compile(rf"(?<![\d.]){re.escape(old)}(?=\.\d{{1,3}}(?!\d))".encode())
        self._new = new.encode()

    def apply(self, content: bytes) -> bytes:
        """Return the content with the new addresses."""
        return self._pattern.sub(self._new, content)

    def rewrite_file(self, path: Path, *, binary: bool = False) -> None:
        """Replace the addresses in a file, preserving its owner, mode and mtime. Binary files need `binary`."""
        before = path.lstat()
        if before.st_size > MAX_FILE_BYTES:
            return
        content = path.read_bytes()
        changed = self.apply(content)
        if changed != content and (binary or b"\0" not in content):
            with path.open("r+b") as file:
                file.write(changed)
                file.truncate()
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def rewrite_archive(self, path: Path) -> None:
        """Rewrite the text files in a tar archive."""
        owner = path.stat()
        new = path.with_name(f"{path.name}.new")
        with tarfile.open(path) as old, tarfile.open(new, "w", format=tarfile.GNU_FORMAT) as archive:
            for member in old:
                file = old.extractfile(member) if member.isreg() else None
                if file is None:
                    archive.addfile(member)
                elif member.size > MAX_FILE_BYTES:
                    archive.addfile(member, file)
                else:
                    content = file.read()
                    if b"\0" not in content:
                        content = self.apply(content)
                    member.size = len(content)
                    archive.addfile(member, io.BytesIO(content))
        os.chown(new, owner.st_uid, owner.st_gid)
        new.chmod(owner.st_mode & 0o777)
        new.replace(path)


def rename_volume(name: str, prefix: str) -> str:
    """Return a volume's name with another lab's prefix: with `demo`, `pgha1-pgdata` becomes `demo1-pgdata`."""
    match = re.fullmatch(r".*?(\d+-pgha|\d+-pgdata|-keys)", name)
    if match is None:
        raise UnusableSnapshot(f"The snapshot has an unknown volume {name}.")
    return prefix + match[1]


def copy_volumes(source: Path, target: Path, prefix: str) -> None:
    """Copy the volumes of a snapshot, each to its new name."""
    size = disk_usage(source)
    free = shutil.disk_usage(target).free
    # The copy, and the volumes of the new lab.
    needed = 2 * size + MIN_FREE_BYTES
    if needed > free:
        raise UnusableSnapshot(f"The copy needs {needed / 2**30:.1f} GiB, but {free / 2**30:.1f} GiB are free.")
    for volume in sorted(source.iterdir()):
        run("cp", "-a", "--sparse=always", "--reflink=auto", volume, target / rename_volume(volume.name, prefix))


def find_files_to_rewrite(root: Path) -> Iterator[Path]:
    """Yield the files of a node that may contain addresses: all but the data of etcd and of PostgreSQL."""
    for folder, folders, files in os.walk(root):
        if "PG_VERSION" in files:
            folders[:] = [name for name in folders if name not in ("base", "global") and not name.startswith("pg_")]
        if "snap" in folders and "wal" in folders:
            folders.clear()
        for name in files:
            path = Path(folder, name)
            if path.is_file() and not path.is_symlink():
                yield path


def rewrite_keys_volume(volume: Path, change: AddressChange) -> None:
    """Replace the addresses in the volume that the nodes share, and delete its SSH keys, so that new ones are created.

    That volume has each node's archived files, and the command lines and environments of its services.
    """
    for name in ("id_ed25519", "id_ed25519.pub"):
        (volume / name).unlink(missing_ok=True)
    shutil.rmtree(volume / "hosts", ignore_errors=True)
    for path in sorted(volume.rglob("*")):
        if path.suffix == ".tar":
            change.rewrite_archive(path)
        elif path.is_file() and not path.is_symlink():
            # The environment and the command of a process have null bytes between their parts.
            change.rewrite_file(path, binary=True)


def read_password(keys: Path) -> str:
    """Return the password of the postgres superuser; empty if no node's files were archived.

    It is read from `.pgpass` in the nodes' tar archives in `keys`, the directory of the volume that the nodes share.
    """
    for path in sorted(keys.rglob("*.tar")):
        with tarfile.open(path) as archive:
            try:
                file = archive.extractfile("var/lib/postgresql/.pgpass")
            except KeyError:
                continue
            if file is None:
                continue
            for line in file.read().decode().splitlines():
                if line.startswith("*:*:*:postgres:"):
                    return re.sub(r"\\(.)", r"\1", line.removeprefix("*:*:*:postgres:"))
    return ""


def node_number(url: str) -> int:
    """Return the number of the node with this URL, which has its address or a name such as `pgha1` or `etcd1`."""
    host = urlsplit(url).hostname or ""
    if re.fullmatch(r"[\d.]+", host):
        return int(host.rpartition(".")[2]) - FIRST_HOST + 1
    match = re.search(r"(\d+)$", host)
    return int(match[1]) if match else 0


class TemporaryEtcd:
    """A temporary etcd process on one member's data directory, which listens only on the loopback address."""

    def __init__(self, folder: Path, *options: str) -> None:
        command = ["etcd", "--data-dir", str(folder), "--name", "copy"]
        command += ["--listen-peer-urls", PEERS, "--listen-client-urls", CLIENTS]
        command += ["--advertise-client-urls", CLIENTS, "--initial-advertise-peer-urls", PEERS]
        command += ["--initial-cluster", f"copy={PEERS}"]
        command += ["--heartbeat-interval", "10", "--election-timeout", "100"]
        command += ["--log-level", "error", "--unsafe-no-fsync", *options]
        self._process = subprocess.Popen(command)

    def __enter__(self) -> TemporaryEtcd:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.terminate()
        self._process.wait()

    def wait_until_healthy(self) -> None:
        """Wait until etcd accepts changes; raises UnusableSnapshot if it does not start."""
        self._wait(f"{CLIENTS}/health", lambda _: True)

    def read_members(self) -> list[dict[str, Any]]:
        """Return the cluster's members, even without a quorum; raises UnusableSnapshot if etcd does not start."""

        # The list grows and changes while the member applies its log, which takes milliseconds.
        seen = b""
        since = time.monotonic()

        def is_settled(answer: bytes) -> bool:
            nonlocal seen, since
            if answer != seen:
                seen = answer
                since = time.monotonic()
            return time.monotonic() - since > SETTLED_AFTER_SECONDS and json.loads(answer) is not None

        members: list[dict[str, Any]] = json.loads(self._wait(f"{PEERS}/members", is_settled))
        return members

    def _wait(self, url: str, condition: Callable[[bytes], bool]) -> bytes:
        """Poll a URL until its response body satisfies `condition`, and return that body."""
        until = time.monotonic() + ETCD_SECONDS
        # Docker gives containers the proxy of its client's settings, which cannot reach etcd.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        while True:
            try:
                with opener.open(url, timeout=2) as answer:
                    content: bytes = answer.read()
                if condition(content):
                    return content
            except OSError:
                pass
            if time.monotonic() > until or self._process.poll() is not None:
                raise UnusableSnapshot("etcd does not start with the data in the snapshot.")
            time.sleep(0.02)


def find_newest(folders: Sequence[Path]) -> Path:
    """Return the etcd data directory with the highest revision."""

    def read_revision(folder: Path) -> int:
        status = run("etcdutl", "snapshot", "status", folder / "member/snap/db", "-w", "json")
        return int(json.loads(status)["revision"])

    return max(folders, key=read_revision)


def rewrite_etcd(folders: Mapping[int, Path], change: AddressChange) -> None:
    """Give the etcd members new peer URLs, and replace the addresses in the stored values.

    `folders` has each member's data directory by node number. As etcd's documentation recommends for a change of all
    addresses, each member is restored from an etcd snapshot.
    """
    existing = {number: folder for number, folder in folders.items() if (folder / "member/snap/db").is_file()}
    if not existing:
        return
    with tempfile.TemporaryDirectory() as name:
        temporary = Path(name)
        newest = temporary / "newest"
        saved = temporary / "saved"
        shutil.copytree(find_newest(list(existing.values())), newest)
        # The database has outdated members in etcd 3.5, so a running etcd is asked.
        with TemporaryEtcd(newest) as etcd:
            members = etcd.read_members()
        client = ("etcdctl", "--endpoints", CLIENTS)
        with TemporaryEtcd(newest, "--force-new-cluster") as etcd:
            etcd.wait_until_healthy()
            listing = json.loads(run(*client, "get", "", "--prefix", "-w", "json"))
            for pair in listing.get("kvs", ()):
                key = base64.b64decode(pair.get("key", ""))
                value = base64.b64decode(pair.get("value", ""))
                changed = change.apply(value)
                if changed != value:
                    lease = ["--ignore-lease"] if pair.get("lease") else []
                    run(*client, "put", *lease, "--", os.fsdecode(key), text=changed)
            run(*client, "snapshot", "save", saved)
        urls = {
            node_number(member["peerURLs"][0]): (
                # A member that never started has no name yet.
                member.get("name") or f"member-{member['id']:x}",
                [change.apply(url.encode()).decode() for url in member["peerURLs"]],
            )
            for member in members
        }
        cluster = ",".join(f"{name}={url}" for name, member_urls in urls.values() for url in member_urls)
        for number, folder in existing.items():
            owner = (folder / "member").stat()
            shutil.rmtree(folder / "member")
            # With its old data, a removed member would connect to the source lab's etcd.
            if number not in urls:
                continue
            member, member_urls = urls[number]
            restored = temporary / str(number)
            options = ["--name", member, "--initial-cluster", cluster, "--initial-cluster-token", TOKEN]
            options += ["--initial-advertise-peer-urls", ",".join(member_urls)]
            run("etcdutl", "snapshot", "restore", saved, *options, "--data-dir", restored)
            run("chown", "-R", f"{owner.st_uid}:{owner.st_gid}", restored)
            run("cp", "-a", "--sparse=always", restored / "member", folder)
            shutil.rmtree(restored)


def rewrite_snapshot(source: Path, target: Path, prefix: str, old: str, new: str) -> dict[str, Any]:
    """Copy a snapshot from `source` to `target`, and return its postgres password and its size in bytes.

    The volumes get the name prefix `prefix`, and addresses move from the subnet `old` to `new`, given as three octets.
    """
    if old != new and any(source.glob("*-pgha/certs/node.crt")):
        raise UnusableSnapshot(
            "It has the certificates of lesson 25, which contain addresses. Run `tls off` in its lab first."
        )
    copy_volumes(source, target, prefix)
    keys = target / f"{prefix}-keys"
    password = read_password(keys)
    change = AddressChange(old, new)
    rewrite_keys_volume(keys, change)
    if old != new:
        etcd_folders = {}
        for volume in target.iterdir():
            if match := re.search(r"(\d+)-pgha$", volume.name):
                etcd_folders[int(match[1])] = volume / "data/etcd"
        rewrite_etcd(etcd_folders, change)
        for volume in target.iterdir():
            if volume == keys:
                continue
            for path in find_files_to_rewrite(volume):
                change.rewrite_file(path)
    run("sync", "-f", target)
    return {"password": password, "size": disk_usage(target)}


if __name__ == "__main__":
    try:
        answer = rewrite_snapshot(Path(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:6])
    except UnusableSnapshot as problem:
        answer = {"problem": str(problem)}
    sys.stdout.write(json.dumps(answer) + "\n")
