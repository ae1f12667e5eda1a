"""Convert a drawn map to plain text."""

from pghalab.cluster.tables import format_cell


def to_text(lines):
    return "\n".join("".join(map(format_cell, line)).rstrip() for line in lines)
