"""The files of lesson 30's cluster, which are those of `pghalab export --real`, but asynchronous.

`python -m tests.support.course.inherited_files` writes them into the image again after a template was changed.
"""

import re

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.cluster.config_export import render_export

FOLDER = IMAGE_FOLDER / "rootfs/usr/share/pghalab/inherited"
SERVERS = "pgha4=192.168.50.13,pgha5=192.168.50.14"
ONLY_ETCD = "pgha1=192.168.50.10,pgha2=192.168.50.11,pgha3=192.168.50.12"
NAMES = (
    "patroni.service",
    "patroni.yaml",
    "pgbackrest-backup.service",
    "pgbackrest-backup.timer",
    "pgbackrest.conf",
    "pgha.sh",
)


def render():
    """Return the text of each file by its path. `inherited` replaces LAB_PASSWORD on the node."""
    files = render_export(SERVERS, ONLY_ETCD, backups="pgha5=192.168.50.14")
    passwords = re.compile(r"\b[0-9a-f]{48}\b")
    # The lesson's learner finds out that a failover can lose rows.
    return {
        path: passwords.sub("LAB_PASSWORD", text).replace("synchronous_mode: true", "synchronous_mode: false")
        for path, text in files.items()
        if path.startswith(("pgha4/", "pgha5/")) and path.partition("/")[2] in NAMES
    }


def main():
    """Write the files."""
    for path, text in render().items():
        target = FOLDER / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
