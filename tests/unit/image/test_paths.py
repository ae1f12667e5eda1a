"""PostgreSQL's major version and its paths are defined once for Python, and once for the nodes' scripts."""

import re
import subprocess

import pytest

from pghalab.image.node_programs import paths
from pghalab.lab.host.junk_files import is_junk_file
from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.paths import ROOT

PACKAGE = ROOT / "pghalab"
SHELL_FILE = IMAGE_FOLDER / "early/usr/local/lib/pghalab/postgresql.sh"
VERSIONED_PATH = re.compile(r"(?:/pgdata/|/pgsql-|postgresql[/-])(\d+)")
# Lessons and manuals have the tutorial's literal paths. The other two are binary.
SKIPPED_SUFFIXES = (".md", ".gz", ".pyc")
# A learner reads these files as the tutorial's, or as those of an inherited cluster.
LITERAL_FILES = (
    "image/rootfs/etcdSetup.sh",
    "image/rootfs/usr/share/pghalab/inherited/",
    "lessons/course.yaml",
    "lessons/files/usr/share/pghalab/task.txt",
)


@pytest.fixture(scope="module")
def versions_by_file():
    """Return the major versions in the paths that a file spells out, for each file that has such a path."""
    versions = {}
    for path in PACKAGE.rglob("*"):
        if not path.is_file() or path.suffix in SKIPPED_SUFFIXES or is_junk_file(path):
            continue
        if majors := VERSIONED_PATH.findall(path.read_text(errors="replace")):
            versions[path.relative_to(PACKAGE).as_posix()] = set(map(int, majors))
    return versions


@pytest.mark.parametrize("name", ["PG_MAJOR", "PG_BIN", "PG_BIN_LINK", "PGDATA_PARENT", "PGDATA"])
def test_shell_and_python_agree(name):
    script = f'. "$0" && printf %s "${name.lower()}"'
    assert subprocess.check_output(["sh", "-euc", script, SHELL_FILE], text=True) == str(getattr(paths, name))


def test_no_other_file_spells_out_a_versioned_path(versions_by_file):
    assert [name for name in versions_by_file if not name.startswith(LITERAL_FILES)] == []


@pytest.mark.parametrize("prefix", LITERAL_FILES)
def test_literal_paths_have_the_current_version(prefix, versions_by_file):
    majors = {major for name, versions in versions_by_file.items() if name.startswith(prefix) for major in versions}
    assert majors == {paths.PG_MAJOR}
