"""The list of released command lines matches the manuals in git's history."""

import subprocess

import pytest

from tests.released_commands import RELEASES, collect, read_list


def test_list_has_the_lines_of_every_release():
    try:
        released = set().union(*map(collect, RELEASES))
    except (subprocess.CalledProcessError, FileNotFoundError):
        pytest.skip("this clone lacks the released commits")
    assert {line for line, _ in read_list()} == released
