"""A rehearsal on a real lab: it runs missing steps first, and measures each lesson."""

import json

import pytest

from pghalab.course.progress.progress import Progress
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import CourseLab


async def test_rehearsal_measures_a_lesson_and_leaves_the_lab_as_it_was(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    course = CourseLab(settings, engine)
    room, before, names = map(json.loads, course.pghalab("rehearse", "names", "--json").splitlines())
    assert room["ok"], room
    assert "deploy-up" in before["before"] and before["failed"] == []
    assert (names["lesson"], names["failed"], names["unmeasured"]) == ("names", None, [])
    assert names["reached"] == names["steps"] and names["commands"] > 0
    assert names["takes"] == pytest.approx(names["commands"] + names["typing"] + names["reading"], abs=0.2)
    assert course.containers() == {}, "the lab did not exist before"
    course.pghalab("goto", "names")
    _, again = map(json.loads, course.pghalab("rehearse", "names", "--json").splitlines())
    assert again["unmeasured"] == [] and again["commands"] > 0
    steps = Progress.load(lab_folder(settings.name) / "progress.json").done()
    assert "deploy-up" in steps and not any(step.startswith("names-") for step in steps)
