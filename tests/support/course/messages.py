"""The messages that answers explain, and the real lines that have them."""

from collections import Counter

from pghalab.course.search.messages import has_message, to_words
from tests.support.paths import ROOT

RECORDING = ROOT / "tests/recordings/messages.txt"
"""Lines from the lab of `tests/live/test_messages.py`."""
NOT_IN_THE_LAB = {"ConnectionResetError … Connection reset by peer"}
"""The lab's Patroni no longer logs it."""


def find_lines(messages, text):
    """Return for each message the line of a text that has the fewest other messages; empty if it has none."""
    words_by_line = {line.strip(): to_words(line) for line in text.splitlines()}
    matching = {
        message: [line for line, words in words_by_line.items() if has_message(words, message)] for message in messages
    }
    counts = Counter(line for lines in matching.values() for line in lines)
    return {message: min(lines, key=counts.get, default="") for message, lines in matching.items()}


def list_messages(course):
    return [message for answer in course.answers for message in answer.messages if message not in NOT_IN_THE_LAB]


def read_outputs(course):
    """Return the recorded outputs of all steps."""
    return "\n".join(step.expect for step in course.steps)


def list_unprinted_messages(course):
    """Return the messages that no step prints."""
    return [message for message, line in find_lines(list_messages(course), read_outputs(course)).items() if not line]
