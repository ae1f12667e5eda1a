"""Refuse a step that would start Patroni on the wrong node first.

After a full stop, the last leader must start first. Otherwise a member with older data is promoted, and rows are lost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from contextlib import aclosing

from pghalab.course.checks.patroni_start_order import START, StartDecision, decide_start_order, read_start_context
from pghalab.course.events import Code
from pghalab.course.models import Step
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.lab.speed import Deadline
from pghalab.suggested_commands import complete_commands

LEADER_TIMEOUT_SECONDS = 90.0
"""Seconds to wait until the last leader is leader again. After a crash, its leader key only expires after 30 s."""
ANSWER_TIMEOUT_SECONDS = 15.0
"""Seconds to wait for an answer from a reachable but busy node."""
RETRY_EVERY = 1.0

START_NODES = "Run `pghalab start` to start or resume nodes."
START_WITHOUT = (
    "If {names} cannot be repaired, confirm in the console that you want to start without its data, or run "
    "`pghalab run --no-optional --without {nodes}`. Rows that exist only there are lost."
)


async def _decide_step(evaluator: StepEvaluator, step: Step, without: Collection[str] = ()) -> StartDecision:
    """Check the cluster once. If a node of the step must wait for another one, return that decision."""
    names = map(evaluator.names.adapt_text, step.kind.starts_patroni_on)
    decisions = await decide_nodes(evaluator, list(names), without)
    return next((decision for decision in decisions.values() if decision.verdict != "start"), START)


async def decide_nodes(
    evaluator: StepEvaluator, names: Sequence[str], without: Collection[str] = ()
) -> dict[str, StartDecision]:
    """Check the cluster once, and return for each of these nodes whether its Patroni may start."""
    async with aclosing(evaluator.new_probe()) as probe:
        situation = await read_start_context(probe)
    # Other nodes belong to the second cluster of a lesson.
    stopped = {member.name for member in situation.members if not member.patroni_runs}
    return {name: decide_start_order(situation, name, without) if name in stopped else START for name in names}


async def wait_for_decision(evaluator: StepEvaluator, step: Step, without: Collection[str] = ()) -> StartDecision:
    """Return whether the step may start Patroni, after waiting for a leader that is starting and for slow nodes.

    `without` names the nodes that the user has agreed to ignore. They are ignored only if they are still
    unreachable at the end of the wait.
    """
    speed = evaluator.lab.speed
    leader_deadline = Deadline(LEADER_TIMEOUT_SECONDS, speed)
    answer_deadline = Deadline(ANSWER_TIMEOUT_SECONDS, speed)
    ignored: Collection[str] = ()
    while True:
        links = evaluator.links()
        decision = await _decide_step(evaluator, step, ignored)
        can_answer = any(links.get(name) in ("connecting", "up") for name in decision.unreachable)
        if decision.verdict == "wait":
            # A late answer must not end the wait for a leader, so its limit counts from the last answer.
            answer_deadline = Deadline(ANSWER_TIMEOUT_SECONDS, speed)
            is_over = await leader_deadline.is_over()
        else:
            is_over = not can_answer or await answer_deadline.is_over()
        if is_over:
            if ignored or not decision.unreachable or not set(decision.unreachable) <= set(without):
                return decision
            ignored = without
            continue
        await asyncio.sleep(RETRY_EVERY)


def find_starting_step(evaluator: StepEvaluator, node: str) -> str:
    """Return the step that starts Patroni on a node, or an empty string."""
    for lesson in evaluator.course.lessons:
        for step in lesson.steps:
            if node in map(evaluator.names.adapt_text, step.kind.starts_patroni_on):
                return step.id
    return ""


def find_ignorable_nodes(evaluator: StepEvaluator, step: Step, decision: StartDecision) -> tuple[str, ...]:
    """Return the unreachable nodes that the user can choose to ignore, at the risk of losing rows."""
    step_nodes = set(map(evaluator.names.adapt_text, step.kind.starts_patroni_on))
    return () if step_nodes & set(decision.unreachable) else decision.unreachable


def describe_refusal(evaluator: StepEvaluator, step: Step, decision: StartDecision) -> tuple[Code, str, str]:
    """Return the error code, the message with its fix, and the step that must run first, if any."""
    if decision.verdict == "wait":
        fix = "Run this step again when it is. To see why it waits, read /var/log/patroni/patroni.log."
        return "order", f"{decision.reason} {fix}", ""
    if decision.verdict == "refuse":
        solutions = [START_NODES] if decision.unreachable else []
        if nodes := find_ignorable_nodes(evaluator, step, decision):
            solutions.append(START_WITHOUT.format(names=" and ".join(nodes), nodes=" ".join(nodes)))
        return "unseen", complete_commands(" ".join([decision.reason, *solutions])), ""
    first = find_starting_step(evaluator, decision.first)
    title = evaluator.names.adapt_text(evaluator.course.step(first).title) if first else ""
    fix = f"Run “{title}” ({first}) first." if first else f"Start Patroni on {decision.first} first."
    return "order", f"{decision.reason} {fix}", first
