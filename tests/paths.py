"""The folders from which tests read."""

from pathlib import Path

ROOT = Path(__file__).parents[1]
RECORDINGS = ROOT / "tests" / "recordings"
DATA = ROOT / "tests" / "unit" / "data"
