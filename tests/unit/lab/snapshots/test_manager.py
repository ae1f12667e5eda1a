"""Snapshots on an engine in memory: create, restore, prune, and recover from interruptions."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
from dataclasses import dataclass, field, replace

import pytest

from pghalab import cli
from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import MAX_PAUSE_ATTEMPTS, Engine
from pghalab.lab.docker.resources import FoundVolume
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.node_pool import NodePool
from pghalab.lab.settings import default_settings
from pghalab.lab.snapshots import create, restore, scripts, store
from pghalab.lab.snapshots.store import (
    METADATA_LABEL,
    CoursePosition,
    SnapshotInfo,
    automatic_name,
    data_volume,
    restore_volume,
)
from pghalab.lab.types import LabError, ProgressLine
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.reported import output_of
from tests.support.substitution import substitute
from tests.support.waiting import until

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret", origin="file")
VERSIONS = {"postgresql": "17.6", "etcd": "3.5.16", "patroni": "4.1.0"}
COPIER = "pghalab.pgha.copies"


@dataclass
class Disk:
    docker: FakeDocker
    running: dict[str, str] = field(default_factory=dict)
    """The running services, by node."""
    now: str = "today"
    """The content of the lab's volumes."""
    kept: str = ""
    """The content of the newest snapshot."""
    taken: int = 100_000_000
    free: int = 10_000_000_000
    done: list[tuple[str, str]] = field(default_factory=list)
    """The scripts that ran, each with its node."""
    still: bool = False
    """Whether all nodes were paused while the volumes were copied."""
    fails: dict[str, tuple[int, str]] = field(default_factory=dict)
    """The exit status and output of failing scripts, by name."""
    versions: dict[str, str] = field(default_factory=lambda: dict(VERSIONS))
    """The versions in the image."""

    def answers(self, node, command):
        name = next((key for key, value in vars(scripts).items() if value == command[2]), "")
        self.done.append((name, node))
        if name in self.fails:
            return self.fails[name]
        nodes = [one.state for one in self.docker.held.values() if "pghalab.node" in one.labels]
        if name == "COPY":
            self.kept = self.now
            self.still = set(nodes) <= {"paused", "exited"}
        if name == "COPY_BACK":
            assert set(nodes) <= {"exited"}, "a node ran while its volumes were replaced"
            self.now = self.kept
        return 0, {
            "MEASURE": f"{self.taken}\n{self.free}\n",
            "KEEP": "42000000\n",
            "SAVE": self.running.get(node, ""),
        }.get(name, "")


@pytest.fixture
def docker(monkeypatch, tmp_path):
    made = FakeDocker(SETTINGS.image)
    made.deploy(SETTINGS)
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "0")
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    return made


@pytest.fixture
def disk(docker):
    made = Disk(docker, {"pgha1": "etcd patroni", "pgha2": "etcd patroni leader", "pgha3": "etcd"})
    docker.answers = made.answers
    return made


@pytest.fixture
async def lab(docker, disk, monkeypatch):

    async def versions(lab):
        return dict(disk.versions)

    async def reached(nodes, name, found):
        return found.state == "running"

    monkeypatch.setattr(LocalLab, "image_versions", versions)
    monkeypatch.setattr(NodePool, "can_log_in", reached)
    opened = LocalLab(SETTINGS)
    await opened.open(link=False)
    yield opened
    await opened.close()


def states(docker):
    return {one.name: one.state for one in docker.held.values()}


def volumes(docker):
    return {name for name in docker.vols if name.startswith("pghalab.") and ".change." not in name}


RUNNING = dict.fromkeys(("pgha1", "pgha2", "pgha3"), "running")


async def test_snapshot_records_services_and_keeps_lab_running(lab, docker, disk):
    printed = await output_of(lab.snapshot, "a")
    assert "snapshot a: 42 MB\n" in printed
    assert "saved with etcd on pgha1, pgha2 and pgha3; Patroni on pgha1 and pgha2 (leader: pgha2)\n" in printed
    (about,) = await lab.snapshots()
    assert about.name == "a"
    assert about.etcd == ("pgha1", "pgha2", "pgha3")
    assert about.patroni == ("pgha1", "pgha2")
    assert about.leader == "pgha2"
    assert about.size == 42_000_000
    assert about.versions == VERSIONS
    assert about.automatic is False
    assert about.running == ("pgha1", "pgha2", "pgha3")
    assert disk.still and states(docker) == RUNNING
    assert volumes(docker) == {"pghalab.pgha.snapshot.a", "pghalab.pgha.snapshot.a.about"}
    assert "secret" not in str(docker.vols)
    assert [node for name, node in disk.done if name == "FORGET"]


async def test_restore_starts_last_leader_first(lab, docker, disk):
    await lab.snapshot("a")
    disk.now = "tomorrow"
    disk.done.clear()
    printed = await output_of(lab.restore)
    assert disk.now == "today" and states(docker) == RUNNING
    assert "pgha2 is the leader again\n" in printed and "Patroni started on pgha1\n" in printed
    started = [(words[4], name) for name, words, _ in docker.ran if words[2] == scripts.START]
    assert sorted(started[:3]) == [("etcd", name) for name in ("pgha1", "pgha2", "pgha3")]
    assert started[3:] == [("patroni", "pgha2"), ("patroni", "pgha1")]
    order = [name for name, _ in disk.done]
    assert order.index("COPY_BACK") < order.index("FILES") < order.index("START") < order.index("LEADS")
    assert restore_volume("pgha") not in docker.vols


async def test_each_phase_is_reported_before_it_runs(lab, docker, disk):
    lines = []
    activities = {}

    def answer(node, command):
        last = lines[-1]
        activities[command[2]] = last.words if isinstance(last, ProgressLine) else None
        return disk.answers(node, command)

    docker.answers = answer
    await lab.snapshot("a", lines.append)
    await lab.restore("a", lines.append)
    assert all(activities.values())
    assert activities[scripts.COPY_FIRST] == "copying the volumes while the nodes run"
    assert activities[scripts.LEADS] == "waiting for pgha2 to become the leader"
    assert lines[-1].number == lines[-1].of


async def test_proxies_and_writer_start_after_the_cluster(lab, docker, disk):
    disk.running["pgha3"] = "etcd haproxy writer"
    await lab.snapshot("a")
    (about,) = await lab.snapshots()
    assert about.writers == about.proxies == ("pgha3",)
    await lab.restore()
    started = [(words[4], name) for name, words, _ in docker.ran if words[2] == scripts.START]
    assert started[-3:] == [("haproxy", "pgha3"), ("pgbouncer", "pgha3"), ("writer", "pgha3")]


async def test_restore_works_without_nodes_and_data(lab, docker, disk):
    await lab.snapshot("a")
    await lab.down()
    await lab.rmvolumes()
    assert not docker.held and len(volumes(docker)) == 2 == len(docker.vols)
    disk.now = ""
    await lab.restore("a")
    assert disk.now == "today" and states(docker) == RUNNING
    await lab.down(volumes=True)
    assert docker.vols == {}


async def test_stopped_node_is_stopped_after_restore(lab, docker, disk):
    docker.named("pgha3").state = "exited"
    await lab.snapshot("a")
    docker.named("pgha3").state = "running"
    await lab.restore("a")
    assert states(docker) == {**RUNNING, "pgha3": "exited"}


async def test_restore_stops_if_leader_does_not_lead(lab, docker, disk, monkeypatch):
    monkeypatch.setattr(restore, "LEADER_TIMEOUT_SECONDS", 0.3)
    await lab.snapshot("a")
    disk.fails["LEADS"] = (22, "")
    with pytest.raises(LabError, match="did not become the leader") as error:
        await lab.restore("a")
    assert error.value.node == "pgha2"
    assert [name for name, words, _ in docker.ran if words[2:] == [scripts.START, "pghalab", "patroni"]] == ["pgha2"]
    # The restore is finished, so the next command does not repeat it.
    assert restore_volume("pgha") not in docker.vols


def still(lab, seen):

    async def take(*_, **__):
        seen.append({one.state for one in await lab.containers()} == {"running"})

    return take


async def test_pause_for_snapshot_is_not_reported(lab, docker, monkeypatch):
    await lab._containers.publish()
    heard = []
    lab.subscribe(heard.append)
    with lab._containers.ignore_pauses():
        for name in RUNNING:
            docker.pause(docker.named(name).id)
        await lab._containers.publish()
        assert heard == [] and {one.state for one in await lab.containers()} == {"running"}
    heard_while_copying = []
    monkeypatch.setattr("pghalab.lab.local_lab.create_snapshot", still(lab, heard_while_copying))
    await lab.snapshot("a")
    assert heard_while_copying == [True]
    await lab._containers.publish()
    assert len(heard) == 3 and {one.state for one in await lab.containers()} == {"paused"}


async def test_restore_calls_begun_before_first_change(lab, docker, disk):
    place = CoursePosition("leader", "leader-start", ("etcd-start-pgha1",))
    await lab.snapshot("a", place=place)
    seen = []

    def begun(about):
        nodes = {name: docker.named(name).state for name in RUNNING}
        seen.append((about.place, restore_volume("pgha") in docker.vols, nodes))

    disk.free = disk.taken = 0
    with pytest.raises(LabError, match="needs"):
        await lab.restore("a", on_start=begun)
    with pytest.raises(LabError, match="no snapshot b"):
        await lab.restore("b", on_start=begun)
    disk.versions |= {"etcd": "4.0"}
    with pytest.raises(LabError, match="contains data of"):
        await lab.restore("a", on_start=begun)
    assert seen == []
    disk.free = 10_000_000_000
    disk.versions = dict(VERSIONS)
    await lab.restore("a", on_start=begun)
    assert seen == [(place, False, RUNNING)]


# Refused commands


@pytest.mark.parametrize("name", ["A", "a b", "-a", "../a", "a.about", "x" * 42])
async def test_invalid_snapshot_name(lab, name):
    with pytest.raises(LabError, match="is not a valid snapshot name"):
        await lab.snapshot(name)


async def test_existing_snapshot_is_not_replaced(lab, disk):
    await lab.snapshot("a")
    disk.now = "tomorrow"
    with pytest.raises(LabError, match="A snapshot a already exists"):
        await lab.snapshot("a")
    assert disk.kept == "today"


async def test_foreign_volume_is_not_changed(lab, docker, disk):
    docker.vols[data_volume("pgha", "a")] = {}
    with pytest.raises(LabError, match="was not changed"):
        await lab.snapshot("a")
    assert docker.vols[data_volume("pgha", "a")] == {} and disk.kept == ""


async def test_full_disk_is_reported_first(lab, docker, disk):
    disk.free = 400_000_000
    with pytest.raises(LabError, match=r"needs 0\.6 GiB, but the engine's disk has only 0\.4 GiB"):
        await lab.snapshot("a")
    assert (volumes(docker), states(docker), disk.kept) == (set(), RUNNING, "")
    disk.free = 10_000_000_000
    await lab.snapshot("a")
    disk.now = "tomorrow"
    disk.free = 0
    with pytest.raises(LabError, match="Restoring snapshot a needs"):
        await lab.restore("a")
    assert (disk.now, states(docker)) == ("tomorrow", RUNNING)
    assert restore_volume("pgha") not in docker.vols
    await lab.down()
    await lab.rmvolumes()
    with pytest.raises(LabError, match="Restoring snapshot a needs"):
        await lab.restore("a")
    assert set(docker.vols) == volumes(docker) and len(docker.vols) == 2


async def test_paused_node_refuses_snapshot(lab, docker):
    docker.named("pgha2").state = "paused"
    with pytest.raises(LabError, match="pgha2 is paused"):
        await lab.snapshot("a")
    assert states(docker)["pgha2"] == "paused"


async def test_unknown_or_foreign_snapshot(lab, docker):
    with pytest.raises(LabError, match="Lab pgha has no snapshots"):
        await lab.restore()
    await lab.snapshot("a")
    with pytest.raises(LabError, match="has no snapshot b") as error:
        await lab.restore("b")
    assert "Available snapshots: a" in error.value.fix
    for name in list(volumes(docker)):
        labels = docker.vols.pop(name)
        about = labels.get(METADATA_LABEL, "").replace('"lab": "pgha"', '"lab": "other"')
        other_labels = {**labels, "pghalab.lab": "other"}
        if about:
            other_labels[METADATA_LABEL] = about
        docker.vols[name.replace("pgha.snap", "other.snap")] = other_labels
    with pytest.raises(LabError, match="Snapshot a belongs to lab other, not to pgha"):
        await lab.restore("a")


@pytest.mark.parametrize(("change", "message"), [({"subnet": "10.1.2"}, "subnet 192.168.50 (now 10.1.2)")])
async def test_snapshot_with_other_settings_is_refused(lab, docker, disk, change, message):
    await lab.snapshot("a")
    disk.now = "tomorrow"
    await lab.down()
    await lab.rmvolumes()
    await lab.configure(replace(SETTINGS, **change))
    with pytest.raises(LabError) as error:
        await lab.restore("a")
    assert message in error.value.what
    assert disk.now == "tomorrow" and not docker.held


@pytest.mark.parametrize(
    ("now", "refused"),
    [({"postgresql": "18.1"}, True), ({"etcd": "3.6.1"}, True), ({"postgresql": "17.7"}, False), ({}, False)],
)
async def test_snapshot_with_other_versions_is_refused(lab, disk, now, refused):
    await lab.snapshot("a")
    disk.now = "tomorrow"

    disk.versions |= now
    if refused:
        with pytest.raises(LabError, match=r"contains data of .* but image"):
            await lab.restore("a")
    else:
        await lab.restore("a")
    assert disk.now == ("tomorrow" if refused else "today")


# Failures and interruptions


@pytest.mark.parametrize("failing", ["SAVE", "COPY_FIRST", "COPY", "KEEP"])
async def test_failed_snapshot_is_removed(lab, docker, disk, failing):
    disk.fails[failing] = (1, "it does not want to")
    with pytest.raises(LabError, match="it does not want to"):
        await lab.snapshot("a")
    assert (volumes(docker), states(docker)) == (set(), RUNNING)


async def test_slow_copy_cancels_the_snapshot(lab, docker, disk):
    disk.fails["COPY"] = (scripts.TIMED_OUT_STATUS, "")
    with pytest.raises(LabError, match="paused for at most 8 s"):
        await lab.snapshot("a")
    assert (volumes(docker), states(docker)) == (set(), RUNNING)


@pytest.mark.parametrize("times", [MAX_PAUSE_ATTEMPTS - 1, MAX_PAUSE_ATTEMPTS])
async def test_failed_pause_is_retried(lab, docker, disk, monkeypatch, times):
    left = [times]
    pause = docker.pause

    def sometimes(container):
        if docker._one(container).name == "pgha2" and left[0]:
            left[0] -= 1
            raise refusal(500, "Cannot pause container 1f: OCI runtime pause failed: unable to freeze: unknown")
        pause(container)

    monkeypatch.setattr(docker, "pause", sometimes)
    if times < MAX_PAUSE_ATTEMPTS:
        await lab.snapshot("s")
        assert disk.still and left == [0]
    else:
        with pytest.raises(LabError, match=r"Pausing pgha2: .*unable to freeze"):
            await lab.snapshot("s")
    assert {one.state for one in docker.held.values()} == {"running"}


async def test_failed_pause_resumes_the_other_nodes(lab, docker):
    docker.fails["pause", "pgha2"] = refusal(500, "no freezer")
    with pytest.raises(LabError, match="no freezer"):
        await lab.snapshot("a")
    assert (volumes(docker), states(docker)) == (set(), RUNNING)


async def half_made(lab, docker, disk):
    await lab.snapshot("a")
    del docker.vols["pghalab.pgha.snapshot.a.about"]
    for name in RUNNING:
        docker.pause(docker.named(name).id)
    docker.create_container(
        SETTINGS.image,
        name=COPIER,
        labels=dict(docker.vols[data_volume("pgha", "a")]),
        entrypoint=["sleep"],
        stop_signal="SIGKILL",
        host_config={"Binds": [f"{data_volume('pgha', 'a')}:/snapshot:rw"]},
    )


async def test_next_command_removes_interrupted_snapshot(lab, docker, disk):
    await half_made(lab, docker, disk)
    printed = await output_of(lab.snapshot, "b")
    assert "unfinished snapshot a removed\n" in printed
    assert "pgha1, pgha2 and pgha3 resumed after an interrupted snapshot\n" in printed
    assert states(docker) == RUNNING
    assert volumes(docker) == {"pghalab.pgha.snapshot.b", "pghalab.pgha.snapshot.b.about"}


async def test_opening_console_removes_interrupted_snapshot(lab, docker, disk):
    await half_made(lab, docker, disk)
    docker.pause(docker.named("pgha1").id)
    await lab._repair_on_open()
    assert (volumes(docker), states(docker)) == (set(), RUNNING)
    assert lab.notices == [
        "Pgha1, pgha2 and pgha3 resumed after an interrupted snapshot.",
        "Unfinished snapshot a removed.",
    ]


async def test_node_paused_by_the_user_stays_paused(lab, docker, disk):
    await half_made(lab, docker, disk)
    one = docker.named("pgha2")
    docker.remove_container(one.id, force=True, v=True)
    docker.add("pgha2", state="paused").labels = one.labels
    await lab.stop()
    assert states(docker)["pgha2"] == "exited" and volumes(docker) == set()


@pytest.mark.parametrize("verb", ["up", "snapshot"])
async def test_interrupted_restore_is_completed_first(lab, docker, disk, verb):
    await lab.snapshot("a")
    disk.now = "half of both"
    docker.vols[restore_volume("pgha")] = {"pghalab.lab": "pgha", "pghalab.restore": "a"}
    for one in docker.held.values():
        one.state = "exited"
    printed = await output_of(getattr(lab, verb))
    assert "finishing the interrupted restore of snapshot a\n" in printed
    assert (disk.now, states(docker)) == ("today", RUNNING)
    assert restore_volume("pgha") not in docker.vols


async def test_removing_lab_skips_interrupted_restore(lab, docker, disk):
    await lab.snapshot("a")
    disk.now = "half of both"
    docker.vols[restore_volume("pgha")] = {"pghalab.lab": "pgha", "pghalab.restore": "a"}
    await lab.stop()
    with pytest.raises(LabError, match="being restored from snapshot a"):
        await lab.snapshot("a", remove=True)
    await lab.down(volumes=True)
    assert (disk.now, docker.vols, docker.held) == ("half of both", {}, {})


async def test_cancelled_restore_is_completed_by_the_next_command(lab, docker, disk):
    await lab.snapshot("a")
    disk.now = "tomorrow"
    disk.fails["LEADS"] = (22, "")
    going = asyncio.ensure_future(lab.restore("a"))
    await until(lambda: any(name == "LEADS" for name, _ in disk.done))
    going.cancel()
    with pytest.raises(asyncio.CancelledError):
        await going
    assert restore_volume("pgha") in docker.vols
    disk.fails.clear()
    disk.now = "half of both"
    await lab.start()
    assert disk.now == "today" and restore_volume("pgha") not in docker.vols


# Number and list of snapshots


@pytest.mark.parametrize("roomy", [True, False])
async def test_lesson_snapshots_are_kept_while_space_is_free(lab, disk, roomy):
    disk.free = store.MIN_FREE_BYTES_TO_KEEP_ALL + 42_000_000 - (not roomy)
    lessons = [f"lesson-{number}" for number in range(store.MAX_AUTOMATIC_SNAPSHOTS + 3)]
    await lab.snapshot()
    for lesson in ("lesson-0", *lessons):
        await lab.snapshot(place=CoursePosition(lesson))
    kept = [about.name for about in await lab.snapshots()]
    if roomy:
        assert kept[0][:1].isdigit() and kept[1:] == ["before-lesson-0-2", *(f"before-{one}" for one in lessons[1:])]
    else:
        assert kept == [f"before-{one}" for one in lessons[-store.MAX_AUTOMATIC_SNAPSHOTS :]]


async def test_newest_automatic_snapshots_are_kept(lab, docker, monkeypatch):
    monkeypatch.setattr(create, "automatic_name", lambda now, have, before: f"n{len(have)}-{len(docker.ran)}")
    await lab.snapshot("mine")
    names = []
    for _ in range(store.MAX_AUTOMATIC_SNAPSHOTS + 2):
        await lab.snapshot()
        names.append((await lab.snapshots())[-1].name)
    assert [about.name for about in await lab.snapshots()] == ["mine", *names[-store.MAX_AUTOMATIC_SNAPSHOTS :]]
    await lab.snapshot("mine", remove=True)
    assert [about.name for about in await lab.snapshots()] == names[-store.MAX_AUTOMATIC_SNAPSHOTS :]
    with pytest.raises(LabError, match="has no snapshot mine"):
        await lab.snapshot("mine", remove=True)
    with pytest.raises(LabError, match="name is missing"):
        await lab.snapshot(remove=True)


def test_automatic_names_are_unique():
    first = automatic_name(0.0, {})
    assert automatic_name(0.0, {first: 1}) == f"{first}-2"
    assert automatic_name(0.0, {first: 1, f"{first}-2": 1}) == f"{first}-3"


async def test_command_lists_snapshots(lab, capsys):
    assert await asyncio.to_thread(cli.main, ["snapshots"]) == 0
    printed = capsys.readouterr().out
    assert printed.startswith("The lab pgha has no snapshots. To save one: ") and printed.endswith("pghalab snapshot\n")
    await lab.snapshot("mine")
    await lab.snapshot(place=CoursePosition("leader"))
    assert await asyncio.to_thread(cli.main, ["snapshots"]) == 0
    ran = "etcd on pgha1, pgha2 and pgha3; Patroni on pgha1 and pgha2 (leader: pgha2)"
    head, *rows = capsys.readouterr().out.splitlines()
    assert head.split() == ["NAME", "BEFORE", "MADE", "SIZE", "KEPT", "SERVICES"]
    cells = [re.split(" {2,}", row) for row in rows]
    assert cells[0][0::2] == ["mine", "42 MB", ran] and cells[1][0:2] == ["before-leader", "leader"]
    assert [row[-2] for row in cells] == ["until removed", "for now"]
    assert await asyncio.to_thread(cli.main, ["snapshots", "--json"]) == 0
    kept = json.loads(capsys.readouterr().out)
    assert [(each["name"], each["place"]["before"], each["automatic"]) for each in kept] == [
        ("mine", "", False),
        ("before-leader", "leader", True),
    ]


async def test_invalid_description_is_ignored(lab, docker):
    await lab.snapshot("a")
    known = await docker.engine().volumes()
    (about,) = store.list_finished(known, "pgha").values()
    assert SnapshotInfo.from_json(about.to_json()) == about

    def with_label(text):
        changed = [
            FoundVolume(one.name, one.lab, {**one.labels, METADATA_LABEL: text}) if one.name.endswith(".about") else one
            for one in known
        ]
        return store.list_finished(changed, "pgha")

    assert with_label(about.to_json()) == {"a": about}
    for text in ("", "{", "[]", "null", '{"name": 1}', substitute(about.to_json(), {'"name": "a"': '"name": "b"'})):
        assert with_label(text) == {}
    newer = substitute(about.to_json(), {'"format": 1': '"format": 2'})
    assert list(with_label(newer)) == ["a"]
    with pytest.raises(LabError, match="newer pghalab"):
        restore._require_compatible(SETTINGS, with_label(newer)["a"], VERSIONS)


async def test_read_only_console_repairs_nothing(lab, docker, disk, monkeypatch):
    await half_made(lab, docker, disk)
    monkeypatch.setattr(NodePool, "start", lambda nodes: None)
    looking = LocalLab(SETTINGS, read_only=True)
    await looking.open()
    assert states(docker)["pgha1"] == "paused" and looking.notices == []
    await looking.close()


async def test_read_only_console_reports_unfinished_restore(lab, docker, monkeypatch):
    monkeypatch.setattr(NodePool, "start", lambda nodes: None)
    docker.vols[restore_volume("pgha")] = {"pghalab.lab": "pgha", "pghalab.restore": "a"}
    reading = LocalLab(SETTINGS, read_only=True)
    await reading.open()
    (notice,) = reading.notices
    await reading.close()
    assert "restore of snapshot a is not finished" in notice and notice.endswith("pghalab restore a")


@pytest.mark.parametrize("script", ["SAVE", "FILES", "START", "LEADS", "COPY_BACK"])
def test_scripts_have_valid_syntax(script):
    done = subprocess.run(["bash", "-n", "-c", getattr(scripts, script)], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize(("about", "is_kept"), [('{"format": 2}', True), ('{"format": 1}', False), ("[]", False)])
def test_unreadable_snapshot_is_kept_if_a_newer_release_made_it(about, is_kept):
    labels = store.snapshot_labels("pgha", "a")
    volumes = [
        FoundVolume(store.data_volume("pgha", "a"), "pgha", labels),
        FoundVolume(store.metadata_volume("pgha", "a"), "pgha", {**labels, METADATA_LABEL: about}),
    ]
    assert len(store.find_unfinished_volumes(volumes, "pgha")) == (0 if is_kept else 2)
