"""A small wrapper around an in-memory SQLite FTS5 table for full-text search."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Sequence

from pghalab.text import clean


class TextTable:
    """Finds the rows that contain a word or a phrase, with Porter stemming. Rows are numbered from 0."""

    def __init__(self, rows: Iterable[Sequence[str]], weights: Sequence[float] = (1,)) -> None:
        """`weights` has a number for each column: how much a word counts there."""
        self._weights = ", ".join(map(str, weights))
        columns = ", ".join(f"text{number}" for number in range(len(weights)))
        # It is built in a thread, and only read afterwards.
        self._database = sqlite3.connect(":memory:", check_same_thread=False)
        self._database.execute(f"create virtual table texts using fts5({columns}, tokenize = 'porter unicode61')")
        self._database.executemany(
            f"insert into texts (rowid, {columns}) values (?{', ?' * len(weights)})",
            [(number, *map(_flatten, row)) for number, row in enumerate(rows)],
        )

    def close(self) -> None:
        """Free the table."""
        self._database.close()

    def find(self, patterns: Iterable[str]) -> set[int]:
        """Return the numbers of the rows that match any of these FTS5 patterns."""
        return {row for (row,) in self._database.execute("select rowid from texts(?)", (" OR ".join(patterns),))}

    def score(self, patterns: Iterable[str]) -> dict[int, float]:
        """Return the BM25 score of each matching row. The patterns are synonyms, so only a row's best one counts."""
        scores: dict[int, float] = {}
        query = f"select rowid, -bm25(texts, {self._weights}) from texts(?)"
        for pattern in patterns:
            for row, score in self._database.execute(query, (pattern,)):
                scores[row] = max(score, scores.get(row, 0.0))
        return scores

    def find_excerpts(self, rows: Collection[int], patterns: Iterable[str], column: int) -> dict[int, str]:
        """Return a snippet of `column` around the matches, for each of `rows` that matches any of the patterns."""
        places = ", ".join("?" * len(rows))
        # Without the plus sign, SQLite would repeat the search for each row.
        query = f"select rowid, snippet(texts, ?, '', '', '…', 16) from texts(?) where +rowid in ({places})"
        return dict(self._database.execute(query, (column, " OR ".join(patterns), *rows)))


def _flatten(text: str) -> str:
    text = clean(text)
    # `translate` is slow for text that is not ASCII.
    for markup in "*`|":
        text = text.replace(markup, "")
    return " ".join(text.split())
