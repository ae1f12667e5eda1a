"""`pghalab ask` in a real terminal: the closest questions, the pager, and commands that can be copied."""

import shlex
import sys

import pytest

from pghalab.text import clean
from tests.support.terminal.program import Terminal

ASK = f"{shlex.quote(sys.executable)} -m pghalab ask"
LONG_COMMAND = f"psql -c 'select {'1 + ' * 30}1'"
OWN_ANSWER = f"""\
---
question: How do I write our file?
---

1. Write it:
   ```sh
   cat <<END
   text
   END
   {LONG_COMMAND}
   ```
"""


def open_terminal(command, pager="cat", rows=24):
    """Run a command line in a shell, which makes the terminal its own, and then print its exit status."""
    script = f"exec < $(tty); {command}; echo status $?; read -r"
    return Terminal(["bash", "-c", script], columns=80, rows=rows, env={"PAGER": pager, "NO_COLOR": ""})


def read_lines(terminal):
    return clean(terminal.seen.decode().replace("\r\n", "\n")).splitlines()


@pytest.mark.parametrize("command", [f"{ASK} pg_wal fills the disk", f"echo pg_wal fills the disk | {ASK}"])
def test_digit_opens_one_of_five_closest_questions(command):
    with open_terminal(command) as terminal:
        terminal.wait_for("Press a number")
        rows = [line for line in read_lines(terminal) if line[:3].strip().isdigit()]
        assert len(rows) == 5 and b"Practise" not in terminal.seen
        terminal.press("2")
        terminal.wait_for("status 0")
        assert rows[1].removeprefix("  2  ") in read_lines(terminal)


def test_no_page_opens_without_a_digit():
    with open_terminal(f"{ASK} pg_wal fills the disk") as terminal:
        terminal.wait_for("Press a number")
        terminal.press("\n")
        terminal.wait_for("status 0")
        assert b"Practise" not in terminal.seen


@pytest.mark.parametrize(("name", "is_paged"), [("reinit", True), ("consul", False)])
def test_only_a_long_page_goes_to_the_pager(name, is_paged):
    with open_terminal(f"{ASK} {name}", pager="head -n 1; echo paged") as terminal:
        terminal.wait_for("status 0")
        title, following, *_ = read_lines(terminal)
        assert title.endswith("?") and (following == "paged") == is_paged


def test_page_is_printed_if_the_pager_is_missing():
    with open_terminal(f"{ASK} reinit", pager="no-such-pager") as terminal:
        terminal.wait_for("status 0")
        lines = read_lines(terminal)
        assert "patronictl reinit CLUSTER REPLICA --wait" in lines
        assert b"\x1b[1;35mREPLICA\x1b[0m" in terminal.seen and b"\x1b[1;31mDanger:" in terminal.seen


@pytest.mark.parametrize("pipe", ["", "| cat"])
def test_command_has_no_indentation_and_no_inserted_line_break(tmp_path, pipe):
    (tmp_path / "answers").mkdir()
    (tmp_path / "answers/file.md").write_text(OWN_ANSWER)
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\nextends: builtin\n")
    with open_terminal(f"{ASK} --course {tmp_path} file {pipe}") as terminal:
        terminal.wait_for("status 0")
        assert f"\ncat <<END\ntext\nEND\n{LONG_COMMAND}\n" in "\n".join(read_lines(terminal))
