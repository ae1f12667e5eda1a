"""`make prove` finds every proof by itself."""

from tests.prove import list_proofs
from tests.support.live.subjects import COURSE, EXAMPLES, NIGHT_COURSE, NIGHTS
from tests.support.paths import ROOT


def test_every_lesson_night_and_example_has_a_proof():
    assert not COURSE.problems and not NIGHT_COURSE.problems, "a lesson that cannot be loaded would be left out"
    assert len(NIGHTS) == len(NIGHT_COURSE.own_lessons)
    assert {*EXAMPLES, "drill"} == {folder.name for folder in (ROOT / "examples").iterdir() if folder.is_dir()}
    assert {*(lesson.id for lesson in COURSE.lessons), *NIGHTS, *EXAMPLES, "class", "diagnoses"} <= set(list_proofs())
