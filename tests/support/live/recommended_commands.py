"""Commands that a text recommends, for the tests that run them."""

from __future__ import annotations

import re

from tests.support.live.subjects import COURSE, NIGHTS


def find_command(text, start):
    """Return the code span or the indented line of a text that consists of these words, or begins with them."""
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", re.sub(r"(?s)```.*?```", "", text))]
    lines = re.findall(r"(?m)^ {4,}(\S.*)", text)
    commands = {command for command in (*spans, *lines) if command.startswith(start)}
    if start in commands:
        return start
    assert len(commands) == 1, f"the text has {len(commands)} commands that begin with {start!r}: {commands}"
    return commands.pop()


def read_lesson(name):
    """Return the prose of the lesson or the night with this ID."""
    lesson = NIGHTS[name].lesson if name in NIGHTS else next(one for one in COURSE.lessons if one.id == name)
    return "\n\n".join(text for step in lesson.steps for text in (step.prose, step.after))
