"""The image with which Docker's Swarm runs the servers of a class on other machines.

The image is a layer over the nodes' image, so that copying it to a machine transfers both. It contains the code of the
running pghalab and the class's course.
"""

from __future__ import annotations

import hashlib
from importlib import metadata
from pathlib import Path
from typing import Any

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.tasks import Cancellation, open_client, run_in_thread
from pghalab.lab.host.junk_files import is_junk_file
from pghalab.lab.image.base_image import find_image, labels_of, require_built_by_pghalab
from pghalab.lab.image.build import remove_replaced_image
from pghalab.lab.image.builder import build_with_network, pack
from pghalab.lab.types import Report

IMAGE = "pghalab-class"
CONTENT_LABEL = "pghalab.content"
"""A digest of the files from which the image was built."""
STATE_FOLDER = "/var/lib/pghalab"
COURSE_FOLDER = "/opt/pghalab/source/course"
_PACKAGE = Path(__file__).resolve().parents[2]
# The engine's folder is empty here. It is on the same disk, so its free space can be measured.
_DOCKERFILE = f"""\
FROM {{nodes}}
COPY requirements.txt constraints.txt /opt/pghalab/
RUN export PIP_CERT=/etc/ssl/certs/ca-certificates.crt PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 \\
 && python3 -m venv /opt/pghalab \\
 && /opt/pghalab/bin/pip install -q --progress-bar off -r /opt/pghalab/requirements.txt \\
        -c /opt/pghalab/constraints.txt \\
 && /opt/pghalab/bin/python -c 'import site; print(site.getsitepackages()[0])' >/tmp/packages \\
 && echo /opt/pghalab/source >"$(cat /tmp/packages)/pghalab.pth" \\
 && install -d /var/lib/docker {STATE_FOLDER} \\
 && rm /tmp/packages
ENV PGHALAB_STATE_DIR={STATE_FOLDER}
ENTRYPOINT ["tini", "--", "/opt/pghalab/bin/python", "-m", "pghalab"]
COPY source/ /opt/pghalab/source/
RUN /opt/pghalab/bin/python -m compileall -q /opt/pghalab/source
"""


async def build_class_image(engine: Engine, nodes: str, course: Path | None, report: Report) -> str:
    """Build the image unless it is current, and return its ID; raises LabError.

    `nodes` is the name of the nodes' image, `course` the folder of a course that is not built in.
    """
    image = ""

    def work(send: Report, cancel: Cancellation) -> None:
        nonlocal image
        image = _build(open_client(cancel), nodes, course, send)

    await run_in_thread(work, report)
    return image


def _build(api: Any, nodes: str, course: Path | None, report: Report) -> str:
    files = _list_files(course)
    files["Dockerfile"] = _DOCKERFILE.encode()
    base = find_image(api, nodes)
    require_built_by_pghalab(nodes, base)
    content = hashlib.sha256(str(base.get("Id", "")).encode() + pack(files).getvalue()).hexdigest()
    image = find_image(api, IMAGE)
    if image:
        require_built_by_pghalab(IMAGE, image)
        if labels_of(image).get(CONTENT_LABEL) == content:
            return str(image["Id"])
    files["Dockerfile"] = _DOCKERFILE.format(nodes=nodes).encode()
    build_with_network(api, files, report, tag=IMAGE, labels={CONTENT_LABEL: content})
    remove_replaced_image(api, str(image.get("Id", "")))
    return str(api.inspect_image(IMAGE)["Id"])


def _list_files(course: Path | None) -> dict[str, bytes]:
    """Return the files of the image by path: pghalab, its requirements, and the course."""
    # pip finds the requirements of other Python versions itself, and these versions were tested together.
    versions = {package.name: package.version for package in metadata.distributions() if package.name != "pghalab"}
    files = {
        "requirements.txt": "\n".join(sorted(metadata.requires("pghalab") or ())).encode(),
        "constraints.txt": "\n".join(f"{name}=={version}" for name, version in sorted(versions.items())).encode(),
    }
    folders = {"source/pghalab": _PACKAGE}
    if course is not None:
        folders["source/course"] = course
    for target, folder in folders.items():
        for path in sorted(folder.rglob("*")):
            if path.is_file() and path.suffix != ".pyc" and ".git" not in path.parts and not is_junk_file(path):
                files[f"{target}/{path.relative_to(folder).as_posix()}"] = path.read_bytes()
    return files
