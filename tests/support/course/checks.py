"""Run a step's check on the lab in memory."""

from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.models import CheckSpec
from pghalab.course.templating import LabNames


async def run_check(lab, sources, kind, /, *given, output=None, **params):
    for more in given:
        params |= more
    facts = ClusterProbe(lab, sources)
    try:
        names = LabNames(lab.prefix, lab.subnet, lab.auth_method)
        seen = await evaluate(CheckSpec(kind, params, 1.0, 1), CheckContext(facts, names, output))
    finally:
        await facts.aclose()
    # Each result names its subject, the expected state and the observed one.
    assert all(isinstance(one.ok, bool) and one.check and one.expected and one.actual for one in seen)
    return seen


def failed(results):
    return "; ".join(result.actual for result in results if not result.ok)
