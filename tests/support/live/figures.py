"""The figures that the lessons teach, which their proofs assert.

A lesson accepts any figure, because a learner can take another way. A proof takes the lesson's own way.
"""

import re

from pghalab.course.authoring.output_recorder import read_outputs

LOSES_NO_ROWS = {
    # The old leader has shut down cleanly, so it has sent all of its WAL.
    "switchover-measure",
    "quorum-outage",
    "two-result",
    "loss-measure-cut",
    "week-measure",
    "existing-measure",
    "existing-count",
    "upgrade-measure",
    "sites-count",
    "hang-count-switchover",
    # The leader has kept running.
    "loss-count",
    "secure-measure",
    # Each commit has waited for a replica.
    "lost-count-sync",
    # The rows were copied back.
    "two-count",
    "backup-count",
}
LOSES_ROWS = {"lost-count", "upgrade-count", "sites-takeover", "lost-all-count"}
MAY_LOSE_ROWS = {
    "failover-measure",
    "quorum-writer-stop",
    "loss-measure",
    "week-measure-pause",
    "first-measure",
    "hang-count",
    "why-night",
}
"""With asynchronous replicas, the loss depends on whether a commit was on its way, or came before the demotion."""

WAITS_FOR_THE_LEASE = {
    "failover-measure",
    "lost-count",
    "lost-count-sync",
    "loss-measure",
    "first-measure",
    "hang-count",
}
MIN_LEASE_SECONDS = 15
"""The key of a dead leader lasts at least `ttl` minus `loop_wait`, which is 20 s, unless its last loop was late."""


def find_wrong_figures(step_id, output):
    """Return a description of each figure in a step's output that contradicts its lesson, or that is missing."""
    problems = []
    losses = [int(rows) for rows in re.findall(r"lost rows +(\d+)", output)]
    if step_id in LOSES_NO_ROWS and set(losses) != {0}:
        problems.append(f"{step_id} must report no lost rows:\n{output}")
    if step_id in LOSES_ROWS and not any(losses):
        problems.append(f"{step_id} must report lost rows:\n{output}")
    if step_id == "two-count" and not re.search(r"rescued rows +[1-9]", output):
        problems.append(f"{step_id} must report rescued rows:\n{output}")
    gaps = [float(seconds) for seconds in re.findall(r"longest gap +([\d.]+) s", output)]
    if step_id in WAITS_FOR_THE_LEASE and max(gaps, default=0) < MIN_LEASE_SECONDS:
        problems.append(f"{step_id} must report a gap of at least {MIN_LEASE_SECONDS} s:\n{output}")
    return problems


def assert_figures(runner, steps):
    """Check the figures that these steps have printed."""
    outputs = read_outputs(runner.course, runner.journal, runner.names, runner.lab.password)
    problems = [problem for step in steps for problem in find_wrong_figures(step.id, outputs.get(step.id, ""))]
    assert not problems, "\n".join(problems)
