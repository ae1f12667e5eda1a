"""Shell marks in a terminal's stream, in chunks of any size."""

import base64
import random

import pytest

from pghalab.lab.ssh.shell_integration import (
    MAX_COMMAND_BYTES,
    MAX_MARK_BYTES,
    MAX_NESTED_SHELLS,
    EndMark,
    OutputMark,
    PromptMark,
    ShellIntegrationParser,
    StartMark,
)
from tests.support.fake_lab.shell import mark

ONE = f"{1:016x}"
TWO = f"{2:016x}"
HERE = (ONE, "postgres", "pgha1")
THERE = (TWO, "postgres", "pgha2")


def began(who, text):
    return mark("C", *who, len(text.encode()), base64.b64encode(text.encode()[:MAX_COMMAND_BYTES]).decode())


def prompt(who):
    return b"\x1b]133;A\x07" + mark("A", *who) + b"\x1b[1m$ \x1b[0m" + mark("B", who[0])


def joined(found):
    whole = []
    for one in found:
        before = whole[-1] if whole else None
        if isinstance(one, OutputMark) and isinstance(before, OutputMark) and one.shell == before.shell:
            whole[-1] = OutputMark(one.shell, before.text + one.text)
        else:
            whole.append(one)
    return whole


NESTED = (
    b"banner\r\n"
    + prompt(HERE)
    + b"ls\r\n"
    + began(HERE, "ls")
    + b"\x1b]133;C\x07caf\xc3\xa9\r\n\x1b]0;a title\x07"
    + mark("D", ONE, 0)
    + prompt(HERE)
    + began(HERE, "ssh pgha2\n")
    + b"hello\r\n"
    + prompt(THERE)
    + began(THERE, "false")
    + mark("D", TWO, 1)
    + prompt(THERE)
    + began(THERE, "exit")
    + b"logout\r\n"
    + mark("D", ONE, 3)
    + prompt(HERE)
)
SAID = [
    PromptMark(*HERE),
    StartMark(*HERE, "ls"),
    OutputMark(ONE, "\x1b]133;C\x07café\r\n\x1b]0;a title\x07"),
    EndMark(ONE, 0, True),
    PromptMark(*HERE),
    StartMark(*HERE, "ssh pgha2\n"),
    OutputMark(ONE, "hello\r\n\x1b]133;A\x07"),
    PromptMark(*THERE),
    StartMark(*THERE, "false"),
    EndMark(TWO, 1, True),
    PromptMark(*THERE),
    StartMark(*THERE, "exit"),
    OutputMark(TWO, "logout\r\n"),
    EndMark(TWO, None, False),
    EndMark(ONE, 3, False),
    PromptMark(*HERE),
]


def test_nested_shells_are_parsed():
    assert joined(ShellIntegrationParser().feed(NESTED)) == SAID


@pytest.mark.parametrize("seed", range(10))
def test_chunk_sizes_do_not_matter(seed):
    chance = random.Random(seed)
    marks = ShellIntegrationParser()
    found = []
    at = 0
    while at < len(NESTED):
        size = chance.choice([1, 2, 3, 7, 30, 200])
        found += marks.feed(NESTED[at : at + size])
        at += size
    assert joined(found) == SAID
    assert marks.who == "postgres@pgha1" and marks.at_prompt


def test_marks_may_end_with_string_terminator():
    stream = NESTED.replace(b"\x07", b"\x1b\\")
    marks = ShellIntegrationParser()
    found = []
    for byte in stream:
        found += marks.feed(bytes([byte]))
    said = [one for one in joined(found) if not isinstance(one, OutputMark)]
    assert said == [one for one in SAID if not isinstance(one, OutputMark)]


def test_long_command_is_truncated():
    found = ShellIntegrationParser().feed(
        prompt(HERE) + began(HERE, "x" * 5000) + mark("D", ONE, 0) + mark("C", *HERE, 0, "")
    )
    commands = [one for one in found if isinstance(one, StartMark)]
    assert commands == [StartMark(*HERE, "x" * MAX_COMMAND_BYTES), StartMark(*HERE, "")]


def test_next_command_ends_the_previous_one():
    found = joined(
        ShellIntegrationParser().feed(
            prompt(HERE) + began(HERE, "echo 1") + b"1\r\n" + began(HERE, "echo 2") + mark("D", ONE, 0)
        )
    )
    assert found[1:] == [
        StartMark(*HERE, "echo 1"),
        OutputMark(ONE, "1\r\n"),
        EndMark(ONE, None, True),
        StartMark(*HERE, "echo 2"),
        EndMark(ONE, 0, True),
    ]


def test_prompt_alone_ends_a_command_without_status():
    marks = ShellIntegrationParser()
    found = marks.feed(prompt(HERE) + began(HERE, "unset PROMPT_COMMAND") + b"$ " + mark("B", ONE))
    assert found[-1] == EndMark(ONE, None, False)
    assert marks.at_prompt


def test_end_without_command_is_ignored():
    assert ShellIntegrationParser().feed(mark("D", ONE, 0) + mark("B", ONE)) == []
    assert ShellIntegrationParser().feed(prompt(HERE) + mark("D", TWO, 0) + mark("B", TWO) + mark("D", ONE, 0)) == [
        PromptMark(*HERE)
    ]


def test_end_of_stream_ends_the_command():
    marks = ShellIntegrationParser()
    marks.feed(prompt(HERE) + began(HERE, "exec sh") + b"\x1b]77")
    assert marks.close() == [OutputMark(ONE, "\x1b]77"), EndMark(ONE, None, False)]
    assert marks.close() == [] and marks.who == ""


@pytest.mark.parametrize(
    "bad",
    [
        b"\x1b]7717;A;xyz;postgres;pgha1\x07",
        mark("A", ONE, "a;b", "pgha1"),
        mark("A", ONE, "postgres", "x" * 65),
        mark("A", ONE, "post\x1b[31mgres", "pgha1"),
        mark("C", *HERE, 99999999, "YQ=="),
        mark("C", *HERE, -1, "YQ=="),
        mark("D", ONE, 1234),
        mark("D", ONE, ""),
        mark("Z"),
        b"\x1b]7717;" + b"\xff" * 100 + b"\x07",
        b"\x1b]7717;A;" + b"0" * 20_000 + b"\x07",
    ],
)
def test_invalid_marks_are_output(bad):
    marks = ShellIntegrationParser()
    marks.feed(prompt(HERE) + began(HERE, "cat"))
    found = [one for one in marks.feed(bad + mark("D", ONE, 0)) if not isinstance(one, OutputMark)]
    assert found == [EndMark(ONE, 0, True)]


def test_unterminated_marks_are_not_buffered():
    marks = ShellIntegrationParser()
    marks.feed(prompt(HERE) + began(HERE, "cat bomb"))
    printed = 0
    for _ in range(200):
        for one in marks.feed(b"\x1b]7717;C;" + b"A" * 30_000):
            assert isinstance(one, OutputMark)
            printed += len(one.text)
        assert len(marks._incomplete) <= MAX_MARK_BYTES
    assert printed > 200 * 29_000
    for _ in range(1000):
        marks.feed(b"\x1b]7717;\x1b")
    assert len(marks._incomplete) <= MAX_MARK_BYTES
    assert marks.feed(mark("D", ONE, 0))[-1] == EndMark(ONE, 0, True)


def test_nesting_of_shells_is_limited():
    marks = ShellIntegrationParser()
    found = []
    for number in range(1000):
        found += marks.feed(began((f"{number:016x}", "root", "pgha1"), "bash"))
    assert len(marks._shells) == MAX_NESTED_SHELLS
    assert sum(isinstance(one, EndMark) for one in found) == 1000 - MAX_NESTED_SHELLS


@pytest.mark.parametrize("seed", range(5))
def test_random_input_raises_nothing(seed):
    chance = random.Random(seed)
    parts = [b"\x1b]7717;", b"A;", ONE.encode(), b";", b"\x07", b"\x1b\\", b"\x1b", b"\xff\xfe", b"D;", NESTED, b"\n"]
    marks = ShellIntegrationParser()
    for _ in range(300):
        marks.feed(b"".join(chance.choices(parts, k=chance.randrange(1, 8))))
    marks.close()


def test_prompts_are_counted_once():
    marks = ShellIntegrationParser()
    marks.feed(prompt(HERE))
    assert marks.prompts == 1
    marks.feed(b"\r$ " + mark("B", ONE))
    assert marks.prompts == 1, "a repainted prompt is no new one"
    marks.feed(began(HERE, "first") + mark("D", ONE, 0) + mark("A", *HERE))
    assert marks.at_prompt and marks.prompts == 1
    marks.feed(began(HERE, "second") + mark("D", ONE, 0) + prompt(HERE))
    assert marks.prompts == 2
    marks.feed(began(HERE, "unset PROMPT_COMMAND") + b"$ " + mark("B", ONE))
    assert marks.prompts == 3, "a prompt without marks counts, too"
