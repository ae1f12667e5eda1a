"""The Python versions that the setup scripts support."""

import re

from tests.support.paths import ROOT

MINOR_VERSIONS = dict(re.findall(r"(?m)^(\w+)_PYTHON=3\.(\d+)$", (ROOT / "scripts/common.sh").read_text()))
*PYTHONS, NEXT_PYTHON = (
    f"3.{minor}" for minor in range(int(MINOR_VERSIONS["OLDEST"]), int(MINOR_VERSIONS["NEWEST"]) + 2)
)
"""The versions that `make lab` accepts, and the first one that is too new."""
