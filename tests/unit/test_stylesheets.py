"""Textual ignores a selector that matches nothing, so a renamed widget would silently lose its style."""

import ast
import re
from pathlib import Path

import textual

from tests.support.paths import ROOT

PACKAGE = ROOT / "pghalab"
CLASS = re.compile(r"^\s*class (\w+)", re.MULTILINE)
COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
TYPE_SELECTOR = re.compile(r"(?<![\w#.$-])_?[A-Z]\w+")


def list_classes(folder):
    return {name for path in folder.rglob("*.py") for name in CLASS.findall(path.read_text(encoding="utf-8"))}


def list_stylesheets():
    """Yield the path and the text of each stylesheet, including those in Python classes."""
    for path in PACKAGE.rglob("*.tcss"):
        yield path, path.read_text(encoding="utf-8")
    for path in PACKAGE.rglob("*.py"):
        source = path.read_text(encoding="utf-8")
        if "CSS" not in source:
            continue
        for node in ast.walk(ast.parse(source)):
            match node:
                case ast.Assign(targets=[ast.Name(id="CSS" | "DEFAULT_CSS")], value=ast.Constant(value=text)):
                    yield path, text


def test_type_selectors_name_existing_classes():
    classes = list_classes(PACKAGE) | list_classes(Path(textual.__file__).parent)
    selectors = {
        (path.name, name) for path, text in list_stylesheets() for name in TYPE_SELECTOR.findall(COMMENT.sub("", text))
    }
    assert {("night.tcss", "IncidentScreen"), ("checks.py", "ChecksView")} <= selectors
    assert sorted((file, name) for file, name in selectors if name not in classes) == []
