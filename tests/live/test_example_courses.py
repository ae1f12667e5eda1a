"""Each example course is proven on nodes of its own, as its author would do it."""

import re

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import CourseLab
from tests.support.live.subjects import EXAMPLES


@pytest.mark.parametrize("folder", EXAMPLES.values(), ids=EXAMPLES)
async def test_example_course_is_proven(make_settings, engine, folder):
    course = load_course(folder)
    settings = await make_settings(course.definition.nodes)
    save_settings(settings)
    lab = CourseLab(settings, engine)
    printed = lab.pghalab("course", "test", str(folder), timeout=1800)
    steps = sum(len(lesson.steps) for lesson in course.own_lessons)
    assert len(re.findall(r"(?m)^ok ", printed)) == steps, printed
    assert lab.containers() == {}
