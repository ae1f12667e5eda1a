"""Run the checks of steps against the live lab.

A check passes, fails, or is inconclusive because a node did not answer. It queries the nodes through a probe
(`ClusterProbe`), which caches the answers for one round of checks.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from itertools import chain
from typing import TypeVar

from pghalab.course.captured_values import collect_values, describe_unknown_value, fill_params
from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.sources import ProbeSources
from pghalab.course.diagnostics.dynamic_config import MISTAKES, SETTINGS_LOST
from pghalab.course.diagnostics.gate import detect_mistake
from pghalab.course.events import CheckResult
from pghalab.course.models import CheckSpec, Course, Step
from pghalab.course.progress.progress import Progress
from pghalab.course.running.failure_messages import FailureMessages, decide_disclosure
from pghalab.course.running.manual_completion import ManualCompletion, Results
from pghalab.course.running.slow_machine import SLOW_ADVICE
from pghalab.course.templating import LabNames, find_placeholders
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.speed import Deadline
from pghalab.lab.types import ErrorKind, Lab, LabError, LinkState
from pghalab.redact import Secrets

CONNECT_TIMEOUT_SECONDS = 15.0
"""Seconds to wait for a connection to a node, or for a slow answer."""
RETRY_EVERY = 0.4
"""Least seconds between two attempts."""
_LATE: frozenset[ErrorKind] = frozenset(("connecting", "busy", "timeout", "no-answer", "engine-timeout"))
"""The errors of a request that may succeed if it is retried."""
_LATE_ADVICE = "Try again. If that fails too, `pghalab doctor --lab` looks for the cause."

T = TypeVar("T")


def is_node_slow(results: Iterable[CheckResult], links: Mapping[str, LinkState]) -> bool:
    """Return whether a check is inconclusive only because a node is connecting or slow.

    `links` are the connection states before the check. A check of the whole cluster depends on all of them.
    """
    waiting = ("connecting", "up")

    def may_answer(node: str | None) -> bool:
        return links.get(node) in waiting if node else all(link in waiting for link in links.values())

    return any(not result.known and may_answer(result.node) for result in results)


def list_failures(results: Iterable[CheckResult], links: Mapping[str, LinkState]) -> list[CheckResult]:
    """Return the results that did not pass, with those of slow nodes last, because they show no cause."""
    return sorted((result for result in results if not result.ok), key=lambda result: is_node_slow([result], links))


class StepEvaluator:
    """Runs checks on a lab."""

    def __init__(self, course: Course, lab: Lab, progress: Progress, sources: ProbeSources | None) -> None:
        self.lab = lab
        self.progress = progress
        self.manual_completion = ManualCompletion()
        self.on_processes: Callable[[str, Mapping[str, int]], object] | None = None
        """Called with a node's processes and their ages in seconds, whenever they were listed."""
        self._sources = sources
        self._slow_nodes: set[str] = set()
        """The nodes that did not answer the last probe in time. They have more time for the next one."""
        self._findings_by_step: dict[str, dict[tuple[int, str | None], str]] = {}
        """The last known failure of each check, by its number and node."""
        self.course = course
        self._data_nodes = course.definition.data_nodes

    @property
    def names(self) -> LabNames:
        """The lab's node name prefix, subnet, network and authentication method.

        They can change while the lab is not deployed.
        """
        return LabNames.from_lab(self.lab)

    @property
    def values(self) -> dict[str, str]:
        """The values that steps have captured from their output, by name."""
        return collect_values(self.course, lambda step: self.progress.record(step.id).values)

    def new_probe(self) -> ClusterProbe:
        """Return a new probe without cached values, which the caller closes."""
        return ClusterProbe(self.lab, self._sources, self.on_processes, self._data_nodes, self._slow_nodes)

    def links(self) -> dict[str, LinkState]:
        """Return the state of the connection to each node."""
        return {name: node.link for name, node in self.lab.nodes.items()}

    async def run_checks(self, specs: Sequence[CheckSpec], output: str | None = None) -> Results:
        """Run some checks with a new probe and return the results of each."""
        async with aclosing(self.new_probe()) as probe:
            return await self._run_checks(specs, probe, output)

    async def wait_for_checks(self, specs: Sequence[CheckSpec]) -> Results:
        """Run some checks like `run_checks`, but wait for nodes that are connecting or slow."""

        def list_unknown(groups: Results) -> list[CheckResult]:
            return [result for result in chain.from_iterable(groups) if not result.known]

        return await self.wait_for_results(lambda: self.run_checks(specs), list_unknown)

    async def check_effect(self, step: Step) -> list[CheckResult]:
        """Run the checks of a step, apart from those of its output."""
        specs = [spec for spec in step.checks if not spec.reads_output]
        return list(chain.from_iterable(await self.wait_for_checks(specs)))

    async def is_effect_gone(self, step: Step) -> bool:
        """Return whether a check of a step fails, apart from its output. A node that does not answer proves nothing."""
        return any(result.verdict == "fails" for result in await self.check_effect(step))

    async def _run_checks(self, specs: Sequence[CheckSpec], probe: ClusterProbe, output: str | None) -> Results:
        context = CheckContext(probe, self.names, output, may_write=not self.progress.read_only)
        return tuple(await asyncio.gather(*(self._run_check(spec, context) for spec in specs)))

    async def _run_check(self, spec: CheckSpec, context: CheckContext) -> tuple[CheckResult, ...]:
        values = self.values
        unknown = (find_placeholders(repr(spec.params)) & self.course.capturing_steps.keys()) - values.keys()
        if unknown:
            actual = self.names.adapt_text(describe_unknown_value(self.course, min(unknown)))
            return (CheckResult("an earlier step", False, actual, ""),)
        return await evaluate(replace(spec, params=fill_params(spec.params, values)), context)

    def _label_results(self, step: Step, groups: Results) -> Results:
        """Number the results of a step's checks, and give the failed ones the lesson's failure message."""
        messages = FailureMessages(decide_disclosure(self.course.lesson_of(step.id), step, self.progress.record))
        secrets = Secrets([self.lab.password])

        def reword(spec: CheckSpec, result: CheckResult) -> CheckResult:
            if result.ok:
                return result
            worded = messages.apply(spec, result, self.names.adapt_prose(spec.otherwise, self.values))
            return replace(worded, observed=secrets.redact(worded.observed))

        return tuple(
            tuple(self._track_last_failure(step, replace(reword(spec, result), number=number)) for result in group)
            for number, (spec, group) in enumerate(zip(step.checks, groups, strict=True), 1)
        )

    def _track_last_failure(self, step: Step, result: CheckResult) -> CheckResult:
        """Remember a failed result. If the node is now too slow, add its last known failure to the message."""
        findings = self._findings_by_step.setdefault(step.id, {})
        key = (result.number, result.node)
        if result.verdict == "fails":
            findings[key] = f"{result.actual} {result.observed}".strip()
        elif key in findings and is_node_slow([result], self.links()):
            return replace(result, actual=f"last seen: {findings[key].removesuffix('.')}; now: {result.actual}")
        else:
            findings.pop(key, None)
        return result

    def forget_findings(self, step: Step) -> None:
        """Forget why the checks of a step have failed, because its command has run since."""
        self._findings_by_step.pop(step.id, None)

    async def check_steps(self, steps: Sequence[Step]) -> list[Results]:
        """Run the checks of some steps at the same time, with their saved outputs."""
        async with aclosing(self.new_probe()) as probe:
            results = await asyncio.gather(
                *(self._run_checks(step.checks, probe, self.progress.record(step.id).output) for step in steps)
            )
            checked = []
            for step, groups in zip(steps, results, strict=True):
                accepted = self.manual_completion.accept(step, self._label_results(step, groups))
                checked.append(await _add_lost_settings(step, accepted, probe))
        return checked

    async def wait_for_results(
        self, check: Callable[[], Awaitable[T]], results: Callable[[T], Iterable[CheckResult]]
    ) -> T:
        """Repeat a check until no result is inconclusive because of a slow node, for at most `CONNECT_TIMEOUT_SECONDS`.

        Services that are starting are waited for without this limit, and it is longer on a slow machine.

        `check` runs the checks once, and `results` extracts the check results from its return value.
        """
        deadline = Deadline(CONNECT_TIMEOUT_SECONDS, self.lab.speed)
        while True:
            began = time.monotonic()
            links = self.links()
            value = await check()
            current = tuple(results(value))
            starting = any(result.begins for result in current)
            if not starting and (not is_node_slow(current, links) or await deadline.is_over()):
                return value
            await sleep_after_attempt(began, RETRY_EVERY)

    async def wait_for_answer(self, ask: Callable[[], Awaitable[T]]) -> T:
        """Run a read-only request, and retry it after timeouts until a deadline; raises LabError."""
        deadline: Deadline | None = None
        while True:
            began = time.monotonic()
            try:
                return await ask()
            except LabError as error:
                if error.kind not in _LATE:
                    raise
                if deadline is None:
                    # It begins now, because one late answer can take all of that time.
                    deadline = Deadline(CONNECT_TIMEOUT_SECONDS, self.lab.speed)
                elif await deadline.is_over():
                    fix = SLOW_ADVICE if deadline.is_slow else error.fix or _LATE_ADVICE
                    what = f"{error.what.removesuffix('.')}."
                    raise LabError(what, node=error.node, fix=fix, kind=error.kind) from error
            await sleep_after_attempt(began, RETRY_EVERY)

    async def resolve_placeholders(self, probe: ClusterProbe, words: Iterable[str]) -> Mapping[str, str]:
        """Return the node names for the placeholders `leader` and `replica` in `words`; raises LabError if unknown."""
        values = {}
        for word in sorted(words):
            if word == "leader":
                values["leader"] = (await probe.leader()).name
            elif word == "replica":
                streaming = await probe.streaming()
                if not streaming:
                    raise LabError("no replica is streaming, so this cannot run on a replica")
                values["replica"] = streaming[0].name
        return values


async def _add_lost_settings(step: Step, groups: Results, probe: ClusterProbe) -> Results:
    """Return the results of a step's checks, with a failure before all others if settings were lost.

    A step that edits the dynamic configuration thus fails as long as they are missing, even if its own checks pass.
    """
    # A setup step is not the learner's edit, and may have to clean up after it. A disruption may do this on purpose.
    if not groups or step.kind.is_setup or step.disrupts or "edit-config" not in step.kind.target.command:
        return groups
    detections = await detect_mistake(SETTINGS_LOST, MISTAKES[SETTINGS_LOST], probe, ())
    problems = [detection.describe(LabNames.from_lab(probe.lab), in_step=True).problem for detection in detections]
    failures = [CheckResult("the other settings are kept", False, problem, "") for problem in problems]
    return ((*failures, *groups[0]), *groups[1:])
