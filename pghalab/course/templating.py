"""Translate between the names in lessons and those of a lab, and fill in placeholders such as `{{leader}}`.

Loaded lessons always use the default names: nodes such as `pgha1`, the subnet `192.168.50` and the network `pghanet`. A
lab can have other ones.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

from pghalab.cluster.etcd_ids import TOKEN, compute_member_id
from pghalab.course.diagrams import Diagram, replace_words, rewrite
from pghalab.course.node_names import LESSON_PREFIX, replace_node_names
from pghalab.lab.settings import DEFAULT_NODES, LabSettings
from pghalab.lab.types import Lab, LabError
from pghalab.suggested_commands import add_lab_option
from pghalab.text import map_texts

MEMBER_PLACEHOLDERS = ("leader", "replica")
"""Placeholders for the current leader and a streaming replica."""
PLACEHOLDERS = (*MEMBER_PLACEHOLDERS, "auth_method")
"""All placeholders."""

PLACEHOLDER = re.compile(r"\{\{\s*([a-z_]+)\s*\}\}")


def find_placeholders(*texts: str) -> frozenset[str]:
    """Return the placeholders in some texts."""
    return frozenset(word for text in texts for word in PLACEHOLDER.findall(text))


def has_member_placeholder(*texts: str) -> bool:
    """Return whether any of the texts contains `{{leader}}` or `{{replica}}`."""
    return not find_placeholders(*texts).isdisjoint(MEMBER_PLACEHOLDERS)


def fill_placeholders(text: str, values: Mapping[str, str]) -> str:
    """Replace the placeholders in a text. Those without a value stay."""
    return PLACEHOLDER.sub(lambda match: values.get(match[1], match[0]), text)


_NETWORK = re.compile(r"(?<![\d.])192\.168\.50(?=\.\d{1,3}(?!\d))")

# After `-w` it is an argument of the tutorial's own tool, which keeps its name.
_NETWORK_NAME = re.compile(r"(?<!-w )(?<![A-Za-z0-9_])pghanet(?![A-Za-z0-9_])")


@dataclass(frozen=True, slots=True)
class LabNames:
    """A lab's node name prefix, subnet (three octets), authentication method and container network."""

    prefix: str = LESSON_PREFIX
    subnet: str = "192.168.50"
    auth_method: Literal["scram-sha-256", "md5"] = "scram-sha-256"
    network: str = "pghanet"

    @classmethod
    def from_lab(cls, lab: Lab | LabSettings) -> LabNames:
        """Return the names of a lab."""
        return cls(lab.prefix, lab.subnet, lab.auth_method, lab.network)

    def adapt_text(self, text: str) -> str:
        """Adapt the lesson's node names, addresses, network and pghalab commands to this lab."""
        return rewrite(text, lambda part: add_lab_option(self._replace_names(part)), self._adapt_diagram)

    def _adapt_diagram(self, diagram: Diagram) -> Diagram:
        prefix = diagram.prefix or LESSON_PREFIX
        names = re.compile(rf"(?<![\w.])(?:(?:pgha|{re.escape(prefix)})[1-9]\d*|192\.168\.50\.\d+|pghanet)(?!\w)")
        adapted = replace_words(diagram, names, lambda name: self._replace_names(replace_node_names(name, prefix)))
        return replace(adapted, prefix="")

    def _replace_names(self, text: str) -> str:
        if self.prefix != LESSON_PREFIX:
            text = replace_node_names(text, LESSON_PREFIX, self.prefix)
        if self.subnet != "192.168.50":
            text = _NETWORK.sub(lambda _: self.subnet, text)
        if self.network != "pghanet":
            text = _NETWORK_NAME.sub(lambda _: self.network, text)
        return text

    def adapt_prose(self, text: str, members: Mapping[str, str] | None = None) -> str:
        """Adapt prose like `adapt_text`, and fill in its placeholders.

        `members` has the node names for `{{leader}}` and `{{replica}}`, which default to “the leader” and “a replica”.
        """
        values = {"leader": "the leader", "replica": "a replica", **(members or {}), "auth_method": self.auth_method}
        return fill_placeholders(self.adapt_text(text), values)

    def adapt_command(self, text: str) -> str:
        """Adapt a command or an output like `adapt_text`, and insert the lab's authentication method.

        Passwords stored as MD5 hashes do not work with a scram-sha-256 rule.
        """
        text = self.adapt_text(text)
        return text if self.auth_method == "scram-sha-256" else text.replace("scram-sha-256", self.auth_method)

    def adapt_value(self, value: Any) -> Any:
        """Apply `adapt_command` to every string in a nested value, such as a parameter of a step's file edit."""
        return map_texts(value, self.adapt_command, self.adapt_value)


def list_lesson_nodes(number: int) -> tuple[str, ...]:
    """Return the names of this many nodes in lessons."""
    return tuple(f"{LESSON_PREFIX}{index}" for index in range(1, number + 1))


def use_lesson_prefix(lines: list[str], prefix: str) -> list[str]:
    """Return the lines of a lesson file with the course's node name `prefix` replaced by the standard prefix `pgha`.

    A diagram may have no room for the standard prefix. So it keeps its names, and its fence gets the option `prefix=`,
    which `LabNames.adapt_text` reads later.
    """
    text = rewrite(
        "\n".join(lines), lambda part: replace_node_names(part, prefix), lambda diagram: replace(diagram, prefix=prefix)
    )
    return text.split("\n")


def use_lesson_names(text: str, names: LabNames) -> str:
    """Replace a lab's names and addresses by the names and addresses in the lessons."""
    ours = LabNames()
    if names.network != ours.network:
        text = re.sub(rf"(?<![\w-]){re.escape(names.network)}(?![\w-])", ours.network, text)
    if names.prefix != ours.prefix:
        text = re.sub(rf"(?<![\w-]){re.escape(names.prefix)}(?=[1-9]\d*(?!\w))", ours.prefix, text)
    if names.subnet != ours.subnet:
        text = re.sub(rf"(?<![\d.]){re.escape(names.subnet)}(?=\.\d{{1,3}}(?!\d))", ours.subnet, text)
        for number in range(DEFAULT_NODES):
            # etcd derives the member ids from the addresses.
            lab_id = compute_member_id(f"http://{names.subnet}.{10 + number}:2380", TOKEN)
            lesson_id = compute_member_id(f"http://{ours.subnet}.{10 + number}:2380", TOKEN)
            text = text.replace(lab_id, f"\0{lesson_id}")
        text = text.replace("\0", "")
    return text


def require_same_name_lengths(names: LabNames, node_prefix: str = "") -> None:
    """Raise LabError unless the lab's names are as long as the lessons' names, so that table columns stay aligned.

    `node_prefix` is the prefix in the course's lessons, if that is not the standard one.
    """
    ours = LabNames(node_prefix or LESSON_PREFIX)
    if len(names.prefix) != len(ours.prefix) or len(names.subnet) != len(ours.subnet):
        raise LabError(
            f"The names in this lab ({names.prefix}1, {names.subnet}.10) must be as long as those in the lessons "
            f"({ours.prefix}1, {ours.subnet}.10). Otherwise, columns in recorded tables are not aligned.",
            fix=f"Record from a lab such as: pghalab --lab record up -c {ours.prefix[:-1]}r -s 192.168.60",
        )
