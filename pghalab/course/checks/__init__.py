"""The checks that lessons use to verify a step on the running lab.

`evaluate` runs a check by its name in `CHECKS`. Start with `base.py`, which defines a check's parameters and context.
Checks query the lab through the `ClusterProbe` in `probe.py`, which caches each response, so every poll needs a new
probe.

`evaluate` turns every error into a result. An error that leaves the state unknown, such as a timeout, makes that result
inconclusive instead of failed.
"""

from __future__ import annotations

import logging

from pghalab.course.checks import (
    commands,
    etcd,
    nodes,
    output,
    patroni,
    patroni_identity,
    patroni_yaml,
    postgres,
    services,
)
from pghalab.course.checks.base import CheckContext, CheckType
from pghalab.course.checks.probe import is_conclusive
from pghalab.course.events import NO_EXPECTATION, CheckResult
from pghalab.course.models import CheckSpec
from pghalab.lab.types import LabError

CHECKS: dict[str, CheckType] = {
    **nodes.CHECKS,
    **services.CHECKS,
    **etcd.CHECKS,
    **patroni.CHECKS,
    **patroni_identity.CHECKS,
    **patroni_yaml.CHECKS,
    **postgres.CHECKS,
    **output.CHECKS,
    **commands.CHECKS,
}
"""The checks by their names in lessons."""

_log = logging.getLogger(__name__)


async def evaluate(spec: CheckSpec, ctx: CheckContext) -> tuple[CheckResult, ...]:
    """Run a check once; an error becomes a failed result that explains it."""
    check = CHECKS.get(spec.name)
    if check is None:
        return (CheckResult(spec.name, False, "unknown check", "a known check"),)
    params = ctx.names.adapt_value(spec.params)
    title = str(params.get("words") or spec.name.replace("_", " "))
    expected = NO_EXPECTATION
    try:
        results = tuple(await check.run(ctx, params))
    except LabError as error:
        return (CheckResult(title, False, error.what, expected, error.node, is_conclusive(error), error=error.what),)
    except Exception as error:
        _log.exception("check %s in line %d", spec.name, spec.line)
        return (CheckResult(title, False, f"the check failed to run: {error}", expected, known=False),)
    return results or (CheckResult(title, False, "there is no node to check", expected),)
