"""The terminal engine of this machine, and a machine without one."""

from __future__ import annotations

import builtins
import random
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest

from pghalab.terminal import engine
from pghalab.terminal.engine import CrashingModeFilter


@pytest.fixture
def unloaded() -> Iterator[None]:
    engine.load_engine.cache_clear()
    yield
    engine.load_engine.cache_clear()


def test_cell_layout():
    loaded = engine.load_engine()
    terminal = loaded.pyghostty.Terminal(cols=4, rows=1)
    terminal.feed("\x1b[1mä\x1b[0m中")
    out = loaded.ffi.new("uint64_t*")
    cells = []
    for column in range(4):
        assert loaded.lib.ghostty_grid_ref_cell(terminal.ref(column, 0), out) == 0
        cells.append(int(out[0]))
    assert [chr(loaded.codepoint.of(cell)) for cell in cells] == ["ä", "中", "\0", "\0"]
    assert [loaded.wide.of(cell) for cell in cells] == [0, 1, 2, 0]
    assert [bool(loaded.style.of(cell)) for cell in cells] == [True, False, False, False]
    assert [loaded.content.of(cell) for cell in cells] == [0, 0, 0, 0]


@pytest.mark.parametrize(
    "fault", [ModuleNotFoundError("No module named 'pyghostty'"), OSError("libghostty-vt not found")]
)
def test_missing_engine_is_reported(fault, unloaded, monkeypatch):
    real = builtins.__import__

    def refuse(name: str, *rest: Any, **more: Any) -> Any:
        if name == "pyghostty":
            raise fault
        return real(name, *rest, **more)

    monkeypatch.delitem(sys.modules, "pyghostty", raising=False)
    monkeypatch.setattr(builtins, "__import__", refuse)
    with pytest.raises(engine.NoEngineError) as refused:
        engine.load_engine()
    assert str(refused.value) == f"this machine has no terminal engine ({fault})"


def test_unknown_cell_layout_is_refused(unloaded, monkeypatch):
    class Other:
        """Bits of the code point that do not lie side by side."""

        GHOSTTY_CELL_DATA_CODEPOINT = 1

        def ghostty_cell_get(self, cell: int, key: int, out: Any) -> None:
            out[0] = 1 if cell in (1 << 3, 1 << 9) else 0

    other = Other()
    with pytest.raises(engine.NoEngineError, match="unknown layout"):
        engine._field(engine.load_engine().ffi, other, other.GHOSTTY_CELL_DATA_CODEPOINT, "uint32_t")


DEADLY = b"\x1b[;3r\x1b[99;304H" + "\U0001f8e9\u200d\U0001f4bb".encode()
"""With mode 2027, a narrow character that becomes wide at the edge, below a region, crashed the engine."""


@pytest.mark.parametrize(
    ("data", "passed"),
    [
        (b"a\x1b[?2027hb", b"ab"),
        (b"\x1b[?25;2027;1h", b"\x1b[?25;1h"),
        (b"\x1b[?20\x00\x0727h", b""),
        (b"\x1b[?0002027h", b""),
        (b"\x1b[\x1b[?2027h", b"\x1b["),
        (b"\x1b[?" + b"\x00" * 5000 + b"2027h", None),
        (b"\x1b[2027h", b"\x1b[2027h"),
        (b"\x1b[?2027l", b"\x1b[?2027l"),
        (b"\x1b[?1049h\x1b[?2004h", b"\x1b[?1049h\x1b[?2004h"),
        (b"\x1b]0;2027h\x07\x1b[1;2Hplain 2027h", b"\x1b]0;2027h\x07\x1b[1;2Hplain 2027h"),
    ],
)
def test_only_the_crashing_mode_is_removed(data, passed):
    for seed in range(10):
        cut = random.Random(seed)
        mode_filter = CrashingModeFilter()
        out = b""
        start = 0
        while start < len(data):
            stop = start + cut.randint(1, 4 if len(data) < 100 else 3000)
            out += mode_filter.filter(data[start:stop])
            start = stop
        if passed is None:
            assert b"?" not in out, "an overlong sequence is shown as text"
        else:
            assert out == passed


@pytest.mark.parametrize("mode", [b"\x1b[?7;02027h"])
def test_crashing_bytes_are_drawn(mode):
    # Use a process of its own, since a crash ends it.
    code = (
        "import sys; from pghalab.terminal.screen import Screen; screen = Screen(165, 47, print); "
        "screen.feed(sys.stdin.buffer.read()); screen.update(); print(len(screen.lines))"
    )
    done = subprocess.run([sys.executable, "-c", code], input=mode + DEADLY, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (0, b"47\n")
