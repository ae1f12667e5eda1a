"""Make the name of a node resolve to one address record on every engine.

Podman's DNS answers once each for the container's name, its host name and its alias, and clients try each record with
its full timeout. A Patroni leader that is cut off from etcd then demotes itself only after its leader key has expired,
and has no successor.
So on Podman, nodes first search a domain in which each of them has a single alias.
"""

from __future__ import annotations

from pghalab.lab.deploy.planning import NodeSpec

SUBDOMAIN = "lab"
PODMAN_DOMAIN = "dns.podman"
"""The domain that Podman appends to each alias. Podman does not forward queries for it to other DNS servers."""


def list_aliases(node: NodeSpec, *, podman: bool) -> list[str]:
    """Return a node's DNS aliases in the lab's network."""
    aliases = list(node.aliases)
    if podman:
        aliases.append(f"{node.name}.{SUBDOMAIN}")
    return aliases


def list_search_domains(*, podman: bool) -> list[str]:
    """Return the domains in which a node looks up names; empty for the engine's default."""
    return [f"{SUBDOMAIN}.{PODMAN_DOMAIN}", PODMAN_DOMAIN] if podman else []
