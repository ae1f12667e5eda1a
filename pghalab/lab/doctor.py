"""The checks of `pghalab doctor`: whether this machine can run the lab's containers, with a fix for each problem.

A *finding* is the result of one check.
"""

from __future__ import annotations

import asyncio
import os
import platform
import shutil
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pghalab.lab.deploy import access_control, lifecycle, subnets
from pghalab.lab.deploy.create import find_outdated
from pghalab.lab.deploy.planning import survey_engine
from pghalab.lab.docker.client import Engine
from pghalab.lab.host import disk_space, engine_address, install, paths
from pghalab.lab.host.environment import describe_intercepted_keys
from pghalab.lab.host.permissions import suggest_access, suggest_state_folder
from pghalab.lab.image.build import find_mismatch, image_versions
from pghalab.lab.lab_lock import UNLOCK_ADVICE, fetch_controller, format_unlock_command, may_be_stale
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings, settings_file
from pghalab.lab.ssh import keys
from pghalab.lab.types import DoctorFinding, LabError
from pghalab.out import PLAIN_TERMINALS, is_terminal

MIN_API = (1, 41)
MIN_MEMORY = 2 * disk_space.GIB
"""Bytes of memory that five nodes with PostgreSQL and etcd need."""
MIN_REPORTED_MEMORY_BYTES = int(1.8 * disk_space.GIB)
"""A virtual machine with `MIN_MEMORY` reports less than that, because its kernel reserves a part."""
SMALL_SCREEN = (80, 24)
ARCHITECTURES = {"x86_64": "amd64", "amd64": "amd64", "aarch64": "arm64", "arm64": "arm64"}


async def check_machine(settings: LabSettings) -> list[DoctorFinding]:
    """Run all checks of this machine and the lab; a check that cannot run counts as failed."""
    findings = [
        DoctorFinding("python", True, f"{platform.python_version()} on {platform.system()} {platform.machine()}"),
        *check_terminal(os.environ, shutil.get_terminal_size(), is_terminal()),
        check_state_folder(),
        *check_key_files(settings),
    ]
    lab = LocalLab(settings, read_only=True)
    try:
        try:
            engine = await lab.engine()
        except LabError as error:
            return [explain_missing_engine(error), *findings, *check_disk(None)]
        return [
            *await _check_engine(engine, lab.settings),
            *findings,
            await check_lab_lock(engine, lab.name),
            *await check_access(lab),
        ]
    except LabError as error:
        return [
            DoctorFinding("engine", False, error.what, error.fix or "Check the engine's log."),
            *findings,
            *check_disk(None),
        ]
    finally:
        await lab.close()


def explain_missing_engine(error: LabError) -> DoctorFinding:
    """Return the failed finding for an engine that cannot be reached, with advice that fits the error."""
    if error.kind == "no-engine":
        advice = install.suggest_for_this_system()
    elif error.kind == "no-permission":
        advice = install.suggest_socket_access(engine_address.resolve().socket)
    else:
        advice = install.Advice(error.fix, "")
    return DoctorFinding("engine", False, error.what, advice.fix, advice.command)


async def check_lab_lock(engine: Engine, lab: str) -> DoctorFinding:
    """Report which process holds the lab's lock. The check fails if the lock may be stale."""
    holder = await fetch_controller(engine, lab)
    if holder is None:
        return DoctorFinding("driver", True, "no console controls the lab")
    if may_be_stale(lab, holder):
        text = f"locked by {holder}, which cannot be checked from here"
        return DoctorFinding("driver", False, text, UNLOCK_ADVICE, format_unlock_command(lab))
    return DoctorFinding("driver", True, f"controlled by {holder}, which {holder.doing}")


async def check_access(lab: LocalLab) -> list[DoctorFinding]:
    """Check that this console can log in to every running node."""
    try:
        await lab.open()
        await lab.wait_for_connections()
        running = [container.name for container in await lab.containers() if container.state == "running"]
    except LabError as error:
        return [DoctorFinding("access", False, error.what, error.fix)]
    if not running:
        return [DoctorFinding("access", True, "no node is running")]
    reasons: dict[tuple[str, str], list[str]] = {}
    for name in running:
        node = lab.nodes[name]
        if node.link != "up":
            reasons.setdefault((node.link_error.what, node.link_error.fix), []).append(node.name)
    if not reasons:
        return [DoctorFinding("access", True, f"connected to {', '.join(running)}")]
    return [
        DoctorFinding("access", False, f"{', '.join(names)}: {what}", fix) for (what, fix), names in reasons.items()
    ]


async def _check_engine(engine: Engine, settings: LabSettings) -> list[DoctorFinding]:
    info, version, image = await asyncio.gather(
        engine.info(),
        engine.query("Reading the engine's version", engine.client.version),
        _check_image(engine, settings),
    )
    return [
        check_engine_version(version),
        check_architecture(str(info.get("Architecture", ""))),
        check_memory(int(info.get("MemTotal", 0))),
        *check_disk(info),
        image,
        *await _check_releases(engine, settings),
        await _check_subnet(engine, settings),
        *await _check_filters(engine, settings),
    ]


def check_engine_version(version: Mapping[str, Any]) -> DoctorFinding:
    """Check the version of the engine's API."""
    version_text = f"{version.get('Version', '?')} (API {version.get('ApiVersion', '?')}) on {version.get('Os', '?')}"
    api = tuple(int(part) for part in str(version.get("ApiVersion", "0")).split(".") if part.isdigit())
    if api < MIN_API:
        return DoctorFinding(
            "engine", False, version_text, "Update the engine: the lab needs Docker Engine 20.10 or later."
        )
    return DoctorFinding("engine", True, version_text)


def check_architecture(name: str) -> DoctorFinding:
    """Check that the image can be built for the engine's architecture."""
    if name in ARCHITECTURES:
        return DoctorFinding("architecture", True, ARCHITECTURES[name])
    return DoctorFinding("architecture", False, name or "unknown", "Use a machine with amd64 or arm64.")


def check_memory(total: int) -> DoctorFinding:
    """Check that the engine has enough memory for five nodes."""
    size = f"{total / disk_space.GIB:.1f} GiB"
    if total >= MIN_REPORTED_MEMORY_BYTES:
        return DoctorFinding("memory", True, size)
    return DoctorFinding("memory", False, size, f"Give the engine at least {MIN_MEMORY // disk_space.GIB} GiB.")


def check_disk(info: Mapping[str, Any] | None) -> list[DoctorFinding]:
    """Check the free disk space of the lab's state folder and, if known, of the engine."""
    try:
        required = disk_space.required_bytes()
        spaces = disk_space.measure_free_space(info)
    except (LabError, OSError) as error:
        return [DoctorFinding("disk", False, str(error), "Fix the setting or the folder that the message names.")]
    findings = []
    for space in spaces:
        text = f"{space.free / disk_space.GIB:.1f} GiB free for {space.what} ({space.path})"
        if space.free >= required:
            findings.append(DoctorFinding("disk", True, text))
        else:
            fix = f"Free some space: the lab needs {required / disk_space.GIB:.1f} GiB."
            findings.append(
                DoctorFinding("disk", False, text, fix, f"{engine_address.find_client_command()} system df")
            )
    return findings


async def _check_image(engine: Engine, settings: LabSettings) -> DoctorFinding:
    versions = await image_versions(engine, settings.image)
    if versions is None:
        # An image of this name without the versions was not built by pghalab.
        return DoctorFinding("image", False, f"{settings.image} does not exist yet", "Build it.", "pghalab build")
    if mismatch := await find_mismatch(engine, settings.image):
        return DoctorFinding("image", False, mismatch, "Build it again, or load the right image file.", "pghalab build")
    text = ", ".join(f"{name} {version}" for name, version in versions.items())
    return DoctorFinding("image", True, f"{settings.image}: {text}")


async def _check_releases(engine: Engine, settings: LabSettings) -> list[DoctorFinding]:
    outdated = find_outdated(await lifecycle.fetch_nodes(engine, settings))
    if not outdated:
        return []
    found = f"{', '.join(outdated)}: created by another pghalab release"
    return [DoctorFinding("nodes", False, found, "Recreate them with their data.", "pghalab up")]


async def _check_subnet(engine: Engine, settings: LabSettings) -> DoctorFinding:
    survey = await survey_engine(engine)
    holders = survey.holders(settings.name)
    conflict = subnets.find_conflict(settings, holders)
    network = survey.network(settings.name)
    if conflict is not None and survey.has_data(settings.name):
        fix = "The lab's data is tied to this subnet. Free the addresses."
        return DoctorFinding("subnet", False, f"{settings.subnet}.0/24 is in use by {conflict.who}", fix)
    if conflict is not None:
        free = subnets.find_free_subnet(settings, holders)
        fix = f"Use the next free subnet, {free}." if free else "Choose another subnet with -s."
        command = f"pghalab up -s {free}" if free else ""
        return DoctorFinding("subnet", False, f"{settings.subnet}.0/24 is in use by {conflict.who}", fix, command)
    return DoctorFinding("subnet", True, f"{settings.subnet}.0/24 is {'in use by this lab' if network else 'free'}")


async def _check_filters(engine: Engine, settings: LabSettings) -> list[DoctorFinding]:
    nodes = await lifecycle.fetch_nodes(engine, settings)
    running = {name: container for name, container in nodes.items() if container.state == "running"}
    states = await asyncio.gather(*(access_control.read_filter(engine, container.id) for container in running.values()))
    return check_packet_filters(dict(zip(running, states, strict=True)), to_open=settings.open_network)


def check_packet_filters(states: Mapping[str, str], *, to_open: bool) -> list[DoctorFinding]:
    """Check that the nodes' firewalls match the lab's setting; return no finding if no node is running.

    `states` has the firewall state of each running node. `to_open` means that the user has chosen to allow connections
    from outside the lab.
    """
    if not states:
        return []
    warnings = access_control.filter_warnings(states)
    if not warnings:
        text = "only the nodes can connect to each other; others can only try to log in by SSH, which needs a key"
        if to_open:
            return [
                DoctorFinding(
                    "reach", False, f"{text}, although the lab is set to be open", "Open it.", "pghalab up --open"
                )
            ]
        return [DoctorFinding("reach", True, text)]
    # The user opened the lab, so the warnings are expected.
    if to_open:
        return [DoctorFinding("reach", True, warning) for warning in warnings]
    fix = "Close the lab as described, or open it on purpose: pghalab up --open"
    return [DoctorFinding("reach", False, warning, fix) for warning in warnings]


def check_key_files(settings: LabSettings) -> list[DoctorFinding]:
    """Check that other users cannot read the SSH key and the settings."""
    key = paths.lab_folder(settings.name) / keys.KEY_NAME
    try:
        return [_check_private_file("ssh key", key), _check_private_file("settings", settings_file(settings.name))]
    except OSError as error:
        problem = f"{error.filename}: {error.strerror}"
        return [DoctorFinding("ssh key", False, problem, suggest_access(key, paths.state_root()))]


def _check_private_file(what: str, path: Path) -> DoctorFinding:
    if not path.exists():
        return DoctorFinding(what, True, f"{path} will be created with the lab")
    mode = stat.S_IMODE(path.stat().st_mode)
    if mode & 0o077:
        return DoctorFinding(
            what, False, f"{path} has mode {mode:04o}", "Remove the access of other users.", f"chmod 600 '{path}'"
        )
    return DoctorFinding(what, True, f"{path} ({mode:04o})")


def check_state_folder() -> DoctorFinding:
    """Check that the state folder is writable, without writing to it."""
    root = paths.state_root()
    existing = disk_space.find_existing(root)
    if existing.is_dir() and os.access(existing, os.W_OK | os.X_OK):
        return DoctorFinding(
            "state folder", True, str(root) if existing == root else f"{root} will be created when needed"
        )
    if existing == root and existing.is_dir():
        # Progress and settings are here, so another folder would hide them.
        return DoctorFinding("state folder", False, f"{existing} is not writable", suggest_access(root, root))
    why = "is not a folder" if not existing.is_dir() else "is not writable"
    fix = "Set PGHALAB_STATE_DIR to a writable folder."
    return DoctorFinding("state folder", False, f"{existing} {why}", fix, suggest_state_folder(paths.find_home()))


def check_terminal(environ: Mapping[str, str], size: os.terminal_size, is_terminal: bool) -> list[DoctorFinding]:
    """Check the size and the type of the terminal, if there is one."""
    if not is_terminal:
        return [DoctorFinding("terminal", True, "the output is not a terminal")]
    findings = [_check_terminal_size(size), _check_terminal_type(environ)]
    if withheld_keys := describe_intercepted_keys(environ):
        findings.append(DoctorFinding("terminal keys", True, withheld_keys))
    return findings


def _check_terminal_size(size: os.terminal_size) -> DoctorFinding:
    min_columns, min_lines = SMALL_SCREEN
    text = f"{size.columns}x{size.lines}"
    if size.columns < min_columns or size.lines < min_lines:
        return DoctorFinding(
            "terminal size", False, text, f"Enlarge the terminal to at least {min_columns}x{min_lines}."
        )
    return DoctorFinding("terminal size", True, text)


def _check_terminal_type(environ: Mapping[str, str]) -> DoctorFinding:
    name = environ.get("TERM", "")
    is_plain = name in ("", *PLAIN_TERMINALS)
    if is_plain or "NO_COLOR" in environ:
        colours = "no colours"
    elif environ.get("COLORTERM") in ("truecolor", "24bit"):
        colours = "24-bit colour"
    else:
        colours = "256 colours or fewer"
    text = f"TERM={name or '(unset)'}, {colours}"
    if is_plain:
        fix = "The console needs a terminal with cursor control. Open another one, or if yours has it:"
        return DoctorFinding("terminal type", False, text, fix, "export TERM=xterm-256color")
    return DoctorFinding("terminal type", True, text)


def all_ok(findings: list[DoctorFinding]) -> bool:
    """Whether all checks passed."""
    return all(finding.ok for finding in findings)
