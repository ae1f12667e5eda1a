"""Export a journal as an HTML handout: the lessons that were begun, with the user's commands, outputs and answers.

The journal is the lab's history of commands and their output. An estimate is a number that a lesson asks the user to
guess before a later step measures it. A prediction question is a multiple-choice question about a later step's result.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from html import escape

from pghalab.course.audience_answers import AudienceAnswers, compare_estimates, count_estimates
from pghalab.course.captured_values import add_placeholder_descriptions, collect_values, find_values, quote_values
from pghalab.course.conclusion import build_conclusion
from pghalab.course.estimates import EstimateOutcome, find_measurement, format_value
from pghalab.course.failures import HEADINGS, LIMITS
from pghalab.course.journal.attempts import StepAttempt, choose_attempts, choose_own_runs, is_lesson_command
from pghalab.course.journal.export import JournalExport, format_time, shorten_output
from pghalab.course.journal.failure_table import measure_failures
from pghalab.course.journal.reader import GivenAnswer, GivenEstimate
from pghalab.course.models import Lesson, Step
from pghalab.course.predictions import find_experiment, list_tested_questions
from pghalab.course.run import Run
from pghalab.course.steps import EVERY_NODE, EstimateStep, QuestionStep
from pghalab.course.templating import fill_placeholders, find_placeholders
from pghalab.markdown import parse_line, parse_markdown, to_html

MAX_OUTPUT_LINES = 60
"""The most lines of an output."""
MAX_SETUP_OUTPUT_LINES = 300
"""The same for a setup step. It prints only what is meant for the reader, such as their own files."""
MAX_TYPED_COMMANDS = 8
"""The maximum number of typed commands that are shown for a manually completed step."""
STYLE = """
:root { color-scheme: light dark; --quiet: #5a6672; --line: #c9d1d9; --code: #eef2f5; --accent: #0a617d }
@media (prefers-color-scheme: dark) { :root { --quiet: #a3afbb; --line: #46525e; --code: #20272e; --accent: #6cc5e0 } }
body { max-width: 46rem; margin: 2rem auto; padding: 0 1rem; font: 1rem/1.5 system-ui, sans-serif }
h2 { margin-top: 3rem }
h2[id] { padding-top: 1rem; border-top: 1px solid var(--line) }
h3 { margin-top: 2rem }
code, pre { font: .85rem/1.4 ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace; background: var(--code) }
code { padding: .1em .25em }
pre { padding: .6rem .8rem; white-space: pre-wrap; overflow-wrap: anywhere }
pre.diagram { white-space: pre; overflow-x: auto; line-height: 1.15; font-size: min(.85rem, 2.2vw); background: none }
pre.diagram span { display: inline-block; width: 1ch; line-height: 1 }
pre.command { border-left: 3px solid var(--accent) }
table { border-collapse: collapse }
th, td { padding: .25rem .6rem; border: 1px solid var(--line); text-align: left; vertical-align: top }
ul.contents { list-style: none; padding: 0 }
small, .where { color: var(--quiet) }
.where { margin-bottom: -.6rem; font-size: .9rem }
a { color: var(--accent) }
aside { margin: 2rem 0 1rem; padding: .8rem 1rem; border: 1px solid var(--accent); border-radius: .5rem }
aside h4 { margin: 0; color: var(--accent) }
aside p { margin: .5rem 0 0; overflow-wrap: anywhere }
@media print {
  body { max-width: none; margin: 0; font-size: 10pt }
  h2[id] { break-before: page; border: 0 }
  h2, h3, .where { break-after: avoid }
  pre, table, ul, aside { break-inside: avoid }
}
"""


def to_handout(export: JournalExport, answers: Iterable[AudienceAnswers] = (), name: str = "") -> Iterator[str]:
    """Yield the parts of the HTML file.

    `answers` are the answers of the class to the questions of the course, `name` is the name of the participant.
    """
    return _Handout(export, answers, name).render()


class _Handout:
    """Renders each lesson that was begun, with all its steps."""

    def __init__(self, export: JournalExport, answers: Iterable[AudienceAnswers], name: str) -> None:
        self._export = export
        self._name = name
        self._class_answers_by_step = {answer.step: answer for answer in answers}
        self._attempts = choose_attempts(export.attempts)
        self._typed_in: set[str] = set()
        """The steps that were open while a command was typed."""
        self._answers: dict[str, list[int]] = {}
        self._estimates: dict[str, float] = {}
        for entry in export.entries:
            step = export.step(getattr(entry, "step", ""))
            if step is None:
                continue
            match entry:
                case Run(typed=True):
                    self._typed_in.add(step.id)
                case GivenAnswer():
                    self._answers.setdefault(step.id, []).append(entry.choice)
                case GivenEstimate():
                    self._estimates[step.id] = entry.value
        self._own_runs = choose_own_runs(export.course, export.attempts)
        self._failures = measure_failures(export)
        self._captured = collect_values(export.course, self._find_values)
        self._values = add_placeholder_descriptions(export.course, self._captured)

    def _find_values(self, step: Step) -> dict[str, str]:
        output = self._get_output(step.id)
        return {} if output is None else find_values(step, output)

    def render(self) -> Iterator[str]:
        """Yield the parts of the file."""
        lessons = self._export.begun_lessons
        title = self._line(self._export.course.definition.title)
        yield (
            '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n'
            '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
            f"<title>{title}</title>\n<style>{STYLE}</style>\n<h1>{title}</h1>\n"
        )
        if self._name:
            yield f"<p><strong>{escape(self._name)}</strong></p>\n"
        yield f"<p>{escape(self._describe())}</p>\n"
        yield from self._summarize(lessons)
        yield '<ul class="contents">\n'
        for lesson in lessons:
            yield f'<li><a href="#{escape(lesson.id)}">{self._title(lesson)}</a></li>\n'
        yield "</ul>\n"
        for lesson in lessons:
            yield f'<h2 id="{escape(lesson.id)}">{self._title(lesson)}</h2>\n{self._prose(lesson.intro)}'
            for step in lesson.steps:
                # The text of a widget describes a recording that plays in the console.
                if step.widget == "failover":
                    continue
                yield f"<h3>{self._line(step.title)}</h3>\n{self._prose(step.prose)}"
                yield from self._render_kind(step)
            yield from self._render_conclusion(lesson)
            yield f"<p><small>{self._line(lesson.credit)}</small></p>\n"
        yield "</html>\n"

    def _summarize(self, lessons: Sequence[Lesson]) -> Iterator[str]:
        """Yield the summary: the numbers that the user measured, and each lesson's one-sentence rule to remember."""
        predictions = [prediction for lesson in lessons for prediction in self._list_predictions(lesson)]
        measured = [prediction for prediction in predictions if prediction.measured is not None]
        if measured:
            yield "<h2>What you measured</h2>\n<table>\n<tr><th></th><th>You said</th><th>It was</th></tr>\n"
            for prediction in measured:
                unit = prediction.question.unit
                cells = [self._line(prediction.question.text)]
                for value in (prediction.estimate, prediction.measured):
                    cells.append("" if value is None else format_value(value, unit))
                yield f"<tr><td>{'</td><td>'.join(cells)}</td></tr>\n"
            yield "</table>\n"
        if failures := [failure for failure in self._failures if failure.is_measured]:
            yield f"<h2>What each failure cost</h2>\n<table>\n<tr><th>{'</th><th>'.join(HEADINGS)}</th></tr>\n"
            for failure in failures:
                yield f"<tr><td>{'</td><td>'.join(map(self._line, failure.format_cells()))}</td></tr>\n"
            yield f"</table>\n<p><small>{LIMITS}</small></p>\n"
        if rules := [lesson.remember for lesson in lessons if lesson.remember]:
            yield "<h2>What to remember</h2>\n<ul>\n"
            yield from (f"<li>{self._line(rule)}</li>\n" for rule in rules)
            yield "</ul>\n"

    def _render_conclusion(self, lesson: Lesson) -> Iterator[str]:
        predictions = self._list_predictions(lesson)
        conclusion = build_conclusion(self._export.course, lesson, predictions, self._failures)
        if conclusion is None:
            return
        yield f"<aside>\n<h4>{conclusion.title}</h4>\n"
        if conclusion.rule:
            yield f"<p><strong>{self._line(conclusion.rule)}</strong></p>\n"
        if figures := [f"{self._line(figure.label)} <strong>{figure.value}</strong>" for figure in conclusion.figures]:
            yield f"<p><small>You measured</small><br>{'<br>'.join(figures)}</p>\n"
        if conclusion.manual:
            yield f"<p><small>In the manual</small><br>{to_html(['a', conclusion.manual, conclusion.manual])}</p>\n"
        yield "</aside>\n"

    def _describe(self) -> str:
        """Return a sentence with the lab's name, the dates of the journal, and the versions of the lab's programs."""
        entries = self._export.entries
        versions = self._export.versions
        days = dict.fromkeys(format_time(entry.at, "%Y-%m-%d") for entry in (entries[0], entries[-1]))
        image = versions.image if versions is not None else {}
        programs = ", ".join(f"{self._export.text(name)} {self._export.text(image[name])}" for name in sorted(image))
        description = f"Lab {self._export.lab}, {' to '.join(days)}"
        if programs:
            description += f", with {programs}"
        return f"{description}."

    def _render_kind(self, step: Step) -> Iterator[str]:
        if isinstance(step.kind, QuestionStep):
            if (experiment := find_experiment(self._export.course, step)) is None:
                yield from self._render_question(step.id, step.kind)
            else:
                yield from self._render_prediction(step.id, step.kind, experiment)
        elif isinstance(step.kind, EstimateStep):
            result = self._predict(step.id, step.kind).describe()
            yield f"<p>{self._line(step.kind.text)}</p>\n<p>{self._line(result)}</p>\n"
            yield from self._render_estimates(step.id, step.kind)
        elif step.kind.acts:
            yield from self._render_attempt(step, self._attempts.get(step.id))
            for asked in list_tested_questions(self._export.course, step):
                if isinstance(asked.kind, QuestionStep):
                    yield from self._render_question(asked.id, asked.kind)
            yield self._prose(step.after)

    def _render_attempt(self, step: Step, attempt: StepAttempt | None) -> Iterator[str]:
        """Yield what the user did in a step, and then the lesson's command unless running it completed the step."""
        if attempt is None or (attempt.prepares and not attempt.done):
            typed = step.id in self._typed_in
            yield _mark("Not done: no command that you typed completed this step" if typed else "Not run")
        elif attempt.prepares:
            yield _mark("pghalab ran this step to prepare your lab")
        elif attempt.runs:
            yield from self._render_command(attempt.runs)
            if not attempt.done:
                reason = self._export.text(attempt.runs[-1].reason).removesuffix(".")
                yield _mark(f"Not done: {reason}" if reason else "Not done")
            elif not attempt.runs[0].node or is_lesson_command(step, self._export.names, self._join(attempt.runs)):
                return
        elif not attempt.done:
            yield _mark("Not done")
        elif typed_runs := [run for run in attempt.typed if run.succeeded and not run.is_navigation]:
            yield "<p><strong>Done by hand.</strong> While this step was open, you typed:</p>\n"
            for run in typed_runs[-MAX_TYPED_COMMANDS:]:
                yield from self._render_command([run])
        else:
            yield _mark("Done: its checks passed")
        yield from self._render_lesson_command(step)
        if step.expect and (attempt is None or not attempt.done or attempt.prepares or not attempt.runs):
            example = shorten_output(self._export.names.adapt_command(step.expect).strip("\n"), MAX_OUTPUT_LINES)
            yield f'<p class="where">An example of its output, not from your lab</p>\n<pre>{escape(example)}</pre>\n'

    def _render_command(self, lines: Sequence[Run]) -> Iterator[str]:
        user, node = self._export.where(lines[0])
        is_setup = self._export.is_setup_step(lines[0])
        if not is_setup:
            if node:
                yield f'<p class="where">{escape(f"{user} on {node}")}</p>\n'
            yield f'<pre class="command">{escape(self._join(lines))}</pre>\n'
        if output := self._export.join_outputs(lines):
            max_lines = MAX_SETUP_OUTPUT_LINES if is_setup else MAX_OUTPUT_LINES
            yield f"<pre>{escape(shorten_output(output, max_lines))}</pre>\n"

    def _join(self, lines: Sequence[Run]) -> str:
        return "\n".join(map(self._export.command, lines))

    def _render_lesson_command(self, step: Step) -> Iterator[str]:
        """Yield the command as the lesson has it. A value that is unknown has its name: `<leader>`."""
        target = step.kind.target
        names = self._export.names
        if not target.command or step.kind.is_setup:
            return
        values = {name: f"<{name}>" for name in find_placeholders(target.command)} | quote_values(self._captured)
        command = names.adapt_command(step.kind.to_shell_command(target.command))
        command = fill_placeholders(command, values | {"auth_method": names.auth_method})
        node = "every node" if target.node == EVERY_NODE else names.adapt_prose(target.node, self._values)
        where = f", as {target.user} on {node}" if node else ""
        yield f'<p class="where">The lesson’s command{escape(where)}</p>\n'
        yield f'<pre class="command">{escape(command)}</pre>\n'

    def _render_prediction(self, step: str, question: QuestionStep, experiment: Step) -> Iterator[str]:
        """Yield a prediction question without its answer, which is shown after `experiment`, the step that tests it."""
        yield f"<p>{self._line(question.text)}</p>\n<ul>\n"
        given = self._answers.get(step, [])
        for index, choice in enumerate(question.choices):
            note = " (your prediction)" if given[-1:] == [index] else ""
            yield f"<li>{self._line(choice)}{note}</li>\n"
        yield f"</ul>\n<p>The answer follows the step “{self._line(experiment.title)}”.</p>\n"

    def _render_question(self, step: str, question: QuestionStep) -> Iterator[str]:
        yield f"<p>{self._line(question.text)}</p>\n<ul>\n"
        given = self._answers.get(step, [])
        class_answers = self._class_answers_by_step.get(step)
        first = given[0] if given else None
        answer = given[-1] if given else None
        if first == answer:
            labels = [("right", question.right), ("your answer", answer)]
        else:
            # The votes of the class count the first answer.
            labels = [("right", question.right), ("your first answer", first), ("your last answer", answer)]
        for index, choice in enumerate(question.choices):
            marks = [text for text, marked in labels if marked == index]
            text = f"<strong>{self._line(choice)}</strong>" if marks else self._line(choice)
            if class_answers is not None and index < len(class_answers.votes):
                marks.append(f"{class_answers.votes[index]} in the class")
            notes = f" ({', '.join(marks)})" if marks else ""
            yield f"<li>{text}{notes}</li>\n"
        yield "</ul>\n"
        for index in dict.fromkeys(index for index in (first, answer, question.right) if index is not None):
            if 0 <= index < len(question.explain):
                yield self._prose(question.explain[index])

    def _render_estimates(self, step: str, question: EstimateStep) -> Iterator[str]:
        """Yield the estimates of the class, and among them the value that most labs measured."""
        if (class_answers := self._class_answers_by_step.get(step)) is None or not class_answers.estimates:
            return
        if class_answers.measured is None:
            values = count_estimates(class_answers.estimates, question.unit)
        else:
            values = compare_estimates(class_answers.estimates, class_answers.measured, question.unit)
        parts = []
        for value in values:
            if not value.count:
                parts.append(f"<strong>{escape(value.text)}, as measured</strong>")
            elif value.count > 1:
                parts.append(escape(f"{value.text} ×{value.count}"))
            else:
                parts.append(escape(value.text))
        yield f"<p>The class estimated: {', '.join(parts)}.</p>\n"

    def _list_predictions(self, lesson: Lesson) -> list[EstimateOutcome]:
        return [self._predict(step.id, step.kind) for step in lesson.steps if isinstance(step.kind, EstimateStep)]

    def _predict(self, step: str, question: EstimateStep) -> EstimateOutcome:
        """Return the user's estimate for a step, together with the value that the user measured."""
        measured = find_measurement(self._export.course.lesson_of(step), question, self._get_own_output)
        return EstimateOutcome(step, question, self._estimates.get(step), measured)

    def _get_own_output(self, step: str) -> str | None:
        runs = self._own_runs.get(step)
        return None if runs is None else self._export.join_outputs(runs)

    def _get_output(self, step: str) -> str | None:
        attempt = self._attempts.get(step)
        return self._export.join_outputs(attempt.runs) if attempt is not None and attempt.runs else None

    def _title(self, lesson: Lesson) -> str:
        return f"{lesson.number} {self._line(lesson.title)}"

    def _line(self, text: str) -> str:
        return "".join(map(to_html, parse_line(self._export.names.adapt_prose(text, self._values))))

    def _prose(self, text: str) -> str:
        blocks = parse_markdown(self._export.names.adapt_prose(text, self._values))
        return "".join(f"{to_html(block)}\n" for block in blocks)


def _mark(status: str) -> str:
    return f"<p><strong>{escape(status)}.</strong></p>\n"
