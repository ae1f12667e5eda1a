"""The list of released command lines matches the manuals in git's history."""

import subprocess

import pytest

from tests.released_commands import collect_released, read_list


def test_list_has_the_lines_of_the_releases():
    try:
        released = collect_released()
    except (subprocess.CalledProcessError, FileNotFoundError):
        pytest.skip("this clone lacks a released commit")
    assert {line for line, _ in read_list()} == released
