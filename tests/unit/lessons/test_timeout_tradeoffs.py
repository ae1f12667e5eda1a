"""A step that prints a limit also states which healthy work the limit ends."""

from dataclasses import replace

import pytest

from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.course.parsing.loader import load_course
from tests.support.course.shipped import shipped_course
from tests.support.course.timeouts import HARMLESS, LIMIT, PRICES


def find_limits_without_price(step):
    """Return the limits that the reader of a step sees without their price, and those that `PRICES` lacks."""
    page = " ".join(f"{step.prose} {step.after}".split())
    command = "" if step.kind.is_setup else step.kind.target.command
    limits = set(LIMIT.findall("\n".join((page, command, step.notes, *step.hints)))) - HARMLESS
    return {limit for limit in limits if limit not in PRICES or PRICES[limit] not in page}


def test_printed_limits_have_their_price():
    steps = (*shipped_course().steps, *load_course(NIGHTS_FOLDER).steps)
    assert {step.id: limits for step in steps if (limits := find_limits_without_price(step))} == {}


def test_limits_in_answers_have_their_price():
    page = shipped_course().step("app-own")
    steps = {answer.id: replace(page, prose=answer.text) for answer in shipped_course().answers}
    assert {name: limits for name, step in steps.items() if (limits := find_limits_without_price(step))} == {}


@pytest.mark.parametrize(
    ("step_id", "limits"),
    [
        ("clients-haproxy", {"timeout connect", "timeout check", "timeout client", "timeout server"}),
        ("app-repair", {"connect_timeout", "tcp_user_timeout", "keepalives_idle"}),
    ],
)
def test_missing_price_is_found(step_id, limits):
    assert find_limits_without_price(replace(shipped_course().step(step_id), after="")) == limits


def test_new_limit_needs_a_price():
    step = replace(shipped_course().step("app-own"), hints=("Set `lock_timeout = '1s'`.",))
    assert find_limits_without_price(step) == {"lock_timeout"}
