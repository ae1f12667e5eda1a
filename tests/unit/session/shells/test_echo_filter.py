"""The echo of keys that were typed ahead is removed, and real output stays."""

import pytest

from pghalab.session.shells.echo_filter import EchoFilter

# Bytes are input, and strings are chunks of output.
CASES = {
    "earlier output": (["mode: tls\nnext\n", b"ls\n", "ls\nend\n"], "mode: tls\nnext\nend\n"),
    "earlier equal line": (["ls\n", b"ls\n", "end\n"], "ls\nend\n"),
    "end of a later line": ([b"ls\n", "mode: tls\nls\n"], "mode: tls\n"),
    "key joined with output": ([b"l", "lvalue\n", b"s", "s"], "value\n"),
    "output overtakes the echo": ([b"l", "leader\n", "l"], "leader\n"),
    "keys within a line": (["va", b"l", b"s", "ls", "lue\n"], "value\n"),
    "unfinished line": ([b"l", b"s", "one\nls"], "one\n"),
    "split echo": ([b"ls\n", "l", "s\n", "one\n"], "one\n"),
    "no echo": ([b"ls\n", "mode: tl", "s", "\n"], "mode: tls\n"),
    "blank line": ([b"\n", "one\n\ntwo\n"], "one\n\ntwo\n"),
    "corrections": ([b"x", "x", b"\x7f", "\b \b", b"\x1b[A", "^[[A", "one\n"], "one\n"),
}


@pytest.mark.parametrize("name", CASES)
def test_only_the_echo_is_removed(name):
    events, expected = CASES[name]
    echo_filter = EchoFilter()
    for event in events:
        if isinstance(event, bytes):
            echo_filter.add_input(event.decode())
        else:
            echo_filter.add_output(event)
    assert echo_filter.read() == expected
