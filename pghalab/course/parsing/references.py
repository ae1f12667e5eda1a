"""References to lessons by id, such as `lesson {{number:clients}}`, which stay right when the lesson moves.

They are replaced before a file is parsed, so they work in prose and in YAML alike.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

LessonNumbers = Mapping[str, int]
"""The number of each lesson, by its id as the course's files spell it."""
LESSON_REFERENCE: Final = re.compile(r"\{\{ *number *: *([^{}\n]*?) *\}\}")


def fill_references(text: str, numbers: LessonNumbers) -> str:
    """Replace each reference by its lesson's number. An unknown id is shown as it is, and `pghalab lint` reports it."""
    return LESSON_REFERENCE.sub(lambda match: str(numbers.get(match[1], match[1])), text)
