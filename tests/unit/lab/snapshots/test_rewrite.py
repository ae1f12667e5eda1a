"""The files of a snapshot get the addresses of another lab."""

import io
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from pghalab.lab.snapshots import rewrite
from pghalab.lab.snapshots.rewrite import AddressChange, UnusableSnapshot

CHANGE = AddressChange("192.168.50", "10.7.7")


@pytest.mark.parametrize(
    ("text", "changed"),
    [
        ("http://192.168.50.10:2380", "http://10.7.7.10:2380"),
        ("host all bubba 192.168.50.0/24 md5", "host all bubba 10.7.7.0/24 md5"),
        ("pgha1=http://192.168.50.10,pgha2=192.168.50.11", "pgha1=http://10.7.7.10,pgha2=10.7.7.11"),
        ("192.168.5.10 192.168.501.1 1192.168.50.1 192.168.50.1234 192.168.50", None),
    ],
)
def test_only_addresses_of_the_subnet_change(text, changed):
    assert CHANGE.apply(text.encode()).decode() == (changed or text)


def test_rewritten_file_keeps_mode_and_time(tmp_path):
    file = tmp_path / "etcd.yaml"
    file.write_text("listen: 192.168.50.10\n")
    file.chmod(0o600)
    os.utime(file, (1000, 2000))
    CHANGE.rewrite_file(file)
    assert file.read_text() == "listen: 10.7.7.10\n"
    assert (file.stat().st_mode & 0o777, file.stat().st_mtime) == (0o600, 2000)


def test_binary_file_stays_unless_asked(tmp_path):
    file = tmp_path / "environment"
    file.write_bytes(b"A=192.168.50.10\0B=1\0")
    CHANGE.rewrite_file(file)
    assert file.read_bytes() == b"A=192.168.50.10\0B=1\0"
    CHANGE.rewrite_file(file, binary=True)
    assert file.read_bytes() == b"A=10.7.7.10\0B=1\0"


def pack(path, files):
    with tarfile.open(path, "w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            member.uid = 102
            member.mode = 0o640
            archive.addfile(member, io.BytesIO(content))


def test_archive_keeps_owners_and_binary_files(tmp_path):
    path = tmp_path / "files.tar"
    pack(path, {"etc/hosts": b"192.168.50.10 pgha1\n", "var/backup": b"\x00192.168.50.10"})
    CHANGE.rewrite_archive(path)
    with tarfile.open(path) as archive:
        read = {member.name: archive.extractfile(member).read() for member in archive}
        assert read == {"etc/hosts": b"10.7.7.10 pgha1\n", "var/backup": b"\x00192.168.50.10"}
        assert {(member.uid, member.mode) for member in archive} == {(102, 0o640)}
    assert [each.name for each in tmp_path.iterdir()] == ["files.tar"]


def test_data_of_postgresql_and_etcd_is_not_read(tmp_path):
    expected = ["config/etcd.yaml", "data/pg_hba.conf", "data/log/postgresql-Mon.log"]
    others = [
        "data/PG_VERSION",
        "data/base/1/2",
        "data/global/3",
        "data/pg_wal/4",
        "etcd/member/snap/db",
        "etcd/member/wal/5",
    ]
    for name in (*expected, *others):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    found = {str(path.relative_to(tmp_path)) for path in rewrite.find_files_to_rewrite(tmp_path)}
    assert found == {*expected, "data/PG_VERSION"}


def test_volumes_are_named_after_the_clone():
    names = ["pgha1-pgha", "pgha-12-pgdata", "pgha-keys", "lab2--keys"]
    assert [rewrite.rename_volume(name, "a1-") for name in names] == [
        "a1-1-pgha",
        "a1-12-pgdata",
        "a1--keys",
        "a1--keys",
    ]
    with pytest.raises(UnusableSnapshot, match="unknown volume"):
        rewrite.rename_volume("other", "a1-")


@pytest.mark.parametrize(
    ("url", "number"),
    [("http://192.168.50.12:2380", 3), ("https://etcd4:2380", 4), ("http://lab2-5:2380", 5), ("http://other:2380", 0)],
)
def test_node_of_a_members_url(url, number):
    assert rewrite.node_number(url) == number


def test_password_is_read_from_saved_files(tmp_path):
    (tmp_path / ".snapshot.pgha1").mkdir()
    assert rewrite.read_password(tmp_path) == ""
    pack(tmp_path / ".snapshot.pgha1/files.tar", {"etc/hosts": b""})
    pack(tmp_path / ".files.pgha2.tar", {"var/lib/postgresql/.pgpass": b"*:*:*:postgres:a\\:b\\\\c\n*:*:*:bubba:x\n"})
    assert rewrite.read_password(tmp_path) == r"a:b\c"


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
def test_snapshot_without_services_is_copied(tmp_path):
    source = tmp_path / "from"
    target = tmp_path / "to"
    target.mkdir()
    for folder in ("pgha1-pgha/config", "pgha1-pgdata/17/data", "pgha-keys/.snapshot.pgha1", "pgha-keys/hosts"):
        (source / folder).mkdir(parents=True)
    (source / "pgha1-pgha/config/etcd.yaml").write_text("name: pgha1\nlisten: 192.168.50.10\n")
    (source / "pgha1-pgdata/17/data/pg_hba.conf").write_text("host all bubba 192.168.50.0/24 md5\n")
    (source / "pgha-keys/id_ed25519").write_text("secret")
    pack(source / "pgha-keys/.snapshot.pgha1/files.tar", {"var/lib/postgresql/.pgpass": b"*:*:*:postgres:pass\n"})
    result = rewrite.rewrite_snapshot(source, target, "a1-", "192.168.50", "10.7.7")
    assert result["password"] == "pass" and result["size"] > 0
    assert (target / "a1-1-pgha/config/etcd.yaml").read_text() == "name: pgha1\nlisten: 10.7.7.10\n"
    assert (target / "a1-1-pgdata/17/data/pg_hba.conf").read_text() == "host all bubba 10.7.7.0/24 md5\n"
    # Each lab gets its own keys.
    assert [path.name for path in (target / "a1--keys").iterdir()] == [".snapshot.pgha1"]


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
def test_problem_is_printed_as_json(tmp_path):
    (tmp_path / "from/strange").mkdir(parents=True)
    (tmp_path / "to").mkdir()
    command = [
        sys.executable,
        "-I",
        "-c",
        Path(rewrite.__file__).read_text(),
        tmp_path / "from",
        tmp_path / "to",
        "a",
        "b",
        "c",
    ]
    printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert printed == '{"problem": "The snapshot has an unknown volume strange."}\n'


def test_certificates_are_refused_before_the_copy(tmp_path):
    (tmp_path / "from/pgha1-pgha/certs").mkdir(parents=True)
    (tmp_path / "from/pgha1-pgha/certs/node.crt").touch()
    (tmp_path / "to").mkdir()
    with pytest.raises(UnusableSnapshot, match="tls off"):
        rewrite.rewrite_snapshot(tmp_path / "from", tmp_path / "to", "a1-", "192.168.50", "10.7.7")
    assert not list((tmp_path / "to").iterdir())
