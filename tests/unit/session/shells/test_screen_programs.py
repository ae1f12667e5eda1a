"""Editors and pagers in a shell."""

import pytest

from pghalab.session.shells.screen_programs import find_leave_keys
from pghalab.session.shells.shell_commands import ShellCommand

OPEN = "\x1b[?1049h\x1b[22;0;0t\x1b[?1h\x1b=\r"
CLOSE = "\r\x1b[K\x1b[?1l\x1b>\x1b[?1049l\x1b[23;0;0t"
END = "\x1b[7m(END)\x1b[27m\x1b[K"
PROMPT = ":\x1b[K"


def run(text, *outputs):
    command = ShellCommand("", 0.0, "pgha1", "postgres", text)
    for output in outputs:
        command.add_output(output)
    return command


@pytest.mark.parametrize(
    ("listing", "first_key"),
    [
        ("Ss 900 bash\nS+ 3 patronictl\nS+ 2 edit-yaml\nS+ 2 vi\n", "Esc :wq Enter: save and quit Vim"),
        ("S+ 4 psql\nS+ 0 less\nS+ 300 vi\n", "q: quit less"),
        ("S+ 1 htop\nT 2 vi\n", None),
        ("S+ 1 nano\nS+ 2 less\n", None),
        ("ps: not found", None),
    ],
)
def test_keys_need_one_new_program_in_the_foreground(listing, first_key):
    assert next(iter(find_leave_keys(listing, 4.2)), None) == first_key


def test_program_without_the_alternate_screen_fills_it_too():
    command = run("top", "\x1b[?", "1h\x1b=\x1b[H\x1b[2J")
    assert command.fills_screen
    command.leave_keys = ("q: quit top",)
    command.add_output("\x1b[?1l\x1b>")
    assert not command.fills_screen and command.leave_keys is None


@pytest.mark.parametrize(
    ("text", "drawn", "paged"),
    [
        ("list | less", f"a\nlo \bng\n{END}...skipping...\na\nlo \bng\n\x1b[1m~\x1b[0m\n{END}", "a\nlong\n"),
        ("list |less -S", f"a\n{PROMPT}...skipping...\na\nb\n\x1b[1m~\x1b[0m\n{END}", "a\nb\n"),
        ("list | less", f"a\n{PROMPT}\r\x1b[Kb\n{END}", "a\nb\n"),
        ("list | less", f"a\n{PROMPT}", "a\n"),
        ("vi list", f"a\n{END}", ""),
    ],
)
def test_paged_output_is_the_text_that_less_has_shown(text, drawn, paged):
    command = run(text, OPEN, drawn, CLOSE)
    assert command.read_paged() == paged and not command.read_output()
