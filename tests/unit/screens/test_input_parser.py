"""Input that is invalid, or split over several reads."""

import pytest

from pghalab.screens import input_parser
from pghalab.screens.input_parser import InputParser

PAUSE = None
NOISE = {
    "latin-1": b"\xfc",
    "first byte of a character": b"\xe4",
    "cut character": b"\xf0\x9f\x98",
    "surrogate": b"\xed\xa0\x80",
    "alt and latin-1": b"\x1b\xfc",
    "alt and a first byte": b"\x1b\xe4",
    "mouse": b"\x1b[MCqq",
    "mouse in column 100": b"\x1b[MC\x84*",
    "mouse that looks like a character": b"\x1b[MC\xc3\xa9",
    "mouse beyond the last column": b"\x1b[MC\x00\xe4",
    "cut mouse before a whole one": b"\x1b[MC\x1b[MC\x84*",
    "Ctrl+Insert in rxvt": b"\x1b[2^",
    "Shift+PgUp in rxvt": b"\x1b[5$",
    "unknown key with a letter": b"\x1b[9;5z",
    "F19, whose number is the code of !": b"\x1b[33~",
    "Menu, whose number is the code of Ctrl+]": b"\x1b[29~",
    "key beyond unicode": b"\x1b[9999999u",
    "key with a huge number": b"\x1b[99999999999999999999u",
}


@pytest.fixture
def parse(monkeypatch):
    monkeypatch.setattr(input_parser, "ESCAPE_DELAY", 0)

    def parse(*reads):
        parser = InputParser()
        return [event for data in reads for event in (parser.tick() if data is PAUSE else parser.feed(data))]

    return parse


@pytest.mark.parametrize("name", NOISE)
def test_only_real_keys_arrive_wherever_the_input_is_split(parse, name):
    data = NOISE[name].join([b"a", b"b", "ü".encode(), b"\x1b[A", b""])
    for index in range(len(data)):
        assert [event.key for event in parse(data[:index], data[index:], PAUSE)] == ["a", "b", "ü", "up"]


@pytest.mark.parametrize(
    ("reads", "characters"),
    [
        ((b"\xf0", PAUSE, b"\x9f", PAUSE, b"\x98", PAUSE, b"\x80"), "😀"),
        ((b"\x1b", PAUSE, b"a"), "\x1ba"),
        ((b"\x1b\x1b[MC\x84*a",), "\x1ba"),
        ((b"\x1b[MC", PAUSE, b"a"), "a"),
        (("\ufffd".encode(),), "\ufffd"),
    ],
)
def test_keys_stay_apart_and_characters_stay_whole(parse, reads, characters):
    assert [event.character for event in parse(*reads)] == list(characters)


def test_escape_waits_for_the_rest_of_a_sequence(parse, monkeypatch):
    monkeypatch.setattr(input_parser, "ESCAPE_DELAY", 60)
    assert [event.key for event in parse(b"\x1b", PAUSE, b"[A")] == ["up"]


def test_keys_and_pastes_can_be_split_anywhere(parse):
    data = b"\x1b[1089::99;5u\x1bOP\x1b[200~a\x1b[201~\x1b[57441;2u\x1b[97:65;2;65u"
    for index in range(len(data)):
        interrupt, function_key, paste, letter = parse(data[:index], data[index:], PAUSE)
        assert (interrupt.key, function_key.key, paste.text, letter.key) == ("ctrl+c", "f1", "a", "A")


def test_escape_is_alt_only_within_one_read(parse):
    assert [event.key for event in parse(b"\x1b2", b"\x1b", b"2")] == ["alt+2", "escape", "2"]


@pytest.mark.parametrize(
    ("data", "keys"),
    [
        (b"\x1b\x1b[D", ["alt+left"]),
        (b"\x1b\x1bOP", ["alt+f1"]),
        (b"\x1b\x1b[5~", ["alt+pageup"]),
        (b"\x1b\x1b[2^", []),
        (b"\x1b\x1b[106;;106u", ["escape", "j"]),
    ],
)
def test_escape_before_a_special_key_is_alt(parse, data, keys):
    assert [event.key for event in parse(data, PAUSE)] == keys


def test_escape_stays_a_key_before_other_sequences(parse):
    assert [event.key for event in parse(b"\x1b", b"\x1b[D")] == ["escape", "left"]
    for sequence in (b"\x1b[I", b"\x1b[O", b"\x1b[<35;1;1M", b"\x1b[200~a\x1b[201~"):
        escape, _ = parse(b"\x1b" + sequence)
        assert escape.key == "escape"


def test_alt_key_types_no_character(parse):
    """Text fields, the list of lessons and the presenter's typing would take the character."""
    assert [event.character for event in parse(b"\x1b1\x1bx\x1bX")] == [None] * 3


def test_paste_loses_only_its_invalid_bytes(parse):
    assert [event.text for event in parse(b"\x1b[200~f\xfcr \xc3\xa4\xe4\x1b[201~")] == ["fr ä"]


def test_mouse_keeps_its_scale_after_an_invalid_sequence(parse):
    _, click = parse(b"\x1b[48;24;80;480;800t", NOISE["key beyond unicode"], b"\x1b[<0;101;101M")
    assert (click.x, click.y) == (10, 5)


@pytest.mark.parametrize("excess", [0, 1, 5000])
def test_paste_past_the_limit_is_dropped_as_a_whole(monkeypatch, excess):
    monkeypatch.setattr(input_parser, "MAX_INPUT_CHARACTERS", 100)
    monkeypatch.setattr(input_parser, "MAX_INPUT_BYTES", 400)
    data = b"\x1b[200~" + b"x" * (100 + excess) + b"\x1b[201~a"
    parser = InputParser()
    events = []
    for start in range(0, len(data), 7):
        events += parser.feed(data[start : start + 7])
        assert len(parser._paste or b"") <= 407
    paste, key = events
    assert key.key == "a"
    assert isinstance(paste, input_parser.PasteDropped) if excess else paste.text == "x" * 100
