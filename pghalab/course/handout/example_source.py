"""An example run as the source of a handout, for a reader without a lab.

The built-in steps come from the shipped recording, so that their commands, outputs and maps fit together. Other steps
have only their `expect`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from pghalab.course.captured_values import (
    add_placeholder_descriptions,
    collect_values,
    describe_placeholder,
    find_values,
)
from pghalab.course.definition import BUILTIN
from pghalab.course.estimates import EstimateOutcome, find_measurement, format_value
from pghalab.course.failures import MeasuredFailure, list_failures
from pghalab.course.figures import Figures
from pghalab.course.handout.document import Block, Listing, build_remark
from pghalab.course.handout.recorded_maps import RecordedMaps
from pghalab.course.handout.source import MAX_OUTPUT_LINES, Source, StepAccount
from pghalab.course.journal.export import shorten_output
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.node_names import LESSON_PREFIX
from pghalab.course.recording import CourseRecording, command_pattern, read_placeholder_values
from pghalab.course.run import Run
from pghalab.course.steps import ActionStep, EstimateStep, is_page
from pghalab.course.templating import MEMBER_PLACEHOLDERS, PLACEHOLDER, LabNames, find_placeholders
from pghalab.text import clean, join_words

MIN_DELAY_SECONDS = 5
"""A reader needs this long to reach the next command anyway."""


class ExampleSource(Source):
    """The command of each step, with an example of its result."""

    def __init__(self, course: Course, recording: CourseRecording, redact: Callable[[str], str] = str) -> None:
        """`redact` removes private data from each text of the course."""
        super().__init__(course, LabNames(course.definition.node_prefix or LESSON_PREFIX))
        self._redact = redact
        self._programs = recording.head.programs
        self.runs = _select_runs(course, recording, self.names)
        """The recorded runs, by the step's id."""
        self._maps = RecordedMaps(course, self.runs, recording.timeline)
        self._captured = collect_values(course, lambda step: find_values(step, self._get_output(step.id)))
        self._descriptions = add_placeholder_descriptions(course, self._captured)
        self._failures = list_failures(course, lambda step: (Figures(), self._get_output(step)))

    def describe_recording(self) -> str:
        """Return the sentences that explain the mark “recorded”, and the symbols of a map."""
        return (
            f"Outputs, maps and figures that are marked as recorded come from a real lab, with {self._programs}. "
            "Your times, ids and leaders will differ. On a map, ★ marks the leader, ● a healthy etcd member, "
            "✗ a failure, × a second without writes, and ▄ one with fewer than usual."
        )

    def _get_output(self, step_id: str) -> str:
        step = self.course.step(step_id)
        if step.silent or step.is_unrecorded:
            return ""
        run = self.runs.get(step_id)
        output = self.names.adapt_command(step.expect) if run is None else run.output
        return self._redact(clean(output)).strip("\n")

    def _find_members(self, step: Step) -> dict[str, str]:
        """Return the nodes that stand for `{{leader}}` and `{{replica}}` in a step's command and node."""
        target = step.kind.target
        used = find_placeholders(target.node, target.command).intersection(MEMBER_PLACEHOLDERS)
        run = self.runs.get(step.id)
        if run is None:
            # These are the roles in a new cluster.
            members = {"leader": f"{self.names.prefix}1", "replica": f"{self.names.prefix}2"}
        else:
            members = read_placeholder_values(step, run, self.names)
        return {name: members[name] for name in used if name in members}

    def adapt_prose(self, text: str, step: Step | None) -> str:
        """Return Markdown with the names and values of the example."""
        members = self._find_members(step) if step is not None and "{{" in text else {}
        return self._redact(self.names.adapt_prose(text, self._descriptions | members))

    def list_failures(self) -> Sequence[MeasuredFailure]:
        """Return the course's failures with the figures of the example."""
        return self._failures

    def get_figures_title(self, lesson: Lesson) -> str:
        """Return whether a lesson's figures are recorded, or come from its `expect`."""
        return f"{self._name_origin(*(step.id for step in lesson.steps))} figures"

    def _name_origin(self, *step_ids: str) -> str:
        return "Expected" if self.runs.keys().isdisjoint(step_ids) else "Recorded"

    def list_maps(self, step: Step) -> Sequence[Block]:
        """Return the recorded map that a step's text describes."""
        return self._maps.list_described(step)

    def get_account(self, step: Step) -> StepAccount:
        """Return a step's command, and its output and maps in the example."""
        command = [*self._list_command(step), *self._list_delay(step)]
        result = [*self._maps.list_during(step), *self._list_output(step), *self._maps.list_after(step)]
        return StepAccount(command, result)

    def _list_command(self, step: Step) -> Iterator[Block]:
        # In another course, the command would need that course's folder on the reader's machine.
        if isinstance(step.kind, ActionStep) and self.course.definition.id == BUILTIN:
            yield Listing("command", f"pghalab {step.kind.action}", "On your own machine")
        elif step.kind.target.command and not step.kind.is_setup:
            values = self._captured | self._find_members(step)
            caption = f"As {self.describe_shell(step)}{_explain_values(step, values)}"
            yield Listing("command", self._redact(self.fill_command(step, values)), caption)

    def _list_output(self, step: Step) -> Iterator[Block]:
        if not step.kind.target.command or not is_page(step):
            return
        if output := self._get_output(step.id):
            caption = f"{self._name_origin(step.id)} {'report of the lab' if step.kind.is_setup else 'output'}"
            if step.kind.fails:
                caption += ", with the intended error"
            yield Listing("output", shorten_output(output, MAX_OUTPUT_LINES), caption)

    def _list_delay(self, step: Step) -> Iterator[Block]:
        """Yield a warning if a command's effect comes late. The console waits for it, but a reader would not.

        The warning has no number, because that may be the answer to a prediction.
        """
        run = self.runs.get(step.id)
        if run is None or step.kind.is_setup or not step.kind.target.command:
            return
        if run.ended - run.at - run.seconds >= MIN_DELAY_SECONDS:
            yield build_remark("The effect is not immediate, so wait before you continue.")

    def get_estimate(self, step: str, question: EstimateStep) -> EstimateOutcome:
        """Return the value that the example measured for an estimate."""
        measured = find_measurement(self.course.lesson_of(step), question, self._get_output)
        return EstimateOutcome(step, question, measured=measured)

    def describe_estimate(self, outcome: EstimateOutcome) -> Sequence[Block]:
        """Return the measured value of the example, and its explanation."""
        explanation = self.parse_line(outcome.question.explain)
        if outcome.measured is None:
            return [["p", *explanation]]
        value = format_value(outcome.measured, outcome.question.unit)
        return [["p", ["strong", f"{self._name_origin(outcome.question.measured_by)}: {value}."], " ", *explanation]]


def _select_runs(course: Course, recording: CourseRecording, names: LabNames) -> dict[str, Run]:
    """Return the recorded runs that fit the course: they have its node names, and the step's present command."""
    if recording.names != names:
        return {}
    runs = {}
    for step in course.steps:
        run = recording.steps.get(step.id)
        if run is not None and (not step.kind.target.command or command_pattern(step, names).fullmatch(run.command)):
            runs[step.id] = run
    return runs


def _explain_values(step: Step, values: Mapping[str, str]) -> str:
    """Return a remark on the values in a command that the reader has to replace; empty if it has none."""
    used = dict.fromkeys(PLACEHOLDER.findall(f"{step.kind.target.node} {step.kind.target.command}"))
    meanings = [f"{values[name]} is {describe_placeholder(name)}" for name in used if name in values]
    return f" (here, {join_words(meanings)})" if meanings else ""
