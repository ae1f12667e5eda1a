"""The list of released command lines matches the manual in git's history."""

import subprocess

import pytest

from tests.released_commands import RELEASE, collect, read_list


def test_list_has_the_lines_of_the_release():
    try:
        released = collect(RELEASE)
    except (subprocess.CalledProcessError, FileNotFoundError):
        pytest.skip("this clone lacks the released commit")
    assert {line for line, _ in read_list()} == released
