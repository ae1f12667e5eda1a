"""Skip the tests with the marker `linux_only` on other systems, such as macOS."""

import sys

import pytest

from tests.support.host.tools import has_gnu


def pytest_collection_modifyitems(items):
    for item in items:
        for marker in item.iter_markers("linux_only"):
            if reason := find_skip_reason(*marker.args, **marker.kwargs):
                item.add_marker(pytest.mark.skip(reason=reason))


def find_skip_reason(need, *, gnu=False):
    """Return why this machine cannot run a marked test; empty if it can."""
    if sys.platform != "linux":
        return f"needs Linux, for {need}"
    if gnu and not has_gnu():
        return f"needs GNU's programs, for {need}"
    return ""
