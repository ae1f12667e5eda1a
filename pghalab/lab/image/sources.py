"""The source files of the nodes' container image, which form its Docker build context."""

from __future__ import annotations

from pathlib import Path

from pghalab.lab.host.junk_files import is_junk_file

IMAGE_FOLDER = Path(__file__).resolve().parents[2] / "image"
ROOT = "rootfs/"
"""The folder of the build context that is copied to the root of a node."""
PACKAGE = "usr/local/lib/pghalab/node_programs/"
"""The directory on a node in which the package `pghalab/image/node_programs` is installed."""


def list_sources() -> dict[str, Path]:
    """Return the files of the build context by their path in it."""
    paths = (path for pattern in ("*", "early/**/*", f"{ROOT}**/*") for path in IMAGE_FOLDER.glob(pattern))
    files = {path.relative_to(IMAGE_FOLDER).as_posix(): path for path in paths if path.suffix != ".py"}
    package = IMAGE_FOLDER / "node_programs"
    files |= {f"{ROOT}{PACKAGE}{path.relative_to(package).as_posix()}": path for path in package.rglob("*.py")}
    return {name: path for name, path in sorted(files.items()) if path.is_file() and not is_junk_file(path)}
