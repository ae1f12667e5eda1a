"""Find the node that wrote each log line. Nodes get their Patroni member names, which the other logs use, too."""

import itertools
import re
from collections import defaultdict
from pathlib import PurePath
from typing import Dict, Iterator, List, Set, Tuple

from .logs import Event, Log
from .messages import PATRONI, REASON_KINDS

_GENERIC = re.compile(
    r"(?:patroni|postgres(?:ql)?|pg|etcd|journal|syslog|messages|kern|var)?[-_]?(?:logs?|standalone)?(?:-[\d_-]{8,}|-[A-Z][a-z]{2})?"
)


def assign_nodes(logs: List[Log]) -> List[Event]:
    """Return the events (recognized lines) of all logs, each with its node, and set `nodes` on each log."""
    streams: Dict[Tuple[Log, str], List[Event]] = defaultdict(list)
    for log in logs:
        for offset in sorted(log.events):
            for event in log.events[offset]:
                streams[log, event.host].append(event)
    own_names: Dict[Log, Set[str]] = defaultdict(set)
    aliases: Dict[str, Set[str]] = defaultdict(set)
    for (log, host), events in streams.items():
        names = {event.node for event in events if event.node}
        own_names[log] |= names
        aliases[host] |= names
        aliases[log.source.node] |= names
    members = {event.detail for events in streams.values() for event in events if event.kind in ("owner", "follows")}
    members = members.union(*own_names.values()) - {""}
    unlogged = members.difference(*own_names.values())

    def find_node(log: Log, host: str) -> str:
        for label in filter(None, (log.source.node, host)):
            if len(aliases[label]) == 1:
                return min(aliases[label])
        if not host and len(own_names.get(log, ())) == 1:
            return min(own_names[log])
        return log.source.node or _find_in_path(host, members) or host or _guess_from_path(log, own_names, members)

    assigned: List[Event] = []
    nodes: Dict[Log, Set[str]] = defaultdict(set)
    for (log, host), events in streams.items():
        node = "" if any(event.node for event in events) else find_node(log, host)
        # An extract without a name in which a leader steps down is that of the leader whose log is missing.
        is_labelled = log.source.node or host or _find_in_path(log.name, members)
        if node and not is_labelled and len(unlogged) == 1 and any(event.kind in REASON_KINDS for event in events):
            node = min(unlogged)
        named = list(_follow_names(events, node))
        nodes[log].update(event.node for event in named)
        assigned += named
    for log in logs:
        log.nodes = sorted(nodes[log])
        if not log.nodes and log.programs:
            log.nodes = [find_node(log, "")]
    return assigned


def _follow_names(events: List[Event], node: str) -> Iterator[Event]:
    """Yield the events, each with the member name that Patroni last gave for itself, or else with `node`.

    A backward jump in time marks the start of another pasted excerpt, which may be from another node.
    """
    starts = [0]
    for number in range(1, len(events)):
        jump = events[number - 1].when - events[number].when
        if 2 < jump < 1e8:
            starts.append(number)
    if not node:
        node = next(event.node for event in events if event.node)
    for start, end in zip(starts, [*starts[1:], len(events)]):
        node = next((event.node for event in events[start:end] if event.node), node)
        for event in events[start:end]:
            node = event.node or node
            yield event if event.node else event._replace(node=node)


def _find_in_path(path: str, names: Set[str]) -> str:
    """Return the one of `names` that occurs as a whole word in a path; the last if several do, empty if none does."""
    places = [
        (word.end(), len(name), name)
        for name in names
        for word in re.finditer(rf"(?<![^\W_]){re.escape(name)}(?![^\W_])", path)
    ]
    return max(places)[2] if places else ""


def _guess_from_path(log: Log, own_names: Dict[Log, Set[str]], members: Set[str]) -> str:
    """Guess the node of a log from its path.

    The result is a member that the path names, or else the node whose Patroni log is in the same directory, or else the
    most specific part of the path.
    """
    path = PurePath(log.name)
    stem = path.name.split(".")[0]
    for part, folder in zip(reversed(path.parts), path.parents):
        if _find_in_path(part, members):
            return _find_in_path(part, members)
        neighbours = {
            other: names for other, names in own_names.items() if names and folder in PurePath(other.name).parents
        }
        names = set(itertools.chain(*neighbours.values()))
        # A neighbour in a folder with its own name shows that each node has a folder.
        is_apart = any(
            _find_in_path(str(PurePath(other.name).parent.relative_to(folder)), names) for other in neighbours
        )
        if len(names) == 1 and not is_apart:
            # Patroni's logs with different names are usually from different nodes. A rotated log keeps its name.
            stems = {PurePath(other.name).name.split(".")[0] for other in neighbours}
            if PATRONI in log.programs and stem not in stems and not _GENERIC.fullmatch(stem):
                return _find_in_path(log.name, members) or stem
            return min(names)
        if names:
            break
    labels = [stem, *reversed(path.parent.parts)]
    return next((label for label in labels if not _GENERIC.fullmatch(label)), labels[0])
