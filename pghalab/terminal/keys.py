"""Encode keys, mouse events, pastes and focus changes for a program, according to the terminal modes that it set."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from pghalab.terminal.engine import load_engine
from pghalab.terminal.screen import Screen

NAMED_KEYS = {
    "enter": "ENTER", "tab": "TAB", "backspace": "BACKSPACE", "escape": "ESCAPE", "delete": "DELETE",
    "insert": "INSERT", "home": "HOME", "end": "END", "pageup": "PAGE_UP", "pagedown": "PAGE_DOWN",
    "up": "ARROW_UP", "down": "ARROW_DOWN", "left": "ARROW_LEFT", "right": "ARROW_RIGHT",
    **{f"f{number}": f"F{number}" for number in range(1, 25)},
}  # fmt: skip
"""The keys that type no character, and the engine's names for them."""

_CTRL_ALIASES = {"i": "tab", "m": "enter", "[": "escape"}
"""The keys that Ctrl with these characters is sent as, even if the user's terminal can distinguish them."""

_EXTENDED_KEY = re.compile(rb"\x1b\[(?:27;\d+;\d+~|[\d:;]+u)")
"""A key in xterm's modifyOtherKeys or in the kitty protocol. A program that enabled neither shows it as text."""

BUTTONS = {"left": 1, "right": 2, "middle": 3, "wheel up": 4, "wheel down": 5}
"""The engine's numbers of the mouse's buttons."""

_BUFFER_BYTES = 128
"""The size of the buffer in bytes. Keys and mouse reports are shorter."""


class Modifiers(NamedTuple):
    """The modifier keys that are pressed."""

    shift: bool = False
    ctrl: bool = False
    alt: bool = False

    @property
    def bits(self) -> int:
        """The modifiers as the engine's bit mask."""
        return self.shift | self.ctrl << 1 | self.alt << 2


NO_MODIFIERS = Modifiers()


class InputEncoder:
    """Encodes input for the program that runs in one emulated terminal."""

    def __init__(self, screen: Screen) -> None:
        engine = load_engine()
        self._screen = screen
        self._ffi = engine.ffi
        self._lib = engine.lib
        new = self._ffi.new
        lib = self._lib
        null = self._ffi.NULL
        self._key_encoder = new("GhosttyKeyEncoder*")
        lib.ghostty_key_encoder_new(null, self._key_encoder)
        self._key_event = new("GhosttyKeyEvent*")
        lib.ghostty_key_event_new(null, self._key_event)
        self._mouse_encoder = new("GhosttyMouseEncoder*")
        lib.ghostty_mouse_encoder_new(null, self._mouse_encoder)
        self._mouse_event = new("GhosttyMouseEvent*")
        lib.ghostty_mouse_event_new(null, self._mouse_event)
        self._size = engine.pyghostty.core.init_sized("GhosttyMouseEncoderSize")
        self._size.cell_width = self._size.cell_height = 1
        self._button_pressed = new("bool*")
        self._buffer = new("char[]", _BUFFER_BYTES)
        self._length = new("size_t*")

    def key(self, name: str, modifiers: Modifiers = NO_MODIFIERS) -> bytes:
        """Return the bytes for a key, which is a name in `NAMED_KEYS` or a character; empty for an unknown key."""
        if modifiers.ctrl and name in _CTRL_ALIASES:
            name = _CTRL_ALIASES[name]
            modifiers = modifiers._replace(ctrl=False)
        data = self._encode_key(name, modifiers)
        if modifiers == NO_MODIFIERS or self._reads_extended_keys():
            return data
        is_extended = _EXTENDED_KEY.fullmatch(data) is not None
        if modifiers.alt and (is_extended or len(name) == 1):
            return b"\x1b" + self.key(name, modifiers._replace(alt=False))
        if not is_extended:
            return data
        # The engine sends extended keys even if the program has not enabled them. An ordinary terminal ignores the
        # modifiers that it cannot express.
        return self.key(name, Modifiers(ctrl=modifiers.ctrl and modifiers.shift))

    def _reads_extended_keys(self) -> bool:
        """Return whether the program has enabled modifyOtherKeys or the kitty protocol.

        Both change the encoding of Alt+A, so that key serves as the test.
        """
        return _EXTENDED_KEY.fullmatch(self._encode_key("a", Modifiers(alt=True))) is not None

    def _encode_key(self, name: str, modifiers: Modifiers) -> bytes:
        lib = self._lib
        event = self._key_event[0]
        letter = name if len(name) == 1 else ""
        if not letter and name not in NAMED_KEYS:
            return b""
        if name in NAMED_KEYS:
            code = NAMED_KEYS[name]
        elif letter == " ":
            code = "SPACE"
        elif letter.isascii() and letter.isalpha():
            code = letter.upper()
        else:
            code = "UNIDENTIFIED"
        text = (letter.upper() if modifiers.shift else letter).encode()
        lib.ghostty_key_event_set_action(event, lib.GHOSTTY_KEY_ACTION_PRESS)
        lib.ghostty_key_event_set_key(event, getattr(lib, f"GHOSTTY_KEY_{code}"))
        lib.ghostty_key_event_set_mods(event, modifiers.bits)
        # The event keeps no copy, so `text` must exist until it is encoded.
        lib.ghostty_key_event_set_utf8(event, text or self._ffi.NULL, len(text))
        lib.ghostty_key_event_set_consumed_mods(event, int(modifiers.shift and bool(letter)))
        lib.ghostty_key_event_set_unshifted_codepoint(event, ord(letter.lower()[0]) if letter else 0)
        lib.ghostty_key_encoder_setopt_from_terminal(self._key_encoder[0], self._screen.handle)
        result = lib.ghostty_key_encoder_encode(self._key_encoder[0], event, self._buffer, _BUFFER_BYTES, self._length)
        return self._read(result, self._buffer)

    def press(self, button: str, x: int, y: int, modifiers: Modifiers = NO_MODIFIERS) -> bytes:
        """Return the bytes for a pressed button of `BUTTONS`; empty if the program did not enable mouse reporting."""
        return self._encode_mouse(self._lib.GHOSTTY_MOUSE_ACTION_PRESS, button, x, y, modifiers)

    def release(self, button: str, x: int, y: int, modifiers: Modifiers = NO_MODIFIERS) -> bytes:
        """Return the bytes for a released button."""
        return self._encode_mouse(self._lib.GHOSTTY_MOUSE_ACTION_RELEASE, button, x, y, modifiers)

    def move(self, button: str, x: int, y: int, modifiers: Modifiers = NO_MODIFIERS) -> bytes:
        """Return the bytes for a mouse movement; `button` is the pressed one, or empty."""
        return self._encode_mouse(self._lib.GHOSTTY_MOUSE_ACTION_MOTION, button, x, y, modifiers)

    def _encode_mouse(self, action: int, button: str, x: int, y: int, modifiers: Modifiers) -> bytes:
        lib = self._lib
        event = self._mouse_event[0]
        encoder = self._mouse_encoder[0]
        lib.ghostty_mouse_event_set_action(event, action)
        if button:
            lib.ghostty_mouse_event_set_button(event, BUTTONS[button])
        else:
            lib.ghostty_mouse_event_clear_button(event)
        lib.ghostty_mouse_event_set_mods(event, modifiers.bits)
        lib.ghostty_mouse_event_set_position(event, {"x": x + 0.5, "y": y + 0.5})
        self._size.screen_width = self._screen.columns
        self._size.screen_height = self._screen.rows
        self._button_pressed[0] = bool(button) and action == lib.GHOSTTY_MOUSE_ACTION_MOTION
        lib.ghostty_mouse_encoder_setopt_from_terminal(encoder, self._screen.handle)
        lib.ghostty_mouse_encoder_setopt(encoder, lib.GHOSTTY_MOUSE_ENCODER_OPT_SIZE, self._size)
        lib.ghostty_mouse_encoder_setopt(
            encoder, lib.GHOSTTY_MOUSE_ENCODER_OPT_ANY_BUTTON_PRESSED, self._button_pressed
        )
        result = lib.ghostty_mouse_encoder_encode(encoder, event, self._buffer, _BUFFER_BYTES, self._length)
        return self._read(result, self._buffer)

    def paste(self, text: str) -> bytes:
        """Return the bytes for a paste, as a bracketed paste if the program enabled that mode.

        Control characters are removed, so that pasted text cannot end the bracketed paste or inject key presses.
        """
        data = text.replace("\r\n", "\n").encode(errors="replace")
        if not data:
            return b""
        size = len(data) + 64
        out = self._ffi.new("char[]", size)
        # The engine changes its argument, so pass a copy.
        result = self._lib.ghostty_paste_encode(
            self._ffi.new("char[]", data), len(data), self._screen.modes.paste, out, size, self._length
        )
        return self._read(result, out)

    def focus(self, gained: bool) -> bytes:
        """Return the bytes for a focus change; empty if the program did not enable focus reporting."""
        if not self._screen.modes.focus:
            return b""
        event = self._lib.GHOSTTY_FOCUS_GAINED if gained else self._lib.GHOSTTY_FOCUS_LOST
        return self._read(
            self._lib.ghostty_focus_encode(event, self._buffer, _BUFFER_BYTES, self._length), self._buffer
        )

    def _read(self, result: int, buffer: Any) -> bytes:
        """Return what a call of the engine wrote to a buffer; raises GhosttyError if its `result` is a failure."""
        if result:
            raise load_engine().pyghostty.GhosttyError(f"the terminal engine could not encode this: {result}")
        return bytes(self._ffi.buffer(buffer, self._length[0]))

    def close(self) -> None:
        """Free the engine's memory."""
        lib = self._lib
        lib.ghostty_key_event_free(self._key_event[0])
        lib.ghostty_key_encoder_free(self._key_encoder[0])
        lib.ghostty_mouse_event_free(self._mouse_event[0])
        lib.ghostty_mouse_encoder_free(self._mouse_encoder[0])
