"""Templates of the exported files. `{{name}}` is a variable."""

import re
from collections.abc import Mapping
from pathlib import Path

_VARIABLE = re.compile(r"\{\{(\w+)\}\}")


def fill(name: str, values: Mapping[str, str]) -> str:
    """Return the template of this file with its variables replaced."""
    text = (Path(__file__).parent / name).read_text(encoding="utf-8")
    return _VARIABLE.sub(lambda match: values[match[1]], text)
