"""Turn a lesson into a chapter. Every handout, and each page of the course in the manual, is made of such chapters.

Checks, hints, the scripts of setup steps, and the setup steps without a page are left out. So are the paragraphs that
only apply to the console.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pghalab.course.asides import remove_console_text
from pghalab.course.conclusion import build_conclusion
from pghalab.course.handout.document import (
    Block,
    Chapter,
    Choices,
    Inline,
    Section,
    Spoiler,
    Summary,
    build_remark,
    format_lesson_number,
    get_letter,
)
from pghalab.course.handout.source import Source
from pghalab.course.models import Lesson, Step
from pghalab.course.predictions import find_experiment
from pghalab.course.progress.concealment import has_hidden_cause
from pghalab.course.quorum_table import format_quorum_table
from pghalab.course.steps import EstimateStep, QuestionStep, is_page
from pghalab.course.templating import find_placeholders
from pghalab.markdown import Tree, parse_markdown


def build_chapter(source: Source, lesson: Lesson, steps: Sequence[Step] | None = None) -> Chapter:
    """Return the chapter of a lesson, with these of its steps; by default, with all."""
    return _LessonWalk(source, lesson, lesson.steps if steps is None else steps).build_chapter()


class _LessonWalk:
    """Builds the sections of one lesson."""

    def __init__(self, source: Source, lesson: Lesson, steps: Sequence[Step]) -> None:
        self._source = source
        self._lesson = lesson
        self._number = format_lesson_number(source.course, lesson)
        self._steps = steps
        self._predictions = [(step, experiment) for step in steps if (experiment := self._find_experiment(step))]
        """Each prediction or estimate, with the later step that tests it."""

    def _find_experiment(self, asked: Step) -> Step | None:
        """Return the step that tests a prediction or measures an estimate; None if the chapter has no such step."""
        if isinstance(asked.kind, EstimateStep):
            experiment = next((step for step in self._steps if step.id == asked.kind.measured_by), None)
        else:
            experiment = find_experiment(self._source.course, asked)
        if experiment is None or not experiment.kind.acts or experiment not in self._steps:
            return None
        return experiment

    def build_chapter(self) -> Chapter:
        source = self._source
        lesson = self._lesson
        # The text of the widget `failover` only describes its picture.
        steps = [step for step in self._steps if step.widget != "failover" or source.list_maps(step)]
        sections = map(self._build_section, steps)
        return Chapter(
            lesson,
            self._number,
            source.parse_line(lesson.title),
            source.parse_prose(lesson.intro),
            [section for section in sections if is_page(section.step) or section.blocks],
            self._build_summary(),
            source.parse_line(lesson.credit),
        )

    def _build_section(self, step: Step) -> Section:
        number = self._format_number(step) if self._number and is_page(step) else ""
        title = list(self._source.parse_line(step.title, step))
        if step.optional and is_page(step):
            title.append(" (optional)")
        return Section(step, number, title, list(self._list_blocks(step)))

    def _format_number(self, step: Step) -> str:
        return f"{self._number}.{self._lesson.get_page_number(step)}"

    def _list_blocks(self, step: Step) -> Iterator[Block]:
        yield from self._parse_prose(step.prose, step)
        if step.widget == "quorum-table":
            yield from parse_markdown(format_quorum_table())
        if isinstance(step.kind, QuestionStep | EstimateStep):
            yield from self._ask(step, step.kind)
        elif step.kind.acts:
            yield from self._act(step)
        else:
            yield from self._source.list_maps(step)
            yield from self._parse_prose(step.after, step)

    # Questions

    def _ask(self, step: Step, question: QuestionStep | EstimateStep) -> Iterator[Block]:
        yield ["p", ["strong", *self._source.parse_line(question.text, step)]]
        if isinstance(question, QuestionStep):
            yield Choices([self._build_choice(step, question, index) for index in range(len(question.choices))])
        else:
            yield build_remark(f"Estimate it, in {question.unit}.")
        after = self._parse_prose(step.after, step)
        experiment = self._find_experiment(step)
        if experiment is None:
            yield Spoiler("Answer", [*self._answer(step, question), *after])
            return
        # The experiment's title could give away the answer.
        yield build_remark(f"You find out in step {self._format_number(experiment)}.")
        yield from after

    def _build_choice(self, step: Step, question: QuestionStep, index: int) -> Inline:
        choice = self._source.parse_line(question.choices[index], step)
        marks = self._source.list_marks(step, index)
        return [*choice, " ", ["strong", f"({', '.join(marks)})"]] if marks else choice

    def _answer(self, step: Step, question: QuestionStep | EstimateStep) -> Sequence[Block]:
        if isinstance(question, EstimateStep):
            return self._source.describe_estimate(self._source.get_estimate(step.id, question))
        explanations = [self._source.parse_line(text, step) for text in question.explain]
        right = build_right_choice(self._source, step, question)
        wrong: list[Tree] = [
            ["li", f"Not {get_letter(index)}: ", *explanation]
            for index, explanation in enumerate(explanations)
            if index != question.right
        ]
        return [["p", ["strong", *right], ["br"], *explanations[question.right]], ["ul", *wrong]]

    def _list_answers(self, experiment: Step) -> list[Block]:
        """Return the earlier questions that a step tests, each with its answer."""
        blocks: list[Block] = []
        for asked, tested_by in self._predictions:
            if tested_by is experiment and isinstance(asked.kind, QuestionStep | EstimateStep):
                blocks.append(["p", ["em", *self._source.parse_line(asked.kind.text, asked)]])
                blocks += self._answer(asked, asked.kind)
        return blocks

    # Commands

    def _act(self, step: Step) -> Iterator[Block]:
        account = self._source.get_account(step)
        answers = self._list_answers(step)
        outcome = [*account.result, *answers, *self._parse_prose(step.after, step)]
        if step.kind.exercise:
            yield self._build_request(step)
            yield Spoiler("Solution", [*account.command, *outcome])
            return
        yield from account.command
        if outcome and self._has_open_prediction(step):
            yield Spoiler("Result and answer" if answers else "Result", outcome)
        else:
            yield from outcome

    def _build_request(self, step: Step) -> Tree:
        """Return the request to solve an exercise, with its user and node unless finding the node is the task."""
        steps = self._lesson.steps
        follows_failure = any(earlier.disrupts for earlier in steps[: steps.index(step)])
        if follows_failure or has_hidden_cause(self._lesson, step) or find_placeholders(step.kind.target.node):
            return build_remark("Solve this yourself.")
        return build_remark(f"Solve this yourself, as {self._source.describe_shell(step)}.")

    def _has_open_prediction(self, step: Step) -> bool:
        """Return whether a prediction is unanswered when a step begins, so that the step's outcome could answer it."""
        position = self._steps.index
        return any(position(asked) < position(step) <= position(tested_by) for asked, tested_by in self._predictions)

    def _parse_prose(self, text: str, step: Step) -> list[Tree]:
        return self._source.parse_prose(remove_console_text(step, text), step)

    def _build_summary(self) -> Summary | None:
        source = self._source
        estimates = source.list_estimates(self._lesson)
        conclusion = build_conclusion(source.course, self._lesson, estimates, source.list_failures())
        if conclusion is None:
            return None
        figures: list[Inline] = [
            [*source.parse_line(figure.label), " ", ["strong", figure.value]] for figure in conclusion.figures
        ]
        rule = source.parse_line(conclusion.rule)
        return Summary(conclusion.title, rule, source.get_figures_title(self._lesson), figures, conclusion.manual)


def build_right_choice(source: Source, step: Step, question: QuestionStep) -> Inline:
    """Return the correct choice with its letter: `b) About 20 to 30 seconds.`"""
    return [f"{get_letter(question.right)}) ", *source.parse_line(question.choices[question.right], step)]
