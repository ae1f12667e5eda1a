"""Draw the result of a failure experiment in “What if?”.

It has a summary, a bar that divides the outage into phases, and a comparison with an earlier result.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import chain, cycle

from pghalab.cluster.tables import Cell, Line, measure_line
from pghalab.play.experiment import Experiment
from pghalab.play.history import ExperimentHistory, find_answered_question
from pghalab.play.moves import LESSON_TITLES
from pghalab.play.results import (
    ExperimentResult,
    describe_cost,
    describe_earlier_outage,
    describe_guess,
    describe_leader,
    describe_protection,
    explain_delays,
    summarize,
)

MAX_BAR_COLUMNS = 60
MIN_BAR_COLUMNS = 12
_SHADES = (Cell("█", "warn"), Cell("▓", "bad"), Cell("▒", "accent"), Cell("░"))


def draw_result(experiment: Experiment, result: ExperimentResult, history: ExperimentHistory, width: int) -> list[Line]:
    """Return the lines of a result. The first one can be longer than `width`."""
    question = find_answered_question(experiment)
    lesson = result.lesson
    guess = ""
    if question is not None:
        lesson = question.lesson or lesson
        if question in history.guesses:
            guess = f"{describe_guess(question.figure, history.guesses[question])} "
    is_bad = result.is_down or result.is_split or result.observation.stuck or result.measurement.lost
    verdict = Cell(f"{describe_leader(result)} {describe_cost(result)}", "bad" if is_bad else "", bold=True)
    lines: list[Line] = [(Cell(guess), verdict)]
    if earlier_outage := describe_earlier_outage(result):
        _append_sentence(lines, Cell(earlier_outage), width)
    if warning := describe_protection(result):
        _append_sentence(lines, Cell(warning, "warn", bold=True), width)
    for reason in explain_delays(result):
        _append_sentence(lines, Cell(reason), width)
    _append_sentence(lines, Cell(f"Lesson {lesson}, “{LESSON_TITLES[lesson]}”, goes deeper.", "quiet"), width)
    lines += draw_bar(result.phases, width)
    if (earlier := history.find_comparison(experiment)) is not None:
        lines.append((*_draw_summary(earlier, result), Cell("  │  ", "quiet"), *_draw_summary(result, earlier)))
    return lines


def _append_sentence(lines: list[Line], sentence: Cell, width: int) -> None:
    """Append a sentence to the last line, or start a new line if the sentence would otherwise be wrapped."""
    joined = (*lines[-1], Cell(" "), sentence)
    if measure_line(lines[-1]) <= width < measure_line(joined):
        lines.append((sentence,))
    else:
        lines[-1] = joined


def _draw_summary(result: ExperimentResult, other: ExperimentResult) -> Line:
    return Cell(f"{result.settings.describe_differences(other.settings)}: ", "accent"), Cell(summarize(result))


def draw_bar(phases: Mapping[str, float], width: int) -> list[Line]:
    """Return a bar with a segment for each phase of the outage; `phases` has the seconds by name.

    Each label follows its segment. If there is no room for that, the labels form a legend below the bar.
    """
    seconds_by_phase = _round_phases(phases)
    if not seconds_by_phase:
        return []
    labels = [Cell(f" {name} {seconds} s ") for name, seconds in seconds_by_phase.items()]
    # Each piece can be rounded up by one column.
    room = width - len(labels)
    room_beside_labels = room - measure_line(tuple(labels))
    if room_beside_labels >= MIN_BAR_COLUMNS:
        pieces = _draw_pieces(seconds_by_phase.values(), room_beside_labels)
        return [tuple(chain.from_iterable(zip(pieces, labels, strict=True)))]
    legend: list[Line] = [()]
    for sample in zip(cycle(_SHADES), labels):
        if measure_line((*legend[-1], *sample)) > width:
            legend.append(())
        legend[-1] += sample
    return [_draw_pieces(seconds_by_phase.values(), room), *legend]


def _draw_pieces(lengths: Collection[int], room: int) -> Line:
    scale = min(room, MAX_BAR_COLUMNS) / sum(lengths)
    shades = zip(cycle(_SHADES), lengths)
    return tuple(Cell(shade.text * max(1, round(length * scale)), shade.tone) for shade, length in shades)


def _round_phases(phases: Mapping[str, float]) -> dict[str, int]:
    """Round the phases to whole seconds that add up to the rounded outage. Phases that round to 0 are left out."""
    rounded = {name: int(seconds) for name, seconds in phases.items()}
    total = sum(phases.values())
    missing = round(total) - sum(rounded.values()) if total >= 1 else 0
    for name in sorted(phases, key=lambda name: phases[name] % 1, reverse=True)[:missing]:
        rounded[name] += 1
    return {name: seconds for name, seconds in rounded.items() if seconds}
