"""The best result of each night, in the folder of the lab that all nights share."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from pghalab.advice import NIGHT_LAB
from pghalab.lab.host.files import UnusableFile, read_json, write_atomic
from pghalab.lab.host.paths import lab_folder


def has_results_file() -> bool:
    """Whether a night has been prepared in the lab; otherwise, its data is the user's."""
    return _file().exists()


def read_results() -> dict[str, str]:
    """Return the summary of the best result of each night, by its name."""
    try:
        results = read_json(_file())
    except (OSError, UnusableFile):
        return {}
    return {str(name): str(summary) for name, summary in results.items()} if isinstance(results, dict) else {}


def save_results(results: Mapping[str, str]) -> None:
    """Replace all results."""
    _file().parent.mkdir(parents=True, exist_ok=True)
    write_atomic(_file(), json.dumps(results) + "\n")


def _file() -> Path:
    return lab_folder(NIGHT_LAB) / "nights.json"
