"""Start HAProxy, and optionally PgBouncer in front of it, for a drill.

The option `--via` selects how the program connects: `direct`, `haproxy` or `pgbouncer`. The proxies' settings are those
of the course's lesson on clients.
"""

from __future__ import annotations

from pghalab.drill.cluster import NAME, DrillCluster, run
from pghalab.drill.models import ConnectionTarget, Via

POSTGRES_PORT = 5432
HAPROXY_PORT = 5000
PGBOUNCER_PORT = 6432
_HAPROXY = f"""
defaults
  mode tcp
  retries 0
  timeout connect 2s
  timeout check 2s
  timeout client 1h
  timeout server 1h
  default-server check port 8008 inter 2s fall 2 rise 1
listen writes
  bind :{HAPROXY_PORT}
  option httpchk GET /primary
  default-server on-marked-down shutdown-sessions
"""
_PGBOUNCER = f"""
[databases]
{NAME} = host=127.0.0.1 port={HAPROXY_PORT}
[pgbouncer]
listen_addr = *
listen_port = {PGBOUNCER_PORT}
auth_type = scram-sha-256
auth_file = /pgha/config/users.txt
pool_mode = transaction
server_login_retry = 1
ignore_startup_parameters = extra_float_digits
logfile = /tmp/pgbouncer.log
pidfile = /tmp/pgbouncer.pid
"""


async def start_proxies(cluster: DrillCluster, via: Via) -> ConnectionTarget:
    """Start the proxies that `via` needs on the last node, and return where the program connects; raises LabError."""
    password = cluster.password
    if via == "direct":
        return ConnectionTarget(tuple(node.address for node in cluster.servers), POSTGRES_PORT, NAME, NAME, password)
    proxy = cluster.nodes[-1]
    servers = "".join(f"  server {node.name} {node.address}:{POSTGRES_PORT}\n" for node in cluster.servers)
    start = "cat > /pgha/config/haproxy.cfg && haproxy -D -f /pgha/config/haproxy.cfg"
    await run(proxy, start, stdin=_HAPROXY + servers)
    if via == "pgbouncer":
        await run(proxy, "umask 077; cat > /pgha/config/users.txt", stdin=f'"{NAME}" "{password}"\n')
        start = "cat > /pgha/config/pgbouncer.ini && pgbouncer -d -q /pgha/config/pgbouncer.ini"
        await run(proxy, start, stdin=_PGBOUNCER)
    return ConnectionTarget(
        (proxy.address,), HAPROXY_PORT if via == "haproxy" else PGBOUNCER_PORT, NAME, NAME, password
    )


async def wait_for_haproxy(cluster: DrillCluster) -> None:
    """Wait until HAProxy sends connections only to the first server; raises LabError.

    That server is the leader before each failure.
    """
    query = f"psql -AtX 'host=127.0.0.1 port={HAPROXY_PORT} connect_timeout=2' -c 'select host(inet_server_addr())'"

    async def leads_to_first() -> bool:
        addresses = await run(cluster.nodes[-1], " && ".join([query] * len(cluster.servers)))
        return set(addresses.split()) == {cluster.first.address}

    await cluster.wait_for(leads_to_first, "HAProxy to find the leader")
