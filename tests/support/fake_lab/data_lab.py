"""A lab in memory whose nodes have files, so that commands, snapshots and swaps have their real effect on them."""

import asyncio
import re
import shlex
import time
from copy import deepcopy
from dataclasses import dataclass, field, replace
from itertools import count

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.course.running.cluster_identity import KEY_FILE
from pghalab.image.node_programs.paths import ETCD_YAML, SWAP_STATE, SWAP_STATE_BACKUP
from pghalab.lab.snapshots.store import NO_POSITION, automatic_name
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import CommandOutput, CommandResult, Container, LabError, report_nothing
from tests.support.fake_lab.lab import SSH_PORT, FakeLab, create_snapshot_info
from tests.support.fake_lab.node import PS_HEAD

PGPASS = "/var/lib/postgresql/.pgpass"
OWN_CLUSTER = "in place: own"
_SWAPPED_PATHS = (ETCD_YAML, ETCD_MEMBER_DIR)
_numbers = count(1)


@dataclass
class NodeData:
    """All that a node has."""

    state: str = "absent"
    id: str = ""
    files: dict = field(default_factory=dict)
    aside: dict = field(default_factory=dict)
    """The files of the cluster that is not in place."""
    programs: set = field(default_factory=set)
    is_frozen: bool = False
    is_cut_off: bool = False
    has_own_cluster: bool = False

    def stop(self, state):
        self.state = state
        self.programs = set()
        self.is_frozen = False
        self.is_cut_off = False


@dataclass
class EngineData:
    """All that outlives a killed pghalab, apart from its state folder."""

    nodes: dict
    snapshots: dict = field(default_factory=dict)
    """The metadata and the nodes of each snapshot, by its name."""
    restoring: str = ""


class DataNode:
    """Answers the commands of probes, of repairs, and of the lessons in `tests.support.session.lab_model`."""

    link_reason = "it does not answer"

    def __init__(self, lab, name, address):
        self._lab = lab
        self.name = name
        self.address = address
        self.speed = lab.speed

    @property
    def _data(self):
        return self._lab.data.nodes[self.name]

    @property
    def link(self):
        return "up" if self._data.state == "running" and not self._data.is_cut_off else "down"

    def _require_link(self):
        if self.link != "up":
            raise LabError(self.link_reason, node=self.name, kind="unreachable")

    async def run(self, command, **_):
        self._require_link()
        return CommandOutput(0, self._answer(command), "", 0.0)

    def _answer(self, command):
        data = self._data
        if command.startswith("ps "):
            return PS_HEAD + "".join(f"{pid} 3600 postgres {name}\n" for pid, name in enumerate(sorted(data.programs)))
        if command.startswith("ls -d"):
            return "".join(f"{path}\n" for path in command.split() if path in data.files)
        if read := re.match(r"p=(\S+)\n", command):
            return f"regular file|postgres|600\n0\n{data.files[read[1]]}" if read[1] in data.files else ""
        if command.endswith("echo ready"):
            return "ready\n" if PGPASS in data.files else "no pgpass\nready\n"
        if "kill -CONT" in command and data.is_frozen:
            data.is_frozen = False
            self._lab.note_change("wake")
            return "woke etcd\n"
        if "nohup etcd" in command and ETCD_MEMBER_DIR in data.files and "etcd" not in data.programs:
            data.programs.add("etcd")
            self._lab.note_change("start etcd")
            return "started etcd\n"
        return ""

    async def stream(self, command, **_):
        await asyncio.sleep(0.1)
        self._require_link()
        self.obey(command)
        yield CommandResult("exited", 0, 0.1)

    def obey(self, command):
        data = self._data
        match shlex.split(command):
            case ["write", path, text]:
                data.files[path] = text
            case ["start", program]:
                data.programs.add(program)
                if program == "etcd":
                    data.files[ETCD_MEMBER_DIR] = ""
            case ["stop", program]:
                data.programs.discard(program)
            case ["swap-cluster", cluster]:
                self._swap(cluster == "own")
        self._lab.note_change(command)

    def _swap(self, to_own):
        data = self._data
        if data.has_own_cluster != to_own:
            leaving = {path: data.files.pop(path) for path in _SWAPPED_PATHS if path in data.files}
            data.files |= data.aside
            data.aside = leaving
            data.has_own_cluster = to_own
            data.programs = {"etcd"} if ETCD_MEMBER_DIR in data.files else set()
            data.is_frozen = False
        for path in (SWAP_STATE, SWAP_STATE_BACKUP):
            data.files.pop(path, None)
            if to_own:
                data.files[path] = OWN_CLUSTER

    async def close(self):
        """Do nothing: there is no connection."""


class DataLab(FakeLab):
    """A lab without nodes, whose image is built. `on_change` is called after every change, where a kill can happen."""

    def __init__(self, nodes=2):
        super().__init__(nodes)
        self.speed = SpeedMeter(clock=lambda: time.monotonic())
        self.versions = {"postgresql": "17.11"}
        self.nodes = {name: DataNode(self, name, address) for name, address in self.settings.addresses.items()}
        self.data = EngineData({name: NodeData() for name in self.nodes})
        self.on_change = lambda: None

    def note_change(self, verb):
        self.acted.append(verb)
        self.on_change()

    async def open(self, *, link=True):
        if link:
            self._finish_restore()

    async def wait_for_connections(self):
        """Do nothing: nodes connect at once."""

    async def containers(self):
        return [
            Container(name, data.state, self.nodes[name].address, SSH_PORT, data.id)
            for name, data in self.data.nodes.items()
        ]

    async def data_created(self):
        return self.created if any(data.files for data in self.data.nodes.values()) else ""

    async def data_purposes(self):
        return {self.settings.purpose} if await self.data_created() else set()

    async def is_restoring(self):
        return bool(self.data.restoring)

    async def remove_firewall_rules(self, report):
        """Do nothing: there are no rules."""

    async def up(self, report=report_nothing, *, auto=False):
        self._finish_restore()
        key = f"key {next(_numbers)}"
        for data in self.data.nodes.values():
            data.files.setdefault(KEY_FILE, key)
        await self.start(report)

    async def start(self, report=report_nothing):
        self._finish_restore()
        for name, data in self.data.nodes.items():
            if data.state != "running":
                self._start_node(data)
                report(f"{name} started\n")

    async def restart(self, report=report_nothing, *, nodes=()):
        for name in nodes or self.nodes:
            self.data.nodes[name].stop("exited")
        await self.start(report)

    def _start_node(self, data):
        if data.state != "paused":
            data.files[PGPASS] = "password"
        data.state = "running"
        data.id = data.id or str(next(_numbers))
        self.note_change("start")

    async def remove_data(self, report=report_nothing):
        self.data.nodes = {name: NodeData() for name in self.nodes}
        self.data.restoring = ""
        self.note_change("remove data")

    async def down(self, report=report_nothing, *, volumes=False):
        assert volumes
        self.data.snapshots = {}
        await self.remove_data(report)

    async def snapshots(self):
        return [info for info, _ in self.data.snapshots.values()]

    async def snapshot(self, name=None, report=report_nothing, *, remove=False, place=NO_POSITION, undo=""):
        if remove:
            del self.data.snapshots[name]
            self.note_change("remove snapshot")
            return
        self._finish_restore()
        if not await self.data_created():
            raise LabError("The lab has no data.", kind="no-lab")
        assert name not in self.data.snapshots
        name = name or automatic_name(time.time(), self.data.snapshots, place.before)
        info = replace(create_snapshot_info(self, name, place), undo=undo)
        self.data.snapshots[name] = (info, deepcopy(self.data.nodes))
        self.note_change("snapshot")

    async def restore(self, name=None, report=report_nothing, *, on_start=lambda _: None):
        if not self.data.snapshots:
            raise LabError("The lab has no snapshots.", kind="not-found")
        info, _ = self.data.snapshots[name or [*self.data.snapshots][-1]]
        on_start(info)
        self.data.restoring = info.name
        self.data.nodes = {name: NodeData(files={KEY_FILE: "half of a copy"}) for name in self.nodes}
        self.note_change("begin restore")
        self._finish_restore()

    def _finish_restore(self):
        if not self.data.restoring:
            return
        _, nodes = self.data.snapshots[self.data.restoring]
        self.data.nodes = deepcopy(nodes)
        for data in self.data.nodes.values():
            data.id = str(next(_numbers))
            data.is_frozen = False
            data.is_cut_off = False
        self.data.restoring = ""
        self.note_change("restore")
