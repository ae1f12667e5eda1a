"""Find the container engine's address in the same way as the docker command.

`DOCKER_HOST` has priority, then the context in `DOCKER_CONTEXT`, then the one selected with `docker context use`. The
SDK's `ContextAPI` is not used, because it falls back to the default socket if the context or config.json is missing.
"""

from __future__ import annotations

import hashlib
import logging
import os
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from pghalab.lab.host import files
from pghalab.lab.host.environment import has_tool
from pghalab.lab.host.paths import find_home
from pghalab.lab.types import LabError

if TYPE_CHECKING:
    from docker.tls import TLSConfig

log = logging.getLogger(__name__)

DEFAULT_URL = "unix:///var/run/docker.sock"
DEFAULT_CONTEXT = "default"
"""The built-in context: `DOCKER_HOST`, else the default socket."""


@dataclass(frozen=True, slots=True)
class EngineAddress:
    """The URL of the container engine, and the setting from which it was taken."""

    url: str = DEFAULT_URL
    setting: Literal["", "DOCKER_HOST", "DOCKER_CONTEXT", "currentContext"] = ""
    """Empty for the default socket."""
    context: str = ""
    """The name of the Docker context, empty for the built-in one."""
    skip_tls_verify: bool = False

    def __str__(self) -> str:
        """Return `unix:///run/colima.sock (Docker context colima)`."""
        source = f"Docker context {self.context}" if self.context else self.setting
        return f"{self.url} ({source})" if source else self.url

    @property
    def socket(self) -> Path:
        """The path of the engine's socket, for a URL that begins with `unix://`."""
        return Path(self.url.removeprefix("unix://"))

    @property
    def is_podman(self) -> bool:
        """Whether the socket's path is one of Podman's. The package podman-docker links the default socket to it."""
        if not self.url.startswith("unix://"):
            return False
        target = Path(os.path.realpath(self.socket))
        return target.name.startswith("podman") or target.parent.name == "podman"

    @property
    def reset_command(self) -> str:
        """A command, valid in any shell, that switches to the default socket; empty if that is already in use."""
        if self.setting == "currentContext":
            return f"docker context use {DEFAULT_CONTEXT}"
        return f"env -u {self.setting} pghalab doctor" if self.setting else ""

    @property
    def certificates(self) -> Path:
        """The folder with ca.pem, cert.pem and key.pem."""
        if self.context:
            return config_folder() / "contexts" / "tls" / _folder_name(self.context) / "docker"
        return Path(os.environ.get("DOCKER_CERT_PATH", "") or find_home() / ".docker")

    def tls(self) -> TLSConfig | Literal[False]:
        """Return the TLS settings for the SDK; raises its TLSParameterError if a certificate is missing."""
        from docker.tls import TLSConfig
        from docker.utils import kwargs_from_env

        if not self.context:
            tls: TLSConfig | Literal[False] = kwargs_from_env().get("tls", False)
            return tls
        ca = self.certificates / "ca.pem"
        certificate = self.certificates / "cert.pem"
        key = self.certificates / "key.pem"
        if not (self.skip_tls_verify or ca.exists() or certificate.exists()):
            return False
        return TLSConfig(
            client_cert=(str(certificate), str(key)) if certificate.exists() else None,
            ca_cert=str(ca) if ca.exists() else None,
            verify=not self.skip_tls_verify,
        )


def resolve() -> EngineAddress:
    """Return the address of the engine that the docker command would use; raises LabError if it cannot be used."""
    address = _find()
    if address.url.startswith("ssh://"):
        what = (
            f"Cannot use the engine at {address}, because it is on another host and the nodes' ports are local to it."
        )
        fix = f"To use this machine's engine: {address.reset_command}"
        raise LabError(what, fix=fix, kind="engine-settings")
    return address


def find_client_command() -> str:
    """Return the start of a command that reaches the engine from the user's shell: `docker` or `podman`."""
    try:
        address = resolve()
    except LabError:
        return "docker"
    has_only_podman = has_tool("podman") and not has_tool("docker")
    if not address.is_podman and not has_only_podman:
        return "docker"
    if _is_own_file(address.socket):
        return "podman"
    # podman ignores DOCKER_HOST, and would use this user's own images and containers.
    return shlex.join(["podman", "--url", address.url])


def _is_own_file(path: Path) -> bool:
    try:
        return path.stat().st_uid == os.geteuid()
    except OSError:
        return False


def _find() -> EngineAddress:
    if host := os.environ.get("DOCKER_HOST", ""):
        return EngineAddress(host, "DOCKER_HOST")
    if name := os.environ.get("DOCKER_CONTEXT", ""):
        return _from_context(name, "DOCKER_CONTEXT")
    return _from_context(_current_context(), "currentContext")


def config_folder() -> Path:
    """The folder with the settings of the docker command."""
    return Path(os.environ.get("DOCKER_CONFIG", "") or find_home() / ".docker")


def _current_context() -> str:
    path = config_folder() / "config.json"
    try:
        value = files.read_json(path)
    except FileNotFoundError:
        return DEFAULT_CONTEXT
    except (OSError, files.UnusableFile) as error:
        # The docker command also warns and uses the default socket.
        log.warning("cannot read %s: %s", path, error)
        return DEFAULT_CONTEXT
    name = value.get("currentContext") if isinstance(value, dict) else None
    return name if isinstance(name, str) and name else DEFAULT_CONTEXT


def _from_context(name: str, setting: Literal["DOCKER_CONTEXT", "currentContext"]) -> EngineAddress:
    if name == DEFAULT_CONTEXT:
        return EngineAddress()
    path = config_folder() / "contexts" / "meta" / _folder_name(name) / "meta.json"
    reset = EngineAddress(setting=setting).reset_command
    fix = f"List the contexts: docker context ls. To use this machine's engine: {reset}"
    try:
        endpoint: dict[str, Any] = files.read_json(path)["Endpoints"]["docker"]
        url = endpoint.get("Host") or DEFAULT_URL
        return EngineAddress(str(url), setting, name, bool(endpoint.get("SkipTLSVerify")))
    except FileNotFoundError as error:
        raise LabError(f"The Docker context {name} does not exist.", fix=fix, kind="engine-settings") from error
    except (OSError, files.UnusableFile, LookupError, TypeError, AttributeError) as error:
        what = f"Cannot read the Docker context {name} from {path}: {error}."
        raise LabError(what, fix=fix, kind="engine-settings") from error


def _folder_name(context: str) -> str:
    return hashlib.sha256(context.encode()).hexdigest()
