"""The folders from which tests read."""

import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[2]
RECORDINGS = ROOT / "tests" / "recordings"
MODULES = sorted(set(ROOT.glob("pghalab/**/*.py")) - set(ROOT.glob("pghalab/image/**/*.py")))
"""The source that runs on the user's machine, and not on the nodes."""
DATA = ROOT / "tests" / "unit" / "data"


def list_quick_folders():
    """Return the folders of the tests that `make test` runs, such as `tests/unit`."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    return settings["tool"]["pytest"]["ini_options"]["testpaths"]
