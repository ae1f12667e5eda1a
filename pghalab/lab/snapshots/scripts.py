"""The shell scripts that take and restore snapshots, and the temporary container that copies volumes with them."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable
from contextlib import asynccontextmanager

from pghalab.image.node_programs.discovery import LOCAL_HOST_FUNCTION
from pghalab.lab.deploy.node_files import CHANGED, EXTRACT
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.docker.resources import READ_ONLY, READ_WRITE, FoundContainer
from pghalab.lab.settings import LabSettings
from pghalab.lab.snapshots.store import data_volume, snapshot_labels
from pghalab.lab.types import LabError

FOLDER = "/etc/pghalab/keys/.snapshot.$HOSTNAME"
"""The temporary folder for a node's saved files and service processes, on the volume that all nodes share.

Only root can write to that volume.
"""
FROM = "/lab"
"""The folder with the lab's volumes in the copy container."""
TO = "/snapshot"
"""The folder of the snapshot in the copy container."""
LISTS = "/tmp/pghalab.lists"
"""The folder in the copy container for the file listings that show which files changed during the copy."""
TIMED_OUT_STATUS = 124
"""The exit status of a copy that timed out."""

ROLE_TIMEOUT_SECONDS = 10.0
"""Seconds to wait for Patroni's role. A restore must know the leader to start it first."""

PROXIES = ("haproxy", "pgbouncer")
"""The programs of lesson 22 through which clients reach the leader."""
_SERVICES = " ".join(("etcd", "patroni", *PROXIES, "writer"))


def _build_leader_check(seconds: float) -> str:
    """Return a command that succeeds if the local Patroni holds the leader key; it tries HTTP, then HTTPS."""
    ask = f"curl -fsk -m {seconds:g} -o /dev/null"
    url = "$(local_host 8008):8008/primary"
    # Status 28 is a timeout: a frozen Patroni would not answer the second request either.
    return f"{{ {ask} http://{url} || {{ [ $? != 28 ] && {ask} https://{url}; }}; }}"


# Prints the name of each running service, and `leader` if Patroni holds the leader key. On a node root has no ptrace
# permission, so each process's environment, folder and open files are read as its own user. $1: when the container was
# created.
SAVE = f"""
set -eu
{LOCAL_HOST_FUNCTION}
umask 077
rm -rf {FOLDER}
mkdir {FOLDER}
for name in {_SERVICES}; do
    number=0
    for pid in $(pgrep -x $name); do
        parent=$(awk '$1 == "PPid:" {{ print $2 }}' /proc/$pid/status 2>/dev/null) || continue
        [ "$(cat /proc/$parent/comm 2>/dev/null)" != $name ] || continue
        user=$(stat -c %U /proc/$pid)
        as=""
        [ "$user" = root ] || as="setpriv --reuid $user --regid $user --clear-groups"
        folder={FOLDER}/$name.$number
        mkdir $folder
        echo "$user" >$folder/user
        cat /proc/$pid/cmdline >$folder/command
        $as cat /proc/$pid/environ >$folder/environment
        $as readlink /proc/$pid/cwd >$folder/cwd
        $as readlink /proc/$pid/fd/1 >$folder/output
        number=$((number + 1))
    done
    [ $number = 0 ] || echo $name
done
if {_build_leader_check(ROLE_TIMEOUT_SECONDS)}; then echo leader; fi
cd /
{CHANGED}
{{ printf 'etc/hosts\\0'; changed "$1"; }} | pack -f {FOLDER}/files.tar -T -
"""

# Removes the folders of all nodes, which share that volume.
FORGET = f"rm -rf {FOLDER.removesuffix('$HOSTNAME')}*"

# Restores the files outside the volumes of a new container. /etc/hosts is a mount, so it can be written but not
# replaced.
FILES = f"""
set -eu
{EXTRACT}
[ -f {FOLDER}/files.tar ] || exit 0
cd /
extract {FOLDER}/files.tar --exclude=etc/hosts
tar -xOf {FOLDER}/files.tar etc/hosts >/etc/hosts
"""

# Starts the service $1 with its previous user, folder, environment, arguments and output. A script is started without
# its interpreter, so that the process has the script's name. PGHALAB_* variables belong to the previous run. The
# writer, the sample workload, continues with the next row number after the snapshot.
START = f"""
set -eu
for folder in {FOLDER}/$1.*; do
    [ -d $folder ] || continue
    mapfile -d '' -t words <$folder/command
    mapfile -d '' -t environment <$folder/environment
    if [ "${{words[0]##*/}}" != $1 ] && [ "${{words[1]##*/}}" = $1 ]; then words=("${{words[@]:1}}"); fi
    if [ $1 = writer ] && [ "${{words[1]}}" = run ]; then words[1]=start; fi
    kept=()
    for each in "${{environment[@]}}"; do
        case $each in PGHALAB_* | WRITER_RESUMES=*) ;; *) kept+=("$each") ;; esac
    done
    [ $1 != writer ] || kept+=(WRITER_RESUMES=1)
    user=$(<$folder/user)
    as=()
    [ $user = root ] || as=(setpriv --reuid $user --regid $user --init-groups)
    cd "$(<$folder/cwd)" 2>/dev/null || cd /
    output=$(<$folder/output)
    setsid "${{as[@]}}" bash -c '
        output=$1
        shift
        [ -w "$output" ] || [ -w "${{output%/*}}" ] || output=/dev/null
        exec >>"$output" 2>&1 </dev/null
        exec env -i "$@"
    ' start "${{output% (deleted)}}" "${{kept[@]}}" "${{words[@]}}" </dev/null >/dev/null 2>&1 &
done
"""

# `wait_for_health PORT PATTERN...` succeeds as soon as a service's answer to `GET /health` has all patterns. It fails
# after a second or two, because a command in a container cannot be cancelled. bash sends the request itself: starting
# curl five times a second would take the processor from the service. A port with TLS does not answer that request.
_WAIT_FOR_HEALTH = (
    LOCAL_HOST_FUNCTION
    + r"""
trap '' PIPE
health_has() {
    local port=$1 answer='' host pattern
    shift
    host=$(local_host $port)
    {
        printf 'GET /health HTTP/1.0\r\n\r\n' >&3
        read -r -d '' -t 2 answer <&3 || true
    } 3<>/dev/tcp/$host/$port || return
    [[ $answer == HTTP/* ]] || answer=$(curl -sk -m 2 https://$host:$port/health)
    for pattern; do
        [[ $answer =~ $pattern ]] || return
    done
}
wait_for_health() {
    until health_has "$@"; do
        ((SECONDS < 2)) || return
        sleep 0.2
    done
}
"""
)

ETCD_ANSWERS = f"""{_WAIT_FOR_HEALTH}
wait_for_health 2379 '"health":"true"'
"""

# Patroni holds the leader key before PostgreSQL has recovered and accepts writes. `GET /patroni` has the same fields,
# but answers a second late while PostgreSQL is starting.
LEADS = f"""{_WAIT_FOR_HEALTH}
wait_for_health 8008 '"state": "running"' '"role": "primary"'
"""

# Succeeds if Patroni reports that PostgreSQL is running.
HEALTHY = f"""{_WAIT_FOR_HEALTH}
wait_for_health 8008 '"state": "running"'
"""

# In the copy container: prints the size of the lab's volumes and the free space for the snapshot, in bytes.
MEASURE = f"""
set -eu
du -s --block-size=1 {FROM} | cut -f 1
df --output=avail --block-size=1 {TO} | tail -n 1
"""

# Prints an entry for each file: fields that show a change, fields that a copy must preserve, and the path, which may
# contain anything but a null byte. The times of folders are irrelevant.
_ENTRIES = r"""
entries() {
    find . -mindepth 1 -type d -printf '0 0 d 0 0 %m %U %G %P\0' -o "$@" -printf '%i %C@ %y %s %T@ %m %U %G %P\0'
}
export LC_ALL=C
"""

# Copies most data while the nodes run; later changes are copied again. Files changed less than two seconds before the
# listing are left out of it, because they could change again without a new time.
COPY_FIRST = f"""
set -eu
mkdir -p {LISTS}
{_ENTRIES}
cd {FROM}
entries -not -newerct '2 seconds ago' 2>{LISTS}/gone | sort -z >{LISTS}/before
if ! ls | xargs -P 4 -I NAME cp -a --sparse=always --reflink=auto NAME {TO}/ 2>{LISTS}/errors; then
    if grep -vE 'No such file or directory|replaced while being copied' {LISTS}/errors; then exit 1; fi
fi
cd {TO}
entries | cut -z -d ' ' -f 3,9- | sort -z >{LISTS}/copied
"""

# Copies changes while the nodes are paused, and deletes removed files. Sparse copies save time and space for
# preallocated WAL files, which mostly contain zeros. $1: timeout in seconds.
COPY = f"""
changes() {{
    set -euo pipefail
    {_ENTRIES}
    cd {FROM}
    entries | sort -z >{LISTS}/now
    cut -z -d ' ' -f 3,9- {LISTS}/now | sort -z | comm -z -23 {LISTS}/copied - | cut -z -d ' ' -f 2- >{LISTS}/gone
    (cd {TO} && xargs -0 -r rm -rf -- <{LISTS}/gone)
    comm -z -13 {LISTS}/before {LISTS}/now >{LISTS}/changed
    sed -zn 's/^0 0 d //p' {LISTS}/changed | cut -z -d ' ' -f 6- >{LISTS}/folders
    tar -cf - --no-recursion --null -T {LISTS}/folders | tar -xpf - -C {TO}
    sed -z '/^0 0 d /d' {LISTS}/changed | cut -z -d ' ' -f 9- |
        xargs -0 -r -P 4 -n 16 cp -a --parents --remove-destination --sparse=always --reflink=auto -t {TO} --
}}
export -f changes
timeout $1 bash -c changes
"""

# Verifies the copy, writes it to disk and prints its size in bytes.
KEEP = f"""
set -euo pipefail
{_ENTRIES}
cd {TO}
cut -z -d ' ' -f 3- {LISTS}/now | sort -z >{LISTS}/wanted
entries | cut -z -d ' ' -f 3- | sort -z | comm -z -3 {LISTS}/wanted - | tr -d '\\t' >{LISTS}/differs
if [ -s {LISTS}/differs ]; then
    echo "the copy is not what was copied: $(head -z -n 1 {LISTS}/differs | tr '\\0\\n' '  ')"
    exit 1
fi
sync -f {TO}
du -s --block-size=1 {TO} | cut -f 1
"""

COPY_BACK = f"""
set -eu
cd {TO}
back() {{
    find {FROM}/$1 -mindepth 1 -maxdepth 1 -exec rm -rf -- {{}} +
    cp -a --sparse=always --reflink=auto {TO}/$1/. {FROM}/$1/
}}
export -f back
ls | xargs -P 4 -I NAME bash -euc 'back NAME'
"""


_NAME = "pghalab.{lab}.copies"


@asynccontextmanager
async def copy_container(
    engine: Engine, settings: LabSettings, name: str, volumes: Iterable[str], *, back: bool
) -> AsyncGenerator[str, None]:
    """Run a helper container that mounts `volumes` and the volume of the snapshot `name`, and yield its ID.

    `back` means a restore, for which the snapshot is mounted read-only. Without `back`, the `volumes` are mounted
    read-only. The container is removed when the block exits. Raises LabError.
    """
    api = engine.api
    snapshot_volume = data_volume(settings.name, name)
    created: list[str] = []

    def create_container() -> None:
        mode = READ_WRITE if back else READ_ONLY
        binds = {volume: {"bind": f"{FROM}/{volume}", "mode": mode} for volume in volumes}
        binds[snapshot_volume] = {"bind": TO, "mode": READ_ONLY if back else READ_WRITE}
        raw = api.create_container(
            settings.image,
            name=_NAME.format(lab=settings.name),
            entrypoint=["sleep", "infinity"],
            labels=snapshot_labels(settings.name, name),
            # Podman stops a container before removing it, and `sleep` ignores SIGTERM as the first process.
            stop_signal="SIGKILL",
            # The container needs no network.
            host_config=api.create_host_config(binds=binds, network_mode="none", restart_policy={"Name": "no"}),
        )
        created.append(str(raw["Id"]))

    try:
        await engine.call("Creating the copy container", create_container)
        await engine.call("Starting the copy container", api.start, created[0])
        yield created[0]
    finally:
        for container in created:
            await finish_uncancelled(remove_copy_container(engine, container))


async def remove_copy_container(engine: Engine, container: str) -> None:
    """Remove a copy container, if it exists; raises LabError."""
    await engine.remove("the copy container", engine.remove_container, container)


async def find_copy_containers(engine: Engine, lab: str) -> list[FoundContainer]:
    """Return the copy containers of a lab that other processes left behind; raises LabError."""
    name = _NAME.format(lab=lab)
    return [
        container for container in await engine.lab_containers(lab) if container.node is None and container.name == name
    ]


async def run_script(engine: Engine, container: str, script: str, *arguments: str) -> str:
    """Run a script in a container as root and return what it printed; raises LabError."""
    return await engine.run_in(container, ["/bin/bash", "-c", script, "pghalab", *arguments])


async def run_on_node(engine: Engine, name: str, container: FoundContainer, script: str, *arguments: str) -> str:
    """Run a script on a node, as `run_script` does; raises LabError that names the node."""
    try:
        return await run_script(engine, container.id, script, *arguments)
    except LabError as error:
        raise LabError(error.what, node=name, fix=error.fix, kind=error.kind) from error
