"""Patroni's log, as it arrives over connections that break."""

import random

import pytest

from pghalab.cluster.story.log_lines import MAX_LINE_CHARACTERS, LogParser
from tests.support.fake_lab.node import format_log_line

START = 1_800_000_000.0
NOISE = (
    "Traceback (most recent call last):\n",
    '  File "ha.py", line 1\n',
    "\n",
    "2027-13-45 99:00:00,000 INFO: no such day\n",
    "\x1b[2J\x00\ufffd\n",
    format_log_line("x" * MAX_LINE_CHARACTERS, at=START + 1),
)


@pytest.mark.parametrize("seed", range(40))
def test_each_new_message_comes_once_and_on_the_clock_of_the_host(seed):
    chance = random.Random(seed)
    offset = chance.choice([0, 3600, -19800, 7.5])
    parser = LogParser("pgha1", START)
    file = format_log_line("old", at=START - 1 + offset)
    now = START
    expected = []
    received = []
    for is_last in (False, False, False, True):
        for _ in range(chance.randrange(120)):
            now += chance.choice([0.125, 0.5, 10])
            message = chance.choice(["no action", "promoted: ü", "a: b"])
            expected.append((now, message))
            file += format_log_line(message, at=now + offset) + chance.choice(NOISE)
        # Each connection repeats the file, and all but the last break anywhere.
        text = format_log_line("now", "CLOCK", now + offset) + file
        end = len(text) if is_last else chance.randrange(len(text))
        cuts = sorted(chance.randint(0, end) for _ in range(30))
        parser.restart(now)
        for first, last in zip([0, *cuts], [*cuts, end], strict=True):
            received += parser.feed(text[first:last], now)
    assert [(line.at, line.message) for line in received] == expected


def test_delay_of_the_connection_does_not_move_the_times():
    text = format_log_line("now", "CLOCK", START) + format_log_line("late", at=START + 0.25)
    (line,) = LogParser("pgha1", START).feed(text, START + 1)
    assert line.at == START + 0.25


@pytest.mark.parametrize("offset", [0, 3600, -7.5])
def test_late_clock_line_neither_admits_old_lines_nor_moves_new_ones(offset):
    parser = LogParser("pgha1", START)
    text = format_log_line("now", "CLOCK", START + offset) + format_log_line("old", at=START - 3 + offset)
    assert parser.feed(text, START + 4) == []
    lines = parser.feed(format_log_line("prompt", at=START + 5 + offset), START + 5)
    lines += parser.feed(format_log_line("late", at=START + 6 + offset), START + 12)
    assert [line.at - START for line in lines] == [5, 6]


def test_error_that_is_too_long_is_reported_without_its_text():
    text = format_log_line("now", "CLOCK", START) + format_log_line("secret" * MAX_LINE_CHARACTERS, "ERROR", START)
    (line,) = LogParser("pgha1", START).feed(text, START)
    assert "too long" in line.message
    assert "secret" not in line.message
