"""Send HTTP requests as Patroni and etcd would, with curl on a node, because only the node has their certificates."""

from __future__ import annotations

import json
import re
import shlex
from dataclasses import dataclass, field
from typing import Final

from pghalab.cluster.login import COMMAND_TIMEOUT_SECONDS, CONNECT_TIMEOUT_SECONDS, is_timeout_inconclusive
from pghalab.lab.types import LabError, Node

# Exit statuses of curl.
_TIMED_OUT: Final = 28
_UNUSABLE_CERTIFICATE: Final = 58
_CLOSED_BY_SERVER: Final = (55, 56)
_RESULT: Final = re.compile(r"(\d+) (\d+) (\S*)")


@dataclass(frozen=True, slots=True)
class ClientCredentials:
    """The credentials of an HTTP client: a TLS client certificate, and a login for basic authentication."""

    certificate: str = ""
    key: str = ""
    """`certificate` and `key` are paths on the client's node."""
    login: str = field(default="", repr=False)
    """`user:password`"""


@dataclass(frozen=True, slots=True)
class Response:
    """Where a request was answered, and with which HTTP status. Both are empty or 0 if no service answered."""

    address: str = ""
    """The IP address at which a service answered in the URL's protocol (HTTP or HTTPS); empty if none did."""
    status: int = 0
    """The HTTP status; 0 without a response, as when the service rejects the client certificate."""


async def post(client: Node, url: str, identity: ClientCredentials) -> Response | None:
    """Send a POST without a body from the node `client`.

    Return None if the result is unknown, as after a timeout on an established connection.
    """
    options = {"url": url, "cert": identity.certificate, "key": identity.key, "user": identity.login}
    # Other processes could read a password among the arguments.
    config = "".join(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in options.items() if value)
    max_time = client.speed.stretch_timeout(CONNECT_TIMEOUT_SECONDS)
    words = ["curl", "-q", "--silent", "--insecure", "--globoff", "--http1.1", "--noproxy", "*", "--config", "-"]
    words += ["--proto", "=http,https", "--max-time", f"{max_time:g}", "--request", "POST"]
    words += ["--output", "/dev/null", "--write-out", "%{num_connects} %{http_code} %{remote_ip}"]
    try:
        output = await client.run(shlex.join(words), timeout=COMMAND_TIMEOUT_SECONDS, stdin=config)
    except LabError:
        return None
    result = _RESULT.fullmatch(output.stdout)
    if result is None or output.exit_status == _UNUSABLE_CERTIFICATE:
        return None
    connections, status, address = result.groups()
    if output.exit_status == _TIMED_OUT and (int(connections) or await is_timeout_inconclusive(client, max_time)):
        return None
    if int(status) or (url.startswith("https:") and output.exit_status in _CLOSED_BY_SERVER):
        return Response(address, int(status))
    return Response()
