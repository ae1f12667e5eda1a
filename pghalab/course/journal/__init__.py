"""A lab's journal, and its export formats.

`journal.jsonl` has the commands and results, and `lab.jsonl` the cluster states, each as one JSON event a line; `logs/`
has the outputs. Start with `journal.py` and `cluster_history.py`, which write them. `reader.py` reads them back, and
`export.py` selects the entries for every export format. Size and age are limited, and secrets are redacted before
writing. The user's progress does not depend on the journal.
"""

from __future__ import annotations

from pghalab.course.journal.journal import Journal
from pghalab.course.journal.storage import LogFile

__all__ = ["Journal", "LogFile"]
