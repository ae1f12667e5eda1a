"""Find etcd, Patroni and PostgreSQL on a node: their addresses, data directories, logs and logins.

Run `COMMAND` on the node, as root or postgres, and pass its output to `parse_services`. The values come from the
running processes. Only the logins, and the logs of a stopped program, come from the configuration files.
"""

from __future__ import annotations

import posixpath
import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from ipaddress import ip_address
from typing import Any, Final

import yaml

from .paths import ETCD_YAML, PATRONI_YAML, PGDATA

ETCD_PORT: Final = 2379
ETCD_PEER_PORT: Final = 2380
PATRONI_PORT: Final = 8008
POSTGRES_PORT: Final = 5432
LOOPBACK: Final = "localhost"
MAX_CONFIG_BYTES: Final = 65536
_LIBPQ_OPTIONS: Final = ("sslmode", "sslcert", "sslkey", "sslrootcert", "sslcrl", "gssencmode", "channel_binding")
_OUTPUT_FILES: Final = {
    "etcd": ("/var/log/etcd/etcd-standalone.log", "/var/log/journal/etcd.service.log"),
    "patroni": ("/var/log/patroni/patroni.out", "/var/log/journal/patroni.service.log"),
}
"""The files to which the lessons and `systemctl` send a program's output."""

LOCAL_HOST_FUNCTION: Final = """local_host() {
    local port sockets
    printf -v port %04X "$1"
    sockets=$(grep -hsE ":$port [0:]+ 0A " /proc/net/tcp /proc/net/tcp6) || true
    if [[ -z $sockets || $sockets =~ :\\ (0+|0100007F|0+1000000):$port ]]; then
        echo localhost
    else
        echo "$HOSTNAME"
    fi
}"""
"""Defines the shell function `local_host PORT`, which prints the host at which the node reaches its own service."""

USE_LOCAL_ETCD: Final = f"""{LOCAL_HOST_FUNCTION}
export ETCDCTL_ENDPOINTS=${{ETCDCTL_ENDPOINTS:-$(local_host {ETCD_PORT}):{ETCD_PORT}}}"""
"""Defines `local_host`, and points `etcdctl` to the node's own member unless the user's profile names other ones."""

# On a node, root lacks the ptrace permission that is needed to see the files of another user's process.
_OPEN_FILES_FUNCTION: Final = """open_files() {
    local as=()
    [ $EUID != 0 ] || [ -O /proc/$1 ] || as=(setpriv --reuid postgres --regid postgres --clear-groups)
    "${as[@]}" find /proc/$1/cwd /proc/$1/fd -lname '/*' ! -lname '/dev/*' ! -lname '* (deleted)' -printf '%f %l\\n'
} 2> /dev/null"""

PATRONI_LOG_FUNCTION: Final = f"""{_OPEN_FILES_FUNCTION}
patroni_log() {{
    local pid descriptor path log=
    pid=$(pgrep -o -x patroni) || return
    while read -r descriptor path; do
        case $descriptor:$path in 2:* | [3-9]*/patroni.log* | [12][0-9]*/patroni.log*) log=$path ;; esac
    done < <(open_files $pid)
    [ -n "$log" ] && echo "$log"
}}"""
"""Defines the shell function `patroni_log`, which prints the file to which the running Patroni logs, or fails."""

# Starting programs is slow on a node, so bash reads the files itself. Only regular files are read: a pipe may block.
COMMAND: Final = f"""{_OPEN_FILES_FUNCTION}
print_file() {{
    local text=
    [ ! -f "$2" ] || LC_ALL=C IFS= read -r -N {MAX_CONFIG_BYTES} text < "$2"
    printf '\\0%s\\n%s' "$1" "$text"
}} 2> /dev/null
declare -A pids
while read -r pid age state name; do
    [[ $state == Z* ]] || pids[$name]=${{pids[$name]-$pid $age}}
done < <(ps -C etcd,patroni,postgres -o pid=,etimes=,stat=,comm= --sort=start_time,pid)
if read -r pid < {PGDATA}/postmaster.pid && read -r name < /proc/$pid/comm && [ "$name" = postgres ]; then
    [ $pid = "${{pids[postgres]% *}}" ] || pids[postgres]="$pid $(ps -o etimes= -p $pid)"
fi 2> /dev/null
for name in "${{!pids[@]}}"; do
    files=$(open_files ${{pids[$name]%% *}})
    printf '\\0%s\\n%s\\n%s' $name "${{pids[$name]}}" "$files"
    if [[ $name = postgres && $files == 'cwd '* ]]; then
        read -r _ data <<< "$files"
        print_file postmaster.pid "$data/postmaster.pid"
        print_file current_logfiles "$data/current_logfiles"
    fi
done
print_file etcd.yaml {ETCD_YAML}
print_file patroni.yaml {PATRONI_YAML}
print_file patroni.dynamic.json {PGDATA}/patroni.dynamic.json
printf '\\0sockets\\n'
grep -hs ' 0A ' /proc/net/tcp /proc/net/tcp6
printf '\\0end\\n'"""
"""The shell script whose output `parse_services` reads. That output contains passwords."""


def list_local_hosts(address: str) -> tuple[str, str]:
    """Return the hosts at which a node with this address can reach a service of its own, in the order to try them.

    A node has no third address, so nothing listens on a port if both refuse. Patroni prefers the loopback address too.
    """
    return LOOPBACK, address


def normalize_path(path: str, directory: str = "/") -> str:
    """Return a path as an absolute one, without `.`, `..`, and doubled or trailing slashes."""
    return "/" + posixpath.normpath(posixpath.join(directory, path)).lstrip("/")


def is_same_path(first: str, second: str) -> bool:
    """Return whether two absolute paths are spellings of the same one. Symlinks are not followed."""
    return first.startswith("/") and second.startswith("/") and normalize_path(first) == normalize_path(second)


@dataclass(frozen=True, slots=True)
class Account:
    """A database role under `postgresql.authentication` in patroni.yaml."""

    user: str
    password: str = field(default="", repr=False)
    options: tuple[str, ...] = ()
    """More parameters for libpq, such as `sslmode='require'`."""


@dataclass(frozen=True, slots=True)
class Login:
    """A way for the Linux user postgres to log in to the server on its own node."""

    host: str
    """An address, or the directory of the Unix socket."""
    port: int
    user: str
    password: str = field(default="", repr=False)

    @property
    def uses_socket(self) -> bool:
        """Whether it goes through the Unix socket."""
        return self.host.startswith("/")

    @property
    def psql_command(self) -> str:
        """The psql command for this login, to which more options can be appended. It reads the password from stdin."""
        words = ["psql", "-Xw", "-h", self.host, "-p", str(self.port), "-U", self.user]
        return f"PGPASSWORD=$(cat) PGAPPNAME=pghalab {shlex.join(words)}"


@dataclass(frozen=True, slots=True)
class Service:
    """etcd, Patroni or PostgreSQL on a node."""

    port: int
    pid: int | None = None
    """The main process; None if the program is not running."""
    age: int = 0
    """Seconds since the start of that process."""
    addresses: tuple[str, ...] = ()
    """The IP addresses on which the port is open. `0.0.0.0` and `::` mean all."""
    data_dir: str = ""
    """The normalized data directory: that of the process, or else the configured one. Empty if unknown."""
    logs: tuple[str, ...] = ()
    """The files to which the process writes: its log, and then its output. Empty if it only prints to a terminal.

    For a stopped program, these are the files in which it may have logged. They need not exist.
    """

    @property
    def is_running(self) -> bool:
        """Whether the program has a process, even if its port is closed."""
        return self.pid is not None

    @property
    def local_host(self) -> str:
        """The host at which the node reaches this service."""
        is_local = any(address in ("0.0.0.0", "127.0.0.1", "::", "::1") for address in self.addresses)
        return LOOPBACK if is_local or not self.addresses else self.addresses[0]


@dataclass(frozen=True, slots=True)
class NodeServices:
    """The services of a node. The defaults describe a node about which nothing is known."""

    etcd: Service = Service(ETCD_PORT)
    patroni: Service = Service(PATRONI_PORT)
    postgres: Service = Service(POSTGRES_PORT)
    socket_dir: str = ""
    """The first directory in which the running PostgreSQL has a Unix socket."""
    uses_unix_socket: bool = False
    """Whether Patroni logs in through that socket."""
    superuser: Account | None = None
    replication: Account | None = None
    rewind: Account | None = None
    """The roles in patroni.yaml. Patroni uses an edited file only after a reload."""
    patroni_config: Mapping[str, Any] = field(default_factory=dict, repr=False)
    """The content of patroni.yaml; empty if it is missing or invalid. Do not change it, because it is cached."""

    @property
    def has_server(self) -> bool:
        """Whether PostgreSQL is listening. initdb and a crash recovery run the same program, but open no socket."""
        return self.postgres.is_running and bool(self.postgres.addresses or self.socket_dir)

    def list_logins(self, lab_password: str) -> list[Login]:
        """Return the logins as the superuser, in the order to try them.

        Patroni's own login comes first, because every working cluster accepts it. The others serve a server without
        Patroni, or one whose Patroni is locked out.
        """
        account = self.superuser or Account("postgres", lab_password)
        hosts = [self.postgres.local_host]
        if self.socket_dir:
            hosts.insert(0 if self.uses_unix_socket else 1, self.socket_dir)
        passwords = (account.password or lab_password, lab_password)
        logins = (Login(host, self.postgres.port, account.user, password) for password in passwords for host in hosts)
        return list(dict.fromkeys(logins))


@dataclass(frozen=True, slots=True)
class _Process:
    pid: int | None = None
    age: int = 0
    files: Mapping[str, str] = field(default_factory=dict)
    """The paths of the open files by descriptor, and the working directory under `cwd`."""

    @property
    def directory(self) -> str:
        return self.files.get("cwd", "/")

    @property
    def outputs(self) -> list[str]:
        return [self.files[descriptor] for descriptor in ("2", "1") if descriptor in self.files]

    def find_directories(self, ending: str) -> list[str]:
        """Return the path before the pattern `ending` of each file that the program has opened itself."""
        paths = (path for name, path in self.files.items() if name not in ("cwd", "0", "1", "2"))
        return [match[1] for path in paths if (match := re.fullmatch(f"(.*){ending}", path))]


def parse_services(output: str) -> NodeServices:
    """Parse the output of `COMMAND`; raises ValueError if it is incomplete."""
    sections = {name: text for name, _, text in (part.partition("\n") for part in output.split("\0")[1:])}
    if "end" not in sections:
        raise ValueError("the list of its services is incomplete")
    sockets = _parse_sockets(sections.get("sockets", ""))
    config = _load_mapping(sections.get("patroni.yaml", ""))
    server = _get_section(config, "postgresql")
    shared = _get_section(_load_mapping(sections.get("patroni.dynamic.json", "")), "postgresql")
    accounts = _get_section(server, "authentication")
    # PostgreSQL manual: Database File Layout
    pid_lines = [line.strip() for line in sections.get("postmaster.pid", "").splitlines()]
    has_sockets = len(pid_lines) > 4 and pid_lines[3].isdecimal() and _is_service_port(pid_lines[3], server)
    postgres = _find_postgres(sections, sockets, server, int(pid_lines[3]) if has_sockets else POSTGRES_PORT)
    superuser = parse_account(_get_section(accounts, "superuser"), default_user="postgres" if server else "")
    return NodeServices(
        etcd=_find_etcd(sections, sockets),
        patroni=_find_patroni(sections, sockets, config),
        postgres=postgres,
        socket_dir=normalize_path(pid_lines[4], postgres.data_dir) if has_sockets and pid_lines[4] else "",
        uses_unix_socket=bool(server.get("use_unix_socket", shared.get("use_unix_socket"))),
        superuser=superuser,
        replication=parse_account(_get_section(accounts, "replication")),
        rewind=parse_account(_get_section(accounts, "rewind")) or superuser,
        patroni_config=config,
    )


def _is_service_port(port: str, server: Mapping[str, Any]) -> bool:
    """Return whether a server with this port can be the one that Patroni's section `postgresql` describes.

    A rescued copy on another port accepts writes, which is not a split brain. And pg_upgrade fails if its temporary
    server has an idle session.
    """
    listen = str(server.get("listen", ""))
    return not listen or port == str(POSTGRES_PORT) or listen.endswith(f":{port}")


def parse_account(section: Mapping[str, Any], default_user: str = "") -> Account | None:
    """Return the account in a section of `postgresql.authentication`; None if it names no user."""
    user = str(section.get("username") or default_user)
    options = tuple(f"{name}='{section[name]}'" for name in _LIBPQ_OPTIONS if name in section)
    return Account(user, str(section.get("password") or ""), options) if user else None


def _find_etcd(sections: Mapping[str, str], sockets: Mapping[int, tuple[str, ...]]) -> Service:
    process = _parse_process(sections.get("etcd", ""))
    config = _load_mapping(sections.get("etcd.yaml", ""))
    data_dirs = process.find_directories("/member/snap/db")
    data_dir = data_dirs[0] if data_dirs else _resolve(config.get("data-dir"), process)
    outputs = config.get("log-outputs")
    targets = outputs if isinstance(outputs, list) else []
    configured = [normalize_path(target) for target in map(str, targets) if target.startswith("/")]
    if process.files:
        logs = [*(path for path in configured if path in process.files.values()), *process.outputs]
    else:
        logs = [*configured, *_OUTPUT_FILES["etcd"]]
    return Service(ETCD_PORT, process.pid, process.age, sockets.get(ETCD_PORT, ()), data_dir, _drop_repeats(logs))


def _find_patroni(
    sections: Mapping[str, str], sockets: Mapping[int, tuple[str, ...]], config: Mapping[str, Any]
) -> Service:
    process = _parse_process(sections.get("patroni", ""))
    if process.files:
        # During a rotation, the open file has a number after its name.
        directories = process.find_directories(r"/patroni\.log(\.\d+)?")
        logs = [*(f"{directory}/patroni.log" for directory in directories), *process.outputs]
    else:
        directory = _resolve(_get_section(config, "log").get("dir"), process) or "/var/log/patroni"
        logs = [f"{directory}/patroni.log", *_OUTPUT_FILES["patroni"]]
    data_dir = _resolve(_get_section(config, "postgresql").get("data_dir"), process)
    return Service(PATRONI_PORT, process.pid, process.age, sockets.get(PATRONI_PORT, ()), data_dir, _drop_repeats(logs))


def _find_postgres(
    sections: Mapping[str, str], sockets: Mapping[int, tuple[str, ...]], server: Mapping[str, Any], port: int
) -> Service:
    process = _parse_process(sections.get("postgres", ""))
    data_dir = process.files.get("cwd") or _resolve(server.get("data_dir"), process)
    collected = [line.partition(" ")[2] for line in sections.get("current_logfiles", "").splitlines()]
    logs = [*(normalize_path(path, data_dir) for path in collected), *process.outputs]
    return Service(port, process.pid, process.age, sockets.get(port, ()), data_dir, _drop_repeats(logs))


def _parse_process(text: str) -> _Process:
    if not text:
        return _Process()
    head, *lines = text.splitlines()
    pid, _, age = head.partition(" ")
    files = {descriptor: path for descriptor, _, path in (line.partition(" ") for line in lines)}
    return _Process(int(pid), int(age.strip() or 0), files)


def _parse_sockets(table: str) -> dict[int, tuple[str, ...]]:
    """Return the addresses by port in the rows of /proc/net/tcp, which prints them as 32-bit words."""
    sockets: dict[int, tuple[str, ...]] = {}
    for row in table.splitlines():
        digits, _, port_digits = row.split()[1].partition(":")
        words = (int(digits[start : start + 8], 16) for start in range(0, len(digits), 8))
        address = ip_address(b"".join(word.to_bytes(4, sys.byteorder) for word in words))
        port = int(port_digits, 16)
        sockets[port] = (*sockets.get(port, ()), str(address))
    return sockets


def _resolve(path: object, process: _Process) -> str:
    return normalize_path(str(path), process.directory) if path else ""


def _drop_repeats(paths: Sequence[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(paths))


def _get_section(parent: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    section = parent.get(name)
    return section if isinstance(section, Mapping) else {}


# The same few files are read again and again.
@lru_cache(32)
def _load_mapping(text: str) -> Mapping[str, Any]:
    with suppress(yaml.YAMLError, ValueError, RecursionError):
        if isinstance(content := yaml.safe_load(text), dict):
            return content
    return {}
