"""The timeouts that lessons and exports set, and the cost that their text must name."""

import re

# Each limit, and the words of its price.
PRICES = {
    "connect_timeout": "slow login",
    "tcp_user_timeout": "bulk loads",
    "keepalives_idle": "pause of the network",
    "socketTimeout": "slowest query",
    "statement_timeout": "slowest query",
    "query_timeout": "slowest query",
    "timeout client": "slowest query",
    "timeout server": "slowest query",
    "timeout connect": "misses two checks",
    "timeout check": "misses two checks",
    "retry_timeout": "shorter fault",
    "primary_stop_timeout": "healthy shutdown",
}
HARMLESS = {"archive_timeout"}
# A limit counts if it has a value. `primary_stop_timeout` is recommended without one.
LIMIT = re.compile(
    r"""(?:\w+_timeout|[a-z]+Timeout|keepalives_idle)(?=\s*[=:]\s*['"]?[1-9])"""
    r"|timeout [a-z]+(?= [1-9]\d*[smh]\b)|primary_stop_timeout"
)
