"""The entries of the lab menu, which are in the command palette too.

They create, change and remove the lab.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

from pghalab.lab.host.paths import find_current_folder
from pghalab.lab.settings import LabSettings, save_settings
from pghalab.lab.types import Report
from pghalab.session.backend import Backend, SessionLab
from pghalab.session.lab_tasks import export

if TYPE_CHECKING:
    from pghalab.session.session import Session


@dataclass(frozen=True)
class MenuEntry:
    """An entry of the lab menu. It runs a command on the lab, starts work in the session, or opens a dialog."""

    title: str
    description: str
    run: Callable[[Any, Report], Awaitable[None]] | None = None
    """Runs the command, given the lab (real or recorded) and a callback for progress lines."""
    start: Callable[[Session], object] | None = None
    dialog: Literal["", "settings", "name", "snapshot", "lesson", "undo"] = ""
    warning: str = ""
    """The text of the confirmation dialog; empty if there is none."""
    changes: bool = True
    """Whether the command changes the lab. If so, a read-only console may not run it."""


async def _export(lab: SessionLab, report: Report) -> None:
    await export(lab.settings, find_current_folder(), report)


MENU_ENTRIES = (
    MenuEntry(
        "Build image", "skips the parts that have not changed", lambda lab, report: lab.build(report), changes=False
    ),
    MenuEntry("Create nodes", "and start them", lambda lab, report: lab.up(report)),
    MenuEntry(
        "Create on free subnet", "if the lab's addresses are in use", lambda lab, report: lab.up(report, auto=True)
    ),
    MenuEntry(
        "Create with settings…",
        "choose nodes, names, network and image",
        lambda lab, report: lab.up(report),
        dialog="settings",
    ),
    MenuEntry("Start nodes", "and resume paused ones", lambda lab, report: lab.start(report)),
    MenuEntry("Stop nodes", "their data is kept", lambda lab, report: lab.stop(report)),
    MenuEntry(
        "Restart nodes",
        "stops all services on them",
        lambda lab, report: lab.restart(report),
        warning="This restarts every node. All services on them stop.",
    ),
    MenuEntry("Save snapshot…", "of the lab and your progress", dialog="name"),
    MenuEntry("Manage snapshots…", "restore or remove one", dialog="snapshot"),
    MenuEntry(
        "Run prerequisites",
        "builds the cluster that the open step needs",
        start=lambda session: session.operations.prepare(),
        warning="This starts what has stopped, ends an unfinished lesson, and runs the missing steps.",
    ),
    MenuEntry("Export lab", "as Compose file and shell script", _export, changes=False),
    MenuEntry("Restart this lesson…", "and revert its changes", dialog="lesson"),
    MenuEntry("Undo…", "a restart, a restore or a reset", dialog="undo"),
    MenuEntry(
        "Reset progress",
        "of the whole course, not the lab",
        start=lambda session: session.operations.reset_progress(),
        warning="This resets all steps, pages and answers of the course. The lab is not changed. You can undo this.",
    ),
    MenuEntry(
        "Remove nodes",
        "but keep their data",
        lambda lab, report: lab.rm(report),
        warning="This removes the containers. Their volumes are kept.",
    ),
    MenuEntry(
        "Remove data",
        "of removed nodes",
        lambda lab, report: lab.rmvolumes(report),
        warning="This deletes the lab's data. Remove its nodes first. You cannot undo this.",
    ),
    MenuEntry(
        "Remove lab",
        "nodes and network, but keep the data",
        lambda lab, report: lab.down(report),
        warning="This removes the lab's containers and network. Its volumes are kept.",
    ),
    MenuEntry(
        "Remove all",
        "nodes, network, data and snapshots",
        lambda lab, report: lab.down(report, volumes=True),
        warning="This deletes the whole lab with its data and snapshots. You cannot undo this.",
    ),
)


def find_entry(title: str) -> MenuEntry:
    """Return the entry with this title."""
    return next(entry for entry in MENU_ENTRIES if entry.title == title)


def start_entry(session: Session, entry: MenuEntry, settings: LabSettings | None = None) -> bool:
    """Run an entry, after applying `settings` to the lab if given. Return False, with a notice, if it is refused."""
    if entry.start is not None:
        return bool(entry.start(session))
    run = entry.run
    assert run is not None

    async def command(backend: Backend, report: Report) -> None:
        if settings is not None:
            await backend.lab.configure(settings)
            save_settings(settings)
        await run(backend.lab, report)

    return session.task_runner.run_lab_command(entry.title, command, changes=entry.changes)
