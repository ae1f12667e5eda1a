"""The remedy for a cause, in the words of the program's driver.

Each needs two cases in tests/live/drill_cases.py: a client that fails without it, and one that passes with it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from pghalab.text import join_words

Need = Literal["leader", "timeouts", "deadline", "errors"]
"""To find the leader, to notice a dead server, to leave a frozen one, or to outlive a closed connection."""
NEEDS: Mapping[str, Need] = {
    "read-only-server": "leader",
    "connected-to-replica": "leader",
    "waits-for-dead-server": "timeouts",
    "idle-connection": "timeouts",
    "still-connecting": "timeouts",
    "waits-for-frozen-server": "deadline",
    "program-ended": "errors",
}
"""By the code of a cause."""


@dataclass(frozen=True, slots=True)
class Driver:
    """A driver, and the settings that a test has proven for it."""

    name: str
    sign: str
    """A pattern for the program's command, variables, libraries and output."""
    settings: Mapping[Need, tuple[str, ...]]
    harmful: str = ""
    """A setting that prevents its failover."""


_LEADER = ("target_session_attrs=read-write",)
_TCP = ("tcp_user_timeout=5000", "keepalives_idle=2", "keepalives_interval=1", "keepalives_count=3")
_JDBC = ("connectTimeout=2", "socketTimeout=10", "hostRecheckSeconds=1", "in HikariCP setValidationTimeout(1000)")
_PGX = ("connect_timeout=2", "for each query context.WithTimeout(ctx, 10*time.Second)")
DRIVERS = (
    Driver(
        "psycopg",
        r"psycopg|\bdjango\b|\bmanage\.py\b",
        {
            "leader": _LEADER,
            "timeouts": ("connect_timeout=2", *_TCP),
            "deadline": (
                "connect_timeout=2",
                "a deadline for each query, as in examples/drill/orders_with_deadline.py",
            ),
        },
    ),
    Driver(
        "JDBC",
        r"jdbc[:_]|org\.postgresql|libjvm|\bjava\b",
        {"leader": ("targetServerType=primary",), "timeouts": _JDBC, "deadline": _JDBC},
    ),
    Driver("pgx", r"\bpgx|pgconn|failed to connect to `", {"leader": _LEADER, "timeouts": _PGX, "deadline": _PGX}),
    Driver(
        "node-postgres",
        r"(?:^|/)(?:node|nodejs|npm)(?: |$)|/pg(?:-pool|-protocol)?/(?:lib|dist|index)",
        {"errors": ('pool.on("error", ...)',)},
    ),
    Driver(
        "Ruby's pg",
        r"pg_ext|\bPG::|(?:^|/)(?:ruby|rails|bundle|sidekiq)(?: |$)",
        {"leader": _LEADER, "timeouts": _TCP},
        harmful="connect_timeout",
    ),
    Driver(
        "PDO",
        r"pdo_pgsql|PDOException|\bpgsql:host|(?:^|/)php[\w.-]*(?: |$)",
        {"leader": _LEADER, "timeouts": (*_TCP, "PDO::ATTR_TIMEOUT => 2")},
    ),
)
_PRICES = {
    r"connect_timeout|connectTimeout|ATTR_TIMEOUT": "a slow login",
    r"keepalives_idle": "a pause of the network",
    r"tcp_user_timeout": "a bulk load that waits for a lock",
    r"socketTimeout|WithTimeout|deadline": "any longer query",
}
"""The healthy work that a limit also ends."""
_PRINCIPLES: Mapping[Need, str] = {
    "leader": "Let it accept only a server that allows writes.",
    "timeouts": "Give it a time limit for connecting, and one for a server that has fallen silent.",
    "deadline": "Give it a time limit for connecting, and a deadline for each query.",
}
_HAPROXY = ("HAProxy", "It finds the leader, and closes the connections to the old one. Try it with --via haproxy.")
_SUPERVISOR = ("Supervisor", "If one starts your program again in production, add --restart.")
_VARIABLES = {"PGCONNECT_TIMEOUT": "connect_timeout", "PGTARGETSESSIONATTRS": "target_session_attrs"}


def list_remedies(code: str, description: str, output: str) -> tuple[tuple[str, str], ...]:
    """Return a driver or a setup, and its remedy. A setting that the program's description has is left out."""
    if (need := NEEDS.get(code)) is None:
        return ()
    for variable, setting in _VARIABLES.items():
        description = description.replace(variable, setting)
    drivers = [driver for driver in DRIVERS if re.search(driver.sign, f"{description}\n{output}", re.MULTILINE)]
    remedies = [(driver.name, _advise(driver, need, description)) for driver in drivers if need in driver.settings]
    if need == "errors":
        return (*remedies, _SUPERVISOR)
    if not drivers:
        remedies.append(("Your driver", f"{_PRINCIPLES[need]} docs/drill.md has a table of drivers."))
    return (*remedies, _HAPROXY)


def _advise(driver: Driver, need: Need, description: str) -> str:
    words = set(re.split(r"""[\s?&;'"]+|(?<=OPTIONS)=""", description))
    missing = [setting for setting in driver.settings[need] if setting not in words]
    sentences = [f"Add {', '.join(missing)}."] if missing else []
    if need == "timeouts" and driver.harmful and f"{driver.harmful}=" in description:
        sentences.append(f"Remove {driver.harmful}: when it expires, this driver does not try the next host.")
    if prices := [price for pattern, price in _PRICES.items() if re.search(pattern, " ".join(missing))]:
        sentences.append(f"The price: this also ends {join_words(prices)}.")
    return " ".join(sentences) or "Its settings are right. Check that each of your connections uses them."
