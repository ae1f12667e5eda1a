"""The clients that `make soak` runs under a drill, and the result that each failure must have for them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from pghalab.drill.models import Via
from pghalab.failures import Failure
from tests.support.paths import ROOT

EXAMPLES = ROOT / "examples" / "drill"
CLIENTS = ROOT / "tests/support/live/drill_clients"
BACK = ""
DEAD = "waits-for-dead-server"
FROZEN = "waits-for-frozen-server"
IDLE = "idle-connection"
CONNECTING = "still-connecting"
READ_ONLY = "read-only-server"
ENDED = "program-ended"
LEADER = "target_session_attrs=read-write"
KEEPALIVES = "keepalives_idle=2&keepalives_interval=1&keepalives_count=3"
TCP = f"tcp_user_timeout=5000&{KEEPALIVES}"
TIMEOUTS = f"connect_timeout=2&{TCP}"


@dataclass(frozen=True, slots=True)
class Case:
    """A client that prints `TIME stored ID` for each row that a server has confirmed."""

    driver: str
    """As a remedy names it; empty if the drill does not know it."""
    source: Path
    expected: Mapping[Failure, str]
    """The code of the cause, or BACK."""
    url: str = "{url}"
    """Its DATABASE_URL."""
    repaired: bool = False
    """It gets an argument, which turns on the part of the remedy that is in its source."""
    via: Via = "direct"


def expect(switchover=BACK, crash=BACK, power_cut=BACK, freeze=BACK):
    return {"switchover": switchover, "crash": crash, "power-cut": power_cut, "freeze": freeze}


HANGS = {"switchover": BACK, "power-cut": DEAD, "freeze": FROZEN}
FAILS = {"switchover": READ_ONLY, "power-cut": DEAD}
PASSES = {"switchover": BACK, "power-cut": BACK}
PSYCOPG = CLIENTS / "with_psycopg.py"
LISTEN = CLIENTS / "with_listen.py"
DJANGO = CLIENTS / "with_django.py"
DJANGO_URL = "postgres://{user}:{password}@{hosts}:{port}/{database}"
SQLALCHEMY = CLIENTS / "with_sqlalchemy.py"
SQLALCHEMY_URL = "postgresql+psycopg:///{database}"
PGX = CLIENTS / "with_pgx.go"
NODE = CLIENTS / "with_node.js"
RUBY = CLIENTS / "with_ruby.rb"
ASYNCPG = CLIENTS / "with_asyncpg.py"
NODE_TRANSACTION = CLIENTS / "with_node_transaction.js"
RUBY_URL = "postgresql:///{database}"
PDO = CLIENTS / "with_pdo.php"
PDO_URL = "pgsql:host={hosts};dbname={database}"
CASES = {
    "psycopg": Case("psycopg", PSYCOPG, FAILS | {"freeze": FROZEN}),
    "psycopg-timeouts": Case("psycopg", PSYCOPG, PASSES | {"freeze": FROZEN}, f"{{url}}?{LEADER}&{TIMEOUTS}"),
    "psycopg-deadline": Case("psycopg", EXAMPLES / "orders_with_deadline.py", expect()),
    "listen": Case("psycopg", LISTEN, {"power-cut": IDLE}, f"{{url}}?{LEADER}&tcp_user_timeout=5000"),
    "listen-keepalives": Case("psycopg", LISTEN, {"power-cut": CONNECTING}, f"{{url}}?{LEADER}&{KEEPALIVES}"),
    "listen-timeouts": Case("psycopg", LISTEN, {"power-cut": BACK}, f"{{url}}?{LEADER}&{TIMEOUTS}"),
    "django": Case("psycopg", DJANGO, FAILS, DJANGO_URL),
    "django-timeouts": Case("psycopg", DJANGO, PASSES, f"{DJANGO_URL}?{LEADER}&{TIMEOUTS}"),
    "sqlalchemy": Case("psycopg", SQLALCHEMY, FAILS, SQLALCHEMY_URL),
    "sqlalchemy-timeouts": Case("psycopg", SQLALCHEMY, PASSES, f"{SQLALCHEMY_URL}?{LEADER}&{TIMEOUTS}"),
    "asyncpg": Case("asyncpg", ASYNCPG, {"switchover": READ_ONLY}),
    "asyncpg-leader": Case("asyncpg", ASYNCPG, {"switchover": BACK, "power-cut": DEAD}, f"{{url}}?{LEADER}"),
    "asyncpg-haproxy": Case("asyncpg", ASYNCPG, {"power-cut": BACK}, via="haproxy"),
    "jdbc": Case("JDBC", EXAMPLES / "Orders.java", HANGS),
    "jdbc-timeouts": Case("JDBC", EXAMPLES / "OrdersWithTimeouts.java", expect()),
    "pgx": Case("", PGX, FAILS | {"freeze": FROZEN}),
    "pgx-timeouts": Case("pgx", PGX, PASSES | {"freeze": BACK}, f"{{url}}?{LEADER}&connect_timeout=2", repaired=True),
    "node": Case("node-postgres", NODE, {"switchover": ENDED}, via="haproxy"),
    "node-handler": Case("node-postgres", NODE, PASSES | {"freeze": BACK}, repaired=True, via="haproxy"),
    "node-transaction": Case("node-postgres", NODE_TRANSACTION, {"switchover": ENDED}, via="haproxy"),
    "node-listener": Case("node-postgres", NODE_TRANSACTION, {"switchover": BACK}, repaired=True, via="haproxy"),
    "ruby": Case("Ruby's pg", RUBY, FAILS, RUBY_URL),
    "ruby-connect-timeout": Case("Ruby's pg", RUBY, {"power-cut": CONNECTING}, f"{RUBY_URL}?{LEADER}&{TIMEOUTS}"),
    "ruby-timeouts": Case("Ruby's pg", RUBY, PASSES, f"{RUBY_URL}?{LEADER}&{TCP}"),
    "pdo": Case("PDO", PDO, FAILS, PDO_URL),
    "pdo-timeouts": Case("PDO", PDO, PASSES, f"{PDO_URL};{LEADER};{TCP.replace('&', ';')}", repaired=True),
    "haproxy": Case("psycopg", PSYCOPG, expect(), via="haproxy"),
    "pgbouncer": Case("psycopg", PSYCOPG, expect(), via="pgbouncer"),
}
