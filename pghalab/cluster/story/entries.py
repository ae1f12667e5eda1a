"""Select the events of the story, and merge identical decisions of several nodes into one entry."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.cluster.models import ClusterEvent, ClusterState
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.story.situation import is_failing

MAX_MERGE_SECONDS: Final = 12.0
"""The longest time between identical decisions that are merged. Nodes reach them within one of Patroni's HA loops."""
MAX_PAUSE_SECONDS: Final = 45.0
"""After a longer gap between events, a new story begins. It is longer than the wait for a leader key to expire."""
_SHARED: Final = frozenset(
    {
        "waiting",
        "failsafe-wait",
        "no-answer",
        "behind",
        "lagging",
        "primary-alive",
        "nofailover",
        "declined",
        "not-synchronous",
        "etcd-retry",
        "no-etcd",
        "following",
    }
)
"""The decisions that can be merged, because their sentence also fits several nodes."""


@dataclass(frozen=True, slots=True)
class StoryEntry:
    """An event of the story."""

    event: ClusterEvent
    others: tuple[str, ...] = ()
    """The nodes that came to the same decision afterwards."""


def list_entries(
    cluster: ClusterState, since: float | None = None, own: Sequence[ClusterEvent] = ()
) -> list[StoryEntry]:
    """Return the entries of the story, oldest first.

    It begins at the time `since`, or else after the last gap of more than `MAX_PAUSE_SECONDS` between events. `own` has
    additional events from the caller, such as the user's actions, which are included whatever their time.
    """
    events = sorted(_list_events(cluster), key=lambda event: event.at)
    if since is None and is_failing(cluster) and _has_single_leader(cluster) and not has_recent_entry(cluster):
        # The failure is too new for any decision, and those of an earlier one would seem to explain it.
        events = []
    start = _find_start(events) if since is None else since
    recent = [event for event in events if event.at >= start]
    return _merge(sorted([*own, *recent], key=lambda event: event.at))


def has_recent_entry(cluster: ClusterState, seconds: float = MAX_PAUSE_SECONDS) -> bool:
    """Return whether the story has an entry that is at most `seconds` old.

    With the default, that means that the next event would still belong to the same story.
    """
    now = get_last_reading_time(cluster)
    return any(now - event.at <= seconds for event in _list_events(cluster))


def get_last_reading_time(cluster: ClusterState) -> float:
    """Return the present time on the clock of the events, which in a recording is not the machine's."""
    return max(reading.at for reading in cluster.readings.values())


def _list_events(cluster: ClusterState) -> list[ClusterEvent]:
    return [event for event in cluster.events if event.at >= cluster.story_start and _is_in_story(event)]


def _has_single_leader(cluster: ClusterState) -> bool:
    view = get_current_patroni_view(cluster)
    return view is not None and view.leader is not None and len(find_writable_servers(cluster.nodes.value or ())) < 2


def _is_in_story(event: ClusterEvent) -> bool:
    # No log records the loss of the leader key or of the quorum. Other changes are polled, and can be noticed far too
    # late.
    return event.kind == "decision" or (event.kind in ("leader", "quorum") and not event.good)


def _find_start(events: Sequence[ClusterEvent]) -> float:
    start = events[-1].at if events else 0.0
    for event in reversed(events):
        if start - event.at > MAX_PAUSE_SECONDS:
            break
        start = event.at
    return start


def _merge(events: Iterable[ClusterEvent]) -> list[StoryEntry]:
    entries: list[StoryEntry] = []
    places_by_text: dict[str, int] = {}
    for event in events:
        place = places_by_text.get(event.text)
        if place is not None and _can_join(entries[place], event):
            entries[place] = replace(entries[place], others=(*entries[place].others, event.node))
            continue
        if event.decision in _SHARED:
            places_by_text[event.text] = len(entries)
        else:
            # A decision must not move in front of its cause.
            places_by_text.clear()
        entries.append(StoryEntry(event))
    return entries


def _can_join(entry: StoryEntry, event: ClusterEvent) -> bool:
    return event.node not in (entry.event.node, *entry.others) and event.at - entry.event.at <= MAX_MERGE_SECONDS
