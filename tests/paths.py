"""The folders from which tests read."""

from pathlib import Path

ROOT = Path(__file__).parents[1]
RECORDINGS = ROOT / "tests" / "recordings"
MODULES = sorted(set(ROOT.glob("pghalab/**/*.py")) - set(ROOT.glob("pghalab/image/**/*.py")))
"""The source that runs on the user's machine, and not on the nodes."""
DATA = ROOT / "tests" / "unit" / "data"
