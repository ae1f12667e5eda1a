"""Export a lab's containers, network and volumes as a compose file or a shell script that works without pghalab."""

from __future__ import annotations

import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any

import yaml

from pghalab.lab.deploy.planning import (
    CAPABILITIES,
    KEY_VARIABLE,
    Deployment,
    NodeSpec,
    VolumeSpec,
    plan_deployment,
)
from pghalab.lab.docker.resources import LAB_LABEL, SSH_PORT
from pghalab.lab.host import files
from pghalab.lab.host.paths import lab_folder, state_dir
from pghalab.lab.settings import LabSettings, save_settings
from pghalab.lab.ssh.keys import ensure_console_key, public_key
from pghalab.lab.types import LabError

_GIVE_KEY = "set it to the public key that may log in as root"


def plan_export(settings: LabSettings, *, read_only: bool = False) -> Deployment:
    """Return the deployment to export, and save the lab's settings, so that pghalab knows the exported password.

    With `read_only`, nothing is saved and no SSH key is created. If there is no key, the exported file requires one in
    an environment variable. Raises LabError.
    """
    # Compose offers to recreate a volume whose labels differ from those in an earlier export.
    settings = replace(settings, purpose="")
    if read_only:
        return plan_deployment(settings, public_key(lab_folder(settings.name)) or "")
    save_settings(settings)
    return plan_deployment(settings, ensure_console_key(state_dir(settings.name)))


def write_file(path: Path, text: str, *, force: bool, executable: bool = False) -> None:
    """Write a file that only the user can read, because exports contain passwords.

    Raises LabError if it cannot be written, or if it exists and `force` is not set.
    """
    if path.exists() and not force:
        raise LabError(f"{path} already exists.", fix="Move the file, or add --force to overwrite it.")
    try:
        files.write_atomic(path, text, 0o700 if executable else 0o600)
    except OSError as error:
        raise LabError(f"Cannot write {path}: {error.strerror}.") from error


def to_compose_file(deployment: Deployment) -> str:
    """Return the deployment as a compose file, for `docker compose` and docker-compose 1.27 or later.

    The compose specification requires no version
    (https://github.com/compose-spec/compose-spec/blob/main/04-version-and-name.md).
    """
    document: dict[str, Any] = {
        "services": _escape_dollars({node.name: _to_service(node) for node in deployment.nodes}),
        "networks": {
            "lab": {
                "name": deployment.network.name,
                "labels": dict(deployment.network.labels),
                "ipam": {
                    "config": [
                        {
                            "subnet": deployment.network.subnet,
                            "gateway": deployment.network.gateway,
                            "ip_range": deployment.network.ip_range,
                        }
                    ]
                },
            }
        },
        "volumes": {volume.name: {"name": volume.name, "labels": dict(volume.labels)} for volume in deployment.volumes},
    }
    head = (
        f"# Compose file for the lab {deployment.lab}. It contains the password of the postgres superuser.\n"
        f"# docker compose -p {deployment.lab} -f THIS-FILE up -d\n"
    )
    if not _has_key(deployment):
        for service in document["services"].values():
            service["environment"][KEY_VARIABLE] = f"${{{KEY_VARIABLE}:?{_GIVE_KEY}}}"
    return head + yaml.safe_dump(document, sort_keys=False, default_flow_style=False, width=10_000)


def _has_key(deployment: Deployment) -> bool:
    return all(dict(node.environment)[KEY_VARIABLE] for node in deployment.nodes)


def _to_service(node: NodeSpec) -> dict[str, Any]:
    return {
        "image": node.image,
        # The image was built here and is in no registry.
        "pull_policy": "never",
        "container_name": node.container,
        "hostname": node.name,
        "environment": dict(node.environment),
        "labels": dict(node.labels),
        "cap_add": list(CAPABILITIES),
        "pids_limit": node.limits.processes,
        "mem_limit": node.limits.memory,
        "memswap_limit": node.limits.memory,
        "restart": "no",
        "ports": [f"127.0.0.1::{SSH_PORT}"],
        "volumes": [f"{volume}:{path}" for volume, path in node.mounts],
        "networks": {"lab": {"ipv4_address": node.address, "aliases": list(node.aliases)}},
    }


def _escape_dollars(value: Any) -> Any:
    """Double every `$` in a value, because compose would expand it as a variable."""
    if isinstance(value, str):
        return value.replace("$", "$$")
    if isinstance(value, dict):
        return {key: _escape_dollars(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [_escape_dollars(entry) for entry in value]
    return value


def to_shell_script(deployment: Deployment) -> str:
    """Return a POSIX shell script that creates, starts, stops and removes the deployment with docker commands."""
    quote = shlex.quote
    label = f"{LAB_LABEL}={deployment.lab}"
    network = deployment.network
    make_network = (
        f"docker network create --subnet {network.subnet} --gateway {network.gateway} "
        f"--ip-range {network.ip_range} --label {quote(label)} {quote(network.name)}"
    )
    make_volumes = "\n".join(
        f"    made volume {quote(volume.name)} || docker volume create {_format_labels(volume)} {quote(volume.name)}"
        for volume in deployment.volumes
    )
    make_nodes = "\n".join(
        f"    made container {quote(node.container)} || {_format_create_command(node)}" for node in deployment.nodes
    )
    require_key = f'    : "${{{KEY_VARIABLE}:?{_GIVE_KEY}}}"\n    export {KEY_VARIABLE}\n'
    return _SCRIPT.format(
        lab=deployment.lab,
        label=quote(label),
        secrets="\n".join(
            f"export {key}={quote(value)}" for key, value in deployment.nodes[0].environment if key in _SECRET
        ),
        nodes=" ".join(quote(node.container) for node in deployment.nodes),
        volumes=" ".join(quote(volume.name) for volume in deployment.volumes),
        network=quote(network.name),
        make_network=make_network,
        make_volumes=make_volumes,
        make_nodes=make_nodes,
        need_key="" if _has_key(deployment) else require_key,
    )


def _format_labels(labelled: NodeSpec | VolumeSpec) -> str:
    return " ".join(f"--label {shlex.quote(f'{key}={value}')}" for key, value in labelled.labels)


def _format_variable(name: str, value: str) -> str:
    if name in _SECRET or not value:
        # docker takes the value from the script's environment.
        return f"-e {name}"
    return "-e " + shlex.quote(f"{name}={value}")


def _format_create_command(node: NodeSpec) -> str:
    quote = shlex.quote
    words = [
        "docker create",
        f"--name {quote(node.container)}",
        f"--hostname {quote(node.name)}",
        *(f"--cap-add {capability}" for capability in CAPABILITIES),
        f"--pids-limit {node.limits.processes}",
        f"--memory {node.limits.memory} --memory-swap {node.limits.memory}",
        f"--network {quote(node.network)}",
        f"--ip {node.address}",
        *(f"--network-alias {quote(alias)}" for alias in node.aliases),
        f"-p 127.0.0.1::{SSH_PORT}",
        _format_labels(node),
        *(_format_variable(name, value) for name, value in node.environment),
        *(f"-v {quote(f'{volume}:{path}')}" for volume, path in node.mounts),
        quote(node.image),
    ]
    return " \\\n        ".join(words)


_SECRET = ("PGHALAB_PASSWORD",)

_SCRIPT = """\
#!/bin/sh
# Docker commands for the lab {lab}. This file contains the password of the postgres superuser.
# Only objects with the label {label} are changed or removed.
set -eu

label={label}
nodes="{nodes}"
volumes="{volumes}"
network={network}
# Exported, because every user of this machine can read docker's command line.
{secrets}

usage() {{
    echo "usage: $0 create|start|stop|restart|rm|rmvolumes|down [-f]"
    echo "  create     create the missing network, volumes and containers"
    echo "  start, stop, restart   start, stop or restart the containers"
    echo "  rm         remove the containers, keep the volumes; other files, such as backups, are lost"
    echo "  rmvolumes  remove the volumes"
    echo "  down [-f]  remove the containers and the network, with -f also the volumes"
}}

# made KIND NAME: succeed if the object exists and belongs to this lab; exit if it belongs to something else.
made() {{
    labels=.Labels
    [ "$1" != container ] || labels=.Config.Labels
    owner=$(docker "$1" inspect -f "{{{{index $labels \\"${{label%%=*}}\\"}}}}" "$2" 2>/dev/null) || return 1
    [ "$owner" = "${{label#*=}}" ] && return 0
    echo "The $1 $2 exists, but is not part of this lab. It was not changed." >&2
    exit 1
}}

# existing KIND NAME...: print the names that exist and belong to this lab.
existing() {{
    kind=$1
    shift
    for name in "$@"; do
        if (made "$kind" "$name" 2>/dev/null); then echo "$name"; fi
    done
}}

create() {{
{need_key}    for name in $nodes; do made container "$name" || :; done
    for name in $volumes; do made volume "$name" || :; done
    made network "$network" || {make_network}
{make_volumes}
{make_nodes}
}}

each() {{
    found=$(existing container $nodes)
    if [ -z "$found" ]; then
        echo "This lab has no containers. Create them: $0 create" >&2
        exit 1
    fi
    # One at a time: Docker 20.10 can hang if two containers leave a network at once.
    for name in $found; do docker "$@" "$name"; done
}}

remove_containers() {{
    found=$(existing container $nodes)
    for name in $found; do docker rm -f -v "$name"; done
}}

remove_volumes() {{
    found=$(existing volume $volumes)
    [ -z "$found" ] || docker volume rm $found
}}

case ${{1-}} in
    create) create ;;
    start | stop | restart) each "$1" ;;
    rm) remove_containers ;;
    rmvolumes) remove_volumes ;;
    down)
        case ${{2-}} in
            "" | -f) ;;
            *)
                usage >&2
                exit 2
                ;;
        esac
        remove_containers
        if [ -n "$(existing network "$network")" ]; then docker network rm "$network"; fi
        [ "${{2-}}" != -f ] || remove_volumes
        ;;
    -h | --help | help) usage ;;
    *)
        usage >&2
        exit 2
        ;;
esac
"""
