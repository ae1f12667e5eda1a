"""Capture values from a step's output, such as the name of the old leader, and fill them into later steps.

The lesson key `keeps` gives each value a name and a regular expression. Later texts, commands and checks refer to the
value with a placeholder, such as `{{old_leader}}`.
"""

from __future__ import annotations

import logging
import re
import shlex
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import regex

from pghalab.course.diagrams import find_diagrams
from pghalab.course.templating import LabNames, fill_placeholders
from pghalab.text import clean

if TYPE_CHECKING:
    from pghalab.course.models import Course, Step

TIMEOUT_SECONDS: Final = 0.2
"""The timeout of a regular expression, which comes from a lesson and so is not trusted."""
VALUE: Final = re.compile(r"[A-Za-z0-9/][A-Za-z0-9_ .:/+@-]{0,79}")
"""The allowed values. They come from a node, so they must not contain Markdown or look like a command's option."""
_log = logging.getLogger(__name__)


def search_output(pattern: str, output: str) -> str | None:
    """Return the text that the pattern's group finds in an output; None if there is none."""
    try:
        match = regex.search(pattern, clean(output), regex.MULTILINE, timeout=TIMEOUT_SECONDS)
        return match[1] if match else None
    except (TimeoutError, regex.error, IndexError) as error:
        _log.warning("the pattern %r cannot be used: %s", pattern, error or f"no result within {TIMEOUT_SECONDS:g} s")
        return None


def find_values(step: Step, output: str) -> dict[str, str]:
    """Return the values that a step captures from this output, by name."""
    texts = {name: search_output(pattern, output) for name, pattern in step.keeps.items()}
    return {name: text for name, text in texts.items() if text is not None and VALUE.fullmatch(text)}


def collect_values(course: Course, get_values: Callable[[Step], Mapping[str, str]]) -> dict[str, str]:
    """Return all values that were captured so far, by name. `get_values` returns the saved values of one step."""
    values = {name: get_values(step).get(name, "") for name, step in course.capturing_steps.items()}
    return {name: value for name, value in values.items() if VALUE.fullmatch(value)}


def describe_placeholder(name: str) -> str:
    """Return the words for a placeholder whose value is unknown: `old_leader` is “the old leader”."""
    return "a replica" if name == "replica" else f"the {name.replace('_', ' ')}"


def add_placeholder_descriptions(course: Course, values: Mapping[str, str]) -> dict[str, str]:
    """Return `values` with a description for each one that is not captured yet: “the old leader” for `old_leader`."""
    return {name: describe_placeholder(name) for name in course.capturing_steps} | dict(values)


def fill_without_lab(course: Course, text: str) -> str:
    """Return prose for display without a lab, with general words such as “the leader” for its placeholders."""
    if "{{" in text or find_diagrams(text):
        return LabNames().adapt_prose(text, add_placeholder_descriptions(course, {}))
    return text


def describe_unknown_value(course: Course, name: str) -> str:
    """Return the message that a value is not captured yet, which names the step that captures it."""
    return f"{describe_placeholder(name)} is not known yet: the step “{course.capturing_steps[name].title}” provides it"


def quote_values(values: Mapping[str, str]) -> dict[str, str]:
    """Return the values quoted for a shell."""
    return {name: shlex.quote(value) for name, value in values.items()}


def fill_params(params: Mapping[str, Any], values: Mapping[str, str]) -> dict[str, Any]:
    """Return the parameters of a check with the captured values in place of their placeholders.

    A check is an assertion about the live cluster that must pass for a step to be done.
    """

    def fill(key: str, value: Any) -> Any:
        if isinstance(value, list):
            return [fill(key, item) for item in value]
        if isinstance(value, str):
            return fill_placeholders(value, quote_values(values) if key == "command" else values)
        return value

    return {key: fill(key, value) for key, value in params.items()}
