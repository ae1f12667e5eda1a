"""Write the results of steps as a JUnit report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from xml.etree import ElementTree

from pghalab.course.events import (
    explain,
)
from pghalab.course.models import Course, Step
from pghalab.course.output_diff.compare import describe_differences
from pghalab.course.output_diff.models import summarize
from pghalab.course.running.reporting import StepReport, quote_output
from pghalab.lab.types import LabError
from pghalab.text import clean


@contextmanager
def collect_reports(path: str | None, course: Course, steps: Sequence[Step]) -> Iterator[list[StepReport]]:
    """Yield a list for the results of the steps, and write them to the file, if any, at the exit; raises LabError."""
    reports: list[StepReport] = []
    if path:
        # A wrong path is reported now, not after a long run.
        write_report(path, "", mode="a")
    try:
        yield reports
    finally:
        # Also after a signal or an error: steps that were not reached count as skipped.
        if path:
            write_report(path, to_junit(course, steps, reports))


def write_report(path: str, text: str, mode: str = "w") -> None:
    """Write a report; raises LabError."""
    try:
        with Path(path).open(mode, encoding="utf-8") as file:
            file.write(text)
    except OSError as error:
        raise LabError(f"{path} cannot be written: {error.strerror}.") from error


def to_junit(course: Course, steps: Sequence[Step], reports: Sequence[StepReport]) -> str:
    """Return a JUnit report with a suite for each lesson and a case for each step.

    Steps that did not run count as skipped. So do those that could not be tested by `pghalab course test`, or by
    `pghalab run --prove`, which tests each step on a new lab.
    """
    by_step = {report.step.id: report for report in reports}
    root = ElementTree.Element("testsuites", name="pghalab")
    for lesson in course.lessons:
        lesson_steps = [step for step in steps if course.lesson_of(step.id).id == lesson.id]
        if not lesson_steps:
            continue
        finished = [by_step[step.id] for step in lesson_steps if step.id in by_step]
        untested = [report for report in finished if report.ok and report.skipped]
        suite = ElementTree.SubElement(
            root,
            "testsuite",
            name=lesson.id,
            tests=str(len(lesson_steps)),
            failures=str(sum(not report.ok for report in finished)),
            skipped=str(len(lesson_steps) - len(finished) + len(untested)),
            time=f"{sum(report.run.duration for report in finished):.3f}",
        )
        for step in lesson_steps:
            report = by_step.get(step.id)
            case = ElementTree.SubElement(
                suite,
                "testcase",
                classname=lesson.id,
                name=step.id,
                time=f"{report.run.duration if report else 0:.3f}",
            )
            if report is None:
                ElementTree.SubElement(case, "skipped")
            elif not report.ok:
                message = "; ".join(report.faults) or report.run.reason
                failure = ElementTree.SubElement(case, "failure", message=clean(message))
                lines = [explain(result) for result in report.failed_checks]
                lines += quote_output(report)
                lines += [diagnosis.to_text() for diagnosis in report.diagnoses]
                if report.run.log:
                    lines.append(f"log: {report.run.log}")
                failure.text = clean("\n".join(lines))
            elif report.skipped:
                ElementTree.SubElement(case, "skipped", message=clean(report.skipped))
            if report is not None and report.comparison is not None:
                output = [f"output: {summarize(report.comparison)}", *describe_differences(report.comparison)]
                ElementTree.SubElement(case, "system-out").text = clean("\n".join(output))
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode", xml_declaration=True) + "\n"
