"""Which steps are pages."""

from dataclasses import replace

import pytest

from pghalab.course.models import Step
from pghalab.course.steps import CommandStep, LabStep, is_page

SETUP_STEP = Step("open", "Open the shop", LabStep("pgha4", "postgres", "writer start"), prose="")


def test_setup_step_without_text_or_result_is_no_page():
    assert not is_page(SETUP_STEP)


@pytest.mark.parametrize("part", ["prose", "after", "expect"])
def test_setup_step_with_a_text_or_a_result_is_a_page(part):
    assert is_page(replace(SETUP_STEP, **{part: "20 rows"}))


def test_command_without_text_is_a_page():
    assert is_page(replace(SETUP_STEP, kind=CommandStep("pgha4", "postgres", "writer start")))
