"""Build the nodes' image and read its versions."""

from __future__ import annotations

import hashlib
import json
import logging
import os
import re
import shlex
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from pghalab import __version__
from pghalab.lab.docker import resources
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import RELEASE_LABEL
from pghalab.lab.docker.tasks import Cancellation, open_client, run_in_thread
from pghalab.lab.host.environment import proxies
from pghalab.lab.host.process import ProcessIdentity, this_process
from pghalab.lab.image.base_image import LABEL, ensure_base, find_image, is_own, labels_of, relabel, require_own
from pghalab.lab.image.builder import BuildLog, build, pack
from pghalab.lab.image.sources import list_sources
from pghalab.lab.lab_lock import HOLDER_LABEL
from pghalab.lab.types import LabError, ProgressReporter, Report

log = logging.getLogger(__name__)

CA_PLACE = "early/usr/local/share/ca-certificates/pghalab-extra.crt"
FIRST_BUILD_NOTICE = "the first build takes about 2 minutes on two cores, and downloads the distribution's packages\n"
"""Measured with a nearby mirror."""
NO_CACHE = "PGHALAB_NO_CACHE"
"""The variable that disables the build cache, to install current packages."""
VERSIONS_LABEL = "pghalab.versions"
VERSIONS_FILE = "/usr/share/pghalab/versions.json"
PHASES = 5
"""The base image, and each `phase` of the script `install-node`."""
_PHASE = re.compile(r"  ==> (.+)")


def ca_bundle(environment: Mapping[str, str] | None = None) -> Path | None:
    """Return the extra CA bundle for the build: `PGHALAB_CA_BUNDLE`, an existing `SSL_CERT_FILE`, or None.

    Raises LabError if the file in `PGHALAB_CA_BUNDLE` does not exist.
    """
    environment = os.environ if environment is None else environment
    if bundle := environment.get("PGHALAB_CA_BUNDLE", ""):
        if not Path(bundle).is_file():
            raise LabError(f"PGHALAB_CA_BUNDLE: there is no file {bundle}.", todo="Correct or unset the variable.")
        return Path(bundle)
    default_bundle = environment.get("SSL_CERT_FILE", "")
    return Path(default_bundle) if default_bundle and Path(default_bundle).is_file() else None


def image_files() -> dict[str, bytes]:
    """Return the files of the build context by path."""
    return {name: path.read_bytes() for name, path in list_sources().items()}


@cache
def current_release() -> str:
    """Return pghalab's version and a digest of the image's files: `0.2.0+1f0c3a5b7d9e`."""
    digest = hashlib.sha256(pack(image_files()).getvalue()).hexdigest()
    return f"{__version__}+{digest[:12]}"


def is_current(release: str) -> bool:
    """Whether an image with this release label was built from the current files."""
    return release.partition("+")[2] == current_release().partition("+")[2]


async def build_image(engine: Engine, tag: str, report: Report, packages: Sequence[str] = ()) -> None:
    """Build the nodes' image and its base image, and report the build log; raises LabError that names the failed step.

    `packages` are Debian packages to add in a layer of their own. A cancellation stops the build on the engine.
    Unchanged steps come from the cache.
    """

    progress = ProgressReporter(report, PHASES)

    def report_line(line: str) -> None:
        if match := _PHASE.fullmatch(line):
            progress.next(match[1], f"{line}\n")
        else:
            report(f"{line}\n")

    def work(send: Report, cancel: Cancellation) -> None:
        try:
            ensure_base(send, cancel)
            cancel.check()
            _build_nodes_image(tag, packages, send, cancel)
        except LabError:
            raise
        except Exception as error:
            log.info("building %s", tag, exc_info=True)
            raise LabError(
                f"The container engine aborted the build: {error}", todo="Check the engine: pghalab doctor"
            ) from error

    if not await engine.query("Looking for the image", _require_free, engine.api, tag):
        report(FIRST_BUILD_NOTICE)
    progress.next("getting Debian")
    await run_in_thread(work, report_line)


async def image_versions(engine: Engine, tag: str) -> Mapping[str, str] | None:
    """Return the program versions from the image's label, or None if it is missing; raises LabError."""
    return await engine.query("Inspecting the image", _read_versions, engine.api, tag)


def _read_versions(api: Any, tag: str) -> dict[str, str] | None:
    return parse_versions(labels_of(find_image(api, tag)).get(VERSIONS_LABEL, ""))


def parse_versions(text: str) -> dict[str, str] | None:
    """Parse the label with the versions; None if it is empty or invalid."""
    try:
        versions = json.loads(text)
    except ValueError:
        return None
    if not isinstance(versions, dict) or not versions:
        return None
    return {str(name): str(version) for name, version in versions.items()}


def add_packages(packages: Sequence[str]) -> str:
    """Return the instruction that installs more packages, without starting their services."""
    names = shlex.join(packages)
    return (
        "\nRUN printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d \\\n"
        f" && apt-get update -q && apt-get install -y -q --no-install-recommends {names} \\\n"
        " && rm -rf /usr/sbin/policy-rc.d /var/lib/apt/lists/* /var/cache/apt/*\n"
    )


def _build_nodes_image(tag: str, packages: Sequence[str], report: Report, cancel: Cancellation) -> None:
    files = image_files()
    if packages:
        files["Dockerfile"] += add_packages(packages).encode()
    bundle = ca_bundle()
    if bundle is not None:
        files[CA_PLACE] = bundle.read_bytes()
    api = open_client(cancel)
    # The labels are added in a separate step, because the versions are only known after the build.
    build_log = BuildLog(extra=1)
    for chunk in build(api, files, forcerm=True, buildargs=proxies(), nocache=bool(os.environ.get(NO_CACHE))):
        for line in build_log.feed(chunk):
            report(line)
    cancel.check()
    if not build_log.image_id:
        raise build_log.failure("the engine ended the build without a result")
    last = build_log.steps + 1
    report(f"step {last} of {last}: record the versions")
    if not _is_labelled(api, tag, build_log.image_id):
        text = _read_file(api, build_log.image_id, VERSIONS_FILE).strip()
        if parse_versions(text) is None:
            raise LabError(f"{VERSIONS_FILE} in the image contains no versions: {text[:200]}")
        before = _require_free(api, tag)
        relabel(api, build_log.image_id, tag, {VERSIONS_LABEL: text, RELEASE_LABEL: current_release()})
        remove_replaced_image(api, before)
    _remove_abandoned_containers(api)
    versions = _read_versions(api, tag) or {}
    report("  " + ", ".join(f"{name} {version}" for name, version in versions.items()))
    report(f"{tag} is ready")


def _is_labelled(api: Any, tag: str, built: str) -> bool:
    """Whether the image `tag` is this build with its labels."""
    image = find_image(api, tag)
    labels = labels_of(image)
    if VERSIONS_LABEL not in labels or not is_current(labels.get(RELEASE_LABEL, "")):
        return False
    # Podman leaves out "sha256:" here.
    parent = str(image.get("Parent", "")).removeprefix("sha256:")
    return bool(api.inspect_image(built)["Id"].removeprefix("sha256:") == parent)


def _require_free(api: Any, tag: str) -> str:
    """Return the ID of the image that a build replaces, or an empty string; raises LabError for a foreign image."""
    image = find_image(api, tag)
    if image:
        require_own(tag, image)
    return str(image.get("Id", ""))


def remove_replaced_image(api: Any, image: str) -> None:
    """Remove the replaced image, unless a container uses it; blocks."""
    import docker.errors

    if not image:
        return
    try:
        details = api.inspect_image(image)
        if not details["RepoTags"] and is_own(details):
            api.remove_image(image)
    except docker.errors.APIError as error:
        log.info("cannot remove the previous image: %s", error)


def _read_file(api: Any, image: str, path: str) -> str:
    reader = this_process("is reading a file from an image")
    container = api.create_container(image, labels={**LABEL, HOLDER_LABEL: reader.to_json()})
    try:
        return resources.read_file(api, container["Id"], path)
    finally:
        api.remove_container(container["Id"], v=True, force=True)


def _remove_abandoned_containers(api: Any) -> None:
    """Remove the temporary containers of killed processes."""
    import docker.errors

    labels = [HOLDER_LABEL, *(f"{name}={value}" for name, value in LABEL.items())]
    for container in api.containers(all=True, filters={"label": labels}):
        reader = ProcessIdentity.from_json(container["Labels"][HOLDER_LABEL])
        if reader is None or reader.is_alive:
            continue
        try:
            api.remove_container(container["Id"], v=True, force=True)
        except docker.errors.APIError as error:
            log.info("cannot remove the container of an interrupted build: %s", error)
