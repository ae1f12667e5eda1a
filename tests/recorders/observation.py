"""Wait for the state that a lesson's text describes, as a learner does who reads and watches between two commands.

Steps that follow each other at once would be recorded with an earlier state: the monitor polls the nodes only every few
seconds, and a member updates its row in `patronictl list` only once in a loop.
"""

import asyncio
import re
import time

from pghalab.cluster.map.summary import draw_summary
from pghalab.cluster.write_status import judge_writes
from pghalab.course.handout.recorded_maps import COLUMNS
from pghalab.course.journal.cluster_history import WRITES_EVERY

POLL_SECONDS = 1
QUIET_SECONDS = WRITES_EVERY + POLL_SECONDS
"""By then, the journal also has the shop's orders since the last change."""
MAX_WAIT_SECONDS = 25
"""More than two loops of Patroni."""
_MEMBER_STATE = re.compile(r"^\|.*\| [\w ]*(?:Leader|Replica|Standby) +\| ([\w ]+?) +\|", re.MULTILINE)


def list_member_states(text):
    """Return the sorted states in the first member table of patronictl; none if the text has no such table."""
    tables = text.split("+ Cluster: ")[1:]
    return sorted(_MEMBER_STATE.findall(tables[0])) if tables else []


async def wait_for_listed_states(runner, step):
    """If a step's `expect` has a member table, wait until `patronictl list` shows these states, or the time is up."""
    expected = list_member_states(step.expect)
    if not expected:
        return
    target = await runner.fetch_target(step)
    node = runner.lab.nodes[target.node]
    deadline = time.monotonic() + MAX_WAIT_SECONDS
    while time.monotonic() < deadline:
        listed = list_member_states((await node.run("patronictl list", user=target.user)).stdout)
        # Without a table, the step itself starts the cluster, or uses another configuration.
        if listed in (expected, []):
            return
        await asyncio.sleep(POLL_SECONDS)


async def wait_for_steady_map(monitor):
    """Wait until the monitor has seen no change of the nodes and the writes for a while, or the time is up."""
    began = changed = time.monotonic()
    before = None
    while time.monotonic() < min(changed + QUIET_SECONDS, began + MAX_WAIT_SECONDS):
        monitor.refresh()
        await asyncio.sleep(POLL_SECONDS)
        writes = judge_writes(monitor.state)
        seen = draw_summary(monitor.state, COLUMNS), writes and writes.state
        if seen != before:
            before = seen
            changed = time.monotonic()
