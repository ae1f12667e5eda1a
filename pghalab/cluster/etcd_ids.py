"""The IDs that etcd gives the members of a new cluster."""

from __future__ import annotations

import hashlib
from typing import Final

TOKEN: Final = "pgha-token"
"""The token of the course's etcd cluster, as written by etcdSetup.sh."""


def compute_member_id(peer_url: str, token: str) -> str:
    """Return the id of a founding member, hexadecimal, which etcd derives from the peer URL and the cluster's token.

    Source: `computeMemberId` in etcd's server/etcdserver/api/membership/member.go.
    """
    digest = hashlib.sha1(f"{peer_url}{token}".encode(), usedforsecurity=False).digest()
    return f"{int.from_bytes(digest[:8]):x}"
