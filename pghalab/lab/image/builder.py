"""Send a build context to the build API of Docker or Podman, and parse the build log."""

from __future__ import annotations

import io
import re
import sys
import tarfile
import tempfile
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

from pghalab.lab.host.environment import proxies
from pghalab.lab.image.build_network import plan_network
from pghalab.lab.image.download_errors import find_cause
from pghalab.lab.types import LabError, Report
from pghalab.text import SEQUENCE, truncate

NO_LOGIN = '{"auths": {"registry.invalid": {}}}'
"""A Docker client configuration without credentials. It has a dummy registry, or the SDK would load the user's."""
LAST_LINES = 20
MAX_TEXT_CHARACTERS = 160
"""Characters of an instruction or an error that are shown."""
# Docker prints "Step 1/3 : FROM", Podman "STEP 1/3: FROM".
_STEP = re.compile(r"(?:Step|STEP) (\d+)/(\d+) ?: (.*)")
_CACHED = re.compile(r" ---> Using cache$|--> Using cache [0-9a-f]{64}$")
_BUILT = re.compile(r"Successfully built ([0-9a-f]{12,64})")
_NOISE = re.compile(
    # Docker
    r" ---> [0-9a-f]{12}$| ---> Running in |(Removing| ---> Removed) intermediate container "
    r"|Successfully (built|tagged) "
    # Podman
    r"|--> [0-9a-f]{11,12}$|[0-9a-f]{64}$|COMMIT( |$)"
)


def pack(files: Mapping[str, bytes]) -> io.BytesIO:
    """Pack files into a reproducible tar archive; files that begin with `#!` are executable."""
    packed = io.BytesIO()
    folders = {parent.as_posix() for name in files for parent in PurePosixPath(name).parents} - {"."}
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name in sorted(folders | set(files)):
            entry = tarfile.TarInfo(name)
            if name in files:
                content = files[name]
                entry.size = len(content)
                entry.mode = 0o755 if content.startswith(b"#!") else 0o644
                archive.addfile(entry, io.BytesIO(content))
            else:
                entry.type = tarfile.DIRTYPE
                entry.mode = 0o755
                archive.addfile(entry)
    packed.seek(0)
    return packed


def build(api: Any, files: Mapping[str, bytes], **options: Any) -> Iterator[dict[str, Any]]:
    """Build an image from these files and yield the engine's messages; blocks, and raises the SDK's exceptions.

    The base image exists, so that no registry credentials are needed. By default the SDK would send all of the user's
    credentials, and fail if a credential helper is missing.
    """
    with tempfile.NamedTemporaryFile("w", suffix=".json") as settings:
        settings.write(NO_LOGIN)
        settings.flush()
        api.reload_config(settings.name)
    yield from api.build(fileobj=pack(files), custom_context=True, rm=True, decode=True, **options)


def build_with_network(
    api: Any, files: Mapping[str, bytes], report: Report, extra: int = 0, **options: Any
) -> BuildLog:
    """Build with the host's proxies, and report each line; blocks, and raises LabError and the SDK's exceptions."""
    network = plan_network(proxies(), sys.platform, api.info())
    log = BuildLog(extra, network.proxy_hosts)
    arguments = dict(network.variables)
    for chunk in build(api, files, forcerm=True, buildargs=arguments, network_mode=network.mode, **options):
        for line in log.feed(chunk):
            report(line)
    return log


class BuildLog:
    """Convert the engine's build messages to lines for the user.

    `extra` is the number of steps that the caller runs after the build, which count in "step 3 of 12".
    """

    def __init__(self, extra: int = 0, proxy_hosts: Sequence[str] = ()) -> None:
        self.step = 0
        self.steps = 0
        self.instruction = ""
        self.image_id = ""
        """The ID of the built image; empty until the build has succeeded."""
        self._extra = extra
        self._proxy_hosts = proxy_hosts
        self._partial = ""
        self._tail: deque[str] = deque(maxlen=LAST_LINES)

    def feed(self, chunk: Mapping[str, Any]) -> list[str]:
        """Return the lines that this chunk completes; raises LabError if it reports a failure."""
        if "error" in chunk:
            self._close()
            raise self.failure(str(chunk["error"]))
        aux = chunk.get("aux")
        if isinstance(aux, Mapping) and aux.get("ID"):
            self.image_id = str(aux["ID"])
        output = self._partial + str(chunk.get("stream", ""))
        *complete, self._partial = output.split("\n")
        lines = [self._parse_line(line) for line in complete]
        return [line for line in lines if line is not None]

    def failure(self, error: str) -> LabError:
        """Return an error with the failed step, the last lines of its output, and the cause if they show one."""
        where = f"step {self.step} of {self.steps + self._extra}" if self.step else "its first step"
        lines = [f"Building the image failed in {where}: {truncate(self.instruction, MAX_TEXT_CHARACTERS)}"]
        lines += [f"  {line}" for line in self._tail]
        lines.append(truncate(remove_overwritten_text(error), MAX_TEXT_CHARACTERS))
        cause = find_cause(self._tail, self._proxy_hosts)
        if cause is None:
            return LabError("\n".join(lines), fix="Fix the cause, then try again.")
        # The console shows only the first line, and a terminal only the last ones.
        advice = f"{cause.problem} {cause.build_fix}."
        return LabError("\n".join([advice, *lines]), fix=advice)

    def _close(self) -> None:
        rest = self._partial
        self._partial = ""
        self._parse_line(rest)

    def _parse_line(self, raw: str) -> str | None:
        line = remove_overwritten_text(raw).rstrip()
        if match := _STEP.match(line):
            self.step = int(match[1])
            self.steps = int(match[2])
            self.instruction = match[3]
            self._tail.clear()
            return f"step {self.step} of {self.steps + self._extra}: {truncate(self.instruction, MAX_TEXT_CHARACTERS)}"
        if match := _BUILT.match(line):
            self.image_id = self.image_id or match[1]
        if _CACHED.match(line):
            return "  from the cache"
        if not line.strip() or _NOISE.match(line):
            return None
        self._tail.append(line)
        return f"  {line}"


def remove_overwritten_text(text: str) -> str:
    """Remove escape sequences, and text that was overwritten after a carriage return."""
    return SEQUENCE.sub("", text).rstrip("\r").rsplit("\r", 1)[-1]
