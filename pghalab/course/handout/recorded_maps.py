"""Choose the moments of the recording at which a handout shows the cluster's map."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby

from pghalab.cluster.map.drawing import draw_map, get_placeholder
from pghalab.cluster.map.summary import draw_summary
from pghalab.cluster.write_status import is_down, judge_writes
from pghalab.course.handout.document import Listing
from pghalab.course.journal.cluster_history import ClusterTimeline
from pghalab.course.models import Course, Step
from pghalab.course.pane_mentions import find_mentioned_panes
from pghalab.course.progress.concealment import has_hidden_cause
from pghalab.course.recording import SETTLE_SECONDS
from pghalab.course.run import Run
from pghalab.course.steps import is_page

COLUMNS = 56
"""The width at which the map has its usual boxes."""
OUTAGE_SECONDS = 8
"""How long writes must have been refused for a map of the outage."""
SAMPLE_SECONDS = 3
"""The interval at which a step is searched for an outage. Reading a moment of the recording is slow."""
FAILOVER_STEP = "failover-kill"
"""The step whose outage stands for the widget `failover`."""


class RecordedMaps:
    """The maps of the recorded steps."""

    def __init__(self, course: Course, runs: Mapping[str, Run], timeline: ClusterTimeline) -> None:
        self._course = course
        self._runs = runs
        self._timeline = timeline

    def list_during(self, step: Step) -> list[Listing]:
        """Return the map of an outage that begins and ends within a step, if there is one."""
        if not self._has_map(step):
            return []
        run = self._runs[step.id]
        if self._is_outage(run.at) or self._is_outage(self._find_result_time(step)):
            return []
        moments = (run.at + second for second in range(0, int(run.ended - run.at), SAMPLE_SECONDS))
        for is_outage, group in groupby(moments, self._is_outage):
            samples = list(group)
            if is_outage and len(samples) * SAMPLE_SECONDS > OUTAGE_SECONDS:
                # At its start, not every source has reported the failure, and at its end the recovery has begun.
                middle = samples[len(samples) // 2]
                return self._draw(self._align_with_writers(middle), "Recorded map, during the outage")
        return []

    def list_after(self, step: Step) -> list[Listing]:
        """Return the map with the result of a step; none if the recording has seen no effect by then."""
        if not self._has_map(step):
            return []
        began = self._runs[step.id].at
        at = self._find_result_time(step)
        if not self._has_changed(began, at):
            return []
        return self._draw(at, f"Recorded map, {at - began:.0f} s after the step began")

    def list_described(self, step: Step) -> list[Listing]:
        """Return the map for a step without a command, if its text describes one."""
        if step.widget == "failover":
            return self.list_during(self._course.step(FAILOVER_STEP)) if FAILOVER_STEP in self._runs else []
        later = self._list_later_runs(step)
        if not later or not shows_map(step):
            return []
        return self._draw(later[0].at, "Recorded map")

    def _has_map(self, step: Step) -> bool:
        """Return whether a step is recorded and shows a map, unless that would give away a hidden cause."""
        if step.id not in self._runs or not shows_map(step):
            return False
        following = self._list_later_runs(step)[:1]
        lesson = self._course.lesson_of(step.id)
        hides_cause = any(has_hidden_cause(lesson, self._course.step(run.step)) for run in following)
        return not (step.kind.is_setup and hides_cause)

    def _has_changed(self, since: float, until: float) -> bool:
        """Return whether the cluster had an event, or a node or an etcd member has another state."""
        if any(since < event.at <= until for event in self._timeline.events):
            return True
        return draw_summary(self._timeline.at(since), COLUMNS) != draw_summary(self._timeline.at(until), COLUMNS)

    def _find_result_time(self, step: Step) -> float:
        """Return the time of a step's map, which is just before the next command.

        The cluster is polled, so the state at the end of a step often lacks its effect. The recorder waits for that.
        """
        later = self._list_later_runs(step)
        return later[0].at if later else self._runs[step.id].ended + SETTLE_SECONDS

    def _list_later_runs(self, step: Step) -> list[Run]:
        steps = self._course.lesson_of(step.id).steps
        return [self._runs[later.id] for later in steps[steps.index(step) + 1 :] if later.id in self._runs]

    def _align_with_writers(self, at: float) -> float:
        """Return the time of the last status of a writer that is down, so that its seconds fit the key's countdown."""
        writes = self._timeline.at(at).writes
        return writes.at if any(map(is_down, writes.value or ())) else at

    def _is_outage(self, at: float) -> bool:
        status = judge_writes(self._timeline.at(at))
        return status is not None and status.state in ("refused", "stranded")

    def _draw(self, at: float, caption: str) -> list[Listing]:
        cluster = self._timeline.at(at)
        if get_placeholder(cluster) is not None:
            return []
        lines = ("".join(cell.text for cell in line).rstrip() for line in draw_map(cluster, COLUMNS))
        return [Listing("map", "\n".join(lines).strip("\n"), caption)]


def shows_map(step: Step) -> bool:
    """Return whether a page causes a failure to watch, or its text refers to the map."""
    is_watched_failure = step.disrupts and bool(step.watch)
    return is_page(step) and (is_watched_failure or "map" in find_mentioned_panes(f"{step.prose}\n\n{step.after}"))
