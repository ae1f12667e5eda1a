"""`make prove` finds every proof by itself, does not overload the machine, and repeats a failed one once."""

import subprocess
import sys

import pytest

from tests.live.capacity import has_capacity, list_ages, reserve_capacity
from tests.live.subjects import COURSE, EXAMPLES, NIGHT_COURSE, NIGHTS
from tests.paths import ROOT
from tests.prove import MOST_REPEATS, list_proofs

PROOFS = """
import pytest

FAILURES = {failures}

@pytest.mark.parametrize("number", range(len(FAILURES)))
def test_proof(number):
    FAILURES[number] -= 1
    assert FAILURES[number] < 0
"""


def test_every_lesson_night_and_example_has_a_proof():
    assert not COURSE.problems and not NIGHT_COURSE.problems, "a lesson that cannot be loaded would be left out"
    assert len(NIGHTS) == len(NIGHT_COURSE.own_lessons)
    assert {*EXAMPLES, "drill"} == {folder.name for folder in (ROOT / "examples").iterdir() if folder.is_dir()}
    assert {*(lesson.id for lesson in COURSE.lessons), *NIGHTS, *EXAMPLES, "class", "diagnoses"} <= set(list_proofs())


@pytest.mark.parametrize(
    ("failures", "status", "repeated"),
    [([0, 1], 0, 1), ([2], 1, 1), ([1] * (MOST_REPEATS + 1), 1, MOST_REPEATS)],
)
def test_failed_proofs_are_repeated_once_and_named(tmp_path, failures, status, repeated):
    (tmp_path / "test_proofs.py").write_text(PROOFS.format(failures=failures))
    script = "import sys, tests.prove; sys.exit(tests.prove.prove(sys.argv[1:], 1))"
    done = subprocess.run([sys.executable, "-c", script, tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert (done.returncode, done.stdout.count("REPEATED")) == (status, repeated), done.stdout
    assert "FAILED in call after" in done.stdout


@pytest.mark.parametrize(
    ("ages", "load", "begins"),
    [
        pytest.param([90, 90, 90, 90], 10, True, id="fast machine"),
        pytest.param([90, 90, 90], 20, False, id="slow machine"),
        pytest.param([1, 1, 1], 0, False, id="the load does not show the others yet"),
        pytest.param([1, 1], 100, True, id="load of other programs"),
    ],
)
def test_proof_waits_on_a_busy_machine(ages, load, begins):
    assert has_capacity(ages, load, cores=2) == begins


def test_failed_proof_frees_its_capacity(tmp_path):
    with pytest.raises(TimeoutError), reserve_capacity(tmp_path):
        assert len(list_ages(tmp_path)) == 1
        raise TimeoutError
    assert list_ages(tmp_path) == []
