"""Copy the files of a course to the nodes: `files/usr/local/bin/report` becomes `/usr/local/bin/report`.

Courses are written with default node names and addresses. In text files, these are replaced with the lab's own.
"""

from __future__ import annotations

import asyncio
import base64
import io
import logging
import tarfile
from pathlib import Path
from typing import Final

from pghalab.course.models import Course
from pghalab.course.templating import LabNames
from pghalab.lab.host.junk_files import is_junk_file
from pghalab.lab.types import Container, Lab, LabError, LinkChanged, Node

FOLDER: Final = "files"
MAX_TOTAL_BYTES: Final = 5_000_000
"""The most bytes of all files."""
_EXTRACT: Final = "base64 -d | tar -xzf - -C / --no-same-owner --keep-directory-symlink"
_log = logging.getLogger(__name__)


def list_node_files(folder: Path) -> dict[str, Path]:
    """Return a course's files by their path on the nodes.

    Symlinks are skipped, as they could point out of the course.
    """
    root = folder / FOLDER
    if root.is_symlink() or not root.is_dir():
        return {}
    paths = sorted(
        path for path in root.rglob("*") if path.is_file() and not path.is_symlink() and not is_junk_file(path)
    )
    return {path.relative_to(root).as_posix(): path for path in paths if path.resolve().is_relative_to(root.resolve())}


def list_course_files(course: Course) -> dict[str, Path]:
    """Return the files of a course and of the course that it extends. For the same path, the extending course wins."""
    folders = dict.fromkeys(lesson.path.parent for lesson in course.lessons)
    return {name: path for folder in folders for name, path in list_node_files(folder).items()}


def pack_files(files: dict[str, Path], names: LabNames) -> str:
    """Return the files as a base64 tar.gz, with the lab's names filled in; raises LabError if they are too large."""
    packed = io.BytesIO()
    size = 0
    # The nodes are on this machine, so a smaller archive would not arrive sooner.
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=1) as archive:
        for name, path in files.items():
            size += path.stat().st_size
            if size > MAX_TOTAL_BYTES:
                raise LabError(f"The files of the course are larger than {MAX_TOTAL_BYTES / 1e6:g} MB.")
            content = _adapt(path.read_bytes(), names)
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755 if content.startswith(b"#!") or path.stat().st_mode & 0o100 else 0o644
            archive.addfile(entry, io.BytesIO(content))
    return base64.b64encode(packed.getvalue()).decode()


def _adapt(content: bytes, names: LabNames) -> bytes:
    """Return a text file with the lab's names, and without the carriage returns that break scripts."""
    try:
        text = content.decode("utf-8-sig")
    except UnicodeDecodeError:
        return content
    return content if "\0" in text else names.adapt_command(text.replace("\r\n", "\n")).encode()


class NodeFiles:
    """Copies the files of a course to each node, again after the node was created or restarted."""

    def __init__(self, course: Course, lab: Lab) -> None:
        self._lab = lab
        self._files = list_course_files(course)
        self._nodes_with_files: set[str] = set()
        self._failed_nodes: set[str] = set()
        """The nodes on which `tar` has failed, for example on a full disk."""
        self._copying = asyncio.Lock()
        self._unsubscribe = lab.subscribe(self._on_change) if self._files else lambda: None

    def _on_change(self, change: LinkChanged | Container) -> None:
        if isinstance(change, LinkChanged) and change.link != "up":
            self._nodes_with_files.discard(change.node)
            self._failed_nodes.discard(change.node)

    def close(self) -> None:
        """Unsubscribe from the changes of the nodes' connections."""
        self._unsubscribe()

    def forget_failures(self) -> None:
        """Let the next `copy` retry the nodes on which `tar` has failed."""
        self._failed_nodes.clear()

    async def copy(self, names: LabNames) -> None:
        """Copy the files to the connected nodes that lack them. Errors are logged.

        The next call retries a node that was unreachable. A failed `tar` is retried only after `forget_failures` or a
        reconnect, because checks call this every few seconds.
        """
        if not self._files or not self._list_nodes_without_files():
            return
        async with self._copying:
            try:
                packed = await asyncio.to_thread(pack_files, self._files, names)
            except (LabError, OSError) as error:
                _log.warning("cannot read the files of the course: %s", error)
                return
            await asyncio.gather(*(self._copy_to(node, packed) for node in self._list_nodes_without_files()))

    def _list_nodes_without_files(self) -> list[Node]:
        skipped = self._nodes_with_files | self._failed_nodes
        return [node for name, node in self._lab.nodes.items() if node.link == "up" and name not in skipped]

    async def _copy_to(self, node: Node, packed: str) -> None:
        try:
            result = await node.run(_EXTRACT, stdin=packed)
        except LabError as error:
            _log.info("cannot copy the files of the course to %s: %s", node.name, error)
            return
        if result.exit_status:
            _log.warning("cannot copy the files of the course to %s: %s", node.name, result.stderr)
            self._failed_nodes.add(node.name)
        else:
            self._nodes_with_files.add(node.name)
