"""Shell marks of a real bash over SSH, with settings of the user."""

import asyncio
import getpass
import socket
from pathlib import Path

import pytest

import pghalab
from pghalab.session.shells.shell_commands import ShellCommandParser
from tests.support.waiting import until

MARKS = Path(pghalab.__file__).parent / "image/rootfs/usr/local/lib/pghalab/marks.bash"


class Keyboard:
    def __init__(self, shell):
        self.shell = shell
        self.began = []
        self.ended = []
        self.shown = b""
        self.typing = ShellCommandParser(began=self.began.append, ended=self.ended.append)
        self._task = asyncio.create_task(self._listen())

    async def _listen(self):
        await self.shell.listen(self._take)
        self.typing.close()

    def _take(self, data):
        self.shown += data
        self.typing.feed(data)

    async def until(self, holds):
        await until(holds)

    @property
    def at_prompt(self):
        return self.typing._mark_parser.at_prompt

    def press(self, keys):
        data = keys.encode()
        self.typing.enter(data)
        self.shell.write(data)

    async def enter(self, line):
        before = len(self.ended)
        self.press(f"{line}\r")
        await self.until(lambda: len(self.ended) > before and self.at_prompt)
        return self.ended[-1]

    async def close(self):
        await self.shell.close()
        await self._task


@pytest.fixture
async def keys(node, machine):
    (machine.home / ".bashrc").write_text(f"TERM=xterm HISTFILE=\nPS1='> '\n. {MARKS}\n")
    (machine.home / ".bash_profile").write_text(". ~/.bashrc\n")
    made = Keyboard(await node.shell("root", (100, 30)))
    await made.until(lambda: made.at_prompt)
    yield made
    await made.close()


async def test_commands_have_user_node_and_output(keys):
    done = await keys.enter("printf 'a\\nb\\n'; (exit 7)")
    assert (done.user, done.node) == (getpass.getuser(), socket.gethostname().split(".")[0])
    assert (done.command, done.status, done.output, done.alone) == ("printf 'a\\nb\\n'; (exit 7)", 7, "a\nb\n", True)
    assert (await keys.enter("printf '\\e]0;t\\a\\e[31mred\\e[0m caf\\303\\251\\n'")).output == "red café\n"
    assert (await keys.enter("true | false; echo ${PIPESTATUS[@]}")).output == "0 1\n"
    assert (await keys.enter("false")).status == 1
    keys.press("\r\r")
    assert (await keys.enter("echo $?")).output == "1\n"
    assert keys.typing.untracked_reason == ""


@pytest.mark.parametrize(
    "does",
    [
        "PS1='mine $(date +%s)$ '",
        "unset PS1",
        "PROMPT_COMMAND='true'",
        "PROMPT_COMMAND='false'",
        "PS0='# '",
        "set -u",
        "set -x",
        "set -T",
        "set -o posix",
        "set -o noclobber",
        "set -f",
        "set -m",
        "set -o vi",
        "shopt -s extdebug",
        "trap 'true' DEBUG",
        "trap 'echo trap >/dev/null' ERR",
        "trap 'true' RETURN",
        "IFS=abc",
        "LC_ALL=C",
        "unset HOSTNAME USER LOGNAME",
        "PATH=/nowhere",
        "exec >/dev/null; exec >/dev/tty",
        "alias printf=false local=false history=false shopt=false",
        "HISTTIMEFORMAT='%F %T '",
        "HISTCONTROL=ignoredups",
        "HISTSIZE=2",
        "cd /; ulimit -n 50",
    ],
)
async def test_shell_settings_do_not_break_the_marks(keys, does):
    await keys.enter(does)
    shown = len(keys.shown)
    for _ in range(2):
        done = await keys.enter("echo $((40+2))")
        assert (done.command, done.status) == ("echo $((40+2))", 0)
        assert done.output.endswith("42\n")
    assert (await keys.enter("builtin false")).status == 1
    assert b"__pghalab" not in keys.shown[shown:]


async def test_shell_that_exits_on_an_error(keys):
    keys.press("bash\r")
    await keys.until(lambda: len(keys.typing._mark_parser._shells) == 2 and keys.at_prompt)
    await keys.enter("set -e")
    assert (await keys.enter("true")).status == 0
    keys.press("false\r")
    await keys.until(lambda: keys.ended and keys.ended[-1].command == "bash")
    assert keys.ended[-1].status == 1 and not keys.ended[-1].alone
    assert keys.ended[-2].command == "false" and keys.ended[-2].status is None


async def test_command_outside_the_history_is_unknown(keys):
    await keys.enter("HISTCONTROL=ignorespace")
    await keys.enter("echo known")
    assert (await keys.enter(" echo secret")).command == ""
    await keys.enter("HISTIGNORE='ls*'")
    assert (await keys.enter("ls /")).command == ""
    await keys.enter("set +o history")
    assert (await keys.enter("echo unknown")).command == ""
    await keys.enter("set -o history")
    assert (await keys.enter("echo again")).command == "echo again"


async def test_long_commands_and_several_lines(keys):
    # Until readline shows its prompt, the terminal is in canonical mode, which cuts a line at 4095 characters.
    await keys.until(lambda: b"> " in keys.shown)
    assert (await keys.enter(": " + "y" * 4500)).command == (": " + "y" * 4500)[:4096]
    keys.press("for i in 1 2\rdo echo $i\rdone\r")
    await keys.until(lambda: len(keys.ended) == 2 and keys.at_prompt)
    assert keys.ended[-1].output == "1\n2\n" and keys.ended[-1].command == "for i in 1 2; do echo $i; done"
    keys.press("\x1b[200~echo 1\necho 2\n(exit 3)\x1b[201~")
    keys.press("\r")
    await keys.until(lambda: len(keys.ended) == 5 and keys.at_prompt)
    assert [(one.command, one.status, one.output, one.alone) for one in keys.ended[2:]] == [
        ("echo 1", None, "1\n", True),
        ("echo 2", None, "2\n", True),
        ("(exit 3)", 3, "", True),
    ]


async def test_type_ahead_is_not_output(keys):
    keys.press("sleep 0.3; echo one\recho two\r")
    await keys.until(lambda: len(keys.ended) == 2 and keys.at_prompt)
    assert [(one.command, one.output, one.alone) for one in keys.ended] == [
        ("sleep 0.3; echo one", "one\n", True),
        ("echo two", "two\n", True),
    ]
    assert [one.may_have_echo for one in keys.ended] == [True, False]


async def test_keys_typed_during_a_command_are_not_its_output(keys, tmp_path):
    keys.press(f"until [ -e {tmp_path}/go ]; do sleep 0.05; done; echo one\r")
    await keys.until(lambda: keys.typing.running is not None)
    keys.press("echo t")
    await keys.until(lambda: keys.shown.endswith(b"echo t"))
    (tmp_path / "go").touch()
    await keys.until(lambda: keys.ended)
    assert (keys.ended[0].output, keys.ended[0].alone) == ("one\n", True)
    assert keys.ended[0].may_have_echo


async def test_enter_in_an_editor_is_not_an_untracked_command(keys):
    keys.press("printf '\\e[?1049h'; read; printf '\\e[?1049l'; echo saved; read\r")
    await keys.until(lambda: b"\x1b[?1049h" in keys.shown)
    keys.press("saved\r")
    assert keys.typing.untracked_reason == ""
    await keys.until(lambda: keys.typing.running.read_output() == "saved\n")
    keys.press("\r")
    assert keys.typing.untracked_reason


async def test_removed_prompt_command_hides_the_status(keys):
    keys.press("unset PROMPT_COMMAND\r")
    await keys.until(lambda: keys.ended and keys.at_prompt)
    keys.press("false\r")
    await keys.until(lambda: len(keys.ended) == 2)
    assert [(one.command, one.status, one.alone) for one in keys.ended] == [
        ("unset PROMPT_COMMAND", None, False),
        ("false", None, False),
    ]


async def test_other_shells_have_no_marks(keys):
    keys.press("exec sh\r")
    await keys.until(lambda: len(keys.began) == 1 and keys.shown.endswith((b"# ", b"$ ")))
    keys.press("echo unseen\r")
    await keys.until(lambda: keys.shown.count(b"unseen") == 2)
    assert keys.typing.untracked_reason == "`exec sh` is reading the input"
    keys.press("exit 3\r")
    assert await keys.shell.wait() == 3
    await keys.until(lambda: keys.ended)
    assert [(one.command, one.status, one.alone) for one in keys.ended] == [("exec sh", None, False)]


async def test_shells_without_terminal_have_no_marks(node, keys):
    for command in ("bash -lc 'echo plain'", "bash -ic 'echo plain'", "echo 'echo plain' | bash -i"):
        done = await node.run(command)
        assert "plain" in done.stdout
        assert "\x1b]" not in done.stdout + done.stderr
    assert (await keys.enter("bash -c 'echo plain' | cat -v")).output == "plain\n"
    assert (await keys.enter("TERM=dumb bash -c 'echo plain' | cat -v")).output == "plain\n"
