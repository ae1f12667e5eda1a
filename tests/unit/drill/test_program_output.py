"""The last lines of a program's output."""

from __future__ import annotations

from pghalab.drill.program_output import BUFFER_BYTES, MAX_LINES, ProgramOutput


def test_password_is_removed_across_chunks():
    output = ProgramOutput("Xk29fjq81LmZ")
    output.add(b"\x1b[31mgot Xk29fj")
    output.add(b"q81LmZ\x1b[0m\r\n\n")
    assert output.read_lines() == ["got (removed)"]


def test_password_at_the_edge_of_the_buffer_is_dropped():
    output = ProgramOutput("Xk29fjq81LmZ")
    output.add(b"Xk29fjq81LmZ" + b"\n" * (BUFFER_BYTES - 13) + b"end")
    assert output.read_lines() == ["end"]


def test_only_the_last_lines_are_returned():
    output = ProgramOutput()
    output.add("\n".join(map(str, range(50_000))).encode())
    assert output.read_lines() == [str(number) for number in range(50_000 - MAX_LINES, 50_000)]
