"""The layout of the panes is saved, and an invalid file is ignored."""

from __future__ import annotations

import json
from typing import Any

import pytest

from pghalab.session.layout import MAX_FILE_BYTES, Layout


def test_layout_is_saved(tmp_path):
    path = tmp_path / "state" / "console.json"
    layout = Layout.load(path)
    layout.hide("etcd")
    layout.hide("outline")
    layout.show("outline")
    layout.zoom("lesson", "patroni")
    layout.zoom("live", "nodes")
    layout.zoom("live", "")
    again = Layout.load(path)
    assert (again.hidden, again.zoomed) == (frozenset({"etcd"}), {"lesson": "patroni"})
    assert path.stat().st_mode & 0o777 == 0o600


def test_unchanged_layout_is_not_written(tmp_path):
    path = tmp_path / "console.json"
    layout = Layout(path)
    layout.show("etcd")
    layout.zoom("lesson", "")
    # A shell does not come back with the console.
    layout.zoom("lesson", "shell")
    assert not path.exists()


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"{",
        b"[]",
        b"\xff",
        b'{"version": 3, "hidden": ["etcd"], "zoomed": {}}',
        b'{"version": 1, "hidden": "etcd", "zoomed": ["lesson"]}',
        b'{"version": 1, "hidden": {"etcd": 1}, "zoomed": {"lesson": ["etcd"], "other": "etcd"}}',
        b'{"version": 1, "hidden": ["lesson", "\\u001b[2J", ["etcd"], null], "zoomed": {"lesson": "top"}}',
        b'{"version": 1, "hidden": ["etcd"]' + b" " * MAX_FILE_BYTES + b"}",
        b"[" * 5_000,
    ],
)
def test_invalid_file_is_ignored(tmp_path, content):
    path = tmp_path / "console.json"
    path.write_bytes(content)
    layout = Layout.load(path)
    assert (layout.hidden, layout.zoomed) == (frozenset(), {})


def test_valid_parts_of_a_file_are_used(tmp_path):
    path = tmp_path / "console.json"
    value: dict[str, Any] = {"version": 1, "hidden": ["etcd", "top"], "zoomed": {"lesson": "live", "live": "top"}}
    path.write_text(json.dumps(value))
    layout = Layout.load(path)
    assert (layout.hidden, layout.zoomed) == (frozenset({"etcd"}), {"lesson": "live"})


def test_layout_applies_without_a_writable_file(tmp_path):
    (tmp_path / "file").write_text("")
    layout = Layout(tmp_path / "file" / "console.json")
    layout.hide("etcd")
    assert layout.hidden == {"etcd"}


def test_pane_on_request_stays_until_it_is_hidden(tmp_path):
    path = tmp_path / "console.json"
    Layout.load(path).show("nodes")
    assert Layout.load(path).added == {"nodes"}
    Layout.load(path).hide("nodes")
    assert not Layout.load(path).added


@pytest.mark.parametrize(
    ("saved", "hides_map", "added"),
    [
        ({"hidden": ["etcd"]}, False, set()),
        ({"hidden": ["nodes", "etcd", "patroni", "events"]}, True, set()),
        ({"zoomed": {"live": "nodes"}}, False, {"nodes"}),
    ],
)
def test_layout_without_the_map_keeps_its_purpose(tmp_path, saved, hides_map, added):
    path = tmp_path / "console.json"
    path.write_text(json.dumps({"version": 1, **saved}))
    layout = Layout.load(path)
    assert ("map" in layout.hidden, layout.added) == (hides_map, added)
