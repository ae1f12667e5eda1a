"""Find a typed command that differs from the lesson's only in its quotes, and therefore does something else."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pghalab.course.command_lines import split_commands
from pghalab.course.diagnostics.base import Diagnosis

QUOTING: Final = "quoting"
_QUOTES: Final = "'\""
_OPERATORS: Final = "<>|&;"


def list_enclosing_quotes(command: str) -> list[str | None]:
    """Return for each character the quote that encloses it: empty outside quotes, and None for such a quote itself."""
    quotes: list[str | None] = []
    open_quote = ""
    for character in command:
        if character == open_quote:
            open_quote = ""
            quotes.append(None)
        elif character in _QUOTES and not open_quote:
            open_quote = character
            quotes.append(None)
        else:
            quotes.append(open_quote)
    return quotes


def find_wrong_quotes(commands: Sequence[str], expected: str, node: str) -> Diagnosis | None:
    """Return the diagnosis of a line of `expected` whose last typed version has quotes that change its meaning."""
    typed_by_text = {text: quotes for text, quotes in map(_parse, commands)}
    for line in split_commands(expected):
        text, expected_quotes = _parse(line)
        # A backslash can replace a quote, or escape one.
        if text not in typed_by_text or "\\" in text:
            continue
        for character, typed_quote, expected_quote in zip(text, typed_by_text[text], expected_quotes, strict=True):
            if problem := _describe_effect(character, typed_quote, expected_quote):
                quotes = "single" if expected_quote == "'" else "double"
                return Diagnosis(QUOTING, problem, f"Use {quotes} quotes, as the lesson does: {line.strip()}", (node,))
    return None


def _parse(command: str) -> tuple[str, list[str]]:
    """Return a command in one line without its quotes, and the quote that enclosed each remaining character."""
    line = " ".join(command.replace("\\\n", "").split())
    pairs = zip(line, list_enclosing_quotes(line), strict=True)
    kept = [(character, quote) for character, quote in pairs if quote is not None]
    return "".join(character for character, _ in kept), [quote for _, quote in kept]


def _describe_effect(character: str, typed_quote: str, expected_quote: str) -> str:
    """Return how the shell treats a character differently than in the lesson's quotes; empty if it does not."""
    if character == "$" and expected_quote == "'" and typed_quote != "'":
        return "Outside single quotes, your own shell replaces the variable after `$` before the command runs."
    if character == "$" and expected_quote == '"' and typed_quote == "'":
        return "In single quotes, your shell does not replace the variable after `$`."
    if character in _OPERATORS and expected_quote and not typed_quote:
        return f"Without quotes, your own shell interprets `{character}` instead of passing it to the command."
    return ""
