"""Draw a result: its sentences, the bar of its seconds, and an earlier result beside it."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import cycle

from pghalab.cluster.tables import Cell, Line, Tone, measure_line
from pghalab.play.experiment import Experiment
from pghalab.play.notebook import Notebook, find_answered_question
from pghalab.play.results import Result, describe_cost, describe_guess, describe_leader, summarize

MAX_BAR_COLUMNS = 60
MIN_BAR_COLUMNS = 12
_SHADES: tuple[tuple[str, Tone], ...] = (("█", "warn"), ("▓", "bad"), ("▒", "accent"))


def draw_result(experiment: Experiment, result: Result, notebook: Notebook, width: int) -> list[Line]:
    """Return the lines of a result. The first one can be longer than `width`."""
    question = find_answered_question(experiment)
    lesson = result.lesson
    guess = ""
    if question is not None:
        lesson = question.lesson or lesson
        if question in notebook.guesses:
            guess = f"{describe_guess(question.figure, notebook.guesses[question])} "
    is_bad = result.is_down or result.is_split or result.measurement.lost
    verdict = Cell(f"{describe_leader(result)} {describe_cost(result)}", "bad" if is_bad else "", bold=True)
    lines = _append_sentence((Cell(guess), verdict), Cell(f"Lesson {lesson} goes deeper.", "quiet"), width)
    if bar := draw_bar(result.phases, width):
        lines.append(bar)
    if (earlier := notebook.find_comparison(experiment)) is not None:
        lines.append((*_draw_summary(earlier, result), Cell("  │  ", "quiet"), *_draw_summary(result, earlier)))
    return lines


def _append_sentence(line: Line, sentence: Cell, width: int) -> list[Line]:
    """Return a line and a sentence, which gets its own line instead of being split."""
    joined = (*line, Cell(" "), sentence)
    if measure_line(line) <= width < measure_line(joined):
        return [line, (sentence,)]
    return [joined]


def _draw_summary(result: Result, other: Result) -> Line:
    return Cell(f"{result.settings.describe_differences(other.settings)}: ", "accent"), Cell(summarize(result))


def draw_bar(phases: Mapping[str, float], width: int) -> Line:
    """Return a piece of the bar for each phase, followed by its name and its seconds."""
    seconds_by_phase = _round_phases(phases)
    labels = {name: f" {name} {seconds} s " for name, seconds in seconds_by_phase.items()}
    # Each piece can be rounded up by one column.
    room = width - sum(len(label) + 1 for label in labels.values())
    columns = max(MIN_BAR_COLUMNS, min(room, MAX_BAR_COLUMNS))
    total = sum(seconds_by_phase.values())
    cells = []
    for (name, seconds), (shade, tone) in zip(seconds_by_phase.items(), cycle(_SHADES)):
        cells.append(Cell(shade * max(1, round(columns * seconds / total)), tone))
        cells.append(Cell(labels[name]))
    return tuple(cells)


def _round_phases(phases: Mapping[str, float]) -> dict[str, int]:
    """Return whole seconds that add up to the rounded outage. A phase without one is left out."""
    rounded = {name: int(seconds) for name, seconds in phases.items()}
    total = sum(phases.values())
    missing = round(total) - sum(rounded.values()) if total >= 1 else 0
    for name in sorted(phases, key=lambda name: phases[name] % 1, reverse=True)[:missing]:
        rounded[name] += 1
    return {name: seconds for name, seconds in rounded.items() if seconds}
