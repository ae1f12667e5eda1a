"""Write diagrams for tests, and find them on a screen."""

import re


def fence(*rows):
    """Return the Markdown of a diagram."""
    return "\n".join(["```diagram", *rows, "```"])


def list_joints(row):
    """Return the corners, vertical lines and arrowheads of a row with their columns."""
    return [(match.start(), match[0]) for match in re.finditer("[│╎╭╮╰╯├┤┬┴┼▶◀▲▼]", row)]


def shows_diagram(screen, rows):
    """Return whether a screen has all these rows, one below the other."""
    lines = screen.split("\n")
    return any(
        all(line.startswith(row, left) for line, row in zip(lines[top : top + len(rows)], rows, strict=True))
        for top in range(len(lines) - len(rows) + 1)
        for left in range(len(lines[top]))
    )
