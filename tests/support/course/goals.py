"""A step with two goals, and results for its checks."""

from pghalab.course.events import CheckResult
from pghalab.course.models import CheckSpec, Step
from pghalab.course.steps import ReadStep

DEAD = "Patroni and PostgreSQL are dead"
LEADS = "Another server leads"
STEP = Step(
    "kill",
    "Kill",
    ReadStep(),
    "",
    checks=tuple(CheckSpec("x", {}, 1, 1, goal=goal) for goal in (DEAD, "", LEADS, DEAD)),
)


def results(*passes):
    return tuple(CheckResult("x", ok, "saw", "wanted", number=number) for number, ok in enumerate(passes, 1))
