"""Lay out the story as lines of styled text, independent of any screen.

Each entry has a time, a node and a sentence, and below them the quoted log message as its evidence.
"""

from __future__ import annotations

import textwrap
import time
from collections.abc import Sequence
from typing import Final

from pghalab.cluster.models import ClusterEvent
from pghalab.cluster.story.entries import StoryEntry
from pghalab.cluster.story.situation import Situation
from pghalab.cluster.tables import Cell, Line, Tone, measure_line
from pghalab.text import join_words, one_line, truncate

Block = tuple[Line, ...]
"""The lines of one entry, which are shown together."""
INFERRED: Final = "(inferred)"
MIN_SENTENCE_COLUMNS: Final = 70
"""If fewer columns are left beside the time, an entry's continuation lines use almost the whole width."""
MAX_EVIDENCE_ROWS: Final = 2
_NARROW_INDENT: Final = 2
_MORE: Final = "↑ more"
_WITH_LONG_ERROR: Final = frozenset({"no-answer", "etcd-retry", "failsafe-failed"})
"""The decisions whose quote is cut to one row, because their log messages end with a long Python exception."""
_POLLED: Final = frozenset({"quorum"})
"""The kinds of events that come neither from a log nor from the watch on Patroni's keys."""

_MINOR: Final = (
    "unknown",
    "bootstrapped",
    "etcd-retry",
    "no-answer",
    "following",
    "promoted",
    "sync-assigned",
    "waiting",
    "outrun",
)
"""The less important decisions, in the order in which they are dropped if space is short. Errors are never dropped."""


def draw_story(
    entries: Sequence[StoryEntry], situation: Situation | None, since: float | None, width: int
) -> list[Block]:
    """Return a block of lines for each entry, and a last one for `situation`, the explanation of the present state.

    Times are shown as seconds after `since`, or as the time of day if it is None.
    """
    times = [_format_time(entry.event, since) for entry in entries]
    time_width = max(map(len, times), default=0)
    node_width = max((len(entry.event.node) for entry in entries), default=0)
    blocks = []
    for entry, moment in zip(entries, times, strict=True):
        head: Line = (Cell(f"{moment:>{time_width}}  ", "quiet"),)
        if entry.event.node:
            head += (Cell(f"{one_line(entry.event.node):<{node_width}} ", bold=True),)
        blocks.append(_draw_entry(entry, head, width))
    if situation is not None:
        head = (Cell(f"{'now':<{time_width}}  ", "accent", bold=True),)
        tone: Tone = "warn" if situation.is_failure else ""
        blocks.append(_draw_sentence(head, situation.text, tone, width, inferred=situation.inferred))
    return blocks


def omit_minor_blocks(entries: Sequence[StoryEntry], blocks: Sequence[Block], height: int) -> list[Block]:
    """Return the blocks of `draw_story`, after dropping less important entries until they fit into `height` rows.

    Only entries about the decisions listed in `_MINOR` are dropped, and never the newest entry. So the result can
    still be too high.
    """
    kept = dict(enumerate(blocks))
    rows = sum(map(len, blocks))
    for decision in _MINOR:
        for index, entry in enumerate(entries[:-1]):
            if rows > height and entry.event.decision == decision and entry.event.good:
                rows -= len(kept.pop(index))
    return list(kept.values())


def mark_omission(lines: Sequence[Line], width: int) -> list[Line]:
    """Return the lines with the marker `↑ more` at the right end of the first line that has room for it."""
    marked = list(lines)
    for index, line in enumerate(lines):
        room = width - measure_line(line)
        if room > len(_MORE):
            marked[index] = (*line, Cell(_MORE.rjust(room), "accent"))
            break
    return marked


def fit_blocks(blocks: Sequence[Block], height: int) -> list[Line]:
    """Return the last blocks that fit whole. If the very last one is too high, return its beginning."""
    lines: list[Line] = []
    for block in reversed(blocks):
        if len(lines) + len(block) > height:
            return lines or list(block[:height])
        lines = [*block, *lines]
    return lines


def _format_time(event: ClusterEvent, since: float | None) -> str:
    """Return when an event happened; empty if pghalab has only noticed it by polling the cluster.

    A poll can be seconds late, or find a member's port closed before its process has ended. Its time would contradict
    the durations that a lesson measures on the nodes.
    """
    if event.kind in _POLLED:
        return ""
    if since is None:
        return time.strftime("%H:%M:%S", time.localtime(event.at))
    return f"{round(event.at - since):2} s"


def _draw_entry(entry: StoryEntry, head: Line, width: int) -> Block:
    event = entry.event
    text = event.text
    if event.kind == "leader":
        # The rest of the text is that the cluster has no leader, which is wrong in failsafe mode.
        text = f"{text.partition(':')[0]}."
    if entry.others:
        names = join_words(sorted([event.node, *entry.others]))
        head = (head[0], Cell(f"{one_line(names)} ", bold=True))
    if event.decision == "unknown":
        return _draw_sentence(head, f'{text} "{event.evidence}"', "quiet" if event.good else "bad", width)
    sentence = _draw_sentence(head, text, "" if event.good else "bad", width, inferred=event.inferred)
    # The start of a promotion has shown its message already.
    if not event.evidence or event.decision == "promoted":
        return sentence
    indent = _find_indent(head, width)
    rows = _wrap_evidence(entry, max(2, width - indent))
    return (*sentence, *((Cell(" " * indent + row, "quiet"),) for row in rows))


def _wrap_evidence(entry: StoryEntry, width: int) -> list[str]:
    event = entry.event
    if event.kind == "action":
        return [row for line in event.evidence.splitlines() for row in _wrap(line, width)]
    rows = _wrap(f'"{event.evidence}"', width)
    limit = 1 if event.decision in _WITH_LONG_ERROR else MAX_EVIDENCE_ROWS
    if len(rows) <= limit:
        return rows
    rest = " ".join(rows[limit - 1 :])
    return [*rows[: limit - 1], f'{truncate(rest, width - 1)}"']


def _draw_sentence(head: Line, text: str, tone: Tone, width: int, *, inferred: bool = False) -> Block:
    head_width = sum(len(cell.text) for cell in head)
    if inferred:
        text = f"{text} {INFERRED}"
    rows = _wrap(text, max(width, head_width + 1), head_width, _find_indent(head, width)) or [""]
    rows[0] = rows[0][head_width:]
    lines: list[Line] = [(Cell(row, tone),) for row in rows]
    if inferred and rows[-1].endswith(INFERRED):
        lines[-1] = (Cell(rows[-1].removesuffix(INFERRED), tone), Cell(INFERRED, "quiet"))
    return ((*head, *lines[0]), *lines[1:])


def _find_indent(head: Line, width: int) -> int:
    time_width = len(head[0].text)
    return time_width if width - time_width >= MIN_SENTENCE_COLUMNS else _NARROW_INDENT


def _wrap(text: str, width: int, first_indent: int = 0, indent: int = 0) -> list[str]:
    return textwrap.wrap(
        one_line(text), width, initial_indent=" " * first_indent, subsequent_indent=" " * indent, break_on_hyphens=False
    )
