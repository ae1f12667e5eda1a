"""The cluster of `pghalab export --real` on machines with systemd.

It takes over an existing server. Then come a second export, boots, a power cut, a restore and an update. It also runs
the commands for systemd that the lessons recommend.
"""

import asyncio
import subprocess
import time
from dataclasses import replace

import pytest

from tests.support.live.course_lab import PGHALAB, ROOT
from tests.support.live.readme import APPLICATION, COMPUTER, SWITCHOVER, read_blocks
from tests.support.live.recommended_commands import find_command, read_lesson
from tests.support.live.systemd_machines import SystemdMachines

SERVERS = ("db1", "db2", "db3")
# A server as Debian's package creates it, with the rows of an application, and a firewall.
OLD_SERVER = """\
apt-get install -y nftables postgresql-17
su - postgres -c "psql -c 'create table books as select generate_series(1, 1000) as id'"
sed -i 's/table inet filter/table inet own/' /etc/nftables.conf
systemctl enable --now nftables
"""
# Fills WAL files without a pause, so that the leader archives all the time.
WRITE_WAL = """\
query="select pg_logical_emit_message(false, 'test', repeat('x', 1000000)), pg_switch_wal()"
nohup su - postgres -c "while psql -qAtc \\"$query\\"; do :; done" > /dev/null 2>&1 < /dev/null &
until pgrep -f 'pgbackrest.*archive-push' > /dev/null; do sleep 0.1; done
"""
ARCHIVED = "su - postgres -c \"psql -Atc 'select archived_count from pg_stat_archiver'\""
# The first words of commands in the README's sentences, and a text that they print on db3.
README_QUERIES = (
    ("journalctl -u etcd", "etcd"),
    ("journalctl -u patroni", "no action"),
    ("journalctl -u pgbackrest", "Started"),
    ("journalctl -u pgbackrest-backup", "Finished"),
    ("haproxy -c", ""),
    ("etcdctl endpoint status", "3.5."),
)


@pytest.mark.soak
async def test_exported_cluster_on_machines_with_systemd(engine, make_settings, tmp_path):
    settings = await make_settings()
    addresses = {name: f"{settings.subnet}.{number}" for number, name in enumerate((*SERVERS, "office"), 11)}
    folder = tmp_path / "cluster"
    hosts = ",".join(f"{name}={addresses[name]}" for name in SERVERS)
    command = [*PGHALAB, "export", "--real", folder, "--hosts", hosts]
    await asyncio.to_thread(_check, SystemdMachines(engine, settings, addresses), folder, command)


def _check(machines, folder, export):
    subprocess.run(export, cwd=ROOT, check=True)
    machines.create()
    for name in SERVERS:
        machines.wait_for_boot(name)
    machines.copy("office", folder, "cluster")
    places = {name: (name, f"/root/{name}") for name in SERVERS}
    places |= {COMPUTER: ("office", "/root/cluster"), APPLICATION: ("office", "/root/cluster/application")}
    readme = (folder / "README.md").read_text()
    blocks = read_blocks(readme)
    sections = {block.section: [one for one in blocks if one.section == block.section] for block in blocks}
    streaming = replace(sections["Start Patroni"][-1], places=("db1",), commands="patronictl list")

    machines.must_run("db1", OLD_SERVER)
    for block in blocks[: blocks.index(sections["Turn on the alerts"][-1]) + 1]:
        if block.section == "Install Patroni":
            machines.follow(replace(block, places=("db1",), expected=((1, "1"),)), places)
            block = replace(block, places=("db2", "db3"))
        machines.follow(block, places)
    _check_books(machines)
    _run_queries(machines, readme)
    _kill_patroni(machines)

    # The second export has the same passwords. Otherwise, the next leader would refuse the replicas.
    subprocess.run([*export, "--force"], cwd=ROOT, check=True)
    machines.copy("office", folder, "cluster")
    for block in (*sections["Copy the files"], *sections["Install Patroni"]):
        machines.follow(block, places)
    machines.must_run("db1", "patronictl reload pgha_patroni_cluster --force")
    _switch_over(machines, sections, places)

    for name in sorted(SERVERS, key=lambda name: name == machines.find_leader("db1")):
        machines.restart(name)
        machines.follow(streaming, places)
    tables = machines.must_run("db1", "nft list tables")
    assert "table inet own" in tables and "table inet pgha" in tables

    _cut_power(machines, sections, streaming, places)
    for block in sections["Test a restore"]:
        machines.follow(block, places)
    for name in SERVERS:
        # Debian's nftables.conf deletes the rules of the engine's DNS, so only the local updates are in reach.
        machines.must_run(name, "echo 'deb [trusted=yes] file:/updates ./' > /etc/apt/sources.list")
    for block in sections["Debian's packages"]:
        machines.follow(block, places)
    for name in SERVERS:
        versions = machines.must_run(
            name, "dpkg-query -W -f '${Version}\\n' etcd-server postgresql-17; apt-mark showhold"
        )
        assert versions.count("+test1") == 2 and versions.split()[-2:] == ["etcd-server", "postgresql-17"]
    _check_books(machines)


def _check_books(machines):
    printed = machines.must_run("db3", "su - postgres -c \"psql -Atc 'select count(*) from books'\"")
    assert printed.split()[-1] == "1000"


def _run_queries(machines, readme):
    for start, words in README_QUERIES:
        assert words in machines.must_run("db3", find_command(readme, start)), start
    assert "Collate" in machines.must_run("db1", f"su - postgres -c '{find_command(readme, 'psql -l')}'")
    enabled = find_command(read_lesson("own-machines"), "systemctl is-enabled")
    assert machines.run("db1", enabled)[1].strip() == "disabled"
    sums = find_command(readme, "sha256sum -c --quiet")
    assert machines.must_run("office", sums, "/root/cluster") == ""


def _kill_patroni(machines):
    """systemd starts a crashed Patroni again, and PostgreSQL continues."""
    unit = machines.must_run("db1", "systemctl cat patroni")
    assert find_command(read_lesson("two-servers"), "Restart=") in unit
    postgres = "head -n 1 /pgdata/17/data/postmaster.pid"
    before = machines.must_run("db1", postgres)
    machines.must_run("db1", "pkill -9 -x patroni")
    machines.must_run("db1", "curl -sfk --retry 60 --retry-delay 1 --retry-all-errors https://localhost:8008/primary")
    assert machines.must_run("db1", postgres) == before


def _switch_over(machines, sections, places):
    """Make the Sync Standby the leader."""
    for block in sections[SWITCHOVER]:
        machines.follow(block, places)


def _cut_power(machines, sections, streaming, places):
    """Cut the power of the leader while it archives. The next leader archives, too."""
    # db3 has the backups, so it must stay on.
    if machines.find_leader("db1") == "db3":
        _switch_over(machines, sections, places)
    machines.follow(streaming, places)
    old = machines.find_leader("db3")
    machines.must_run(old, WRITE_WAL)
    machines.cut_power(old)
    began = time.monotonic()
    while (new := machines.find_leader("db3")) in (old, ""):
        assert time.monotonic() - began < machines.patience, "there is no new leader"
        time.sleep(1)
    print(f"{new} leads after {time.monotonic() - began:.0f} s")
    before = int(machines.must_run(new, ARCHIVED))
    machines.must_run(new, "su - postgres -c \"psql -c 'select pg_switch_wal()'\"")
    while int(machines.must_run(new, ARCHIVED)) <= before:
        assert time.monotonic() - began < machines.patience, "the new leader does not archive"
        time.sleep(1)
    print(f"{new} archives after {time.monotonic() - began:.0f} s")
    machines.restore_power(old)
    machines.follow(streaming, places)
