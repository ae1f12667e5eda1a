"""Build the container image of the lab's nodes, and read the program versions and the release from its labels.

The *release* label has pghalab's version and a digest of the image's source files, so it shows an outdated image.
"""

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
from pghalab.lab.host.process import ProcessIdentity, this_process
from pghalab.lab.image.base_image import (
    LABEL,
    ensure_base,
    find_image,
    is_built_by_pghalab,
    labels_of,
    relabel,
    require_built_by_pghalab,
)
from pghalab.lab.image.builder import build_with_network, pack
from pghalab.lab.image.sources import list_sources
from pghalab.lab.lab_lock import HOLDER_LABEL
from pghalab.lab.types import LabError, ProgressReporter, Report
from pghalab.text import one_line

log = logging.getLogger(__name__)

CA_BUNDLE_PATH = "early/usr/local/share/ca-certificates/pghalab-extra.crt"
FIRST_BUILD_NOTICE = "the first build takes about 2 minutes on two cores, and downloads the distribution's packages\n"
"""The duration in this notice was measured with a nearby Debian mirror."""
NO_CACHE = "PGHALAB_NO_CACHE"
"""The variable that disables the build cache, to install current packages."""
VERSIONS_LABEL = "pghalab.versions"
PACKAGES_LABEL = "pghalab.packages"
VERSIONS_FILE = "/usr/share/pghalab/versions.json"
PHASES = 5
"""The number of progress stages: one for the base image, and one for each `phase` of the script `install-node`."""
_PHASE = re.compile(r"  ==> (.+)")


def ca_bundle(environment: Mapping[str, str] | None = None) -> Path | None:
    """Return the extra CA bundle for the build: `PGHALAB_CA_BUNDLE`, an existing `SSL_CERT_FILE`, or None.

    Raises LabError if the file in `PGHALAB_CA_BUNDLE` does not exist.
    """
    environment = os.environ if environment is None else environment
    if bundle := environment.get("PGHALAB_CA_BUNDLE", ""):
        if not Path(bundle).is_file():
            raise LabError(f"PGHALAB_CA_BUNDLE: there is no file {bundle}.", fix="Correct or unset the variable.")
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


def describe_other_architecture(api: Any, tag: str) -> str:
    """Return a sentence if the image is not for the engine's architecture, else an empty string; blocks."""
    image = find_image(api, tag)
    native = api.version()["Arch"]
    if not image or image["Architecture"] == native:
        return ""
    return f"The image {tag} is for {image['Architecture']}, but this machine needs {native}."


def describe_mismatch(api: Any, tag: str) -> str:
    """Return a sentence if the image is of another architecture or release, else an empty string; blocks."""
    if other_architecture := describe_other_architecture(api, tag):
        return other_architecture
    image = find_image(api, tag)
    release = labels_of(image).get(RELEASE_LABEL, "")
    if not image or is_current(release):
        return ""
    version = one_line(release.partition("+")[0])
    versions = "" if version in ("", __version__) else f": {version}, not {__version__}"
    return f"The image {tag} was built by another release of pghalab{versions}."


async def find_mismatch(engine: Engine, tag: str) -> str:
    """Return a message if the image is of another architecture or release, else an empty string; raises LabError."""
    return await engine.query("Inspecting the image", describe_mismatch, engine.api, tag)


async def build_image(engine: Engine, tag: str, report: Report, packages: Sequence[str] = ()) -> None:
    """Build the nodes' image and its base image, and report the build log; raises LabError that names the failed step.

    `packages` are Debian packages to add in a layer of their own. A cancellation stops the build on the engine.
    An up-to-date image is not rebuilt, because one from `docker load` lacks the base image and the build cache.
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
                f"The container engine aborted the build: {error}", fix="Check the engine: pghalab doctor"
            ) from error

    if not await engine.query("Looking for the image", _require_replaceable, engine.api, tag):
        report(FIRST_BUILD_NOTICE)
    if mismatch := await find_mismatch(engine, tag):
        report(f"{mismatch}\n")
    is_built = await engine.query("Inspecting the image", _is_built_with, engine.api, tag, packages)
    if mismatch or not is_built or os.environ.get(NO_CACHE):
        progress.next("getting Debian")
        try:
            await run_in_thread(work, report_line)
        except LabError as error:
            # Without a network, the right image file is the only fix.
            if mismatch:
                error.fix += f"\n{mismatch} If it came from a file, you can load the right one instead."
            raise
    await engine.call("Removing the containers of interrupted builds", _remove_abandoned_containers, engine.api)
    versions = await image_versions(engine, tag) or {}
    report_line("  " + ", ".join(f"{name} {version}" for name, version in versions.items()))
    report_line(f"{tag} is ready")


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
    """Return the Dockerfile instruction that installs extra Debian packages, without starting their services."""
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
        files[CA_BUNDLE_PATH] = bundle.read_bytes()
    api = open_client(cancel)
    # The labels are added in a separate step, because the versions are only known after the build.
    build_log = build_with_network(api, files, report, extra=1, nocache=bool(os.environ.get(NO_CACHE)))
    cancel.check()
    if not build_log.image_id:
        raise build_log.failure("the engine ended the build without a result")
    last = build_log.steps + 1
    report(f"step {last} of {last}: record the versions")
    text = _read_file(api, build_log.image_id, VERSIONS_FILE).strip()
    if parse_versions(text) is None:
        raise LabError(f"{VERSIONS_FILE} in the image contains no versions: {text[:200]}")
    before = _require_replaceable(api, tag)
    labels = {VERSIONS_LABEL: text, RELEASE_LABEL: current_release(), PACKAGES_LABEL: " ".join(packages)}
    relabel(api, build_log.image_id, tag, labels)
    remove_replaced_image(api, before)


def _is_built_with(api: Any, tag: str, packages: Sequence[str]) -> bool:
    """Whether the image is finished, and has exactly these extra packages."""
    labels = labels_of(find_image(api, tag))
    return VERSIONS_LABEL in labels and labels.get(PACKAGES_LABEL, "").split() == list(packages)


def _require_replaceable(api: Any, tag: str) -> str:
    """Return the ID of the image that a build replaces, or an empty string; raises LabError for a foreign image."""
    image = find_image(api, tag)
    if image:
        require_built_by_pghalab(tag, image)
    return str(image.get("Id", ""))


def remove_replaced_image(api: Any, image: str) -> None:
    """Remove the replaced image, unless a container uses it; blocks."""
    import docker.errors

    if not image:
        return
    try:
        details = api.inspect_image(image)
        if not details["RepoTags"] and is_built_by_pghalab(details):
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
