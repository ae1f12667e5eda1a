"""Create a course from the template."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from pghalab.course.definition import BUILTIN
from pghalab.lab.host.junk_files import is_junk_file

TEMPLATE: Final = Path(__file__).resolve().parents[2] / "template"

_NO_IDS: Final = (BUILTIN, "true", "false", "null")
"""Invalid course ids: that of the built-in course, and words that YAML does not parse as strings (like numbers)."""


def write_course(folder: Path) -> list[Path]:
    """Write a small working course into a directory, and return its files; raises OSError.

    The course's id and title are derived from the directory's name.
    """
    name = folder.absolute().name
    course_id = re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-") or "my-course"
    if course_id in _NO_IDS or not course_id[0].isalpha():
        course_id = f"course-{course_id}"
    folder.mkdir(parents=True, exist_ok=True)
    written = []
    for source in sorted(TEMPLATE.iterdir()):
        if source.suffix in (".md", ".yaml") and not is_junk_file(source):
            text = source.read_text(encoding="utf-8")
            text = text.replace("id: my-course\ntitle: My course", f"id: {course_id}\ntitle: {_to_title(name)}")
            target = folder / source.name
            target.write_text(text, encoding="utf-8")
            written.append(target)
    return written


def _to_title(name: str) -> str:
    """Return a folder's name as a title in quotes, which YAML reads as text."""
    words = re.sub(r"[^\w]+|_", " ", name).strip().capitalize() or "My course"
    return f'"{words}"'
