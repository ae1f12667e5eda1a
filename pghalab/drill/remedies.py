"""Recommend driver settings for the cause of a slow recovery that a drill has found.

Each remedy needs two cases in tests/support/live/drill_cases.py: a client that fails without it, and one that passes
with it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from pghalab.text import join_words

Need = Literal["leader", "timeouts", "deadline", "errors"]
"""What a client must be able to do: find the leader, notice a dead server, leave a frozen one, or handle errors."""
NEEDS: Mapping[str, Need] = {
    "read-only-server": "leader",
    "connected-to-replica": "leader",
    "waits-for-dead-server": "timeouts",
    "idle-connection": "timeouts",
    "still-connecting": "timeouts",
    "waits-for-frozen-server": "deadline",
    "program-ended": "errors",
}
"""The missing ability for each `DelayCause.code`."""


@dataclass(frozen=True, slots=True)
class Driver:
    """A PostgreSQL client library, and the settings with which a test has shown it to recover."""

    name: str
    signature: str
    """A regex that detects the driver by its names and messages. It also runs on the output, so avoid common words."""
    settings: Mapping[Need, tuple[str, ...]]
    programs: str = ""
    """A regex for the executables that imply this driver, such as `java`. They count only in command position."""


_RUBY = "Ruby's pg"
_LEADER = ("target_session_attrs=read-write",)
_TCP = ("tcp_user_timeout=5000", "keepalives_idle=2", "keepalives_interval=1", "keepalives_count=3")
_JDBC = ("connectTimeout=2", "socketTimeout=10", "hostRecheckSeconds=1", "in HikariCP setValidationTimeout(1000)")
_PGX = ("connect_timeout=2", "for each query context.WithTimeout(ctx, 10*time.Second)")
DRIVERS = (
    Driver(
        "psycopg",
        r"psycopg|\bdjango[./]db\b|\bmanage\.py\b",
        {
            "leader": _LEADER,
            "timeouts": ("connect_timeout=2", *_TCP),
            "deadline": (
                "connect_timeout=2",
                "a deadline for each query (a timer that shuts down its socket with socket.SHUT_RDWR)",
            ),
        },
        programs="django-admin",
    ),
    Driver("asyncpg", r"\basyncpg\b", {"leader": _LEADER}),
    Driver(
        "JDBC",
        r"jdbc[:_]|org\.postgresql|libjvm",
        {"leader": ("targetServerType=primary",), "timeouts": _JDBC, "deadline": _JDBC},
        programs="java",
    ),
    Driver(
        "pgx",
        r"jackc/pg|\bpgxpool\b|\bpgconn\.[A-Z]|failed to connect to `",
        {"leader": _LEADER, "timeouts": _PGX, "deadline": _PGX},
    ),
    Driver(
        "node-postgres",
        r"/pg(?:-pool|-protocol)?/(?:lib|dist|index)",
        {"errors": ('pool.on("error", ...)', 'client.on("error", ...) on each client from pool.connect()')},
        programs="node|nodejs|npm",
    ),
    Driver(
        _RUBY,
        r"pg_ext|\bPG::",
        {"leader": _LEADER, "timeouts": _TCP},
        programs="ruby|rails|bundle|sidekiq",
    ),
    Driver(
        "PDO",
        r"pdo_pgsql|PDOException|\bpgsql:host",
        {"leader": _LEADER, "timeouts": (*_TCP, "PDO::ATTR_TIMEOUT => 2")},
        programs=r"php[\w.-]*",
    ),
)
_DRAWBACKS = {
    r"connect_timeout|connectTimeout|ATTR_TIMEOUT": "a slow login",
    r"keepalives_idle": "a pause of the network",
    r"tcp_user_timeout": "a bulk load that waits for a lock",
    r"socketTimeout|WithTimeout|deadline": "any longer query",
}
"""For each timeout setting, the healthy operation that it can also abort."""
_GENERIC_ADVICE: Mapping[Need, str] = {
    "leader": "Let it accept only a server that allows writes. Many drivers take target_session_attrs=read-write.",
    "timeouts": "Give it a time limit for connecting, and one for a server that has fallen silent.",
    "deadline": "Give it a time limit for connecting, and a deadline for each query.",
}
_HAPROXY = ("HAProxy", "It finds the leader, and closes the connections to the old one. Try it with --via haproxy.")
_SUPERVISOR = ("Supervisor", "If one starts your program again in production, add --restart.")
_VARIABLES_BY_SETTING = {"connect_timeout": "PGCONNECT_TIMEOUT", "target_session_attrs": "PGTARGETSESSIONATTRS"}
_ALTERNATIVES_BY_SETTING = {"target_session_attrs": "primary", "targetServerType": "master", "hostRecheckSeconds": "0"}
"""A value that works as well as the advised one."""
_COMMAND_START = r"(?:^|[;&|] *|(?: -\w?c| --|\bexec|\.sh|entrypoint) +)"
"""The start of a line, or of the command that a shell or an entry point runs."""


def list_remedies(code: str, description: str, output: str) -> tuple[tuple[str, str], ...]:
    """Return the remedies for a slow recovery, each as a pair of a driver or component and the advice for it.

    `code` names the cause, such as `connected-to-replica`. The driver is detected in the tested program's `output` and
    `description`, which has its command, settings and libraries. A setting that the program already has is not advised.
    """
    if (need := NEEDS.get(code)) is None:
        return ()
    drivers = [driver for driver in DRIVERS if _is_used(driver, description, output)]
    remedies = [(driver.name, _advise(driver, need, description)) for driver in drivers if need in driver.settings]
    if need == "errors":
        return (*remedies, _SUPERVISOR)
    if not drivers:
        remedies.append(("Your driver", _GENERIC_ADVICE[need]))
    return (*remedies, _HAPROXY)


def _is_used(driver: Driver, description: str, output: str) -> bool:
    if re.search(driver.signature, f"{description}\n{output}"):
        return True
    command = rf"{_COMMAND_START}(?:[^\s=]*/)?(?:{driver.programs})(?: |$)"
    return bool(driver.programs and re.search(command, description, re.MULTILINE))


def _advise(driver: Driver, need: Need, description: str) -> str:
    missing = []
    changes = []
    for setting in driver.settings[need]:
        name, _, value = setting.partition("=")
        if not _find_values(name, description):
            missing.append(setting)
        elif not _is_sufficient(name, value, description):
            changes.append(f"{name} to {value}")
    sentences = []
    if missing:
        sentences.append(f"Add {', '.join(missing)}.")
    if changes:
        sentences.append(f"Change {join_words(changes)}.")
    depends_on_version = driver.name == _RUBY and need == "timeouts"
    if depends_on_version and not _is_sufficient("connect_timeout", "2", description):
        sentences.append("With pg 1.6 or later, set connect_timeout=2.")
    if prices := [price for pattern, price in _DRAWBACKS.items() if re.search(pattern, " ".join(sentences))]:
        sentences.append(f"The price: this also ends {join_words(prices)}.")
    if depends_on_version and _find_values("connect_timeout", description):
        sentences.append("With pg before 1.6, remove connect_timeout: when it expires, pg does not try the next host.")
    return " ".join(sentences) or "Its settings are right. Check that each of your connections uses them."


def _find_values(name: str, description: str) -> list[str]:
    """Return the values that the program gives a setting. As in libpq, an environment variable is only the default."""
    values = re.findall(rf"""\b{re.escape(name)} *= *['"]?([\w-]+)""", description)
    if not values and name in _VARIABLES_BY_SETTING:
        return _find_values(_VARIABLES_BY_SETTING[name], description)
    return values


def _is_sufficient(name: str, advised: str, description: str) -> bool:
    """Return whether the program has a value for a setting that is at least as strict as the advised one."""
    values = _find_values(name, description)
    if advised in values or _ALTERNATIVES_BY_SETTING.get(name) in values:
        return True
    # Zero disables a timeout.
    return advised.isdecimal() and any(value.isdecimal() and 0 < int(value) < int(advised) for value in values)
