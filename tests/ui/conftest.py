"""Fixtures of the UI tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet


@pytest.fixture(autouse=True, scope="session")
def _styles_are_parsed_once() -> Iterator[None]:
    """Parse each style sheet once. Otherwise every console parses them again, which is slow."""
    parsed: dict[object, list[RuleSet]] = {}
    parse = Stylesheet._parse_rules
    variables: dict[str, str] = {}
    colours: object = None

    def once(self: Stylesheet, css: str, **how: Any) -> list[RuleSet]:
        nonlocal variables, colours
        if variables is not self._variables:
            variables = self._variables
            colours = frozenset(variables.items())
        key = (css, *how.values(), colours)
        if key not in parsed:
            parsed[key] = parse(self, css, **how)
        return parsed[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Stylesheet, "_parse_rules", once)
        yield


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The state folder of the lab."""
    return tmp_path / "lab"


@pytest.fixture(autouse=True)
def alone(no_engine: None, own_state: None) -> None:
    """Run every test without an engine and with its own state folder."""
