"""Load the terminal engine, the C library libghostty-vt, through `pyghostty` and cffi, and work around its limits."""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass
from typing import Any

CELL_BITS = 64


class NoEngineError(Exception):
    """The terminal engine cannot be loaded on this machine. The message has the reason."""


@dataclass(frozen=True, slots=True)
class CellBitField:
    """A bit field of a terminal cell, which the engine packs into 64 bits: `cell >> shift & mask`."""

    shift: int
    mask: int

    def of(self, cell: int) -> int:
        """Return the value of this field in a cell."""
        return cell >> self.shift & self.mask


@dataclass(frozen=True, slots=True)
class TerminalEngine:
    """The loaded library, and the bit layout of its cells, with which Python decodes them without a C call for each."""

    pyghostty: Any
    ffi: Any
    """The library's `cffi.FFI` object. `lib` has its C functions and constants."""
    lib: Any
    scroll_viewport: Any
    """`ghostty_terminal_scroll_viewport` with another signature: cffi cannot pass a struct with a union by value."""
    grid_ref: Any
    track: Any
    """`ghostty_terminal_grid_ref_track`. Like `grid_ref`, it is cast because its point argument contains a union."""
    codepoint: CellBitField
    content: CellBitField
    style: CellBitField
    wide: CellBitField


@functools.cache
def load_engine() -> TerminalEngine:
    """Return the engine; raises NoEngineError. The first call takes about 0.25 s."""
    try:
        import pyghostty  # slow, since it parses the interface of the library
    except (ImportError, OSError) as error:
        raise NoEngineError(f"this machine has no terminal engine ({error})") from error
    ffi = pyghostty.ffi
    lib = pyghostty.lib
    return TerminalEngine(
        pyghostty,
        ffi,
        lib,
        scroll_viewport=_scroll_viewport(ffi, lib),
        grid_ref=_with_point(ffi, lib, "ghostty_terminal_grid_ref", "GhosttyGridRef"),
        track=_with_point(ffi, lib, "ghostty_terminal_grid_ref_track", "GhosttyTrackedGridRef"),
        codepoint=_field(ffi, lib, lib.GHOSTTY_CELL_DATA_CODEPOINT, "uint32_t"),
        content=_field(ffi, lib, lib.GHOSTTY_CELL_DATA_CONTENT_TAG, "uint32_t"),
        style=_field(ffi, lib, lib.GHOSTTY_CELL_DATA_STYLE_ID, "uint16_t"),
        wide=_field(ffi, lib, lib.GHOSTTY_CELL_DATA_WIDE, "uint32_t"),
    )


def _scroll_viewport(ffi: Any, lib: Any) -> Any:
    """Return `ghostty_terminal_scroll_viewport`, cast to take a struct of the same layout but without the union."""
    ffi.cdef(
        """
        typedef struct { intptr_t delta; uint64_t unused; } PghalabScrollValue;
        typedef struct { GhosttyTerminalScrollViewportTag tag; PghalabScrollValue value; } PghalabScroll;
    """,
        override=True,
    )
    sizes = [(ffi.sizeof(name), ffi.alignof(name)) for name in ("PghalabScroll", "GhosttyTerminalScrollViewport")]
    if sizes[0] != sizes[1]:
        raise NoEngineError("this machine's terminal engine is of another version")
    return ffi.cast("void (*)(GhosttyTerminal, PghalabScroll)", ffi.addressof(lib, "ghostty_terminal_scroll_viewport"))


def _with_point(ffi: Any, lib: Any, name: str, out: str) -> Any:
    """Return the C function `name`, cast so that it takes a cell position by value as a `GhosttyPointS`.

    That is pyghostty's version of the position struct without a union. `out` is the C type of the function's output.
    """
    return ffi.cast(f"GhosttyResult (*)(GhosttyTerminal, GhosttyPointS, {out}*)", ffi.addressof(lib, name))


def _field(ffi: Any, lib: Any, key: int, kind: str) -> CellBitField:
    """Return the bit field of a cell that `ghostty_cell_get` reads for `key`; `kind` is the value's C type.

    The layout is not part of the library's API, so probe it with 64 cells that have one bit set each.
    """
    out = ffi.new(f"{kind}*")
    values = []
    for bit in range(CELL_BITS):
        out[0] = 0
        lib.ghostty_cell_get(1 << bit, key, out)
        values.append(int(out[0]))
    bits = [bit for bit, value in enumerate(values) if value]
    if not bits or [values[bit] for bit in bits] != [1 << place for place in range(bits[-1] - bits[0] + 1)]:
        raise NoEngineError(f"this machine's terminal engine has cells of an unknown layout (value {key})")
    return CellBitField(bits[0], (1 << len(bits)) - 1)


_CRASHING_MODE = b"2027"
"""The DEC private mode that puts a grapheme cluster into one cell. It is off unless a program sets it.

With this mode, libghostty-vt 0.1.3 can crash: below a scrolling region, a narrow character in the last column is joined
to one that makes it wide.
"""
_SET_MODES = re.compile(rb"\x1b\[[^\x1b\x40-\x7e]*h")
"""A sequence that sets modes. A terminal ignores control characters inside of it."""
_UNFINISHED = re.compile(rb"\x1b(?:\[[^\x1b\x40-\x7e]*)?\Z")
_MAX_UNFINISHED_BYTES = 1024
"""The length in bytes from which an unfinished sequence is dropped."""


class CrashingModeFilter:
    """Removes the escape sequences that set mode 2027, which can crash the engine, from a program's output.

    This DEC private mode puts a grapheme cluster into one cell.
    """

    def __init__(self) -> None:
        self._rest = b""

    def filter(self, data: bytes) -> bytes:
        """Return a chunk of output without mode 2027. An incomplete escape sequence is held back for the next chunk."""
        if b"\x1b" not in data and not self._rest:
            return data
        data = self._rest + data
        start = data.rfind(b"\x1b")
        cut = start if start >= 0 and _UNFINISHED.match(data, start) else len(data)
        self._rest = data[cut:] if len(data) - cut <= _MAX_UNFINISHED_BYTES else b""
        return _SET_MODES.sub(_remove_mode, data[:cut])


def _remove_mode(sequence: re.Match[bytes]) -> bytes:
    parameters = re.sub(rb"[\x00-\x1f\x7f]", b"", sequence[0][2:-1])
    if not parameters.startswith(b"?"):
        return sequence[0]
    modes = re.split(rb"[;:]", parameters[1:])
    others = [mode for mode in modes if mode.lstrip(b"0") != _CRASHING_MODE]
    if len(others) == len(modes):
        return sequence[0]
    return b"\x1b[?" + b";".join(others) + b"h" if others else b""
