"""`LocalLab`, the facade for a lab on this machine's container engine.

It combines the lab's settings, locks, SSH connections and snapshots, and provides the lab commands such as `up`, `stop`
and `restore`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Literal

from pghalab.lab import firewall
from pghalab.lab.container_events import Change, ContainerWatcher, follow_engine_events
from pghalab.lab.deploy import create, lifecycle, planning, recorded_settings
from pghalab.lab.deploy.access_control import AccessControl
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.docker.resources import SNAPSHOT_LABEL, FoundContainer
from pghalab.lab.host import disk_space, paths
from pghalab.lab.image.build import build_image, find_mismatch, image_versions
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.node_pool import NodePool
from pghalab.lab.settings import LabSettings, save_settings
from pghalab.lab.snapshots import store
from pghalab.lab.snapshots.clone import clone_snapshot
from pghalab.lab.snapshots.create import create_snapshot, remove_unfinished
from pghalab.lab.snapshots.restore import OnStart, restore_snapshot
from pghalab.lab.snapshots.store import NO_POSITION, CoursePosition, SnapshotInfo
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.types import Container, LabError, Report, ReportLine, report_nothing
from pghalab.suggested_commands import complete_commands

log = logging.getLogger(__name__)

_updating_image = asyncio.Lock()
"""The labs of a class start in parallel. The first builds their image, and the others find it up to date."""


class LocalLab:
    """A lab on the local engine. It implements the `Lab` protocol.

    The commands (`up`, `stop`, …) pass their progress to `report`, and raise LabError. A cancelled command first rolls
    back an incomplete creation. One process at a time can change a lab. `force` allows changes while another console
    controls it. With `read_only` nothing is written, neither on this machine nor on the nodes, and the commands are
    refused.
    """

    def __init__(self, settings: LabSettings, *, read_only: bool = False, force: bool = False) -> None:
        self._settings = settings
        self._read_only = read_only
        self._recoveries: list[str] = []
        self._access = AccessControl(paths.lab_folder(settings.name), read_only=read_only)
        self._engine: Engine | None = None
        self.no_engine: LabError | None = None
        """Why the engine does not answer; None if it does, or before the first attempt."""
        self._connecting = asyncio.Lock()
        self._following: asyncio.Task[None] | None = None
        self._lock = LabLock(settings.name)
        self._force = force
        self._containers = ContainerWatcher(lambda: self._settings, self.engine)
        self._nodes = NodePool(
            lambda: self._settings,
            self.engine,
            self._access,
            self._containers,
            in_control=not read_only and not force,
            fetch_pausable=self._fetch_pausable,
        )

    @property
    def name(self) -> str:
        """The lab's name."""
        return self._settings.name

    @property
    def prefix(self) -> str:
        """The prefix of node names."""
        return self._settings.prefix

    @property
    def subnet(self) -> str:
        """The first three octets of the subnet."""
        return self._settings.subnet

    @property
    def network(self) -> str:
        """The name of the nodes' network."""
        return self._settings.network

    @property
    def auth_method(self) -> Literal["scram-sha-256", "md5"]:
        """The password method of PostgreSQL."""
        return self._settings.auth_method

    @property
    def password(self) -> str:
        """The password of the postgres superuser."""
        return self._settings.password

    @property
    def notices(self) -> list[str]:
        """All messages for the user: the incidents, and then the problems."""
        return [*self.incidents, *self.problems]

    @property
    def incidents(self) -> list[str]:
        """The messages about past events, such as a repaired file or recovered settings."""
        return [*self._recoveries, *self._nodes.stopped_commands, *self._access.notices]

    @property
    def problems(self) -> list[str]:
        """The messages that are true now, such as that the nodes are outdated."""
        problems = [*self._settings.notices, *self._access.filter_warnings]
        if self.outdated_notice:
            problems.append(self.outdated_notice)
        if self._read_only:
            problems += self._nodes.login_refusals
        return problems

    @property
    def outdated_notice(self) -> str:
        """A message that names the nodes of another pghalab release, and the fix; empty if there are none."""
        if not self._containers.outdated:
            return ""
        names = lifecycle.join_names(self._containers.outdated)
        return complete_commands(f"{names}: created by another pghalab release. To recreate with the data: pghalab up")

    @property
    def settings(self) -> LabSettings:
        """The current settings: as given, recovered from the engine, or chosen by `up(auto=True)`."""
        return self._settings

    @property
    def nodes(self) -> Mapping[str, SshNode]:
        """Every node by name, in order, including nodes without a container."""
        return self._nodes.by_name

    @property
    def speed(self) -> SpeedMeter:
        """The meter that detects CPU overload on the nodes, so that timeouts can be extended."""
        return self._nodes.speed

    async def open(self, *, link: bool = True) -> None:
        """Connect to the engine, and with `link` also follow its events and keep SSH connections to the nodes.

        Without an engine this succeeds, and the lab keeps trying to connect. Raises LabError if the state folder or the
        SSH key cannot be used.
        """
        await self._access.ensure_key()
        with contextlib.suppress(LabError):
            await self.engine()
        if link:
            if self._read_only:
                await self._report_unfinished_restore()
            else:
                await self._repair_on_open()
            self.link()

    def link(self) -> None:
        """Follow the engine's events and keep SSH connections to the nodes, in a lab that was opened without `link`."""
        self._nodes.start()
        following = follow_engine_events(self.name, self.engine, self._containers.publish)
        self._following = asyncio.create_task(following, name=f"engine of {self.name}")

    async def close(self) -> None:
        """Close the connections to the nodes and the engine; the lab keeps running."""
        following = self._following
        self._following = None
        if following is not None:
            following.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await following
        await self._nodes.close()
        if self._engine is not None:
            self._engine.close()

    async def connect(self, name: str, limit: float) -> None:
        """Connect to one node of a lab that was opened without `link`, within `limit` seconds; raises LabError."""
        await self._nodes.connect(name, limit)

    async def wait_for_connections(self) -> None:
        """Wait until every running node is connected or refuses the connection, at most for `LINK_SECONDS`."""
        await self._nodes.wait_for_connections()

    def subscribe(self, callback: Callable[[Change], None]) -> Callable[[], None]:
        """Call `callback` when a connection or a container changes; the returned function unsubscribes."""
        return self._containers.subscribe(callback)

    async def configure(self, settings: LabSettings) -> None:
        """Apply new settings to the lab and replace the nodes whose addresses changed."""
        before = self._settings
        self._settings = settings
        if before.addresses != settings.addresses:
            await self._nodes.replace_nodes()

    async def engine(self) -> Engine:
        """Return the engine; the first call connects and recovers lost settings; raises LabError."""
        async with self._connecting:
            if self._engine is None:
                try:
                    engine = await asyncio.to_thread(Engine.connect)
                except LabError as error:
                    self.no_engine = error
                    raise
                self.no_engine = None
                try:
                    if self._settings.origin == "defaults":
                        await self._recover(engine)
                except BaseException:
                    engine.close()
                    raise
                self._engine = engine
            return self._engine

    async def containers(self) -> Sequence[Container]:
        """Return the lab's containers in node order, including absent ones; raises LabError without an engine."""
        return list((await self._containers.fetch()).values())

    async def data_created(self) -> str:
        """Return when the engine created the lab's oldest volume; empty if there is none. Raises LabError."""
        engine = await self.engine()
        volumes = [volume for volume in await engine.volumes() if volume.lab == self.name]
        return min((volume.created for volume in volumes if SNAPSHOT_LABEL not in volume.labels), default="")

    async def data_purposes(self) -> set[str]:
        """Return what the lab's data volumes were created for, according to their labels; raises LabError.

        For example, `user` marks the user's own data, and `drill` the disposable data of `pghalab drill`. The result
        includes "" if a volume has no such label.
        """
        engine = await self.engine()
        return store.list_data_purposes(await engine.volumes(), self.name)

    async def is_restoring(self) -> bool:
        """Return whether a restore was interrupted, so that the nodes have only a part of its data; raises LabError."""
        engine = await self.engine()
        return bool(store.find_unfinished_restore(await engine.volumes(), self.name))

    async def image_versions(self) -> Mapping[str, str] | None:
        """Return the program versions in the image, or None if it does not exist; raises LabError."""
        return await image_versions(await self.engine(), self._settings.image)

    async def build(self, report: Report = report_nothing) -> None:
        """Build the image and report the build log."""
        engine = await self.engine()
        disk_space.require_free_space(await engine.info())
        await build_image(engine, self._settings.image, report, self._settings.packages)

    async def up(self, report: Report = report_nothing, *, auto: bool = False) -> None:
        """Create and start the nodes and wait for SSH; `auto` chooses a free subnet and free names.

        An image of another release is built again, and its nodes are recreated with their data. `start` and `restart`
        do that, too.
        """
        await self._run("is creating and starting nodes", partial(self._up, auto), report)

    async def start(self, report: Report = report_nothing) -> None:
        """Start or resume the existing nodes and wait for SSH."""
        work = self._with_settings(partial(lifecycle.start, can_log_in=self._nodes.can_log_in))
        await self._run("is starting nodes", partial(self._start_or_recreate, work), report)

    async def remove_firewall_rules(self, report: Report) -> None:
        """Remove the firewall rules that were added to the running nodes; raises LabError with those that are left."""
        self._require_control()
        engine = await self.engine()
        nodes = await lifecycle.fetch_nodes(engine, self._settings)
        if await firewall.remove_rules(engine, nodes, report) and self._nodes.linked:
            await self._nodes.wait_for_connections()

    async def stop(self, report: Report = report_nothing) -> None:
        """Stop the nodes."""
        await self._run("is stopping nodes", self._with_settings(lifecycle.stop), report, finish_restore=False)

    async def restart(self, report: Report = report_nothing, *, nodes: Collection[str] = ()) -> None:
        """Restart some nodes, by default all, and wait for SSH."""
        work = self._with_settings(partial(lifecycle.restart, can_log_in=self._nodes.can_log_in, names=nodes))
        await self._run("is restarting nodes", partial(self._start_or_recreate, work), report)

    async def rm(self, report: Report = report_nothing) -> None:
        """Remove the containers, but keep the volumes."""
        await self._run("is removing nodes", self._with_settings(lifecycle.remove), report, finish_restore=False)

    async def rmvolumes(self, report: Report = report_nothing) -> None:
        """Remove the lab's volumes, but keep the snapshots; fails if containers use the volumes."""
        work = self._with_settings(lifecycle.remove_volumes)
        await self._run("is removing volumes", work, report, finish_restore=False)

    async def remove_data(self, report: Report = report_nothing) -> None:
        """Remove the containers and the volumes, but keep the network and the snapshots."""

        async def work(report: Report) -> None:
            await lifecycle.remove_nodes_and_data(await self.engine(), self._settings)
            report("the nodes and their data were removed\n")

        await self._run("is removing nodes", work, report, finish_restore=False)

    async def down(self, report: Report = report_nothing, *, volumes: bool = False) -> None:
        """Remove the containers and the network, and with `volumes` also the data and snapshots."""
        work = self._with_settings(partial(lifecycle.down, volumes=volumes))
        await self._run("is removing the lab", work, report, finish_restore=False)

    async def snapshot(
        self,
        name: str | None = None,
        report: Report = report_nothing,
        *,
        remove: bool = False,
        place: CoursePosition = NO_POSITION,
        undo: str = "",
    ) -> None:
        """Take a snapshot, or with `remove` delete the snapshot `name`.

        `place` is the user's position in the course, which is stored with the snapshot. A snapshot without a name is
        named after the lesson or the time. It is pruned once there are newer ones. `undo` is the title of the operation
        that the snapshot can undo.
        """
        if remove:
            work = partial(self._remove_snapshot, name or "")
            await self._run("is removing a snapshot", work, report, finish_restore=False)
        else:
            work = partial(self._create_snapshot, name or "", place, undo)
            await self._run("is taking a snapshot", work, report)

    async def restore(
        self, name: str | None = None, report: Report = report_nothing, *, on_start: OnStart = lambda _: None
    ) -> None:
        """Restore a snapshot, by default the newest.

        `on_start` is called after all checks and before the first change of the lab.
        """

        async def work(report: Report) -> None:
            # A build can fail, so it must come before the nodes are removed.
            await self._update_image(report)
            await self._restore_snapshot(name or "", on_start, report)

        await self._run("is restoring a snapshot", work, report, finish_restore=False)

    async def clone(self, source: SnapshotInfo, report: Report) -> SnapshotInfo:
        """Copy a snapshot of another lab, so that this lab can restore it, and return the copy; raises LabError.

        If this lab has other settings than the copy, such as another password, its nodes and their data are removed.
        """
        async with self.changing("is copying a snapshot", report):
            await self._repair_snapshots(report, finish=False)
            engine = await self.engine()
            copy = await clone_snapshot(engine, self._settings, source, report)
            if copy.settings != self._settings:
                await lifecycle.remove_nodes_and_data(engine, self._settings)
                await self.configure(copy.settings)
                save_settings(copy.settings)
            return copy.snapshot

    async def snapshots(self) -> Sequence[SnapshotInfo]:
        """Return the lab's snapshots, oldest first; raises LabError."""
        engine = await self.engine()
        return tuple(store.list_finished(await engine.volumes(), self.name).values())

    async def _create_snapshot(self, name: str, position: CoursePosition, undo: str, report: Report) -> None:
        engine = await self.engine()
        versions = await self.image_versions()
        with self._containers.ignore_pauses():
            await create_snapshot(engine, self._settings, name, report, versions=versions, position=position, undo=undo)

    async def _restore_snapshot(self, name: str, on_start: OnStart, report: Report) -> None:
        engine = await self.engine()
        versions = await self.image_versions()
        # A restore has only new containers, which set their packet filters themselves.
        up = partial(self._create_nodes, False)
        await restore_snapshot(
            engine, self._settings, name, report, versions=versions, up=up, on_start=on_start, speed=self.speed
        )

    async def _remove_snapshot(self, name: str, report: Report) -> None:
        engine = await self.engine()
        if not name:
            raise LabError("The snapshot's name is missing.", fix="List the names: pghalab snapshots")
        volumes = await engine.volumes()
        snapshot = store.find(volumes, self.name, name)
        if store.find_unfinished_restore(volumes, self.name) == snapshot.name:
            raise LabError(
                f"The lab is being restored from snapshot {snapshot.name}.",
                fix=f"Finish the restore first: pghalab restore {snapshot.name}",
            )
        await store.remove(engine, self.name, snapshot.name)
        report(f"snapshot {snapshot.name} removed\n")

    async def _repair_snapshots(self, report: Report, *, finish: bool) -> None:
        """Remove an unfinished snapshot, and with `finish` complete an interrupted restore; raises LabError."""
        engine = await self.engine()
        for notice in await remove_unfinished(engine, self._settings):
            report(f"{notice}\n")
        if finish and (name := store.find_unfinished_restore(await engine.volumes(), self.name)):
            report(f"finishing the interrupted restore of snapshot {name}\n")
            await self._restore_snapshot(name, lambda _: None, report)

    async def _repair_on_open(self) -> None:
        """Take the lock and repair an interrupted snapshot or restore, if any; add the outcome to `incidents`."""

        def add_notice(line: ReportLine) -> None:
            if text := str(line).strip():
                self._recoveries.append(f"{text[0].upper()}{text[1:]}.")

        try:
            engine = await self.engine()
            volumes = await engine.volumes()
            if store.find_unfinished_volumes(volumes, self.name) or store.find_unfinished_restore(volumes, self.name):
                async with self.changing("is finishing an interrupted snapshot or restore"):
                    await self._repair_snapshots(add_notice, finish=True)
        except LabError as error:
            log.info("cannot finish the interrupted snapshot or restore: %s", error)
            if error.kind != "no-engine":
                self._recoveries.append(str(error))

    async def _report_unfinished_restore(self) -> None:
        """Add a notice if a restore is unfinished, which a read-only console cannot repair."""
        with contextlib.suppress(LabError):  # `no_engine` reports an engine that does not answer.
            engine = await self.engine()
            if name := store.find_unfinished_restore(await engine.volumes(), self.name):
                problem = f"The restore of snapshot {name} is not finished."
                fix = complete_commands(f"If no console runs it, continue: pghalab restore {name}")
                self._recoveries.append(f"{problem} {fix}")

    async def _fetch_pausable(self) -> set[str]:
        engine = await self.engine()
        return store.find_pausable_containers(await engine.volumes(), self.name)

    async def _up(self, auto: bool, report: Report) -> None:
        ready = await self._create_nodes(auto, report)
        warnings = await self._access.apply_filters(await self.engine(), ready, to_open=self._settings.open_network)
        for warning in warnings:
            report(f"{warning}\n")

    async def _start_or_recreate(self, start: Callable[[Report], Awaitable[None]], report: Report) -> None:
        await self._containers.fetch()
        if self._containers.outdated:
            await self._up(False, report)
        else:
            await start(report)

    async def _update_image(self, report: Report) -> None:
        """Build the image again if it is of another release or architecture."""
        if await find_mismatch(await self.engine(), self._settings.image):
            async with _updating_image:
                await self.build(report)

    async def _create_nodes(self, auto: bool, report: Report) -> dict[str, FoundContainer]:
        engine = await self.engine()
        await self._update_image(report)
        taken: list[str] = []
        while True:
            settings, survey = await planning.check_plan(engine, self._settings, auto=auto, taken=taken)
            if outdated := create.find_outdated(lifecycle.by_node_name(survey.containers, settings)):
                report(f"{lifecycle.join_names(outdated)}: created by another release; recreating with the data\n")
                await lifecycle.remove_for_upgrade(engine, settings, report)
                continue
            if settings != self._settings:
                report(f"using {settings.prefix}1 to {settings.node_names[-1]} in {settings.subnet}.0/24\n")
                await self.configure(settings)
            if note := planning.describe_wider_route(settings, survey):
                report(f"{note}\n")
            # Saved first, so that the lab is found again if this console is killed.
            save_settings(settings)
            plan = plan_deployment(settings, await self._access.ensure_key())
            try:
                ready = await create.create(engine, settings, plan, survey, report, self._nodes.can_log_in)
                break
            except LabError as error:
                if error.kind != "subnet-taken":
                    raise
                # The engine lists a network only after it has created it.
                taken.append(settings.subnet)
        report("the console is connected to every node\n")
        await self._access.remove_other_pins(container.id for container in ready.values())
        await self._containers.fetch()
        await self._nodes.wait_for_hooks()
        return ready

    def _with_settings(
        self, function: Callable[[Engine, LabSettings, Report], Awaitable[None]]
    ) -> Callable[[Report], Awaitable[None]]:
        async def work(report: Report) -> None:
            await function(await self.engine(), self._settings, report)

        return work

    def _require_control(self) -> None:
        if self._read_only:
            raise LabError("This console is read-only.", fix="Press `T` to take control.")

    @contextlib.asynccontextmanager
    async def changing(self, doing: str, report: Report = report_nothing) -> AsyncGenerator[None, None]:
        """Hold the lab's change lock during the block, and wait for it if necessary; raises LabError.

        The lock is reentrant, so the block can run lab commands. `doing` describes the change to other processes.
        """
        self._require_control()
        engine = None
        # Without an engine there is nothing to lock. The command itself reports the missing engine.
        with contextlib.suppress(LabError):
            engine = await self.engine()
        change = self._lock.change(engine, doing, report, force=self._force) if engine else contextlib.nullcontext()
        async with change:
            yield

    async def _run(
        self, doing: str, work: Callable[[Report], Awaitable[None]], report: Report, *, finish_restore: bool = True
    ) -> None:
        """Run `work` with the lab's lock, after an interrupted snapshot or restore is completed; raises LabError.

        The work has a task of its own, so that neither a second cancellation nor a `report` that raises (on a closed
        terminal, for example) interrupts its clean-up.
        """
        stopped: asyncio.Future[None] = asyncio.Future()

        def forward(line: ReportLine) -> None:
            try:
                if not stopped.done():
                    report(line)
            except Exception as error:
                stopped.set_exception(error)

        async def run() -> None:
            async with self.changing(doing, forward):
                await self._repair_snapshots(forward, finish=finish_restore)
                await work(forward)

        task = asyncio.create_task(run(), name=f"command on {self.name}")
        try:
            await asyncio.wait({task, stopped}, return_when=asyncio.FIRST_COMPLETED)
            if stopped.done():
                stopped.result()
            else:
                task.result()
        finally:
            stopped.cancel()
            if task.cancel():
                try:
                    await finish_uncancelled(asyncio.wait({task}))
                finally:
                    if task.done() and not task.cancelled() and task.exception():
                        log.warning("a cancelled command also failed: %s", task.exception())
        if self._nodes.linked:
            await self._nodes.wait_for_connections()

    async def _recover(self, engine: Engine) -> None:
        survey = await planning.survey_engine(engine)
        recovered = await recorded_settings.recover_settings(engine, survey, self._settings)
        if recovered is None:
            return
        self._recoveries.extend(recovered.notices)
        await self.configure(replace(recovered, notices=()))
        if not self._read_only:
            save_settings(self._settings)
