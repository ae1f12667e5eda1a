"""Keys on their way from the bytes of the user's terminal to the bytes that a node gets."""

import string

import pytest
from textual.widgets import Input

from pghalab.screens import input_parser
from pghalab.screens.base_app import BaseApp
from pghalab.screens.companion_app import CompanionApp
from pghalab.screens.input_parser import InputParser
from pghalab.widgets.shell.terminal import TerminalView
from tests.support.waiting import until

# What an ordinary terminal sends, and the same key in the kitty protocol, after `ESC [`.
KEYS = {
    "a": ("a", "97;;97u"),
    "Shift+A": ("A", "97:65;2;65u"),
    "Caps Lock, A": ("A", "97;65;65u"),
    "colon": (":", "59:58;2;58u"),
    "Option+L on a German Mac": ("@", "108;3;64u"),
    "composed text": ("高可用性集群", "0;;39640:21487:29992:24615:38598:32676u"),
    "Shift+Space": (" ", "32;2;32u"),
    "Enter": ("\r", "13u"),
    "Shift+Enter": ("\r", "13;2u"),
    "Shift+Enter in xterm's form": ("\r", "27;2;13~"),
    "Ctrl+Enter": ("\r", "13;5u"),
    "Ctrl+Shift+Enter": ("\r", "13;6u"),
    "Alt+Enter": ("\x1b\r", "13;3u"),
    "Escape": ("\x1b", "27u"),
    "Shift+Escape": ("\x1b", "27;2u"),
    "Alt+Escape": ("\x1b\x1b", "27;3u"),
    "Ctrl+[": ("\x1b", "91;5u"),
    "Tab": ("\t", "9u"),
    "Ctrl+Tab": ("\t", "9;5u"),
    "Shift+Tab": ("\x1b[Z", "9;2u"),
    "Shift+Backspace": ("\x7f", "127;2u"),
    "Alt+Backspace": ("\x1b\x7f", "127;3u"),
    "Alt+_": ("\x1b_", "45:95;4u"),
    "Alt+>": ("\x1b>", "46:62;4u"),
    "Alt+Shift+O": ("\x1bO", "111:79;4u"),
    "Alt+ü": ("\x1bü", "252::91;3u"),
    "Alt+. with its text": ("\x1b.", "46;3;46u"),
    "Alt+B with its text": ("\x1bb", "98;3;98u"),
    "Alt+B with its text and Caps Lock": ("\x1bb", "98;67;66u"),
    "Alt+Shift+B with its text": ("\x1bB", "98:66;4;66u"),
    "Alt+_ with its text": ("\x1b_", "45:95;4;95u"),
    "Alt+> in VS Code": ("\x1b>", "62:62;4;62u"),
    "Option+Shift+7 on a German Mac": ("\\", "55:47;4;92u"),
    "Option+Shift+7 on a German Mac, in Ghostty": ("\\", "55:92;4;92u"),
    "Alt+Ctrl+E": ("\x1b\x05", "101;7u"),
    "Ctrl+C with Num Lock": ("\x03", "99;133u"),
    "Ctrl+C, Greek": ("\x03", "968::99;5u"),
    "Ctrl+C, Cyrillic": ("\x03", "1089::99;5u"),
    "Ctrl+O, Cyrillic without the US key": ("\x0f", "1097;5u"),
    "Ctrl+Shift+A": ("\x01", "97:65;6u"),
    "Ctrl+Space": ("\0", "32;5u"),
    "Ctrl+_": ("\x1f", "45:95;6u"),
    "Ctrl+/": ("\x1f", "47;5u"),
    "Ctrl+^": ("\x1e", "54:94;6u"),
    "Ctrl+.": (".", "46;5u"),
    "Up with Num Lock": ("\x1b[A", "1;129A"),
    "Ctrl+Left": ("\x1b[1;5D", "1;5D"),
    "Alt+Left": ("\x1b[1;3D", "1;3D"),
    "Delete": ("\x1b[3~", "3~"),
    "F2": ("\x1bOQ", "Q"),
    "Shift": ("", "57441;2u"),
    "Caps Lock": ("", "57358;65u"),
    **{f"keypad {key!r}": (key, f"{code};129u") for code, key in enumerate("0123456789./*-+\r=", 57399)},
    **{f"Alt+{key}": (f"\x1b{key}", f"{ord(key)};3u") for key in f"bdf016 {string.punctuation}"},
}
END = "¶"


class KeyWidgets:
    """A shell and a text field."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.parser = InputParser()
        self.sent = bytearray()
        self.view = TerminalView(lambda _, data: self.sent.extend(data))
        self.pressed = []
        self.left_to = ""

    def compose(self):
        yield self.view
        yield Input()

    def on_key(self, event):
        self.pressed.append(event.key)

    def on_terminal_view_left(self, event):
        self.left_to = event.to

    def type(self, *reads):
        """Handle reads that follow each other quickly, and then a pause."""
        events = [event for text in reads for event in self.parser.feed(text.encode())]
        for event in [*events, *self.parser.tick()]:
            self.post_message(event)

    async def send(self, *reads):
        """Return the text that the node gets."""
        await until(lambda: self.view.terminal and self.view.has_focus)
        self.sent.clear()
        self.type(*reads)
        self.type(END)
        await until(lambda: self.sent.endswith(END.encode()))
        return self.sent.decode().removesuffix(END)


class ConsoleKeyApp(KeyWidgets, BaseApp):
    """Reads keys as the lessons, the presentation and the browser's console do."""


class CompanionKeyApp(KeyWidgets, CompanionApp):
    """Reads keys as a night, “What if?”, the notes and the board do."""


@pytest.fixture(params=["console", "companion"])
def app(request, monkeypatch):
    monkeypatch.setattr(input_parser, "ESCAPE_DELAY", 0)
    return ConsoleKeyApp("keys") if request.param == "console" else CompanionKeyApp()


@pytest.mark.parametrize("protocol", ["ordinary", "kitty"])
async def test_node_gets_the_bytes_of_an_ordinary_terminal(app, protocol):
    async with app.run_test():
        for name, (ordinary, kitty) in KEYS.items():
            typed = f"\x1b[{kitty}" if protocol == "kitty" else ordinary
            assert await app.send(typed) == ordinary, name


@pytest.mark.parametrize("modes", [b"", b"\x1b[>4;2m"], ids=["bash", "vim"])
async def test_escape_before_quick_keys_reaches_the_node(app, modes):
    async with app.run_test():
        await until(lambda: app.view.terminal)
        app.view.terminal.screen.feed(modes)
        for text in ("a\x1b:wq\r", "\x1bZZ", "\x1bb\x1b0", "\x1b\x1b:q!\r", "\x1bOhost", "\x1b\x1b[A"):
            assert await app.send(text) == text
            assert await app.send(*text) == text
        assert await app.send(*"\x1b2dd") == "\x1b2dd"


@pytest.mark.parametrize(
    ("typed", "target", "sent"),
    [
        ("\x1b2", "live", b""),
        ("\x1b[50;3u", "live", b""),
        ("\x1b[50;3;50u", "live", b""),
        ("\x1b\x1d", "lesson", b"\x1b"),
    ],
)
async def test_keys_that_leave_the_shell(app, typed, target, sent):
    async with app.run_test():
        await app.send()
        app.sent.clear()
        app.type(typed)
        await until(lambda: app.left_to)
        assert (app.left_to, app.sent) == (target, sent)


async def test_alt_keys_stay_whole_outside_the_shell(app):
    async with app.run_test():
        app.set_focus(None)
        app.type("\x1bj", "\x1bQ", "\x1bb", "\x1b\r", "\x1b\x1b[D", "\x1b[106;3;106u", "z")
        await until(lambda: "z" in app.pressed)
        assert app.pressed == ["alt+j", "alt+shift+q", "ctrl+left", "alt+enter", "alt+left", "alt+j", "z"]


async def test_quick_escape_and_shift_enter_are_plain_keys_outside_the_shell(app):
    async with app.run_test():
        app.set_focus(None)
        app.type("\x1b", "k", "\x1b[27u\x1b[106;;106u", "\x1b\x1b", "\x1b[57441;2u", "\x1b[13;2u", "z")
        await until(lambda: "z" in app.pressed)
        assert app.pressed == ["escape", "k", "escape", "j", "escape", "escape", "enter", "z"]


async def test_alt_keys_edit_a_text_field(app):
    async with app.run_test():
        field = app.query_one(Input)
        app.set_focus(field)
        app.type("one two\x1b\x7f\x1bb")
        await until(lambda: (field.value, field.cursor_position) == ("one ", 0))
        app.type("\x1bx#")
        await until(lambda: "#" in field.value)
        assert field.value == "#one "
        assert "escape" not in app.pressed
