"""The command lines of the released manual still parse, and each has a test or a reason why not."""

import re
from collections import Counter

import pytest

from pghalab import cli
from tests.released_commands import (
    COVERED_BY,
    KINDS,
    MENTION,
    RUN_BY,
    User,
    read_list,
    to_arguments,
)
from tests.support.paths import ROOT

LINES = read_list()
VALUES = {
    "options": "", "COMMAND": "status", "COURSE": "acme", "FILE": "my-lab.gz", "FOLDER": "acme", "LESSON": "8",
    "N": "2", "NAME": "mine", "NODE": "pgha1", "STEP": "etcd-status", "…": "status",
    "IMAGE": "shop:dev", "OPTION": "--json", "QUESTION": "quorum", "COUNT": "2", "PARTICIPANT": "2",
    "NUMBER": "8",
}  # fmt: skip


def fill(line):
    """Return the line with values for its placeholders, once for each of their alternatives."""
    match = re.search(r"(?<!\S)(?:\[([^].]+?)(?: ?\.\.\.)?]|([A-Z][A-Z|]*|…)(?:\.\.\.)?)(?!\S)", line)
    if match is None:
        return [line]
    values = [VALUES.get(word, word) for word in (match[1] or match[2]).split("|")]
    return [filled for value in values for filled in fill(line[: match.start()] + value + line[match.end() :])]


def parses(words):
    try:
        cli.parse_arguments(words)
    except SystemExit as end:
        return not end.code
    return True


def test_every_line_parses():
    filled = [filled for line, heading in LINES if heading != MENTION for filled in fill(line)]
    assert [line for line in filled if not parses(to_arguments(line))] == []
    assert not parses(["run", "--no-such-option"])


def test_every_line_stands_once_under_a_known_heading():
    assert [line for line, count in Counter(line for line, _ in LINES).items() if count > 1] == []
    assert [line for line, heading in LINES if not heading.startswith(KINDS)] == []


def test_name_of_a_command_begins_a_whole_line():
    whole = [line for line, heading in LINES if heading != MENTION]
    names = [line for line, heading in LINES if heading == MENTION]
    assert [name for name in names if not any(line.startswith(f"{name} ") for line in whole)] == []


@pytest.mark.parametrize(
    ("kind", "files"), [(RUN_BY, "test_released_commands.py"), (COVERED_BY, "test_*.py")], ids=["run", "covered"]
)
def test_named_tests_exist(kind, files):
    source = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "tests").rglob(files))
    named = {heading.removeprefix(kind) for _, heading in LINES if heading.startswith(kind)}
    assert named - set(re.findall(r"def (test_\w+)", source)) == set()


def test_line_that_its_test_leaves_out_is_named(tmp_path):
    line, heading = LINES[0]
    with pytest.raises(AssertionError, match=re.escape(line)):
        User(heading.removeprefix(RUN_BY), tmp_path).check_all_typed()
