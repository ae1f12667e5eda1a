"""Recognize why a download in an image build or pull has failed, from the messages of apt, pip, Docker or Podman."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class DownloadCause:
    """A known cause of failed downloads: the pattern of its error messages, an explanation, and the fixes."""

    pattern: str
    problem: str
    build_fix: str
    """The advice if a build failed. A changed environment variable also needs a restart of pghalab."""
    pull_fix: str
    """The advice if a pull failed. It differs, because the engine's daemon ignores the user's environment."""


PROXY = DownloadCause(
    r"ProxyError|proxyconnect|Proxy Authentication Required|Unsupported proxy|Invalid response from proxy",
    "The proxy cannot be reached, or refuses the request.",
    "Check the address and the login in http_proxy and https_proxy, and start pghalab again",
    "Check the proxy in the engine's own settings",
)
CERTIFICATE = DownloadCause(
    r"certificate verif(y|ication) failed|x509: ",
    "A server's certificate is not trusted.",
    "If a proxy re-signs TLS, set PGHALAB_CA_BUNDLE to its certificate, and start pghalab again",
    "If a proxy re-signs TLS, let the engine trust its certificate",
)
DAMAGE = DownloadCause(
    r"Hash Sum mismatch|File has unexpected size|DO NOT MATCH THE HASHES|got 'NOSPLIT'|verification failed for digest",
    "A download arrived damaged, perhaps through a content filter.",
    "Try again, on another network if you can",
    "Change to another network, if you can",
)
NAME = DownloadCause(
    r"Temporary failure (resolving|in name resolution)|Could not resolve|Name or service not known"
    r"|No address associated with hostname|dial tcp: lookup ",
    "A server's name cannot be resolved.",
    "Check your network and the engine's DNS. Behind a proxy, set http_proxy and https_proxy, and start pghalab again",
    "Check your network. Behind a proxy, set it in the engine's own settings",
)
CONNECTION = DownloadCause(
    r"(Could not|Unable to) connect to|Cannot initiate the connection|Connection failed|NewConnectionError"
    r"|ConnectTimeoutError|dial tcp ",
    "A server cannot be reached.",
    "Check your network. Behind a proxy, set http_proxy and https_proxy, and start pghalab again",
    "Check your network. Behind a proxy, set it in the engine's own settings",
)
CAUSES = (PROXY, CERTIFICATE, DAMAGE, NAME, CONNECTION)
"""All causes, the more specific ones first, because one line can match several."""


def find_cause(lines: Sequence[str], proxy_hosts: Sequence[str] = ()) -> DownloadCause | None:
    """Return the cause of the last download error in these lines; None if there is none."""
    for line in reversed(lines):
        for cause in CAUSES:
            if re.search(cause.pattern, line, re.IGNORECASE):
                # apt reports a missing proxy like any other server.
                is_proxy = cause in (NAME, CONNECTION) and any(_names_host(line, host) for host in proxy_hosts)
                return PROXY if is_proxy else cause
    return None


def _names_host(line: str, host: str) -> bool:
    return re.search(rf"[ ']{re.escape(host)}[ ':]", line) is not None
