"""Node names such as `pgha1`: a prefix and a number.

Each start of the command imports this module, so it must not import the Markdown parser, as `templating` does.
"""

from __future__ import annotations

import re
from typing import Final

LESSON_PREFIX: Final = "pgha"
"""The prefix of the node names in loaded lessons."""


def replace_node_names(text: str, prefix: str, new: str = LESSON_PREFIX) -> str:
    """Replace `prefix` in node names by `new`."""
    return re.sub(rf"(?<![A-Za-z0-9_]){re.escape(prefix)}(?=[1-9][0-9]*(?![A-Za-z0-9_]))", new, text)
