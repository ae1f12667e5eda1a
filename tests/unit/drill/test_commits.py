"""Outage and loss from the lines of `watch-commits`."""

import pytest

from pghalab.drill.commits import CommitLog, measure_outage
from pghalab.drill.display import draw_strip
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.fake_lab.lab import FakeLab


def read(*lines):
    log = CommitLog()
    for line in lines:
        log.add(*line.split(" ", 1))
    return log


def test_commits_after_the_fork_of_their_timeline_are_missing():
    old = ("a commit 1 4 99", "a commit 2 4 100", "a commit 3 4 180")
    log = read(*old, "c commit 30 5 120", "c fork 29 3 50", "c fork 29 4 100")
    assert [commit.lsn for commit in log.list_missing(log.commits)] == [100, 180]


@pytest.mark.parametrize(
    ("times", "outage"),
    [([0, 50, 99, 126, 127], 27), ([99, 101, 102, 130], 28), ([99, 110, 111, 140], 29), ([130, 131], 30)],
)
def test_outage_is_the_longest_gap_since_the_failure(times, outage):
    assert measure_outage(times, 100) == outage


def test_commit_that_waited_for_a_replica_does_not_end_an_outage():
    heartbeats = [f"{node} beat {at} 1 1" for node, at in (("a", 9), ("a", 10), ("c", 50), ("c", 51))]
    log = read(*heartbeats, *(f"a commit {at} 1 1" for at in (10.2, 35, 49.8)))
    assert [commit.at for commit in log.list_writes()] == [10.2, 49.8] and log.leader == "c"


def test_time_is_that_of_the_nodes():
    assert read("a beat 1000 1 1").now() == pytest.approx(1000, abs=60)


async def test_end_of_the_watcher_is_an_error_and_no_outage():
    node = FakeLab().nodes["pgha1"]
    log = CommitLog()
    pieces = [Output("stdout", "beat 1 1 5\nbe"), Output("stdout", "at 2 1 6\n"), Output("stderr", "...\nOSError\n")]
    node.script = lambda node, command: [*pieces, CommandResult("exited", 1, 0.1)]
    with pytest.raises(LabError, match="pgha1: The writes cannot be measured: OSError"):
        await log.follow(node, 16384)
    assert [beat.lsn for beat in log.heartbeats] == [5, 6]


def test_strip_has_a_cell_for_each_second_that_fits():
    times = [0.5, 1.5, 6.5]
    assert draw_strip(times, 0, 8, 80).plain.translate(str.maketrans("█×", "#x")) == "##xxxx#x"
    assert draw_strip(times, 0, 8, 4).plain.translate(str.maketrans("█×", "#x")) == "#xx#"
