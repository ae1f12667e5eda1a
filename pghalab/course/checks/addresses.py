"""Compare the network addresses in configuration files by their meaning instead of their text."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import urlsplit

from pghalab.lab.types import Node

ANY_HOST: Final = "0.0.0.0"
LOOPBACK: Final = "127.0.0.1"
_SYNONYMS: Final = {"*": ANY_HOST, "localhost": LOOPBACK}
_URL: Final = re.compile(r"\w+://[^/*]+")


@dataclass(frozen=True, slots=True)
class Address:
    """A host with its port, and with the scheme if it was written as a URL."""

    scheme: str
    host: str
    """Empty if the text is not an address."""
    port: int | None

    def resolve(self, nodes: Iterable[Node]) -> Address:
        """Return the address with the IP address in place of a node's name or of `localhost`."""
        hosts = _SYNONYMS | {node.name: node.address for node in nodes}
        return replace(self, host=hosts.get(self.host, self.host))


def parse_address(text: str) -> Address:
    """Parse `HOST`, `HOST:PORT` or a URL."""
    try:
        parts = urlsplit(text if "://" in text else f"//{text}")
        return Address(parts.scheme, parts.hostname or "", parts.port)
    except ValueError:
        return Address("", "", None)


def parse_addresses(value: object) -> list[Address]:
    """Parse a YAML value with addresses: a list, or a text with commas between them."""
    entries = value if isinstance(value, list) else str(value).split(",")
    return [parse_address(str(entry).strip()) for entry in entries]


def _is_url_list(value: object) -> bool:
    """Return whether etcd accepts the form of a value: one text with commas, in which no URL has a path or `*`."""
    return isinstance(value, str) and all(_URL.fullmatch(url.strip()) for url in value.split(","))


@dataclass(frozen=True, slots=True)
class ExpectedAddresses:
    """The expected value of a setting with addresses. They may have any order, and a node's name is its IP address."""

    text: str
    nodes: Collection[Node]
    is_listener: bool = False
    """Whether a program listens on them. It may then listen on the loopback address too, or on `0.0.0.0` instead."""

    def __str__(self) -> str:
        """Return the addresses as the lesson has them."""
        return self.text

    def matches(self, value: object) -> bool:
        """Return whether a YAML value has the same effect."""
        expected = {address.resolve(self.nodes) for address in parse_addresses(self.text)}
        written = parse_addresses(value)
        schemes = {address.scheme for address in expected}
        if any(schemes) and not _is_url_list(value):
            return False
        if not self.is_listener:
            return {address.resolve(self.nodes) for address in written} == expected
        # etcd, whose addresses are URLs, refuses to listen on a node's name.
        actual = {address.resolve(() if address.scheme else self.nodes) for address in written}
        # A program cannot open a port on `0.0.0.0`, and again on one address. With several schemes, `0.0.0.0` would
        # open the one without TLS to the network.
        if len(schemes) == 1 and actual == {replace(address, host=ANY_HOST) for address in expected}:
            return True
        return expected <= actual <= expected | {replace(address, host=LOOPBACK) for address in expected}
