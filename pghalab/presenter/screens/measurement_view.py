"""Show measured numbers, such as outage and lost rows, in large digits, and the audience's earlier guesses.

A guess is a question that was asked before the measurement, with the votes or the estimated numbers that it got.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from textual.content import Content
from textual.geometry import Size
from textual.widget import Widget

from pghalab.course.estimates import format_value
from pghalab.presenter.measurements import Figure, Guess
from pghalab.theme import ACCENT, OK, QUIET
from pghalab.widgets.audience_estimates import format_estimates
from pghalab.widgets.text import paragraph, plain

# The thin lines of Textual's `Digits` are hard to read from the back of a room.
_CHARACTERS = "0123456789."
_FONT = (
    "###|.#.|###|###|#.#|###|###|###|###|###|.",
    "#.#|##.|..#|..#|#.#|#..|#..|..#|#.#|#.#|.",
    "#.#|.#.|###|###|###|###|###|..#|###|###|.",
    "#.#|.#.|#..|..#|..#|..#|#.#|..#|#.#|..#|.",
    "###|###|###|###|..#|###|###|..#|###|###|#",
)
_GAP = 6
"""The columns between two measured numbers."""


def draw_number(number: str, scale: int) -> list[str]:
    """Return the rows of a number in large digits, whose strokes are `scale` columns wide."""
    rows = []
    for font_row in _FONT:
        glyphs = dict(zip(_CHARACTERS, font_row.split("|"), strict=True))
        pixels = ".".join(glyphs[character] for character in number if character in glyphs)
        rows.append(pixels.replace(".", " " * scale).replace("#", "█" * scale))
    return rows


def _draw_figure(figure: Figure, scale: int) -> list[Content]:
    """Return the label of a measured number above its digits. All rows have the same width."""
    rows = [plain(figure.label, "bold"), Content("")]
    if figure.value is None:
        rows.append(plain("not measured"))
    else:
        number, unit = format_value(figure.value, figure.unit).split()
        rows += [Content.styled(row, ACCENT) for row in draw_number(number, scale)]
        rows[-1] += plain(f" {unit}", "bold")
    rows += [Content("")] * (len(_FONT) + 2 - len(rows))
    width = max(row.cell_length for row in rows)
    return [row.pad_right(width - row.cell_length) for row in rows]


class FiguresView(Widget):
    """Shows measured numbers side by side. Their digits get narrower if the width is short."""

    DEFAULT_CSS = "FiguresView { height: auto; margin: 0 0 1 0; text-wrap: nowrap; text-overflow: clip; }"

    def __init__(self, figures: Sequence[Figure]) -> None:
        super().__init__()
        self._figures = figures

    def _list_rows(self, scale: int) -> list[Content]:
        columns = [_draw_figure(figure, scale) for figure in self._figures]
        return [Content(" " * _GAP).join(parts) for parts in zip(*columns, strict=True)]

    def render(self) -> Content:
        """Return the rows for the current width."""
        rows = self._list_rows(2)
        if rows[0].cell_length > self.content_size.width:
            rows = self._list_rows(1)
        return Content("\n").join(rows)

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the number of rows, which does not depend on the width."""
        return len(self._list_rows(1))


def format_guess(guess: Guess, text: Callable[[str], str]) -> Content:
    """Return a question with the answers that it got; `text` fills in this lab's node names."""
    lines = [paragraph(text(guess.question)).stylize("bold")]
    if guess.estimates:
        lines.append(format_estimates(guess.estimates))
    elif guess.user_estimate is not None:
        lines.append(Content.assemble(("Your estimate: ", QUIET), format_value(guess.user_estimate, guess.unit)))
    if any(guess.votes):
        for index, (choice, count) in enumerate(zip(guess.choices, guess.votes, strict=False)):
            mark = "✓" if index == guess.right else " "
            lines.append(Content.assemble((mark, f"bold {OK}"), (f"{count:>4} × ", ACCENT), paragraph(text(choice))))
    elif guess.choices:
        right = paragraph(text(guess.choices[guess.right]))
        lines.append(Content.assemble((f"{guess.right_label}: ", f"bold {OK}"), right))
    if guess.explanation:
        lines.append(paragraph(text(guess.explanation)))
    return Content("\n").join(lines)
