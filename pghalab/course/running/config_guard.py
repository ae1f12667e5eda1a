"""Fail a step that edits the dynamic configuration as long as that has lost settings, whatever its own checks say."""

from __future__ import annotations

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.dynamic_config import MISTAKES, SETTINGS_LOST
from pghalab.course.diagnostics.gate import detect_mistake
from pghalab.course.events import CheckResult
from pghalab.course.models import Step
from pghalab.course.running.manual_completion import Results
from pghalab.course.templating import LabNames


async def add_lost_settings(step: Step, groups: Results, probe: ClusterProbe) -> Results:
    """Return the results of a step's checks, with a failure before all others if settings were lost."""
    # A setup step is not the learner's edit, and may have to clean up after it. A disruption may do this on purpose.
    if not groups or step.kind.is_setup or step.disrupts or "edit-config" not in step.kind.target.command:
        return groups
    detections = await detect_mistake(SETTINGS_LOST, MISTAKES[SETTINGS_LOST], probe, ())
    problems = [detection.describe(LabNames.from_lab(probe.lab), in_step=True).problem for detection in detections]
    failures = [CheckResult("the other settings are kept", False, problem, "") for problem in problems]
    return ((*failures, *groups[0]), *groups[1:])
