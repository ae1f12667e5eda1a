"""The interface through which a handout gets everything that is not in a lesson's text: commands and results."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pghalab.course.captured_values import quote_values
from pghalab.course.estimates import EstimateOutcome
from pghalab.course.failures import MeasuredFailure
from pghalab.course.handout.document import Block, Inline
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.steps import EVERY_NODE, EstimateStep
from pghalab.course.templating import LabNames, fill_placeholders, find_placeholders
from pghalab.markdown import Tree, parse_line, parse_markdown
from pghalab.text import clean

MAX_OUTPUT_LINES = 60
"""The most lines of an output."""


@dataclass(frozen=True, slots=True)
class StepAccount:
    """What a source knows about a step that acts on the lab."""

    command: Sequence[Block] = ()
    """What was run, and where."""
    result: Sequence[Block] = ()
    """The output and the maps, which can give away an answer."""


class Source(ABC):
    """One run through the lessons, with the names and values of its lab."""

    def __init__(self, course: Course, names: LabNames) -> None:
        self.course = course
        self.names = names

    @abstractmethod
    def adapt_prose(self, text: str, step: Step | None) -> str:
        """Return Markdown with this run's names, and without placeholders. `step` is the step that has the text."""

    @abstractmethod
    def get_account(self, step: Step) -> StepAccount:
        """Return the command and the result of a step that acts on the lab."""

    @abstractmethod
    def get_estimate(self, step: str, question: EstimateStep) -> EstimateOutcome:
        """Return the guessed and the measured value for the estimate step with this id."""

    @abstractmethod
    def describe_estimate(self, outcome: EstimateOutcome) -> Sequence[Block]:
        """Return the result of an estimate, with its explanation."""

    @abstractmethod
    def list_failures(self) -> Sequence[MeasuredFailure]:
        """Return the course's failures with their figures."""

    @abstractmethod
    def get_figures_title(self, lesson: Lesson) -> str:
        """Return the heading of the figures in a lesson's conclusion, which names their origin."""

    def list_marks(self, step: Step, choice: int) -> Sequence[str]:
        """Return the remarks beside a choice of a question, such as its votes."""
        return ()

    def list_maps(self, step: Step) -> Sequence[Block]:
        """Return the maps for a step that only has text, if that text describes the cluster."""
        return ()

    def list_estimates(self, lesson: Lesson) -> list[EstimateOutcome]:
        """Return the outcome of each estimate of a lesson."""
        return [self.get_estimate(step.id, step.kind) for step in lesson.steps if isinstance(step.kind, EstimateStep)]

    def parse_line(self, text: str, step: Step | None = None) -> Inline:
        """Adapt and parse one line of a lesson's Markdown."""
        return _clean_texts(parse_line(self.adapt_prose(text, step)))

    def parse_prose(self, text: str, step: Step | None = None) -> list[Tree]:
        """Adapt and parse the paragraphs of a lesson's Markdown."""
        return _clean_texts(parse_markdown(self.adapt_prose(text, step)))

    def fill_command(self, step: Step, values: Mapping[str, str]) -> str:
        """Return a step's command as one types it in a shell. A value that is unknown has its name: `<leader>`."""
        template = step.kind.to_shell_command(step.kind.target.command)
        unknown = {name: f"<{name}>" for name in find_placeholders(template)}
        known = quote_values(values) | {"auth_method": self.names.auth_method}
        return clean(fill_placeholders(self.names.adapt_command(template), unknown | known))

    def describe_shell(self, step: Step) -> str:
        """Return the user and the node of a step's command: `postgres on pgha1`."""
        target = step.kind.target
        node = "every node" if target.node == EVERY_NODE else self.adapt_prose(target.node, step)
        return f"{target.user} on {node}"


def _clean_texts(parts: list[Tree]) -> list[Tree]:
    """Remove control and invisible characters. That has to follow the parser, which makes them of `&#x202e;`."""
    return [clean(part) if isinstance(part, str) else _clean_texts(part) for part in parts]
