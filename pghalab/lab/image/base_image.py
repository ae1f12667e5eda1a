"""Get the Debian base of the nodes' container image: pull it, or fall back to creating it with debootstrap.

`api` is the Docker SDK's low-level client for the engine.
"""

from __future__ import annotations

import json
import logging
import os
import shlex
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, Any

from pghalab.lab.docker.tasks import Cancellation, open_client
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.host.environment import for_tools, has_tool
from pghalab.lab.host.install import detect_system
from pghalab.lab.image.apt_sources import SUITE, debian_mirror, list_base_sources, read_sources
from pghalab.lab.image.builder import BuildLog, build
from pghalab.lab.image.download_errors import find_cause
from pghalab.lab.types import LabError, Report
from pghalab.text import one_line

log = logging.getLogger(__name__)

BASE_TAG = "pghalab-base:trixie"
REGISTRY_IMAGE = "debian:trixie-slim"
LABEL = {"pghalab.image": "1"}
BASE_LABELS = {**LABEL, "pghalab.base": "3"}
"""A base image without these labels is recreated, because old ones lack the sources of security updates."""
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
SCRATCH = Path("/var/tmp")
SOURCES_FILE = "etc/apt/sources.list"
EXCLUDED = (
    "var/cache/apt/*.bin",
    "var/cache/apt/archives/*.deb",
    "var/lib/apt/lists/*",
    "var/log/*",
    "usr/share/man/*",
    "usr/share/locale/*",
    "proc/*",
    "sys/*",
    "dev/*",
    # All documentation except the copyright files.
    "usr/share/doc/*/[!c]*",
    "usr/share/doc/*/c[!o]*",
    "usr/share/doc/*/co[!p]*",
)

Login = Mapping[str, str]
"""Registry credentials in the SDK's format; empty for none."""

_GET_DEBOOTSTRAP: dict[str, str] = {
    "debian": "apt-get install debootstrap debian-archive-keyring",
    "fedora": "dnf install debootstrap debian-keyring",
}


def ensure_base(report: Report, cancel: Cancellation) -> None:
    """Pull or create the base image `BASE_TAG` if it is missing; blocks, and raises LabError."""
    api = open_client(cancel)
    if BASE_LABELS.items() <= labels_of(find_image(api, BASE_TAG)).items():
        return
    # An existing image is the user's, and a pull would move its tag.
    if image := find_image(api, REGISTRY_IMAGE):
        _require_native(api, image)
        report(f"using {REGISTRY_IMAGE}, which the engine already has")
    elif pull_error := _try_pull(api, report, cancel):
        bootstrap(api, pull_error, report, cancel)
        return
    relabel(api, REGISTRY_IMAGE, BASE_TAG, BASE_LABELS)


def _require_native(api: Any, image: Mapping[str, Any]) -> None:
    """Raise LabError unless the pulled image has the engine's architecture. A Mac often has images for amd64."""
    native = api.version()["Arch"]
    if image.get("Architecture") != native:
        command = f"{find_client_command()} pull --platform linux/{native} {REGISTRY_IMAGE}"
        raise LabError(
            f"Your image {REGISTRY_IMAGE} is not for {native}. It was not changed.",
            fix=f"Replace it, then build again: {command}",
        )


def _try_pull(api: Any, report: Report, cancel: Cancellation) -> str:
    """Pull `REGISTRY_IMAGE`; return the cause of the last failure, or an empty string on success."""
    cause = ""
    for login in find_logins():
        try:
            pull(api, report, login)
            return ""
        except Exception as error:
            cancel.check()
            cause = _describe_pull_error(error)
            log.info("pulling %s: %s", REGISTRY_IMAGE, cause)
            report(f"pulling {REGISTRY_IMAGE} failed: {cause}")
    return cause


def _describe_pull_error(error: Exception) -> str:
    """Return the engine's explanation, without the SDK's status code and URL."""
    import docker.errors

    if isinstance(error, docker.errors.APIError) and error.explanation:
        return one_line(str(error.explanation))
    return one_line(str(error)) or repr(error)


def find_image(api: Any, tag: str) -> dict[str, Any]:
    """Return the `docker inspect` data of the image `tag`; empty if it does not exist. Blocks."""
    import docker.errors

    try:
        image: dict[str, Any] = api.inspect_image(tag)
    except docker.errors.NotFound:
        return {}
    return image


def labels_of(image: Mapping[str, Any]) -> dict[str, str]:
    """Return the labels of an inspected image."""
    return (image.get("Config") or {}).get("Labels") or {}


def is_built_by_pghalab(image: Mapping[str, Any]) -> bool:
    """Whether an inspected image was built by pghalab."""
    return LABEL.items() <= labels_of(image).items()


def require_built_by_pghalab(tag: str, image: Mapping[str, Any]) -> None:
    """Raise LabError if the inspected image was not built by pghalab."""
    if not is_built_by_pghalab(image):
        raise LabError(
            f"An image {tag} exists that pghalab did not build. It was not changed.",
            fix="Choose another name: pghalab build -i NAME, then pghalab up -i NAME",
            kind="taken",
        )


def find_logins() -> list[Login]:
    """Return the registry logins to try in order: the user's credentials, if readable, then anonymous access."""
    import docker.auth
    import docker.errors

    try:
        login = docker.auth.load_config().resolve_authconfig()
    except (docker.errors.DockerException, OSError, ValueError) as error:
        # For example, a credential helper is not installed.
        log.warning("pulling without registry credentials: %s", error)
        login = None
    return [login, {}] if login else [{}]


def pull(api: Any, report: Report, login: Login) -> None:
    """Pull `REGISTRY_IMAGE`; blocks, and raises LabError and the SDK's exceptions."""
    report(f"pulling {REGISTRY_IMAGE}")
    name, tag = REGISTRY_IMAGE.split(":")
    reported = set()
    for chunk in api.pull(name, tag=tag, stream=True, decode=True, auth_config=login):
        if "error" in chunk:
            raise LabError(str(chunk["error"]))
        line = " ".join(str(part) for part in (chunk.get("id"), chunk.get("status")) if part)
        # The engine repeats the status of a layer for each chunk.
        if line not in reported:
            reported.add(line)
            report(f"  {line}")


def relabel(api: Any, image: str, tag: str, labels: dict[str, str]) -> str:
    """Build the image `tag` as `image` plus labels, without a container; return its ID. Blocks, and raises LabError."""
    log_parser = BuildLog()
    # The option `labels` would cost an instruction for each.
    pairs = " ".join(f"{name}={json.dumps(value)}" for name, value in labels.items())
    for chunk in build(api, {"Dockerfile": f"FROM {image}\nLABEL {pairs}\n".encode()}, tag=tag):
        log_parser.feed(chunk)
    if not log_parser.image_id:
        raise LabError(f"The engine did not return the ID of the image {tag}.", fix="Try again: pghalab build")
    return log_parser.image_id


def bootstrap(api: Any, pull_error: str, report: Report, cancel: Cancellation) -> None:
    """Create a minimal Debian with debootstrap and import it; needs root, blocks, and raises LabError."""
    host_sources = read_sources()
    require_debootstrap(host_sources, pull_error)
    remove_leftovers()
    # The process ID in the name shows `remove_leftovers` whether the folder is still in use.
    folder = Path(tempfile.mkdtemp(prefix=f"pghalab-base.{os.getpid()}.", dir=SCRATCH))
    target = folder / "root"
    try:
        report(f"creating the base image with debootstrap from {debian_mirror(host_sources) or 'its default mirror'}")
        _run(debootstrap_command(target, host_sources), report, cancel)
        (target / SOURCES_FILE).write_text("".join(f"{line}\n" for line in list_base_sources(host_sources)))
        import_base(api, target, report, cancel)
    except LabError as error:
        # debootstrap does not report why a download has failed, but the engine does.
        raise LabError(f"{_describe_failed_pull(pull_error)}\n{error.what}", fix=error.fix) from error
    finally:
        remove_tree(folder)


def debootstrap_command(target: Path, host_sources: Sequence[str]) -> list[str]:
    """Return the command that installs a minimal Debian in `target`."""
    options = [f"--keyring={KEYRING}", "--variant=minbase", "--merged-usr"]
    if any(" https:" in line for line in list_base_sources(host_sources)):
        options.append("--include=ca-certificates")
    command = ["debootstrap", *options, SUITE, str(target)]
    if mirror := debian_mirror(host_sources):
        command.append(mirror)
    return command


def require_debootstrap(host_sources: Sequence[str], pull_error: str) -> None:
    """Raise LabError unless debootstrap can run, which needs root and Debian's keyring.

    The error includes `pull_error`, the reason why the base image could not be pulled, and commands that fix the
    problem.
    """
    is_installed = has_tool("debootstrap") and KEYRING.exists()
    is_root = os.geteuid() == 0
    if is_installed and is_root:
        return
    client = find_client_command()
    cause = find_cause([pull_error])
    fix = f"{cause.problem} {cause.pull_fix}" if cause else "Fix the cause"
    lines = [f"{fix}. Then pull the image, and build again: {client} pull {REGISTRY_IMAGE}"]
    if is_installed:
        lines.append(f"Without a registry, run this instead: {_format_manual_bootstrap(host_sources, client)}")
    # In WSL, the distribution decides how packages are installed.
    elif install := _GET_DEBOOTSTRAP.get(detect_system(release="")):
        sudo = "" if is_root else "sudo "
        lines.append(f"Without a registry, install debootstrap and Debian's keyring instead: {sudo}{install}")
    raise LabError(_describe_failed_pull(pull_error), fix="\n".join(lines))


def _describe_failed_pull(pull_error: str) -> str:
    return f"Cannot pull the base image {REGISTRY_IMAGE}: {pull_error.rstrip('.')}."


def _format_manual_bootstrap(host_sources: Sequence[str], client: str) -> str:
    """Return the commands with which a user who is not root creates the base image."""
    target = Path("/var/tmp/pghalab-base")
    changes = " ".join(f"--change 'LABEL {name}={value}'" for name, value in BASE_LABELS.items())
    return (
        f"sudo {shlex.join(debootstrap_command(target, host_sources))} && "
        f"printf '%s\\n' {shlex.join(list_base_sources(host_sources))} | sudo tee {target / SOURCES_FILE} && "
        f"sudo tar -C {target} -c . | {client} import {changes} - {BASE_TAG}"
    )


def _run(command: list[str], report: Report, cancel: Cancellation) -> None:
    # With setpriv, debootstrap is terminated if this program is killed.
    if has_tool("setpriv"):
        command = ["setpriv", "--pdeathsig", "TERM", "--", *command]
    last = ""
    with subprocess.Popen(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        start_new_session=True,
        env=for_tools(),
    ) as process:

        def kill() -> None:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)

        cancel.on_cancel(kill)
        assert process.stdout is not None
        for line in process.stdout:
            last = line.strip() or last
            report(f"  {line.rstrip()}")
    cancel.check()
    if process.returncode != 0:
        raise LabError(
            f"debootstrap failed: {last}",
            fix="Check its output above, your network and the free disk space. Behind a proxy, set http_proxy.",
        )


def import_base(api: Any, root: Path, report: Report, cancel: Cancellation) -> None:
    """Create the base image from a folder with a Debian system; raises LabError."""
    report(f"importing {BASE_TAG}")
    excluded = [f"--exclude=./{pattern}" for pattern in EXCLUDED]
    command = ["tar", "-C", str(root), "--numeric-owner", "--one-file-system", *excluded, "-c", "."]
    changes = [f"LABEL {name}={value}" for name, value in BASE_LABELS.items()]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        # Podman ignores the argument `tag`.
        answer = api.import_image_from_stream(
            _read_blocks(process.stdout, process, cancel), repository=BASE_TAG, changes=changes
        )
    if not find_image(api, BASE_TAG):
        raise LabError(f"The engine could not import the base image: {str(answer).strip()[-300:]}")


def _read_blocks(source: IO[bytes], process: subprocess.Popen[bytes], cancel: Cancellation) -> Iterator[bytes]:
    """Yield the archive in blocks; an exception aborts the upload, so that no incomplete image is imported."""
    try:
        while block := source.read(1 << 20):
            cancel.check()
            yield block
        if process.wait() != 0:
            raise LabError("Packing the base image failed.", fix="Check the free disk space: df -h /var/tmp")
    finally:
        if process.poll() is None:
            process.kill()


def remove_leftovers() -> None:
    """Remove the temporary debootstrap folders that killed builds have left behind."""
    for folder in SCRATCH.glob("pghalab-base.*"):
        owner = folder.name.split(".")[1]
        if owner.isdigit() and not Path(f"/proc/{owner}").exists():
            remove_tree(folder)


def remove_tree(folder: Path) -> None:
    """Unmount and remove a debootstrap folder; keep it if a file system in it cannot be unmounted."""
    for mounted in reversed(mounts_below(folder, Path("/proc/self/mounts").read_text(errors="replace"))):
        subprocess.run(["umount", "--lazy", mounted], check=False, capture_output=True)
    if mounts_below(folder, Path("/proc/self/mounts").read_text(errors="replace")):
        log.warning("%s was not removed: a file system is mounted in it", folder)
        return
    shutil.rmtree(folder, ignore_errors=True)


def mounts_below(folder: Path, mounts: str) -> list[str]:
    """Return the mount points in a folder, outer ones first, from the text of /proc/self/mounts."""
    entries = (line.split() for line in mounts.splitlines())
    points = [fields[1] for fields in entries if len(fields) > 1]
    return sorted(point for point in points if point.startswith(f"{folder}/"))
