"""Keys, mouse, paste and focus as bytes for the program."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pghalab.terminal import TerminalEmulator
from pghalab.terminal.keys import NO_MODIFIERS, Modifiers

CTRL = Modifiers(ctrl=True)
ALT = Modifiers(alt=True)
SHIFT = Modifiers(shift=True)


@pytest.fixture
def terminal() -> Iterator[TerminalEmulator]:
    made = TerminalEmulator(40, 10, lambda data: None)
    yield made
    made.close()


@pytest.mark.parametrize(
    ("name", "modifiers", "data"),
    [
        ("a", NO_MODIFIERS, "a"),
        ("A", NO_MODIFIERS, "A"),
        ("é", NO_MODIFIERS, "é"),
        ("中", NO_MODIFIERS, "中"),
        (" ", NO_MODIFIERS, " "),
        ("enter", NO_MODIFIERS, "\r"),
        ("tab", NO_MODIFIERS, "\t"),
        ("tab", SHIFT, "\x1b[Z"),
        ("backspace", NO_MODIFIERS, "\x7f"),
        ("escape", NO_MODIFIERS, "\x1b"),
        ("c", CTRL, "\x03"),
        ("d", CTRL, "\x04"),
        ("r", CTRL, "\x12"),
        ("z", CTRL, "\x1a"),
        ("i", CTRL, "\t"),
        ("m", CTRL, "\r"),
        ("h", CTRL, "\x08"),
        ("j", CTRL, "\n"),
        (" ", CTRL, "\0"),
        ("@", CTRL, "\0"),
        ("\\", CTRL, "\x1c"),
        ("]", CTRL, "\x1d"),
        ("_", CTRL, "\x1f"),
        ("b", ALT, "\x1bb"),
        ("b", Modifiers(alt=True, shift=True), "\x1bB"),
        (".", ALT, "\x1b."),
        ("backspace", ALT, "\x1b\x7f"),
        ("up", NO_MODIFIERS, "\x1b[A"),
        ("left", CTRL, "\x1b[1;5D"),
        ("home", NO_MODIFIERS, "\x1b[H"),
        ("end", NO_MODIFIERS, "\x1b[F"),
        ("delete", NO_MODIFIERS, "\x1b[3~"),
        ("pageup", NO_MODIFIERS, "\x1b[5~"),
        ("f1", NO_MODIFIERS, "\x1bOP"),
        ("f12", NO_MODIFIERS, "\x1b[24~"),
        ("no such key", NO_MODIFIERS, ""),
        ("", NO_MODIFIERS, ""),
    ],
)
def test_keys(terminal, name, modifiers, data):
    assert terminal.encoder.key(name, modifiers) == data.encode()


def test_arrow_keys_follow_the_mode(terminal):
    terminal.screen.feed(b"\x1b[?1h\x1b=")
    assert terminal.encoder.key("up") == b"\x1bOA"
    terminal.screen.feed(b"\x1b[?1l\x1b>")
    assert terminal.encoder.key("up") == b"\x1b[A"


def test_kitty_protocol(terminal):
    terminal.screen.feed(b"\x1b[>1u")
    assert terminal.encoder.key("c", CTRL) == b"\x1b[99;5u"
    assert terminal.encoder.key("c") == b"c"


def test_mouse_events_follow_the_mode(terminal):
    assert terminal.encoder.press("left", 3, 4) == b""
    terminal.screen.feed(b"\x1b[?1000h\x1b[?1006h")
    assert terminal.encoder.press("left", 3, 4) == b"\x1b[<0;4;5M"
    assert terminal.encoder.release("left", 3, 4) == b"\x1b[<0;4;5m"
    assert terminal.encoder.press("wheel up", 0, 0) == b"\x1b[<64;1;1M"
    assert terminal.encoder.press("wheel down", 39, 9, CTRL) == b"\x1b[<81;40;10M"
    assert terminal.encoder.move("left", 5, 5) == b"", "movements were not asked for"
    terminal.screen.feed(b"\x1b[?1002h")
    assert terminal.encoder.move("left", 6, 5) == b"\x1b[<32;7;6M"
    assert terminal.encoder.move("", 7, 5) == b"", "only those with a button modifiers down were"
    terminal.screen.feed(b"\x1b[?1003h")
    assert terminal.encoder.move("", 8, 5) == b"\x1b[<35;9;6M"


def test_paste_has_no_control_characters(terminal):
    hostile = "ls\r\nrm\x1b[201~\x03\tend"
    assert terminal.encoder.paste(hostile) == b"ls\rrm [201~ \tend"
    terminal.screen.feed(b"\x1b[?2004h")
    assert terminal.encoder.paste(hostile) == b"\x1b[200~ls\nrm [201~ \tend\x1b[201~"
    assert terminal.encoder.paste("") == b""


def test_large_paste_is_complete(terminal):
    terminal.screen.feed(b"\x1b[?2004h")
    text = "0123456789abcdé\n" * 62_500
    assert terminal.encoder.paste(text) == b"\x1b[200~" + text.encode() + b"\x1b[201~"


def test_focus_follows_the_mode(terminal):
    assert terminal.encoder.focus(True) == b""
    terminal.screen.feed(b"\x1b[?1004h")
    assert (terminal.encoder.focus(True), terminal.encoder.focus(False)) == (b"\x1b[I", b"\x1b[O")
