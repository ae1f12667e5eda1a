"""Export a journal as a runbook in Markdown."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pghalab.cluster.models import ClusterEvent
from pghalab.course.answers.read_only import is_read_only, list_program_calls
from pghalab.course.estimates import format_value
from pghalab.course.journal.export import JournalExport, format_time, shorten_output
from pghalab.course.journal.reader import GivenAnswer, GivenEstimate, LabCommandRun
from pghalab.course.run import Run
from pghalab.course.steps import AS_POSTGRES, EstimateStep, QuestionStep
from pghalab.redact import MARK
from pghalab.text import format_count

MAX_OUTPUT_LINES = 200
"""The most lines of an output."""
RESTORE = "Restore "
"""The beginning of the title of the command that restores a snapshot."""
_TICKS = re.compile(r"`+")
_MARKDOWN_SPECIAL = re.compile(r"([\\`*_\[\]<>#|~&])")
_OUTCOMES = {"failed": "failed", "stopped": "stopped", "refused": "refused", "past": "superseded"}


def to_markdown(export: JournalExport) -> Iterator[str]:
    """Yield the parts of the runbook."""
    yield from _render_header(export)
    lesson = ""
    step = None
    shown_steps: set[str] = set()
    lookups = _list_lookups(export)
    moved = set(map(id, lookups))
    unfinished = _find_unfinished(export)
    for entry in export.entries:
        if id(entry) in moved:
            continue
        if isinstance(entry, ClusterEvent):
            mark = "" if entry.good else "**!** "
            yield f"{format_time(entry.at, '%H:%M:%S')} {mark}{escape_markdown(export.text(entry.text))}\n\n"
            continue
        if isinstance(entry, LabCommandRun):
            description = _describe_lab_command(export.text(entry.title), entry.succeeded)
            yield f"{format_time(entry.at, '%H:%M:%S')} {description}\n\n"
            continue
        if isinstance(entry, Run) and _is_omitted(export, entry):
            continue
        title = export.lesson_title(entry.step) or "Outside the lessons"
        if title != lesson:
            lesson = title
            step = None
            yield f"## {escape_markdown(title)}\n\n"
        if entry.step != step:
            step = entry.step
            again = " (again)" if step in shown_steps else ""
            shown_steps.add(step)
            yield f"### {escape_markdown(export.title(entry) if step else 'Commands')}{again}\n\n"
        if isinstance(entry, Run):
            yield from _render_command(export, entry)
        else:
            yield from _render_answer(export, entry)
        if isinstance(entry, Run) and unfinished.get(entry.step) is entry:
            yield "**None of these commands completed the step.**\n\n"
    if lookups:
        yield "## Other commands\n\nYou also typed these. They only read, and are not the command of a step.\n\n"
    for run in lookups:
        yield from _render_command(export, run)


def count_commands(export: JournalExport) -> int:
    """Return the number of commands in the runbook."""
    return sum(not _is_omitted(export, run) for run in export.commands)


def _is_omitted(export: JournalExport, run: Run) -> bool:
    return run.outcome == "already" or export.is_setup_step(run)


def _list_lookups(export: JournalExport) -> list[Run]:
    """Return the read-only commands that the user typed beside a step's own, once that step needs no more work.

    They go to the end, so that they do not bury the steps. Any other command keeps its place, since it may be needed to
    rebuild the cluster.
    """
    done = {attempt.step for attempt in export.attempts if attempt.done}
    of_steps = {id(run) for attempt in export.attempts for run in attempt.runs}
    lookups = []
    for run in export.commands:
        step = export.step(run.step)
        if step is None or (step.kind.acts and step.id not in done):
            continue
        if run.typed and not run.outcome and id(run) not in of_steps and _only_reads(run.command.removeprefix("sudo ")):
            lookups.append(run)
    return lookups


def _only_reads(command: str) -> bool:
    try:
        # A line that only sets a variable starts no program, but later commands may need it.
        return any(list_program_calls(command)) and is_read_only(command)
    except ValueError:
        # A quote is not closed.
        return False


def _find_unfinished(export: JournalExport) -> dict[str, Run]:
    """Return the last command of each step that is not done, unless its outcome shows that."""
    done = {attempt.step for attempt in export.attempts if attempt.done}
    last = {run.step: run for run in export.commands}
    return {
        step_id: run
        for step_id, run in last.items()
        if (step := export.step(step_id)) and step.kind.acts and step.id not in done and run.typed and not run.outcome
    }


def _describe_lab_command(title: str, succeeded: bool) -> str:
    """Describe a lab command."""
    failed = "" if succeeded else " (failed)"
    if title.startswith(RESTORE):
        return f"Restored the snapshot “{escape_markdown(title.removeprefix(RESTORE))}”{failed}."
    return f"Ran “{escape_markdown(title)}”{failed}."


def _render_header(export: JournalExport) -> Iterator[str]:
    yield f"# Runbook of lab {escape_markdown(export.lab)}\n\n"
    if not export.entries:
        yield "The journal is empty.\n"
        return
    first = export.entries[0].at
    last = export.entries[-1].at
    is_same_day = format_time(first, "%Y-%m-%d") == format_time(last, "%Y-%m-%d")
    until = format_time(last, "%H:%M:%S") if is_same_day else format_time(last)
    count = format_count(count_commands(export), "command")
    yield f"From {format_time(first)} to {until} ({format_time(last, '%Z')}): {count}.\n\n"
    versions = export.versions
    if versions is not None:
        rows = [("pghalab", versions.pghalab), ("course", versions.course), *sorted(versions.image.items())]
        yield "| Component | Version |\n|---|---|\n"
        for component, version in rows:
            yield f"| {escape_markdown(export.text(component))} | {escape_markdown(export.text(version))} |\n"
        yield "\n"
    yield (
        "Run each command on the node and as the user shown above it, in a new login shell. "
        f"For postgres, open it from root's shell with {inline_code(AS_POSTGRES)}."
    )
    restored = any(isinstance(entry, LabCommandRun) and entry.title.startswith(RESTORE) for entry in export.entries)
    if export.created and not (restored or export.missing):
        yield (
            " To rebuild this cluster, start with new nodes of the same names. Run the commands in this order, and "
            "continue when the checks below a command pass."
        )
    yield "\n\n"
    if export.before:
        yield f"Not included: {format_count(export.before, 'command')} on earlier nodes of this lab.\n\n"
    if export.rehearsed:
        yield f"Not included: {format_count(export.rehearsed, 'command')} from rehearsals.\n\n"
    if export.missing:
        yield "**This runbook is incomplete:**\n\n"
        for sentence in export.missing:
            yield f"- {escape_markdown(sentence)}\n"
        yield "\n"


def _render_command(export: JournalExport, run: Run) -> Iterator[str]:
    command = export.command(run)
    if command:
        user, node = export.where(run)
        place = f"As {inline_code(user)} on {inline_code(node)}" if node else "On this machine"
        typed = ", typed" if run.typed else ""
        yield f"{place}, at {format_time(run.at, '%H:%M:%S')}{typed}:\n\n{code_block(command, 'sh')}\n"
        if MARK in command:
            yield f"Secrets were replaced by {inline_code(MARK)}.\n\n"
        if export.names_a_member(run):
            yield "The command names members by their role at that time. Replace them if the roles have changed.\n\n"
        if output := export.output(run):
            yield code_block(shorten_output(output, MAX_OUTPUT_LINES), "text") + "\n"
        elif export.lost_output(run):
            yield "Its output is no longer stored.\n\n"
    sentences = [_describe_end(run)] if command else []
    if run.summary:
        sentences.append(f"Output: {escape_markdown(export.text(run.summary))}.")
    if run.outcome in _OUTCOMES:
        reason = escape_markdown(export.text(run.reason))
        outcome = _OUTCOMES[run.outcome]
        sentences.append(f"Step {outcome}: {reason}." if reason else f"Step {outcome}.")
    if sentences:
        yield " ".join(sentences) + "\n\n"
    if run.results:
        yield "Checks:\n\n"
        # Several checks of one file read the same if they pass.
        for line in dict.fromkeys(map(export.describe_check, run.results)):
            yield f"- {escape_markdown(line)}\n"
        yield "\n"


def _describe_end(run: Run) -> str:
    if run.how == "exited" and run.status is None:
        return f"Finished after {run.seconds:.1f} s."
    if run.how == "exited":
        return f"Exit status {run.status} after {run.seconds:.1f} s."
    return {
        "timeout": f"Timed out after {run.seconds:.0f} s.",
        "stopped": "Stopped.",
        "lost": "The connection was lost.",
    }.get(run.how or "", "Exit status unknown.")


def _render_answer(export: JournalExport, answer: GivenAnswer | GivenEstimate) -> Iterator[str]:
    step = export.step(answer.step)
    question = None if step is None else step.kind
    if isinstance(answer, GivenEstimate):
        value = format_value(answer.value, question.unit) if isinstance(question, EstimateStep) else f"{answer.value:g}"
        yield f"Estimated {value}.\n\n"
        return
    choice = ""
    if isinstance(question, QuestionStep) and 0 <= answer.choice < len(question.choices):
        choice = f" “{escape_markdown(export.names.adapt_text(question.choices[answer.choice]))}”"
    if isinstance(question, QuestionStep) and question.is_prediction:
        # Its experiment follows in the runbook, or has yet to run.
        yield f"Predicted{choice}.\n\n"
    else:
        yield f"Answered{choice}: {'right' if answer.right else 'wrong'}.\n\n"


def code_block(text: str, language: str) -> str:
    """Return a fenced code block, with a fence that is longer than any in the text."""
    fence = "`" * max(3, 1 + max((len(run) for run in _TICKS.findall(text)), default=0))
    return f"{fence}{language}\n{text}\n{fence}\n"


def inline_code(text: str) -> str:
    """Return inline code, also if the text contains backticks."""
    ticks = "`" * (1 + max((len(run) for run in _TICKS.findall(text)), default=0))
    edge = " " if text.startswith("`") or text.endswith("`") else ""
    return f"{ticks}{edge}{text}{edge}{ticks}"


def escape_markdown(text: str) -> str:
    """Escape Markdown and HTML in a text."""
    return _MARKDOWN_SPECIAL.sub(r"\\\1", text)
