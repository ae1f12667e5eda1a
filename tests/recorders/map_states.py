"""Take the states for the map's tests from the recorded course: `python -m tests.recorders.map_states [FILE ...]`."""

import sys
from pathlib import Path

from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.write_status import is_down
from pghalab.course.recording import SHIPPED, read_recording
from tests.support.cluster.map_states import save_state


def count(cluster, condition):
    return sum(bool(condition(row)) for row in cluster.nodes.value or ())


def is_streaming(cluster, replicas=2):
    return count(cluster, lambda row: row.source and not row.stalled) == replicas


def shop(cluster):
    """Return `writes` or `down`; an empty text while no writer has run for ten seconds."""
    writers = [writer for writer in cluster.writes.value or () if writer.runs and len(writer.per_second) >= 10]
    if not writers:
        return ""
    return "down" if is_down(writers[0]) else "writes"


def is_writing_without_loss(cluster):
    """When a step begins, the writer of an earlier failure may still be running, with that failure's lost rows."""
    has_loss = any(writer.lost for writer in cluster.writes.value or ())
    return shop(cluster) == "writes" and is_streaming(cluster) and not has_loss


def is_frozen_leader(cluster, row):
    return row.postgres == "no answer" and row.name == cluster.patroni.value.leader


def is_expiring(cluster):
    return 0 < (cluster.patroni.value.lease_left or 0) < 19


def has_sync_standby(cluster):
    return any(member.role == "Sync Standby" for member in cluster.patroni.value.members)


STATES = {
    "no-lab": ("deploy-up", lambda c: count(c, lambda row: row.container == "absent") == 5),
    "no-majority": ("etcd-start-pgha2", lambda c: count(c, lambda row: row.etcd == "waiting") == 2),
    "copying": ("replicas-pgha2-start", lambda c: count(c, lambda row: any(to.is_copy for to in row.receivers))),
    "healthy": ("switchover-shop", lambda c: shop(c) == "writes" and is_streaming(c)),
    "crash": ("first-kill", lambda c: shop(c) == "down" and is_streaming(c, 0) and is_expiring(c)),
    "split-brain": ("two-list", lambda c: len(find_writable_servers(c.nodes.value)) == 2 and is_streaming(c, 1)),
    "cut-off": ("lost-crash", lambda c: count(c, lambda row: row.firewall and row.writes) and is_streaming(c, 0)),
    "frozen": ("hang-freeze", lambda c: shop(c) == "down" and count(c, lambda row: is_frozen_leader(c, row))),
    "synchronous": ("lost-shop-sync", lambda c: is_writing_without_loss(c) and has_sync_standby(c)),
    "chain": ("answers-cascade", lambda c: is_streaming(c) and count(c, lambda row: row.receivers) == 2),
    "second-site": ("sites-list", lambda c: is_streaming(c, 4)),
}
"""The step from whose start on each state is looked for, and how it is recognised."""
SECONDS = 90


def find_state(recordings, step, condition):
    """Return the first state that meets a condition after a step has begun; None if there is none."""
    for recording in recordings:
        if step in recording.steps:
            began = recording.steps[step].at
            moments = [at for at in recording.timeline.moments if began <= at < began + SECONDS]
            times = sorted([*moments, *(began + second for second in range(SECONDS))])
            return next(filter(condition, map(recording.timeline.at, times)), None)
    return None


def main(*paths):
    recordings = [read_recording(Path(path)) for path in paths or [SHIPPED]]
    missing = []
    for name, (step, condition) in STATES.items():
        if (cluster := find_state(recordings, step, condition)) is None:
            missing.append(name)
        else:
            save_state(name, cluster)
    return f"The recording lacks these states, so their files stay: {', '.join(missing)}" if missing else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
