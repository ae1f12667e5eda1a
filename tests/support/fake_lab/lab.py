"""A lab in memory: its nodes, their containers, and the commands of a real lab."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from pghalab.lab.settings import AuthMethod, LabSettings, default_settings
from pghalab.lab.snapshots.store import NO_POSITION, CoursePosition, SnapshotInfo
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import (
    Container,
    ContainerState,
    LabError,
    LinkChanged,
    Report,
    report_nothing,
)
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.recording import PASSWORD

Change = LinkChanged | Container
SSH_PORT = 2200


class FakeLab:
    """A lab whose nodes run, with no service started."""

    def __init__(
        self,
        nodes: int = 5,
        *,
        name: str = "pgha",
        prefix: str = "pgha",
        subnet: str = "192.168.50",
        engine_error: str = "",
        trouble: LabError | None = None,
    ) -> None:
        self.settings = replace(
            default_settings(name), prefix=prefix, subnet=subnet, nodes=nodes, network="pghanet", password=PASSWORD
        )
        self.engine_error = engine_error
        """The error of the container engine, if it does not answer."""
        self.trouble = trouble
        """Why the lab cannot be opened."""
        self.notices: Sequence[str] = ()
        self.problems: Sequence[str] = ()
        self.incidents: Sequence[str] = ()
        self.versions: Mapping[str, str] | None = None
        self.states: dict[str, Container] = {}
        """The containers that are not running."""
        self.kept: list[SnapshotInfo] = []
        """The snapshots."""
        self.created = "2026-01-01T00:00:00+00:00"
        """When its volumes were created."""
        self.acted: list[str] = []
        """The commands that were run, with their options."""
        self.closed = False
        self.subscribers: list[Callable[[Change], None]] = []
        self.slowdown = 1.0
        """How many times longer the nodes need for a computation."""
        self.speed = SpeedMeter(self._sample_slowdown)
        self.nodes = self._made()

    async def _sample_slowdown(self) -> float:
        return self.slowdown

    def _made(self) -> dict[str, FakeNode]:
        return {name: FakeNode(name, address, speed=self.speed) for name, address in self.settings.addresses.items()}

    @property
    def name(self) -> str:
        """The lab's name."""
        return self.settings.name

    @property
    def prefix(self) -> str:
        """The prefix of the node names."""
        return self.settings.prefix

    @property
    def subnet(self) -> str:
        """The first three octets of the addresses."""
        return self.settings.subnet

    @property
    def outdated_notice(self) -> str:
        """A message that names the nodes of another release."""
        names = [name for name, container in self.states.items() if container.outdated]
        return f"{', '.join(names)}: created by another pghalab release." if names else ""

    @property
    def network(self) -> str:
        """The name of the nodes' network."""
        return self.settings.network

    @property
    def auth_method(self) -> AuthMethod:
        """The authentication method for passwords."""
        return self.settings.auth_method

    @property
    def password(self) -> str:
        """The password of the postgres superuser."""
        return self.settings.password

    # Called by a session

    @property
    def no_engine(self) -> LabError | None:
        """The error of the container engine, or None."""
        return LabError(self.engine_error) if self.engine_error else None

    async def open(self, *, link: bool = True) -> None:
        """Open the lab, or raise its error."""
        if self.trouble is not None:
            raise self.trouble

    async def close(self) -> None:
        """Close the lab."""
        for node in self.nodes.values():
            await node.close()
        self.closed = True

    async def configure(self, settings: LabSettings) -> None:
        """Change the settings, which may replace the nodes."""
        before = self.settings
        self.settings = settings
        if before.addresses != settings.addresses:
            self.nodes = self._made()

    def subscribe(self, callback: Callable[[Change], None]) -> Callable[[], None]:
        """Receive changes until the returned function is called."""
        self.subscribers.append(callback)
        return lambda: self.subscribers.remove(callback)

    def tell(self, *changes: Change) -> None:
        """Publish changes to all subscribers."""
        for change in changes:
            for callback in tuple(self.subscribers):
                callback(change)

    # Containers

    def container(self, name: str, state: ContainerState) -> Container:
        """Return a node's container in some state."""
        return Container(name, state, self.nodes[name].address, SSH_PORT if state == "running" else None)

    def put(self, state: ContainerState, *names: str) -> None:
        """Set the state of containers, by default of all, and of the connections to them."""
        for name in names or self.nodes:
            self.states[name] = self.container(name, state)
            node = self.nodes[name]
            if state not in ("running", "paused"):
                node.processes.clear()
            if state == "running":
                node.link = "up"
                node.link_reason = ""
            else:
                node.link = "down"
                node.link_reason = f"its container is {state}"
            self.tell(self.states[name])

    async def containers(self) -> Sequence[Container]:
        """Return the containers, or raise the engine's error."""
        if self.engine_error:
            raise LabError(self.engine_error)
        return [self.states.get(name, self.container(name, "running")) for name in self.nodes]

    async def data_created(self) -> str:
        """Return when the volumes were created."""
        return self.created

    async def data_purposes(self) -> set[str]:
        """Return for whom the volumes were created."""
        return {self.settings.purpose} if self.created else set()

    async def is_restoring(self) -> bool:
        """Return False: a restore is never interrupted."""
        return False

    async def image_versions(self) -> Mapping[str, str] | None:
        """Return the versions in the image."""
        return self.versions

    # Commands

    async def build(self, report: Report = report_nothing) -> None:
        """Build the image."""
        self.versions = {"postgresql": "17.11"}
        await self._told(report, "build")

    async def up(self, report: Report = report_nothing, *, auto: bool = False) -> None:
        """Create and start the nodes."""
        await self._told(report, "up auto" if auto else "up", "running")

    async def start(self, report: Report = report_nothing) -> None:
        """Start the nodes."""
        await self._told(report, "start", "running")

    async def remove_firewall_rules(self, report: Report) -> None:
        """Remove the rules that the nodes list."""
        for node in self.nodes.values():
            if node.answers.pop("firewall-rules", ""):
                report(f"{node.name}: removed the firewall rules")

    async def stop(self, report: Report = report_nothing) -> None:
        """Stop the nodes."""
        await self._told(report, "stop", "exited")

    async def restart(self, report: Report = report_nothing, *, nodes: Sequence[str] = ()) -> None:
        """Stop and start some nodes, by default all."""
        if nodes:
            self.put("exited", *nodes)
        await self._told(report, " ".join(("restart", *nodes)), "running")

    async def rm(self, report: Report = report_nothing) -> None:
        """Remove the containers."""
        await self._told(report, "rm", "absent")

    async def remove_data(self, report: Report = report_nothing) -> None:
        """Remove the containers and the volumes."""
        self.created = ""
        await self._told(report, "remove data", "absent")

    async def rmvolumes(self, report: Report = report_nothing) -> None:
        """Remove the volumes."""
        await self._told(report, "rmvolumes")

    async def down(self, report: Report = report_nothing, *, volumes: bool = False) -> None:
        """Remove everything."""
        if volumes:
            self.created = ""
        await self._told(report, "down volumes" if volumes else "down", "absent")

    async def snapshot(
        self,
        name: str | None = None,
        report: Report = report_nothing,
        *,
        remove: bool = False,
        place: CoursePosition = NO_POSITION,
        undo: str = "",
    ) -> None:
        """Save or remove a snapshot."""
        if not remove and self.states and all(each.state == "absent" for each in self.states.values()):
            raise LabError(f"The lab {self.name} has no data.", kind="no-lab")
        if remove:
            self.kept = [each for each in self.kept if each.name != name]
            await self._told(report, f"remove snapshot {name}")
            return
        called = name or (f"before-{place.before}" if place.before else f"kept-{len(self.kept) + 1}")
        about = replace(create_snapshot_info(self, called, place), automatic=name is None, undo=undo)
        self.kept.append(about)
        verb = f"snapshot before {place.before}" if place.before else f"snapshot {'for undo' if undo else called}"
        await self._told(report, verb)

    async def restore(
        self,
        name: str | None = None,
        report: Report = report_nothing,
        *,
        on_start: Callable[[SnapshotInfo], object] = lambda _: None,
    ) -> None:
        """Restore a snapshot."""
        about = next((each for each in reversed(self.kept) if each.name == (name or each.name)), None)
        if about is None:
            raise LabError(f"The lab has no snapshot {name}.", kind="not-found")
        on_start(about)
        await self._told(report, f"restore {about.name}")

    async def snapshots(self) -> Sequence[SnapshotInfo]:
        """Return the snapshots."""
        return tuple(self.kept)

    async def _told(self, report: Report, verb: str, state: ContainerState | None = None) -> None:
        self.acted.append(verb)
        if state is not None:
            self.put(state)
        report(f"{verb}: {', '.join(self.nodes)}\n")
        # Like a real command, it can be cancelled.
        await asyncio.sleep(0)


def create_snapshot_info(lab: FakeLab, name: str, place: CoursePosition) -> SnapshotInfo:
    """Return the metadata of a new snapshot."""
    return SnapshotInfo(
        name=name,
        lab=lab.name,
        format=1,
        automatic=False,
        made=1e9 + 3600 * len(lab.kept),
        frozen=1.0,
        size=42_000_000,
        image="",
        versions={},
        network="",
        settings={},
        running=(),
        etcd=(),
        patroni=(),
        leader="",
        place=place,
        purpose=lab.settings.purpose,
    )


def lab_of(*nodes: FakeNode) -> FakeLab:
    """Return a lab with these nodes."""
    lab = FakeLab(len(nodes))
    lab.nodes = {node.name: node for node in nodes}
    return lab
