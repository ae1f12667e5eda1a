"""Preserve the files that a node has outside its volumes when its container is replaced.

They are saved as a tar archive on the volume that all nodes share. The node's next container extracts the archive.
"""

from __future__ import annotations

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import FoundContainer
from pghalab.lab.types import LabError

# Prints the paths that changed since the container was created, at $1 in seconds since 1970. Further arguments are
# more folders to search. Left out are the files that the engine or `node-start` writes for each container, and what
# belongs to the image's users and packages.
CHANGED = r"""
changed() {
    find etc home root srv usr/local var "${@:2}" -xdev \( \
        -path etc/hosts -o -path etc/hostname -o -path etc/resolv.conf -o -path etc/mtab \
        -o -path etc/pghalab -o -path 'etc/ssh/ssh_host_*' \
        -o -path '*/.ssh/authorized_keys' -o -path '*/.ssh/known_hosts*' \
        -o -path 'etc/passwd*' -o -path 'etc/group*' -o -path 'etc/*shadow*' -o -path 'etc/sub[ug]id*' \
        -o -path etc/alternatives -o -path etc/ld.so.cache -o -path var/lib/apt -o -path var/lib/dpkg \
        -o -path var/cache -o -path var/tmp -o -type s \
        \) -prune -o -newerct "@$1" -print0
}
pack() { tar -c --null --no-recursion --warning=no-file-changed --warning=no-file-removed "$@" || [ $? = 1 ]; }
"""

# Extracts the archive $1. tar cannot put a link in place of a folder that has files, so such a folder is removed first.
# Few archives have a link, and Python takes longer to start than tar to extract. Archives up to pghalab 0.9.0 contain
# that release's copies of the nodes' programs, which must not replace those of the image.
EXTRACT = r"""
make_room_for_links() {
    python3 - "$1" <<'END'
import os, shutil, sys, tarfile
with tarfile.open(sys.argv[1]) as archive:
    for member in archive:
        path = os.path.join("/", member.name)
        if member.issym() and os.path.isdir(path) and not os.path.islink(path):
            shutil.rmtree(path)
END
}
extract() {
    if tar -tvf "$1" | grep ^l >/dev/null; then make_room_for_links "$1"; fi
    tar --anchored --exclude={usr/local/lib/pghalab,etc/sudoers.d/pghalab} \
        --exclude=usr/local/bin/{acceptance,alerts,edit-yaml,failover-report,fault,firewall-rules,heal,inherited} \
        --exclude=usr/local/bin/{orders,power-off,second-site,shop,swap-cluster,tls,watch-commits,writer} \
        -xpf "$@" -C /
}
"""

_SAVED = "/etc/pghalab/keys/.files.$HOSTNAME"

# $1: the container's ID. An archive that this container has saved itself is outdated, and is not extracted.
RESTORE = f"""
set -eu
shopt -s nullglob
{EXTRACT}
for file in {_SAVED}.*.tar; do
    [ "$file" = {_SAVED}.$1.tar ] || extract "$file"
    rm "$file"
done
"""

# $1: the container's ID, $2: when it was created, then more folders to save.
# An earlier container's archive is extracted first.
SAVE = f"""{RESTORE}
umask 077
cd /
{CHANGED}
changed "${{@:2}}" | pack -f {_SAVED}.new -T -
mv {_SAVED}.new {_SAVED}.$1.tar
"""


async def save_files(engine: Engine, container: FoundContainer, *more_folders: str) -> None:
    """Archive the files that a running node has changed outside its volumes; raises LabError."""
    await _run(engine, container, SAVE, str(container.created), *more_folders)


async def restore_files(engine: Engine, container: FoundContainer) -> None:
    """Extract the archive of a node's previous container into its running one; raises LabError that names the node.

    An archive that this same container has saved is outdated, and is only deleted.
    """
    try:
        await _run(engine, container, RESTORE)
    except LabError as error:
        raise LabError(
            f"its files outside the volumes cannot be restored. {error.what}",
            node=container.name,
            fix="They remain saved. Try again: pghalab up",
            kind=error.kind,
        ) from error


async def _run(engine: Engine, container: FoundContainer, script: str, *words: str) -> None:
    await engine.run_in(container.id, ["/bin/bash", "-c", script, "pghalab", container.id, *words])
