"""The templates of the files that `pghalab export --real` writes for the user's machines.

Each template is a file in this package, and `{{name}}` in it is a variable. `../files.py` and `../readme.py` supply the
values. Values are inserted without escaping, and a variable without a value raises KeyError.
"""

import re
from collections.abc import Mapping
from pathlib import Path

_VARIABLE = re.compile(r"\{\{(\w+)\}\}")


def render_template(name: str, values: Mapping[str, str]) -> str:
    """Return the template file `name` with its variables replaced by `values`."""
    text = (Path(__file__).parent / name).read_text(encoding="utf-8")
    return _VARIABLE.sub(lambda match: values[match[1]], text)
