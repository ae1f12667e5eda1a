"""The program `edit-yaml` of the image keeps an edit that is not valid YAML."""

import os
import subprocess
import sys

import pytest

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.substitution import substitute

PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/edit-yaml"
GOOD = "postgresql:\n  parameters:\n    max_connections: 100\n"


def edit(folder, *texts, answers="\n", name="config.yaml"):
    """Edit a file with a `vi` that saves one text after the other; return the result and the calls of `vi`."""
    for number, text in enumerate(texts, 1):
        (folder / f"text{number}").write_text(text)
    calls = folder / "calls"
    vi = f'#!/bin/sh\necho "$@" >> {calls}\nfor file; do :; done\ncp {folder}/text$(wc -l < {calls}) "$file"\n'
    (folder / "vi").write_text(vi)
    (folder / "vi").chmod(0o755)
    text = substitute(PROGRAM.read_text(), {"/opt/patroni/bin/python3": sys.executable})
    done = subprocess.run(
        ["bash", "-c", text, "edit-yaml", str(folder / name)],
        env={"PATH": f"{folder}:{os.environ['PATH']}"},
        input=answers,
        capture_output=True,
        text=True,
        timeout=60,
    )
    return done, calls.read_text().replace(f"{folder}/", "").splitlines()


def test_valid_text_is_accepted_at_once(tmp_path):
    done, calls = edit(tmp_path, GOOD)
    assert (done.returncode, done.stderr, calls) == (0, "", ["config.yaml"])


@pytest.mark.parametrize(
    ("wrong", "line"),
    [(GOOD.replace("    max", "\tmax"), 3), (f"{GOOD} ttl: 30\n", 4), ("just a sentence\n", 1), ("a: [\n", 2)],
)
def test_invalid_text_is_opened_again(tmp_path, wrong, line):
    done, calls = edit(tmp_path, wrong, GOOD)
    assert done.returncode == 0 and f"Not valid YAML, line {line}: " in done.stderr
    assert calls == ["config.yaml", f"+{line} config.yaml"]
    assert (tmp_path / "config.yaml").read_text() == GOOD


def test_edit_can_be_discarded(tmp_path):
    done, calls = edit(tmp_path, "a: [\n", answers="q\n")
    assert done.returncode == 1 and len(calls) == 1
    # Without a terminal, no answer comes.
    assert edit(tmp_path, "a: [\n", "a: [\n", answers="")[0].returncode == 1


def test_other_files_are_not_checked(tmp_path):
    done, _ = edit(tmp_path, "select 1 as a: [\n", name="query.sql")
    assert (done.returncode, done.stderr) == (0, "")
